//! The size of a table on Citus. The coordinator keeps an empty table of the same name, whose statistics say nothing.

use super::catalogue::Table;
use monitor::store_error::StoreError;
use store::install::IS_CITUS_SQL;
use store::reading::{ReadOnlyConnection, SqlParameter, expect_single_row};

const SHARD_ROW_COUNT_SQL: &str = include_str!("shards.sql");

/// Marks each distributed table, and replaces its estimate with the sum over its shards.
pub(super) async fn sum_shard_row_estimates(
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
        table.is_sharded = !counted.is_empty();
        if let Some(rows) = counted.first().and_then(|rows| rows.parse().ok()) {
            table.rows = rows;
        }
    }
    Ok(())
}
