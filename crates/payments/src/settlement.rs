//! Where the providers' settlement reports and our books disagree.
//!
//! Owns what a report and a break are. Must not know how a report is read, nor how the two sides were compared.
//! A break is a question, not an error: nothing here changes the books.

use serde::{Deserialize, Serialize};

use super::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId};
use super::money::{Money, Totals};
use super::time::Instant;

/// How the two sides disagree.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum BreakKind {
    Orphan,
    Missing,
    /// Both have it, with different amounts.
    Amount,
    /// Both have it, in different currencies.
    Currency,
    /// Theirs more than once.
    Duplicate,
}

impl BreakKind {
    /// Every kind, in the order of the screen.
    pub const ALL: [Self; 5] = [
        Self::Orphan,
        Self::Duplicate,
        Self::Missing,
        Self::Amount,
        Self::Currency,
    ];

    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// One disagreement that is open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Break {
    /// Its number, the same from poll to poll.
    pub number: i64,
    /// How the two sides disagree.
    pub kind: BreakKind,
    pub provider: ProviderName,
    /// The provider's id for the charge.
    pub provider_ref: Option<ProviderRef>,
    /// The record, when one of ours belongs to it.
    pub record: Option<RecordId>,
    /// The order, as either side names it.
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    pub ours: Option<Money>,
    pub theirs: Option<Money>,
    /// When the money moved, as far as that is known.
    pub at: Option<Instant>,
    pub first_seen: Instant,
    pub owner: Option<String>,
    /// The hash of the report.
    pub report: String,
    /// The line of the report, counted from 1; none for what the report does not have.
    pub line: Option<u64>,
}

/// One settlement report that is loaded whole.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The SHA-256 of the file, in hex: the same file is the same report.
    pub hash: String,
    pub name: String,
    pub provider: ProviderName,
    pub lines: u64,
    /// How many of them agree with our books.
    pub matched: u64,
    pub loaded_at: Instant,
    /// Its first moment, when it has one.
    pub from: Option<Instant>,
    /// Its last moment, when it has one.
    pub to: Option<Instant>,
    /// What our books have for it, by currency.
    pub ours: Totals,
    /// What its lines add up to, by currency.
    pub theirs: Totals,
    /// The total that the report states; `None` when the provider states none.
    pub stated: Option<Totals>,
}

/// Every report that counts, newest first, and every break that is open.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reconciliation {
    pub reports: Vec<Report>,
    pub breaks: Vec<Break>,
}
