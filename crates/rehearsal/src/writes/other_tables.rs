//! Compares `[finish]` with the rest of the service's footprint: the tables beside record, payment and order.

use serde_json::Value;

use super::{
    ColumnMismatches, ColumnValuesToWrite, PlannedRecoveryWrites, PlannedRow, PlannedValueKind,
    PlannedWriteTarget, RecoveryStepRehearsal, RehearsedOperation,
};
use crate::footprint::table::{Column, Table};
use crate::footprint::{Change, Footprint, Part};
use crate::history::SampledRow;
use crate::report::RehearsalReportBuilder;
use crate::value::ValueMismatch;

impl<'h> RecoveryStepRehearsal<'h> {
    /// Reports each part of the footprint that neither `[finish]` nor a trigger writes.
    pub fn compare_footprint(
        &self,
        planned: &PlannedRecoveryWrites,
        footprint: &Footprint,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        for part in footprint.parts_of(self.step) {
            let own = planned.rows.iter();
            let own: Vec<&PlannedRow> = own.filter(|row| part.table.is_named(&row.table)).collect();
            let inserts = own
                .iter()
                .filter(|row| row.target == PlannedWriteTarget::Insert);
            let inserts: Vec<&PlannedRow> = inserts.copied().collect();
            let alternatives: Vec<&PlannedRow> = planned
                .from_other_states
                .iter()
                .filter(|row| part.table.is_named(&row.table))
                .collect();
            for row in &inserts {
                self.compare_inserted_row(row, &alternatives, part, tally);
            }
            let is_updated = own.len() > inserts.len()
                || planned
                    .also_updated
                    .iter()
                    .any(|name| part.table.is_named(name));
            if inserts.len() < part.usual_row_count()
                && !is_updated
                && !is_written_by_trigger(&part.table, planned, footprint)
            {
                self.report_missing_rows(planned.line, part, inserts.len(), tally);
            }
        }
        for row in &planned.from_other_states {
            for column in &row.columns {
                self.comparable_column_values(row, column, tally);
            }
        }
        let inserts = planned.rows.iter();
        for row in inserts.filter(|row| row.target == PlannedWriteTarget::Insert) {
            let mut parts = footprint.parts_of(self.step);
            if !self.cases.is_empty() && !parts.any(|part| part.table.is_named(&row.table)) {
                for column in &row.columns {
                    self.comparable_column_values(row, column, tally);
                }
                let why = format!(
                    "the new row of {0}, because {0} has no row from the finish of these payments",
                    row.table
                );
                self.add_inconclusive_note(&why, tally);
            }
        }
    }

    fn report_missing_rows(
        &self,
        line: usize,
        part: &Part,
        ours: usize,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let operations = &self.history.operations;
        let mut examples = part.rows.iter();
        let example = examples.find(|(_, rows)| rows.len() > ours);
        let Some((operation, rows)) =
            example.and_then(|(nth, rows)| Some((operations.get(*nth)?, rows)))
        else {
            return;
        };
        let table = &part.table.name;
        let theirs = match rows.len() {
            1 => "a row".to_owned(),
            count => format!("{count} rows"),
        };
        let (verb, write) = match part.change {
            Change::Inserted => (
                "inserted",
                format!(
                    "insert.{} = {{ … }} or `sql`",
                    toml_key(&part.table.short_name())
                ),
            ),
            Change::Updated => ("wrote", "`sql`".to_owned()),
        };
        let let_finish =
            "let your application finish payments, with `step` or `command` in place of `adopt`";
        // Ignoring such a table would leave its record unfinished, and the client's retry might charge again.
        let ways_on = if self.history.unmapped_key_stores.contains(table) {
            format!(
                "it looks like your store of idempotency keys, so map it as `idempotency_keys`; or {let_finish}"
            )
        } else {
            format!(
                "add the write with {write}; or {let_finish}; or, if a resumed payment can do without it, add {} to `ignored_tables`",
                Value::from(part.table.short_name()),
            )
        };
        let ours = match ours {
            0 => "none".to_owned(),
            count => count.to_string(),
        };
        let detail = format!(
            "When it finished {}, your service {verb} {theirs} of {table} ({}), and a resume would write {ours}.",
            operation.label(),
            part.sign,
        );
        let difference = self.difference(table, "*", line, detail, &ways_on);
        tally.add_omitted_table(part.rows.keys().copied(), difference);
    }

    /// A payment whose row equals one of the `alternatives` was finished from another state, and is not compared.
    fn compare_inserted_row(
        &self,
        row: &PlannedRow,
        alternatives: &[&PlannedRow],
        part: &Part,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let written: Vec<(&ColumnValuesToWrite, &[Value])> = row
            .columns
            .iter()
            .filter_map(|column| Some((column, self.comparable_column_values(row, column, tally)?)))
            .collect();
        let is_written = |column: &&Column| row.columns.iter().any(|own| own.name == column.name());
        let left_out = part.table.columns.iter().filter(|one| !is_written(one));
        let left_out: Vec<&Column> = left_out.collect();
        let mut by_column: Vec<ColumnMismatches<'_, 'h>> =
            vec![Vec::new(); written.len() + left_out.len()];
        let mut compared = 0;
        for (position, case) in self.cases.iter().enumerate() {
            if alternatives
                .iter()
                .any(|other| case.has_row_like(other, position, part))
            {
                continue;
            }
            let compare = |theirs: &SampledRow| -> Vec<Option<ValueMismatch>> {
                let of_written = written.iter().map(|(column, values)| {
                    case.compare_new_value(&part.table, column, values.get(position)?, theirs)
                });
                let of_defaults = left_out.iter().map(|column| {
                    case.default_value_mismatch(&column.definition, theirs.get(column.name())?)
                });
                of_written.chain(of_defaults).collect()
            };
            let candidates = part.rows.get(&case.nth).into_iter().flatten();
            let Some(closest) = candidates
                .map(compare)
                .min_by_key(|all| all.iter().flatten().count())
            else {
                continue;
            };
            compared += 1;
            for (all, mismatch) in by_column.iter_mut().zip(closest) {
                all.extend(mismatch.map(|mismatch| (case, mismatch)));
            }
        }
        let mut by_column = by_column.iter();
        for ((column, _), mismatches) in written.iter().zip(&mut by_column) {
            self.report_written_value_mismatches(row, column.name.as_str(), mismatches, tally);
        }
        for (column, mismatches) in left_out.iter().zip(by_column) {
            // A column that only some of the service's rows have is optional.
            if mismatches.len() * 10 >= compared * 9 {
                self.report_written_value_mismatches(row, column.name(), mismatches, tally);
            }
        }
    }
}

impl RehearsedOperation<'_> {
    fn has_row_like(&self, planned: &PlannedRow, position: usize, part: &Part) -> bool {
        let mut rows = part.rows.get(&self.nth).into_iter().flatten();
        rows.any(|theirs| {
            planned.columns.iter().all(|column| {
                let ours = column
                    .values
                    .as_ref()
                    .ok()
                    .and_then(|values| values.get(position));
                column.nature == PlannedValueKind::AboutResume
                    || ours.is_some_and(|ours| {
                        self.compare_new_value(&part.table, column, ours, theirs)
                            .is_none()
                    })
            })
        })
    }

    fn compare_new_value(
        &self,
        table: &Table,
        column: &ColumnValuesToWrite,
        ours: &Value,
        theirs: &SampledRow,
    ) -> Option<ValueMismatch> {
        let is_own_id = column.nature == PlannedValueKind::HasGeneratedId
            && table.column(&column.name).is_some_and(|own| own.is_key);
        let theirs = theirs.get(&column.name).filter(|_| !is_own_id)?;
        self.compare_column_values(column, ours, theirs)
    }
}

/// Whether one of the planned writes fires a trigger that writes the table.
fn is_written_by_trigger(
    table: &Table,
    planned: &PlannedRecoveryWrites,
    footprint: &Footprint,
) -> bool {
    let updated = planned
        .also_updated
        .iter()
        .filter_map(|name| footprint.table(name));
    let mut triggers = updated.flat_map(|source| &source.triggers);
    triggers.any(|trigger| table.is_written_by(trigger))
        || planned.rows.iter().any(|row| {
            let source = footprint.table(&row.table);
            let mut triggers = source.into_iter().flat_map(|source| &source.triggers);
            triggers.any(|trigger| {
                let fires = match row.target {
                    PlannedWriteTarget::Update(_) => trigger.on_update,
                    PlannedWriteTarget::InsertPayment | PlannedWriteTarget::Insert => {
                        trigger.on_insert
                    }
                };
                fires && table.is_written_by(trigger)
            })
        })
}

fn toml_key(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    if name.chars().all(is_plain) {
        name.to_owned()
    } else {
        format!("'\"{name}\"'")
    }
}
