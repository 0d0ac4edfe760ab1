//! The result of one step of a plan that is applied or approved.

use serde::{Deserialize, Serialize};

use super::VerifiedPlanStepOutcome;
use crate::approval::ApprovalRequest;
use crate::log::Outcome;
use payments::ids::{ApprovalId, RecordId};

/// The result of one plan step, with the record that it applied to and the name of its change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanStepReport {
    pub id: RecordId,
    /// The name of the recovery step, such as `adopt` (mark as paid).
    pub step: String,
    pub result: PlanStepResult,
}

/// The outcome of one step of a saved resume plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PlanStepStatus {
    Done,
    WaitingForService,
    Approved,
    /// The approver has refused the request.
    Refused,
    /// The requester has taken the request back.
    Withdrawn,
    AwaitingApproval,
    /// The step changed nothing, because the row had changed in the meantime or a safety check refused it.
    Skipped,
    /// The service has retried the payment, and the provider has given no final answer.
    StillOpen,
    /// The team's command was not started, failed or timed out.
    CommandFailed,
    /// The database reported the change as done, but the rows say something else.
    Contradicted,
    NotKnown,
    NotAttempted,
}

impl PlanStepStatus {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::WaitingForService => "waiting_for_service",
            Self::Approved => "approved",
            Self::Refused => "refused",
            Self::Withdrawn => "withdrawn",
            Self::AwaitingApproval => "awaiting_approval",
            Self::Skipped => "skipped",
            Self::StillOpen => "still_open",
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
            Self::StillOpen => "retried, and still open",
            Self::CommandFailed => "COMMAND FAILED",
            Self::Contradicted => "CONTRADICTED",
            Self::NotKnown => "NOT KNOWN",
            Self::NotAttempted => "not attempted",
            Self::Done | Self::Approved | Self::Refused | Self::Withdrawn | Self::Skipped => {
                self.as_str()
            }
        }
    }

    /// Returns true if a plan step with this status is listed even in the result of a large run.
    pub fn needs_attention(self) -> bool {
        matches!(self, Self::Skipped | Self::StillOpen) || self.stops_plan_execution()
    }

    /// Returns true if a person must check a plan step with this status before any other step runs.
    pub fn stops_plan_execution(self) -> bool {
        matches!(
            self,
            Self::Contradicted | Self::CommandFailed | Self::NotKnown
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanStepResult {
    pub status: PlanStepStatus,
    pub detail: String,
    pub request: Option<ApprovalId>,
}

impl PlanStepResult {
    pub fn new(status: PlanStepStatus, detail: impl Into<String>) -> Self {
        Self {
            status,
            detail: detail.into(),
            request: None,
        }
    }

    /// Returns the result of a plan step whose approval request is waiting for an approver.
    pub fn for_pending_approval(request: &ApprovalRequest) -> Self {
        let detail = format!("Request {}: {}.", request.number, request.outcome_text());
        Self::new(PlanStepStatus::AwaitingApproval, detail).with_request_id(request.number)
    }

    /// Converts the outcome of a database call that was refused, conflicted or has an unknown result. Returns `None` if
    /// the call succeeded.
    pub fn from_refused_or_unknown_outcome(outcome: Outcome) -> Option<Self> {
        match outcome {
            Outcome::Done { .. } => None,
            Outcome::Refused { why } | Outcome::Conflict { why } => {
                Some(Self::new(PlanStepStatus::Skipped, why))
            }
            Outcome::Unknown { why, .. } => Some(Self::new(
                PlanStepStatus::NotKnown,
                format!("{why} To find the outcome, run unstuck audit read-back."),
            )),
        }
    }

    /// Marks the result as that of a plan step which an earlier run has already carried out.
    #[must_use]
    pub fn mark_as_done_by_earlier_run(self) -> Self {
        Self {
            detail: format!("This was done before and is not repeated. {}", self.detail),
            ..self
        }
    }

    #[must_use]
    pub fn with_request_id(self, request: ApprovalId) -> Self {
        Self {
            request: Some(request),
            ..self
        }
    }
}

impl From<VerifiedPlanStepOutcome> for PlanStepResult {
    fn from(completion: VerifiedPlanStepOutcome) -> Self {
        let reported = "The database reported the change as done, but";
        match completion {
            VerifiedPlanStepOutcome::Done(rows) => {
                Self::new(PlanStepStatus::Done, format!("Verified: {rows}."))
            }
            VerifiedPlanStepOutcome::WaitingForService(detail) => {
                Self::new(PlanStepStatus::WaitingForService, detail)
            }
            VerifiedPlanStepOutcome::CommandFailed(detail) => {
                Self::new(PlanStepStatus::CommandFailed, detail)
            }
            VerifiedPlanStepOutcome::Contradicted(rows) => Self::new(
                PlanStepStatus::Contradicted,
                format!("{reported} the rows show otherwise: {rows}."),
            ),
            VerifiedPlanStepOutcome::NotKnown(why) => Self::new(
                PlanStepStatus::NotKnown,
                format!("{reported} it could not be verified: {why}"),
            ),
        }
    }
}
