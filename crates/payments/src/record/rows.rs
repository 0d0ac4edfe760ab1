//! The facts of an operation's rows that decide whether a resume would serve its customer.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::PlanFacts;
use crate::ids::{
    OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, ResumeId, Tenant, Version,
};
use crate::payment::PaymentStatus;
use crate::record::{ServiceError, StoredPurchases};
use crate::time::Instant;

/// The facts about an operation's rows that are checked before a resume. Most come from the column `row_facts` of the
/// query `get_record`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "one row of a query")]
pub struct RowFacts {
    /// The state of the payment's order row. It is `None` if the payment has no order, or the orders table is not
    /// mapped.
    pub order: Option<OrderRowState>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant: Option<Tenant>,
    /// Whether the idempotency record's own row is finished. A payment with the same idempotency key may still be open.
    pub is_record_done: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_record_open: bool,
    /// Whether the payment has no order, although paid payments have one. It is read only where `[finish]` writes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_order: bool,
    /// The key of an open record that began with this payment, which has none. It is read only where `[finish]` writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub possible_record: Option<String>,
    /// Whether no link leads from the record to its payment, so that only their charge ties them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_payment_only_tied: bool,
    /// For an open record without a payment, one that has no record, has not failed, and may be its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub possible_payment: Option<String>,
    /// The time at which the idempotency record expires, after which its stored response is no longer replayed.
    pub expires_at: Option<Instant>,
    /// Whether the payment operation's charge is recorded only in an operator's resume decision, and in none of the
    /// service's own rows.
    pub is_charge_only_decided: bool,
    /// The approval limit that is stored in the database, or `None` if schema `unstuck` is not installed.
    pub approval_limit: Option<DatabaseApprovalLimit>,
    /// The id of the newest decision to mark the payment as paid, if that decision expired without effect although the
    /// team's application was asked to record the payment.
    pub fruitless_decision: Option<ResumeId>,
    /// The newest decision whose command may have reached the application. It is read only for `[finish] resend`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_by_decision: Option<ResumeId>,
    /// Whether the operation is a charge for which the webhook handler has to insert the payment row.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_rowless_charge: bool,
    /// The other payment rows with the same idempotency key. Some services insert one for each retry.
    pub key_payments: Vec<PaymentWithSameIdempotencyKey>,
    /// What the balance needs to know about the operation's payment and the other payments of its order.
    #[serde(skip_serializing_if = "StoredPurchases::is_empty")]
    pub purchases: StoredPurchases,
    /// The order's total in minor units, which a record without a payment row has from nowhere else.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_total: Option<i64>,
    /// The version of the order together with its other payments. It is read only for `[finish] retry_command`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purchase_version: Option<Version>,
    /// What decides whether a paid or failed payment may be corrected. It is `None` for any other payment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_payment: Option<FinalPaymentFacts>,
    pub step_facts: ApplicationInstructionValues,
    pub plan_facts: Option<Box<PlanFacts>>,
    /// The other operations whose provider key is on a charge that seemed to be this one's.
    pub key_owners: Vec<ProviderIdempotencyKeyOwner>,
    /// This is searched for only after a lookup has shown no charge.
    #[serde(skip)]
    pub other_purchases: OtherPurchases,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRowState {
    pub standing: OrderStatusCategory,
    /// The order's status, as the team's application writes it.
    pub status: Option<String>,
    /// The tenant within which the order's id is unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<Tenant>,
    /// The version of the order's row. It is set only if the `[finish]` section writes to orders.
    pub version: Option<Version>,
    /// Whether a paid payment must have a paid order.
    pub must_be_paid: bool,
    /// Whether another payment has paid the order, or may still pay it.
    pub has_other_payment: bool,
    /// Whether the order is unpaid in a status that is not known to mean waiting, such as `fraud_review`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_held: bool,
}

/// The category of an order's status, such as paid or cancelled, which is checked before a payment of that order is
/// resumed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum OrderStatusCategory {
    Unpaid,
    Paid,
    /// The order has a status that it reaches only after it is paid, such as `shipped`.
    Later,
    /// The order has progressed to a later status, which does not show whether it is paid.
    Advanced,
    /// The order was cancelled or refunded.
    Cancelled,
    Expired,
    /// The order has no row, or the `only` filter of the table mapping excludes its row.
    Missing,
    /// The order's status occurs on both paid and unpaid orders.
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
    /// The approval limit in minor units. It is `None` if the database has no limit for the currency, in which case
    /// every amount needs approval.
    pub minor: Option<i64>,
}

/// Another payment row that has the same idempotency key as this payment operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentWithSameIdempotencyKey {
    pub payment: PaymentId,
    pub status: PaymentStatus,
    pub provider_ref: Option<ProviderRef>,
    pub provider_key: Option<ProviderKey>,
}

/// What the rows of a final payment show, from `queries/questions/parts/correction_facts.sql`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FinalPaymentFacts {
    pub failure_reason: Option<ServiceError>,
    /// A sentence that says what shows that the payment's state is meant, or that its customer has moved on.
    pub obstacle: Option<String>,
    /// Whether the payment has an idempotency record, in any state.
    pub has_record: bool,
    /// Whether the rows are as a resume left them that rested on a stated `none`.
    #[serde(default)]
    pub is_failed_on_statement: bool,
}

/// The payment operation that sends a given idempotency key to the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderIdempotencyKeyOwner {
    pub provider_key: ProviderKey,
    pub id: RecordId,
    pub order: Option<OrderId>,
}

/// Whether the customer whom a retry would charge may have bought the same again. `get_other_purchases.sql` has the rule.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum OtherPurchases {
    #[default]
    NotSearched,
    /// The search failed for this reason.
    SearchFailed(String),
    /// No row names the customer.
    PayerNotKnown,
    None,
    /// The name of a purchase that may have been charged, such as `payment 4401`.
    Found(String),
}

/// The values from a payment's rows that are needed only when the team's application, rather than `unstuck`, completes
/// the payment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationInstructionValues {
    pub order_code: Option<String>,
    /// Whether the order is paid. It is `None` if `orders.paid` is not mapped or the order has no row.
    pub is_order_paid: Option<bool>,
    /// The values of the payment columns that `{payment.COLUMN}` placeholders refer to, by column name.
    pub columns: BTreeMap<String, Option<String>>,
}
