//! PostgreSQL access: polls, reads, guarded calls and the install script.
//!
//! Text from a file reaches a server only as a [`Checked`], and only through `trusted_statement_sql`,
//! `mark_batch_sql_as_safe` and `install_script_as_sqlx_sql` below, which are the only places that
//! tell sqlx to trust it. Every other statement is a literal.
//!
//! A change to a table of schema `unstuck` needs a file in `queries/install/migrations`, and a new number in
//! `connect/version.rs`.
//!
//! Each module uses only those that are listed above it, which a test checks.

use std::sync::Arc;

use mapping::statement::Checked;
use sqlx::{AssertSqlSafe, SqlSafeStr, SqlStr};
use tokio::time::Instant;

// Values
pub mod options;
pub mod rows;

// Statements on one connection
pub mod sql;

// What is read on connecting, and in each poll
mod connect;
mod poll;

// The store, which owns the connections
pub mod postgres;

// Writing
mod act;
pub mod schema;

// What else the store can be asked
pub mod audit;
pub mod comparing;
pub mod inspect;
pub mod operations;
pub mod watch;

pub use act::shared::MAX_SHARED_RESUMES;
pub use audit::history::MAX_ACTIONS_PER_REPORT;
pub use operations::case::MAX_CASE_ROWS_PER_SOURCE;
pub use operations::record_history::{MAX_LOOKUPS_PER_RECORD, MAX_TIMELINE_EVENTS, RecordUse};
pub use poll::MAX_REPLICA_LAG;
pub use sql::reading::in_one_message;

/// Returns the text of a checked statement as SQL that sqlx will send.
fn trusted_statement_sql(checked: &Checked) -> SqlStr {
    mark_sql_as_safe(checked.shared_sql())
}

/// Converts a complete, validated install script into SQL that sqlx accepts. The script is never run on one of the
/// console's connections.
fn install_script_as_sqlx_sql(script: &schema::install::SchemaInstallScript) -> SqlStr {
    mark_sql_as_safe(script.text().into())
}

/// Returns a batch of checked statements as SQL that sqlx will send.
fn mark_batch_sql_as_safe(batch: &sql::batch::StatementBatch) -> SqlStr {
    mark_sql_as_safe(batch.text().into())
}

/// Tells sqlx that a text is safe SQL. Only the functions for a statement, an install script and a batch call this, and
/// each passes text that has been checked.
#[expect(clippy::disallowed_methods, reason = "the text has passed the gate")]
fn mark_sql_as_safe(text: Arc<str>) -> SqlStr {
    AssertSqlSafe(text).into_sql_str()
}

/// Returns the current monotonic time, which this crate's timeouts use.
fn monotonic_now() -> Instant {
    Instant::now()
}

/// Locks state that tasks share, for a short access. A mutex that was poisoned by another task's
/// panic is still used.
fn lock_ignoring_poison<T>(shared: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    shared
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
