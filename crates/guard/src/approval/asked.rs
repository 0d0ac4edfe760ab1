//! Verifies that an approval request was stored, answered or withdrawn, for the result pages.

use super::super::approval::request::{ApprovalRequest, ApprovalState};
use super::super::plan_line::ReadBack;
use super::super::record_facts::RecordFacts;
use payments::ids::{ApprovalId, PlanHash};
use payments::time::dated;

/// Verifies that a request for the plan was stored after `newest`.
pub(crate) fn kept(hash: &PlanHash, newest: Option<ApprovalId>, after: &RecordFacts) -> ReadBack {
    let mine =
        |request: &&ApprovalRequest| request.plan_hash == *hash && Some(request.number) > newest;
    match after
        .approvals
        .iter()
        .filter(mine)
        .max_by_key(|request| request.number)
    {
        Some(request) => ReadBack::Yes(format!("{}: {}", request.number, request.outcome_text())),
        None => ReadBack::No("no new request for this plan is stored".to_owned()),
    }
}

/// Verifies the state of a request that was answered or withdrawn.
pub(crate) fn answered(number: ApprovalId, wanted: ApprovalState, after: &RecordFacts) -> ReadBack {
    let Some(request) = after
        .approvals
        .iter()
        .find(|request| request.number == number)
    else {
        return ReadBack::NotKnown(format!("{number} is no longer listed; see the audit log"));
    };
    // The requester may have carried out the plan before this check.
    let used = wanted == ApprovalState::Approved && request.state == ApprovalState::Used;
    let message = request.outcome_text();
    if request.state == wanted || used {
        ReadBack::Yes(message)
    } else {
        ReadBack::No(message)
    }
}

/// Returns the deadline for carrying out an approved plan.
pub(crate) fn act_until(number: ApprovalId, after: &RecordFacts) -> ReadBack {
    match after
        .approvals
        .iter()
        .find(|request| request.number == number)
        .and_then(|request| request.act_until)
    {
        Some(until) => ReadBack::Yes(format!("until {}", dated(until, after.at))),
        None => ReadBack::No("not approved".to_owned()),
    }
}
