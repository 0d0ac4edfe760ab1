//! Turns a record and a new lookup into the step that `unstuck resume` prints and may save.

use super::{SavedPlanStep, UnwantedRetry};
use crate::action::RequestedAction;
use crate::advice::DecisionRequest;
use crate::approval::{ApprovalProgress, ApprovalRequirement};
use crate::plan::{Plan, PlanAssumptions, plan_action};
use crate::plan_line::PlanLine;
use crate::record_history::{RecordWithHistory, UNSTORED_LOOK_UP_ID};
use crate::standing::Standing;
use crate::uncharged::Obstacle;
use payments::application::{FinishViaAppInstruction, RecordedPaidState};
use payments::balance::PaymentState;
use payments::evidence::{Evidence, LookupOutcome, Statement};
use payments::ids::{ProviderRef, Tenant};
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::pool::Suggestion;
use payments::record::{Record, RecordStatus};
use payments::recovery::{ClientRetry, RecoveryStep};
use payments::resume::{Correction, NamedStep, ResumeKind};
use payments::time::{self, Now};

const PROOF_ADVICE: &str = "This lookup is not stored, so it does not count as proof. With --act and --step hand_back or \
    --step not_charged, unstuck resume makes both lookups by itself.";

const STATEMENT_ADVICE: &str =
    "To end it now, state what the provider's portal shows with unstuck resume --stated FILE.";

/// The proposed recovery step for one idempotency record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposedRecoveryStep {
    pub record: Record,
    /// The order code that customers quote.
    pub order_code: Option<String>,
    /// The tenant within which the order's id is unique.
    pub(super) order_tenant: Option<Tenant>,
    /// It is `None` if the payment could not be looked up.
    pub standing: Option<Standing>,
    pub step: NextStep,
    /// The correction that is refused only because corrections are off.
    pub withheld: Option<Correction>,
    /// The effect of the recovery step, or the reason why nothing is done.
    pub why: String,
    pub charge: Option<ProviderRef>,
    pub approval: ApprovalRequirement,
    /// The instruction for the team's application, if that application marks payments as paid or failed itself.
    pub instruction: Option<FinishViaAppInstruction>,
    /// Whether the provider has charged the customer, and the payment service has not recorded that yet.
    pub awaits_payment: bool,
    /// What the client's retry gets after the step, if it is planned.
    pub retry: Option<ClientRetry>,
    /// The recovery step as it is saved in the plan file, or `None` if it is not part of the plan.
    pub planned: Option<SavedPlanStep>,
    pub(super) progress: ApprovalProgress,
    /// What has to be set up before anybody carries the planned step out.
    pub(super) missing_setup: Option<&'static str>,
    /// Whether it is left out only because the plan is for another step.
    pub(super) has_other_step: bool,
    pub assumptions: Option<PlanAssumptions>,
    pub unwanted_retry: Option<UnwantedRetry>,
    /// The charges that have to be recorded for other payments before this one's `none` is written.
    pub(super) after: Vec<ProviderRef>,
    /// Whether only a statement can end the payment today.
    pub needs_statement: bool,
    /// What the pool proposes to state about a payment that needs a statement.
    pub proposed_statement: Option<Statement>,
    /// The charge that only its amount and time speak for.
    pub nearest_charge: Option<ProviderRef>,
}

impl ProposedRecoveryStep {
    /// Chooses the step from a lookup that was just made, which does not have to be stored.
    pub fn new(
        mut record: RecordWithHistory,
        lookup: Evidence,
        named: Option<NamedStep>,
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        let kept = lookup.kept_for_request();
        record.add_unstored_lookup(lookup);
        let standing = record.standing(context, record.at);
        let is_left_to_statement = standing
            .as_ref()
            .is_some_and(|own| own.next == NextStep::State)
            && !matches!(named, Some(NamedStep::Uncharged(_)));
        let rows = &record.detail.rows;
        let mut proposal = Self {
            order_code: rows.step_facts.order_code.clone(),
            order_tenant: rows.order.as_ref().and_then(|order| order.tenant.clone()),
            standing,
            unwanted_retry: UnwantedRetry::find(&record),
            after: (record.checked_statement()).map_or_default(|checked| checked.after.clone()),
            ..Self::from_record_with_history(record, named, context, now)
        };
        if let Some(step) = &mut proposal.planned
            && matches!(proposal.progress, ApprovalProgress::ToAsk { .. })
            && step.step.records_a_charge()
            && step.statement().is_none()
        {
            step.lookup = Some(Box::new(kept));
        }
        if is_left_to_statement && proposal.planned.is_none() && !proposal.needs_statement {
            proposal.why = format!("{} {STATEMENT_ADVICE}", proposal.why);
            proposal.needs_statement = true;
        }
        proposal
    }

    fn from_record_with_history(
        record: RecordWithHistory,
        named: Option<NamedStep>,
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        let decision = record.decide(&DecisionRequest::new(context, record.at).naming(named));
        if let Some(objection) = record.objection_to_open_request(&decision) {
            let why = objection.to_string();
            return Self::unplanned(record.detail.record, NextStep::Escalate, why);
        }
        let chosen = record.step_after(&decision);
        if let RecoveryStep::Wait { why, .. } = &decision.step
            && record.awaits_capture(&decision)
        {
            return Self::unplanned(record.detail.record, NextStep::Wait, why.clone());
        }
        let (next, withheld) = (decision.step, decision.withheld);
        let instruction = record.instruction_for_application(&next, named);
        let awaits_payment =
            next.marks_paid() && record.detail.mapping.adopt.row_writes().is_none();
        let plan = plan_action(RequestedAction::Resume, named, &record, context, now);
        if let Ok(plan) = &plan
            && let Some(kind) = chosen.resume_kind()
        {
            return Self {
                instruction,
                awaits_payment,
                missing_setup: record.detail.mapping.unattended.setup_for(kind),
                retry: ClientRetry::after(&next, &record.detail, record.at),
                progress: plan.approval_status(&record, context),
                ..Self::from_plan(plan, chosen, kind, &record)
            };
        }
        if let Some(decision) = record.resume_request_awaiting_service() {
            let why = format!(
                "Decision {} is waiting for your service to {}, until {}.",
                decision.number.0,
                decision.service_task_text(),
                time::format_timestamp(decision.not_after)
            );
            return Self {
                // The new lookup may speak against the decision.
                instruction: instruction.and(record.instruction_for_pending_resume()),
                awaits_payment,
                ..Self::unplanned(record.detail.record, NextStep::Wait, why)
            };
        }
        let refused = match plan {
            Ok(_) => format!("The next step is to {}.", chosen.label()),
            Err(refusal) => refusal.to_string(),
        };
        let (step, why) = explain_unplanned(&record, next, chosen, refused);
        Self {
            withheld,
            instruction: instruction.filter(|instruction| instruction.not_runnable.is_some()),
            ..Self::unplanned(record.detail.record, step, why)
        }
    }

    /// Chooses the recovery step for a payment that could not be looked up at its provider. Such a step is never part
    /// of a plan.
    pub fn without_provider_look_up(
        record: RecordWithHistory,
        why: &str,
        context: &OperatorContext,
    ) -> Self {
        let decision = record.decide(&DecisionRequest::new(context, record.at));
        let (step, why) = if decision.step == RecoveryStep::NothingToDo {
            (NextStep::Nothing, format!("The record is done. {why}"))
        } else if let RecoveryStep::Refuse(refused) = decision.step
            && decision.row.needs_no_lookup()
        {
            (NextStep::Escalate, format!("{refused} {why}"))
        } else {
            (NextStep::Escalate, why.to_owned())
        };
        let own = &record.detail.record;
        let needs_statement =
            own.status == RecordStatus::Processing && !context.has_adapter_for(own);
        let why = if needs_statement {
            format!("{why} {STATEMENT_ADVICE}")
        } else {
            why
        };
        Self {
            needs_statement,
            order_code: record.detail.rows.step_facts.order_code,
            ..Self::unplanned(record.detail.record, step, why)
        }
    }

    fn unplanned(record: Record, step: NextStep, why: String) -> Self {
        Self {
            record,
            step,
            withheld: None,
            why,
            charge: None,
            approval: ApprovalRequirement::No,
            order_code: None,
            order_tenant: None,
            standing: None,
            instruction: None,
            awaits_payment: false,
            retry: None,
            planned: None,
            progress: ApprovalProgress::NotNeeded,
            missing_setup: None,
            has_other_step: false,
            unwanted_retry: None,
            assumptions: None,
            after: Vec::new(),
            needs_statement: step == NextStep::State,
            proposed_statement: None,
            nearest_charge: None,
        }
    }

    fn from_plan(
        plan: &Plan,
        step: NextStep,
        kind: ResumeKind,
        history: &RecordWithHistory,
    ) -> Self {
        let (rows, planned_at) = (&history.detail.rows, history.at);
        let record = plan.record();
        let change = plan.planned_change();
        let promises: Vec<String> = plan
            .planned_effects()
            .iter()
            .map(PlanLine::description)
            .collect();
        Self {
            charge: change.charge_id().cloned(),
            approval: plan.approval_requirement().clone(),
            planned: Some(SavedPlanStep {
                id: record.id.clone(),
                step: kind,
                version: record.version.clone(),
                order: record.order.clone(),
                named_order: None,
                tied_payment: record.payment.clone().filter(|_| rows.is_payment_only_tied),
                hash: plan.hash().clone(),
                promises: plan.planned_effects().to_vec(),
                planned_at,
                mapping: plan.installed_functions_hash().map(str::to_owned),
                lookup: None,
            }),
            assumptions: Some(plan.assumptions_and_guarantees().clone()),
            ..Self::unplanned(record.clone(), step, format!("{}.", promises.join("; ")))
        }
    }

    /// Returns what the lookup has shown about the money, unless the record is done.
    pub fn state(&self) -> Option<PaymentState> {
        if self.record.status == RecordStatus::Done {
            return None;
        }
        self.standing.as_ref().map(|standing| standing.state)
    }

    pub fn is_acknowledged(&self) -> bool {
        self.standing
            .as_ref()
            .is_some_and(|standing| standing.is_acknowledged)
    }

    pub fn suggest(&mut self, suggestion: Suggestion) {
        match suggestion {
            Suggestion::Proposed { statement, why } => {
                self.why = format!("Proposed: {} ({why}). {}", statement.as_typed(), self.why);
                self.proposed_statement = Some(statement);
            }
            Suggestion::Nearest(statement) => self.nearest_charge = statement.charge().cloned(),
        }
    }

    /// Takes a record out of a plan for a step that it cannot have.
    pub fn leave_out(&mut self, obstacle: Obstacle) {
        self.exclude(obstacle.why);
        self.step = obstacle.next;
        self.needs_statement = obstacle.next == NextStep::State;
        self.has_other_step = obstacle.has_other_step;
    }

    /// Returns the status code that the record replays once it is marked as not charged.
    pub(super) fn uncharged_response(&self) -> Option<i32> {
        let step = self.planned.as_ref()?;
        if step.step == ResumeKind::NotCharged
            && let Some(PlanLine::RecordDone { code }) = step.promises.last()
        {
            return *code;
        }
        None
    }

    /// Names a withheld correction as the step. This is for a payment that the operator has named. It is still not planned.
    #[must_use]
    pub fn showing_withheld_correction(mut self) -> Self {
        if let Some(correction) = self.withheld {
            self.step = NextStep::Correct(correction);
        }
        self
    }

    /// Returns a label that identifies the payment to people, using its order number where it has one.
    pub(crate) fn payment_label(&self) -> String {
        let by_order = self.order_code.as_ref().map(|code| format!("order {code}"));
        by_order.unwrap_or_else(|| self.record.id.to_string())
    }

    /// Returns the statement on which the step rests, if it is planned.
    pub fn statement(&self) -> Option<&Statement> {
        self.planned.as_ref()?.statement()
    }

    /// Whether the step is planned, and is one that a correction in the same plan could hold up.
    pub fn goes_before_corrections(&self) -> bool {
        self.planned.is_some() && self.step.goes_before_corrections()
    }

    /// Whether an approver has this step, or has approved it.
    pub fn has_open_request(&self) -> bool {
        matches!(
            self.progress,
            ApprovalProgress::Waits(_) | ApprovalProgress::Approved(_)
        )
    }

    pub(super) fn exclude(&mut self, why: String) {
        *self = Self {
            unwanted_retry: self.unwanted_retry.take(),
            order_code: self.order_code.take(),
            standing: self.standing.take(),
            ..Self::unplanned(self.record.clone(), NextStep::Escalate, why)
        };
    }
}

/// Says what a record needs instead of a planned step, and why.
fn explain_unplanned(
    record: &RecordWithHistory,
    next: RecoveryStep,
    chosen: NextStep,
    refused: String,
) -> (NextStep, String) {
    let lookup = record.newest_provider_look_up();
    match next {
        RecoveryStep::NothingToDo if record.is_failed_without_proof() => (NextStep::State, refused),
        RecoveryStep::NothingToDo if record.detail.mapping.application.is_some() => {
            let agreement = RecordedPaidState::from_record_detail(&record.detail);
            (NextStep::Nothing, agreement.describe().to_owned())
        }
        RecoveryStep::NothingToDo => (NextStep::Nothing, refused),
        RecoveryStep::Refuse(_) if chosen == NextStep::State => (chosen, refused),
        RecoveryStep::Refuse(_) if chosen == NextStep::Nothing => (
            chosen,
            "The charge was refunded, so no row has to record it.".to_owned(),
        ),
        // Waiting does not help here, because the next plan would make a first lookup again.
        RecoveryStep::Wait { why, .. } if lookup.is_some_and(is_unstored_absence) => {
            (NextStep::Wait, format!("{why} {PROOF_ADVICE}"))
        }
        RecoveryStep::Wait { why, look_again } => {
            let again = time::format_timestamp(look_again.max(record.at));
            (NextStep::Wait, format!("{why} Plan again after {again}."))
        }
        RecoveryStep::LookUpFirst { why } => (NextStep::Wait, format!("{why} Plan again.")),
        RecoveryStep::Refuse(_)
        | RecoveryStep::Adopt { .. }
        | RecoveryStep::FinishAsFailed { .. }
        | RecoveryStep::FinishAsReversed { .. }
        | RecoveryStep::Correct { .. }
        | RecoveryStep::LetRetry
        | RecoveryStep::FinishAsNotCharged => (NextStep::Escalate, refused),
    }
}

fn is_unstored_absence(lookup: &Evidence) -> bool {
    lookup.id == Some(UNSTORED_LOOK_UP_ID)
        && lookup.statement().is_none()
        && matches!(lookup.outcome, LookupOutcome::NotFound { .. })
}
