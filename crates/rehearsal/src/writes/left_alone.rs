//! Finds the columns and rows that the service writes and `[finish]` does not.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Case, Mismatches, PlannedStep, Scene, Target, example};
use crate::changes::Change;
use crate::history::{MappedTable, Part, Step, TableColumn};
use crate::report::{Difference, Tally};
use crate::value::{Mismatch, StoredTime, is_empty};

impl Scene<'_> {
    pub(super) fn compare_left_alone(
        &self,
        planned: &PlannedStep,
        part: Part,
        table: &MappedTable,
        tally: &mut Tally<'_>,
    ) {
        // The order of a declined payment is usually cancelled much later, or paid in another way.
        if part == Part::Order && self.step == Step::Fail {
            return;
        }
        let is_inserted = part == Part::Payment && self.history.inserts_payment();
        let row = planned.rows.iter().find(|row| match row.target {
            Target::Update(own) => own == part,
            Target::InsertPayment => part == Part::Payment,
            Target::Insert(_) => false,
        });
        if is_inserted && row.is_none() {
            let was_written: Vec<bool> = self
                .cases
                .iter()
                .map(|case| case.operation.row(part).is_some())
                .collect();
            return self.compare_omitted(planned, &table.name, &was_written, tally);
        }
        let written: BTreeSet<&str> = row
            .iter()
            .flat_map(|row| &row.columns)
            .map(|column| column.name.as_str())
            .collect();
        let mut unclear = Vec::new();
        for column in table
            .columns
            .iter()
            .filter(|column| !written.contains(column.name.as_str()))
        {
            let change = self.changes.of(part, &column.name);
            if *change == Change::Unclear && !is_inserted {
                unclear.push(column.name.as_str());
            }
            let mismatches: Mismatches<'_, '_> = self
                .cases
                .iter()
                .filter_map(|case| {
                    let theirs = case.operation.row(part)?.get(&column.name)?;
                    let mismatch = if is_inserted {
                        case.missing_in_new_row(column, theirs)
                    } else {
                        self.left_alone(case, part, table, column, theirs)
                    };
                    Some((case, mismatch?))
                })
                .collect();
            // An optional column of a new row, or a time that only some rows had changed, is not the service's last write.
            let needs_majority = is_inserted || !change.is_proven();
            if !needs_majority || mismatches.len() * 10 >= self.cases.len() * 9 {
                self.report_left_alone(
                    row.map_or(planned.line, |row| row.line),
                    part,
                    table,
                    &column.name,
                    &mismatches,
                    tally,
                );
            }
        }
        if !unclear.is_empty() {
            let what = format!(
                "whether your service sets {} of {} when it finishes",
                unclear.join(", "),
                table.name
            );
            self.not_judged(&what, tally);
        }
    }

    fn left_alone(
        &self,
        case: &Case<'_>,
        part: Part,
        table: &MappedTable,
        column: &TableColumn,
        theirs: &Value,
    ) -> Option<Mismatch> {
        if column.role.as_deref() == Some("updated_at") && !table.has_triggers {
            let created = table
                .columns
                .iter()
                .find(|other| other.role.as_deref() == Some("created_at"))?;
            let ours = case.operation.row(part)?.get(&created.name)?;
            let time = |value| Some(StoredTime::read(value, case.finished_at)?.at);
            let was_touched = (time(theirs)? - time(ours)?).num_milliseconds() > 100;
            return was_touched.then(|| Mismatch {
                path: Vec::new(),
                ours: ours.clone(),
                theirs: theirs.clone(),
            });
        }
        let change = self.changes.of(part, &column.name);
        let before = change.undo(theirs, case.operation.detail.record.created_at);
        case.comparison().mismatch(&before, theirs)
    }

    fn report_left_alone(
        &self,
        line: usize,
        part: Part,
        table: &MappedTable,
        column: &str,
        mismatches: &Mismatches<'_, '_>,
        tally: &mut Tally<'_>,
    ) {
        let Some((case, [place, ours, theirs])) = example(column, mismatches) else {
            return;
        };
        let ours = if ours == theirs {
            "its old value".to_owned()
        } else {
            ours
        };
        let unless = if table.has_triggers {
            ", unless one of your triggers sets it"
        } else {
            ""
        };
        let difference = Difference {
            detail: format!(
                "For {}, a resume would leave {place} at {ours}, and your service wrote {theirs}.",
                case.operation.label()
            ),
            fix: format!(
                "{}: set {column} in {} = {{ … }}{unless}.",
                self.history.place(line),
                part.relation()
            ),
            ..self.difference(&table.name, Some(column))
        };
        tally.differ(mismatches.iter().map(|(case, _)| case.nth), difference);
    }

    pub(super) fn compare_omitted(
        &self,
        planned: &PlannedStep,
        table: &str,
        was_written: &[bool],
        tally: &mut Tally<'_>,
    ) {
        let with_row = self
            .cases
            .iter()
            .zip(was_written)
            .filter(|(_, was_written)| **was_written);
        let with_row: Vec<&Case<'_>> = with_row.map(|(case, _)| case).collect();
        let Some(first) = with_row
            .first()
            .filter(|_| with_row.len() * 2 > self.cases.len())
        else {
            return;
        };
        let difference = Difference {
            detail: format!(
                "For {}, your service wrote a row of {table}, and a resume would write none.",
                first.operation.label()
            ),
            fix: format!(
                "{}: add insert.{table} = {{ … }}, unless one of your triggers writes that row.",
                self.history.place(planned.line)
            ),
            ..self.difference(table, Some("*"))
        };
        tally.differ(with_row.iter().map(|case| case.nth), difference);
    }
}

impl Case<'_> {
    /// Compares the default of a column that a new row does not name. One that the server computes equals anything.
    fn missing_in_new_row(&self, column: &TableColumn, theirs: &Value) -> Option<Mismatch> {
        let ours = match &column.default {
            Some(_) => column.constant_default()?,
            None if is_empty(theirs) => return None,
            None => Value::Null,
        };
        self.comparison().mismatch(&ours, theirs)
    }
}
