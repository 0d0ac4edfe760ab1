//! The errors of reading from or writing to the database.

use serde::{Deserialize, Serialize};

/// A database error in a form that screens can show. The server's own text goes to the log file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum StoreError {
    /// The connection could not be opened, or was lost.
    #[error("no connection to the database: {why}")]
    Unreachable {
        /// The cause, without any password or other secret.
        why: String,
    },
    #[error("the database user may not read this: {what}")]
    Denied { what: String },
    /// A query exceeded the client's timeout, or the server's statement or lock timeout.
    #[error("the database timed out ({what})")]
    TimedOut {
        /// The query or step that took too long.
        what: String,
    },
    /// A query returned a column of an unexpected type.
    #[error("{file}: column {column} is {found}, but {expected} is expected")]
    Contract {
        file: String,
        column: String,
        expected: String,
        found: String,
    },
    /// The SQL of a user-defined rule is not valid for this database.
    #[error("{file}:{line}: {message}")]
    WrongRule {
        file: String,
        line: usize,
        message: String,
    },
    /// The query cannot run, because the tables or columns that it needs are not mapped.
    #[error("{why}")]
    CannotAnswer {
        /// A message that gives the reason and explains how to enable the query.
        why: String,
    },
    /// Any other error of the server, identified by its SQLSTATE.
    #[error("the database reported an error: {meaning} (SQLSTATE {sqlstate})")]
    Database { sqlstate: String, meaning: String },
}

impl StoreError {
    /// Whether the values of a single row can be the cause, so that a query without that row may succeed.
    pub fn may_concern_one_row(&self) -> bool {
        // Cardinality violations, data exceptions, and errors that a function of the team raises.
        const SQLSTATE_CLASSES: [&str; 3] = ["21", "22", "P0"];
        match self {
            Self::Contract { .. } => true,
            Self::Database { sqlstate, .. } => SQLSTATE_CLASSES
                .iter()
                .any(|class| sqlstate.starts_with(class)),
            Self::Unreachable { .. }
            | Self::Denied { .. }
            | Self::TimedOut { .. }
            | Self::WrongRule { .. }
            | Self::CannotAnswer { .. } => false,
        }
    }
}
