//! The records that may match a search term, such as an id or an amount and a day.

use serde::{Deserialize, Serialize};

use crate::case::is_keyless_payment_id;
use crate::zone::{ShopTimeZone, shop_local_time};
use payments::ids::{OrderId, PaymentId, RecordId};
use payments::money::Money;
use payments::names::PaymentDisplayInfo;
use payments::time::Instant;

/// The maximum number of candidates that are listed for one search term. There may be more, also in
/// other scopes.
pub const MAX_SEARCH_CANDIDATES: usize = 50;

/// A payment that may be the one that a person is searching for, with the reason why it matches the search term.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentSearchMatch {
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    /// The reason why the payment matched the search: the id that matched, or a note that the amount matched.
    pub why: String,
    pub money: Option<Money>,
    /// The time of the payment, or of the record's creation.
    pub at: Option<Instant>,
    /// The way in which the payment matched the search term.
    pub matched: SearchMatchKind,
    #[serde(flatten)]
    pub names: PaymentDisplayInfo,
}

impl PaymentSearchMatch {
    /// Returns the order number that customers quote, or else the order id.
    pub fn order_number(&self) -> Option<&OrderId> {
        self.names.order_code.as_ref().or(self.order.as_ref())
    }

    /// Whether this search result was found by its order, and this text is the order number that customers know.
    pub fn is_found_by_order_number(&self, text: &str) -> bool {
        let bare = |text: &str| text.trim().trim_start_matches('#').to_lowercase();
        let number = self.order_number().map(|number| bare(number.as_str()));
        self.why == "order" && number == Some(bare(text))
    }

    /// Whether this search result was found by the internal id of a payment, order or customer row, which customers do
    /// not see.
    pub(crate) fn is_found_by_row_id(&self, text: &str) -> bool {
        ["order", "payment", "customer"].contains(&self.why.as_str())
            && !self.is_found_by_order_number(text)
    }

    /// Whether this search result has an idempotency record, and not just the placeholder id of a payment without a
    /// key.
    pub fn has_idempotency_record(&self) -> bool {
        !is_keyless_payment_id(&self.id)
    }

    /// Whether the match says whose payment this is, as an id or an e-mail address does.
    fn identifies_customer(&self) -> bool {
        match self.matched {
            SearchMatchKind::Id => true,
            SearchMatchKind::Hint => self.why == "e-mail",
            SearchMatchKind::Word | SearchMatchKind::Amount => false,
        }
    }

    /// Returns the reason why this search result may be another customer's payment. `asked` is the search text.
    pub fn weak_match_reason(&self, asked: &str) -> Option<&'static str> {
        let is_number = asked.trim().bytes().all(|byte| byte.is_ascii_digit());
        let has_other_digits = |code: &OrderId| {
            code.as_str()
                .trim_start_matches(|c: char| !c.is_ascii_digit())
                != asked.trim()
        };
        match self.matched {
            SearchMatchKind::Id
                if is_number
                    && self.names.order_code.as_ref().is_some_and(has_other_digits)
                    && self.is_found_by_row_id(asked) =>
            {
                Some("That is no order number, and only an internal id equals it")
            }
            SearchMatchKind::Word => {
                Some("A word of the message matches, but may mean something else")
            }
            SearchMatchKind::Amount => Some("Matched by amount and date only"),
            SearchMatchKind::Hint if !self.identifies_customer() => {
                Some("Matched by card digits, which many cards share")
            }
            SearchMatchKind::Id | SearchMatchKind::Hint => None,
        }
    }
}

/// Formats the payments of one customer for a table: order, amount, time and status.
pub fn customer_payment_table_rows(
    payments: &[PaymentSearchMatch],
    zone: Option<&ShopTimeZone>,
) -> Vec<[String; 4]> {
    let row = |one: &PaymentSearchMatch| {
        let at = one.at.map(|at| {
            shop_local_time(zone, at)
                .0
                .format("%Y-%m-%d %H:%M")
                .to_string()
        });
        [
            one.order_number().map(ToString::to_string),
            one.money.as_ref().map(ToString::to_string),
            at,
            one.names.status.clone(),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    };
    payments.iter().map(row).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchMatchKind {
    /// The payment was found by an id that the customer gave.
    Id,
    /// A word of the customer's message equals an id, but the match is uncertain: the word may mean something else, or
    /// the amount or day in the message differs.
    Word,
    /// The payment matched by its amount and day. It may belong to another customer, so the operator has to choose.
    Amount,
    /// The record matched by an e-mail address or the last four digits of a card. An address identifies the customer,
    /// and the digits identify nobody.
    Hint,
}
