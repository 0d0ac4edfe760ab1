//! Approvals: when a plan needs one, what the approver sees, and the result.
//!
//! The database enforces the same rules with its own users. The checks here let the console explain
//! a refusal beforehand. Like `Armed`, an [`ApprovalAction`] can only be created by its checks.

mod action;
mod asked;
mod decision;
mod hand_back_result;
mod intact;
mod progress;
pub mod request;

pub use action::{
    ApprovalAction, approvable, approve, dispute, refuse, withdraw, withdraw_hand_back,
};
pub(super) use asked::{act_until, answered, kept};
pub use decision::{MOST_DECISIONS, WAITING_FOR_SERVICE, decision_result};
pub use hand_back_result::{Line as CameOf, hand_back_result};
pub use progress::{ApprovalProgress, newest_of};
pub use request::{
    ApprovalRequest, ApprovalState, DecisionKind, Need, ResumeRequest, ResumeState, StoredPlan,
    approval_needed,
};
