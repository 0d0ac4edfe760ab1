//! Evidence that speaks against a decision or a retry request which the service has not claimed yet.
//!
//! Such a request no longer means "wait", because somebody may have to withdraw it in time.

use super::request::ResumeRequest;
use crate::record_history::RecordWithHistory;
use payments::next_step::{NextStep, Underway};
use payments::recovery::{Decision, RecoveryStep, StepRefusal};

impl ResumeRequest {
    /// Whether lists show the payment's next step in place of this request's state.
    pub fn is_contradicted_by(&self, next: NextStep) -> bool {
        self.state.is_unclaimed() && matches!(next, NextStep::Escalate | NextStep::Refund)
    }
}

impl RecordWithHistory {
    /// Returns the recovery table's refusal together with the unclaimed request that it speaks against.
    pub fn objection_to_open_request(&self, decision: &Decision) -> Option<StepRefusal> {
        let RecoveryStep::Refuse(refusal) = &decision.step else {
            return None;
        };
        let request = self.open_resume_request()?;
        if !request.state.is_unclaimed() || Underway::Request.holds_up(decision) {
            return None;
        }
        let kind = if request.is_retry() {
            "Retry request"
        } else {
            "Decision"
        };
        let why = format!(
            "{} {kind} {} ({}) is still open, and may have to be withdrawn.",
            refusal.why,
            request.number,
            request.service_task_text()
        );
        Some(StepRefusal::new(why, &refusal.way_out))
    }
}
