//! Describes the requests that the database stores: those to an approver, and those to the payment service.

mod requirement;

pub use requirement::{ApprovalRequirement, approval_needed};

use serde::{Deserialize, Serialize};
use strum::{EnumString, IntoStaticStr};

use crate::action::GuardedChange;
use crate::plan::expect::{ExpectedPaymentValues, PlanAssumptions};
use crate::plan_line::PlanLine;
use payments::evidence::Statement;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Operator, OrderId, PlanHash, ProviderRef, RecordId, ResumeId,
    Version,
};
use payments::money::Money;
use payments::record::Record;
use payments::resume::ResumeKind;
use payments::time::Instant;

/// The complete plan, as it is stored for the approver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPlan {
    pub hash: PlanHash,
    /// The strings from which the plan's hash was computed, in order. The database recomputes the hash from them.
    pub hashed: Vec<String>,
    pub action: String,
    pub change: GuardedChange,
    /// The idempotency record as it was shown to the operator who requested approval.
    pub record: Record,
    pub promises: Vec<PlanLine>,
    pub wording: PlanAssumptions,
    /// The values that the payment and its charge must still have when the change is made.
    pub expect: ExpectedPaymentValues,
    /// The failure reason that is stored with the payment if the plan marks it as failed.
    pub failure_reason: Option<String>,
    pub need: ApprovalRequirement,
    /// The time at which the plan was made, by the requester's clock.
    pub made_at: Instant,
    /// The hash of the installed functions that the plan was made for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
    /// The totals and exceptions of the whole bulk plan, if this approval request is for one of several steps. They are
    /// not covered by any hash, so the approver has only the requester's word for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<crate::saved_plan::PlanSummary>,
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, EnumString, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ApprovalState {
    Waiting,
    /// The request was approved. Its plan may be carried out until the request's `act_until` deadline.
    Approved,
    Refused,
    Withdrawn,
    /// No approver responded in time.
    Expired,
    /// The request was approved, but the change was not made before the approval expired.
    Lapsed,
    /// The request was approved, and its plan has been carried out.
    Used,
}

impl ApprovalState {
    /// Returns the name of this approval state in the `get_approvals` query and on screen.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// An approval request, with the approver's response if there is one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    pub number: ApprovalId,
    pub at: Instant,
    pub action: String,
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub money: Option<Money>,
    pub operator: Operator,
    pub session_user: String,
    pub reason: String,
    pub ticket: Option<String>,
    pub plan_hash: PlanHash,
    /// The version of the idempotency record for which the plan was made.
    pub version: Version,
    pub attempt: Option<Attempt>,
    /// The id of the provider lookup that was made by the operator who requested approval.
    pub evidence: EvidenceId,
    /// The deadline for the approver's response.
    pub expires_at: Instant,
    pub state: ApprovalState,
    pub decided_by: Option<Operator>,
    pub decided_session: Option<String>,
    pub decided_at: Option<Instant>,
    pub decided_reason: Option<String>,
    /// The deadline for carrying out the approved plan.
    pub act_until: Option<Instant>,
    /// The time from which the requester may act without approval (break-glass). This applies only to marking a payment
    /// as paid (`adopt`).
    pub break_glass_from: Option<Instant>,
    /// The complete plan. If it cannot be read, it is absent and cannot be approved.
    pub plan: Option<StoredPlan>,
}

impl ApprovalRequest {
    pub fn statement(&self) -> Option<&Statement> {
        self.plan.as_ref()?.change.statement()
    }
}

/// The state of a stored resume request, which is either a request to retry a payment or a decision on its outcome.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, EnumString, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ResumeRequestState {
    /// No recovery worker of the service has claimed the resume request yet.
    Waiting,
    /// No recovery worker of the payment service claimed the request within a minute.
    Unanswered,
    /// A recovery worker of the payment service has claimed the retry request or resume decision.
    Taken,
    Finished,
    Refused,
    /// An operator withdrew the request before a recovery worker claimed it.
    Withdrawn,
    /// The request's deadline passed before a result was reported.
    Expired,
}

impl ResumeRequestState {
    /// Returns the name that this state has in the query `get_requests`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether a resume request in this state is still open, so that it can still affect the payment.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Waiting | Self::Unanswered | Self::Taken)
    }

    /// Whether the request's result was reported. An expired request has none yet, because a recoverer that claimed it
    /// in time may still report one.
    pub fn has_reported_result(self) -> bool {
        matches!(self, Self::Finished | Self::Refused | Self::Withdrawn)
    }

    /// Whether a recoverer can still claim the request, and an operator can still withdraw it.
    pub fn is_unclaimed(self) -> bool {
        matches!(self, Self::Waiting | Self::Unanswered)
    }
}

/// An operator's resume decision that the payment service is to carry out, together with its current state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeRequest {
    pub number: ResumeId,
    #[serde(default)]
    pub action: ResumeKind,
    /// The provider id of the charge that the service is asked to record for the payment.
    #[serde(default)]
    pub provider_ref: Option<ProviderRef>,
    pub at: Instant,
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub money: Option<Money>,
    pub attempt: Attempt,
    pub version: Version,
    pub plan_hash: PlanHash,
    pub approval: Option<ApprovalId>,
    pub operator: Operator,
    pub reason: String,
    pub ticket: Option<String>,
    /// The deadline by which the payment service's recovery worker must claim this request.
    pub not_after: Instant,
    pub state: ResumeRequestState,
    pub state_at: Instant,
    /// The name of the service's worker that claimed or finished this request.
    pub worker: Option<String>,
    pub detail: Option<String>,
}
