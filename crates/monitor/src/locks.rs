//! The database sessions that keep the service or a resume from writing.
//!
//! The holder of a row lock cannot be seen on a standby, on Citus, or if the table is mapped through a view or a SELECT.
//! Nor can it be seen if several transactions share the lock, or if it was taken in a savepoint that has been released.

use std::fmt;

use serde::{Deserialize, Serialize};

use payments::ids::RecordId;
use payments::time::{Instant, age, format_duration_for_prose};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Session {
    /// A prepared transaction has no process.
    pub pid: Option<i32>,
    pub login: Option<String>,
    pub application: Option<String>,
    /// The start of its transaction. For another role's session, only members of `pg_read_all_stats` see it.
    pub since: Option<Instant>,
}

impl Session {
    /// Returns a clause to append, which is empty if the age is hidden.
    pub fn age_clause(&self, now: Instant) -> String {
        let Some(since) = self.since else {
            return String::new();
        };
        format!(
            ", in a transaction for {}",
            format_duration_for_prose(age(since, now))
        )
    }
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.pid {
            Some(pid) => write!(f, "process {pid}")?,
            None => f.write_str("a prepared transaction")?,
        }
        if let Some(login) = &self.login {
            write!(f, " of {login}")?;
        }
        if let Some(application) = &self.application {
            write!(f, " ({application})")?;
        }
        Ok(())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableLock {
    pub table: String,
    pub holder: Session,
    /// The process that waits for the holder, and behind which all others queue. It is usually a migration.
    pub waiter: Option<i32>,
}

impl TableLock {
    /// Returns the clauses about the holder's age and the waiter, as far as they are known.
    pub fn details(&self, now: Instant) -> String {
        let age = self.holder.age_clause(now);
        match self.waiter {
            Some(waiter) => format!("{age}; process {waiter} waits for it and keeps others out"),
            None => age,
        }
    }
}

/// A lock on the record, the payment or the order of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowLock {
    pub id: RecordId,
    pub holder: Session,
}

/// The locks that were found. Some cannot be seen, so this never proves that there is none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locks {
    pub table: Option<TableLock>,
    pub rows: Vec<RowLock>,
}

impl Locks {
    pub fn is_empty(&self) -> bool {
        self.table.is_none() && self.rows.is_empty()
    }
}
