//! What is kept of comparing `[finish]` with the service's newest rows, and what of it is worth a warning.
//!
//! It holds the names of tables, columns and constraints, and no values.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Readiness, ReadinessProblem};
use payments::time::{Instant, Seconds};

/// The time after which the rows are compared again.
const USUAL_INTERVAL: Seconds = Seconds(86_400);

/// The same after a comparison that did not end or that warns, so that a warning ends soon after its repair.
const SHORT_INTERVAL: Seconds = Seconds(3_600);

const MAX_TABLES_NAMED: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    /// The section of `[finish]`, such as `adopt`.
    pub step: String,
    pub table: String,
    pub kind: DifferenceKind,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DifferenceKind {
    /// The service writes a row, and a resume would not.
    Row,
    /// The rehearsal objects to the step's result as a whole.
    Outcome,
    /// A resume would leave another value in this column.
    Column(String),
    /// This constraint would reject the row.
    Constraint(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    pub differences: BTreeSet<Difference>,
    /// What the checkout may write as well as the finish, because too few recent payments are unfinished.
    pub doubtful: BTreeSet<Difference>,
    /// The tables of which it is not known whether the service writes them.
    pub not_compared: Vec<String>,
}

/// Why readiness is asked for, which decides whether the rows are compared again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Occasion {
    Install,
    Check,
    Audit,
    Plan,
    /// Compares the rows, and stores nothing.
    Doctor,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub at: Instant,
    pub occasion: Occasion,
    pub fingerprint: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    /// The hash of the configuration's `[finish]` that all of this is about.
    pub finish: String,
    /// The differences of the first comparison. Installing the same `[finish]` again does not renew them.
    baseline: Option<BTreeSet<Difference>>,
    findings: Findings,
    last: Option<Attempt>,
    /// Whether the last attempt has given the findings.
    has_ended: bool,
}

impl Comparison {
    pub fn new(finish: String) -> Self {
        Self {
            finish,
            ..Self::default()
        }
    }

    pub fn is_due(&self, next: &Attempt) -> bool {
        let Some(last) = &self.last else {
            return true;
        };
        let is_asked_for = match next.occasion {
            Occasion::Install | Occasion::Audit | Occasion::Doctor => true,
            Occasion::Check => last.occasion == Occasion::Install,
            // The payment that is to be resumed shows what the checkout writes.
            Occasion::Plan => last.occasion != Occasion::Plan && self.new_doubts().next().is_some(),
        };
        let warns = self
            .findings
            .differences
            .iter()
            .any(|difference| self.warns_of(difference));
        let interval = if self.has_ended && !warns {
            USUAL_INTERVAL
        } else {
            SHORT_INTERVAL
        };
        is_asked_for || last.fingerprint != next.fingerprint || interval.after(last.at) <= next.at
    }

    pub fn begin(&mut self, attempt: Attempt) {
        self.last = Some(attempt);
        self.has_ended = false;
    }

    pub fn end(&mut self, mut findings: Findings) {
        let baseline = self
            .baseline
            .get_or_insert_with(|| &findings.differences | &findings.doubtful);
        // Once a column agrees, its next difference is new. A row that only some payments have comes and goes.
        baseline.retain(|known| {
            known.kind == DifferenceKind::Row
                || findings.differences.contains(known)
                || findings.cannot_judge(known)
        });
        for earlier in std::mem::take(&mut self.findings.differences) {
            if findings.cannot_judge(&earlier) {
                findings.doubtful.remove(&earlier);
                findings.differences.insert(earlier);
            }
        }
        self.findings = findings;
        self.has_ended = true;
    }

    fn warns_of(&self, difference: &Difference) -> bool {
        difference.is_refusal()
            || !self
                .baseline
                .iter()
                .flatten()
                .any(|known| known == difference)
    }

    fn new_doubts(&self) -> impl Iterator<Item = &Difference> {
        self.findings
            .doubtful
            .iter()
            .filter(|difference| self.warns_of(difference))
    }

    pub fn add_to(&self, readiness: &mut Readiness) {
        let mut left_out = BTreeSet::new();
        for difference in &self.findings.differences {
            match difference.kind {
                DifferenceKind::Constraint(_) => readiness.obstacles.push(difference.problem()),
                DifferenceKind::Row | DifferenceKind::Outcome | DifferenceKind::Column(_)
                    if self.warns_of(difference) =>
                {
                    readiness.omissions.push(difference.problem());
                }
                DifferenceKind::Row => {
                    left_out.insert(difference.table.clone());
                }
                // Without the provider's charges, only a change proves that a value is wrong.
                DifferenceKind::Outcome | DifferenceKind::Column(_) => {}
            }
        }
        if !left_out.is_empty() {
            readiness.remarks.push(format!(
                "A resume leaves out {}, which your service writes. Run unstuck rehearse",
                list(&Vec::from_iter(left_out))
            ));
        }
        let doubts: BTreeSet<String> = self.new_doubts().map(Difference::place).collect();
        if !doubts.is_empty() {
            readiness.remarks.push(format!(
                "Your service now writes {}. If it does so when it finishes a payment, add that to [finish]",
                list(&Vec::from_iter(doubts))
            ));
        }
        if !self.findings.not_compared.is_empty() {
            readiness.remarks.push(format!(
                "[finish] was not compared with {}. To see why, run unstuck rehearse",
                list(&self.findings.not_compared)
            ));
        }
        if !self.has_ended {
            readiness.remarks.push(
                "[finish] was not compared with your newest payments. Run unstuck check --audit"
                    .to_owned(),
            );
        }
    }
}

impl Findings {
    fn cannot_judge(&self, difference: &Difference) -> bool {
        let table = difference.table.as_str();
        // The mapping may name a table without its schema.
        let is_unread = self.not_compared.iter().any(|name| {
            name == table
                || name
                    .split_once('.')
                    .is_some_and(|(_, short)| short == table)
        });
        self.doubtful.contains(difference) || (is_unread && !difference.is_refusal())
    }
}

impl Difference {
    fn place(&self) -> String {
        match &self.kind {
            DifferenceKind::Column(column) => format!("{}.{column}", self.table),
            DifferenceKind::Row | DifferenceKind::Outcome | DifferenceKind::Constraint(_) => {
                self.table.clone()
            }
        }
    }

    fn is_refusal(&self) -> bool {
        matches!(self.kind, DifferenceKind::Constraint(_))
    }

    fn problem(&self) -> ReadinessProblem {
        let Self { step, table, kind } = self;
        match kind {
            DifferenceKind::Row => ReadinessProblem {
                what: format!("your service now writes a row of {table} that [finish.{step}] does not"),
                fix: "add that write and run unstuck install --apply, or list the table in ignored_tables".to_owned(),
            },
            DifferenceKind::Outcome => ReadinessProblem {
                what: format!("[finish.{step}] no longer leaves {table} as your service does"),
                fix: "run unstuck rehearse, and follow its advice".to_owned(),
            },
            DifferenceKind::Column(column) => ReadinessProblem {
                what: format!("your service now sets {table}.{column} differently from [finish.{step}]"),
                fix: "set the column as your service does and run unstuck install --apply, or list it in accepted_differences".to_owned(),
            },
            DifferenceKind::Constraint(name) => ReadinessProblem {
                what: format!("the constraint {name} of {table} rejects the row that [finish.{step}] writes"),
                fix: "make that section write what the constraint requires, and run unstuck install --apply".to_owned(),
            },
        }
    }
}

fn list(tables: &[String]) -> String {
    match tables.split_at_checked(MAX_TABLES_NAMED) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => tables.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(occasion: Occasion, hour: i64, fingerprint: &str) -> Attempt {
        Attempt {
            at: Instant::from_timestamp(hour * 3_600, 0).unwrap(),
            occasion,
            fingerprint: fingerprint.to_owned(),
        }
    }

    fn other_topic() -> Findings {
        let difference = Difference {
            step: "adopt".to_owned(),
            table: "outbox".to_owned(),
            kind: DifferenceKind::Column("topic".to_owned()),
        };
        Findings {
            differences: [difference].into(),
            ..Findings::default()
        }
    }

    fn warnings_after(comparison: &mut Comparison, findings: Findings) -> usize {
        comparison.end(findings);
        let mut readiness = Readiness::default();
        comparison.add_to(&mut readiness);
        readiness.omissions.len()
    }

    #[test]
    fn rows_are_compared_daily_after_a_migration_and_soon_after_a_failure() {
        let mut comparison = Comparison::default();
        comparison.begin(attempt(Occasion::Check, 0, "a"));
        assert!(!comparison.is_due(&attempt(Occasion::Check, 0, "a")));
        assert!(comparison.is_due(&attempt(Occasion::Check, 1, "a")));
        comparison.end(Findings::default());
        assert!(!comparison.is_due(&attempt(Occasion::Check, 23, "a")));
        assert!(comparison.is_due(&attempt(Occasion::Plan, 24, "a")));
        assert!(comparison.is_due(&attempt(Occasion::Check, 0, "b")));
    }

    #[test]
    fn only_a_new_difference_warns_and_only_a_reading_ends_it() {
        let mut comparison = Comparison::default();
        assert_eq!(warnings_after(&mut comparison, other_topic()), 0);
        assert_eq!(warnings_after(&mut comparison, Findings::default()), 0);
        assert_eq!(warnings_after(&mut comparison, other_topic()), 1);
        let blind = Findings {
            not_compared: vec!["public.outbox".to_owned()],
            ..Findings::default()
        };
        assert_eq!(warnings_after(&mut comparison, blind), 1);
        assert_eq!(warnings_after(&mut comparison, Findings::default()), 0);
    }
}
