//! The facts of an operation's rows that decide whether a resume would serve its customer.

use serde::{Deserialize, Serialize};

use crate::ids::{PaymentId, ProviderKey, ProviderRef, ResumeId, Version};
use crate::payment::PaymentStatus;
use crate::time::Instant;

/// The column `row_facts` of `get_record`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RowDataForResumeChecks {
    /// `None` if the operation has no order, or the orders are not mapped.
    pub order: Option<OrderRowState>,
    /// Whether the record's own row is finished. A payment of its key may still be open.
    pub is_record_done: bool,
    /// The end of the time in which the record's response is replayed.
    pub expires_at: Option<Instant>,
    /// Whether the operation's charge is known only from our decision, and no row of the team stores it.
    pub is_charge_only_decided: bool,
    /// `None` if schema `unstuck` is not installed.
    pub approval_limit: Option<DatabaseApprovalLimit>,
    /// The newest decision to mark the payment as paid, if it expired although its step was taken.
    pub fruitless_decision: Option<ResumeId>,
    /// The other payment rows with the same idempotency key. Some services insert one for each retry.
    pub key_payments: Vec<PaymentWithSameKey>,
}

impl RowDataForResumeChecks {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRowState {
    pub standing: OrderStatusCategory,
    /// The status in the team's own words.
    pub status: Option<String>,
    /// The version of the row, if `[finish]` writes orders.
    pub version: Option<Version>,
    /// Whether a paid payment must have a paid order.
    pub must_be_paid: bool,
    /// Whether another payment has paid the order or still may.
    pub has_other_payment: bool,
}

/// The meaning of an order's status for a resume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum OrderStatusCategory {
    Unpaid,
    Paid,
    /// A status that follows payment, such as `shipped`.
    Later,
    /// The order has moved on, but its status does not say whether it is paid.
    Advanced,
    /// Cancelled or refunded.
    Cancelled,
    Expired,
    /// It has no row, or the mapping's `only` leaves its row out.
    Missing,
    /// Both paid and unpaid orders have its status.
    Unclear,
}

impl OrderStatusCategory {
    pub fn is_paid(self) -> bool {
        matches!(self, Self::Paid | Self::Later)
    }
}

impl OrderRowState {
    /// Returns the order's status as the application writes it, or the status's category if the order has no status
    /// text.
    pub fn status_label(&self) -> String {
        self.status
            .clone()
            .unwrap_or_else(|| self.standing.to_string())
    }
}

/// The amount from which the database requires approval in production, for the operation's currency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseApprovalLimit {
    /// `None` if it has no limit for the currency, so that every amount needs approval.
    pub minor: Option<i64>,
}

/// Another payment row with the operation's idempotency key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentWithSameKey {
    pub payment: PaymentId,
    pub status: PaymentStatus,
    pub provider_ref: Option<ProviderRef>,
    pub provider_key: Option<ProviderKey>,
}
