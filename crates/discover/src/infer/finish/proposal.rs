//! The values that are proposed for `[finish]`.

use std::collections::BTreeMap;

use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep};
use serde_json::Value;

use crate::sample::row;

/// Stands for a value that no rule gives. A row that has it is never written to the configuration.
pub(crate) const UNLEARNED: &str = "{unlearned}";

/// The values of one row with their columns' names, in the order of the table's columns.
pub(crate) type ColumnAssignments = Vec<(String, Value)>;

/// What a resume would write to mark a payment as paid or as failed. Any part of it may be a guess.
#[derive(Debug, Clone)]
pub struct ProposedResumeWrites {
    pub(crate) steps: BTreeMap<RehearsedRecoveryStep, StepWrites>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct StepWrites {
    /// Whether the service has finished a payment with this step's outcome.
    pub has_example: bool,
    /// Whether a person has named the status that this step writes, because no row shows it.
    pub is_stated: bool,
    pub rows: Vec<RowWrite>,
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

pub(crate) fn is_unlearned(value: &Value) -> bool {
    value.to_string().contains(UNLEARNED)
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
        let Some(writes) = self.steps.get(&step) else {
            return Vec::new();
        };
        let columns = writes
            .open_cells()
            .map(|(row, name)| format!("{}.{name}", row.table));
        columns.chain(writes.guessed_roles.clone()).collect()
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
}

impl RowWrite {
    pub fn has_unlearned_value(&self) -> bool {
        self.values.iter().any(|(_, value)| is_unlearned(value))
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
            let open = row.values.iter().filter(|(_, value)| is_unlearned(value));
            open.map(move |(name, _)| (row, name))
        })
    }

    /// Whether every part of the step is proven.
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
            row.values.retain(|(_, value)| !is_unlearned(value));
        }
        known
    }
}
