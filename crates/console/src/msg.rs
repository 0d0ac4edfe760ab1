//! What can happen to the model.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

use super::effect::{Question, Run};
use crate::keys::key::Chord;
use guard::log::{LogEntry, Outcome};
use guard::record_facts::RecordFacts;
use guard::snapshot::{ServerFacts, Snapshot};
use guard::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::time::Instant;
use triage::candidates::Candidate;
use triage::case::Case;
use triage::others::Other;
use triage::verdict::Cause;

/// A record that was read whole; `None` when there is none.
pub type Read = Result<Option<Box<RecordFacts>>, StoreError>;

#[derive(Debug)]
pub enum Msg {
    /// A key was pressed.
    Key(Chord),
    /// Text was pasted in one piece.
    Paste(String),
    /// The window got focus.
    Focus,
    /// The process was stopped (ctrl-z) and continued.
    Resumed,
    /// The terminal has this many columns and rows.
    Resized(u16, u16),
    /// The frame for the model as it is was written to the terminal.
    Drawn,
    /// Time passed; see `Model::next_wake`.
    Wake,
    /// The console connected and knows where it is.
    Connected(Box<ServerFacts>),
    /// A poll came back. An older generation than the last one taken is ignored.
    Polled(Polled),
    /// A record was read whole; `None` when there is none.
    RecordFacts(RecordId, Read),
    /// What was found for an id.
    Found(String, Result<Vec<Candidate>, StoreError>),
    Guard(Run, GuardMsg),
    /// An answer for the ticket screen.
    Ticket(TicketMsg),
    /// The shell has something to say: a copy done, a task that died.
    Said(String),
    /// The process was asked to end (SIGTERM, SIGHUP).
    Terminate,
}

/// The result of one poll.
#[derive(Debug, Clone)]
pub struct Polled {
    /// Which poll: grows by one per poll.
    pub generation: u64,
    pub result: Result<Arc<Snapshot>, StoreError>,
    /// After a failure: when the next try is due.
    pub next_try: Option<Instant>,
}

/// An answer to the guard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GuardMsg {
    /// The record, re-read to draw up a plan.
    Prepared(Read),
    /// The record, re-read right before arming.
    Checked(Read),
    /// The result of an action or an approval.
    Acted(Box<Acted>),
    /// The result of an intent whose outcome was not known.
    ReadBack(Result<Option<Box<LogEntry>>, StoreError>),
}

/// An answer for the ticket screen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TicketMsg {
    /// Records that the text of a question may be about.
    Found(Question, Result<Vec<Candidate>, StoreError>),
    /// What is known about the order of a record; `None` when there is nothing.
    Case(RecordId, Result<Option<Box<Case>>, StoreError>),
    /// Others to whom the same happened, since a time.
    Others(Cause, Instant, Result<Vec<Other>, StoreError>),
}

/// The result of an action, and the record read back after it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acted {
    /// What the database said.
    pub outcome: Outcome,
    /// What the provider said, after a look-up. Kept for the session when it has no id.
    pub evidence: Option<Evidence>,
    /// The record, read back.
    pub after: Result<Option<RecordFacts>, StoreError>,
}
