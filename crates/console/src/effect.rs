//! The side effects that the model requests. They are plain data, so tests can compare them.
//!
//! An effect that changes a payment, an approval or a finding carries an [`Armed`], an
//! [`ApprovalAction`], an [`Acknowledgement`], a [`ConfirmedPlan`] or a [`ApprovalReviewDecision`], which only the
//! guard's checks can create. All other effects read, look up, copy or quit, except the one that only a
//! demo carries out.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::msg::ReportDraft;
use guard::acknowledgement::Acknowledgement;
use guard::approval::{ApprovalAction, ApprovalRequest};
use guard::log::RefusedActionEvent;
use guard::plan::Armed;
use guard::saved_plan::{ApprovalReviewDecision, ConfirmedPlan, PlanId};
use monitor::alarm::AlarmThresholds;
use monitor::report::SeenCauses;
use monitor::snapshot::Snapshot;
use monitor::traffic::TrafficRequest;
use payments::cause::DoubleChargeCause;
use payments::evidence::Statement;
use payments::ids::{ApprovalId, LogId, ProviderRef, RecordId};
use payments::resume::UnchargedStep;
use payments::time::Instant;
use triage::search_term::SearchTerm;

/// The sequence number of an attempt to plan and carry out an action in a dialog. Responses that carry an older number
/// are ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DialogRunNumber(pub u64);

impl DialogRunNumber {
    /// Increments the run number and returns the new value.
    #[must_use]
    pub fn increment(&mut self) -> Self {
        self.0 = self.0.saturating_add(1);
        *self
    }
}

/// The number of a search in the find box. Responses for an older search are ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SearchSequenceNumber(pub u64);

/// A request for data that the support ticket screen makes. The response arrives as `Msg::Ticket`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SupportScreenRequest {
    /// Finds the records that match a search term.
    Find(SearchSequenceNumber, SearchTerm),
    /// Reads everything that is known about a record's order.
    Case(RecordId),
    /// Looks up every payment of an idempotency record's order at the provider, without storing the results.
    LookUp(RecordId),
    /// Finds the payments of a record's customer.
    Customer(RecordId),
    /// Finds the other purchases that the same cause has affected since the given time.
    Others(DoubleChargeCause, Instant),
    /// Looks up purchases at the provider, and finds their charges to refund.
    Refunds(RefundScope, RefundPurpose),
}

/// The purchases of a refund list. The double charges that live reconciliation has found are always among them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefundScope {
    pub ids: Vec<RecordId>,
    /// Adds the purchases that this cause has affected since this time.
    pub cause: Option<(DoubleChargeCause, Instant)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundPurpose {
    Show,
    WriteSheet,
}

/// A task that the console requests for a group of payments. Its responses arrive as `PlanDialogResponse::Group`.
#[derive(Debug)]
pub enum BulkPaymentTask {
    /// Look up these records at the provider, as planning does, but make no plan.
    LookUp(Vec<RecordId>),
    /// Look up the records that the operator has chosen, and make one plan for them.
    Plan(Vec<RecordId>),
    /// Make the plan of `unstuck resume --all`. The snapshot has the console's comparison with the providers.
    PlanAll(Box<Snapshot>),
    /// Make the plan of `unstuck resume --all --step`, or find out how long its proof has to wait.
    PlanUncharged(ProofAttempt),
    /// Look up one record and plan its resume, which may be a step that a plan for many leaves out.
    PlanOne(RecordId),
    /// Make the plan of `unstuck resume --stated`.
    PlanStated(BTreeMap<RecordId, Statement>),
    /// Look up these records, and read the table in which they are stated.
    ReadTable(Vec<RecordId>),
    /// Read approval requests.
    Review(ReviewSubject),
    Apply(Box<ConfirmedPlan>),
    Decide(Box<ApprovalReviewDecision>),
    /// Stops the running bulk task once it has processed its current batch of payments.
    Stop,
}

/// A step for the records without a charge, and how many countdowns have gone before its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProofAttempt {
    pub step: UnchargedStep,
    pub pauses_made: usize,
}

impl ProofAttempt {
    pub fn first(step: UnchargedStep) -> Self {
        Self {
            step,
            pauses_made: 0,
        }
    }
}

/// The approval requests that are read and decided together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReviewSubject {
    Plan(PlanId),
    Request(RecordId, ApprovalId),
}

impl ReviewSubject {
    /// Returns the plan for many payments that the request belongs to, or else the request itself.
    pub fn of(request: &ApprovalRequest) -> Self {
        monitor::approvals::group_plan_id(request).map_or_else(
            || Self::Request(request.id.clone(), request.number),
            Self::Plan,
        )
    }

    pub fn includes(&self, request: &ApprovalRequest) -> bool {
        match self {
            Self::Plan(id) => id.is_suffix_of_audit_reason(&request.reason),
            Self::Request(_, number) => request.number == *number,
        }
    }
}

/// How the name of an exported list of statements begins. Its keys have to stay readable.
pub const STATED_SHEET: &str = "stated";

/// A file to write to the current directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportFile {
    /// The file name, without a directory. An existing file of that name is never overwritten.
    pub name: String,
    pub text: String,
}

#[derive(Debug)]
pub enum Effect {
    Quit,
    Redraw,
    /// Poll now, or reconnect now if the connection is lost.
    PollNow,
    /// Searches for new rows at once, where no index lets each poll find them.
    ScanNow,
    /// Read a record in full. The response is `Msg::RecordFacts`.
    Open(RecordId),
    /// Find records by any id. The response is `Msg::Found`.
    Find(String),
    /// Reread a record to build a plan. The response is `PlanDialogResponse::Prepared`.
    Prepare(DialogRunNumber, RecordId),
    /// Reread a record for the final check before an action. The response is `PlanDialogResponse::Checked`.
    Check(DialogRunNumber, RecordId),
    /// Runs a confirmed action and then reads its record again. A lookup is sent to the payment provider, and every
    /// other action to the database. The response is `PlanDialogResponse::Acted`.
    Act(DialogRunNumber, Box<Armed>),
    /// Withdraws a retry request or a decision, and then reads the payment record again. The response is
    /// `PlanDialogResponse::Acted`, without a provider lookup.
    ApprovalAction(DialogRunNumber, Box<ApprovalAction>),
    Group(DialogRunNumber, BulkPaymentTask),
    /// Gather the incident report for this snapshot. The response is `Msg::ReportDrafted`.
    Report(AlarmThresholds, Box<Snapshot>, Box<SeenCauses>),
    /// Stop gathering the report. There is no response.
    StopReport,
    /// Write the files of a report, and log that. The response is `Msg::Reported`.
    WriteReport(Box<ReportDraft>),
    /// Log that these findings are acknowledged. The response is `Msg::Notice`.
    Acknowledge(Vec<Acknowledgement>),
    /// Read the outcome of a started action from the audit log. The response is `PlanDialogResponse::ReadBack`.
    ReadBack(DialogRunNumber, LogId),
    /// Copy text to the clipboard. The response is `Msg::Notice`.
    Copy(String),
    /// Read data for the ticket screen. The response is `Msg::Ticket`.
    Ticket(SupportScreenRequest),
    /// Write new files to the current directory, readable only by their owner. The response is
    /// `Msg::Notice`.
    Export(Vec<ExportFile>),
    /// Log that the console refused something.
    Refused(RefusedActionEvent),
    /// Read what only one panel needs. The response is `Msg::Panel`.
    Panel(PanelRequest),
    /// Have the demo play somebody else's part. No other console can carry this out. The response is `Msg::Notice`.
    Simulate(Simulation),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PanelRequest {
    Traffic(TrafficRequest),
    LogPage(RangeInclusive<LogId>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Simulation {
    /// Somebody refunds these charges at the simulated provider.
    Refunds(Vec<ProviderRef>),
    /// The demo's approver reviews these requests, with a database user of its own.
    Approval(ReviewSubject),
}

impl Effect {
    /// Whether the effect can change anything outside the console, apart from logging a refusal or storing the results
    /// of bulk provider lookups.
    pub fn changes_external_state(&self) -> bool {
        match self {
            Self::Act(..)
            | Self::ApprovalAction(..)
            | Self::Acknowledge(_)
            | Self::Simulate(_)
            | Self::Group(_, BulkPaymentTask::Apply(_) | BulkPaymentTask::Decide(_)) => true,
            Self::Group(
                _,
                BulkPaymentTask::LookUp(_)
                | BulkPaymentTask::Plan(_)
                | BulkPaymentTask::PlanAll(_)
                | BulkPaymentTask::PlanUncharged(_)
                | BulkPaymentTask::PlanOne(_)
                | BulkPaymentTask::PlanStated(_)
                | BulkPaymentTask::ReadTable(_)
                | BulkPaymentTask::Review(_)
                | BulkPaymentTask::Stop,
            )
            | Self::Report(..)
            | Self::StopReport
            | Self::WriteReport(_)
            | Self::Quit
            | Self::Redraw
            | Self::PollNow
            | Self::ScanNow
            | Self::Open(_)
            | Self::Find(_)
            | Self::Prepare(..)
            | Self::Check(..)
            | Self::ReadBack(..)
            | Self::Copy(_)
            | Self::Ticket(_)
            | Self::Export(_)
            | Self::Panel(_)
            | Self::Refused(_) => false,
        }
    }
}
