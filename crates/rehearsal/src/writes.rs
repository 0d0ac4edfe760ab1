//! Compares the rows that one step of `[finish]` would leave with those that the service left.

mod left_alone;
mod other_tables;
mod planned;
mod states;

use payments::evidence::ObservedCharge;
use payments::time::Instant;
use serde_json::{Value, json};

use crate::changes::{
    ColumnChangeOnCompletion, InferredColumnChanges, is_last_change_name, is_status_column_name,
    is_version_counter_name,
};
use crate::example::{StoredValueOrigin, describe_masked_value};
use crate::history::{
    PaymentHistorySample, PaymentOperationRowKind, RehearsedRecoveryStep, SampledPaymentOperation,
};
use crate::look_up::RehearsedLookUpResult;
use crate::paid_statuses::PaidStatuses;
use crate::report::{RehearsalDifference, RehearsalReportBuilder};
use crate::value::{StoredTime, ValueMismatch, WrittenValueComparer, decode_if_json_document};
pub use planned::{
    ColumnValuesToWrite, PlannedRecoveryWrites, PlannedRow, PlannedValueKind, PlannedWriteTarget,
    WrittenBy,
};

/// The dry run of one recovery step on sampled payment operations. Each operation is set back to the moment before the
/// service completed it.
pub struct RecoveryStepRehearsal<'h> {
    history: &'h PaymentHistorySample,
    step: RehearsedRecoveryStep,
    changes: InferredColumnChanges,
    paid_statuses: PaidStatuses,
    cases: Vec<RehearsedOperation<'h>>,
}

struct RehearsedOperation<'h> {
    /// The index of this payment operation in the sampled payment history.
    nth: usize,
    operation: &'h SampledPaymentOperation,
    charge: Option<&'h ObservedCharge>,
    finished_at: Instant,
    /// When the idempotency record and the payment row were created, if they existed before the service completed the
    /// payment.
    creation_times: [Option<StoredTime>; 2],
}

/// The mismatches of one column, each with its rehearsed payment operation.
type ColumnMismatches<'s, 'h> = Vec<(&'s RehearsedOperation<'h>, ValueMismatch)>;

impl<'h> RecoveryStepRehearsal<'h> {
    /// Prepares the dry run of one recovery step, mark as paid or mark as failed, on the sampled payments. `results`
    /// holds the lookup of each payment in `history`.
    pub fn new(
        history: &'h PaymentHistorySample,
        step: RehearsedRecoveryStep,
        results: &'h [RehearsedLookUpResult],
    ) -> Self {
        let changes = InferredColumnChanges::infer_from_past_payments(
            history,
            step.resulting_payment_outcome(),
        );
        let all = history.operations.iter().zip(results).enumerate();
        let finished = all.filter(|(_, (operation, _))| {
            operation.outcome == step.resulting_payment_outcome() && !operation.rows.is_empty()
        });
        let (mut examples, mut others): (Vec<_>, Vec<_>) =
            finished.partition(|(_, (operation, result))| {
                result.charge.is_some() || operation.detail.record.provider_ref.is_some()
            });
        // A payment that failed before it reached the provider was not finished as a decline is. So those without a
        // known charge serve only where there are no others, and a provider that did not answer leaves that open.
        if examples.is_empty() {
            others.retain(|(_, (_, result))| !result.has_no_provider_response());
            examples = others;
        }
        let cases = examples
            .into_iter()
            .map(|(nth, (operation, result))| RehearsedOperation {
                nth,
                operation,
                charge: result.charge.as_ref(),
                finished_at: changes.estimate_payment_completion_time(history, operation),
                creation_times: [
                    PaymentOperationRowKind::Record,
                    PaymentOperationRowKind::Payment,
                ]
                .map(|part| creation_time(history, operation, part)),
            })
            .collect();
        let charges: Vec<_> = results
            .iter()
            .map(|result| result.charge.as_ref())
            .collect();
        Self {
            history,
            step,
            changes,
            paid_statuses: PaidStatuses::new(history, &charges),
            cases,
        }
    }

    /// Returns the arguments that the installed SQL function would get for each payment operation. They are the columns
    /// of its `p_target` argument, and its `p_values` argument with the rows as they were before the payment was
    /// completed.
    pub fn resume_sql_function_inputs(&self) -> Vec<Value> {
        let input = |(n, case): (usize, &RehearsedOperation<'_>)| {
            let record = &case.operation.detail.record;
            let money = record
                .money
                .clone()
                .or(case.charge.map(ObservedCharge::money));
            let found_id = case.charge.map(|charge| &charge.provider_ref);
            let stored_id = self
                .changes
                .id_stored_before_completion(self.history, case.operation);
            let payment_row = if self.history.inserts_payment_row_on_completion() {
                case.operation
                    .rows
                    .get(&PaymentOperationRowKind::Payment)
                    .cloned()
            } else {
                self.changes
                    .row_before_payment_completed(PaymentOperationRowKind::Payment, case.operation)
            };
            json!({
                "n": n,
                "scope": record.id.scope,
                "key": record.id.key,
                "amount": money.as_ref().map(|money| money.minor),
                "currency": money.as_ref().map(|money| money.currency.code()),
                "provider": record.provider,
                "order_id": record.order.as_ref().or(case.charge.and_then(|charge| charge.order.as_ref())),
                "payment_id": record.payment,
                "attempt": record.attempt,
                "p_values": {
                    "now": StoredTime::from_zoned_timestamp(case.finished_at).to_json_value(),
                    "ref": stored_id.unwrap_or_else(|| json!(found_id.or(record.provider_ref.as_ref()))),
                    "found_ref": found_id,
                    "charge": case.charge.map(|charge| &charge.details.extras),
                    "reason": case.charge.filter(|_| self.step == RehearsedRecoveryStep::Fail).map(|charge| &charge.raw),
                    "record": self.changes.row_before_payment_completed(PaymentOperationRowKind::Record, case.operation),
                    "payment_row": payment_row,
                    "order_row": self.changes.row_before_payment_completed(PaymentOperationRowKind::Order, case.operation),
                },
            })
        };
        self.cases.iter().enumerate().map(input).collect()
    }

    pub fn compare_planned_writes(
        &self,
        planned: &PlannedRecoveryWrites,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        if self.cases.is_empty() {
            return self.add_inconclusive_note(
                "all of it, because no sampled payment has its outcome",
                tally,
            );
        }
        for case in &self.cases {
            tally.mark_writes_compared(case.nth);
        }
        for row in &planned.rows {
            match &row.target {
                PlannedWriteTarget::Update(part) => self.compare_written_columns(row, *part, tally),
                PlannedWriteTarget::InsertPayment => {
                    self.compare_written_columns(row, PaymentOperationRowKind::Payment, tally);
                }
                PlannedWriteTarget::Insert => {}
            }
        }
        for (part, table) in &self.history.tables {
            self.compare_unwritten_columns(planned, *part, table, tally);
        }
        self.check_payment_state(planned, tally);
    }

    pub fn note_own_code(
        &self,
        planned: &PlannedRecoveryWrites,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let what = if planned.written_by == WrittenBy::PlainSql {
            "the values that your SQL writes, because a rehearsal does not run it"
        } else {
            "what your function or command writes, because a rehearsal does not run it"
        };
        self.add_inconclusive_note(what, tally);
    }

    /// Notes that `[finish]` configures no writes for this recovery step, so that only its provider lookups were
    /// rehearsed.
    pub fn note_recovery_step_not_enabled(&self, tally: &mut RehearsalReportBuilder<'_>) {
        let mut operations = self
            .history
            .operations_with_outcome(self.step.resulting_payment_outcome());
        if operations
            .next()
            .is_some_and(|operation| operation.detail.mapping.application.is_none())
        {
            self.add_inconclusive_note(
                "what a resume would write, because that step is not turned on",
                tally,
            );
        }
    }

    fn add_inconclusive_note(&self, what: &str, tally: &mut RehearsalReportBuilder<'_>) {
        tally.add_inconclusive_note(format!("[finish.{}]: {what}", self.step.as_str()));
    }

    fn compare_written_columns(
        &self,
        row: &PlannedRow,
        part: PaymentOperationRowKind,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let table = self.history.tables.get(&part);
        for column in &row.columns {
            let Some(values) = self.comparable_column_values(row, column, tally) else {
                continue;
            };
            let role = table.and_then(|table| table.role_of_column(&column.name));
            if self.is_status_of_paid_order(part, &column.name, role)
                && let Some(status) = values.first()
            {
                self.check_order_status_is_shown(row, &column.name, status, tally);
            }
            if (part, role) == (PaymentOperationRowKind::Payment, Some("status"))
                && let Some(status) = values.first()
            {
                self.check_payment_status_is_first(row, &column.name, status, tally);
            }
            let mismatches = self.cases.iter().zip(values).filter_map(|(case, ours)| {
                let theirs = case.operation.written(part, &column.name)?;
                let mismatch = case.compare_column_values(column, ours, theirs)?;
                let is_explained =
                    self.is_mismatch_from_later_update(part, &column.name, role, case, &mismatch)
                        || self.both_increment_version_counter(part, &column.name, ours, theirs);
                (!is_explained).then_some((case, mismatch))
            });
            let mismatches: ColumnMismatches<'_, '_> = mismatches.collect();
            self.report_written_value_mismatches(row, &column.name, &mismatches, tally);
        }
    }

    /// Returns the values that a resume would write to a column, or `None` if they cannot be compared with those that
    /// the service wrote.
    fn comparable_column_values<'c>(
        &self,
        row: &PlannedRow,
        column: &'c ColumnValuesToWrite,
        tally: &mut RehearsalReportBuilder<'_>,
    ) -> Option<&'c [Value]> {
        let why = match &column.values {
            Ok(_) if column.nature == PlannedValueKind::AboutResume => return None,
            Ok(values) => return Some(values),
            Err(why) => why,
        };
        let name = &column.name;
        let detail = format!("The value of {name} cannot be computed or stored: {why}.");
        let fix = format!("correct the value of {name}");
        let difference = self.difference(&row.table, name, row.line, detail, &fix);
        tally.add_difference(self.positions(), difference);
        None
    }

    fn is_status_of_paid_order(
        &self,
        part: PaymentOperationRowKind,
        column: &str,
        role: Option<&str>,
    ) -> bool {
        self.step == RehearsedRecoveryStep::Adopt
            && part == PaymentOperationRowKind::Order
            && (role == Some("status") || is_status_column_name(column))
    }

    /// Whether a mismatch is explained by a later change of the row: it was updated again, or its order was shipped.
    fn is_mismatch_from_later_update(
        &self,
        part: PaymentOperationRowKind,
        column: &str,
        role: Option<&str>,
        case: &RehearsedOperation<'_>,
        mismatch: &ValueMismatch,
    ) -> bool {
        let time = |value| StoredTime::parse_from_json_value(value, case.finished_at);
        if let Some((ours, theirs)) = time(&mismatch.ours).zip(time(&mismatch.theirs)) {
            let is_last_change = role == Some("updated_at") || is_last_change_name(column);
            let offset = ours.utc_instant(case.operation.utc_offset) - case.finished_at;
            return is_last_change && offset.num_seconds().abs() <= 1 && theirs.form == ours.form;
        }
        if self.is_status_of_paid_order(part, column, role) {
            return self.may_follow_payment(column, &mismatch.ours);
        }
        let Some(table) = self.history.tables.get(&part) else {
            return false;
        };
        let is_paid_status = |value: &Value| {
            let mut cases = self.cases.iter();
            let is_mapped = value
                .as_str()
                .is_some_and(|word| table.paid_statuses.iter().any(|paid| paid == word));
            is_mapped || cases.any(|case| case.operation.written(part, column) == Some(value))
        };
        let is_unfinished = table
            .unfinished
            .iter()
            .any(|row| row.values.get(column) == Some(&mismatch.ours));
        // A declined order's status goes on changing, and several statuses of a payment may mean the same.
        let names_status = role == Some("status")
            || (part == PaymentOperationRowKind::Order && is_status_column_name(column));
        names_status
            && part != PaymentOperationRowKind::Record
            && !is_unfinished
            && is_paid_status(&mismatch.ours)
    }

    /// Whether this column is a version counter that both the resume and the service increment. Their values cannot
    /// simply be compared, because the counter's value before the service's write is not known for each row.
    fn both_increment_version_counter(
        &self,
        part: PaymentOperationRowKind,
        column: &str,
        ours: &Value,
        theirs: &Value,
    ) -> bool {
        let before = match self.changes.for_column(part, column) {
            ColumnChangeOnCompletion::Set { before } => before,
            ColumnChangeOnCompletion::Kept | ColumnChangeOnCompletion::Unclear => theirs,
            ColumnChangeOnCompletion::Moved { .. } | ColumnChangeOnCompletion::Keys(_) => {
                return false;
            }
        };
        let raised = before.as_i64().and_then(|before| before.checked_add(1));
        is_version_counter_name(column) && raised.is_some() && ours.as_i64() == raised
    }

    fn report_written_value_mismatches(
        &self,
        row: &PlannedRow,
        column: &str,
        mismatches: &ColumnMismatches<'_, '_>,
        tally: &mut RehearsalReportBuilder<'_>,
    ) {
        let Some((case, [place, ours, theirs])) = describe_first_mismatch(column, mismatches)
        else {
            return;
        };
        let hint = if mismatches
            .iter()
            .all(|(case, mismatch)| case.lacks_found_id(mismatch))
        {
            ". Your service writes the id of the charge, which is {found_ref}. {ref} is the id that the open row has"
        } else {
            ""
        };
        let detail = format!(
            "For {}, a resume would write {ours} to {place}, and your service wrote {theirs}.",
            case.operation.label()
        );
        let fix = format!("change the value of {column}{hint}");
        let difference = self.difference(&row.table, column, row.line, detail, &fix);
        tally.add_difference(mismatches.iter().map(|(case, _)| case.nth), difference);
    }

    /// `fix` says what to change at that line of the configuration, without a full stop.
    fn difference(
        &self,
        table: &str,
        column: &str,
        line: usize,
        detail: String,
        fix: &str,
    ) -> RehearsalDifference {
        RehearsalDifference {
            table: table.to_owned(),
            column: Some(column.to_owned()),
            detail,
            fix: format!("{}: {fix}.", self.history.config_location(line)),
            step: Some(self.step),
            payments: 0,
        }
    }

    /// The positions of all rehearsed payments in the sample.
    fn positions(&self) -> impl Iterator<Item = usize> {
        self.cases.iter().map(|case| case.nth)
    }
}

impl RehearsedOperation<'_> {
    fn lacks_found_id(&self, mismatch: &ValueMismatch) -> bool {
        self.charge
            .is_some_and(|charge| mismatch.theirs == json!(charge.provider_ref))
    }

    fn value_comparer(&self) -> WrittenValueComparer {
        WrittenValueComparer {
            finished_at: self.finished_at,
            has_generated_id: false,
            creation_times: [None; 2],
        }
    }

    fn compare_column_values(
        &self,
        column: &ColumnValuesToWrite,
        ours: &Value,
        theirs: &Value,
    ) -> Option<ValueMismatch> {
        if column.nature == PlannedValueKind::NeedsCharge && self.charge.is_none() {
            return None;
        }
        let mut comparison = WrittenValueComparer {
            has_generated_id: column.nature != PlannedValueKind::Exact,
            ..self.value_comparer()
        };
        // A column such as `updated_at` may just never have been touched, but a response repeats a time on purpose.
        if decode_if_json_document(theirs).is_object() {
            comparison.creation_times = self.creation_times;
        }
        comparison.find_first_mismatch(ours, theirs)
    }
}

fn creation_time(
    history: &PaymentHistorySample,
    operation: &SampledPaymentOperation,
    part: PaymentOperationRowKind,
) -> Option<StoredTime> {
    if history.is_inserted(part) {
        return None;
    }
    let value = operation.written(part, history.column(part, "created_at")?)?;
    StoredTime::parse_from_json_value(value, operation.detail.record.created_at)
}

/// Returns the first payment operation for which a resume would write another value than the service did. It comes with
/// three descriptions: the column or JSON key that differs, the resume's value, and the service's value.
fn describe_first_mismatch<'s, 'h>(
    column: &str,
    mismatches: &ColumnMismatches<'s, 'h>,
) -> Option<(&'s RehearsedOperation<'h>, [String; 3])> {
    let (case, first) = mismatches.first()?;
    let shown = |side: fn(&ValueMismatch) -> &Value| {
        let same = mismatches
            .iter()
            .filter(|(_, other)| side(other) == side(first));
        let origin = if same.count() >= 2 || is_status_column_name(column) {
            StoredValueOrigin::Shared
        } else {
            StoredValueOrigin::Own
        };
        describe_masked_value(
            side(first),
            origin,
            case.finished_at,
            case.operation.utc_offset,
        )
    };
    let keys = first.path.iter().map(String::as_str);
    let place: Vec<&str> = std::iter::once(column).chain(keys).collect();
    Some((
        case,
        [
            place.join("."),
            shown(|one| &one.ours),
            shown(|one| &one.theirs),
        ],
    ))
}
