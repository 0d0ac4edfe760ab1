//! The result of one step of a plan that is applied or approved.

use serde::{Deserialize, Serialize};

use super::Completion;
use crate::approval::ApprovalRequest;
use crate::log::Outcome;
use payments::ids::{ApprovalId, RecordId};

/// A step and its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepReport {
    pub id: RecordId,
    /// The name of the change, such as `adopt`.
    pub step: String,
    pub result: StepResult,
}

/// The way in which a step ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Status {
    Done,
    WaitingForService,
    Approved,
    /// The approver has refused the request.
    Refused,
    /// The requester has taken the request back.
    Withdrawn,
    AwaitingApproval,
    /// Nothing was changed, because the row changed or the guard refused.
    Skipped,
    /// The team's command was not started, failed or timed out.
    CommandFailed,
    /// The database reported the change as done, but the rows say something else.
    Contradicted,
    NotKnown,
    NotAttempted,
}

impl Status {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::WaitingForService => "waiting_for_service",
            Self::Approved => "approved",
            Self::Refused => "refused",
            Self::Withdrawn => "withdrawn",
            Self::AwaitingApproval => "awaiting_approval",
            Self::Skipped => "skipped",
            Self::CommandFailed => "command_failed",
            Self::Contradicted => "contradicted",
            Self::NotKnown => "not_known",
            Self::NotAttempted => "not_attempted",
        }
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::WaitingForService => "waiting for your service",
            Self::AwaitingApproval => "awaiting approval",
            Self::CommandFailed => "COMMAND FAILED",
            Self::Contradicted => "CONTRADICTED",
            Self::NotKnown => "NOT KNOWN",
            Self::NotAttempted => "not attempted",
            Self::Done | Self::Approved | Self::Refused | Self::Withdrawn | Self::Skipped => {
                self.as_str()
            }
        }
    }

    /// Whether the step is listed even in the result of a large run.
    pub fn needs_attention(self) -> bool {
        self == Self::Skipped || self.stops_the_run()
    }

    /// Whether a person must look at this step before any other one runs.
    pub fn stops_the_run(self) -> bool {
        matches!(
            self,
            Self::Contradicted | Self::CommandFailed | Self::NotKnown
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepResult {
    pub status: Status,
    pub detail: String,
    pub request: Option<ApprovalId>,
}

impl StepResult {
    pub fn new(status: Status, detail: impl Into<String>) -> Self {
        Self {
            status,
            detail: detail.into(),
            request: None,
        }
    }

    /// Returns the result of a step whose request waits for an approver.
    pub fn awaiting(request: &ApprovalRequest) -> Self {
        let detail = format!("Request {}: {}.", request.number, request.outcome_text());
        Self::new(Status::AwaitingApproval, detail).of_request(request.number)
    }

    /// Returns the result for a call that the database did not report as done.
    pub fn unless_done(outcome: Outcome) -> Option<Self> {
        match outcome {
            Outcome::Done { .. } => None,
            Outcome::Refused { why } | Outcome::Conflict { why } => {
                Some(Self::new(Status::Skipped, why))
            }
            Outcome::Unknown { why, .. } => Some(Self::new(
                Status::NotKnown,
                format!("{why} To find the outcome, run unstuck audit read-back."),
            )),
        }
    }

    /// Marks the result as that of an earlier run.
    #[must_use]
    pub fn repeated(self) -> Self {
        Self {
            detail: format!("This was done before and is not repeated. {}", self.detail),
            ..self
        }
    }

    #[must_use]
    pub fn of_request(self, request: ApprovalId) -> Self {
        Self {
            request: Some(request),
            ..self
        }
    }
}

impl From<Completion> for StepResult {
    fn from(completion: Completion) -> Self {
        let reported = "The database reported the change as done, but";
        match completion {
            Completion::Done(rows) => Self::new(Status::Done, format!("Verified: {rows}.")),
            Completion::WaitingForService(detail) => Self::new(Status::WaitingForService, detail),
            Completion::CommandFailed(detail) => Self::new(Status::CommandFailed, detail),
            Completion::Contradicted(rows) => Self::new(
                Status::Contradicted,
                format!("{reported} the rows show otherwise: {rows}."),
            ),
            Completion::NotKnown(why) => Self::new(
                Status::NotKnown,
                format!("{reported} it could not be verified: {why}"),
            ),
        }
    }
}
