//! The ways in which rules get rows. Each reads a bounded part of one table, with names that the server quoted.

use std::collections::BTreeSet;

use mapping::zone::{TableTimeZoneOffsets, utc_table_time_zone_offsets_sql};

use serde::Deserialize;
use serde_json::Value;

use super::catalogue::{
    CatalogueColumn, ColumnTypeKind, ObservedValue, Storage, StoredResponsePresence, Table,
};
use super::row::{self, Row};
use super::{Query, Sample, Sampled};

pub const NEWEST_ROWS: usize = 1_000;

/// A table that its name does not recommend is only glanced at: this many rows of this many pages at its end.
const GLANCED_ROWS: usize = 200;
const GLANCED_PAGES: usize = 32;

const MAX_MATCHING_ROWS: usize = 4_000;

/// A table with more rows than this is not scanned whole. Only its newest part is.
const MAX_SCANNED_ROWS: f64 = 3_000_000.0;
const PART_ROWS: usize = 50_000;
const PART_PAGES: usize = 2_048;

/// A value that takes more bytes than this in its row is read as NULL.
const MAX_VALUE_BYTES: usize = 16_384;

/// A column with more different values than this is no status.
const MAX_STATUS_VALUES: usize = 40;

/// One value of a column, as the query of [`Sample::count_values`] gives it.
#[derive(Deserialize)]
struct CountedValue {
    position: usize,
    word: String,
    total: i64,
    answered: i64,
    unanswered: i64,
}

impl Sample {
    /// Returns the newest rows, the newest first.
    pub fn newest_rows(&self, table: &Table) -> Sampled<&[Row]> {
        let part = match indexed_growing_column(table) {
            Some(column) if table.rows > 20_000.0 => newest_by(column, NEWEST_ROWS),
            Some(_) | None => scanned_part(table),
        };
        self.select_rows(table, &part, "true", NEWEST_ROWS, Vec::new())
    }

    /// Returns some rows at almost no cost. They are usually among the newest.
    pub fn glance(&self, table: &Table) -> Sampled<&[Row]> {
        let part = match (table.storage, indexed_growing_column(table)) {
            (Storage::View, _) => return Ok(&[]),
            (_, Some(column)) => newest_by(column, GLANCED_ROWS),
            (Storage::Plain, None) => last_pages(table, GLANCED_PAGES),
            (Storage::Partitioned | Storage::Sharded, None) => format!(" LIMIT {GLANCED_ROWS}"),
        };
        self.select_rows(table, &part, "true", GLANCED_ROWS, Vec::new())
    }

    /// Returns the rows in which each of the columns has one of its values.
    pub fn rows_with(
        &self,
        table: &Table,
        wanted: &[(&CatalogueColumn, BTreeSet<String>)],
    ) -> Sampled<&[Row]> {
        let mut conditions = Vec::new();
        let mut parameters = Vec::new();
        for (number, (column, values)) in (1..).zip(wanted) {
            let fitting = values.iter().filter(|value| column.can_hold(value));
            parameters.push(fitting.cloned().collect::<Vec<_>>());
            conditions.push(column.is_any_of_sql(&format!("${number}::text[]")));
        }
        if parameters.iter().any(Vec::is_empty) {
            return Ok(&[]);
        }
        let is_indexed = wanted.iter().any(|(column, _)| table.is_indexed(column));
        let part = if is_indexed {
            String::new()
        } else {
            scanned_part(table)
        };
        let condition = conditions.join(" AND ");
        self.select_rows(table, &part, &condition, MAX_MATCHING_ROWS, parameters)
    }

    /// Returns the rows in which any of the expressions gives one of the texts.
    pub fn search(
        &self,
        table: &Table,
        expressions: &[String],
        texts: Vec<String>,
    ) -> Sampled<&[Row]> {
        if texts.is_empty() || expressions.is_empty() {
            return Ok(&[]);
        }
        let conditions: Vec<String> = expressions
            .iter()
            .map(|sql| format!("({sql})::text = ANY ($1::text[])"))
            .collect();
        let (part, condition) = (scanned_part(table), conditions.join(" OR "));
        self.select_rows(table, &part, &condition, MAX_MATCHING_ROWS, vec![texts])
    }

    /// Returns a few of the newest rows that meet a condition on the row `t`.
    pub fn rows_where(&self, table: &Table, condition: &str, limit: usize) -> Sampled<&[Row]> {
        self.select_rows(table, &scanned_part(table), condition, limit, Vec::new())
    }

    fn select_rows(
        &self,
        table: &Table,
        part: &str,
        condition: &str,
        limit: usize,
        parameters: Vec<Vec<String>>,
    ) -> Sampled<&[Row]> {
        let order = table
            .created_column()
            .or(table.primary_key_column())
            .map_or_default(|column| format!(" ORDER BY {} DESC NULLS LAST", column.written));
        // The columns are listed because the user may not be allowed to read all.
        let (columns, from) = (table.column_list(), &table.written);
        let values: Vec<String> = table.columns.iter().map(bounded_value_sql).collect();
        let sql = format!(
            "SELECT pg_catalog.to_jsonb(unstuck_row) AS document FROM (SELECT {} FROM (\
             SELECT {columns} FROM (SELECT {columns} FROM {from}{part}) AS t WHERE {condition}{order} LIMIT {limit}\
             ) AS t) AS unstuck_row",
            values.join(", ")
        );
        self.rows_of(Query {
            table: from.clone(),
            sql,
            parameters,
        })
    }

    /// Computes an SQL expression over the row `t` for each of these rows, without reading the table again. NULL and
    /// the empty text are `None`, and so is every result if the database rejects the expression.
    pub fn evaluate(&self, table: &Table, rows: &[Row], sql: &str) -> Sampled<Vec<Option<String>>> {
        if let Some(column) = table.columns.iter().find(|column| column.written == sql) {
            return Ok(row::texts(rows, &column.name).collect());
        }
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let lower = sql.to_lowercase();
        let is_used = |column: &&CatalogueColumn| lower.contains(&column.written.to_lowercase());
        let used: Vec<&CatalogueColumn> = table.columns.iter().filter(is_used).collect();
        let definitions = used
            .iter()
            .map(|column| format!(", {} {}", column.written, column.type_name));
        let documents = rows.iter().map(|row| {
            let values = used
                .iter()
                .filter_map(|column| Some((column.name.clone(), row.get(&column.name)?.clone())));
            Value::Object(values.collect()).to_string()
        });
        let results = self.rows_of(Query {
            table: table.written.clone(),
            sql: format!(
                "SELECT pg_catalog.jsonb_build_object('value', ({sql})::text) AS document \
                 FROM pg_catalog.unnest($1::text[]) WITH ORDINALITY AS unstuck_rows (unstuck_row, unstuck_position), \
                 pg_catalog.jsonb_to_record(unstuck_row::jsonb) AS t (unstuck_none text{}) ORDER BY unstuck_position",
                definitions.collect::<String>()
            ),
            parameters: vec![documents.collect()],
        })?;
        let values = row::texts(results, "value").chain(std::iter::repeat(None));
        Ok(values.take(rows.len()).collect())
    }

    /// Returns for each row whether it meets an SQL condition.
    pub fn test(&self, table: &Table, rows: &[Row], condition: &str) -> Sampled<Vec<bool>> {
        let values = self.evaluate(table, rows, condition)?.into_iter();
        Ok(values
            .map(|value| value.as_deref() == Some("true"))
            .collect())
    }

    /// Counts the values of several columns in one scan, and returns a copy of the table whose columns have them.
    /// `response` is the column of a stored response, whose presence is counted too.
    pub fn count_values(
        &self,
        table: &Table,
        names: &[String],
        response: Option<&CatalogueColumn>,
    ) -> Sampled<Table> {
        let mut counted = table.clone();
        let mut columns: Vec<&mut CatalogueColumn> = counted.columns.iter_mut().collect();
        columns.retain(|column| names.contains(&column.name));
        let words: Vec<String> = columns
            .iter()
            .map(|column| format!("t.{}::text", column.written))
            .collect();
        if words.is_empty() {
            return Ok(counted);
        }
        let sql = format!(
            "SELECT pg_catalog.to_jsonb(c) AS document FROM (\
             SELECT v.position, v.word, count(*) AS total, \
             count(*) FILTER (WHERE s.answered) AS answered, count(*) FILTER (WHERE NOT s.answered) AS unanswered \
             FROM (SELECT ARRAY[{}] AS words, {} AS answered FROM {} t{}) AS s, \
             pg_catalog.unnest(s.words) WITH ORDINALITY AS v (word, position) \
             WHERE v.word IS NOT NULL GROUP BY v.position, v.word ORDER BY count(*) DESC, v.word LIMIT 2000) AS c",
            words.join(", "),
            response.map_or("NULL::boolean".to_owned(), |column| format!(
                "{} IS NOT NULL",
                column.written
            )),
            table.written,
            scanned_part(table),
        );
        let rows = self.rows_of(Query {
            table: table.written.clone(),
            sql,
            parameters: Vec::new(),
        })?;
        let values: Vec<CountedValue> = rows.iter().filter_map(row::parse).collect();
        for (position, column) in (1..).zip(columns) {
            let own = values.iter().filter(|value| value.position == position);
            column.seen = observed_values(&own.collect::<Vec<_>>());
        }
        Ok(counted)
    }

    /// Compares the newest of these timestamps without a zone with the server's clock and zone.
    pub fn zone_offsets(
        &self,
        table: &Table,
        column: &CatalogueColumn,
    ) -> Sampled<Option<TableTimeZoneOffsets>> {
        let times = row::texts(self.newest_rows(table)?, &column.name).flatten();
        let rows = "(SELECT u.at::timestamp AS at FROM pg_catalog.unnest($1::text[]) AS u (at))";
        let results = self.rows_of(Query {
            table: table.written.clone(),
            sql: utc_table_time_zone_offsets_sql(&table.written, rows),
            parameters: vec![times.collect()],
        })?;
        Ok(results.first().and_then(row::parse))
    }
}

fn bounded_value_sql(column: &CatalogueColumn) -> String {
    let name = &column.written;
    let may_be_long = matches!(
        column.kind(),
        ColumnTypeKind::Text | ColumnTypeKind::Json | ColumnTypeKind::Bytes | ColumnTypeKind::Other
    );
    if !may_be_long {
        return name.clone();
    }
    format!(
        "CASE WHEN pg_catalog.pg_column_size({name}) <= {MAX_VALUE_BYTES} THEN {name} END AS {name}"
    )
}

/// Returns the clause that limits a scan of a large table to its newest rows. It is empty for other tables.
fn scanned_part(table: &Table) -> String {
    if table.rows < MAX_SCANNED_ROWS {
        return String::new();
    }
    match indexed_growing_column(table) {
        Some(column) => newest_by(column, PART_ROWS),
        None if table.storage == Storage::Plain => last_pages(table, PART_PAGES),
        None => format!(" LIMIT {PART_ROWS}"),
    }
}

fn newest_by(column: &CatalogueColumn, rows: usize) -> String {
    let name = &column.written;
    format!(" WHERE {name} IS NOT NULL ORDER BY {name} DESC LIMIT {rows}")
}

fn last_pages(table: &Table, pages: usize) -> String {
    format!(
        " WHERE ctid >= (SELECT format('(%s,0)', greatest(pg_catalog.pg_relation_size({}::regclass) \
         / pg_catalog.current_setting('block_size')::bigint - {pages}, 0))::tid)",
        super::catalogue::quote_sql_literal(&table.written)
    )
}

/// Returns a column in whose order an index has the rows from the oldest to the newest.
fn indexed_growing_column(table: &Table) -> Option<&CatalogueColumn> {
    let serial = table
        .primary_key_column()
        .filter(|key| key.kind() == ColumnTypeKind::Whole);
    let mut columns = table.created_column().into_iter().chain(serial);
    columns.find(|column| table.is_indexed(column))
}

fn observed_values(values: &[&CountedValue]) -> Vec<ObservedValue> {
    if values.len() > MAX_STATUS_VALUES {
        return Vec::new();
    }

    values
        .iter()
        .map(|value| ObservedValue {
            word: value.word.clone(),
            rows: value.total,
            responses: match (value.answered, value.unanswered) {
                (1.., 0) => StoredResponsePresence::Always,
                (0, 1..) => StoredResponsePresence::Never,
                _ => StoredResponsePresence::Unclear,
            },
        })
        .collect()
}
