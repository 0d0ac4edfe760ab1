//! Why the database could not be asked.

use serde::{Deserialize, Serialize};

/// Why the database could not be asked. Raw database text goes to the log, the screen gets these.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum StoreError {
    /// No connection, or it was lost.
    #[error("the database does not answer: {why}")]
    Unreachable {
        /// What happened, without secrets.
        why: String,
    },
    #[error("the role may not read this: {what}")]
    Denied { what: String },
    /// A deadline passed: ours, or the server's statement or lock time-out.
    #[error("no answer within the time limit ({what})")]
    TimedOut {
        /// What took too long.
        what: String,
    },
    /// The database's answer is not what the contract says.
    #[error("{file}: column {column} is {found}, the contract says {expected}")]
    Contract {
        file: String,
        column: String,
        expected: String,
        found: String,
    },
    /// A team's own rule does not fit the database.
    #[error("{file}:{line}: {message}")]
    WrongRule {
        file: String,
        line: usize,
        message: String,
    },
    /// The profile cannot answer this question.
    #[error("{why}")]
    CannotAnswer {
        /// What the profile says about it.
        why: String,
    },
    /// Anything else, by its SQLSTATE.
    #[error("the database refused: {meaning} (SQLSTATE {sqlstate})")]
    Database { sqlstate: String, meaning: String },
}
