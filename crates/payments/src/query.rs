//! The parameters of a lookup at a payment provider.

use serde::{Deserialize, Serialize};

use super::ids::{
    Operator, OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderRef, RecordId, Tenant,
};
use super::money::Money;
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
    /// The number of the order's other payments, any of which may have a checkout that can still be paid.
    #[serde(skip)]
    pub siblings: usize,
    /// Whether only the key that made a charge shows it to be this record's, whatever else the charge names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_request_key: bool,
    pub operator: Operator,
}

/// How long after its last change a payment may still have been sent to the provider. This default applies if the
/// service's tables record neither leases nor provider calls.
pub const DEFAULT_CHARGE_REQUEST_WINDOW: Seconds = Seconds(3_600);

/// The period in which a payment may have been charged: from the first possible use of its idempotency key to the last
/// possible attempt, by our clocks. The caller adds margins for clock skew and for the time that a charge takes to
/// appear at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeWindow {
    /// The earliest time at which the service may have sent a charge request.
    pub from: Instant,
    pub to: Instant,
}

/// The assumed maximum difference between the provider's clock and ours.
const MAX_CLOCK_SKEW: Seconds = Seconds(300);

impl TimeWindow {
    /// Widens the period of a payment's attempts to that of their charges. `settle` is how long after its request a
    /// charge may still appear at the provider.
    #[must_use]
    pub fn with_provider_margins(self, settle: Seconds) -> Self {
        Self {
            from: MAX_CLOCK_SKEW.before(self.from),
            to: MAX_CLOCK_SKEW.after(settle.after(self.to.max(self.from))),
        }
    }

    pub fn includes(self, at: Instant) -> bool {
        (self.from..=self.to).contains(&at)
    }
}
