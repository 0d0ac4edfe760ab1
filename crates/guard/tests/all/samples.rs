//! Approvals and hand backs, as they are read again.

use guard::approval::{ApprovalRequest, ApprovalState, ResumeRequest, ResumeRequestState};
use guard::plan::Plan;
use payments::ids::{ApprovalId, Attempt, EvidenceId, Operator, PlanHash, ResumeId};
use payments::samples::{sample_now, seconds_before_sample_now, stuck_record_detail};
use payments::time::Seconds;

/// dana's request for approval of this plan, made `age` seconds ago; lee answered, if anybody did.
pub fn approval_of(plan: &Plan, state: ApprovalState, age: u64) -> ApprovalRequest {
    let record = plan.record();
    let decided = (state != ApprovalState::Waiting).then(|| Operator::new("lee"));
    ApprovalRequest {
        number: ApprovalId(7),
        at: seconds_before_sample_now(age),
        action: plan.planned_change().as_str().to_owned(),
        id: record.id.clone(),
        order: record.order.clone(),
        money: record.money.clone(),
        operator: Operator::new("dana"),
        session_user: "ops_dana".to_owned(),
        reason: "two lookups found nothing".to_owned(),
        ticket: Some("INC-2291".to_owned()),
        plan_hash: plan.hash().clone(),
        version: record.version.clone(),
        attempt: record.attempt,
        evidence: EvidenceId(1),
        expires_at: Seconds(1_800).after(seconds_before_sample_now(age)),
        state,
        decided_session: decided.as_ref().map(|_| "ops_lee".to_owned()),
        decided_at: decided.as_ref().map(|_| seconds_before_sample_now(0)),
        decided_by: decided,
        decided_reason: None,
        act_until: (state == ApprovalState::Approved).then(|| Seconds(120).after(sample_now())),
        break_glass_from: (plan.planned_change().as_str() == "adopt")
            .then(|| Seconds(600).after(seconds_before_sample_now(age))),
        plan: Some(plan.to_stored_plan()),
    }
}

/// The sample record, handed back a minute before the state began, so many seconds ago.
pub fn requested_retry(state: ResumeRequestState, age: u64) -> ResumeRequest {
    let record = stuck_record_detail().record;
    let worker = match state {
        ResumeRequestState::Waiting
        | ResumeRequestState::Unanswered
        | ResumeRequestState::Expired => None,
        ResumeRequestState::Taken | ResumeRequestState::Finished | ResumeRequestState::Refused => {
            Some("recoverer-1".to_owned())
        }
        ResumeRequestState::Withdrawn => Some("operator:lee".to_owned()),
    };
    ResumeRequest {
        number: ResumeId(7),
        action: payments::resume::ResumeKind::LetRetry,
        provider_ref: None,
        at: seconds_before_sample_now(age + 60),
        id: record.id,
        order: record.order,
        money: record.money,
        attempt: Attempt(1),
        version: record.version,
        plan_hash: PlanHash::new("4c91"),
        approval: Some(ApprovalId(7)),
        operator: Operator::new("dana"),
        reason: "two lookups found nothing".to_owned(),
        ticket: Some("INC-2291".to_owned()),
        not_after: Seconds(900).after(seconds_before_sample_now(age + 60)),
        state,
        state_at: seconds_before_sample_now(age),
        worker,
        detail: None,
    }
}
