//! Asking, answering and taking back: each checked here first, each re-checked by the database.

use super::request::{ApprovalRequest, ApprovalState, ResumeRequest};
use crate::plan::{Command, Phrase, Refused, Words, change_for};
use crate::record_facts::RecordFacts;
use payments::environment::Environment;
use payments::ids::{EvidenceId, Holder, RecordId};
use payments::policy::Context;
use payments::time::{self, Instant};

/// A step of an approval that passed its checks: a question, an answer, or a withdrawal. The store uses it up.
#[derive(Debug)]
pub struct ApprovalAction {
    order: Command,
}

impl ApprovalAction {
    /// Only the guard's own checks come here.
    pub(crate) fn new(order: Command) -> Self {
        Self { order }
    }

    /// What the database function is told.
    pub fn order(&self) -> &Command {
        &self.order
    }

    pub fn id(&self) -> RecordId {
        self.order.id()
    }
}

const AGAIN: &str = "Nothing was sent. Read it again.";

/// A yes: by somebody else, to a plan that is intact, on a look-up of one's own that leads to the very same plan,
/// with the phrase typed.
pub fn approve(
    request: &ApprovalRequest,
    facts: &RecordFacts,
    words: &Words,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    let (phrase, evidence) = ready(request, facts, context)?;
    if !phrase.is(&words.phrase) {
        return Err(Refused::new(
            "The phrase is not the same.",
            "Nothing was sent. Type it as it is shown.",
        ));
    }
    let mut order = answer(request, "approve", &words.reason, context);
    order.evidence_id = Some(evidence);
    order.verdict = Some("approved");
    Ok(ApprovalAction::new(order))
}

/// What has to be typed to approve; or what stands in the way.
pub fn approvable(
    request: &ApprovalRequest,
    facts: &RecordFacts,
    context: &Context,
) -> Result<Phrase, Refused> {
    ready(request, facts, context).map(|(phrase, _)| phrase)
}

/// Every check of a yes but the phrase.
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
            "Whoever asked must make a new plan.",
        ));
    }
    let Some(plan) = request
        .plan
        .as_ref()
        .filter(|plan| plan.is_intact(request, &facts.detail.terms))
    else {
        return Err(Refused::new(
            "The plan does not fit its hash: what you read may not be what would be done.",
            "Refuse it, and tell the payments lead.",
        ));
    };
    if record.payment.is_none() && record.order != plan.record.order {
        return Err(Refused::new(
            "Your own look-up names another order than the plan.",
            "Refuse it, or look again (a l).",
        ));
    }
    let asker = Holder::of_operator(&request.operator);
    let (own, evidence) = change_for(facts, context, &asker)?;
    if own.word() != plan.change.word() || own.parts() != plan.change.parts() {
        return Err(Refused::new(
            format!(
                "Your own look-up leads to another step ({}) than the plan ({}).",
                own.word(),
                plan.change.word()
            ),
            "Refuse it, or look again (a l).",
        ));
    }
    Ok((
        Phrase::of_approval(&context.environment, record, &request.plan_hash),
        evidence,
    ))
}

/// A no. It needs no look-up and no reason.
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

/// The asker takes a question back that nobody answered.
pub fn withdraw(
    request: &ApprovalRequest,
    reason: &str,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    if request.state != ApprovalState::Waiting {
        return Err(Refused::new(
            format!("The request is {} already.", request.state.word()),
            AGAIN,
        ));
    }
    if request.operator != context.operator {
        return Err(Refused::new(
            format!("Only {} may take it back.", request.operator),
            "An approver refuses it instead.",
        ));
    }
    Ok(ApprovalAction::new(answer(
        request, "withdraw", reason, context,
    )))
}

/// Cancels a hand back that no recoverer has claimed. Any operator may call it: cancelling cannot cause a charge.
pub fn withdraw_hand_back(
    resume: &ResumeRequest,
    reason: &str,
    context: &Context,
) -> Result<ApprovalAction, Refused> {
    if !resume.state.is_untaken() {
        return Err(Refused::new(
            format!("{} is {} already.", resume.number, resume.state.word()),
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

/// Says that a stored look-up is not to be believed. It stays and is never proof again; the record goes to a person.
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
            "unstuck show lists those it has.",
        ));
    };
    if let Some(disputed) = &evidence.disputed {
        return Err(Refused::new(
            format!("{look_up} is disputed already, by {disputed}."),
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
            "Nobody disputes their own look-up.",
            "Look the payment up again.",
        ));
    }
    if reason.trim().is_empty() || ticket.trim().is_empty() {
        return Err(Refused::new(
            "A dispute has a reason and a ticket.",
            "Somebody will have to decide on them.",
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

/// What stands in the way of any answer of this person.
fn answerable(request: &ApprovalRequest, context: &Context, now: Instant) -> Result<(), Refused> {
    let same = |a: &str, b: &str| a.trim().eq_ignore_ascii_case(b.trim());
    if request.state != ApprovalState::Waiting {
        return Err(Refused::new(
            format!("The request is {} already.", request.state.word()),
            AGAIN,
        ));
    }
    if now > request.expires_at {
        return Err(Refused::new(
            format!(
                "The request was open until {}.",
                time::clock(request.expires_at)
            ),
            "Whoever asked may ask again.",
        ));
    }
    if same(request.operator.as_str(), context.operator.as_str()) {
        return Err(Refused::new(
            "Nobody decides about their own plan.",
            "Ask a second person.",
        ));
    }
    if request.session_user == context.role {
        return Err(Refused::new(
            format!(
                "The request was made with this very login ({}).",
                context.role
            ),
            "A second person decides, with a login of their own.",
        ));
    }
    Ok(())
}

fn here(environment: &Environment, facts: &RecordFacts) -> Result<(), Refused> {
    if facts.environment.as_ref() == Some(&environment.name) {
        return Ok(());
    }
    let name = facts.environment.as_deref().unwrap_or("nothing");
    Err(Refused::new(
        format!("The database says it is {name}, the console {environment}."),
        "Nothing was sent. Check where you are.",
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
