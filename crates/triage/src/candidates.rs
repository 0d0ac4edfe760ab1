//! The records that may match a search term, such as an id or an amount and a day.

use serde::{Deserialize, Serialize};

use payments::ids::{OrderId, PaymentId, RecordId};
use payments::money::Money;
use payments::time::Instant;

/// The maximum number of candidates that are listed for one search term. There may be more, also in
/// other scopes.
pub const MOST_CANDIDATES: usize = 50;

/// A candidate for an id a person typed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    /// The id that matched, or a note that the amount did.
    pub why: String,
    pub money: Option<Money>,
    /// The time of the payment, or of the record's creation.
    pub at: Option<Instant>,
    /// The kind of match.
    pub matched: Matched,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Matched {
    /// By an id that the customer named.
    Id,
    /// By a word that an id happens to equal: the word may mean something else, or the given amount or day differs.
    Word,
    /// By an amount and a day. The payment may be another customer's, so the operator has to
    /// choose.
    Amount,
    /// By an e-mail address or the last four digits of a card. Anyone can quote these, so the
    /// operator has to choose.
    Hint,
}
