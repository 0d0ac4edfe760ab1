//! One record with everything that is known about it, read in one transaction.

use serde::{Deserialize, Serialize};

use super::approval::request::{ApprovalRequest, ResumeRequest};
use payments::answer::Answer;
use payments::evidence::Evidence;
use payments::evidence::reported::ReportedChange;
use payments::record::RecordDetail;
use payments::time::Instant;
use payments::timeline::TimelineEntry;

/// One record with its evidence, read in one transaction. Plans are made from it and checked
/// against it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordFacts {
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

impl RecordFacts {
    /// Returns the changes to its charges that events and settlement reports show.
    pub fn reported(&self) -> Vec<ReportedChange> {
        self.timeline
            .value()
            .map(Vec::as_slice)
            .map(ReportedChange::in_timeline)
            .unwrap_or_default()
    }

    /// The newest evidence: by the start of the look-up, then by its row.
    pub fn newest_evidence(&self) -> Option<&Evidence> {
        self.evidence
            .iter()
            .max_by_key(|evidence| (evidence.started_at, evidence.id))
    }

    /// Returns its newest open retry request or decision.
    pub fn requested_retry(&self) -> Option<&ResumeRequest> {
        self.resumes
            .iter()
            .filter(|resume| resume.state.is_open())
            .max_by_key(|resume| resume.number)
    }
}
