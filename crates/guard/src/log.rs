//! The audit log as it is read: who did or tried what, and what was refused.

use serde::{Deserialize, Serialize};

use payments::ids::{LogId, Operator, RecordId};
use payments::time::Instant;

/// One row of the append-only log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// Its number in the chain.
    pub id: LogId,
    /// The time by the database's clock.
    pub at: Instant,
    /// `intent`, `outcome` or `event`.
    pub entry: String,
    pub action: String,
    pub target: Option<RecordId>,
    /// The operator's name, as the console reported it.
    pub operator: Option<Operator>,
    /// The database user.
    pub session_user: String,
    pub environment: String,
    pub plan_hash: Option<String>,
    pub reason: Option<String>,
    pub ticket: Option<String>,
    pub result: Option<String>,
    pub detail: Option<String>,
    pub intent: Option<LogId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "outcome")]
pub enum Outcome {
    /// Done, in one transaction with its log row.
    Done {
        log: Option<LogId>,
        /// The database function's description of what it did.
        detail: Option<String>,
    },
    /// The database refused, and nothing changed.
    Refused {
        /// The reason, and what to do instead.
        why: String,
    },
    /// Another worker was first, or held a lock. Nothing changed.
    Conflict {
        /// The state that was found instead.
        why: String,
    },
    /// The connection was lost after sending, so the change may or may not have been made. It has
    /// to be verified before it is repeated.
    Unknown {
        why: String,
        /// The intent whose outcome shows the result.
        intent: Option<LogId>,
    },
}

impl Outcome {
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Done { .. } => "DONE",
            Self::Refused { .. } => "REFUSED",
            Self::Conflict { .. } => "CONFLICT",
            Self::Unknown { .. } => "UNKNOWN",
        }
    }
}

/// An operator's attempt at an action that unstuck does not offer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedActionEvent {
    pub operator: Operator,
    pub environment: String,
    pub what: String,
    pub target: Option<RecordId>,
}
