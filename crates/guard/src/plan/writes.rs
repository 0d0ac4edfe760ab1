//! The statuses that a plan changes and the rows that it inserts, in the shop's own words.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::action::GuardedChange;
use crate::plan_line::PlanLine;
use payments::payment::PaymentStatus;
use payments::record::{InsertedRow, PlanFacts, Record, ResumeEffectOnOrder, RowFacts, StepValues};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "write")]
pub enum PlannedWrite {
    Status {
        row: WrittenRow,
        from: String,
        to: String,
    },
    Insert {
        into: String,
        /// Whether the row is left out if the service has written it, or may have written and pruned it.
        only_if_missing: bool,
    },
    /// The team's own SQL, as it is installed.
    Sql { text: String },
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum WrittenRow {
    Payment,
    Order,
    Record,
}

impl PlannedWrite {
    pub fn sql(&self) -> Option<&str> {
        match self {
            Self::Sql { text } => Some(text),
            Self::Status { .. } | Self::Insert { .. } => None,
        }
    }
}

impl fmt::Display for PlannedWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status { row, from, to } => write!(f, "{row} {from} → {to}"),
            Self::Insert {
                into,
                only_if_missing: false,
            } => write!(f, "insert into {into}"),
            Self::Insert { into, .. } => write!(
                f,
                "insert into {into} unless the row exists or may have been pruned"
            ),
            Self::Sql { .. } => f.write_str("run your SQL"),
        }
    }
}

/// Returns what the installed function writes for a plan with these lines. A decision that is left to the service
/// writes nothing.
pub(crate) fn planned_writes(
    change: &GuardedChange,
    lines: &[PlanLine],
    record: &Record,
    rows: &RowFacts,
) -> Vec<PlannedWrite> {
    let Some(facts) = &rows.plan_facts else {
        return Vec::new();
    };
    let (values, result) = match change {
        GuardedChange::Adopt { .. } => (&facts.finish.adopt, PaymentStatus::Succeeded),
        GuardedChange::Fail { .. }
        | GuardedChange::Reverse { .. }
        | GuardedChange::NotCharged { .. } => (&facts.finish.fail, PaymentStatus::Failed),
        GuardedChange::LookUp
        | GuardedChange::LetRetry { .. }
        | GuardedChange::Hold { .. }
        | GuardedChange::Release
        | GuardedChange::Withdraw { .. }
        | GuardedChange::Note
        | GuardedChange::Escalate => return Vec::new(),
    };
    let step = Step {
        record,
        rows,
        facts,
        values,
        result,
    };
    let mut writes: Vec<PlannedWrite> = lines
        .iter()
        .filter_map(|line| step.write_of(line))
        .collect();
    let has_payment = record.payment.is_some()
        || lines
            .iter()
            .any(|line| matches!(line, PlanLine::PaymentInserted { .. }));
    for row in &values.inserts {
        if step.is_in_state_for(row) && (has_payment || !row.needs_payment) {
            writes.push(PlannedWrite::Insert {
                into: row.name.clone(),
                only_if_missing: row.may_exist
                    && record.payment_status.as_ref() == Some(&step.result),
            });
        }
    }
    if record.payment_status.as_ref() != Some(&step.result) {
        writes.extend(values.sql.clone().map(|text| PlannedWrite::Sql { text }));
    }
    writes
}

/// One step of `[finish]` for one operation.
struct Step<'a> {
    record: &'a Record,
    rows: &'a RowFacts,
    facts: &'a PlanFacts,
    values: &'a StepValues,
    result: PaymentStatus,
}

impl Step<'_> {
    /// Returns the write that a line stands for. A status that is no plain column or no constant gets our own word.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other lines write no status"
    )]
    fn write_of(&self, line: &PlanLine) -> Option<PlannedWrite> {
        let (row, from, to) = match line {
            PlanLine::PaymentInserted { .. } => {
                return Some(PlannedWrite::Insert {
                    into: format!("payments ({})", self.new_payment_status()),
                    only_if_missing: false,
                });
            }
            PlanLine::PaymentEnds { .. } | PlanLine::EndsUncharged => (
                WrittenRow::Payment,
                self.old_payment_status()?,
                self.new_payment_status(),
            ),
            PlanLine::Order {
                effect: ResumeEffectOnOrder::MarkedPaid { .. },
                ..
            } => (
                WrittenRow::Order,
                self.rows.order.as_ref()?.status_label(),
                self.values
                    .order_status
                    .as_deref()
                    .unwrap_or("paid")
                    .to_owned(),
            ),
            PlanLine::Order {
                effect: ResumeEffectOnOrder::MarkedFailed { .. },
                ..
            } => (
                WrittenRow::Order,
                self.rows.order.as_ref()?.status_label(),
                self.values.order_status.clone()?,
            ),
            PlanLine::RecordDone { .. } => (
                WrittenRow::Record,
                self.facts
                    .record_status
                    .clone()
                    .unwrap_or_else(|| self.record.status.to_string()),
                self.values
                    .record_status
                    .as_deref()
                    .unwrap_or("done")
                    .to_owned(),
            ),
            _ => return None,
        };
        (from != to).then_some(PlannedWrite::Status { row, from, to })
    }

    fn old_payment_status(&self) -> Option<String> {
        match self
            .facts
            .payment_statuses
            .get(self.record.payment.as_ref()?)
        {
            Some(word) => Some(word.clone()),
            None => self.record.payment_status.as_ref().map(ToString::to_string),
        }
    }

    fn new_payment_status(&self) -> String {
        self.values
            .payment_status
            .clone()
            .unwrap_or_else(|| self.result.to_string())
    }

    fn is_in_state_for(&self, row: &InsertedRow) -> bool {
        if row.only_from.is_empty() {
            return true;
        }
        let state = match self.record.payment_status {
            Some(PaymentStatus::Created) => "created",
            Some(PaymentStatus::Pending) => "open",
            Some(PaymentStatus::Unknown) => "unknown",
            Some(PaymentStatus::Failed) => "failed",
            Some(_) | None => return false,
        };
        row.only_from.iter().any(|allowed| allowed == state)
    }
}
