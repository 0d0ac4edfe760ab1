//! Confirms a saved plan, and checks each of its steps again before it becomes a change.

use super::summary::sum_subtotals;
use super::{PlanId, PlanOrigin, SavedPlan, SavedPlanStep};
use crate::action::RequestedAction;
use crate::approval::{ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use crate::plan::{
    Armed, ConfirmationPhrase, OperatorInput, StepRefusal, check_mapping_and_order_unchanged,
    named_step, plan_action,
};
use crate::record_history::RecordWithHistory;
use payments::policy::OperatorContext;
use payments::time::{self, Instant, Now};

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
            return Err(needs_new_plan("The plan does not match its id."));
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
        self.confirmation_phrase(context).check_typed(&input)?;
        let (id, _) = self
            .encode()
            .map_err(|why| needs_new_plan(format!("The plan has no id: {why}.")))?;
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

    /// Whether a run for these records can do nothing but request approval.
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
        if let Some(request) = own.max_by_key(|request| request.number) {
            if request.state == ApprovalState::Waiting {
                return Ok((!self.operator_input.breaks_glass()).then_some(request));
            }
            // An approved step runs even if its plan has expired meanwhile.
            if request.state == ApprovalState::Approved {
                return Ok(None);
            }
            // A script that applies a plan in a loop must not ask again for what an approver refused.
            if self.id.is_suffix_of_audit_reason(&request.reason) {
                let why = format!("Request {}: {}.", request.number, request.outcome_text());
                return Err(needs_new_plan(why));
            }
        }
        self.check_not_expired(start)?;
        Ok(None)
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
            return Err(needs_new_plan("The step is not part of this plan."));
        }
        check_record_unchanged(step, record)?;
        let named = named_step(step.step, &step.promises);
        let plan = plan_action(RequestedAction::Resume, named, record, context, now)?;
        if *plan.hash() != step.hash
            && step.retries_by_command()
            && let Some(why) = record.describe_other_purchase()
        {
            return Err(needs_new_plan(why));
        }
        if *plan.hash() != step.hash || plan.record().order != step.order {
            let why = "The provider was asked again, and its response no longer leads to the planned \
                       step with this configuration and these rows, so the step was skipped.";
            return Err(needs_new_plan(why));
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
                return Err(needs_new_plan(
                    "Break-glass needs a request that is still waiting for an approver.",
                ));
            }
            ApprovalProgress::ToAsk { .. } => {
                self.check_not_expired(start)?;
                let mut request = plan.request_approval(record, &tagged, context, now)?;
                if is_group {
                    request = request.with_plan_summary(&self.plan.summary);
                }
                return Ok(PlanStepNextAction::RequestApproval(Box::new(request)));
            }
            ApprovalProgress::NotNeeded => self.check_not_expired(start)?,
            ApprovalProgress::Approved(_) => {}
        }
        // Any operator can overwrite saved evidence, and a search index may lag, so neither authorises a change.
        let lookup = record.newest_provider_look_up();
        if lookup
            .is_some_and(|lookup| lookup.is_from_saved_evidence() || lookup.is_from_search_index())
        {
            return Err(needs_new_plan(
                "The step was expected to wait for approval, so its charge was not read again.",
            ));
        }
        let mut input = if is_group {
            tagged
        } else {
            self.operator_input.clone()
        };
        // The confirmation of the whole plan covers this step's hash, and so its phrase.
        let phrase = plan.confirmation_phrase();
        phrase.display_text().clone_into(&mut input.phrase);
        let armed = plan.authorise(record, &input, context, now)?;
        Ok(PlanStepNextAction::Act(Box::new(armed)))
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
        if start == FirstOrContinuedRun::First
            && let Some(at) = self.expired_at
        {
            let why = format!("The plan expired at {}.", time::format_timestamp(at));
            return Err(needs_new_plan(why));
        }
        Ok(())
    }
}

fn check_record_unchanged(
    step: &SavedPlanStep,
    history: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    let record = &history.detail.record;
    if record.version != step.version {
        let status = &record.status;
        let why = format!("The record changed after the plan was made (its status is {status}).");
        return Err(needs_new_plan(why));
    }
    let mapping = step.mapping.as_deref();
    check_mapping_and_order_unchanged(mapping, &step.promises, &history.detail, needs_new_plan)
}

fn needs_new_plan(why: impl Into<String>) -> StepRefusal {
    StepRefusal::unapplied(why, "Make a new plan.")
}
