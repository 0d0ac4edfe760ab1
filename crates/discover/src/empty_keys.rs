//! Takes the role of a key away from columns that the service never fills.

use super::{
    DatabaseInspector, DiscoveredDatabase, ProposedDatabaseMapping, ProposedTableMapping, Table,
};

/// The number of recent rows that are read.
const SAMPLE_ROW_COUNT: usize = 2_000;

impl DatabaseInspector<'_> {
    /// Stops mapping a column as an idempotency key if it is NULL in every recent row, whatever the column's name says.
    pub(super) async fn unmap_always_null_key_columns(&self, found: &mut DiscoveredDatabase) {
        if found.proposal.is_idempotency_key_on_payment_row()
            && self
                .is_mapped_column_always_null(found, found.proposal.records.as_ref(), "key")
                .await
        {
            found.proposal.records = None;
        }
        for is_payments in [true, false] {
            let ProposedDatabaseMapping {
                payments, records, ..
            } = &found.proposal;
            let relation = if is_payments { payments } else { records };
            if self
                .is_mapped_column_always_null(found, relation.as_ref(), "provider_key")
                .await
            {
                let ProposedDatabaseMapping {
                    payments, records, ..
                } = &mut found.proposal;
                let relation = if is_payments { payments } else { records };
                relation
                    .as_mut()
                    .and_then(|one| one.remove_field_mapping("provider_key"));
            }
        }
        let link = found.mapped_payments_table().and_then(|(table, payments)| {
            Some((
                table,
                payments
                    .field_mapping_for_role("record")?
                    .composite_field_part("key")?
                    .first()?,
            ))
        });
        if let Some((table, column)) = link
            && self.is_column_null_in_sample(table, column).await
        {
            found.proposal.remove_idempotency_link();
        }
    }

    async fn is_mapped_column_always_null(
        &self,
        found: &DiscoveredDatabase,
        relation: Option<&ProposedTableMapping>,
        role: &str,
    ) -> bool {
        match relation
            .and_then(|relation| found.table_for_mapping(relation).zip(relation.column(role)))
        {
            Some((table, column)) => self.is_column_null_in_sample(table, column).await,
            None => false,
        }
    }

    async fn is_column_null_in_sample(&self, table: &Table, column: &str) -> bool {
        let Some(column) = table.column(column).filter(|column| !column.required) else {
            return false;
        };
        let rows = self
            .evaluate_sql_on_newest_rows(
                table,
                std::slice::from_ref(&column.written),
                "true",
                SAMPLE_ROW_COUNT,
            )
            .await;
        !rows.is_empty() && rows.iter().all(|row| row.get(0).is_none())
    }
}
