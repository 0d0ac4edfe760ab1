//! Reads the catalogue: every name first, then everything about the tables that may matter.

use std::collections::HashSet;

use super::Sample;
use super::catalogue::{Storage, Table};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::{
    meanings_of_first_comment_words, name_meanings, score_name_by_word_meanings,
};
use monitor::store_error::StoreError;
use store::rows;
use store::rows::{Field, ResultRowReader};
use store::schema::install::IS_CITUS_SQL;
use store::sql::reading::{ReadOnlyConnection, SqlParameter, expect_single_row};

/// The query for every table's name and columns. It is fast even with 10,000 tables.
const TABLE_NAMES_SQL: &str = include_str!("names.sql");

/// The query for the types, defaults, checks, keys, indexes and comments of selected tables.
const TABLE_DETAILS_SQL: &str = include_str!("tables.sql");

const SHARD_ROW_COUNT_SQL: &str = include_str!("shards.sql");

/// The maximum number of tables that are read in detail.
pub const MAX_DETAILED_TABLES: usize = 150;

/// The maximum length of a chain of foreign keys that is followed from the selected tables. Two hops reach the order,
/// and then its event or customer.
const MAX_FOREIGN_KEY_HOPS: usize = 2;

/// The score of each word in a name, by how relevant it is to payments. The scores only decide which tables are read in
/// detail.
const NAME_RELEVANCE_SCORES: &[(S, i32)] = &[
    (S::Payment, 6),
    (S::Idempotency, 8),
    (S::Outbox, 8),
    (S::Movement, 4),
    (S::Provider, 3),
    (S::ProviderId, 3),
    (S::ProviderRef, 3),
    (S::Currency, 3),
    (S::Amount, 2),
    (S::Fingerprint, 2),
    (S::RequestId, 2),
    (S::Inbox, 2),
    (S::Status, 1),
    (S::Response, 1),
    (S::Order, 1),
];

struct TableSummary {
    database: String,
    login: String,
    id: i64,
    name: String,
    written: String,
    comment: Option<String>,
    columns: Vec<String>,
}

rows! { TableSummary { database, login, id, name, written, comment, columns } }

impl Field for Table {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError> {
        reader.read_json_column(column)
    }
}

impl TableSummary {
    fn relevance_score(&self) -> i32 {
        let mut reported = name_meanings(&self.name);
        reported.extend(
            self.comment
                .as_deref()
                .map(meanings_of_first_comment_words)
                .unwrap_or_default(),
        );
        let columns: Vec<_> = self
            .columns
            .iter()
            .flat_map(|column| name_meanings(column))
            .collect();
        score_name_by_word_meanings(NAME_RELEVANCE_SCORES, &reported)
            .saturating_mul(2)
            .saturating_add(score_name_by_word_meanings(NAME_RELEVANCE_SCORES, &columns))
    }
}

/// Reads the tables that may hold payments, idempotency keys or outbox events, and counts all tables.
pub(crate) async fn read_catalogue(reading: &mut ReadOnlyConnection) -> Result<Sample, StoreError> {
    let mut outlines: Vec<TableSummary> = reading.query_catalogue(TABLE_NAMES_SQL, &[]).await?;
    let database = outlines
        .first()
        .map(|outline| outline.database.clone())
        .unwrap_or_default();
    outlines.sort_by_cached_key(|outline| std::cmp::Reverse(outline.relevance_score()));
    let ids = outlines
        .iter()
        .take(MAX_DETAILED_TABLES)
        .map(|outline| outline.id.to_string())
        .collect();
    let mut tables: Vec<Table> = reading
        .query_catalogue(TABLE_DETAILS_SQL, &[SqlParameter::Texts(ids)])
        .await?;
    for _ in 0..MAX_FOREIGN_KEY_HOPS {
        let missing = unread_foreign_key_target_ids(&tables, &outlines);
        if !missing.is_empty() {
            tables.extend(
                reading
                    .query_catalogue::<Table>(TABLE_DETAILS_SQL, &[SqlParameter::Texts(missing)])
                    .await?,
            );
        }
    }
    sum_shard_row_estimates(&mut tables, reading).await?;
    Ok(Sample {
        database,
        user: outlines
            .first()
            .map(|outline| outline.login.clone())
            .unwrap_or_default(),
        now: reading.now,
        table_count: outlines.len(),
        tables,
        ..Sample::default()
    })
}

/// Marks each table that Citus distributes, and sums the estimates of its shards. The coordinator keeps an empty table
/// of the same name, whose statistics say nothing.
async fn sum_shard_row_estimates(
    tables: &mut [Table],
    reading: &mut ReadOnlyConnection,
) -> Result<(), StoreError> {
    let is_citus: bool = expect_single_row(reading.query_catalogue(IS_CITUS_SQL, &[]).await?)?;
    if !is_citus {
        return Ok(());
    }
    for table in tables {
        let given = [SqlParameter::Text(table.written.clone())];
        let counted: Vec<String> = reading.query_catalogue(SHARD_ROW_COUNT_SQL, &given).await?;
        if let Some(rows) = counted.first() {
            table.storage = Storage::Sharded;
            table.rows = rows.parse().unwrap_or(table.rows);
        }
    }
    Ok(())
}

/// Returns the ids of the tables that these tables' foreign keys refer to and that have not been read yet.
fn unread_foreign_key_target_ids(tables: &[Table], outlines: &[TableSummary]) -> Vec<String> {
    let links = tables.iter().flat_map(|table| &table.links);
    let mut wanted: HashSet<&str> = links.map(|link| link.written.as_str()).collect();
    for table in tables {
        wanted.remove(table.written.as_str());
    }
    outlines
        .iter()
        .filter(|outline| wanted.contains(outline.written.as_str()))
        .take(MAX_DETAILED_TABLES)
        .map(|outline| outline.id.to_string())
        .collect()
}
