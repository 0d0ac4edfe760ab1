//! Verifies that an approval request was answered or withdrawn.

use super::super::approval::request::ApprovalState;
use super::super::plan_line::PlanEffectVerification;
use super::super::record_history::RecordWithHistory;
use payments::ids::ApprovalId;

/// Verifies the state of an approval request that was answered or withdrawn.
pub(crate) fn verify_request_state(
    number: ApprovalId,
    wanted: ApprovalState,
    after: &RecordWithHistory,
) -> PlanEffectVerification {
    let Some(request) = after
        .approvals
        .iter()
        .find(|request| request.number == number)
    else {
        return PlanEffectVerification::NotKnown(format!(
            "{number} is no longer listed; see the audit log"
        ));
    };
    // The requester may have carried out the plan before this check.
    let used = wanted == ApprovalState::Approved && request.state == ApprovalState::Used;
    let message = request.outcome_text();
    if request.state == wanted || used {
        PlanEffectVerification::Yes(message)
    } else {
        PlanEffectVerification::No(message)
    }
}
