//! Computes what a step of `[finish]` would write, in read-only queries.

use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::finish::{self, DryRunColumnQuery, DryRunStatementQueries};
use mapping::{Relation, Schema};
use monitor::store_error::StoreError;
use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep, SampledRow};
use rehearsal::writes::{
    ColumnValuesToWrite, PlannedRecoveryWrites, PlannedRow, PlannedValueKind, PlannedWriteTarget,
    WrittenBy,
};

/// What the configuration says about the writes that a rehearsal compares.
#[derive(Debug, Clone)]
pub struct RehearsedSettings {
    /// The first mistake in `[finish]`, with its line number.
    pub mistake: Option<String>,
    /// Why this server allows no comparison, as a phrase that follows "because".
    pub obstacle: Option<String>,
    /// Whether the installed function would write the service's rows.
    pub has_writes: bool,
    pub ignored_tables: Vec<String>,
    pub accepted_differences: Vec<String>,
}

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
        let schema = &self.get_or_inspect_database().await?.schema;
        let written = match step {
            RehearsedRecoveryStep::Adopt => finish::DirectWriteAction::Adopt,
            RehearsedRecoveryStep::Fail => finish::DirectWriteAction::Fail,
        };
        let Some((line, statements)) = schema.dry_run_queries_for_action(written) else {
            return Ok(None);
        };
        let given = [SqlParameter::json(&inputs)];
        let mut planned = PlannedRecoveryWrites {
            line,
            ..PlannedRecoveryWrites::default()
        };
        let all = finish::direct_write_statements(schema, written).into_iter();
        planned.also_updated = all
            .map(|statement| statement.table)
            .filter(|table| statements.iter().all(|rehearsed| rehearsed.table != *table))
            .collect();
        if let Some(sql) = schema.own_sql(written) {
            planned
                .also_updated
                .extend(sql.written_tables().map(str::to_owned));
            planned.written_by = if sql.is_plain() {
                WrittenBy::PlainSql
            } else {
                WrittenBy::OpaqueCode
            };
        } else if schema.mapping().command(written).is_some() {
            planned.written_by = WrittenBy::OpaqueCode;
        }
        // History does not say which state a payment was in before its finish, so the usual one is rehearsed.
        let usual = ["open", "unknown", "created"]
            .into_iter()
            .find(|state| schema.meets_mapping_condition(&format!("payments.{state}")));
        for statement in statements {
            let is_for_other_states = matches!(
                &statement.target,
                finish::WriteTarget::Insert(states) if !states.is_empty() && states.iter().all(|state| Some(state.as_str()) != usual)
            );
            let row = self.dry_run_write_statement(statement, &given).await?;
            if is_for_other_states {
                planned.from_other_states.push(row);
            } else {
                planned.rows.push(row);
            }
        }
        planned.payment_states = self.states_after_step(schema, &planned, inputs).await?;
        Ok(Some(planned))
    }

    /// Runs the mapping over the payments as the step would leave them.
    async fn states_after_step(
        &self,
        schema: &Schema,
        planned: &PlannedRecoveryWrites,
        inputs: &[Value],
    ) -> Result<Option<Vec<String>>, StoreError> {
        if inputs.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let target = PlannedWriteTarget::Update(PaymentOperationRowKind::Payment);
        let update = planned.rows.iter().find(|row| row.target == target);
        let Some((update, query)) = update.zip(schema.render_query_over_stand_ins("written").ok())
        else {
            return Ok(Some(Vec::new()));
        };
        let rows: Vec<SampledRow> = inputs
            .iter()
            .enumerate()
            .filter_map(|(nth, input)| {
                let mut row = input.pointer("/p_values/payment_row")?.as_object()?.clone();
                for column in &update.columns {
                    row.insert(
                        column.name.clone(),
                        column.values.as_ref().ok()?.get(nth)?.clone(),
                    );
                }
                Some(row)
            })
            .collect();
        let given = [SqlParameter::json(&json!({ &update.table: rows }))];
        match self.fetch_json_document(&query, &given).await {
            Err(StoreError::Database { .. }) => Ok(None),
            states => states,
        }
    }

    pub async fn rehearsed_settings(&self) -> Result<RehearsedSettings, StoreError> {
        let schema = &self.get_or_inspect_database().await?.schema;
        let mapping = schema.mapping();
        Ok(RehearsedSettings {
            mistake: schema.direct_write_config_error().map(str::to_owned),
            obstacle: schema
                .why_finish_is_ignored()
                .map(|obstacle| obstacle.to_string()),
            has_writes: (finish::DirectWriteAction::OUTCOMES.iter())
                .any(|step| schema.writes_step(*step)),
            ignored_tables: mapping.ignored_tables.clone(),
            accepted_differences: mapping.accepted_differences.clone(),
        })
    }

    async fn dry_run_write_statement(
        &self,
        statement: DryRunStatementQueries,
        given: &[SqlParameter],
    ) -> Result<PlannedRow, StoreError> {
        let target = match statement.target {
            finish::WriteTarget::Update(Relation::IdempotencyKeys) => {
                PlannedWriteTarget::Update(PaymentOperationRowKind::Record)
            }
            finish::WriteTarget::Update(Relation::Orders) => {
                PlannedWriteTarget::Update(PaymentOperationRowKind::Order)
            }
            finish::WriteTarget::Update(_) => {
                PlannedWriteTarget::Update(PaymentOperationRowKind::Payment)
            }
            finish::WriteTarget::InsertPayment => PlannedWriteTarget::InsertPayment,
            finish::WriteTarget::Insert(_) => PlannedWriteTarget::Insert,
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
