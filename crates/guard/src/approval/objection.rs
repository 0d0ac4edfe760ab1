//! Evidence that speaks against an open decision, or against a retry request which the service has not claimed yet.
//!
//! Such a request no longer means "wait", because somebody may have to stop it in time.

use super::request::ResumeRequest;
use crate::record_history::RecordWithHistory;
use payments::next_step::{NextStep, Underway};
use payments::recovery::{Decision, RecoveryStep};
use payments::refusal::StepRefusal;

impl ResumeRequest {
    /// Whether the payment's next step speaks against this request. Lists then show that step in
    /// place of the request's state.
    pub fn is_contradicted_by(&self, next: NextStep) -> bool {
        self.can_be_stopped() && matches!(next, NextStep::Escalate | NextStep::Refund)
    }

    /// A claimed retry may be charging at this moment, so only its result says what to do.
    fn can_be_stopped(&self) -> bool {
        self.state.is_unclaimed() || self.waits_for_service()
    }
}

impl RecordWithHistory {
    /// Returns the recovery table's refusal together with the open request that it speaks against.
    pub fn objection_to_open_request(&self, decision: &Decision) -> Option<StepRefusal> {
        let RecoveryStep::Refuse(refusal) = &decision.step else {
            return None;
        };
        let request = self.open_resume_request()?;
        if !request.can_be_stopped() || Underway::Request.holds_up(decision) {
            return None;
        }
        let kind = if request.is_retry() {
            "Retry request"
        } else {
            "Decision"
        };
        let standing = if request.state.is_unclaimed() {
            "is still open, and may have to be withdrawn"
        } else {
            "has been claimed, and may have to be stopped in your service"
        };
        let why = format!(
            "{} {kind} {} ({}) {standing}.",
            refusal.why,
            request.number,
            request.service_task_text()
        );
        Some(StepRefusal::new(why, &refusal.way_out))
    }
}
