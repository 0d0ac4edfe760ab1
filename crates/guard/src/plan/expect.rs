//! The assumptions of a plan, as text for the operator and as values for the database.

use serde::{Deserialize, Serialize};

use super::PlannedWrite;
use payments::evidence::Statement;
use payments::ids::{OrderId, PaymentId, ProviderRef, Version};
use payments::pool::StatementRow;
use payments::resume::Correction;
use payments::time::Seconds;

/// The assumptions and guarantees of a plan, as the operator reads them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanAssumptions {
    /// The lines that name the record version and the provider lookup on which the plan is based.
    pub relies_on: Vec<String>,
    pub will_not: String,
    /// The text that tells the operator which of the plan's effects cannot be undone.
    pub cannot_undo: String,
    /// The text that tells the operator which state remains if a step of the plan fails.
    pub if_it_fails: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub writes: Vec<PlannedWrite>,
    /// What the service may still do to the payment after the step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The values in the team's command that a shell would not take as plain text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unusual_values: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retried: Option<RetriedPurchase>,
    /// The statement on which the step rests, with what helps an approver to judge it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stated: Option<Box<StatementRow>>,
}

/// What helps to judge whether a customer still expects the charge of a retry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetriedPurchase {
    pub age: Seconds,
    /// If the payer is not known, the table whose mapping could name them.
    pub table_without_payer: Option<String>,
}

/// The values that the payment and the charge must have when the change is made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedPaymentValues {
    pub payment_id: Option<PaymentId>,
    pub provider_ref: Option<ProviderRef>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    /// The order id of a payment operation that has no payment row. It is kept here because the operation's other rows
    /// may not contain it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_id: Option<OrderId>,
    /// The row version that the order must still have, if the change updates the order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_version: Option<Version>,
    /// The correction that the change is. The database then makes its checks too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub correction: Option<Correction>,
    /// The statement on which the change rests. The database then makes its checks too, and demands an approver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub statement: Option<Statement>,
}
