//! The messages that update the model.

use serde::{Deserialize, Serialize};

use super::effect::{DialogRunNumber, SearchSequenceNumber};
use crate::keys::key::Chord;
use guard::log::{LogEntry, Outcome};
use guard::record_facts::RecordWithHistory;
use guard::saved_plan::{ApprovalReview, PlanStepReport, Progress, SavedPlan};
use guard::server::DatabaseServerInfo;
pub use monitor::snapshot::SnapshotPollResult;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::time::Instant;
use triage::candidates::PaymentSearchMatch;
use triage::case::Case;
use triage::inquiry::TicketProviderLookups;
use triage::others::AffectedPurchase;
use triage::verdict::Cause;

/// The result of reading a record in full. It is `None` if the record does not exist.
pub type RecordReadResult = Result<Option<Box<RecordWithHistory>>, StoreError>;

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
    /// The frame for the current model was written to the terminal.
    Drawn,
    /// A timer fired because a redraw is due; see `Model::next_redraw_time`.
    Wake,
    /// The console connected to the database.
    Connected(Box<DatabaseServerInfo>),
    /// A poll finished. It is ignored if a newer one has already arrived.
    Polled(SnapshotPollResult),
    /// A record was read in full.
    RecordFacts(RecordId, RecordReadResult),
    /// The result of a search for an id.
    Found(String, Result<Vec<PaymentSearchMatch>, StoreError>),
    Guard(DialogRunNumber, PlanDialogResponse),
    /// A response for the ticket screen.
    Ticket(SupportScreenResponse),
    /// A notice to show, such as a finished copy or a failed task.
    Notice(String),
    /// A refund sheet or an incident report has been written, or has failed. The text says which.
    Exported(String),
    /// The process was asked to end (SIGTERM, SIGHUP).
    Terminate,
}

/// A response for the plan dialog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlanDialogResponse {
    /// The record, reread to build a plan.
    Prepared(RecordReadResult),
    /// The record, re-read right before arming.
    Checked(RecordReadResult),
    /// The result of an action or an approval.
    Acted(Box<ActionResult>),
    /// The result of an intent whose outcome was not known.
    ReadBack(Result<Option<Box<LogEntry>>, StoreError>),
    Group(BulkTaskResponse),
}

/// A response for the dialog of a group of payments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BulkTaskResponse {
    /// A batch has ended. Planning has no results for its batches.
    Batch(Progress, Vec<PlanStepReport>),
    /// This many payments of the current batch have been sent to the database.
    Sent(usize),
    /// A batch of look-ups without a plan has ended.
    LookedUp(Progress, Vec<PaymentLookUpResult>),
    /// The plan, and a sentence for each payment that could not be read or looked up.
    Planned(Box<SavedPlan>, Vec<String>),
    Requests(ApprovalReview),
    /// Every step has its result, or the run was stopped.
    Ended,
    /// The task ended early, for this reason.
    Failed(String),
}

/// A response for the ticket screen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupportScreenResponse {
    /// The records that match a search.
    Found(
        SearchSequenceNumber,
        Result<Vec<PaymentSearchMatch>, StoreError>,
    ),
    /// The case of a record's order, or `None` if nothing is known about it.
    Case(RecordId, Result<Option<Box<Case>>, StoreError>),
    /// The provider's responses about a record's order.
    LookedUp(RecordId, Result<TicketProviderLookups, StoreError>),
    /// The payments of a record's customer.
    Customer(RecordId, Result<Vec<PaymentSearchMatch>, StoreError>),
    /// Other cases with the same cause since a given time.
    Others(Cause, Instant, Result<Vec<AffectedPurchase>, StoreError>),
}

/// The result of an action, with the record as it was afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionResult {
    /// The outcome that the database reported.
    pub outcome: Outcome,
    /// The provider's response, after a look-up. Without an id, it is kept in memory for this
    /// session.
    pub evidence: Option<Evidence>,
    /// The record, reread after the action.
    pub after: Result<Option<RecordWithHistory>, StoreError>,
}

/// The result of looking up one payment of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentLookUpResult {
    pub id: RecordId,
    /// The record and the provider's response, or the reason why the look-up failed. A response
    /// without an id was not stored.
    pub result: Result<(RecordWithHistory, Evidence), String>,
}
