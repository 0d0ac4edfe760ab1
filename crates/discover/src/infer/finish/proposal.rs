//! The values that are proposed for `[finish]`, and a person's answers about those that no rule gives.

use std::collections::BTreeMap;

use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep};
use serde_json::Value;
use vocabulary::names_fulfilment;

use crate::Candidate;
use crate::sample::row;

/// Stands for a value that no rule gives. It is no valid placeholder, so a configuration that has it is refused.
pub(crate) const FILL_IN_MARKER: &str = "{FILL_IN}";

/// The values of one row with their columns' names, in the order of the table's columns.
pub(crate) type ColumnAssignments = Vec<(String, Value)>;

/// What a resume would write to mark a payment as paid or as failed. Any part of it may be a guess.
#[derive(Debug, Clone)]
pub struct ProposedResumeWrites {
    pub(crate) steps: BTreeMap<RehearsedRecoveryStep, StepWrites>,
    /// The columns, as `TABLE.COLUMN`, in which a person lets a resume differ from the sampled rows.
    pub(crate) accepted: Vec<String>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct StepWrites {
    /// Whether the service has finished a payment with this step's outcome.
    pub has_example: bool,
    /// Whether a person has named the status that this step writes, because no row shows it.
    pub is_stated: bool,
    pub rows: Vec<RowWrite>,
    /// The candidates for each status column of the order whose value is not proven.
    pub order_statuses: BTreeMap<String, Vec<Candidate>>,
    /// The guessed roles of the mapping, such as `payments.order_id`, that decide where or what this step writes, and that
    /// no rehearsal can test.
    pub guessed_roles: Vec<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct RowWrite {
    pub target: Target,
    pub table: String,
    pub values: ColumnAssignments,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Own(PaymentOperationRowKind),
    /// An event, with the name that `insert` has for its table.
    Insert(String),
}

/// A column that the service sets to a value that no rule gives.
#[derive(Debug, Clone)]
pub struct OpenColumn {
    pub step: RehearsedRecoveryStep,
    pub table: String,
    pub name: String,
    /// What paid orders have in it, if it is a status of the order.
    pub order_statuses: Option<Vec<Candidate>>,
}

pub enum ColumnAnswer {
    Write(Value),
    Keep,
}

fn is_open(value: &Value) -> bool {
    value.to_string().contains(FILL_IN_MARKER)
}

impl ProposedResumeWrites {
    fn adopt(&self) -> impl Iterator<Item = &StepWrites> {
        self.steps.get(&RehearsedRecoveryStep::Adopt).into_iter()
    }

    pub fn has_example(&self, step: RehearsedRecoveryStep) -> bool {
        self.steps.get(&step).is_some_and(|own| own.has_example)
    }

    /// Returns the order's columns that paying sets to a proven constant, each with that constant.
    pub fn order_constants(&self) -> impl Iterator<Item = (&str, String)> {
        self.adopt()
            .filter_map(|adopt| adopt.own_row(PaymentOperationRowKind::Order))
            .flat_map(|order| &order.values)
            .filter_map(|(column, value)| Some((column.as_str(), row::scalar_text(value)?)))
            .filter(|(_, text)| !text.contains('{'))
    }

    /// Names the columns and roles without which a step cannot be turned on.
    pub fn guesses(&self, step: RehearsedRecoveryStep) -> Vec<String> {
        let writes = self.steps.get(&step).into_iter();
        self.open_columns(step)
            .map(|column| format!("{}.{}", column.table, column.name))
            .chain(writes.flat_map(|writes| writes.guessed_roles.clone()))
            .collect()
    }

    pub fn next_open_column(&self, step: RehearsedRecoveryStep) -> Option<OpenColumn> {
        self.open_columns(step).next()
    }

    fn open_columns(&self, step: RehearsedRecoveryStep) -> impl Iterator<Item = OpenColumn> {
        self.steps.get(&step).into_iter().flat_map(move |writes| {
            writes.open_cells().map(move |(row, name)| OpenColumn {
                step,
                table: row.table.clone(),
                name: name.clone(),
                order_statuses: match row.target {
                    Target::Own(PaymentOperationRowKind::Order) => {
                        writes.order_statuses.get(name).cloned()
                    }
                    Target::Own(_) | Target::Insert(_) => None,
                },
            })
        })
    }

    /// Leaves out the new rows of each table that has a value which cannot be learned, such as a stored webhook's body.
    pub fn drop_unlearned_inserts(&mut self) {
        for writes in self.steps.values_mut() {
            let open = writes.open_cells().map(|(row, _)| row.target.clone());
            let unlearned: Vec<Target> = open.collect();
            writes.rows.retain(|row| {
                matches!(row.target, Target::Own(_)) || !unlearned.contains(&row.target)
            });
        }
    }

    /// Sets the status that marking as failed writes to the payment, in a shop where no payment has failed yet.
    pub fn state_failed_status(&mut self, column: &str, status: &str) {
        let record = Target::Own(PaymentOperationRowKind::Record);
        let paid = self.adopt().flat_map(|adopt| &adopt.rows);
        let paid = paid.filter(|row| row.target == record);
        let mut cleared: ColumnAssignments = paid.flat_map(|row| row.values.clone()).collect();
        cleared.retain(|(_, value)| value == "{null}");
        let Some(fail) = self.steps.get_mut(&RehearsedRecoveryStep::Fail) else {
            return;
        };
        // What paying clears, such as a lock, would keep a failed record in use.
        if let Some(row) = fail.rows.iter_mut().find(|row| row.target == record) {
            cleared.retain(|(name, _)| row.values.iter().all(|(own, _)| own != name));
            row.values.extend(cleared);
        }
        let rows = fail.rows.iter_mut();
        let own = rows.filter(|row| row.target == Target::Own(PaymentOperationRowKind::Payment));
        for (name, value) in own.flat_map(|row| &mut row.values) {
            if name == column {
                *value = status.into();
                fail.is_stated = true;
            }
        }
    }

    /// A value holds for the column's own step. A column that is kept is kept by both.
    pub fn answer(&mut self, column: &OpenColumn, answer: &ColumnAnswer) {
        // The rehearsal objects to a status such as `fulfilled`, which a person has now vouched for.
        let may_differ = match answer {
            ColumnAnswer::Write(value) => value.as_str().is_some_and(names_fulfilment),
            ColumnAnswer::Keep => true,
        };
        if may_differ {
            self.accepted
                .push(format!("{}.{}", column.table, column.name));
        }
        for (step, writes) in &mut self.steps {
            for row in writes
                .rows
                .iter_mut()
                .filter(|row| row.table == column.table)
            {
                row.values.retain_mut(|(name, value)| match answer {
                    _ if *name != column.name || !is_open(value) => true,
                    ColumnAnswer::Keep => false,
                    ColumnAnswer::Write(typed) => {
                        if *step == column.step {
                            value.clone_from(typed);
                        }
                        true
                    }
                });
            }
        }
    }
}

impl StepWrites {
    pub(super) fn add(&mut self, target: Target, table: &str, values: ColumnAssignments) {
        self.rows.push(RowWrite {
            target,
            table: table.to_owned(),
            values,
        });
        self.rows.retain(|row| !row.values.is_empty());
    }

    pub(super) fn own_row(&self, kind: PaymentOperationRowKind) -> Option<&RowWrite> {
        self.rows.iter().find(|row| row.target == Target::Own(kind))
    }

    fn open_cells(&self) -> impl Iterator<Item = (&RowWrite, &String)> {
        self.rows.iter().flat_map(|row| {
            let open = row.values.iter().filter(|(_, value)| is_open(value));
            open.map(move |(name, _)| (row, name))
        })
    }

    /// Whether every part of the step is proven or answered.
    pub fn is_complete(&self) -> bool {
        (self.has_example || self.is_stated)
            && self.rows.iter().any(|row| !row.values.is_empty())
            && self.open_cells().next().is_none()
            && self.guessed_roles.is_empty()
    }

    pub fn without_guesses(&self) -> Self {
        let mut known = self.clone();
        known.guessed_roles.clear();
        for row in &mut known.rows {
            row.values.retain(|(_, value)| !is_open(value));
        }
        known
    }
}
