//! Our side of the comparison: payment rows, and the ids that tie them to charges.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::balance::{Books, OrderState, PaymentRowState, UncapturedOrderState};
use crate::evidence::{ObservedCharge, OrderTimeSpan};
use crate::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, RecordId};
use crate::links::ChargeFieldLinks;
use crate::money::Money;
use crate::query::TimeWindow;
use crate::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRow {
    pub id: RecordId,
    pub payment: PaymentId,
    pub order: Option<OrderId>,
    /// The payment row's provider or payment method, in lower case. It is empty if the row names neither.
    pub method: String,
    pub account: Option<ProviderAccount>,
    pub provider_ref: Option<ProviderRef>,
    pub state: PaymentRowState,
    pub money: Option<Money>,
    pub created_at: Instant,
}

impl PaymentRow {
    /// Whether the payment row is marked as paid or refunded, so that money was taken at some time.
    pub fn was_paid(&self) -> bool {
        self.state.was_paid()
    }
}

/// The strength of the match between a payment row and a charge, according to the kind of id that they share, weakest
/// first. An equal amount and time never count as a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum RowMatchStrength {
    /// The charge matches another payment row of the same order.
    Sibling,
    Order,
    Payment,
    PaymentAndOrder,
    /// The payment row stores one of the charge's provider ids.
    Stored,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeRowMatch {
    /// The index of the matched charge in the list of charges whose payment rows were queried.
    pub charge: usize,
    pub tie: RowMatchStrength,
    pub row: PaymentRow,
    pub changed_at: Option<Instant>,
    pub books: Books,
    /// The state of the order, if the row is paid.
    pub order_state: OrderState,
    pub placement: UncapturedOrderState,
}

/// A payment for which the shop has booked a refund, and the time of its newest one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BookedRefund {
    pub row: PaymentRow,
    pub at: Instant,
}

/// Selects the next booked refunds, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BookedRefundSelection {
    pub database: usize,
    pub window: TimeWindow,
    /// The last payment that was read. Its refund was booked at the start of `window`.
    pub after: Option<PaymentId>,
    pub most: usize,
}

/// The payment rows in one database that match a batch of charges.
#[derive(Debug, Clone, Default)]
pub struct DatabaseRowMatches {
    pub rows: Vec<ChargeRowMatch>,
    /// Whether each order is paid only once, so that a second charge is a duplicate.
    pub paid_once: bool,
}

impl DatabaseRowMatches {
    /// Drops a charge's matches with payment rows if it refers to them only by a numeric row id and is older than all
    /// of them. Numeric ids of different tables and applications can be equal by chance.
    pub fn drop_coincidental_row_number_matches(
        &mut self,
        charges: &[ObservedCharge],
        links: &ChargeFieldLinks,
    ) {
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
                charge.has_only_row_numbers_as_our_ids(links) && charge.predates_order(life)
            });
            if collides && hits.iter().all(|hit| hit.tie != RowMatchStrength::Stored) {
                collisions.insert(first.charge);
            }
        }
        self.rows.retain(|hit| !collisions.contains(&hit.charge));
    }
}

/// A summary of the payment rows that share one payment method and one provider account. It covers the rows in the
/// reconciliation window and all unfinished rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentMethodGroup {
    pub method: String,
    pub account: Option<ProviderAccount>,
    /// Whether the provider account was used by a payment within the reconciliation window.
    pub is_recent: bool,
    pub oldest_unfinished: Option<Instant>,
    /// The time of the group's newest payment, if it has a provider account.
    #[serde(default)]
    pub newest: Option<Instant>,
    /// The time of the database's oldest paid payment, in the group that has it.
    #[serde(default)]
    pub oldest_paid: Option<Instant>,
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
