//! Reads SQL expressions for the newest rows of a table. A query that fails or runs out of time gives no rows.

use serde_json::Value;

use super::Inspector;
use super::catalogue::Table;
use super::evidence::choose;
use super::{ROWS, not_seen, roles, sample};

const VALUES: &str = "SELECT pg_catalog.to_jsonb(ARRAY[{values}]) AS document FROM (\
    SELECT {columns} FROM (SELECT {columns} FROM {from}{part}) AS t WHERE {condition}{order} LIMIT {limit}\
    ) AS t";

const IS_UNIQUE: &str = "SELECT pg_catalog.to_jsonb(count(*) > 0 AND count(*) = count(DISTINCT {column})) AS document \
    FROM (SELECT {column} FROM {from}{part}) AS t";

/// The values of one row as texts, in the order of the expressions. NULL and the empty text are `None`.
pub(super) struct Values(Vec<Option<String>>);

impl Values {
    #[cfg(test)]
    pub(super) fn of(texts: &[&str]) -> Self {
        Self(texts.iter().map(|text| Some((*text).to_owned())).collect())
    }

    pub(super) fn get(&self, position: usize) -> Option<&str> {
        self.0
            .get(position)?
            .as_deref()
            .filter(|text| !text.is_empty())
    }

    pub(super) fn forget(&mut self, position: usize) {
        self.0.get_mut(position).and_then(Option::take);
    }

    pub(super) fn is_true(&self, position: usize) -> bool {
        self.get(position) == Some("true")
    }
}

impl Inspector<'_> {
    /// In the expressions and the condition, the table has the alias `t`.
    pub(super) async fn read_values(
        &self,
        table: &Table,
        expressions: &[String],
        condition: &str,
        limit: usize,
    ) -> Vec<Values> {
        let values: Vec<String> = expressions
            .iter()
            .map(|expression| format!("({expression})::text"))
            .collect();
        let order = choose(&roles::CREATED, table, &[])
            .map(|(column, _)| column)
            .or(table.primary_column())
            .map(|column| format!(" ORDER BY {} DESC NULLS LAST", column.written))
            .unwrap_or_default();
        let sql = sample::fill(
            VALUES,
            &[
                ("values", &values.join(", ")),
                ("columns", &table.column_list()),
                ("from", &table.written),
                ("part", &sample::part(table)),
                ("condition", condition),
                ("order", &order),
                ("limit", &limit.to_string()),
            ],
        );
        self.read_documents(sql)
            .await
            .into_iter()
            .filter_map(|document| serde_json::from_value(document).ok().map(Values))
            .collect()
    }

    /// Whether the table has rows, and each has a value of its own in the column.
    pub(super) async fn has_unique_values(&self, table: &Table, column: &str) -> bool {
        let sql = sample::fill(
            IS_UNIQUE,
            &[
                ("column", column),
                ("from", &table.written),
                ("part", &sample::part(table)),
            ],
        );
        self.read_documents(sql).await == [Value::Bool(true)]
    }

    async fn read_documents(&self, sql: String) -> Vec<Value> {
        let statement = sample::statement("recent values", sql, 0);
        let read = self
            .store
            .read_interactive(ROWS, "reading recent rows", async |reading| {
                reading.ask::<Value>(&statement, &[]).await
            });
        not_seen(read.await).unwrap_or_default()
    }
}
