//! Finds the CHECK constraints that would reject the rows of a resume.

use serde_json::Value;

use super::InstalledWrites;
use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::readiness::constraints::CheckConstraint;
use monitor::store_error::StoreError;
use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep, SampledRow};
use rehearsal::writes::{PlannedRow, PlannedValueKind, PlannedWriteTarget};

impl PgStore {
    /// Returns the constraints that reject what a step would write for every one of these rehearsed operations.
    pub async fn rejecting_constraints<'w>(
        &self,
        writes: &'w InstalledWrites,
        step: RehearsedRecoveryStep,
        inputs: &[Value],
    ) -> Result<Vec<&'w CheckConstraint>, StoreError> {
        let mut rejecting = Vec::new();
        if writes.constraints.is_empty() || inputs.is_empty() {
            return Ok(rejecting);
        }
        let Some(planned) = self.preview_recovery_step_writes(step, inputs).await? else {
            return Ok(rejecting);
        };
        let schema = &self.get_or_inspect_database().await?.schema;
        for constraint in &writes.constraints {
            let Some(query) = constraint.rejects_all_query(schema) else {
                continue;
            };
            let empty = constraint.empty_row(schema);
            for write in planned
                .rows
                .iter()
                .filter(|write| write.table == constraint.table)
            {
                let rows: Vec<SampledRow> = (inputs.iter().enumerate())
                    .map(|(nth, input)| row_after(write, nth, row_before(write, input, &empty)))
                    .filter(|row| constraint.can_judge(row))
                    .collect();
                match self
                    .fetch_json_document(&query, &[SqlParameter::json(&rows)])
                    .await
                {
                    Ok(true) => rejecting.push(constraint),
                    // The type of a column may refuse a row of which only a part is known.
                    Ok(false) | Err(StoreError::Database { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(rejecting)
    }
}

fn row_before(write: &PlannedRow, input: &Value, empty: &SampledRow) -> SampledRow {
    let pointer = match write.target {
        PlannedWriteTarget::Update(PaymentOperationRowKind::Record) => "/p_values/record",
        PlannedWriteTarget::Update(PaymentOperationRowKind::Payment) => "/p_values/payment_row",
        PlannedWriteTarget::Update(PaymentOperationRowKind::Order) => "/p_values/order_row",
        PlannedWriteTarget::InsertPayment | PlannedWriteTarget::Insert => return empty.clone(),
    };
    input
        .pointer(pointer)
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default()
}

/// A value that only a real resume would know is left out of the row.
fn row_after(write: &PlannedRow, nth: usize, mut row: SampledRow) -> SampledRow {
    for column in &write.columns {
        let is_known = !matches!(
            column.nature,
            PlannedValueKind::AboutResume | PlannedValueKind::NeedsCharge
        );
        match column
            .values
            .as_ref()
            .ok()
            .and_then(|values| values.get(nth))
        {
            Some(value) if is_known => row.insert(column.name.clone(), value.clone()),
            Some(_) | None => row.remove(&column.name),
        };
    }
    row
}
