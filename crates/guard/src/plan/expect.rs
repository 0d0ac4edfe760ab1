//! The assumptions of a plan, as text for the operator and as values for the database.

use serde::{Deserialize, Serialize};

use payments::ids::{OrderId, PaymentId, ProviderRef, Version};

/// The assumptions and guarantees of a plan, as the operator reads them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanAssumptions {
    /// The record version and look-up that the plan relies on.
    pub relies_on: Vec<String>,
    pub will_not: String,
    /// The effects that cannot be undone.
    pub cannot_undo: String,
    /// The state that remains if a step fails.
    pub if_it_fails: String,
}

/// The values that the payment and the charge must have when the change is made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedPaymentValues {
    pub payment_id: Option<PaymentId>,
    pub provider_ref: Option<ProviderRef>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    /// The order of an operation without a payment row, which its rows may not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_id: Option<OrderId>,
    /// The version of the order, if the change writes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_version: Option<Version>,
}
