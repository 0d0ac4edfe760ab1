//! What a step does to an operation, as far as a plan shows it and its result is verified.

use super::statement::{
    WriteStatement, WriteTarget, direct_write_statements, find_table_with_attempt_counter,
};
use super::{ConfiguredValue, DirectWriteAction, DuplicateRowCheck, Placeholder};
use crate::profile::ResumeFunctionWrites;
use crate::{Relation, Schema};
use payments::record::{FinishValues, InsertedRow, StepValues};
use payments::terms::{ColumnWriteOnResume, IdempotencyRecordWriteOnResume};

/// Returns what the installed database function writes for one recovery step of the `[finish]` section, or `None` if
/// that step is left to the payment service.
pub(crate) fn describe_direct_write_effects(
    schema: &Schema,
    step: DirectWriteAction,
) -> Option<ResumeFunctionWrites> {
    let all = direct_write_statements(schema, step);
    let with = |target: WriteTarget| all.iter().find(|statement| statement.target == target);
    let role =
        |relation: Relation, role: &str| schema.mapped_relation(relation).column_role_source(role);
    let keys = with(WriteTarget::Update(Relation::IdempotencyKeys));
    let record = keys.map(|statement| {
        let column = schema
            .table(Relation::IdempotencyKeys)
            .and_then(|keys| keys.column_name_for_role("response_code"));
        let code = column.and_then(|column| {
            statement
                .row
                .values
                .get(column)?
                .as_constant()?
                .parse()
                .ok()
        });
        IdempotencyRecordWriteOnResume::Done { code }
    });
    let sql = schema.own_sql(step);
    let has_triggers = sql.is_some()
        || all.iter().any(|statement| {
            statement
                .catalog_table(schema)
                .is_some_and(|table| table.has_triggers)
        });
    let column_write = |is_written: bool| match (is_written, has_triggers) {
        (true, _) => ColumnWriteOnResume::Written,
        (false, true) => ColumnWriteOnResume::LeftToTriggers,
        (false, false) => ColumnWriteOnResume::None,
    };
    let stores_charge = |statement: &WriteStatement| {
        let relation = match statement.target {
            WriteTarget::Update(relation) => relation,
            WriteTarget::InsertPayment => Relation::Payments,
            WriteTarget::Insert(_) => return false,
        };
        let mut placeholders = statement
            .values_for_mapped_column(role(relation, "provider_ref"))
            .flat_map(ConfiguredValue::placeholders);
        placeholders
            .any(|placeholder| matches!(placeholder, Placeholder::Named("ref" | "found_ref")))
    };
    let has_payments_in_sql = sql.is_some() && schema.table(Relation::Payments).is_some();
    let expires_at = role(Relation::IdempotencyKeys, "expires_at");
    let payments = [
        with(WriteTarget::Update(Relation::Payments)),
        with(WriteTarget::InsertPayment),
    ];
    schema.writes_step(step).then(|| ResumeFunctionWrites {
        has_sql: sql.is_some(),
        record: record.unwrap_or(IdempotencyRecordWriteOnResume::None),
        updates_payment: with(WriteTarget::Update(Relation::Payments)).is_some()
            || has_payments_in_sql,
        inserts_payment: with(WriteTarget::InsertPayment).is_some()
            || (has_payments_in_sql && step == DirectWriteAction::Adopt),
        attempt_on: find_table_with_attempt_counter(schema).filter(|relation| {
            with(WriteTarget::Update(*relation))
                .or(with(WriteTarget::InsertPayment))
                .is_some()
        }),
        needs_order: with(WriteTarget::InsertPayment).is_some_and(|payment| {
            payment.uses_placeholder(|used| *used == Placeholder::Named("order"))
        }),
        order: column_write(with(WriteTarget::Update(Relation::Orders)).is_some()),
        expiry: column_write(
            keys.is_some_and(|keys| keys.values_for_mapped_column(expires_at).next().is_some()),
        ),
        charge_on: [
            payments
                .into_iter()
                .flatten()
                .any(stores_charge)
                .then_some(Relation::Payments),
            keys.is_some_and(stores_charge)
                .then_some(Relation::IdempotencyKeys),
        ],
    })
}

impl Schema {
    pub(crate) fn finish_values(&self) -> FinishValues {
        FinishValues {
            adopt: self.step_values(DirectWriteAction::Adopt),
            fail: self.step_values(DirectWriteAction::Fail),
            accepted_differences: self.mapping.accepted_differences.clone(),
        }
    }

    fn step_values(&self, step: DirectWriteAction) -> StepValues {
        let mut values = StepValues {
            order_status: self.order_status_set_by_action(step),
            sql: self.own_sql(step).map(|sql| sql.text.clone()),
            sql_asks_about_order: self.own_sql(step).is_some_and(|sql| sql.uses("ends_order")),
            ..StepValues::default()
        };
        for statement in direct_write_statements(self, step) {
            match &statement.target {
                WriteTarget::InsertPayment | WriteTarget::Update(Relation::Payments) => {
                    values.payment_status = self.written_status(&statement, Relation::Payments);
                }
                WriteTarget::Update(Relation::IdempotencyKeys) => {
                    values.record_status =
                        self.written_status(&statement, Relation::IdempotencyKeys);
                }
                WriteTarget::Update(_) => {}
                WriteTarget::Insert(only_from) => values.inserts.push(InsertedRow {
                    name: statement.row_name(),
                    only_from: only_from.clone(),
                    needs_payment: self.table(Relation::Payments).is_some()
                        && statement
                            .uses_placeholder(|used| *used == Placeholder::Named("payment")),
                    may_exist: !matches!(
                        statement.how_to_detect_existing_row(self, step),
                        DuplicateRowCheck::NeverWritten
                    ),
                }),
            }
        }
        values
    }

    fn written_status(&self, statement: &WriteStatement, relation: Relation) -> Option<String> {
        let column = self.table(relation)?.column_name_for_role("status")?;
        Some(statement.row.values.get(column)?.as_constant()?.to_owned())
    }
}
