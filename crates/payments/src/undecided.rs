//! A mapping, or the parts of one, that no person has decided yet.

use serde::{Deserialize, Serialize};

use crate::finding::FindingKind;

/// An entry of `undecided` in the configuration. What rests on it is NOT KNOWN.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::Display,
    schemars::JsonSchema,
)]
pub enum UndecidedPart {
    /// The mapping disagrees with older payments, and any of its lines may be the reason.
    #[serde(rename = "mapping")]
    #[strum(serialize = "mapping")]
    Whole,
    /// Charges without a row may belong to another table, or to another application.
    #[serde(rename = "payments.from")]
    #[strum(serialize = "payments.from")]
    Table,
    /// A status that is in no state may mean paid.
    #[serde(rename = "payments.status")]
    #[strum(serialize = "payments.status")]
    Status,
    #[serde(rename = "payments.amount")]
    #[strum(serialize = "payments.amount")]
    Amount,
    /// Payments with the same `order_id` may be separate purchases.
    #[serde(rename = "payments.order_id")]
    #[strum(serialize = "payments.order_id")]
    Order,
    #[serde(rename = "orders.paid")]
    #[strum(serialize = "orders.paid")]
    PaidOrder,
}

impl UndecidedPart {
    /// Returns the part that would explain every finding of a kind by being wrong. For a charge that is not recorded,
    /// that depends on its row.
    pub fn behind(kind: FindingKind) -> Option<Self> {
        match kind {
            FindingKind::OtherAmount => Some(Self::Amount),
            FindingKind::ChargedTwice | FindingKind::SeveralCharges => Some(Self::Order),
            FindingKind::NoOrder => Some(Self::PaidOrder),
            FindingKind::NotRecorded
            | FindingKind::NotCharged
            | FindingKind::Refunded
            | FindingKind::RefundedStillOpen
            | FindingKind::Disputed
            | FindingKind::ChargedBack
            | FindingKind::NotRefunded
            | FindingKind::OtherCharge
            | FindingKind::UnknownId
            | FindingKind::HoldExpiring
            | FindingKind::HoldLapsed
            | FindingKind::HoldLeftBehind
            | FindingKind::Undecided => None,
        }
    }

    /// The built-in rules that judge rows by this part alone.
    pub fn rule_ids(self) -> &'static [&'static str] {
        match self {
            Self::Whole => &["I1", "I9", "I17"],
            Self::Order => &["I1", "I9"],
            Self::PaidOrder => &["I17"],
            Self::Table | Self::Status | Self::Amount => &[],
        }
    }
}

/// What the mapping ties together by a default, or by a line that is still listed under `not_confirmed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GuessedLink {
    /// The payments of one idempotency key.
    Key,
    /// The payments of one order.
    Order,
    /// The charges of one order, which is taken to be paid once.
    PaidOnce,
}

impl GuessedLink {
    /// Reads an entry of `not_confirmed`.
    pub fn of_role(role: &str) -> Option<Self> {
        match role {
            "payments.record" | "idempotency_keys.key" => Some(Self::Key),
            "payments.order_id" | "idempotency_keys.order_id" => Some(Self::Order),
            "payments.order_paid" => Some(Self::PaidOnce),
            _ => None,
        }
    }
}

/// What a table of `undecided_tables` may hold that a ticket would have to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnmappedRows {
    Orders,
    Refunds,
}
