//! Settlement reports, and the breaks between them and our database.
//!
//! This module only defines the types. Reports are parsed and compared elsewhere, and a break never
//! changes a payment.

use serde::{Deserialize, Serialize};

use payments::finding::FindingAcknowledgementKey;
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId};
use payments::money::{Money, Totals};
use payments::time::Instant;

/// The way in which a report and our database differ.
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
    /// The settlement report and our database both have the charge, but with different amounts.
    Amount,
    /// The settlement report and our database both have the charge, but in different currencies.
    Currency,
    /// The report lists the charge more than once.
    Duplicate,
}

impl BreakKind {
    /// Every kind of settlement break, in the order in which the screen shows them.
    pub const ALL: [Self; 5] = [
        Self::Orphan,
        Self::Duplicate,
        Self::Missing,
        Self::Amount,
        Self::Currency,
    ];

    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// One unresolved mismatch between a provider's settlement report and our database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettlementBreak {
    /// The number that identifies this settlement break. It stays the same from one poll to the next.
    pub number: i64,
    /// The way in which the settlement report and our database differ.
    pub kind: BreakKind,
    pub provider: ProviderName,
    /// The provider's id for the charge.
    pub provider_ref: Option<ProviderRef>,
    /// The idempotency record that the settlement break concerns, if our database has one.
    pub record: Option<RecordId>,
    /// The order id, taken from the settlement report or from our database.
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    pub ours: Option<Money>,
    pub theirs: Option<Money>,
    /// The time at which the money moved, if known.
    pub at: Option<Instant>,
    pub first_seen: Instant,
    pub owner: Option<String>,
    /// The hash of the settlement report, which identifies that report.
    pub report: String,
    /// The line number in the settlement report, counted from 1. It is `None` if the mismatch concerns something that
    /// is missing from the report.
    pub line: Option<u64>,
}

/// One fully loaded settlement report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadedSettlementReport {
    /// The SHA-256 of the file, in hex: the same file is the same report.
    pub hash: String,
    pub name: String,
    pub provider: ProviderName,
    pub lines: u64,
    /// The number of lines that match our database.
    pub matched: u64,
    pub loaded_at: Instant,
    /// The start of the period that the report covers, if known.
    pub from: Option<Instant>,
    /// The end of the period that the report covers, if known.
    pub to: Option<Instant>,
    /// The totals in our database, by currency.
    pub ours: Totals,
    /// The totals of the report's lines, by currency.
    pub theirs: Totals,
    /// The total that the report states; `None` when the provider states none.
    pub stated: Option<Totals>,
}

/// The settlement reports that count towards the reconciliation, newest first, and all open settlement breaks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reconciliation {
    pub reports: Vec<LoadedSettlementReport>,
    pub breaks: Vec<SettlementBreak>,
    /// Whether the query reached its row limit, so that more breaks may be open.
    #[serde(default)]
    pub is_truncated: bool,
}

impl Reconciliation {
    /// Formats the number of open breaks, such as `3`, or `10000+` if there may be more.
    pub fn break_count_label(&self) -> String {
        let more = if self.is_truncated { "+" } else { "" };
        format!("{}{more}", self.breaks.len())
    }
}

impl SettlementBreak {
    /// Returns the time when the money moved, if it is known. A time after the break was first seen comes from a wrong
    /// clock, and must not make the break look new for ever.
    pub fn began_at(&self) -> Instant {
        self.at
            .map_or(self.first_seen, |at| at.min(self.first_seen))
    }

    /// Returns the key under which the break is acknowledged, which is also the id that the console shows.
    pub fn acknowledgement_key(&self) -> FindingAcknowledgementKey {
        FindingAcknowledgementKey::new(format!("rb_{}", self.number))
    }
}
