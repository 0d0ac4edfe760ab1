//! Rules: queries that must return no rows, and their results.

use serde::{Deserialize, Serialize};

use payments::ids::{Key, OrderId, PaymentId, Scope};
use payments::money::{Money, Totals};
use payments::record::Record;
use payments::time::{Instant, Seconds};

/// The maximum number of violations that are read for one rule, as limited by its query. There may
/// be more.
pub const MAX_VIOLATIONS_PER_RULE: usize = 10_000;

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
    /// Needs attention soon, but is not urgent.
    Caution,
    /// The rows that the rule returns cannot be checked, so they may hide a violation.
    Unclear,
    Critical,
}

/// The ids of the built-in rules that compare a payment with its order.
pub const PAYMENT_VS_ORDER_RULE_IDS: [&str; 2] = ["I17", "I18"];

/// The ids of the critical built-in rules whose violation says that a purchase's money is wrong.
pub const MONEY_RULE_IDS: [&str; 5] = ["I1", "I4", "I12", "I17", "I19"];

/// The id of the built-in rule that no idempotency record is deleted early.
pub const LOST_RECORD_RULE_ID: &str = "I5";

/// The id of the built-in rule that no tenant gets another's response.
pub const LEAK_RULE_ID: &str = "I8";

/// The id of the built-in rule that every open row has a known status.
pub const OPEN_ROWS_RULE_ID: &str = "I16";

/// The id of the built-in rule that compares Adyen's events with the payments.
pub const ADYEN_EVENT_RULE_ID: &str = "I19";

/// The id of the built-in rule that finds customers who were billed twice through two purchases.
pub const LOOK_ALIKE_RULE_ID: &str = "I20";

/// The metadata that a rule's file declares.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleMetadata {
    /// The rule's id, such as `I1`.
    pub id: String,
    pub sentence: String,
    pub severity: Severity,
    /// The interval at which the rule is checked against recent rows.
    pub cadence: Seconds,
    pub next: String,
    pub file: String,
}

/// One violation of a rule.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RuleViolation {
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    pub reference: Option<String>,
    pub money: Option<Money>,
    pub at: Option<Instant>,
    pub detail: String,
}

impl RuleViolation {
    /// Whether the violation names this record, its payment or its order.
    pub fn refers_to_record(&self, record: &Record) -> bool {
        let is_in_scope = self
            .scope
            .as_ref()
            .is_none_or(|scope| *scope == record.id.scope);
        (is_in_scope && self.key.as_ref() == Some(&record.id.key))
            || (self.payment.is_some() && self.payment == record.payment)
            || (self.order.is_some() && self.order == record.order)
    }
}

/// Describes which database rows are known not to violate a consistency rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleCheckCoverage {
    /// Only the rows that changed since this time were checked. Older rows have not been checked.
    Since(Instant),
    /// The rule has no violation in any row. The value is the time at which the last scan of all rows ended.
    All(Instant),
    /// No rows had to be checked, because the unique index of this name makes a violation impossible.
    Index(String),
}

/// The state of a rule: no violations, violated, not known, or off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum RuleState {
    Holds {
        /// The time at which the rule was last checked against recent rows.
        checked_at: Instant,
        reach: RuleCheckCoverage,
    },
    /// The rule is violated.
    Violated {
        checked_at: Instant,
        /// The rows that violate the rule, up to the row limit of the rule's query.
        breaches: Vec<RuleViolation>,
        /// The time at which the violation was first seen.
        since: Instant,
    },
    /// The rule was not checked, so it may be violated.
    NotKnown { why: String },
    /// The rule is never checked, because the schema lacks a table that it needs.
    Off {
        /// The explanation that the table mapping gives for why the rule is off.
        why: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleReport {
    pub rule: RuleMetadata,
    pub state: RuleState,
}

impl RuleReport {
    pub fn violations(&self) -> &[RuleViolation] {
        match &self.state {
            RuleState::Violated { breaches, .. } => breaches,
            RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => &[],
        }
    }

    /// Keeps only some violations. Without any, the rule holds for the rows since the oldest that it had.
    pub fn retain_violations(&mut self, is_kept: impl FnMut(&RuleViolation) -> bool) {
        let may_have_more = self.violations().len() >= MAX_VIOLATIONS_PER_RULE;
        let RuleState::Violated {
            checked_at,
            breaches,
            since,
        } = &mut self.state
        else {
            return;
        };
        breaches.retain(is_kept);
        if breaches.is_empty() && may_have_more {
            let why = "its query stops at violations that were all acknowledged".to_owned();
            self.state = RuleState::NotKnown { why };
        } else if breaches.is_empty() {
            self.state = RuleState::Holds {
                checked_at: *checked_at,
                reach: RuleCheckCoverage::Since(*since),
            };
        }
    }

    /// Returns the time back to which rows were checked against the rule, if older rows are still unchecked.
    pub fn checked_back_to(&self) -> Option<Instant> {
        if let RuleState::Holds {
            reach: RuleCheckCoverage::Since(since),
            ..
        } = &self.state
        {
            Some(*since)
        } else {
            None
        }
    }

    /// Whether the query may have stopped at its row limit, so that there may be more violations.
    pub fn may_be_truncated(&self) -> bool {
        self.violations().len() >= MAX_VIOLATIONS_PER_RULE
    }

    /// Formats the number of violations, such as `3`, or `10000+` if there may be more.
    pub fn violation_count_label(&self) -> String {
        let more = if self.may_be_truncated() { "+" } else { "" };
        format!("{}{more}", self.violations().len())
    }

    /// Returns the total amount of the violations that were read, by currency.
    pub fn total_violation_amount(&self) -> Totals {
        self.violations()
            .iter()
            .filter_map(|breach| breach.money.clone())
            .collect()
    }
}
