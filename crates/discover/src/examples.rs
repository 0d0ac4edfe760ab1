//! Reads a few recent rows, to find the link in them.
//!
//! A query that fails or runs out of time gives no rows, and the proposal is then made without them.

use serde_json::Value;

use super::DatabaseInspector;
use super::catalogue::Table;
use super::link::{self, LinkedTableMapping};
use super::proposal::ProposedTableMapping;
use super::request_link::{find_order_id_field_in_stored_requests, link_payments_by_order_id};
use super::row::Row;
use super::{Basis, DiscoveredDatabase, TABLE_SAMPLE_TIMEOUT, roles, sample, sample_or_log_error};
use store::reading::SqlParameter;

/// The newest rows that meet a condition. The columns are listed because the login may not be allowed to read all.
const NEWEST_ROWS_SQL: &str = "SELECT pg_catalog.to_jsonb(unstuck_row) AS document FROM (\
    SELECT {columns} FROM (SELECT {columns} FROM {from}{part}) AS part WHERE {condition}{order} LIMIT {limit}\
    ) AS unstuck_row";

/// The number of example rows of each kind that are read from a table for comparison.
const SAMPLE_ROW_COUNT: usize = 50;

/// How many rows are searched for provider ids.
const RECENT_ROW_SAMPLE_SIZE: usize = 300;

/// The maximum number of rows that are read when rows are looked up by the values of a sample.
const MAX_RELATED_ROWS: usize = 500;

/// A table and its proposed column mapping.
type TableWithMapping<'a> = (&'a Table, &'a ProposedTableMapping);

impl DatabaseInspector<'_> {
    /// Samples completed idempotency records to find out how they refer to payments. This is skipped if the database
    /// catalogue already showed such a link and the rows confirm it.
    pub(super) async fn find_idempotency_link_in_rows(&self, found: &mut DiscoveredDatabase) {
        let does_match = self.verify_idempotency_key_link(found).await;
        let Some((mut records, mut payments)) =
            found.proposal.idempotency_and_payment_tables(&found.tables)
        else {
            return;
        };
        let is_settled = payments
            .relation
            .field_mapping_for_role("record")
            .is_some_and(|entry| {
                let by_name = |role| entry.composite_field_part(role).is_some();
                entry.basis != Basis::Guess || by_name("key") || by_name("id")
            });
        if is_settled && does_match {
            return;
        }
        let finished = self
            .sample_rows_in_payment_states(table_and_mapping(&records), &["done"])
            .await;
        let values: Vec<String> =
            link::payment_id_candidates(records.table, records.relation, &finished)
                .iter()
                .flat_map(|candidate| {
                    finished
                        .iter()
                        .filter_map(|record| candidate.value_in_idempotency_record(record))
                })
                .collect();
        let mut named = Vec::new();
        for role in ["id", "provider_ref"] {
            if let Some(column) = payments.relation.quoted_column(payments.table, role) {
                named.extend(
                    self.fetch_rows_where_column_in(table_and_mapping(&payments), &column, &values)
                        .await,
                );
            }
        }
        link::infer_idempotency_payment_link(&mut records, &mut payments, &finished, &named);
        if payments.relation.field_mapping_for_role("record").is_none()
            && let Some(field) = find_order_id_field_in_stored_requests(&records, &finished)
            && let Some(column) = payments.relation.quoted_column(payments.table, "order_id")
        {
            let rows = self
                .fetch_rows_where_column_in(
                    table_and_mapping(&payments),
                    &column,
                    &field.order_ids(),
                )
                .await;
            link_payments_by_order_id(&mut records, &mut payments, &field, &rows);
        }
    }

    async fn sample_rows_in_payment_states(
        &self,
        mapped: TableWithMapping<'_>,
        states: &[&str],
    ) -> Vec<Row> {
        match mapped.1.sql_condition_for_states(mapped.0, states) {
            Some(condition) => self.newest_matching_rows(mapped, &condition, &[]).await,
            None => Vec::new(),
        }
    }

    async fn fetch_rows_where_column_in(
        &self,
        mapped: TableWithMapping<'_>,
        column: &str,
        values: &[String],
    ) -> Vec<Row> {
        if values.is_empty() {
            return Vec::new();
        }
        let condition = format!("{column}::text = ANY ($1)");
        self.newest_matching_rows(mapped, &condition, &[SqlParameter::Texts(values.to_vec())])
            .await
    }

    /// Reads a sample of the newest rows of a table, which need not be one of the mapped tables.
    pub(super) async fn recent_rows(&self, table: &Table) -> Vec<Row> {
        let mut relation = ProposedTableMapping::new(table, Basis::Proven);
        relation.guess_unmapped_fields(table, &[&roles::CREATED_AT_COLUMN_RULES]);
        self.read_rows((table, &relation), "true", &[], RECENT_ROW_SAMPLE_SIZE)
            .await
    }

    async fn newest_matching_rows(
        &self,
        mapped: TableWithMapping<'_>,
        condition: &str,
        given: &[SqlParameter],
    ) -> Vec<Row> {
        let limit = if given.is_empty() {
            SAMPLE_ROW_COUNT
        } else {
            MAX_RELATED_ROWS
        };
        self.read_rows(mapped, condition, given, limit).await
    }

    async fn read_rows(
        &self,
        (table, relation): TableWithMapping<'_>,
        condition: &str,
        given: &[SqlParameter],
        limit: usize,
    ) -> Vec<Row> {
        let order = relation
            .quoted_column(table, "created_at")
            .map(|column| format!(" ORDER BY {column} DESC NULLS LAST"))
            .unwrap_or_default();
        let sql = sample::fill_sql_template(
            NEWEST_ROWS_SQL,
            &[
                ("columns", &table.column_list()),
                ("from", &table.written),
                ("part", &sample::large_table_limit_clause(table)),
                ("condition", condition),
                ("order", &order),
                ("limit", &limit.to_string()),
            ],
        );
        let statement = sample::sampling_statement("recent rows", sql, given.len());
        let read = self.store.run_interactive_read(
            TABLE_SAMPLE_TIMEOUT,
            "reading recent rows",
            async |reading| reading.run_query::<Value>(&statement, given).await,
        );
        let documents = sample_or_log_error(read.await).unwrap_or_default();
        documents
            .into_iter()
            .filter_map(|document| serde_json::from_value(document).ok())
            .collect()
    }
}

fn table_and_mapping<'s>(side: &'s LinkedTableMapping<'_>) -> TableWithMapping<'s> {
    (side.table, side.relation)
}
