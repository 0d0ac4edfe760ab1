//! Reads the audit log page by page, each in its own read-only transaction. The log is append-only,
//! so pages read at different times are consistent.

use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use guard::chain::AuditChainRow;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::LogId;
use payments::time::Instant;

/// The maximum number of audit log rows in one page. A page of long rows has fewer.
const AUDIT_LOG_PAGE_ROWS: i64 = 500;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditChainPage {
    /// The audit log rows of this page, in the order of their ids.
    pub rows: Vec<AuditChainRow>,
    /// The database's time when the page was read.
    pub at: Instant,
    /// The id after which the next page starts, or `None` if there were no more rows.
    pub next: Option<LogId>,
}

impl PgStore {
    /// The page of the log after `after`; `None` begins before any number there can be.
    ///
    /// # Errors
    /// No connection, no schema `unstuck`, or an answer that does not fit the contract.
    pub async fn read_audit_log_page(
        &self,
        after: Option<LogId>,
    ) -> Result<AuditChainPage, StoreError> {
        let given = [
            SqlParameter::Int(after.map_or(i64::MIN, |id| id.0)),
            SqlParameter::Int(AUDIT_LOG_PAGE_ROWS),
        ];
        let (rows, at) = self
            .run_interactive_query::<AuditChainRow>(NamedQuery::Chain, &given)
            .await?;
        Ok(AuditChainPage {
            next: rows.last().map(|row| row.id),
            rows,
            at,
        })
    }
}
