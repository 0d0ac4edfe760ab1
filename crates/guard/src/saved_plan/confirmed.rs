//! A plan that its operator has confirmed, and the checks that turn each of its steps into a change.

use super::summary::sum_subtotals;
use super::{PlanId, PlanOrigin, SavedPlan, SavedPlanStep};
use crate::action::RequestedAction;
use crate::approval::{ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use crate::plan::{
    Armed, ConfirmationPhrase, OperatorInput, StepRefusal, check_mapping_and_order_unchanged,
    named_step, plan_action,
};
use crate::record_history::RecordWithHistory;
use payments::evidence::Evidence;
use payments::policy::OperatorContext;
use payments::time::{self, Instant, Now};

const NEW_PLAN_ADVICE: &str = "Make a new plan.";

/// A saved plan that the operator has confirmed, with the reason and the ticket. Only [`SavedPlan::confirm_by_id`] and
/// [`SavedPlan::confirm_by_phrase`] create one.
#[derive(Debug)]
pub struct ConfirmedPlan {
    id: PlanId,
    plan: SavedPlan,
    operator_input: OperatorInput,
    /// The time at which the plan expired. It is set only if the plan was already expired when it was confirmed.
    expired_at: Option<Instant>,
}

/// Whether a plan is run for the first time, or an earlier run has already carried out one of its steps. An expired
/// plan can be continued, but not started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FirstOrContinuedRun {
    First,
    Continued,
}

/// The next thing to do for one step of a confirmed plan: execute it, request approval, or wait for approval.
#[derive(Debug)]
pub enum PlanStepNextAction {
    Act(Box<Armed>),
    RequestApproval(Box<ApprovalAction>),
    AwaitApproval(Box<ApprovalRequest>),
}

impl SavedPlan {
    /// Returns the phrase that confirms the plan in the console. That of a single step names its payment.
    pub fn confirmation_phrase(&self, context: &OperatorContext) -> ConfirmationPhrase {
        let (count, money) = sum_subtotals(&self.summary.planned);
        let phrase = match self.only_step() {
            Some(step) => {
                let money = money.iter().next();
                ConfirmationPhrase::new(&context.environment, &step.id, money.as_ref(), &step.hash)
            }
            None => ConfirmationPhrase::for_batch(&context.environment, count, &money),
        };
        if self.steps.iter().any(SavedPlanStep::retries_by_command) {
            return phrase.for_charging();
        }
        phrase
    }

    /// Confirms a saved plan whose id the operator has typed. The id is a hash of the whole plan, so it replaces the
    /// confirmation phrase, and an expired plan can still be continued, or carried out once approved.
    pub fn confirm_by_id(
        self,
        id: PlanId,
        operator_input: OperatorInput,
        here: &PlanOrigin,
        context: &OperatorContext,
        now: Now,
    ) -> Result<ConfirmedPlan, StepRefusal> {
        self.check_same_operator_and_database(here)?;
        operator_input.check_reason_and_ticket(&context.policy)?;
        if operator_input.breaks_glass() {
            operator_input.check_incident(&context.policy)?;
            if self.only_step().is_none() {
                return Err(StepRefusal::new(
                    "Break-glass is for one payment at a time.",
                    "Wait for the approver.",
                ));
            }
        }
        if !self.has_id(&id) {
            return Err(StepRefusal::unapplied(
                "The plan does not match its id.",
                NEW_PLAN_ADVICE,
            ));
        }
        let expired_at = self.is_expired(now).then_some(self.expires_at);
        Ok(ConfirmedPlan {
            id,
            plan: self,
            operator_input,
            expired_at,
        })
    }

    /// Confirms a plan with the phrase that the operator typed. The plan must be one that this process made and is
    /// showing, and its expiry applies to each step, as with [`Self::confirm_by_id`].
    pub fn confirm_by_phrase(
        self,
        input: OperatorInput,
        context: &OperatorContext,
        now: Now,
    ) -> Result<ConfirmedPlan, StepRefusal> {
        if !self
            .confirmation_phrase(context)
            .matches_input(&input.phrase)
        {
            return Err(StepRefusal::unsent(
                "The confirmation phrase does not match.",
                "Type the phrase exactly as shown.",
            ));
        }
        let (id, _) = self.encode().map_err(|why| {
            StepRefusal::unapplied(format!("The plan has no id: {why}."), NEW_PLAN_ADVICE)
        })?;
        let here = self.origin.clone();
        self.confirm_by_id(id, input, &here, context, now)
    }
}

impl ConfirmedPlan {
    pub fn id(&self) -> &PlanId {
        &self.id
    }

    pub fn steps(&self) -> &[SavedPlanStep] {
        &self.plan.steps
    }

    /// Returns true if running the plan for these idempotency records can do nothing but request approval for its
    /// steps.
    pub fn only_requests_approval(&self, records: &[RecordWithHistory]) -> bool {
        let mut requests = records.iter().flat_map(|record| &record.approvals);
        self.plan.summary.needing_approval == self.plan.steps.len()
            && requests.all(|request| request.state != ApprovalState::Approved)
    }

    /// Runs the checks of a plan step that need no provider lookup. Returns the step's approval request if that is
    /// waiting for an approver.
    pub fn precheck_step<'f>(
        &self,
        step: &SavedPlanStep,
        record: &'f RecordWithHistory,
        start: FirstOrContinuedRun,
        context: &OperatorContext,
    ) -> Result<Option<&'f ApprovalRequest>, StepRefusal> {
        check_record_unchanged(step, record)?;
        let requests = record.approvals.iter();
        let own = requests.filter(|request| {
            request.plan_hash == step.hash && request.is_from_current_operator(context)
        });
        match own.max_by_key(|request| request.number) {
            Some(request) if request.state == ApprovalState::Waiting => {
                Ok((!self.operator_input.breaks_glass()).then_some(request))
            }
            Some(request) if request.state == ApprovalState::Approved => Ok(None),
            // A script that applies a plan in a loop must not ask again for what an approver refused.
            Some(request) if self.id.is_suffix_of_audit_reason(&request.reason) => {
                let why = format!("Request {}: {}.", request.number, request.outcome_text());
                Err(StepRefusal::unapplied(why, NEW_PLAN_ADVICE))
            }
            Some(_) | None => self.check_not_expired(start).map(|()| None),
        }
    }

    /// Plans a step of the saved plan again, using a provider lookup that was just stored, and returns what to do
    /// next. It refuses the step if the record or the resulting plan has changed.
    pub fn next(
        &self,
        step: &SavedPlanStep,
        record: &RecordWithHistory,
        start: FirstOrContinuedRun,
        context: &OperatorContext,
        now: Now,
    ) -> Result<PlanStepNextAction, StepRefusal> {
        if !self.plan.steps.iter().any(|own| std::ptr::eq(own, step)) {
            return Err(StepRefusal::unapplied(
                "The step is not part of this plan.",
                NEW_PLAN_ADVICE,
            ));
        }
        check_record_unchanged(step, record)?;
        let named = named_step(step.step, &step.promises);
        let plan = plan_action(RequestedAction::Resume, named, record, context, now)?;
        if *plan.hash() != step.hash
            && step.retries_by_command()
            && let Some(why) = record.describe_other_purchase()
        {
            return Err(StepRefusal::unapplied(why, NEW_PLAN_ADVICE));
        }
        if *plan.hash() != step.hash || plan.record().order != step.order {
            let why = "The provider was asked again, and its response no longer leads to the planned \
                       step with this configuration and these rows, so the step was skipped.";
            return Err(StepRefusal::unapplied(why, NEW_PLAN_ADVICE));
        }
        let is_group = self.plan.steps.len() > 1;
        let progress = plan.approval_status(record, context);
        let tagged = OperatorInput {
            reason: self
                .logged_id(&progress)
                .append_to_approval_reason(&self.operator_input.reason),
            ..self.operator_input.clone()
        };
        let breaks_glass = self.operator_input.breaks_glass();
        match progress {
            ApprovalProgress::Waits(request) if breaks_glass => {
                self.check_not_expired(start)?;
                step.check_break_glass(&request, record.at)?;
            }
            ApprovalProgress::Waits(request) => {
                return Ok(PlanStepNextAction::AwaitApproval(request));
            }
            ApprovalProgress::ToAsk { .. } if breaks_glass => {
                return Err(StepRefusal::unapplied(
                    "Break-glass needs a request that is still waiting for an approver.",
                    NEW_PLAN_ADVICE,
                ));
            }
            ApprovalProgress::ToAsk { .. } => {
                self.check_not_expired(start)?;
                let request = plan.request_approval(record, &tagged, context, now)?;
                let request = if is_group {
                    request.with_plan_summary(&self.plan.summary)
                } else {
                    request
                };
                return Ok(PlanStepNextAction::RequestApproval(Box::new(request)));
            }
            ApprovalProgress::NotNeeded => self.check_not_expired(start)?,
            ApprovalProgress::Approved(_) => {}
        }
        if record
            .newest_provider_look_up()
            .is_some_and(Evidence::is_from_saved_evidence)
        {
            return Err(StepRefusal::unapplied(
                "The step was expected to wait for approval, so its charge was not read again.",
                NEW_PLAN_ADVICE,
            ));
        }
        // The confirmation of the whole plan covers this step's hash, and so its phrase.
        let input = OperatorInput {
            phrase: plan.confirmation_phrase().display_text().to_owned(),
            ..if is_group {
                tagged
            } else {
                self.operator_input.clone()
            }
        };
        Ok(PlanStepNextAction::Act(Box::new(
            plan.authorise(record, &input, context, now)?,
        )))
    }

    /// Returns the id under which a step is logged. The console keeps no plan file and draws an approved plan again, so
    /// it uses the id that the approver saw.
    fn logged_id(&self, progress: &ApprovalProgress) -> PlanId {
        if let ApprovalProgress::Approved(request) = progress
            && self.plan.file_id.is_none()
            && let Some(approved) = PlanId::parse_from_reason(&request.reason)
        {
            return approved;
        }
        self.id.clone()
    }

    fn check_not_expired(&self, start: FirstOrContinuedRun) -> Result<(), StepRefusal> {
        match self
            .expired_at
            .filter(|_| start == FirstOrContinuedRun::First)
        {
            Some(at) => Err(StepRefusal::unapplied(
                format!("The plan expired at {}.", time::format_timestamp(at)),
                NEW_PLAN_ADVICE,
            )),
            None => Ok(()),
        }
    }
}

fn check_record_unchanged(
    step: &SavedPlanStep,
    history: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    let record = &history.detail.record;
    if record.version == step.version {
        return check_mapping_and_order_unchanged(
            step.mapping.as_deref(),
            &step.promises,
            &history.detail,
            |why| StepRefusal::unapplied(why, NEW_PLAN_ADVICE),
        );
    }
    let why = format!(
        "The record changed after the plan was made (its status is {}).",
        record.status
    );
    Err(StepRefusal::unapplied(why, NEW_PLAN_ADVICE))
}
