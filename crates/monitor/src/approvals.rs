//! Finds and describes what is still pending in a snapshot: requests for approval, and operators'
//! decisions that the payment service has yet to carry out.

use std::collections::BTreeSet;

use crate::snapshot::Snapshot;
use guard::action::step_label;
use guard::approval::{ApprovalRequest, ApprovalState, ResumeRequest};
use guard::saved_plan::{PlanId, Summary};
use payments::policy::Context;
use payments::time::{Instant, age, format_duration};

/// Returns the requests that wait for an approver, oldest first, or `None` if the query failed.
pub fn waiting(snapshot: &Snapshot) -> Option<Vec<&ApprovalRequest>> {
    let all = snapshot.approvals.value()?;
    let mut waiting: Vec<&ApprovalRequest> = all
        .iter()
        .filter(|request| request.state == ApprovalState::Waiting)
        .collect();
    waiting.sort_by_key(|request| request.number);
    Some(waiting)
}

/// Returns the id of the group plan that a request belongs to, if any.
pub fn group_of(request: &ApprovalRequest) -> Option<PlanId> {
    whole_plan(request)?;
    PlanId::in_reason(&request.reason)
}

/// Returns a sentence, without a full stop, that says how many planned changes are waiting for
/// approval, and for how long.
pub fn waiting_sentence(snapshot: &Snapshot, now: Instant) -> Option<String> {
    let waiting = waiting(snapshot)?;
    let oldest = waiting.iter().map(|request| request.at).min()?;
    // The requests of one plan for many payments count once.
    let plans: BTreeSet<String> = waiting
        .iter()
        .map(|request| match group_of(request) {
            Some(plan) => plan.to_string(),
            None => request.number.to_string(),
        })
        .collect();
    let count = match plans.len() {
        1 => "1 plan is waiting".to_owned(),
        several => format!("{several} plans are waiting"),
    };
    Some(format!(
        "{count} for approval (oldest {})",
        format_duration(age(oldest, now))
    ))
}

/// Returns a notice about an approval request that changed between two snapshots. A response to the
/// operator's own request takes priority over someone else's new request.
pub fn news(before: &Snapshot, after: &Snapshot, context: &Context) -> Option<String> {
    let (old, new) = (before.approvals.value()?, after.approvals.value()?);
    let known = |request: &ApprovalRequest| old.iter().find(|one| one.number == request.number);
    let answer = new.iter().find(|request| {
        let waited = known(request).is_none_or(|before| before.state == ApprovalState::Waiting);
        let is_reported = match request.state {
            ApprovalState::Approved | ApprovalState::Refused | ApprovalState::Expired => true,
            ApprovalState::Waiting
            | ApprovalState::Withdrawn
            | ApprovalState::Lapsed
            | ApprovalState::Used => false,
        };
        request.is_of(context) && waited && is_reported
    });
    if let Some(request) = answer
        && let Some(plan) = group_of(request)
    {
        let next = if request.state == ApprovalState::Approved {
            "Press F on tab 1 to run it."
        } else {
            "Talk to the approver, or make a new plan."
        };
        return Some(format!("Plan {plan}: {}. {next}", request.outcome_text()));
    }
    if let Some(request) = answer {
        return Some(format!(
            "{} for {}: {}. {}",
            request.number,
            request.id,
            request.outcome_text(),
            request.next_step_text()
        ));
    }
    let asked = new.iter().find(|request| {
        request.state == ApprovalState::Waiting
            && known(request).is_none()
            && !request.is_of(context)
    })?;
    Some(format!(
        "{} asks for approval to {}.",
        asked.operator,
        describe(asked)
    ))
}

/// Returns the totals of the whole plan, if a request is one step of several.
pub fn whole_plan(request: &ApprovalRequest) -> Option<&Summary> {
    request.plan.as_ref()?.group.as_ref()
}

/// Says what a request, or the plan that it belongs to, would do, such as `resume 362 payments`.
pub fn describe(request: &ApprovalRequest) -> String {
    match whole_plan(request) {
        Some(summary) => format!("resume {} payments", summary.total().0),
        None => format!("{} ({})", step_label(&request.action), request.id),
    }
}

/// Returns the operators' decisions that the payment service has yet to carry out, or `None` if the
/// query failed.
pub fn waiting_for_service(snapshot: &Snapshot) -> Option<Vec<&ResumeRequest>> {
    let all = snapshot.resumes.value()?;
    Some(all.iter().filter(|one| one.waits_for_service()).collect())
}
