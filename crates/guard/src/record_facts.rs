//! One record with everything that is known about it, read in one transaction.

use serde::{Deserialize, Serialize};

use super::approval::request::{ApprovalRequest, ResumeRequest};
use payments::answer::Answer;
use payments::evidence::Evidence;
use payments::evidence::reported::ReportedChargeChange;
use payments::record::RecordDetail;
use payments::time::Instant;
use payments::timeline::TimelineEntry;

/// One record with its evidence, read in one transaction. Plans are made from it and checked
/// against it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordWithHistory {
    pub detail: RecordDetail,
    /// Its evidence, newest first.
    pub evidence: Vec<Evidence>,
    /// Everything known about it in time order.
    pub timeline: Answer<Vec<TimelineEntry>>,
    /// Requests for approval of it, newest first.
    pub approvals: Vec<ApprovalRequest>,
    /// Its retry requests and decisions, newest first.
    pub resumes: Vec<ResumeRequest>,
    /// The environment's name as the database knows it; `None` without schema `unstuck`.
    pub environment: Option<String>,
    /// The database's clock at the re-read.
    pub at: Instant,
}

impl RecordWithHistory {
    /// Returns the changes to the record's charges that events and settlement reports show.
    pub fn reported_charge_changes(&self) -> Vec<ReportedChargeChange> {
        self.timeline
            .value()
            .map(Vec::as_slice)
            .map(ReportedChargeChange::from_timeline)
            .unwrap_or_default()
    }

    /// Returns the newest provider look-up, ordered by start time and then by row id.
    pub fn newest_provider_look_up(&self) -> Option<&Evidence> {
        self.evidence
            .iter()
            .max_by_key(|evidence| (evidence.started_at, evidence.id))
    }

    /// Returns the newest open retry request or resume decision of the idempotency record.
    pub fn open_resume_request(&self) -> Option<&ResumeRequest> {
        self.resumes
            .iter()
            .filter(|resume| resume.state.is_open())
            .max_by_key(|resume| resume.number)
    }
}
