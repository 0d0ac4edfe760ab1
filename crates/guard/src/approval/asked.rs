//! Verifies that an approval request was stored, answered or withdrawn, for the result pages.

use super::super::approval::request::{ApprovalRequest, ApprovalState};
use super::super::plan_line::PlanEffectVerification;
use super::super::record_facts::RecordWithHistory;
use payments::ids::{ApprovalId, PlanHash};
use payments::time::format_time_dated_unless_today;

/// Verifies that an approval request for the plan was stored after the request `newest`.
pub(crate) fn verify_request_stored(
    hash: &PlanHash,
    newest: Option<ApprovalId>,
    after: &RecordWithHistory,
) -> PlanEffectVerification {
    let mine =
        |request: &&ApprovalRequest| request.plan_hash == *hash && Some(request.number) > newest;
    match after
        .approvals
        .iter()
        .filter(mine)
        .max_by_key(|request| request.number)
    {
        Some(request) => {
            PlanEffectVerification::Yes(format!("{}: {}", request.number, request.outcome_text()))
        }
        None => PlanEffectVerification::No("no new request for this plan is stored".to_owned()),
    }
}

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

/// Returns the deadline for carrying out an approved plan.
pub(crate) fn verify_approval_deadline(
    number: ApprovalId,
    after: &RecordWithHistory,
) -> PlanEffectVerification {
    match after
        .approvals
        .iter()
        .find(|request| request.number == number)
        .and_then(|request| request.act_until)
    {
        Some(until) => PlanEffectVerification::Yes(format!(
            "until {}",
            format_time_dated_unless_today(until, after.at)
        )),
        None => PlanEffectVerification::No("not approved".to_owned()),
    }
}
