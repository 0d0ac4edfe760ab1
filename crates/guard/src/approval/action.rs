//! Requesting, approving, refusing and withdrawing. Each is checked here first and again by the
//! database.

use std::mem::discriminant;

use super::request::{ApprovalRequest, ApprovalState, ResumeRequest};
use crate::advice::DecisionRequest;
use crate::plan::{
    ConfirmationPhrase, GuardedCallArguments, OperatorInput, StepRefusal,
    check_mapping_and_order_unchanged, named_step, plan_resume,
};
use crate::record_history::RecordWithHistory;
use crate::saved_plan::PlanSummary;
use payments::environment::Environment;
use payments::ids::{EvidenceId, Holder, RecordId};
use payments::policy::OperatorContext;
use payments::resume::ResumeKind;
use payments::time::{self, Instant};

/// An approval request, an approver's decision or a withdrawal that has passed the safety checks. Sending it to the
/// database consumes it.
#[derive(Debug)]
pub struct ApprovalAction {
    order: GuardedCallArguments,
}

impl ApprovalAction {
    /// Wraps a database command. Only the guard's own checks call this.
    pub(crate) fn new(order: GuardedCallArguments) -> Self {
        Self { order }
    }

    /// Adds the totals of the whole plan to a request for approval.
    pub(crate) fn with_plan_summary(mut self, summary: &PlanSummary) -> Self {
        if let Some(plan) = &mut self.order.plan {
            let group = plan.group.insert(summary.clone());
            // Each request has its own values, so storing all of them with each would only take space.
            group.effects.unusual_values.clear();
            group.effects.stated.clear();
        }
        self
    }

    pub fn database_command(&self) -> &GuardedCallArguments {
        &self.order
    }

    pub fn record_id(&self) -> RecordId {
        self.order.record_id()
    }
}

const CHECK_REQUEST_STATE_MESSAGE: &str = "Check the request's current state.";

/// Approves a request. The approver must be another person, the plan must be intact, the approver's
/// own lookup must lead to the same plan, and the phrase must match.
pub fn approve_request(
    request: &ApprovalRequest,
    record: &RecordWithHistory,
    input: &OperatorInput,
    context: &OperatorContext,
) -> Result<ApprovalAction, StepRefusal> {
    let (phrase, evidence) = check_approval_conditions(request, record, context)?;
    phrase.check_typed(input)?;
    let mut order = approval_response_command(request, "approve", &input.reason, context);
    order.evidence_id = Some(evidence);
    order.verdict = Some("approved");
    Ok(ApprovalAction::new(order))
}

/// Returns the confirmation phrase that an approver must type, or the reason why the request cannot be approved.
pub fn approval_phrase(
    request: &ApprovalRequest,
    record: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<ConfirmationPhrase, StepRefusal> {
    check_approval_conditions(request, record, context).map(|(phrase, _)| phrase)
}

/// Runs every check for approving a request, except that of the confirmation phrase.
fn check_approval_conditions(
    request: &ApprovalRequest,
    history: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<(ConfirmationPhrase, EvidenceId), StepRefusal> {
    check_may_approve_or_refuse(request, context, history.at)?;
    check_same_environment(&context.environment, history)?;
    let record = &history.detail.record;
    if record.id != request.id
        || record.version != request.version
        || record.attempt != request.attempt
    {
        return Err(StepRefusal::new(
            "The record changed since the plan was made.",
            "The requester has to make a new plan.",
        ));
    }
    if let Some(plan) = &request.plan {
        let way_out = "The requester has to make a new plan.";
        check_mapping_and_order_unchanged(
            plan.mapping.as_deref(),
            &plan.promises,
            &history.detail,
            |why| StepRefusal::new(why, way_out),
        )?;
    }
    let Some(plan) = request
        .plan
        .as_ref()
        .filter(|plan| plan.is_intact(request, &history.detail))
    else {
        return Err(StepRefusal::new(
            "The plan does not match its hash, so it may do something other than what it \
             says.",
            "Refuse the request, and tell the payments lead.",
        ));
    };
    if record.payment.is_none() && record.order != plan.record.order {
        return Err(StepRefusal::new(
            "Your own lookup shows a different order from the one in the plan.",
            "Refuse the request, or look the payment up again.",
        ));
    }
    let kind: Option<ResumeKind> = request.action.parse().ok();
    // The approver plans again as the operator who asked, whose hold would otherwise be in the way.
    let as_asker = DecisionRequest {
        context,
        caller: Holder::for_operator(&request.operator),
        step: kind.and_then(|kind| named_step(kind, &plan.promises)),
        at: history.at,
    };
    let own = plan_resume(history, &as_asker)?.change;
    let Some(evidence) = history
        .newest_provider_look_up()
        .and_then(|lookup| lookup.id)
    else {
        return Err(StepRefusal::new(
            "Your lookup is not stored.",
            "Look the payment up again.",
        ));
    };
    if discriminant(&own) != discriminant(&plan.change)
        || own.plan_hash_inputs() != plan.change.plan_hash_inputs()
    {
        return Err(StepRefusal::new(
            format!(
                "Your own lookup leads to a different step ({}) from the plan ({}).",
                own.as_str(),
                plan.change.as_str()
            ),
            "Refuse the request, or look the payment up again.",
        ));
    }
    let phrase = ConfirmationPhrase::new(
        &context.environment,
        &record.id,
        record.money.as_ref(),
        &request.plan_hash,
    );
    Ok((phrase.for_approver(), evidence))
}

/// Refuses an approval request. This needs no provider lookup and no reason.
pub fn refuse_approval_request(
    request: &ApprovalRequest,
    reason: &str,
    context: &OperatorContext,
    now: Instant,
) -> Result<ApprovalAction, StepRefusal> {
    check_may_approve_or_refuse(request, context, now)?;
    let mut order = approval_response_command(request, "refuse", reason, context);
    order.verdict = Some("refused");
    Ok(ApprovalAction::new(order))
}

/// Withdraws the operator's own request while it is still waiting.
pub fn withdraw_approval_request(
    request: &ApprovalRequest,
    reason: &str,
    context: &OperatorContext,
) -> Result<ApprovalAction, StepRefusal> {
    check_still_waiting(request)?;
    if request.operator != context.operator {
        return Err(StepRefusal::new(
            format!("Only {} can withdraw this request.", request.operator),
            "An approver can refuse it instead.",
        ));
    }
    Ok(ApprovalAction::new(approval_response_command(
        request, "withdraw", reason, context,
    )))
}

/// Withdraws a retry request that no recoverer has claimed. Any operator may do this, because it
/// cannot cause a charge.
pub fn withdraw_retry_request(
    resume: &ResumeRequest,
    reason: &str,
    context: &OperatorContext,
) -> Result<ApprovalAction, StepRefusal> {
    if !resume.state.is_unclaimed() {
        return Err(StepRefusal::unsent(
            format!(
                "Decision {} is already {}.",
                resume.number.0,
                resume.state.as_str()
            ),
            CHECK_REQUEST_STATE_MESSAGE,
        ));
    }
    Ok(ApprovalAction::new(GuardedCallArguments {
        version: resume.version.clone(),
        attempt: Some(resume.attempt),
        plan_hash: resume.plan_hash.clone(),
        ticket: resume.ticket.clone().unwrap_or_default(),
        resume: Some(resume.number),
        ..GuardedCallArguments::new("withdraw", &resume.id, reason, context)
    }))
}

/// Marks a stored provider lookup as disputed. The lookup is kept but never counts as proof again, and the
/// idempotency record is escalated.
pub fn mark_look_up_as_disputed(
    lookup: EvidenceId,
    history: &RecordWithHistory,
    reason: &str,
    ticket: &str,
    context: &OperatorContext,
) -> Result<ApprovalAction, StepRefusal> {
    check_same_environment(&context.environment, history)?;
    let Some(evidence) = history
        .evidence
        .iter()
        .find(|evidence| evidence.id == Some(lookup))
    else {
        return Err(StepRefusal::new(
            format!("This record has no lookup {lookup}."),
            "Run unstuck show to list its lookups.",
        ));
    };
    if let Some(disputed) = &evidence.disputed {
        return Err(StepRefusal::unsent(
            format!("{lookup} is already disputed by {disputed}."),
            "",
        ));
    }
    if is_this_operator(evidence.operator.as_str(), context) {
        return Err(StepRefusal::new(
            "You cannot dispute your own lookup.",
            "Look the payment up again.",
        ));
    }
    if reason.trim().is_empty() || ticket.trim().is_empty() {
        return Err(StepRefusal::new(
            "A dispute needs a reason and a ticket.",
            "Give both, because someone will have to review the dispute.",
        ));
    }
    let record = &history.detail.record;
    Ok(ApprovalAction::new(GuardedCallArguments {
        version: record.version.clone(),
        attempt: record.attempt,
        ticket: ticket.trim().to_owned(),
        evidence_id: Some(lookup),
        ..GuardedCallArguments::new("dispute", &record.id, reason, context)
    }))
}

fn check_may_approve_or_refuse(
    request: &ApprovalRequest,
    context: &OperatorContext,
    now: Instant,
) -> Result<(), StepRefusal> {
    check_still_waiting(request)?;
    if now > request.expires_at {
        return Err(StepRefusal::new(
            format!(
                "The request expired at {}.",
                time::format_time_dated_unless_today(request.expires_at, now)
            ),
            "The requester can ask for approval again.",
        ));
    }
    if is_this_operator(request.operator.as_str(), context) {
        return Err(StepRefusal::new(
            "You cannot approve or refuse your own plan.",
            "Ask another approver.",
        ));
    }
    if request.session_user == context.role {
        return Err(StepRefusal::new(
            format!(
                "The request was made by the same database user ({}).",
                context.role
            ),
            "An approver has to connect as a different database user.",
        ));
    }
    Ok(())
}

fn check_still_waiting(request: &ApprovalRequest) -> Result<(), StepRefusal> {
    if request.state != ApprovalState::Waiting {
        let why = format!("The request is already {}.", request.state.as_str());
        return Err(StepRefusal::unsent(why, CHECK_REQUEST_STATE_MESSAGE));
    }
    Ok(())
}

fn is_this_operator(name: &str, context: &OperatorContext) -> bool {
    let own = context.operator.as_str();
    name.trim().eq_ignore_ascii_case(own.trim())
}

fn check_same_environment(
    environment: &Environment,
    record: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    if record.environment.as_ref() == Some(&environment.name) {
        return Ok(());
    }
    let name = record.environment.as_deref().unwrap_or("not named");
    Err(StepRefusal::unsent(
        format!(
            "The database's environment is {name}, but unstuck is configured for {environment}."
        ),
        "Check the environment and the database address.",
    ))
}

fn approval_response_command(
    request: &ApprovalRequest,
    action: &'static str,
    reason: &str,
    context: &OperatorContext,
) -> GuardedCallArguments {
    GuardedCallArguments {
        version: request.version.clone(),
        attempt: request.attempt,
        plan_hash: request.plan_hash.clone(),
        ticket: request.ticket.clone().unwrap_or_default(),
        request: Some(request.number),
        ..GuardedCallArguments::new(action, &request.id, reason, context)
    }
}
