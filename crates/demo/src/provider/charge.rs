//! A charge as the provider's API returns it.

use serde::Serialize;

/// The status of a charge, as the provider names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ChargeStatus {
    /// Captured: the money moved.
    Succeeded,
    /// The charge was permanently declined, and has a failure code.
    Failed,
    Pending,
    /// The amount is authorised but not captured.
    Authorised,
    /// The authorisation was released without a capture.
    Canceled,
}

impl ChargeStatus {
    /// Whether a charge with this status has moved money or still may.
    pub fn has_moved_or_may_move_money(self) -> bool {
        match self {
            Self::Succeeded | Self::Pending | Self::Authorised => true,
            Self::Failed | Self::Canceled => false,
        }
    }
}

/// One charge. Amounts are minor units of `currency`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Charge {
    /// The provider's id, `ch_…`.
    pub id: String,
    /// The service's own payment id.
    pub reference: Option<String>,
    /// The idempotency key of the request, if it had one.
    pub idempotency_key: Option<String>,
    /// The id of the order that the charge pays for.
    pub order_id: String,
    pub status: ChargeStatus,
    pub amount: i64,
    pub captured: i64,
    /// The amount refunded so far.
    pub refunded: i64,
    pub currency: String,
    /// The time at which the charge was created, in seconds since the Unix epoch.
    pub created: i64,
    /// Whether the charge moved real money, which is always false in the demo.
    pub livemode: bool,
    pub failure_code: Option<String>,
}
