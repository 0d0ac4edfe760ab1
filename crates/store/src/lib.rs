//! PostgreSQL access: polls, reads, guarded calls and the install script.
//!
//! Text from a file reaches a server only as a [`Checked`], and only through `vouched`,
//! `batched` and `scripted` below, which are the only places that tell sqlx to trust it. Every
//! other statement is a literal.

use std::sync::Arc;

use mapping::statement::Checked;
use sqlx::{AssertSqlSafe, SqlSafeStr, SqlStr};
use tokio::time::Instant;

mod act;
mod approvals;
pub mod attribution;
pub mod background;
mod batch;
mod case;
pub mod chain;
mod citus;
mod connect;
pub mod contradictions;
mod error;
mod history;
mod indexes;
pub mod install;
pub mod installed;
mod introspection;
mod key_stores;
mod known;
mod live;
mod names;
mod operator_role;
pub mod options;
mod poll;
pub mod postgres;
pub mod reading;
pub mod record_checks;
mod record_facts;
mod rewinding;
pub mod rows;
mod search;
mod service_history;
mod set_aside;
pub mod settlement;
pub mod version;

pub use case::MOST_CASE_ROWS;
pub use history::MOST_ACTIONS;
pub use poll::MOST_REPLICA_LAG;
pub use record_facts::{MOST_LOOK_UPS, MOST_TIMELINE_EVENTS};

/// The text of a checked statement, for the server.
fn vouched(checked: &Checked) -> SqlStr {
    trusted(checked.shared_sql())
}

/// A checked install script, whole. Never on a console connection.
fn scripted(script: &install::Script) -> SqlStr {
    trusted(script.text().into())
}

/// Checked statements that were joined into one message.
fn batched(batch: &batch::Batch) -> SqlStr {
    trusted(batch.text().into())
}

/// Only the three functions above call this, and each takes text that passed the gate.
#[expect(clippy::disallowed_methods, reason = "the text has passed the gate")]
fn trusted(text: Arc<str>) -> SqlStr {
    AssertSqlSafe(text).into_sql_str()
}

/// The crate's clock, which timeouts need.
fn clock() -> Instant {
    Instant::now()
}

/// Locks state that tasks share, for a short access. A mutex that was poisoned by another task's
/// panic is still used.
fn locked<T>(shared: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    shared
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
