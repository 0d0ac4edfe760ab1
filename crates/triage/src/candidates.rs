//! The records that may match a search term, such as an id or an amount and a day.

use serde::{Deserialize, Serialize};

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
    /// The field in which the search term was found.
    #[serde(rename = "why")]
    pub field: MatchedField,
    pub money: Option<Money>,
    /// The time of the payment, or of the record's creation.
    pub at: Option<Instant>,
    /// How much the match says. It starts as `field.kind()`, and the rest of the customer's message may change it.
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
        self.field == MatchedField::Order && number == Some(bare(text))
    }

    /// Whether this search result was found by the internal id of a payment, order or customer row, which customers do
    /// not see.
    pub(crate) fn is_found_by_row_id(&self, text: &str) -> bool {
        matches!(
            self.field,
            MatchedField::Order | MatchedField::Payment | MatchedField::Customer
        ) && !self.is_found_by_order_number(text)
    }

    /// Whether this search result has an idempotency record, and not just the placeholder id of a payment without a
    /// key.
    pub fn has_idempotency_record(&self) -> bool {
        !self.id.is_keyless_payment()
    }

    /// Whether an address of the search text led to this payment, although our database has another one for it. Our
    /// address counts as the same if it occurs anywhere in the text.
    pub fn has_other_address_than(&self, asked: &str) -> bool {
        let own = self.names.email.as_ref();
        self.field == MatchedField::Email
            && own.is_some_and(|own| !asked.to_lowercase().contains(&own.to_lowercase()))
    }

    /// Whether this is a charge that has no payment row.
    pub fn is_charge_without_row(&self) -> bool {
        self.id.as_charge().is_some() && self.payment.is_none()
    }

    /// Returns the reason why this search result may be another customer's payment. `asked` is the search text.
    pub fn doubt(&self, asked: &str) -> Option<MatchDoubt> {
        let is_number = asked.trim().bytes().all(|byte| byte.is_ascii_digit());
        let has_other_digits = |code: &OrderId| {
            code.as_str()
                .trim_start_matches(|c: char| !c.is_ascii_digit())
                != asked.trim()
        };
        match self.matched {
            // For example, "1042" finds the row with id 1042, whose order number is "R-2077" and not "R-1042".
            SearchMatchKind::Id
                if is_number
                    && self.names.order_code.as_ref().is_some_and(has_other_digits)
                    && self.is_found_by_row_id(asked) =>
            {
                Some(MatchDoubt::InternalId)
            }
            // An address is a `Hint`, unless the amount or day in the message differs.
            SearchMatchKind::Word if self.field == MatchedField::Email => {
                Some(MatchDoubt::OtherAmountOrDay)
            }
            SearchMatchKind::Word => Some(MatchDoubt::Word),
            SearchMatchKind::Amount => Some(MatchDoubt::AmountAndDay),
            SearchMatchKind::Hint if self.field != MatchedField::Email => {
                Some(MatchDoubt::CardDigits)
            }
            SearchMatchKind::Id | SearchMatchKind::Hint => None,
        }
    }
}

/// Why a match may not be the order that the customer means. The slightest doubt comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum MatchDoubt {
    #[strum(
        serialize = "Found by card digits, which many cards share: this may be another customer."
    )]
    CardDigits,
    #[strum(
        serialize = "The address matches, and the amount or date does not: this may be another order."
    )]
    OtherAmountOrDay,
    #[strum(serialize = "Found by amount and date only: this may be another customer.")]
    AmountAndDay,
    #[strum(
        serialize = "Found by a word that may mean something else: this may be another customer."
    )]
    Word,
    #[strum(
        serialize = "That is an internal id, and no order number: this may be another customer."
    )]
    InternalId,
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

/// The field that matched a search term. It is read from the column `why` of the search queries, and shown in those words.
#[derive(
    Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::EnumString,
)]
#[serde(into = "String", from = "String")]
pub enum MatchedField {
    #[strum(serialize = "order")]
    Order,
    #[strum(serialize = "payment")]
    Payment,
    #[strum(serialize = "key")]
    Key,
    #[strum(serialize = "provider ref")]
    ProviderRef,
    #[strum(serialize = "customer")]
    Customer,
    #[strum(serialize = "e-mail")]
    Email,
    #[strum(serialize = "last four digits")]
    CardDigits,
    #[strum(serialize = "id in another letter case")]
    IdInOtherCase,
    #[strum(serialize = "amount and day")]
    AmountAndDay,
    #[strum(serialize = "charge in a settlement report")]
    ReportedCharge,
    /// Any other words, which are only shown.
    #[strum(default)]
    Other(String),
}

impl MatchedField {
    /// Returns how much a match of this field says, before the rest of the customer's message is considered.
    pub fn kind(&self) -> SearchMatchKind {
        match self {
            Self::AmountAndDay => SearchMatchKind::Amount,
            Self::IdInOtherCase => SearchMatchKind::Word,
            Self::Email | Self::CardDigits => SearchMatchKind::Hint,
            Self::Order
            | Self::Payment
            | Self::Key
            | Self::ProviderRef
            | Self::Customer
            | Self::ReportedCharge
            | Self::Other(_) => SearchMatchKind::Id,
        }
    }
}

impl From<String> for MatchedField {
    fn from(words: String) -> Self {
        words.parse().unwrap_or(Self::Other(words))
    }
}

impl From<MatchedField> for String {
    fn from(field: MatchedField) -> Self {
        field.to_string()
    }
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
