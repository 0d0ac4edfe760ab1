//! Computes the `{ref}` that a resume would have had, where `provider_ref` is an expression.
//!
//! `coalesce(intent, session)` gives the intent of a finished row, but the session of the open row that a resume meets.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::{ColumnRoleSource, Relation, Schema};
use monitor::store_error::StoreError;
use rehearsal::changes::InferredColumnChanges;
use rehearsal::crash::KeptOrLostInCrash;
use rehearsal::history::PaymentOperationRowKind::Payment;
use rehearsal::history::{
    MappedTable, PaymentHistorySample, RehearsedRecoveryStep, SampledPaymentOperation, SampledRow,
};

/// One row of the query `crashed`.
#[derive(Deserialize)]
struct OpenPayment {
    provider_ref: Option<String>,
}

impl PgStore {
    pub(super) async fn find_refs_before_finish(
        &self,
        schema: &Schema,
        history: &mut PaymentHistorySample,
    ) -> Result<(), StoreError> {
        let Some(table) = schema.mapping().tables.get(&Relation::Payments) else {
            return Ok(());
        };
        let source = table.column_role_source("provider_ref");
        if !matches!(source, Some(ColumnRoleSource::Sql(_)))
            || history.inserts_payment_row_on_completion()
        {
            return Ok(());
        }
        let rows = reopened_rows(history);
        if rows.is_empty() {
            return Ok(());
        }
        let query = schema
            .render_query_over_stand_ins("crashed")
            .map_err(|why| StoreError::CannotAnswer { why })?;
        let given = [
            SqlParameter::json(&json!({ &table.from: rows })),
            SqlParameter::Texts(history.operations.iter().filter_map(payment_id).collect()),
        ];
        let mut open: BTreeMap<String, OpenPayment> =
            self.fetch_json_document(&query, &given).await?;
        let is_stored_first = history.crash.provider_id == KeptOrLostInCrash::Kept;
        for operation in &mut history.operations {
            let earlier = payment_id(operation).and_then(|id| open.remove(&id)?.provider_ref);
            // An expression may read another table, whose rows are not set back.
            if is_stored_first || earlier != charge_id(operation) {
                operation.ref_before_finish = earlier;
            }
        }
        Ok(())
    }
}

fn payment_id(operation: &SampledPaymentOperation) -> Option<String> {
    Some(operation.detail.record.payment.as_ref()?.to_string())
}

/// The provider's id of a finished payment, unless it is that of a Checkout Session, which is known from the start.
fn charge_id(operation: &SampledPaymentOperation) -> Option<String> {
    let id = operation.detail.record.provider_ref.as_ref()?.to_string();
    (!id.starts_with("cs_")).then_some(id)
}

/// Returns the rows of the paid and declined payments as they were while open.
fn reopened_rows(history: &PaymentHistorySample) -> Vec<SampledRow> {
    let Some(table) = history.tables.get(&Payment) else {
        return Vec::new();
    };
    let mut rows = Vec::new();
    for step in RehearsedRecoveryStep::ALL {
        let outcome = step.resulting_payment_outcome();
        let changes = InferredColumnChanges::infer_from_past_payments(history, outcome);
        for operation in history.operations_with_outcome(outcome) {
            let Some(mut row) = changes.row_before_payment_completed(Payment, operation) else {
                continue;
            };
            if let Some(id) = charge_id(operation) {
                clear_id(table, &mut row, &id);
            }
            rows.push(row);
        }
    }
    rows
}

/// Clears the columns that hold an id, unless the unfinished rows show that an open row always has it.
fn clear_id(table: &MappedTable, row: &mut SampledRow, id: &str) {
    for column in &table.columns {
        let Some(cell) = row
            .get_mut(&column.name)
            .filter(|cell| cell.as_str() == Some(id))
        else {
            continue;
        };
        let empty = table
            .unfinished
            .iter()
            .filter_map(|open| open.values.get(&column.name))
            .find(|value| value.as_str().is_none_or(str::is_empty));
        if let Some(empty) = empty {
            cell.clone_from(empty);
        } else if table.unfinished.is_empty() && column.role.is_none() {
            *cell = column.constant_default().unwrap_or(Value::Null);
        }
    }
}
