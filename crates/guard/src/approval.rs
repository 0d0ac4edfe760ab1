//! Approvals: when a plan needs one, what the approver sees, and the result.
//!
//! The database enforces the same rules with its own users. The checks here let the console explain
//! a refusal beforehand. Like `Armed`, an [`ApprovalAction`] can only be created by its checks.

mod action;
mod asked;
mod decision;
mod intact;
mod progress;
pub mod request;
mod retry_result;

pub use action::{
    ApprovalAction, approvable, approve, dispute, refuse, withdraw, withdraw_retry_request,
};
pub(super) use asked::{act_until, answered, kept};
pub use decision::{MOST_DECISIONS, WAITING_FOR_SERVICE, decision_result};
pub use progress::{ApprovalProgress, newest_of};
pub use request::{
    ApprovalRequest, ApprovalState, DecisionKind, Need, ResumeRequest, ResumeState, StoredPlan,
    approval_needed,
};
pub use retry_result::{Line as CameOf, retry_result};
