//! What an asked, answered or withdrawn request promises, and how it is read back: the lines of these result pages.

use super::super::approval::request::{ApprovalRequest, ApprovalState};
use super::super::plan_line::ReadBack;
use super::super::record_facts::RecordFacts;
use payments::ids::{ApprovalId, PlanHash};
use payments::time::clock;

/// The newest request for a plan, when it is newer than what there was.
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

/// Where a request stands that was answered or taken back.
pub(crate) fn answered(number: ApprovalId, wanted: ApprovalState, after: &RecordFacts) -> ReadBack {
    let Some(request) = after
        .approvals
        .iter()
        .find(|request| request.number == number)
    else {
        return ReadBack::NotKnown(format!(
            "{number} is not on the list any more; see screen 8"
        ));
    };
    // Whoever asked may have been quicker than the read-back.
    let used = wanted == ApprovalState::Approved && request.state == ApprovalState::Used;
    let said = request.outcome_text();
    if request.state == wanted || used {
        ReadBack::Yes(said)
    } else {
        ReadBack::No(said)
    }
}

/// Until when an approved plan may be carried out.
pub(crate) fn act_until(number: ApprovalId, after: &RecordFacts) -> ReadBack {
    match after
        .approvals
        .iter()
        .find(|request| request.number == number)
        .and_then(|request| request.act_until)
    {
        Some(until) => ReadBack::Yes(format!("until {}", clock(until))),
        None => ReadBack::No("not approved".to_owned()),
    }
}
