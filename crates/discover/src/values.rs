//! Reads SQL expressions for the newest rows of a table. A query that fails or runs out of time gives no rows.

use serde_json::Value;

use super::DatabaseInspector;
use super::catalogue::Table;
use super::evidence::best_scoring_column;
use super::{TABLE_SAMPLE_TIMEOUT, roles, sample, sample_or_log_error};

const RECENT_VALUES_SQL: &str = "SELECT pg_catalog.to_jsonb(ARRAY[{values}]) AS document FROM (\
    SELECT {columns} FROM (SELECT {columns} FROM {from}{part}) AS t WHERE {condition}{order} LIMIT {limit}\
    ) AS t";

/// The same for Citus, which joins co-located tables on each shard, and so cannot choose the rows first.
const RECENT_VALUES_IN_SHARDS_SQL: &str = "SELECT pg_catalog.to_jsonb(ARRAY[{values}]) AS document \
    FROM (SELECT {columns} FROM {from}{part}) AS t WHERE {condition}{order} LIMIT {limit}";

const UNIQUENESS_CHECK_SQL: &str = "SELECT pg_catalog.to_jsonb(count(*) > 0 AND count(*) = count(DISTINCT {column})) AS document \
    FROM (SELECT {column} FROM {from}{part}) AS t";

/// The values of one row as texts, in the order of the expressions. NULL and the empty text are `None`.
pub(super) struct SampledRowValues(Vec<Option<String>>);

impl SampledRowValues {
    #[cfg(test)]
    pub(super) fn from_texts(texts: &[&str]) -> Self {
        Self(texts.iter().map(|text| Some((*text).to_owned())).collect())
    }

    pub(super) fn get(&self, position: usize) -> Option<&str> {
        self.0
            .get(position)?
            .as_deref()
            .filter(|text| !text.is_empty())
    }

    pub(super) fn clear_value(&mut self, position: usize) {
        self.0.get_mut(position).and_then(Option::take);
    }

    pub(super) fn is_true(&self, position: usize) -> bool {
        self.get(position) == Some("true")
    }
}

impl DatabaseInspector<'_> {
    /// Reads SQL expressions for the newest rows that meet a condition. In the expressions and the condition, the table
    /// has the alias `t`.
    pub(super) async fn evaluate_sql_on_newest_rows(
        &self,
        table: &Table,
        expressions: &[String],
        condition: &str,
        limit: usize,
    ) -> Vec<SampledRowValues> {
        let values: Vec<String> = expressions
            .iter()
            .map(|expression| format!("({expression})::text"))
            .collect();
        let order = best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, table, &[])
            .map(|(column, _)| column)
            .or(table.primary_key_column())
            .map(|column| format!(" ORDER BY {} DESC NULLS LAST", column.written))
            .unwrap_or_default();
        let (template, part) = if table.is_sharded {
            (
                RECENT_VALUES_IN_SHARDS_SQL,
                sample::large_table_condition_clause(table),
            )
        } else {
            (RECENT_VALUES_SQL, sample::large_table_limit_clause(table))
        };
        let sql = sample::fill_sql_template(
            template,
            &[
                ("values", &values.join(", ")),
                ("columns", &table.column_list()),
                ("from", &table.written),
                ("part", &part),
                ("condition", condition),
                ("order", &order),
                ("limit", &limit.to_string()),
            ],
        );
        self.query_json_values(sql)
            .await
            .into_iter()
            .filter_map(|document| serde_json::from_value(document).ok().map(SampledRowValues))
            .collect()
    }

    /// Whether the table has rows, and each has a distinct, non-NULL value in the column.
    pub(super) async fn has_unique_values(&self, table: &Table, column: &str) -> bool {
        let sql = sample::fill_sql_template(
            UNIQUENESS_CHECK_SQL,
            &[
                ("column", column),
                ("from", &table.written),
                ("part", &sample::large_table_limit_clause(table)),
            ],
        );
        self.query_json_values(sql).await == [Value::Bool(true)]
    }

    /// Whether the table has rows, and two of them have the same value in the column.
    pub(super) async fn has_repeated_values(&self, table: &Table, column: &str) -> bool {
        let any = [column.to_owned()];
        !self
            .evaluate_sql_on_newest_rows(table, &any, "true", 1)
            .await
            .is_empty()
            && !self.has_unique_values(table, column).await
    }

    async fn query_json_values(&self, sql: String) -> Vec<Value> {
        let statement = sample::sampling_statement("recent values", sql, 0);
        let read = self.store.run_interactive_read(
            TABLE_SAMPLE_TIMEOUT,
            "reading recent rows",
            async |reading| reading.run_query::<Value>(&statement, &[]).await,
        );
        sample_or_log_error(read.await).unwrap_or_default()
    }
}
