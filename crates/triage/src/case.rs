//! A case: all the evidence for one support question, by source.
//!
//! Its payments and charges are those that the balance takes, as the database and the provider have returned them. A
//! [bundle](crate::bundle) has its own rows for these two, and shares the rows of the other sources, whose field names
//! therefore must not change. An absent source is unavailable, which differs from an empty one. Amounts are in minor
//! units of the currency beside them, times are UTC, and an absent field is not known.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::verdict::{ChargedOnceNote, Confidence, DoubleChargeVerdict};
use crate::zone::ShopTimeZone;
use payments::balance::{ReadRow, RecordState, UnpaidAttemptState};
use payments::evidence::ObservedCharge;
use payments::evidence::{AppliedStatement, LookUpCalibrationResult};
use payments::ids::{Key, OrderId, PaymentId, ProviderName, ProviderRef, RecordId, Scope};
use payments::money::Money;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::record::{
    Decisions, OrderStatusCategory, PaymentRowState, ProviderIdempotencyKeyOwner, StoredRow,
};
pub(crate) use payments::terms::PaymentsAllowedPerOrder;
use payments::time::{Instant, Seconds};

mod amount;
mod asked;
mod charge;
mod lookups;
mod masked;
mod payment;
pub(crate) mod serde_names;
mod warning;

pub use amount::IncompleteAmount;
pub use charge::Charge;
pub use payment::{
    NearbyPayment, OrderStateAfterSuccessfulPayment, Payment, ProviderNotQueryableReason,
};
pub use warning::ChargeWarning;

/// The default time for which idempotency keys are kept, in hours.
const DEFAULT_KEY_RETENTION_HOURS: u32 = 24;

/// A support case, which holds all the evidence about one customer's inquiry, such as whether they were charged twice.
///
/// It is serialised only to mask it for a recording. The format of files is [`Bundle`](crate::bundle::Bundle).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupportCase {
    pub about: Option<String>,
    pub asked: Option<String>,
    /// The idempotency records that the search found. If this list is empty, the `asked` field selects the purchases.
    pub found: Vec<RecordId>,
    pub now: Option<Instant>,
    /// The retention of keys in hours. The default is 24.
    pub retention_hours: Option<u32>,
    /// The time for which idempotency keys are kept, in seconds. It takes precedence over `retention_hours`.
    pub retention_s: Option<u64>,
    /// Whether an order may be paid more than once, if known.
    pub order_paid: Option<PaymentsAllowedPerOrder>,
    pub requests: Option<Vec<LoggedApiRequest>>,
    pub records: Option<Vec<IdempotencyKeyRecord>>,
    pub payments: Option<Vec<Payment>>,
    /// The payments that the same orders have in other scopes. They count in the balance, but are not looked up. A case
    /// that has this source has read its orders across scopes, so a scope alone does not tell two orders apart.
    pub other_scope_payments: Option<Vec<Payment>>,
    /// The logged status changes of the support case's payments.
    pub transitions: Option<Vec<PaymentStatusChange>>,
    pub charges: Option<Vec<Charge>>,
    /// The webhook events that were received from the provider.
    pub webhooks: Option<Vec<Webhook>>,
    /// The lines of the provider's settlement report that concern this support case.
    pub settlements: Option<Vec<SettlementLine>>,
    /// The recovery step that was decided for each idempotency record, where a decision was made.
    pub steps: Vec<RecommendedRecoveryStep>,
    /// The idempotency keys that were not looked up at the provider, or whose lookup failed. The provider may have
    /// more charges for them.
    pub not_asked: Vec<RecordId>,
    /// The evidence sources that could be read only in part, each with the reason.
    pub cut: Vec<String>,
    /// The result of the test that shows whether an empty provider response can be trusted. Evidence bundles and
    /// lookups from earlier releases have none.
    pub calibration: Option<LookUpCalibrationResult>,
    /// Charges of about the same time that no id ties to any payment or order.
    pub unattributed: Vec<Charge>,
    /// The customer's other purchases that have the same amount. They were paid within a day of this one, or begun
    /// within minutes of it.
    pub nearby: Vec<NearbyCustomerOrder>,
    /// The payer's charges at the provider. It is absent if the payer was not considered, as in older bundles.
    pub payer: Option<PayerCharges>,
    /// A summary of the provider lookups that were made for this support case, if any were requested.
    pub lookup: Option<ProviderLookupSummary>,
    /// The time zone for the dates in the reply to the customer. If it is not set, UTC is used.
    pub zone: Option<ShopTimeZone>,
    /// The statements on which payments of the case were finished.
    pub statements: Vec<AppliedStatement>,
    /// The acknowledgements, and the charges that earlier answers said to keep.
    pub decisions: Decisions,
    /// The open payments that were not abandoned, because their call to the provider seems to have failed.
    pub failed_calls: Vec<PaymentId>,
    /// Each operation's own row, as a plan reads it. They are added with the lookups.
    #[serde(skip)]
    pub operations: Vec<ReadRow>,
    /// The operations that sent the provider keys, according to the mapping or to the import of a bundle.
    #[serde(skip)]
    pub key_owners: Vec<ProviderIdempotencyKeyOwner>,
}

/// What the provider lists for the customer who paid. It is empty where the provider cannot list by customer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PayerCharges {
    pub charges: Vec<Charge>,
    /// The later ones among `charges` that no payment row stores, and that name no order.
    pub without_row: Vec<ProviderRef>,
    /// If the case is about a charge without a row or an order, the paid rows of its address and amount within a day.
    pub recorded_alike: Vec<PaymentId>,
    /// The reason why the list could not be read.
    pub unanswered: Option<String>,
}

/// A payment that the same customer made for another order, together with the triage verdict on that order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NearbyCustomerOrder {
    pub payment: NearbyPayment,
    /// The verdict on that order, or `None` until the order has been looked up at the provider.
    pub verdict: Option<DoubleChargeVerdict>,
    /// The confidence in that verdict. Bundles of earlier releases lack it.
    pub confidence: Option<Confidence>,
    pub note: Option<ChargedOnceNote>,
    /// The ids of the other order's charges that were captured and not refunded.
    pub charges: Vec<ProviderRef>,
}

/// A summary of a provider lookup, which `triage --json` prints in the field `lookup`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLookupSummary {
    pub outcome: ProviderLookupResult,
    /// Whether this lookup counts as one of the two that are needed to prove that no charge exists.
    pub counts_as_proof: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProviderLookupResult {
    Found,
    NotFound,
    Unreachable,
}

/// A request that reached the API, and its response.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoggedApiRequest {
    pub at: Option<Instant>,
    /// The scope (tenant) within which the request's idempotency key is unique.
    pub scope: Option<Scope>,
    /// The request's idempotency key, or `None` if the request had none or the key is not known.
    pub key: Option<Key>,
    pub method: Option<String>,
    pub path: Option<String>,
    pub order: Option<OrderId>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub fingerprint: Option<String>,
    pub status: Option<u16>,
    /// Whether the service replayed the response that was stored in the idempotency record.
    pub replayed: Option<bool>,
    /// The scope (such as the tenant) of the idempotency record that the response came from, if the service logs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answered_scope: Option<Scope>,
    /// The id of the payment that was returned in the API response, if the service logs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answered_payment: Option<PaymentId>,
}

/// An idempotency record as it is now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IdempotencyKeyRecord {
    /// The scope (tenant) within which the record's idempotency key is unique.
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    /// The order that the record names, or else its payment or its charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderId>,
    /// The fingerprint of the request for which the idempotency record was created.
    pub fingerprint: Option<String>,
    /// The status of the idempotency record as the payment service writes it: `processing` or `done`.
    pub status: Option<String>,
    /// The recovery point, which is the last processing step that the request is known to have reached.
    pub recovery_point: Option<String>,
    /// The expiry of the lease.
    pub locked_until: Option<Instant>,
    /// The number of times that the lease was taken.
    pub attempt: Option<u32>,
    /// The status of the stored response.
    pub response_code: Option<u16>,
    pub provider_ref: Option<ProviderRef>,
    /// The time at which the idempotency record was created. If the record was deleted and created again, this is later
    /// than the first request with its key.
    pub created_at: Option<Instant>,
    /// The row that stands in for the record's payment in a plan, if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<StoredRow>,
    /// The number that customers quote, if the order has no payment row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_code: Option<OrderId>,
}

impl IdempotencyKeyRecord {
    /// Whether this is no record of the service, and only stands in for the row that a charge lacks.
    pub(crate) fn is_only_a_charge(&self) -> bool {
        self.provider_ref.is_some()
            && self.record_id().and_then(|id| id.as_charge()) == self.provider_ref
    }

    pub(crate) fn state(&self, now: Option<Instant>) -> RecordState {
        match (self.status.as_deref(), self.locked_until.zip(now)) {
            (None | Some("done"), _) => RecordState::Closed,
            (_, Some((until, now))) if until > now => RecordState::Leased,
            _ => RecordState::Open,
        }
    }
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
    /// Who changed the payment's status and why, such as `api: provider timeout`.
    pub by: Option<String>,
}

/// A webhook event that the service received from the provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Webhook {
    /// The provider's id for the event.
    pub event: Option<String>,
    /// The type of the webhook event, as the provider names it.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    pub at: Option<Instant>,
    /// The time at which the service applied the webhook event. It is absent if the event was not applied, or if that
    /// is not known.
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
    /// The order id, as it is written in the settlement report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderId>,
    /// The id of this line's own transaction, which identifies the line if it appears in two overlapping settlement
    /// reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub movement: Option<String>,
    /// The type of the settlement report line, which is `charge`, `refund`, `chargeback` or `fee`.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part: Option<SettlementLineRole>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub at: Option<Instant>,
}

/// The meaning of a settlement report line that is neither a whole charge nor a real refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SettlementLineRole {
    /// One capture of an authorisation.
    Capture,
    /// The line reverses the uncaptured part of an authorisation hold, or a debit that bounced.
    Undone,
}

/// The next recovery step that the recovery decision table recommends for one idempotency record of a support case.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecommendedRecoveryStep {
    /// The scope (namespace) of the record's idempotency key.
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    /// The recommended next action, or `None` if nothing is left to do.
    #[serde(with = "crate::next::optional")]
    pub next: Option<NextStep>,
    pub why: Option<String>,
    /// Whether the step is to wait because an operator has begun to finish the payment, and not for lack of evidence.
    /// Such a wait does not lower the confidence.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub being_finished: bool,
    /// The earliest time at which another lookup is useful.
    pub look_again: Option<Instant>,
    /// Whether it is proven that the provider made no charge for this idempotency record.
    pub not_charged: Option<bool>,
    /// The instruction for completing the payment through the team's application, with the payment's ids filled in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instruction: Option<String>,
    /// Whether a payment attempt that took no money is over or can still be paid. It is set only if a provider lookup
    /// that passed its test on known paid payments (calibration) shows this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempt: Option<UnpaidAttemptState>,
    /// The charge id that our database stores, if the provider does not recognise it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown_id: Option<ProviderRef>,
    /// The reason why the provider does not know `unknown_id`, if that reason is not a wrong API key or account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown_id_because: Option<String>,
    /// The reason why the latest lookup failed, wholly or in part.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unanswered: Option<String>,
    /// How completely the order's charges were searched for by the latest provider lookup that got a response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_search: Option<payments::evidence::OrderChargeSearchCoverage>,
    /// What the order's own row says. An order can be paid in a way that leaves no payment row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_standing: Option<OrderStatusCategory>,
}

/// Implements the record id accessors for row types that have an optional scope and key.
macro_rules! of_record {
    ($($row:ident),*) => {$(
        impl $row {
            /// Returns the id of the idempotency record that this row is about, if both scope and key are known.
            pub fn record_id(&self) -> Option<RecordId> {
                Some(RecordId { scope: self.scope.clone()?, key: self.key.clone()? })
            }

            pub(crate) fn belongs_to_record(&self, record: &RecordId) -> bool {
                self.scope.as_ref() == Some(&record.scope) && self.key.as_ref() == Some(&record.key)
            }
        }
    )*};
}

of_record!(
    LoggedApiRequest,
    IdempotencyKeyRecord,
    NearbyPayment,
    Payment,
    RecommendedRecoveryStep
);

impl SupportCase {
    /// Whether a provider of these payments has no adapter, so that its loaded reports are all that is known of it. A row
    /// need not name its provider.
    pub fn has_only_export_of(&self, provider: Option<&ProviderName>) -> bool {
        let may_be = |name: &Option<ProviderName>| {
            (name.as_ref().zip(provider)).is_none_or(|(name, provider)| name == provider)
        };
        let mut lines = self.settlements.iter().flatten();
        lines.any(|line| may_be(&line.provider))
            && self.payments.iter().flatten().any(|row| {
                row.coverage == Some(ProviderNotQueryableReason::NoAdapter) && may_be(&row.provider)
            })
    }

    /// Returns the charges without an id whose payer is this customer, or is not known.
    pub fn unattributed_to_show(&self) -> impl Iterator<Item = &Charge> {
        self.unattributed
            .iter()
            .filter(|charge| !self.is_of_other_person(charge))
    }

    /// An address says less than a card or a customer's id, so it hides a charge and has no weight in the verdict.
    fn is_of_other_person(&self, charge: &Charge) -> bool {
        let address =
            |charge: &ObservedCharge| charge.details.email.as_deref().map(str::to_lowercase);
        let seen = &charge.observed;
        let differs = |own: &Charge| {
            let addresses = address(&own.observed).zip(address(seen));
            addresses.is_some_and(|(own, other)| own != other)
                && !own.observed.has_same_payer_as(seen)
        };
        let own = self.charges.as_deref().unwrap_or_default();
        charge.other_payer
            || (!own.is_empty() && !seen.details.mentions_order && own.iter().all(differs))
    }

    /// Returns the payments that the case shows, and then those of other scopes.
    pub(crate) fn all_payments(&self) -> impl Iterator<Item = &Payment> {
        self.payments
            .iter()
            .chain(&self.other_scope_payments)
            .flatten()
    }

    /// Returns the links to the case's charges in the provider's dashboard, first those that moved money.
    pub fn dashboard_links(&self) -> Vec<&str> {
        let mut charges: Vec<&Charge> = self.charges.iter().flatten().collect();
        charges.sort_by_key(|charge| !charge.observed.class.has_ever_moved_money());
        let links = charges
            .into_iter()
            .map(|charge| charge.observed.details.dashboard.as_deref());
        links.flatten().collect()
    }

    /// Returns the time of the case's first payment, or else the time at which the case was read.
    pub fn first_payment_time(&self) -> Option<Instant> {
        let rows = self.payments.iter().flatten();
        rows.filter_map(Payment::created_at).min().or(self.now)
    }

    /// Returns the distinct idempotency keys of the case's payments and records.
    pub fn idempotency_keys(&self) -> BTreeSet<RecordId> {
        let payments = self
            .payments
            .iter()
            .flatten()
            .filter_map(Payment::record_id);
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
    /// other purchases of the same amount.
    pub fn keys_to_look_up(&self) -> Vec<RecordId> {
        let own = self.idempotency_keys();
        let nearby: BTreeSet<RecordId> = self
            .nearby
            .iter()
            .filter_map(|nearby| nearby.payment.record_id())
            .collect();
        own.iter().chain(nearby.difference(&own)).cloned().collect()
    }

    /// Whether the idempotency key belongs only to another purchase of the customer.
    pub fn is_key_of_customers_other_order(&self, id: &RecordId) -> bool {
        self.nearby
            .iter()
            .any(|nearby| nearby.payment.belongs_to_record(id))
            && !self.idempotency_keys().contains(id)
    }

    /// Whether all payments with this idempotency key use a method that involves no provider, such as cash.
    pub fn are_all_payments_of_key_offline(&self, id: &RecordId) -> bool {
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
    pub fn merge_other_orders_case(&mut self, other: Self) {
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
        merge_evidence_rows(&mut self.other_scope_payments, other.other_scope_payments);
        merge_evidence_rows(&mut self.transitions, other.transitions);
        merge_evidence_rows(&mut self.charges, other.charges);
        merge_evidence_rows(&mut self.webhooks, other.webhooks);
        merge_evidence_rows(&mut self.settlements, other.settlements);
        self.statements.extend(other.statements);
        self.steps.extend(other.steps);
        self.not_asked.extend(other.not_asked);
        self.cut.extend(other.cut);
        self.failed_calls.extend(other.failed_calls);
        self.decisions.merge(other.decisions);
        self.nearby.extend(other.nearby);
        self.operations.extend(other.operations);
        self.key_owners.extend(other.key_owners);
    }

    /// Returns the unfinished payments that store no provider id. Only they can be failed calls.
    pub fn open_payments_without_id(&self) -> Vec<PaymentId> {
        let rows = self.payments.iter().flatten().map(|row| &row.stored);
        rows.filter(|row| row.state == PaymentRowState::Unfinished && row.provider_ref.is_none())
            .filter_map(|row| row.payment.clone())
            .collect()
    }

    /// Returns the payer's charges that no row stores, if the question names the customer and not one purchase.
    pub(crate) fn rowless_charges_of_asked_customer(&self) -> Vec<&Charge> {
        let asked = self.asked.as_deref().map(str::trim);
        let mut rows = self.payments.iter().flatten();
        let names_customer = asked.is_some() && rows.any(|row| row.customer.as_deref() == asked);
        let payer = self.payer.iter().filter(|_| names_customer);
        let of_payer = payer.flat_map(|payer| {
            let has_no_row =
                |charge: &&Charge| payer.without_row.iter().any(|id| charge.has_id(id));
            payer.charges.iter().filter(has_no_row)
        });
        of_payer.collect()
    }

    /// Returns a payment's logged status changes, the oldest first.
    pub(crate) fn status_changes(&self, row: &Payment) -> Vec<&PaymentStatusChange> {
        let mut all: Vec<_> = self.transitions.iter().flatten().collect();
        all.retain(|change| change.payment.is_some() && change.payment.as_ref() == row.id());
        all.sort_by_key(|change| (change.at, &change.by));
        all
    }

    /// Whether a stated "none" is backed neither by a report nor by a proof from the provider.
    pub(crate) fn rests_on_word_alone(&self, stated: &AppliedStatement) -> bool {
        let mut steps = self
            .steps
            .iter()
            .filter(|step| step.belongs_to_record(&stated.id));
        let is_proven = steps.any(|step| step.not_charged == Some(true));
        stated.is_unconfirmed(self.now.filter(|_| is_proven))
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
