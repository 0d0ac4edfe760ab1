//! A plan that its operator has confirmed, and the checks that turn each of its steps into a change.

use super::summary::total;
use super::{Origin, PlanId, SavedPlan, SavedStep};
use crate::action::Request;
use crate::approval::{ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use crate::plan::{Armed, OperatorInput, Phrase, Refused, check_binding, draw, letters};
use crate::record_facts::RecordFacts;
use payments::evidence::Evidence;
use payments::policy::{Context, Policy};
use payments::time::{self, Instant, Now};

const PLAN_AGAIN: &str = "Nothing was changed. Make a new plan.";

/// A plan with its reason and ticket. Only [`SavedPlan::confirm_by_id`] and
/// [`SavedPlan::confirm_by_phrase`] make one.
#[derive(Debug)]
pub struct Confirmed {
    id: PlanId,
    plan: SavedPlan,
    operator_input: OperatorInput,
    /// Set if the plan had expired when it was confirmed.
    expired_at: Option<Instant>,
}

/// Whether an earlier run of the plan has carried out a step. The plan's expiry limits only its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    First,
    Continued,
}

/// The next thing to do for one step.
#[derive(Debug)]
pub enum Next {
    Act(Box<Armed>),
    RequestApproval(Box<ApprovalAction>),
    AwaitApproval(Box<ApprovalRequest>),
}

impl SavedPlan {
    /// Returns the phrase that confirms the plan in the console.
    pub fn phrase(&self, context: &Context) -> Phrase {
        let (count, money) = total(&self.summary.planned);
        Phrase::of_bulk(&context.environment, count, &money)
    }

    /// Checks the reason and the ticket that all steps share.
    pub fn accepts_reason(input: &OperatorInput, policy: &Policy) -> Result<(), Refused> {
        let letters = letters(&input.reason);
        if letters < policy.reason_min {
            return Err(Refused::new(
                format!(
                    "The reason has {letters} letters, and at least {} are needed.",
                    policy.reason_min
                ),
                "Describe what you observed, not the action.",
            ));
        }
        if !policy.ticket_pattern.accepts(input.ticket.trim()) {
            return Err(Refused::new(
                "The ticket is not a valid incident or ticket id.",
                "Enter an id such as INC-2291.",
            ));
        }
        Ok(())
    }

    /// Confirms a plan whose id the operator has typed. The id covers the whole plan, so it takes
    /// the place of the phrase. An expired plan can still be continued, or carried out once approved.
    pub fn confirm_by_id(
        self,
        id: PlanId,
        operator_input: OperatorInput,
        here: &Origin,
        context: &Context,
        now: Now,
    ) -> Result<Confirmed, Refused> {
        self.check_origin(here)?;
        Self::accepts_reason(&operator_input, &context.policy)?;
        if !self.has_id(&id) {
            return Err(Refused::new("The plan does not match its id.", PLAN_AGAIN));
        }
        let expired_at = self.is_expired(now).then_some(self.expires_at);
        Ok(Confirmed {
            id,
            plan: self,
            operator_input,
            expired_at,
        })
    }

    /// Confirms a plan that this process has made, and that is on the screen. Its expiry applies
    /// to each step, as with [`Self::confirm_by_id`].
    pub fn confirm_by_phrase(
        self,
        input: OperatorInput,
        context: &Context,
        now: Now,
    ) -> Result<Confirmed, Refused> {
        if !self.phrase(context).is(&input.phrase) {
            return Err(Refused::new(
                "The confirmation phrase does not match.",
                "Nothing was sent. Type the phrase exactly as shown.",
            ));
        }
        let (id, _) = self
            .encode()
            .map_err(|why| Refused::new(format!("The plan has no id: {why}."), PLAN_AGAIN))?;
        let here = self.origin.clone();
        self.confirm_by_id(id, input, &here, context, now)
    }
}

impl Confirmed {
    pub fn id(&self) -> &PlanId {
        &self.id
    }

    pub fn steps(&self) -> &[SavedStep] {
        &self.plan.steps
    }

    /// Whether running the steps of these records can do nothing but request their approval.
    pub fn only_requests_approval(&self, records: &[RecordFacts]) -> bool {
        let mut requests = records.iter().flat_map(|facts| &facts.approvals);
        self.plan.summary.needing_approval == self.plan.steps.len()
            && requests.all(|request| request.state != ApprovalState::Approved)
    }

    /// Makes the checks that need no look-up. Returns the step's request if it waits for an approver.
    pub fn precheck<'f>(
        &self,
        step: &SavedStep,
        facts: &'f RecordFacts,
        start: Start,
        context: &Context,
    ) -> Result<Option<&'f ApprovalRequest>, Refused> {
        check_version(step, facts)?;
        let requests = facts.approvals.iter();
        let own =
            requests.filter(|request| request.plan_hash == step.hash && request.is_of(context));
        match own.max_by_key(|request| request.number) {
            Some(request) if request.state == ApprovalState::Waiting => Ok(Some(request)),
            Some(request) if request.state == ApprovalState::Approved => Ok(None),
            // A script that applies a plan in a loop must not ask again for what an approver refused.
            Some(request) if self.id.is_tag_of(&request.reason) => {
                let why = format!("Request {}: {}.", request.number, request.outcome_text());
                Err(Refused::new(why, PLAN_AGAIN))
            }
            Some(_) | None => self.check_not_expired(start).map(|()| None),
        }
    }

    /// Plans the step again from a look-up that was just stored, and goes on only if nothing has changed.
    pub fn next(
        &self,
        step: &SavedStep,
        facts: &RecordFacts,
        start: Start,
        context: &Context,
        now: Now,
    ) -> Result<Next, Refused> {
        if !self.plan.steps.iter().any(|own| std::ptr::eq(own, step)) {
            return Err(Refused::new(
                "The step is not part of this plan.",
                PLAN_AGAIN,
            ));
        }
        check_version(step, facts)?;
        let plan = draw(Request::Resume, facts, context, now)?;
        if *plan.hash() != step.hash || plan.record().order != step.order {
            let why = "The provider was asked again, and its response no longer leads to the planned \
                       step with this configuration and these rows, so the step was skipped.";
            return Err(Refused::new(why, PLAN_AGAIN));
        }
        let is_group = self.plan.steps.len() > 1;
        let tagged = OperatorInput {
            reason: self.id.tag(&self.operator_input.reason),
            ..self.operator_input.clone()
        };
        match plan.standing(facts, context) {
            ApprovalProgress::Waits(request) => return Ok(Next::AwaitApproval(request)),
            ApprovalProgress::ToAsk { .. } => {
                self.check_not_expired(start)?;
                let request = plan.ask(facts, &tagged, context, now)?;
                let request = if is_group {
                    request.of_group(&self.plan.summary)
                } else {
                    request
                };
                return Ok(Next::RequestApproval(Box::new(request)));
            }
            ApprovalProgress::NotNeeded => self.check_not_expired(start)?,
            ApprovalProgress::Approved(_) => {}
        }
        if facts
            .newest_evidence()
            .is_some_and(Evidence::is_from_saved_evidence)
        {
            return Err(Refused::new(
                "The step was expected to wait for approval, so its charge was not read again.",
                PLAN_AGAIN,
            ));
        }
        // The confirmation of the whole plan covers this step's hash, and so its phrase.
        let input = OperatorInput {
            phrase: plan.phrase().shown().to_owned(),
            ..if is_group {
                tagged
            } else {
                self.operator_input.clone()
            }
        };
        Ok(Next::Act(Box::new(plan.arm(facts, &input, context, now)?)))
    }

    fn check_not_expired(&self, start: Start) -> Result<(), Refused> {
        match self.expired_at.filter(|_| start == Start::First) {
            Some(at) => Err(Refused::new(
                format!("The plan expired at {}.", time::stamp(at)),
                PLAN_AGAIN,
            )),
            None => Ok(()),
        }
    }
}

fn check_version(step: &SavedStep, facts: &RecordFacts) -> Result<(), Refused> {
    let record = &facts.detail.record;
    if record.version == step.version {
        return check_binding(
            step.mapping.as_deref(),
            &step.promises,
            &facts.detail.terms,
            PLAN_AGAIN,
        );
    }
    let why = format!(
        "The record changed after the plan was made (its status is {}).",
        record.status
    );
    Err(Refused::new(why, PLAN_AGAIN))
}
