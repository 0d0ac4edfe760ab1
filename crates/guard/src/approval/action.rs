//! Requesting, approving, refusing and withdrawing. Each is checked here first and again by the
//! database.

use super::request::{ApprovalRequest, ApprovalState, ResumeRequest};
use crate::plan::{Command, OperatorInput, Phrase, Refused, change_for, check_binding};
use crate::record_facts::RecordFacts;
use crate::saved_plan::Summary;
use payments::environment::Environment;
use payments::ids::{EvidenceId, Holder, RecordId};
use payments::policy::Context;
use payments::time::{self, Instant};

/// A request, response or withdrawal that passed its checks. The store consumes it.
#[derive(Debug)]
pub struct ApprovalAction {
    order: Command,
}

impl ApprovalAction {
    /// Only the guard's own checks call this.
    pub(crate) fn new(order: Command) -> Self {
        Self { order }
    }

    /// Adds the totals of the whole plan to a request for approval.
    pub(crate) fn of_group(mut self, summary: &Summary) -> Self {
        if let Some(plan) = &mut self.order.plan {
            plan.group = Some(summary.clone());
        }
        self
    }

    /// Returns the arguments of the database function.
    pub fn order(&self) -> &Command {
        &self.order
    }

    pub fn id(&self) -> RecordId {
        self.order.id()
    }
}

const AGAIN: &str = "Nothing was sent. Check the request's current state.";

/// Approves a request. The approver must be another person, the plan must be intact, the approver's
/// own look-up must lead to the same plan, and the phrase must match.
pub fn approve(
    request: &ApprovalRequest,
    facts: &RecordFacts,
    input: &OperatorInput,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    let (phrase, evidence) = ready(request, facts, context)?;
    if !phrase.is(&input.phrase) {
        return Err(Refused::new(
            "The confirmation phrase does not match.",
            "Nothing was sent. Type the phrase exactly as shown.",
        ));
    }
    let mut order = answer(request, "approve", &input.reason, context);
    order.evidence_id = Some(evidence);
    order.verdict = Some("approved");
    Ok(ApprovalAction::new(order))
}

/// Returns the phrase that approves the request, or the reason why it cannot be approved.
pub fn approvable(
    request: &ApprovalRequest,
    facts: &RecordFacts,
    context: &Context,
) -> Result<Phrase, Refused> {
    ready(request, facts, context).map(|(phrase, _)| phrase)
}

/// Runs every check of an approval except that of the phrase.
fn ready(
    request: &ApprovalRequest,
    facts: &RecordFacts,
    context: &Context,
) -> Result<(Phrase, EvidenceId), Refused> {
    answerable(request, context, facts.at)?;
    here(&context.environment, facts)?;
    let record = &facts.detail.record;
    if record.id != request.id
        || record.version != request.version
        || record.attempt != request.attempt
    {
        return Err(Refused::new(
            "The record changed since the plan was made.",
            "The requester has to make a new plan.",
        ));
    }
    if let Some(plan) = &request.plan {
        let way_out = "The requester has to make a new plan.";
        check_binding(
            plan.mapping.as_deref(),
            &plan.promises,
            &facts.detail.terms,
            way_out,
        )?;
    }
    let Some(plan) = request
        .plan
        .as_ref()
        .filter(|plan| plan.is_intact(request, &facts.detail.terms))
    else {
        return Err(Refused::new(
            "The plan does not match its hash, so it may do something other than what it \
             says.",
            "Refuse the request, and tell the payments lead.",
        ));
    };
    if record.payment.is_none() && record.order != plan.record.order {
        return Err(Refused::new(
            "Your own look-up shows a different order from the one in the plan.",
            "Refuse the request, or look the payment up again.",
        ));
    }
    let asker = Holder::of_operator(&request.operator);
    let (own, evidence) = change_for(facts, context, &asker)?;
    if own.as_str() != plan.change.as_str() || own.parts() != plan.change.parts() {
        return Err(Refused::new(
            format!(
                "Your own look-up leads to a different step ({}) from the plan ({}).",
                own.as_str(),
                plan.change.as_str()
            ),
            "Refuse the request, or look the payment up again.",
        ));
    }
    Ok((
        Phrase::of_approval(&context.environment, record, &request.plan_hash),
        evidence,
    ))
}

/// Refuses a request. This needs no look-up and no reason.
pub fn refuse(
    request: &ApprovalRequest,
    reason: &str,
    context: &Context,
    now: Instant,
) -> Result<ApprovalAction, Refused> {
    answerable(request, context, now)?;
    let mut order = answer(request, "refuse", reason, context);
    order.verdict = Some("refused");
    Ok(ApprovalAction::new(order))
}

/// Withdraws the operator's own request while it is still waiting.
pub fn withdraw(
    request: &ApprovalRequest,
    reason: &str,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    if request.state != ApprovalState::Waiting {
        return Err(Refused::new(
            format!("The request is already {}.", request.state.as_str()),
            AGAIN,
        ));
    }
    if request.operator != context.operator {
        return Err(Refused::new(
            format!("Only {} can withdraw this request.", request.operator),
            "An approver can refuse it instead.",
        ));
    }
    Ok(ApprovalAction::new(answer(
        request, "withdraw", reason, context,
    )))
}

/// Withdraws a retry request that no recoverer has claimed. Any operator may do this, because it
/// cannot cause a charge.
pub fn withdraw_retry_request(
    resume: &ResumeRequest,
    reason: &str,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    if !resume.state.is_untaken() {
        return Err(Refused::new(
            format!("{} is already {}.", resume.number, resume.state.as_str()),
            AGAIN,
        ));
    }
    Ok(ApprovalAction::new(Command {
        version: resume.version.clone(),
        attempt: Some(resume.attempt),
        plan_hash: resume.plan_hash.clone(),
        ticket: resume.ticket.clone().unwrap_or_default(),
        resume: Some(resume.number),
        ..Command::new("withdraw", &resume.id, reason, context)
    }))
}

/// Disputes a stored look-up. It is kept but is never proof again, and the record is escalated.
pub fn dispute(
    look_up: EvidenceId,
    facts: &RecordFacts,
    reason: &str,
    ticket: &str,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    here(&context.environment, facts)?;
    let Some(evidence) = facts
        .evidence
        .iter()
        .find(|evidence| evidence.id == Some(look_up))
    else {
        return Err(Refused::new(
            format!("This record has no look-up {look_up}."),
            "Run unstuck show to list its look-ups.",
        ));
    };
    if let Some(disputed) = &evidence.disputed {
        return Err(Refused::new(
            format!("{look_up} is already disputed by {disputed}."),
            "Nothing was sent.",
        ));
    }
    if evidence
        .operator
        .as_str()
        .trim()
        .eq_ignore_ascii_case(context.operator.as_str().trim())
    {
        return Err(Refused::new(
            "You cannot dispute your own look-up.",
            "Look the payment up again.",
        ));
    }
    if reason.trim().is_empty() || ticket.trim().is_empty() {
        return Err(Refused::new(
            "A dispute needs a reason and a ticket.",
            "Give both, because someone will have to review the dispute.",
        ));
    }
    let record = &facts.detail.record;
    Ok(ApprovalAction::new(Command {
        version: record.version.clone(),
        attempt: record.attempt,
        ticket: ticket.trim().to_owned(),
        evidence_id: Some(look_up),
        ..Command::new("dispute", &record.id, reason, context)
    }))
}

/// Checks that this operator may approve or refuse the request.
fn answerable(request: &ApprovalRequest, context: &Context, now: Instant) -> Result<(), Refused> {
    let same = |a: &str, b: &str| a.trim().eq_ignore_ascii_case(b.trim());
    if request.state != ApprovalState::Waiting {
        return Err(Refused::new(
            format!("The request is already {}.", request.state.as_str()),
            AGAIN,
        ));
    }
    if now > request.expires_at {
        return Err(Refused::new(
            format!(
                "The request expired at {}.",
                time::dated(request.expires_at, now)
            ),
            "The requester can ask for approval again.",
        ));
    }
    if same(request.operator.as_str(), context.operator.as_str()) {
        return Err(Refused::new(
            "You cannot approve or refuse your own plan.",
            "Ask another approver.",
        ));
    }
    if request.session_user == context.role {
        return Err(Refused::new(
            format!(
                "The request was made by the same database user ({}).",
                context.role
            ),
            "An approver has to connect as a different database user.",
        ));
    }
    Ok(())
}

fn here(environment: &Environment, facts: &RecordFacts) -> Result<(), Refused> {
    if facts.environment.as_ref() == Some(&environment.name) {
        return Ok(());
    }
    let name = facts.environment.as_deref().unwrap_or("not named");
    Err(Refused::new(
        format!(
            "The database's environment is {name}, but unstuck is configured for {environment}."
        ),
        "Nothing was sent. Check the environment and the database address.",
    ))
}

fn answer(
    request: &ApprovalRequest,
    action: &'static str,
    reason: &str,
    context: &Context,
) -> Command {
    Command {
        version: request.version.clone(),
        attempt: request.attempt,
        plan_hash: request.plan_hash.clone(),
        ticket: request.ticket.clone().unwrap_or_default(),
        request: Some(request.number),
        ..Command::new(action, &request.id, reason, context)
    }
}
