//! Turns a record and a new lookup into the step that `unstuck resume` prints and may save.

use std::collections::{BTreeMap, BTreeSet};

use super::{MAX_PLAN_STEPS, SavedPlanStep, UnwantedRetry};
use crate::action::RequestedAction;
use crate::advice::Request;
use crate::approval::{ApprovalProgress, ApprovalRequirement};
use crate::payment_state::PaymentState;
use crate::plan::{Plan, PlanAssumptions, plan_action};
use crate::plan_line::PlanLine;
use crate::record_history::{RecordWithHistory, UNSTORED_LOOK_UP_ID};
use crate::uncharged::Obstacle;
use payments::application::{FinishViaAppInstruction, RecordedPaidState};
use payments::command_line::CommandLine;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{OrderId, ProviderRef, Tenant};
use payments::money::Money;
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::record::{Record, RecordStatus};
use payments::recovery::{ClientRetry, Decision, RecoveryStep};
use payments::resume::{Correction, NamedStep, ResumeKind, UnchargedStep};
use payments::terms::ResumeExecutor;
use payments::time::{self, Instant, Now};

const PROOF_ADVICE: &str = "This lookup is not stored, so it does not count as proof. With --act and --step hand_back or \
    --step not_charged, unstuck resume makes both lookups by itself.";

/// The proposed recovery step for one idempotency record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposedRecoveryStep {
    pub record: Record,
    /// The order code that customers quote.
    pub order_code: Option<String>,
    /// The tenant within which the order's id is unique.
    pub(super) order_tenant: Option<Tenant>,
    /// What the provider lookup has shown about the payment's money.
    pub state: Option<PaymentState>,
    /// What the extra charges hold, if the purchase was charged twice.
    pub too_much: Option<Money>,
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
    pub(super) is_acknowledged: bool,
    pub assumptions: Option<PlanAssumptions>,
    pub unwanted_retry: Option<UnwantedRetry>,
}

impl ProposedRecoveryStep {
    /// Chooses the recovery step for the payment record in `record`, based on `look_up`. That provider lookup was just
    /// made, and does not have to be stored in the database.
    pub fn new(
        mut record: RecordWithHistory,
        look_up: Evidence,
        named: Option<NamedStep>,
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        if look_up.id.is_none() {
            let id = Some(UNSTORED_LOOK_UP_ID);
            record.evidence.insert(0, Evidence { id, ..look_up });
        }
        let is_open = record.detail.record.status != RecordStatus::Done;
        let is_unasked = is_open && !matches!(named, Some(NamedStep::Uncharged(_)));
        let in_group = if is_unasked {
            record.step_in_group(context, record.at)
        } else {
            None
        };
        let balance = if is_open { record.balance() } else { None };
        let mut proposal = Self {
            order_code: record.detail.rows.step_facts.order_code.clone(),
            order_tenant: record
                .detail
                .rows
                .order
                .as_ref()
                .and_then(|order| order.tenant.clone()),
            state: balance.as_ref().map(PaymentState::from_balance),
            too_much: balance.and_then(|balance| balance.too_much()),
            is_acknowledged: record.is_acknowledged(),
            unwanted_retry: UnwantedRetry::find(&record),
            ..Self::from_record_with_history(record, named, context, now)
        };
        if in_group.is_some() {
            proposal.state = Some(PaymentState::NoCharge);
        }
        proposal
    }

    fn from_record_with_history(
        record: RecordWithHistory,
        named: Option<NamedStep>,
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        let decision = record.decide(&Request::new(context, record.at).naming(named));
        if let Some(objection) = record.objection_to_open_request(&decision) {
            let why = objection.to_string();
            return Self::excluded_from_plan(record.detail.record, NextStep::Escalate, why);
        }
        let chosen = record.step_after(&decision);
        let Decision {
            step: next,
            withheld,
            ..
        } = decision;
        let awaits_payment =
            next.marks_paid() && record.detail.mapping.adopt == ResumeExecutor::Service;
        let plan = plan_action(RequestedAction::Resume, named, &record, context, now);
        let refused = match (plan, chosen.resume_kind()) {
            (Ok(plan), Some(kind)) => {
                return Self {
                    instruction: record.instruction_for_application(&next, named),
                    awaits_payment,
                    retry: ClientRetry::after(&next, &record.detail, record.at),
                    progress: plan.approval_status(&record, context),
                    ..Self::from_plan(&plan, chosen, kind, record.at)
                };
            }
            (Ok(_), None) => format!("The next step is to {}.", chosen.label()),
            (Err(refused), _) => refused.to_string(),
        };
        if let Some(decision) = record.resume_request_awaiting_service() {
            let why = format!(
                "Decision {} is waiting for your service to {}, until {}.",
                decision.number,
                decision.service_task_text(),
                time::format_timestamp(decision.not_after)
            );
            return Self {
                // The new lookup may speak against the decision.
                instruction: record
                    .instruction_for_application(&next, named)
                    .and(record.instruction_for_pending_resume()),
                awaits_payment,
                ..Self::excluded_from_plan(record.detail.record, NextStep::Wait, why)
            };
        }
        let agreement = RecordedPaidState::from_record_detail(&record.detail);
        let has_own_step = record.detail.mapping.application.is_some();
        let instruction = record
            .instruction_for_application(&next, named)
            .filter(|step| step.not_runnable.is_some());
        let (step, why) = match next {
            RecoveryStep::NothingToDo if has_own_step => {
                (NextStep::Nothing, agreement.describe().to_owned())
            }
            RecoveryStep::NothingToDo => (NextStep::Nothing, refused),
            RecoveryStep::Refuse(_) if chosen == NextStep::Nothing => (
                chosen,
                "The charge was refunded, so no row has to record it.".to_owned(),
            ),
            // Waiting does not help here, because the next plan would make a first lookup again.
            RecoveryStep::Wait { why, .. }
                if record
                    .newest_provider_look_up()
                    .is_some_and(is_unstored_absence) =>
            {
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
        };
        Self {
            withheld,
            instruction,
            ..Self::excluded_from_plan(record.detail.record, step, why)
        }
    }

    /// Chooses the recovery step for a payment that could not be looked up at its provider. Such a step is never part
    /// of a plan.
    pub fn without_provider_look_up(
        record: RecordWithHistory,
        why: &str,
        context: &OperatorContext,
    ) -> Self {
        let decision = record.decide(&Request::new(context, record.at));
        let (step, why) = if decision.step == RecoveryStep::NothingToDo {
            (NextStep::Nothing, format!("The record is done. {why}"))
        } else if let RecoveryStep::Refuse(refused) = decision.step
            && decision.row.needs_no_lookup()
        {
            (NextStep::Escalate, format!("{refused} {why}"))
        } else {
            (NextStep::Escalate, why.to_owned())
        };
        Self {
            order_code: record.detail.rows.step_facts.order_code,
            ..Self::excluded_from_plan(record.detail.record, step, why)
        }
    }

    fn excluded_from_plan(record: Record, step: NextStep, why: String) -> Self {
        Self {
            record,
            step,
            withheld: None,
            why,
            charge: None,
            approval: ApprovalRequirement::No,
            order_code: None,
            order_tenant: None,
            state: None,
            too_much: None,
            instruction: None,
            awaits_payment: false,
            retry: None,
            planned: None,
            progress: ApprovalProgress::NotNeeded,
            is_acknowledged: false,
            unwanted_retry: None,
            assumptions: None,
        }
    }

    fn from_plan(plan: &Plan, step: NextStep, kind: ResumeKind, planned_at: Instant) -> Self {
        let record = plan.record();
        let change = plan.planned_change();
        let promises: Vec<String> = plan
            .planned_effects()
            .iter()
            .map(PlanLine::description)
            .collect();
        Self {
            record: record.clone(),
            step,
            withheld: None,
            why: format!("{}.", promises.join("; ")),
            charge: change.charge_id().cloned(),
            approval: plan.approval_requirement().clone(),
            order_code: None,
            order_tenant: None,
            state: None,
            too_much: None,
            instruction: None,
            awaits_payment: false,
            retry: None,
            planned: Some(SavedPlanStep {
                id: record.id.clone(),
                step: kind,
                version: record.version.clone(),
                order: record.order.clone(),
                named_order: None,
                hash: plan.hash().clone(),
                promises: plan.planned_effects().to_vec(),
                planned_at,
                mapping: plan.installed_functions_hash().map(str::to_owned),
            }),
            progress: ApprovalProgress::NotNeeded,
            is_acknowledged: false,
            unwanted_retry: None,
            assumptions: Some(plan.assumptions_and_guarantees().clone()),
        }
    }

    /// Takes a record out of a plan for a step that it cannot have.
    pub fn leave_out(&mut self, obstacle: Obstacle) {
        self.exclude(obstacle.why);
        self.step = obstacle.next;
    }

    /// Returns the status code that the record replays once it is marked as not charged.
    pub(super) fn uncharged_response(&self) -> Option<i32> {
        let step = self.planned.as_ref()?;
        let (ResumeKind::NotCharged, Some(PlanLine::RecordDone { code })) =
            (step.step, step.promises.last())
        else {
            return None;
        };
        *code
    }

    /// Names a withheld correction as the step. This is for a payment that the operator has named. It is still not planned.
    #[must_use]
    pub fn showing_withheld_correction(self) -> Self {
        match self.withheld {
            Some(correction) => Self {
                step: NextStep::Correct(correction),
                ..self
            },
            None => self,
        }
    }

    /// Returns a label that identifies the payment to people, using its order number where it has one.
    pub(crate) fn payment_label(&self) -> String {
        let by_order = self.order_code.as_ref().map(|code| format!("order {code}"));
        by_order.unwrap_or_else(|| self.record.id.to_string())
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

    fn order_to_mark_paid(&self) -> Option<(OrderId, Option<Tenant>)> {
        if !self.step.marks_paid() {
            return None;
        }
        Some((self.record.order.clone()?, self.order_tenant.clone()))
    }

    fn exclude_as_conflict(&mut self, why: &str) {
        let why = format!("{why} Someone has to decide which record is right. Run unstuck triage.");
        self.exclude(why);
    }

    fn exclude(&mut self, why: String) {
        *self = Self {
            is_acknowledged: self.is_acknowledged,
            unwanted_retry: self.unwanted_retry.take(),
            order_code: self.order_code.take(),
            state: self.state,
            too_much: self.too_much.take(),
            ..Self::excluded_from_plan(self.record.clone(), NextStep::Escalate, why)
        };
    }
}

/// The proposals of a plan for many payments.
#[derive(Debug, Clone)]
pub struct BulkSelection {
    pub steps: Vec<ProposedRecoveryStep>,
    /// The corrections that are left to the next plan.
    pub deferred: Vec<ProposedRecoveryStep>,
}

/// Selects the steps of a plan for many payments. Corrections wait for an approver and must not hold up other steps, so
/// they are left out while one of those can be planned. A reversal always waits for an approver too, and is not held up.
pub fn select_bulk_steps(
    proposals: Vec<ProposedRecoveryStep>,
    requested: Option<UnchargedStep>,
) -> BulkSelection {
    let (mut corrections, mut others): (Vec<_>, Vec<_>) = proposals
        .into_iter()
        .partition(|proposal| proposal.step.correction().is_some());
    if requested == Some(UnchargedStep::LetRetry) {
        // The provider has stored no error for their keys, so they show best whether the command works.
        others.sort_by_key(|proposal| !proposal.record.seems_unsent());
    }
    exclude_unbatchable_steps(&mut others, requested);
    if others
        .iter()
        .any(ProposedRecoveryStep::goes_before_corrections)
    {
        return BulkSelection {
            steps: others,
            deferred: corrections,
        };
    }
    corrections.append(&mut others);
    exclude_unbatchable_steps(&mut corrections, requested);
    BulkSelection {
        steps: corrections,
        deferred: Vec::new(),
    }
}

/// Removes the recovery steps that must not run in bulk from the plan. These are steps without a charge that were
/// not requested, steps that pay or retry the same order, steps that share a charge, and acknowledged purchases.
pub fn exclude_unbatchable_steps(
    proposals: &mut [ProposedRecoveryStep],
    requested: Option<UnchargedStep>,
) {
    let mut retried = BTreeSet::new();
    let mut orders: BTreeMap<_, usize> = BTreeMap::new();
    let mut charges: BTreeMap<ProviderRef, usize> = BTreeMap::new();
    for proposal in &*proposals {
        if let Some(order) = proposal.order_to_mark_paid() {
            *orders.entry(order).or_default() += 1;
        }
        if let Some(charge) = &proposal.charge {
            *charges.entry(charge.clone()).or_default() += 1;
        }
    }
    for proposal in &mut *proposals {
        let shared_order = proposal
            .order_to_mark_paid()
            .filter(|order| orders.get(order) > Some(&1));
        let shared_charge = proposal
            .charge
            .as_ref()
            .filter(|charge| charges.get(*charge) > Some(&1));
        if proposal.is_acknowledged && proposal.step.resume_kind().is_some() {
            let resume = CommandLine::resume(&proposal.record.id);
            proposal.exclude(format!("The purchase was acknowledged, so it may have been settled by hand. If not, plan it alone with {resume}"));
        } else if let Some((order, _)) = shared_order {
            proposal
                .exclude_as_conflict(&format!("Another record of order {order} was charged too."));
        } else if let Some(charge) = shared_charge {
            proposal.exclude_as_conflict(&format!("Another record also uses charge {charge}."));
        } else if let Some(step) = proposal.step.uncharged()
            && Some(step) != requested
        {
            proposal.planned = None;
            proposal.why = format!(
                "This step has a plan of its own: unstuck resume --all --step {} --act",
                step.kind().as_str()
            );
        } else if proposal.step.uncharged() == Some(UnchargedStep::LetRetry)
            && let Some(order) = proposal.record.order.clone()
            && !retried.insert((order, proposal.order_tenant.clone()))
        {
            proposal.exclude("This plan retries another payment of the order.".to_owned());
        }
    }
    let planned = proposals.iter_mut().filter(|one| one.planned.is_some());
    for proposal in planned.skip(MAX_PLAN_STEPS) {
        proposal.planned = None;
        proposal.why =
            format!("A plan has at most {MAX_PLAN_STEPS} steps. Plan again when it is done.");
    }
}

fn is_unstored_absence(lookup: &Evidence) -> bool {
    lookup.id == Some(UNSTORED_LOOK_UP_ID)
        && matches!(lookup.outcome, LookupOutcome::NotFound { .. })
}
