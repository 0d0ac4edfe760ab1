//! Reads the audit log page by page, each in its own read-only transaction. The log is append-only,
//! so pages read at different times are consistent.

use super::postgres::PgStore;
use super::reading::Given;
use guard::chain::ChainRow;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::LogId;
use payments::time::Instant;

/// Rows of one page, at most: a page of long rows has fewer.
const PAGE: i64 = 500;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainPage {
    /// The rows, in the order of their numbers.
    pub rows: Vec<ChainRow>,
    /// The database's clock at the reading.
    pub at: Instant,
    /// Where the next page goes on; `None` when there was nothing more.
    pub next: Option<LogId>,
}

impl PgStore {
    /// The page of the log after `after`; `None` begins before any number there can be.
    ///
    /// # Errors
    /// No connection, no schema `unstuck`, or an answer that does not fit the contract.
    pub async fn chain(&self, after: Option<LogId>) -> Result<ChainPage, StoreError> {
        let given = [
            Given::Int(after.map_or(i64::MIN, |id| id.0)),
            Given::Int(PAGE),
        ];
        let (rows, at) = self.ask::<ChainRow>(NamedQuery::Chain, &given).await?;
        Ok(ChainPage {
            next: rows.last().map(|row| row.id),
            rows,
            at,
        })
    }
}
