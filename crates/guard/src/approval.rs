//! The second person: when one is needed, what they are shown, and what came of it.
//!
//! The database enforces all of this again with the logins it knows. What is here makes the console say
//! it beforehand, in words. [`ApprovalAction`] is to this room what `Armed` is to changes: only its own checks make one.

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
