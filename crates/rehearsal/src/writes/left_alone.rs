//! Finds the columns and rows that the service writes and `[finish]` does not.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    ColumnMismatches, PlannedRecoveryWrites, PlannedWriteTarget, RecoveryStepRehearsal,
    RehearsedOperation, describe_first_mismatch,
};
use crate::changes::ColumnChangeOnCompletion;
use crate::history::{MappedTable, PaymentOperationRowKind, RehearsedRecoveryStep, TableColumn};
use crate::report::RehearsalReportBuilder;
use crate::value::{StoredTime, ValueMismatch, is_empty};

impl RecoveryStepRehearsal<'_> {
    pub(super) fn compare_unwritten_columns(
        &self,
        planned: &PlannedRecoveryWrites,
        part: PaymentOperationRowKind,
        table: &MappedTable,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        // The order of a declined payment is usually cancelled much later, or paid in another way.
        if part == PaymentOperationRowKind::Order && self.step == RehearsedRecoveryStep::Fail {
            return;
        }
        let is_inserted = self.history.is_inserted(part);
        let row = planned.rows.iter().find(|row| match row.target {
            PlannedWriteTarget::Update(own) => own == part,
            PlannedWriteTarget::InsertPayment => part == PaymentOperationRowKind::Payment,
            PlannedWriteTarget::Insert => false,
        });
        if is_inserted && row.is_none() {
            return self.report_missing_payment_row(planned, &table.name, tally);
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
            let change = self.changes.for_column(part, &column.name);
            if *change == ColumnChangeOnCompletion::Unclear && !is_inserted {
                unclear.push(column.name.as_str());
            }
            let mismatches: ColumnMismatches<'_, '_> = self
                .cases
                .iter()
                .filter_map(|case| {
                    let theirs = case.operation.written(part, &column.name)?;
                    let mismatch = if is_inserted {
                        case.default_value_mismatch(column, theirs)
                    } else {
                        self.unwritten_column_mismatch(case, part, table, column, theirs)
                    };
                    Some((case, mismatch?))
                })
                .collect();
            // An optional column of a new row, or a time that only some rows had changed, is not the service's last write.
            let needs_majority = is_inserted || !change.is_known_to_be_written();
            if !needs_majority || mismatches.len() * 10 >= self.cases.len() * 9 {
                self.report_column_only_service_writes(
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
            self.add_inconclusive_note(&what, tally);
        }
    }

    fn unwritten_column_mismatch(
        &self,
        case: &RehearsedOperation<'_>,
        part: PaymentOperationRowKind,
        table: &MappedTable,
        column: &TableColumn,
        theirs: &Value,
    ) -> Option<ValueMismatch> {
        if column.role.as_deref() == Some("updated_at") && !table.has_triggers {
            let ours = case
                .operation
                .written(part, self.history.column(part, "created_at")?)?;
            let time = |value| Some(StoredTime::parse_from_json_value(value, case.finished_at)?.at);
            let was_touched = (time(theirs)? - time(ours)?).num_milliseconds() > 100;
            return was_touched.then(|| ValueMismatch {
                path: Vec::new(),
                ours: ours.clone(),
                theirs: theirs.clone(),
            });
        }
        let change = self.changes.for_column(part, &column.name);
        let before =
            change.value_before_completion(theirs, case.operation.detail.record.created_at);
        case.value_comparer().find_first_mismatch(&before, theirs)
    }

    fn report_column_only_service_writes(
        &self,
        line: usize,
        part: PaymentOperationRowKind,
        table: &MappedTable,
        column: &str,
        mismatches: &ColumnMismatches<'_, '_>,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let Some((case, [place, ours, theirs])) = describe_first_mismatch(column, mismatches)
        else {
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
        let detail = format!(
            "For {}, a resume would leave {place} at {ours}, and your service wrote {theirs}.",
            case.operation.label()
        );
        let name = part.mapped_table_config_name();
        let fix = format!("set {column} in {name} = {{ … }}{unless}");
        let difference = self.difference(&table.name, column, line, detail, &fix);
        tally.add_difference(mismatches.iter().map(|(case, _)| case.nth), difference);
    }

    fn report_missing_payment_row(
        &self,
        planned: &PlannedRecoveryWrites,
        table: &str,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let mut with_row: Vec<&RehearsedOperation<'_>> = self.cases.iter().collect();
        with_row.retain(|case| {
            case.operation
                .rows
                .contains_key(&PaymentOperationRowKind::Payment)
        });
        let first = match with_row.first() {
            Some(first) if with_row.len() * 2 > self.cases.len() => first,
            Some(_) | None => return,
        };
        let detail = format!(
            "For {}, your service wrote a row of {table}, and a resume would write none.",
            first.operation.label()
        );
        let fix =
            format!("add insert.{table} = {{ … }}, unless one of your triggers writes that row");
        let difference = self.difference(table, "*", planned.line, detail, &fix);
        tally.add_difference(with_row.iter().map(|case| case.nth), difference);
    }
}

impl RehearsedOperation<'_> {
    /// Compares the value that the service wrote to a column with the default that the column would get in a row
    /// inserted by a resume. A default that the database server computes matches any value.
    pub(super) fn default_value_mismatch(
        &self,
        column: &TableColumn,
        theirs: &Value,
    ) -> Option<ValueMismatch> {
        let ours = match &column.default {
            Some(_) => column.constant_default()?,
            None if is_empty(theirs) => return None,
            None => Value::Null,
        };
        self.value_comparer().find_first_mismatch(&ours, theirs)
    }
}
