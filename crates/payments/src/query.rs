//! The parameters of a lookup at a payment provider.

use serde::{Deserialize, Serialize};

use super::ids::{
    Operator, OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderRef, RecordId, Tenant,
};
use super::money::Money;
use super::payment::PaymentStatus;
use super::policy::Policy;
use super::record::RecordDetail;
use super::time::{Instant, Seconds};

/// The ids, amount and time range to look up at a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLookUpQuery {
    /// The id of the idempotency record that is looked up. It is used for the access log and for error messages.
    pub id: RecordId,
    /// The provider's id of the charge, if our database stores it.
    pub provider_ref: Option<ProviderRef>,
    pub provider_key: Option<ProviderKey>,
    pub payment: Option<PaymentId>,
    pub order: Option<OrderId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<Tenant>,
    /// The payment's amount, which is used to match charges to the payment.
    pub money: Option<Money>,
    /// The time range in which the charge may have been requested, if known.
    pub window: Option<TimeWindow>,
    /// The provider account in which to look, for teams whose payments go to different accounts.
    #[serde(default)]
    pub account: Option<ProviderAccount>,
    /// Whether another payment of the order is paid, so that its charge has to be read too.
    #[serde(default)]
    pub has_paid_sibling: bool,
    pub operator: Operator,
}

/// How long after its last change a payment may still have been sent to the provider. This default applies if the
/// service's tables record neither leases nor provider calls.
pub const DEFAULT_CHARGE_REQUEST_WINDOW: Seconds = Seconds(3_600);

impl ProviderLookUpQuery {
    pub fn for_idempotency_record(detail: &RecordDetail, operator: Operator) -> Self {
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
            tenant: detail.terms.rows.tenant.clone(),
            money: detail.price(),
            window: Some(TimeWindow {
                from: record.first_key_use.unwrap_or(record.created_at),
                to: last,
            }),
            account: None,
            has_paid_sibling: siblings.any(|one| one.status == PaymentStatus::Succeeded),
            operator,
        }
    }

    /// Extends the lookup's time range to the last possible charge attempt. For a payment operation without a lease to
    /// end its attempts, that is `[policy] last_send_after` after its creation.
    #[must_use]
    pub fn extend_window_to_last_attempt(mut self, detail: &RecordDetail, policy: &Policy) -> Self {
        let record = &detail.record;
        let declared = policy
            .last_send_after
            .filter(|_| record.lease.until.is_none());
        let declared = declared.map(|after| after.after(record.created_at));
        let last = declared.max(detail.latest_possible_charge_request_time(policy));
        if let (Some(window), Some(last)) = (&mut self.window, last) {
            window.to = window.to.max(last);
        }
        self
    }

    /// Returns a copy of this query that fetches one charge by its id.
    #[must_use]
    pub fn for_single_charge(&self, charge: &crate::evidence::ObservedCharge) -> Self {
        Self {
            provider_ref: Some(charge.provider_ref.clone()),
            provider_key: None,
            payment: None,
            order: None,
            money: Some(charge.money()),
            window: charge.created_at.map(|at| TimeWindow { from: at, to: at }),
            ..self.clone()
        }
    }
}

/// The period in which a payment may have been charged: from the first possible use of its idempotency key to the last
/// possible attempt, by our clocks. The caller adds margins for clock skew and for the time that a charge takes to
/// appear at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeWindow {
    /// The earliest time at which the service may have sent a charge request.
    pub from: Instant,
    pub to: Instant,
}

impl RecordDetail {
    /// Returns what the shop asked for. A charge without a row has that only from its order.
    fn price(&self) -> Option<Money> {
        let mut money = self.record.money.clone()?;
        if self.terms.rows.is_rowless_charge
            && let Some(total) = self.terms.rows.order_total
        {
            money.minor = total;
        }
        Some(money)
    }
}
