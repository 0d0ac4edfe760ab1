//! The audit log as it is read: who did or tried what, and what was refused.

use serde::{Deserialize, Serialize};

use payments::ids::{LogId, Operator, RecordId};
use payments::time::Instant;

/// One row of the append-only log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// The row's sequence number in the audit log's hash chain.
    pub id: LogId,
    /// The time of the audit log entry, by the database's clock.
    pub at: Instant,
    /// The type of the audit log row: `intent`, `outcome` or `event`.
    pub entry: String,
    pub action: String,
    pub target: Option<RecordId>,
    /// The operator's name, as the console reported it.
    pub operator: Option<Operator>,
    /// The database user whose session wrote the audit log row.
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
    /// The action was carried out, in the same transaction that wrote its audit log row.
    Done {
        log: Option<LogId>,
        /// The database function's description of what it did.
        detail: Option<String>,
    },
    /// The database refused, and nothing changed.
    Refused {
        /// The reason why the database refused the action, and what the operator should do instead.
        why: String,
    },
    /// Another worker changed the record first, or held a lock on it. The action changed nothing.
    Conflict {
        /// A description of the conflicting state that was found in place of the expected one.
        why: String,
    },
    /// The connection was lost after sending, so the change may or may not have been made. It has
    /// to be verified before it is repeated.
    Unknown {
        why: String,
        /// The id of the audit log row that recorded the intent to act. The outcome that is logged for that row shows
        /// whether the change was made.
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
