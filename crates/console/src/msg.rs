//! The messages that update the model.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::effect::{DialogRunNumber, ExportFile, RefundPurpose, SearchSequenceNumber};
use crate::ui::regions::Target;
use controls::key::Chord;
use controls::keymap::Motion;
use guard::log::{LogEntry, Outcome};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{ApprovalReview, BulkTaskProgress, DraftPlan, PlanStepReport};
use guard::server::DatabaseServerInfo;
pub use monitor::snapshot::SnapshotPollResult;
use monitor::store_error::StoreError;
use monitor::traffic::TrafficReading;
use payments::cause::DoubleChargeCause;
use payments::evidence::Evidence;
use payments::ids::{LogId, RecordId};
use payments::pool::StatementTable;
use payments::time::Instant;
use triage::candidates::PaymentSearchMatch;
use triage::case::SupportCase;
use triage::inquiry::TicketProviderLookups;
use triage::others::AffectedPurchase;
use triage::refunds::RefundSheet;
use triage::search_result::SearchResult;

/// The result of reading a record in full. It is `None` if the record does not exist.
pub type RecordReadResult = Result<Option<Box<RecordWithHistory>>, StoreError>;

#[derive(Debug)]
pub enum Msg {
    /// A key was pressed.
    Key(Chord),
    /// Text was pasted in one piece.
    Paste(String),
    /// The left mouse button was pressed on something that the last frame shows.
    Click(Target),
    /// The mouse wheel was turned.
    Scroll(Motion),
    Panel(PanelResponse),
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
    /// A poll of the database has finished. Its result is ignored if that of a newer poll has already arrived.
    Polled(SnapshotPollResult),
    /// A record was read in full.
    RecordFacts(RecordId, RecordReadResult),
    /// The result of a search for an id.
    Found(String, Result<Vec<PaymentSearchMatch>, StoreError>),
    Guard(DialogRunNumber, PlanDialogResponse),
    /// The result of a background request that the support ticket screen made.
    Ticket(TicketScreenResponse),
    /// A notice to show, such as a finished copy or a failed task.
    Notice(String),
    /// How far the lookups of the report for the snapshot of this time have got.
    ReportProgress(Instant, BulkTaskProgress),
    /// The incident report for the snapshot of this time has been gathered, or could not be.
    ReportDrafted(Instant, Result<Box<ReportDraft>, String>),
    /// The incident report has been written. The text says where, or else why there is no status.
    Reported(Option<ReportStatus>, String),
    /// The demo has played the last event of its incident.
    IncidentUnfolded,
    /// The process was asked to end (SIGTERM, SIGHUP).
    Terminate,
}

/// A response for the plan dialog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlanDialogResponse {
    /// The idempotency record has been read again, so that a plan can be built from it.
    Prepared(RecordReadResult),
    /// The record as it was read again just before the plan's final safety checks.
    Checked(RecordReadResult),
    /// The result of an action or an approval.
    Acted(Box<OperatorActionResult>),
    /// The result of reading the audit log again for an action whose outcome was not known.
    ReadBack(Result<Option<Box<LogEntry>>, StoreError>),
    Group(BulkTaskResponse),
}

/// A message in which the background task of a bulk action reports its progress or result to the dialog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BulkTaskResponse {
    /// One batch of payments has been processed. The list of step results is empty while the plan is still being made.
    Batch(BulkTaskProgress, Vec<PlanStepReport>),
    /// The number of payments in the current batch whose changes have been sent to the database so far.
    Sent(usize),
    /// A batch of provider lookups has ended. The console keeps their results for its pages.
    LookedUp(BulkTaskProgress, Vec<PaymentLookUpResult>),
    /// These records show no charge, and the lookups that confirm it can be made from `until`. The task has ended.
    Pausing {
        records: usize,
        until: Instant,
    },
    Planned(Box<DraftPlan>),
    Table(Box<StatementTable>),
    Requests(ApprovalReview),
    /// The bulk run has ended, because every plan step has a result or because the run was stopped.
    Ended,
    /// The bulk task ended early. The value is the error message.
    Failed(String),
}

/// The result of a query or provider lookup that the support ticket screen requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TicketScreenResponse {
    /// The records that match a search.
    Found(SearchSequenceNumber, Result<SearchResult, StoreError>),
    /// The support case for the order of an idempotency record, or `None` if no evidence about it was found.
    Case(RecordId, Result<Option<Box<SupportCase>>, StoreError>),
    /// The provider's responses about a record's order.
    LookedUp(RecordId, Result<TicketProviderLookups, StoreError>),
    /// The payments of the customer to whom the given idempotency record belongs.
    Customer(RecordId, Result<Vec<PaymentSearchMatch>, StoreError>),
    /// The other purchases that the given cause of double charges has affected since the given time.
    Others(
        DoubleChargeCause,
        Instant,
        Result<Vec<AffectedPurchase>, StoreError>,
    ),
    Refunds(RefundPurpose, Result<RefundList, StoreError>),
}

/// The charges to refund, as they were just read at the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundList {
    pub sheet: RefundSheet,
    /// Says how many charges there are, what the search has left out, and where the sheet was saved.
    pub summary: String,
}

/// What an incident report says about its incident.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportStatus {
    Closed,
    Open,
}

/// An incident report that is not written yet.
#[derive(Debug, Clone)]
pub struct ReportDraft {
    pub status: ReportStatus,
    /// The lines with which the report opens, each after its label.
    pub summary: Vec<(&'static str, String)>,
    /// The sentence that says whether the incident is closed.
    pub verdict: String,
    pub files: Vec<ExportFile>,
}

/// The result of an action, with the record as it was afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorActionResult {
    /// The outcome that the database reported.
    pub outcome: Outcome,
    /// The provider's response, after a lookup. Without an id, it is kept in memory for this
    /// session.
    pub evidence: Option<Evidence>,
    /// The record, reread after the action.
    pub after: Result<Option<RecordWithHistory>, StoreError>,
}

/// The result of looking up one payment of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentLookUpResult {
    pub id: RecordId,
    /// The idempotency record and the result of its provider lookup, or the reason why the lookup failed. A lookup
    /// result that has no id was not stored.
    pub result: Result<(RecordWithHistory, Evidence), String>,
}

/// The result of a read that only one panel needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PanelResponse {
    Traffic(Result<TrafficReading, StoreError>),
    LogPage(RangeInclusive<LogId>, Result<Vec<LogEntry>, StoreError>),
}
