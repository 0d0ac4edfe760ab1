//! The parameters of a look-up at a payment provider.

use serde::{Deserialize, Serialize};

use super::ids::{
    Operator, OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderRef, RecordId,
};
use super::money::Money;
use super::payment::PaymentStatus;
use super::policy::Policy;
use super::record::RecordDetail;
use super::time::{Instant, Seconds};

/// The ids, amount and time range to look up at a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The record, for the access log and errors.
    pub id: RecordId,
    /// The charge, when its id is stored.
    pub provider_ref: Option<ProviderRef>,
    pub provider_key: Option<ProviderKey>,
    pub payment: Option<PaymentId>,
    pub order: Option<OrderId>,
    /// The amount, for matching.
    pub money: Option<Money>,
    /// The time range in which the charge may have been requested, if known.
    pub window: Option<Window>,
    /// The account to ask, where it differs between payments.
    #[serde(default)]
    pub account: Option<ProviderAccount>,
    /// Whether another payment of the order is paid, so that its charge has to be read too.
    #[serde(default)]
    pub has_paid_sibling: bool,
    pub operator: Operator,
}

/// The time after its last change in which a payment may still have been sent to the provider, if the schema records
/// neither leases nor provider calls.
pub const DEFAULT_CHARGE_REQUEST_WINDOW: Seconds = Seconds(3_600);

impl Query {
    pub fn for_record(detail: &RecordDetail, operator: Operator) -> Self {
        let record = &detail.record;
        let mut siblings = detail.siblings.iter();
        let reported = detail.last_attempt_at.max(record.lease.until);
        let last =
            reported.unwrap_or_else(|| DEFAULT_CHARGE_REQUEST_WINDOW.after(record.changed_at));
        Self {
            id: record.id.clone(),
            provider_ref: record.provider_ref.clone(),
            provider_key: detail.provider_key.clone(),
            payment: record.payment.clone(),
            order: record.order.clone(),
            money: record.money.clone(),
            window: Some(Window {
                from: record.first_key_use.unwrap_or(record.created_at),
                to: last,
            }),
            account: None,
            has_paid_sibling: siblings.any(|one| one.status == PaymentStatus::Succeeded),
            operator,
        }
    }

    /// Extends the query's time range to `[policy] last_send_after`, for an operation that has no lease to end its
    /// attempts.
    #[must_use]
    pub fn extend_to_last_charge_attempt(mut self, detail: &RecordDetail, policy: &Policy) -> Self {
        let record = &detail.record;
        let declared = policy
            .last_send_after
            .filter(|_| record.lease.until.is_none());
        let declared = declared.map(|after| after.after(record.created_at));
        let last = declared.max(detail.last_possible_attempt(policy));
        if let (Some(window), Some(last)) = (&mut self.window, last) {
            window.to = window.to.max(last);
        }
        self
    }

    /// Returns a copy of this query that fetches one charge by its id.
    #[must_use]
    pub fn for_single_charge(&self, charge: &crate::evidence::Observed) -> Self {
        Self {
            provider_ref: Some(charge.provider_ref.clone()),
            provider_key: None,
            payment: None,
            order: None,
            money: Some(charge.money()),
            window: charge.created_at.map(|at| Window { from: at, to: at }),
            ..self.clone()
        }
    }
}

/// The time from the first possible use of a key to the last possible attempt, by our clocks. The
/// caller adds margins for clock skew and for the time that a charge takes to appear.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The earliest moment at which a charge may have been asked for.
    pub from: Instant,
    pub to: Instant,
}
