//! Finds and describes what is still pending in a snapshot: requests for approval, and operators'
//! decisions that the payment service has yet to carry out.

use std::collections::BTreeSet;

use crate::snapshot::Snapshot;
use guard::action::action_label;
use guard::approval::{ApprovalRequest, ApprovalState, ResumeRequest};
use guard::saved_plan::{PlanId, PlanSummary};
use payments::policy::OperatorContext;
use payments::time::{Instant, age, format_duration};

/// Returns the requests that wait for an approver, oldest first, or `None` if the query failed.
pub fn requests_awaiting_approval(snapshot: &Snapshot) -> Option<Vec<&ApprovalRequest>> {
    let all = snapshot.approvals.value()?;
    let mut waiting: Vec<&ApprovalRequest> = all
        .iter()
        .filter(|request| request.state == ApprovalState::Waiting)
        .collect();
    waiting.sort_by_key(|request| request.number);
    Some(waiting)
}

/// Returns the id of the plan for many payments that an approval request belongs to, if any.
pub fn group_plan_id(request: &ApprovalRequest) -> Option<PlanId> {
    group_plan_summary(request)?;
    PlanId::parse_from_reason(&request.reason)
}

/// Returns a sentence, without a full stop, that says how many planned changes are waiting for
/// approval, and for how long.
pub fn pending_approvals_sentence(snapshot: &Snapshot, now: Instant) -> Option<String> {
    let waiting = requests_awaiting_approval(snapshot)?;
    let oldest = waiting.iter().map(|request| request.at).min()?;
    // The requests of one plan for many payments count once.
    let plans: BTreeSet<String> = waiting
        .iter()
        .map(|request| match group_plan_id(request) {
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
pub fn approval_change_notice(
    before: &Snapshot,
    after: &Snapshot,
    context: &OperatorContext,
) -> Option<String> {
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
        request.is_from_current_operator(context) && waited && is_reported
    });
    if let Some(request) = answer
        && let Some(plan) = group_plan_id(request)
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
            request.advice_for_requester()
        ));
    }
    let asked = new.iter().find(|request| {
        request.state == ApprovalState::Waiting
            && known(request).is_none()
            && !request.is_from_current_operator(context)
    })?;
    Some(format!(
        "{} asks for approval to {}.",
        asked.operator,
        describe_requested_action(asked)
    ))
}

/// Returns the totals of the whole plan, if an approval request is one of several in a plan for many payments.
pub fn group_plan_summary(request: &ApprovalRequest) -> Option<&PlanSummary> {
    request.plan.as_ref()?.group.as_ref()
}

/// Says what an approval request, or the plan that it belongs to, would do, such as `resume 362 payments`.
pub fn describe_requested_action(request: &ApprovalRequest) -> String {
    match group_plan_summary(request) {
        Some(summary) => format!("resume {} payments", summary.planned_count_and_amount().0),
        None => format!("{} ({})", action_label(&request.action), request.id),
    }
}

/// Returns the operators' resume decisions that the payment service has yet to carry out, or `None` if the query
/// failed.
pub fn pending_resume_decisions(snapshot: &Snapshot) -> Option<Vec<&ResumeRequest>> {
    let all = snapshot.resumes.value()?;
    Some(all.iter().filter(|one| one.waits_for_service()).collect())
}
