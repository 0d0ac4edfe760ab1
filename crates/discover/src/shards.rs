//! The size of a table on Citus. The coordinator keeps an empty table of the same name, whose statistics say nothing.

use super::catalogue::Table;
use monitor::store_error::StoreError;
use store::install::CITUS;
use store::reading::{Given, Reading, only};

const SHARD_ROWS: &str = include_str!("shards.sql");

/// Replaces the estimate of each distributed table with the sum over its shards.
pub(super) async fn count_rows(
    tables: &mut [Table],
    reading: &mut Reading,
) -> Result<(), StoreError> {
    let is_citus: bool = only(reading.own(CITUS, &[]).await?)?;
    if !is_citus {
        return Ok(());
    }
    for table in tables {
        let given = [Given::Text(table.written.clone())];
        let counted: Vec<String> = reading.own(SHARD_ROWS, &given).await?;
        if let Some(rows) = counted.first().and_then(|rows| rows.parse().ok()) {
            table.rows = rows;
        }
    }
    Ok(())
}
