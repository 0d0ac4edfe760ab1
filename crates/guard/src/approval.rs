//! Approvals: when a plan needs one, what the approver sees, and the result.
//!
//! The database enforces the same rules with its own users. The checks here let the console explain
//! a refusal beforehand. Like `Armed`, an [`ApprovalAction`] can only be created by its checks.
//!
//! The requests of one plan are approved, refused or withdrawn together. An approval does not expire while further steps
//! of its plan are being approved, or after the run has begun. A new plan uses the approvals that are still valid, so a
//! closed console loses none. If a retry contradicts its plan, all unused approvals to retry become invalid.

mod action;
mod asked;
mod decision;
mod intact;
mod objection;
mod progress;
pub mod request;
mod retry_result;

pub use action::{
    ApprovalAction, approval_phrase, approve_request, mark_look_up_as_disputed,
    refuse_approval_request, withdraw_approval_request, withdraw_retry_request,
};
pub(super) use asked::verify_request_state;
pub use decision::{MAX_DECISIONS_PER_POLL, WAITING_FOR_SERVICE, verify_resume_decision_applied};
pub use progress::{ApprovalProgress, newest_own_approval_request};
pub use request::{
    ApprovalRequest, ApprovalRequirement, ApprovalState, ResumeRequest, ResumeRequestState,
    StoredPlan, approval_needed,
};
pub use retry_result::{EffectVerification as CameOf, verify_retry_result};
