//! Invariants: queries whose result must be empty, and what is known about them.

use serde::{Deserialize, Serialize};

use super::ids::{Key, OrderId, PaymentId, Scope};
use super::money::{Money, Totals};
use super::time::{Instant, Seconds};

/// As many rows of one rule are read and kept; its query's own limit. There may be more.
pub const MOST_BREACHES: usize = 200;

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
    strum::EnumString,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Severity {
    /// Soon; you have time.
    Caution,
    /// Rows that cannot be judged: what they hide is not known.
    Unclear,
    Critical,
}

/// What a rule's file says about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// `I1`, as in the domain's list.
    pub id: String,
    pub sentence: String,
    pub severity: Severity,
    /// How often its window is read.
    pub cadence: Seconds,
    pub next: String,
    pub file: String,
}

/// One thing that should not be.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Breach {
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    pub reference: Option<String>,
    pub money: Option<Money>,
    pub at: Option<Instant>,
    pub detail: String,
}

/// How far back the rows were read for which a rule holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    /// Rows touched since then; older ones are not known.
    Since(Instant),
    /// All rows, when the last pass over them ended.
    All(Instant),
    /// None was read: this unique index refuses every breach.
    Index(String),
}

/// What is known about a rule: it holds, it is violated, or it is not known. The three are never mixed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum RuleState {
    Holds {
        /// When the window was read last.
        checked_at: Instant,
        reach: Reach,
    },
    /// These rows break it.
    Violated {
        checked_at: Instant,
        /// The rows, at most as many as the query's limit.
        breaches: Vec<Breach>,
        /// Since when it is known to be violated.
        since: Instant,
    },
    /// Not checked, which is not the same as true.
    NotKnown { why: String },
    /// Never asked, because the schema lacks the table.
    Off {
        /// What the profile says about it.
        why: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleReport {
    pub rule: Rule,
    pub state: RuleState,
}

impl RuleReport {
    pub fn breaches(&self) -> &[Breach] {
        match &self.state {
            RuleState::Violated { breaches, .. } => breaches,
            RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => &[],
        }
    }

    /// Back to when it was read, while older rows are not known.
    pub fn since(&self) -> Option<Instant> {
        if let RuleState::Holds {
            reach: Reach::Since(since),
            ..
        } = &self.state
        {
            Some(*since)
        } else {
            None
        }
    }

    /// How many rows break it, as far as they were read: `3`, `200+`.
    pub fn count(&self) -> String {
        match self.breaches().len() {
            MOST_BREACHES.. => format!("{MOST_BREACHES}+"),
            fewer => fewer.to_string(),
        }
    }

    /// The money its breaches are about, by currency; of those that were read.
    pub fn money(&self) -> Totals {
        self.breaches()
            .iter()
            .filter_map(|breach| breach.money.clone())
            .collect()
    }
}
