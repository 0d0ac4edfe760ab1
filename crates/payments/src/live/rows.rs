//! Our side of the comparison: payment rows, and the ids that tie them to charges.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::evidence::{Observed, OrderTimeSpan};
use crate::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, RecordId};
use crate::links::Links;
use crate::money::Money;
use crate::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum PaymentRowState {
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
    pub state: PaymentRowState,
    pub money: Option<Money>,
    pub created_at: Instant,
}

impl PaymentRow {
    /// Whether the row says that money was taken at some time.
    pub fn was_paid(&self) -> bool {
        matches!(
            self.state,
            PaymentRowState::Paid | PaymentRowState::Refunded
        )
    }
}

/// The kind of id by which a row matches a charge, weakest first. Amount and time are never a
/// match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum RowMatchStrength {
    /// Another row of the same order is tied to the charge.
    Sibling,
    Order,
    Payment,
    PaymentAndOrder,
    /// The row stores one of the charge's ids.
    Stored,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeRowMatch {
    /// The index of the matched charge among those whose payment rows were queried.
    pub charge: usize,
    pub tie: RowMatchStrength,
    pub row: PaymentRow,
    /// What the row's refunds in our database add up to, in minor units. It is read for refunded charges only.
    pub recorded_refunds: i64,
    pub placement: OrderPlacedBeforeCapture,
}

/// Whether the application has gone on with an order whose payment is unfinished, as shops do that
/// capture when they ship.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum OrderPlacedBeforeCapture {
    /// The payment is finished, or nothing shows that its order was placed.
    None,
    OrderPlaced,
    /// The payment's own status says that it is authorised, and its order is no cart.
    HoldRecorded,
}

/// The payment rows in one database that match a batch of charges.
#[derive(Debug, Clone, Default)]
pub struct DatabaseRowMatches {
    pub rows: Vec<ChargeRowMatch>,
    /// Whether each order is paid only once, so that a second charge is a duplicate.
    pub paid_once: bool,
}

impl DatabaseRowMatches {
    /// Removes the rows that a charge refers to only by a row number, if the charge is older than all of them. Row
    /// numbers of different tables and applications can be equal by chance.
    pub fn drop_row_number_collisions(&mut self, charges: &[Observed], links: &Links) {
        let mut collisions = BTreeSet::new();
        for hits in self.rows.chunk_by(|one, next| one.charge == next.charge) {
            let (Some(first), Some(began_at)) = (
                hits.first(),
                hits.iter().map(|hit| hit.row.created_at).min(),
            ) else {
                continue;
            };
            let life = OrderTimeSpan {
                began_at,
                changed_at: began_at,
            };
            let collides = charges.get(first.charge).is_some_and(|charge| {
                charge.refers_only_by_row_numbers(links) && charge.predates_order(life)
            });
            if collides && hits.iter().all(|hit| hit.tie != RowMatchStrength::Stored) {
                collisions.insert(first.charge);
            }
        }
        self.rows.retain(|hit| !collisions.contains(&hit.charge));
    }
}

/// Rows of one payment method on one provider account: those of the window, and all unfinished ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentMethodGroup {
    pub method: String,
    pub account: Option<ProviderAccount>,
    /// Whether the account is in use in the window.
    pub is_recent: bool,
    pub oldest_unfinished: Option<Instant>,
}

/// Whether a payment method is settled without any provider, so that an open row only waits for the customer.
pub fn is_offline_payment_method(method: &str) -> bool {
    const OFFLINE_PAYMENT_METHODS: &[&str] = &[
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
    OFFLINE_PAYMENT_METHODS.contains(&letters.as_str())
}
