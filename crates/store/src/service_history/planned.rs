//! Computes what a step of `[finish]` would write, in read-only queries.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::postgres::PgStore;
use crate::reading::SqlParameter;
use mapping::finish::{self, DryRunColumnQuery, DryRunStatementQueries};
use mapping::{Relation, Schema};
use monitor::store_error::StoreError;
use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep};
use rehearsal::writes::{
    ColumnValuesToWrite, PlannedRecoveryWrites, PlannedRow, PlannedValueKind, PlannedWriteTarget,
};

impl PgStore {
    /// Evaluates a step for these operations, as `RecoveryStepRehearsal::resume_sql_function_inputs` describes them. Returns `None` if
    /// `[finish]` does not write the step.
    ///
    /// # Errors
    /// The database does not answer. A value that it cannot compute is part of the result.
    pub async fn preview_recovery_step_writes(
        &self,
        step: RehearsedRecoveryStep,
        inputs: &[Value],
    ) -> Result<Option<PlannedRecoveryWrites>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let written = match step {
            RehearsedRecoveryStep::Adopt => finish::DirectWriteAction::Adopt,
            RehearsedRecoveryStep::Fail => finish::DirectWriteAction::Fail,
        };
        let Some((line, statements)) = bound.schema.dry_run_queries_for_action(written) else {
            return Ok(None);
        };
        let given = [SqlParameter::json(&inputs)];
        let mut planned = PlannedRecoveryWrites {
            line,
            ..PlannedRecoveryWrites::default()
        };
        if step == RehearsedRecoveryStep::Adopt {
            planned.omitted = self
                .event_tables_skipped_by_mark_as_paid(&bound.schema, inputs)
                .await;
        }
        for statement in statements {
            planned
                .rows
                .push(self.dry_run_write_statement(statement, &given).await?);
        }
        Ok(Some(planned))
    }

    /// Returns the first mistake in the table mapping's `[finish]` section, with its line number.
    pub async fn finish_section_error(&self) -> Result<Option<String>, StoreError> {
        Ok(self
            .get_or_inspect_database()
            .await?
            .schema
            .direct_write_config_error()
            .map(str::to_owned))
    }

    async fn dry_run_write_statement(
        &self,
        statement: DryRunStatementQueries,
        given: &[SqlParameter],
    ) -> Result<PlannedRow, StoreError> {
        let target = match statement.target {
            finish::WriteTarget::Update(Relation::IdempotencyKeys) => PlannedWriteTarget::Update(PaymentOperationRowKind::Record),
            finish::WriteTarget::Update(Relation::Orders) => PlannedWriteTarget::Update(PaymentOperationRowKind::Order),
            finish::WriteTarget::Update(_) => PlannedWriteTarget::Update(PaymentOperationRowKind::Payment),
            finish::WriteTarget::InsertPayment => PlannedWriteTarget::InsertPayment,
            finish::WriteTarget::Insert(_) => PlannedWriteTarget::Insert(match &statement.service_rows {
                Some(query) => self
                    .fetch_json_document(query, given)
                    .await
                    .map_err(|why| why.to_string()),
                None => Err(
                    "none of its columns names the payment, so your service's row cannot be found"
                        .to_owned(),
                ),
            }),
        };
        let mut columns = Vec::new();
        for column in statement.columns {
            let values = match self.fetch_json_document(&column.values, given).await {
                Ok(values) => Ok(values),
                Err(why @ StoreError::Database { .. }) => Err(why.to_string()),
                Err(why) => return Err(why),
            };
            columns.push(ColumnValuesToWrite {
                nature: classify_planned_column_value(&column),
                name: column.name,
                values,
            });
        }
        Ok(PlannedRow {
            target,
            table: statement.table,
            line: statement.line,
            columns,
        })
    }

    /// Returns the mapped event tables into which `[finish.adopt]` inserts no row. Each table comes with one flag per
    /// payment, which says whether the service itself inserted a row for that payment.
    async fn event_tables_skipped_by_mark_as_paid(
        &self,
        schema: &Schema,
        inputs: &[Value],
    ) -> Vec<(String, Vec<bool>)> {
        let payment = |input: &Value| Some(input.get("payment_id")?.as_str()?.to_owned());
        let given = [SqlParameter::Texts(
            inputs.iter().filter_map(payment).collect(),
        )];
        let statements = finish::direct_write_statements(schema, finish::DirectWriteAction::Adopt);
        let mut omitted = Vec::new();
        for relation in [Relation::Outbox, Relation::Transitions] {
            let table = schema.mapping().tables.get(&relation);
            let table = table.filter(|table| statements.iter().all(|one| one.table != table.from));
            let Some((table, query)) =
                table.zip(schema.render_dry_run_query(relation.as_str()).ok())
            else {
                continue;
            };
            let found: Vec<String> = self
                .fetch_rehearsal_rows(&query, &given)
                .await
                .unwrap_or_default();
            let found: BTreeSet<String> = found.into_iter().collect();
            let has_row = |input| payment(input).is_some_and(|id| found.contains(&id));
            omitted.push((table.from.clone(), inputs.iter().map(has_row).collect()));
        }
        omitted
    }
}

fn classify_planned_column_value(column: &DryRunColumnQuery) -> PlannedValueKind {
    if column.is_about_resume {
        PlannedValueKind::AboutResume
    } else if column.needs_charge {
        PlannedValueKind::NeedsCharge
    } else if column.has_generated_id {
        PlannedValueKind::HasGeneratedId
    } else {
        PlannedValueKind::Exact
    }
}
