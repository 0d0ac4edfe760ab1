//! A case: all the evidence for one support question, by source.
//!
//! The format is shared with other tools (`unstuck triage --from FILE`, TOML or JSON), so table and
//! field names must not change. An absent source is unavailable, which differs from an empty one.
//! Amounts are in minor units of the currency beside them, times are UTC, and an absent field is
//! not known.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::next::Next;
use crate::verdict::Verdict;
use crate::zone::ShopZone;
use payments::calibration::Calibration;
use payments::evidence::{Class, DisputeState, Refund, RefundVisibility};
use payments::ids::{
    Key, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef, RecordId, Scope,
};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::time::{Instant, Seconds};

mod evidence;
pub mod file;
mod masked;
mod serde_names;

/// The default time for which idempotency keys are kept, in hours.
const DEFAULT_KEY_RETENTION_HOURS: u32 = 24;

/// Everything known about one support question.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Case {
    pub about: Option<String>,
    pub asked: Option<String>,
    /// The records that the search found. If this is empty, `asked` selects the purchases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub found: Vec<RecordId>,
    pub now: Option<Instant>,
    /// The retention of keys in hours. The default is 24.
    pub retention_hours: Option<u32>,
    /// The retention in seconds. It takes precedence over the hours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_s: Option<u64>,
    /// Whether an order may be paid more than once, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_paid: Option<PaymentsAllowedPerOrder>,
    #[serde(rename = "request", skip_serializing_if = "Option::is_none")]
    pub requests: Option<Vec<LoggedApiRequest>>,
    #[serde(rename = "record", skip_serializing_if = "Option::is_none")]
    pub records: Option<Vec<IdempotencyKeyRecord>>,
    #[serde(rename = "payment", skip_serializing_if = "Option::is_none")]
    pub payments: Option<Vec<PaymentRow>>,
    /// Logged changes of payments.
    #[serde(rename = "transition", skip_serializing_if = "Option::is_none")]
    pub transitions: Option<Vec<PaymentStatusChange>>,
    #[serde(rename = "charge", skip_serializing_if = "Option::is_none")]
    pub charges: Option<Vec<Charge>>,
    /// Provider events that arrived.
    #[serde(rename = "webhook", skip_serializing_if = "Option::is_none")]
    pub webhooks: Option<Vec<Webhook>>,
    /// Lines of the provider's report.
    #[serde(rename = "settlement", skip_serializing_if = "Option::is_none")]
    pub settlements: Option<Vec<SettlementLine>>,
    /// The recovery table's step for each record, if it was evaluated.
    #[serde(rename = "step", skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<RecordRecoveryStep>,
    /// The keys that were not looked up, or whose look-up failed. The provider may have more
    /// charges for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_asked: Vec<RecordId>,
    /// Sources of which not every row could be read, each with the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<String>,
    /// Whether an empty response can be trusted. Bundles and look-ups of earlier releases have no
    /// calibration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calibration: Option<Calibration>,
    /// Charges of about the same time that no id ties to any payment or order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unattributed: Vec<Charge>,
    /// The customer's other orders of the same amount and the same minutes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nearby: Vec<NearbyCustomerOrder>,
    /// The look-ups that were made for this answer, if any were asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lookup: Option<ProviderLookupSummary>,
    /// The zone in which the reply names a day. Without one it is UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<ShopZone>,
}

/// A payment of another order of the same customer, and the verdict on that order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NearbyCustomerOrder {
    pub payment: PaymentRow,
    /// Absent while the provider has not been asked about it.
    pub verdict: Option<Verdict>,
    /// The charges of that order that were captured and not refunded.
    pub charges: Vec<ProviderRef>,
}

/// The field `lookup` of `triage --json`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLookupSummary {
    pub outcome: ProviderLookupResult,
    /// Whether it counts as one of the two look-ups that prove absence.
    pub counts_as_proof: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProviderLookupResult {
    Found,
    NotFound,
    Unreachable,
}

/// Whether an order may be paid more than once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentsAllowedPerOrder {
    /// A second payment is a double charge.
    Once,
    /// Several times: renewals, split tender.
    Several,
}

/// A request that reached the API, and its response.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoggedApiRequest {
    pub at: Option<Instant>,
    /// The namespace of its key.
    pub scope: Option<Scope>,
    /// Its idempotency key. Absent if it had none or the key is not known.
    pub key: Option<Key>,
    pub method: Option<String>,
    pub path: Option<String>,
    pub order: Option<OrderId>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub fingerprint: Option<String>,
    pub status: Option<u16>,
    /// Whether the response was replayed from the record.
    pub replayed: Option<bool>,
    /// The scope of the record that the response came from, if the service logs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answered_scope: Option<Scope>,
    /// The payment that the response named, if the service logs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answered_payment: Option<PaymentId>,
}

/// An idempotency record as it is now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IdempotencyKeyRecord {
    /// The namespace of its key.
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    /// The fingerprint of the request it was made for.
    pub fingerprint: Option<String>,
    /// `processing` or `done`, as the service writes it.
    pub status: Option<String>,
    /// The last step that the operation is known to have reached.
    pub recovery_point: Option<String>,
    /// The expiry of the lease.
    pub locked_until: Option<Instant>,
    /// The number of times that the lease was taken.
    pub attempt: Option<u32>,
    /// The status of the stored response.
    pub response_code: Option<u16>,
    pub provider_ref: Option<ProviderRef>,
    /// The creation time. A record that was deleted and created again is younger than its first
    /// request.
    pub created_at: Option<Instant>,
}

/// A payment row as it is now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PaymentRow {
    pub id: Option<PaymentId>,
    pub order: Option<OrderId>,
    /// The order number that customers quote, where the orders table has one besides its id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_code: Option<OrderId>,
    /// Present if the payment has succeeded and its order is not in the mapping's state `paid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_state: Option<OrderStateDespitePayment>,
    /// The status of such an order, as the application writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_status: Option<String>,
    /// Whether its status says that it is authorised, and its order was placed on that hold.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub holds_order: bool,
    /// The namespace of its key.
    pub scope: Option<Scope>,
    /// The key it was made under.
    pub key: Option<Key>,
    /// The customer, who is masked in every export.
    pub customer: Option<String>,
    #[serde(with = "serde_names::status")]
    pub status: Option<PaymentStatus>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    /// The provider, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ProviderName>,
    pub provider_ref: Option<ProviderRef>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
    /// Whether its failure reason or a logged call shows a timeout. Absent if that was not checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timed_out: Option<bool>,
    /// The reason why its provider cannot be queried, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coverage: Option<ProviderNotQueryableReason>,
}

/// What became of an order that is not in the state `paid` although its payment has succeeded. The
/// most serious state comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderStateDespitePayment {
    Missing,
    Cancelled,
    Unpaid,
    /// Neither the name of its status nor other orders show what the status means.
    UnknownStatus,
    /// There may be an ordinary reason, such as an archived order or an ended subscription.
    Undecided,
    /// Our database records a refund, a return or a dispute.
    Refunded,
    /// The payment may be a deposit, or a part of it was refunded.
    PartlyPaid,
    /// Its status follows payment, as `shipped` does, and the mapping does not list it.
    LaterStatus,
}

impl OrderStateDespitePayment {
    /// Whether the customer is known to have no paid order.
    pub fn is_missing_cancelled_or_unpaid(self) -> bool {
        matches!(self, Self::Missing | Self::Cancelled | Self::Unpaid)
    }
}

/// The reason why a payment cannot be looked up at any configured provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProviderNotQueryableReason {
    /// It involves no provider: a bank transfer, cash, a gift card.
    OtherMethod,
    /// Its provider is not in the configuration.
    NoAdapter,
}

/// A logged change of a payment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PaymentStatusChange {
    pub payment: Option<PaymentId>,
    /// The previous status. Absent for the first transition.
    #[serde(with = "serde_names::status")]
    pub from: Option<PaymentStatus>,
    #[serde(with = "serde_names::status")]
    pub to: Option<PaymentStatus>,
    pub at: Option<Instant>,
    /// The author and the reason, such as `api: provider timeout`.
    pub by: Option<String>,
}

/// A charge as the provider reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Charge {
    /// The provider's id for it.
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    /// Other ids of the same charge: reports and events may use one of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<ProviderRef>,
    /// Our reference as the provider stored it: an order or a payment of ours.
    pub reference: Option<String>,
    /// The order as the provider stored it, where it keeps it apart from the reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderId>,
    /// The idempotency key of the charge. It is empty if none was sent, and absent if it is not
    /// known.
    pub provider_key: Option<ProviderKey>,
    /// Its provider-neutral state.
    #[serde(deserialize_with = "serde_names::class::deserialize")]
    pub class: Option<Class>,
    /// The requested amount in minor units.
    pub amount: Option<i64>,
    pub captured: Option<i64>,
    pub refunded: Option<i64>,
    pub currency: Option<String>,
    /// When it was made, by the provider's clock.
    pub created_at: Option<Instant>,
    /// The reason why it may not be ours, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "doubt")]
    pub warning: Option<String>,
    /// The time of the look-up, if it was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asked_at: Option<Instant>,
    /// The provider's reason for declining the last attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declined_because: Option<String>,
    /// The last moment at which a hold can be captured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_expires_at: Option<Instant>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refunds: Vec<Refund>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispute: Option<DisputeState>,
    /// For an unattributed charge: whether its customer or card differs from that of the order's own charges.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub other_payer: bool,
    /// Sentences on what the provider cannot show about it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
    #[serde(skip_serializing_if = "RefundVisibility::is_shown")]
    pub refund_visibility: RefundVisibility,
    /// The id that the provider's refund call takes, where that is not the main id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refund_by: Option<ProviderRef>,
    /// Its address in the provider's dashboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<String>,
}

impl Charge {
    /// Returns the charge's main id and its aliases.
    pub fn ids(&self) -> impl Iterator<Item = &ProviderRef> {
        self.provider_ref.iter().chain(&self.aliases)
    }

    /// Whether `id` is the charge's main id or one of its aliases.
    pub fn has_id(&self, id: &ProviderRef) -> bool {
        self.ids().any(|own| own == id)
    }
}

/// A provider event that arrived.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Webhook {
    /// The provider's id for the event.
    pub event: Option<String>,
    /// The type of the event, in the provider's words.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    pub at: Option<Instant>,
    /// The time at which it was applied. Absent if it was not applied, or if that is not known.
    pub applied_at: Option<Instant>,
    pub times_applied: Option<u32>,
    /// The captured amount in minor units, if the service stores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub amount: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub currency: Option<String>,
}

/// A line of the provider's settlement report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SettlementLine {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ProviderName>,
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    /// Other ids of the same charge that the report names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<ProviderRef>,
    /// The order, as the report writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderId>,
    /// The id of the movement, which can appear in two reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub movement: Option<String>,
    /// `charge`, `refund`, `chargeback` or `fee`.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part: Option<SettlementLineRole>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub at: Option<Instant>,
}

/// The role of a report line that is neither a whole charge nor a real refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SettlementLineRole {
    /// One capture of an authorisation.
    Capture,
    /// Reverses the uncaptured part of an authorisation hold, or a debit that bounced.
    Undone,
}

/// The next step for a record, according to the recovery table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordRecoveryStep {
    /// The namespace of its key.
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    /// The next step. Absent if nothing is left to do.
    pub next: Option<Next>,
    pub why: Option<String>,
    /// The earliest time at which another look-up is useful.
    pub look_again: Option<Instant>,
    /// Whether it is proven that the provider made no charge for it.
    pub not_charged: Option<bool>,
    /// The application's own step, with its ids filled in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instruction: Option<String>,
    /// The state of an attempt that took no money, where a calibrated look-up shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempt: Option<UnpaidAttemptState>,
    /// A stored provider id that the provider does not know.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown_id: Option<ProviderRef>,
    /// The reason why it does not know that id, if there is another one than a wrong key or account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown_id_because: Option<String>,
    /// The reason why the latest look-up failed, wholly or in part.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unanswered: Option<String>,
    /// How far the latest answered look-up has searched for the charges of the order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_search: Option<payments::evidence::OrderChargeSearchCoverage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnpaidAttemptState {
    /// It was cancelled, expired or declined, or it never reached the provider.
    Over,
    /// The provider waits for the customer.
    Payable,
}

/// Implements the record id accessors for row types that have an optional scope and key.
macro_rules! of_record {
    ($($row:ident),*) => {$(
        impl $row {
            /// Returns the id of the idempotency record that this row is about, if both scope and key are known.
            pub fn record_id(&self) -> Option<RecordId> {
                Some(RecordId { scope: self.scope.clone()?, key: self.key.clone()? })
            }

            pub fn belongs_to_record(&self, record: &RecordId) -> bool {
                self.scope.as_ref() == Some(&record.scope) && self.key.as_ref() == Some(&record.key)
            }
        }
    )*};
}

of_record!(
    LoggedApiRequest,
    IdempotencyKeyRecord,
    PaymentRow,
    RecordRecoveryStep
);

impl PaymentRow {
    /// Returns the payment's id for use in a sentence, or a placeholder if it has none.
    pub fn id_for_display(&self) -> &str {
        self.id.as_ref().map_or("without an id", PaymentId::as_str)
    }

    /// Whether the payment is in the table mapping's `refunded` state. Nothing acts on that state, so it has no
    /// `PaymentStatus` of its own.
    pub fn is_refunded(&self) -> bool {
        matches!(&self.status, Some(PaymentStatus::Unrecognised(word)) if word == "refunded")
    }
}

impl Case {
    /// Returns the links to the case's charges in the provider's dashboard, first those that moved money.
    pub fn dashboard_links(&self) -> Vec<&str> {
        let mut charges: Vec<&Charge> = self.charges.iter().flatten().collect();
        charges.sort_by_key(|charge| !charge.class.is_some_and(Class::has_ever_moved_money));
        let links = charges
            .into_iter()
            .map(|charge| charge.dashboard.as_deref());
        links.flatten().collect()
    }

    /// Returns the time of the case's first payment, or else the time at which the case was read.
    pub fn first_payment_time(&self) -> Option<Instant> {
        let rows = self.payments.iter().flatten();
        rows.filter_map(|row| row.created_at).min().or(self.now)
    }

    /// Returns the distinct idempotency keys of the case's payments and records.
    pub fn idempotency_keys(&self) -> BTreeSet<RecordId> {
        let payments = self
            .payments
            .iter()
            .flatten()
            .filter_map(PaymentRow::record_id);
        payments
            .chain(
                self.records
                    .iter()
                    .flatten()
                    .filter_map(IdempotencyKeyRecord::record_id),
            )
            .collect()
    }

    /// Returns the idempotency keys to look up at the provider: the support case's own, then those of the customer's
    /// other orders from the same minutes.
    pub fn keys_to_look_up(&self) -> Vec<RecordId> {
        let own = self.idempotency_keys();
        let nearby: BTreeSet<RecordId> = self
            .nearby
            .iter()
            .filter_map(|nearby| nearby.payment.record_id())
            .collect();
        own.iter().chain(nearby.difference(&own)).cloned().collect()
    }

    /// Whether the idempotency key belongs only to another order that the customer placed within minutes.
    pub fn is_key_of_nearby_order(&self, id: &RecordId) -> bool {
        self.nearby
            .iter()
            .any(|nearby| nearby.payment.belongs_to_record(id))
            && !self.idempotency_keys().contains(id)
    }

    /// Whether all payments with this idempotency key use a method that involves no provider, such as cash.
    pub fn is_offline_payment_key(&self, id: &RecordId) -> bool {
        let rows = || {
            self.payments
                .iter()
                .flatten()
                .filter(|row| row.belongs_to_record(id))
        };
        rows().next().is_some()
            && rows().all(|row| row.coverage == Some(ProviderNotQueryableReason::OtherMethod))
    }

    /// Adds the rows of another order's support case. An evidence source that is missing from either case is missing
    /// from the result.
    pub fn merge_case(&mut self, other: Self) {
        fn merge_evidence_rows<T: PartialEq>(one: &mut Option<Vec<T>>, other: Option<Vec<T>>) {
            *one = one.take().zip(other).map(|(mut one, other)| {
                for row in other {
                    if !one.contains(&row) {
                        one.push(row);
                    }
                }
                one
            });
        }
        merge_evidence_rows(&mut self.requests, other.requests);
        merge_evidence_rows(&mut self.records, other.records);
        merge_evidence_rows(&mut self.payments, other.payments);
        merge_evidence_rows(&mut self.transitions, other.transitions);
        merge_evidence_rows(&mut self.charges, other.charges);
        merge_evidence_rows(&mut self.webhooks, other.webhooks);
        merge_evidence_rows(&mut self.settlements, other.settlements);
        self.steps.extend(other.steps);
        self.not_asked.extend(other.not_asked);
        self.cut.extend(other.cut);
        self.nearby.extend(other.nearby);
    }

    /// Returns the time for which idempotency keys are kept.
    pub fn key_retention(&self) -> Seconds {
        let hours = u64::from(self.retention_hours.unwrap_or(DEFAULT_KEY_RETENTION_HOURS));
        Seconds(self.retention_s.unwrap_or(hours.saturating_mul(3_600)))
    }
}

/// An amount and its currency, when both are known.
pub fn money_if_known(amount: Option<i64>, currency: Option<&String>) -> Option<Money> {
    Some(Money::new(amount?, currency?))
}

/// Whether the record id is the placeholder for a payment that has no idempotency key.
pub fn is_keyless_payment_id(id: &RecordId) -> bool {
    id.scope.as_str() == "payment"
}

/// The note on a charge that may belong to another database. It prevents any verdict on the
/// purchase.
///
/// Bundles store this text and the verdict compares it, so it must not change.
pub const OTHER_DATABASE_CHARGE_WARNING: &str = "a charge names only the order, and another database that uses this provider may have an \
 order with the same id. Look for the charge in that database. If order ids are unique \
 across databases, set unique_orders in [policy]";
