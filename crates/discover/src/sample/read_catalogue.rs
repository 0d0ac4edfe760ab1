//! Reads the catalogue: every name first, then everything about the tables that may matter.

use std::collections::HashSet;
use vocabulary::{self as names, Names, Topic};

use super::Sample;
use super::catalogue::{Storage, Table};
use monitor::store_error::StoreError;
use store::rows;
use store::rows::{Field, ResultRowReader};
use store::schema::install::IS_CITUS_SQL;
use store::sql::reading::{ReadOnlyConnection, SqlParameter, expect_single_row};

/// The query for every table's name and columns. It is fast even with 10,000 tables.
const TABLE_NAMES_SQL: &str = include_str!("names.sql");

/// The query for the types, defaults, checks, keys and indexes of selected tables.
const TABLE_DETAILS_SQL: &str = include_str!("tables.sql");

const SHARD_ROW_COUNT_SQL: &str = include_str!("shards.sql");

/// The maximum number of tables that are read in detail.
pub const MAX_DETAILED_TABLES: usize = 150;

/// The maximum length of a chain of foreign keys that is followed from the selected tables. Two hops reach the order,
/// and then its event or customer.
const MAX_FOREIGN_KEY_HOPS: usize = 2;

/// In a database with more tables than that, those with the most of these columns are read.
const TELLING_COLUMNS: [Names; 7] = [
    names::AMOUNT,
    names::CURRENCY,
    names::PROVIDER_REF,
    names::ORDER_ID,
    names::KEY,
    names::FINGERPRINT,
    names::RESPONSE_BODY,
];

struct TableSummary {
    database: String,
    login: String,
    id: i64,
    name: String,
    written: String,
    columns: Vec<String>,
}

rows! { TableSummary { database, login, id, name, written, columns } }

impl Field for Table {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError> {
        reader.read_json_column(column)
    }
}

impl TableSummary {
    fn relevance(&self) -> (bool, usize) {
        let is_named = names::mentions(&self.name, &[Topic::Payment, Topic::Key])
            || names::ORDERS.has_table(&self.name)
            || names::OUTBOX.has_table(&self.name);
        let has = |names: &&Names| self.columns.iter().any(|column| names.has(column));
        let telling = TELLING_COLUMNS.iter().filter(has).count();
        (is_named || telling > 1, telling)
    }
}

/// Reads the tables that may hold payments, idempotency keys or outbox events, and counts all tables.
pub(crate) async fn read_catalogue(reading: &mut ReadOnlyConnection) -> Result<Sample, StoreError> {
    let mut outlines: Vec<TableSummary> = reading.query_catalogue(TABLE_NAMES_SQL, &[]).await?;
    let database = outlines
        .first()
        .map_or_default(|outline| outline.database.clone());
    outlines.sort_by_cached_key(|outline| std::cmp::Reverse(outline.relevance()));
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
            .map_or_default(|outline| outline.login.clone()),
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
