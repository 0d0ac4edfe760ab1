//! The tracked charges: those that disagree with our rows or are not final, and the other charges
//! of their orders.

use serde::{Deserialize, Serialize};

use crate::finding::ReconciliationFinding;
use crate::shared::Shared;
use payments::evidence::{ChargeDetails, ChargeStatusClass, ObservedCharge};
use payments::finding::FindingKind;
use payments::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, Tenant};
use payments::time::{Instant, Seconds, age};

/// The longest time before a tracked charge is fetched again.
pub(super) const MAX_CHARGE_REFETCH_INTERVAL: Seconds = Seconds(6 * 3_600);

/// How long a double charge is watched after its refund, which the customer's bank can still reject.
const REFUND_WATCH: Seconds = Seconds(30 * 86_400);

/// The finding of an extra charge that has been refunded since.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RefundedDouble {
    pub finding: ReconciliationFinding,
    pub seen_at: Instant,
}

/// An id by which the provider can be asked about one charge.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ChargeId {
    pub id: ProviderRef,
    pub account: Option<ProviderAccount>,
}

/// The unit that should be charged exactly once. It is an order, or a single payment if orders can be paid several
/// times or are not mapped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PurchaseKey {
    Order(
        usize,
        OrderId,
        #[serde(default, skip_serializing_if = "Option::is_none")] Option<Tenant>,
    ),
    Payment(
        usize,
        PaymentId,
        #[serde(default, skip_serializing_if = "Option::is_none")] Option<Tenant>,
    ),
}

impl PurchaseKey {
    pub(super) fn id(&self) -> &str {
        match self {
            Self::Order(_, order, _) => order.as_str(),
            Self::Payment(_, payment, _) => payment.as_str(),
        }
    }

    pub fn database_index(&self) -> usize {
        let (Self::Order(database, ..) | Self::Payment(database, ..)) = self;
        *database
    }

    pub fn order(&self) -> Option<&OrderId> {
        match self {
            Self::Order(_, order, _) => Some(order),
            Self::Payment(..) => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ChargePresenceAtProvider {
    Found,
    /// A payment row stores the charge's id, but the provider does not know that id.
    UnknownId,
}

/// How a charge was last fetched. Only a list also reveals other charges from the same period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ChargeFetchMethod {
    List,
    Id,
}

/// Where a tracked charge is kept between runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Custody {
    /// The charge is part of the progress, which may be thrown away.
    #[default]
    Progress,
    /// Its purchase has or had a finding, so it is an open item until it agrees with our rows.
    Item,
    /// It was an item of an earlier release or another configuration. It counts once our key has read it.
    Inherited,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackedCharge {
    pub(super) charge: Shared<ObservedCharge>,
    pub(super) presence: ChargePresenceAtProvider,
    pub(super) source: ChargeFetchMethod,
    /// Whether the charge filter excludes this charge. An excluded charge is compared only if a payment row stores its
    /// id.
    pub(super) is_filtered: bool,
    pub(super) account: Option<ProviderAccount>,
    pub(super) read_at: Instant,
    pub(super) purchase: Option<PurchaseKey>,
    pub(super) finding: Option<Shared<ReconciliationFinding>>,
    /// The unfinished payments that this charge may belong to. They are therefore not counted as abandoned.
    pub(super) may_pay: Vec<PaymentId>,
    /// Whether its open rows are expected to wait: it is the hold of a placed order, or the shop still has time to
    /// record it.
    #[serde(
        default,
        rename = "is_placed_hold",
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub(super) is_awaited: bool,
    /// When it was first read as paid, if it had been read as pending. A debit is paid days after it was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seen_paid_at: Option<Instant>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) refunded_double: Option<Box<RefundedDouble>>,
    /// The reason why its rows could not be read when it was last compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rows_error: Option<Box<str>>,
    #[serde(skip)]
    pub(super) custody: Custody,
}

impl TrackedCharge {
    /// Creates a tracked charge. It keeps nothing about the payer, because the reconciliation state is written to disk.
    pub(super) fn new(
        mut charge: ObservedCharge,
        account: Option<ProviderAccount>,
        now: Instant,
    ) -> Self {
        charge.created_at = charge.made_at();
        let details = std::mem::take(&mut charge.details);
        charge.details = ChargeDetails {
            hold_expires_at: details.hold_expires_at,
            caveats: details.caveats,
            refund_visibility: details.refund_visibility,
            is_payout: details.is_payout,
            dashboard: details.dashboard,
            subtotal: details.subtotal,
            invoice: details.invoice,
            is_renewal: details.is_renewal,
            further_ids: details.further_ids,
            ..ChargeDetails::default()
        };
        Self {
            charge: charge.into(),
            presence: ChargePresenceAtProvider::Found,
            source: ChargeFetchMethod::List,
            is_filtered: false,
            account,
            read_at: now,
            purchase: None,
            finding: None,
            may_pay: Vec::new(),
            is_awaited: false,
            seen_paid_at: None,
            refunded_double: None,
            rows_error: None,
            custody: Custody::Progress,
        }
    }

    pub(super) fn for_unknown_id(asked: ChargeId, now: Instant) -> Self {
        let charge = ObservedCharge {
            created_at: Some(now),
            ..ObservedCharge::with_id_only(asked.id, ChargeStatusClass::Unrecognised)
        };
        Self {
            presence: ChargePresenceAtProvider::UnknownId,
            ..Self::new(charge, asked.account, now)
        }
    }

    /// Copies ids, references and reconciliation results from an earlier fetch of the charge. A list and a request by
    /// id do not always return the same ids and references.
    pub(super) fn merge_earlier_fetch(&mut self, earlier: Self) {
        let was_pending =
            earlier.charge.class == ChargeStatusClass::Pending && earlier.finding.is_none();
        let is_newly_paid = was_pending && self.has_unrefunded_amount();
        self.seen_paid_at = is_newly_paid
            .then_some(self.read_at)
            .or(earlier.seen_paid_at);
        let mut merged = self.charge.to_inner();
        let old = earlier.charge;
        for id in old.aliases.iter().chain([&old.provider_ref]) {
            if !merged.is_known_by_id(id) {
                merged.aliases.push(id.clone());
            }
        }
        // A subtotal that equals the amount may only stand for a checkout that could not be read.
        let subtotal = old
            .details
            .subtotal
            .filter(|minor| *minor != old.money.amount);
        merged.details.subtotal = merged.details.subtotal.or(subtotal);
        merged.order = merged.order.or_else(|| old.order.clone());
        merged.reference = merged.reference.or_else(|| old.reference.clone());
        if self.presence == ChargePresenceAtProvider::UnknownId || merged.created_at.is_none() {
            merged.created_at = old.created_at;
        }
        self.charge.set(merged);
        self.refunded_double = match &earlier.finding {
            _ if !matches!(
                self.charge.status(),
                ChargeStatusClass::Reversed | ChargeStatusClass::Refunding
            ) =>
            {
                None
            }
            Some(finding) if finding.kind == FindingKind::ChargedTwice => {
                Some(Box::new(RefundedDouble {
                    finding: finding.to_inner(),
                    seen_at: self.read_at,
                }))
            }
            Some(_) | None => earlier.refunded_double,
        };
        self.purchase = earlier.purchase;
        self.finding = earlier.finding;
        self.may_pay = earlier.may_pay;
        self.is_awaited = earlier.is_awaited;
        if earlier.custody != Custody::Progress {
            self.custody = Custody::Item;
        }
    }

    /// Whether this was an extra charge, and its refund could still have failed when it was last read.
    pub(super) fn has_watched_refund(&self) -> bool {
        self.refunded_double
            .as_ref()
            .is_some_and(|refunded| self.read_at < REFUND_WATCH.after(refunded.seen_at))
    }

    /// Returns a finding about this charge, in the memory of the earlier one if nothing has changed.
    pub(super) fn share(&self, finding: ReconciliationFinding) -> Shared<ReconciliationFinding> {
        match &self.finding {
            Some(earlier) if **earlier == finding => earlier.clone(),
            Some(_) | None => finding.into(),
        }
    }

    /// Says why this charge cannot be compared with our rows, if it cannot.
    pub(super) fn obstacle(&self) -> Option<String> {
        match &self.rows_error {
            Some(why) => Some(format!("its rows cannot be read: {why}")),
            None => self.charge.why_unreadable().map(str::to_owned),
        }
    }

    pub(super) fn id(&self) -> &ProviderRef {
        &self.charge.provider_ref
    }

    pub(super) fn was_found(&self) -> bool {
        self.presence == ChargePresenceAtProvider::Found
    }

    pub(super) fn id_with_account(&self) -> ChargeId {
        ChargeId {
            id: self.id().clone(),
            account: self.account.clone(),
        }
    }

    pub(super) fn made_at(&self) -> Instant {
        self.charge.created_at.unwrap_or(self.read_at)
    }

    /// Whether it was pending and is now paid, and the shop still has time to record that. Nobody knows how long ago it
    /// was paid, so this is neither a finding nor an all-clear.
    pub(super) fn is_just_paid(&self) -> bool {
        self.seen_paid_at.is_some() && self.is_awaited
    }

    /// Whether it is time to fetch the charge again. The interval grows with the charge's age, so that an old mismatch
    /// costs few requests.
    pub(super) fn is_due_for_refetch(&self, now: Instant) -> bool {
        let pause = Seconds(age(self.made_at(), now).0 / 10).min(MAX_CHARGE_REFETCH_INTERVAL);
        // No list shows that a hold was captured or released, which is what ends its finding.
        let is_reported_hold =
            self.finding.is_some() && self.charge.class == ChargeStatusClass::Authorised;
        self.read_at < now && (is_reported_hold || pause.after(self.read_at) <= now)
    }

    /// Whether part of the charged amount is neither refunded nor being refunded.
    pub(super) fn has_unrefunded_amount(&self) -> bool {
        self.charge.holds_money() && !self.charge.is_being_refunded_in_full()
    }

    pub(super) fn may_still_take_money(&self) -> bool {
        self.charge.may_still_take_money()
    }

    pub(super) fn is_unpaid(&self) -> bool {
        self.charge.is_unpaid()
    }
}
