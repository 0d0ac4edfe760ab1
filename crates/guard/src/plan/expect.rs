//! What a plan relies on, in words for people and in values for the database.

use serde::{Deserialize, Serialize};

use payments::ids::{OrderId, PaymentId, ProviderRef};

/// What will and will not happen, in words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wording {
    /// What the plan relies on: version, evidence, lease.
    pub relies_on: Vec<String>,
    pub will_not: String,
    /// What cannot be undone.
    pub cannot_undo: String,
    /// What is true when a step fails.
    pub if_it_fails: String,
}

/// What must be true of payment and charge when the change is made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expect {
    pub payment_id: Option<PaymentId>,
    pub provider_ref: Option<ProviderRef>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    /// The order of an operation without a payment row, which its rows may not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_id: Option<OrderId>,
}
