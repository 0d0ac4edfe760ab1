//! Our side of the comparison: payment rows, and the ids that tie them to charges.

use serde::{Deserialize, Serialize};

use crate::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, RecordId};
use crate::money::Money;
use crate::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum RowState {
    Paid,
    Refunded,
    Unfinished,
    /// Failed, cancelled, or in a state that the mapping does not name.
    Unpaid,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRow {
    pub id: RecordId,
    pub payment: PaymentId,
    pub order: Option<OrderId>,
    /// The row's provider or payment method in lower case; empty where it names none.
    pub method: String,
    pub account: Option<ProviderAccount>,
    pub provider_ref: Option<ProviderRef>,
    pub state: RowState,
    pub money: Option<Money>,
    pub created_at: Instant,
}

impl PaymentRow {
    /// Whether the row says that money was taken at some time.
    pub fn was_paid(&self) -> bool {
        matches!(self.state, RowState::Paid | RowState::Refunded)
    }
}

/// The kind of id by which a row matches a charge, weakest first. Amount and time are never a
/// match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum Tie {
    /// Another row of the same order is tied to the charge.
    Sibling,
    Order,
    Payment,
    PaymentAndOrder,
    /// The row stores one of the charge's ids.
    Stored,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowMatch {
    /// The index of the charge among those that were asked about.
    pub charge: usize,
    pub tie: Tie,
    pub row: PaymentRow,
    /// What the row's refunds in our database add up to, in minor units. It is read for refunded charges only.
    pub recorded_refunds: i64,
}

/// The rows that one database has for some charges.
#[derive(Debug, Clone, Default)]
pub struct Matches {
    pub rows: Vec<RowMatch>,
    /// Whether each order is paid only once, so that a second charge is a duplicate.
    pub paid_once: bool,
}

/// Rows of one payment method on one provider account: those of the window, and all unfinished ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowGroup {
    pub method: String,
    pub account: Option<ProviderAccount>,
    /// Whether the account is in use in the window.
    pub is_recent: bool,
    pub oldest_unfinished: Option<Instant>,
}

/// Whether a payment method is settled without any provider, so that an open row only waits for the customer.
pub fn is_offline(method: &str) -> bool {
    const METHODS: &[&str] = &[
        "bacs",
        "banktransfer",
        "banktransferpayment",
        "boxoffice",
        "cash",
        "cashondelivery",
        "check",
        "checkmo",
        "cheque",
        "cod",
        "free",
        "giftcard",
        "invoice",
        "manual",
        "offline",
        "offsetting",
        "prepayment",
        "transfer",
        "wire",
        "wiretransfer",
    ];
    let letters: String = method.chars().filter(|c| c.is_alphanumeric()).collect();
    METHODS.contains(&letters.as_str())
}
