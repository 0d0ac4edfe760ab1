//! Turns a record and a new look-up into the step that `unstuck resume` prints and may save.

use std::collections::BTreeMap;

use super::{MOST_STEPS, SavedStep};
use crate::action::{Change, Request};
use crate::approval::Need;
use crate::payment_state::PaymentState;
use crate::plan::{Plan, draw, step_of};
use crate::plan_line::PlanLine;
use crate::record_facts::RecordFacts;
use payments::application::{Agreement, Instruction};
use payments::evidence::Evidence;
use payments::ids::{EvidenceId, OrderId, ProviderRef};
use payments::policy::Context;
use payments::record::{Record, RecordStatus};
use payments::recovery::Step;
use payments::terms::Finisher;
use payments::time::{self, Instant, Now};

/// The id given to a look-up that is not stored. A plan's hash does not cover it, and no row has it.
const NOT_STORED: EvidenceId = EvidenceId(i64::MAX);

/// The last row of the recovery table that is decided by our own rows, whatever the provider would say.
const LAST_ROW_WITHOUT_LOOK_UP: u8 = 3;

/// The next step for one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub record: Record,
    /// The code of its order that customers quote.
    pub order_code: Option<String>,
    /// What the look-up has shown about its money.
    pub state: Option<PaymentState>,
    /// `adopt`, `fail`, `reverse`, `not_charged`, `hand_back`, `wait`, `refuse` or `nothing`.
    pub step: &'static str,
    /// The effect of the step, or the reason why nothing is done.
    pub why: String,
    pub charge: Option<ProviderRef>,
    pub approval: Need,
    /// The step that the application has to take, if it finishes payments itself.
    pub instruction: Option<Instruction>,
    /// Whether the provider has the money and the service has yet to record it.
    pub awaits_payment: bool,
    /// Present if the step belongs to the plan.
    pub planned: Option<SavedStep>,
    batch: Batch,
}

/// Whether a step may be part of a plan for many records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Batch {
    Adopt,
    Fail,
    Alone,
}

impl Proposal {
    /// Decides the step from `facts` and the look-up that was just made, which need not be stored.
    pub fn new(mut facts: RecordFacts, look_up: Evidence, context: &Context, now: Now) -> Self {
        if look_up.id.is_none() {
            let id = Some(NOT_STORED);
            facts.evidence.insert(0, Evidence { id, ..look_up });
        }
        let is_open = facts.detail.record.status != RecordStatus::Done;
        Self {
            order_code: facts.detail.terms.step_facts.order_code.clone(),
            state: PaymentState::of(&facts).filter(|_| is_open),
            ..Self::decide(facts, context, now)
        }
    }

    fn decide(facts: RecordFacts, context: &Context, now: Now) -> Self {
        let next = step_of(&facts, context).step;
        let awaits_payment =
            matches!(next, Step::Adopt { .. }) && facts.detail.terms.adopt == Finisher::Service;
        let refused = match draw(Request::Resume, &facts, context, now) {
            Ok(plan) => {
                return Self {
                    instruction: facts.instruction(&next),
                    awaits_payment,
                    ..Self::of_plan(&plan, facts.at)
                };
            }
            Err(refused) => refused,
        };
        if let Some(decision) = facts.waiting_decision() {
            let why = format!(
                "Decision {} is waiting for your service to {}, until {}.",
                decision.number,
                decision.task(),
                time::stamp(decision.not_after)
            );
            return Self {
                // The new look-up may speak against the decision.
                instruction: facts.instruction(&next).and(facts.awaited_instruction()),
                awaits_payment,
                ..Self::unplanned(facts.detail.record, "wait", why)
            };
        }
        let agreement = Agreement::of(&facts.detail);
        let has_own_step = facts.detail.terms.application.is_some();
        let instruction = facts
            .instruction(&next)
            .filter(|step| step.not_runnable.is_some());
        let (step, why) = match next {
            Step::NothingToDo if has_own_step => ("nothing", agreement.sentence().to_owned()),
            Step::NothingToDo => ("nothing", refused.to_string()),
            Step::Wait { why, look_again } => {
                let again = time::stamp(look_again.max(facts.at));
                (
                    "wait",
                    format!(
                        "{why} Plan again after {again}. A look-up is stored only with \
                     --act."
                    ),
                )
            }
            Step::LookUpFirst { why } => ("wait", format!("{why} Plan again.")),
            Step::Refuse(_)
            | Step::Adopt { .. }
            | Step::FinishAsFailed { .. }
            | Step::FinishAsReversed { .. }
            | Step::LetRetry
            | Step::FinishAsNotCharged => ("refuse", refused.to_string()),
        };
        Self {
            instruction,
            ..Self::unplanned(facts.detail.record, step, why)
        }
    }

    /// Decides the step for a record that could not be looked up. It never belongs to a plan.
    pub fn without_look_up(facts: RecordFacts, why: &str, context: &Context) -> Self {
        let decision = step_of(&facts, context);
        let (step, why) = if decision.step == Step::NothingToDo {
            ("nothing", format!("The record is done. {why}"))
        } else if let Step::Refuse(refused) = decision.step
            && decision.row <= LAST_ROW_WITHOUT_LOOK_UP
        {
            ("refuse", format!("{refused} {why}"))
        } else {
            ("refuse", why.to_owned())
        };
        Self {
            order_code: facts.detail.terms.step_facts.order_code,
            ..Self::unplanned(facts.detail.record, step, why)
        }
    }

    fn unplanned(record: Record, step: &'static str, why: String) -> Self {
        Self {
            record,
            step,
            why,
            charge: None,
            approval: Need::No,
            order_code: None,
            state: None,
            instruction: None,
            awaits_payment: false,
            planned: None,
            batch: Batch::Alone,
        }
    }

    fn of_plan(plan: &Plan, planned_at: Instant) -> Self {
        let record = plan.record();
        let change = plan.change();
        let promises: Vec<String> = plan.promises().iter().map(PlanLine::asked).collect();
        let batch = if matches!(change, Change::Adopt { .. }) {
            Batch::Adopt
        } else if change.can_be_batched() {
            Batch::Fail
        } else {
            Batch::Alone
        };
        Self {
            record: record.clone(),
            step: change.as_str(),
            why: format!("{}.", promises.join("; ")),
            charge: change.charge().cloned(),
            approval: plan.need().clone(),
            order_code: None,
            state: None,
            instruction: None,
            awaits_payment: false,
            planned: Some(SavedStep {
                id: record.id.clone(),
                step: change.as_str().to_owned(),
                version: record.version.clone(),
                order: record.order.clone(),
                named_order: None,
                hash: plan.hash().clone(),
                promises: plan.promises().to_vec(),
                planned_at,
                mapping: plan.mapping().map(str::to_owned),
            }),
            batch,
        }
    }

    /// Names the payment as people do: by its order's number where it has one.
    pub fn name(&self) -> String {
        let by_order = self.order_code.as_ref().map(|code| format!("order {code}"));
        by_order.unwrap_or_else(|| self.record.id.to_string())
    }

    fn adopts_for(&self) -> Option<&OrderId> {
        let order = self.record.order.as_ref();
        order.filter(|_| self.batch == Batch::Adopt)
    }

    fn refuse(&mut self, why: &str) {
        let why = format!("{why} Someone has to decide which record is right. Run unstuck triage.");
        *self = Self {
            order_code: self.order_code.take(),
            state: self.state,
            ..Self::unplanned(self.record.clone(), "refuse", why)
        };
    }
}

/// Takes out of the plan what must not be done in bulk: every step but `adopt`, `fail` and `reverse`, adopts that share an
/// order, and steps that share a charge.
pub fn restrict_to_batch(proposals: &mut [Proposal]) {
    let mut orders: BTreeMap<OrderId, usize> = BTreeMap::new();
    let mut charges: BTreeMap<ProviderRef, usize> = BTreeMap::new();
    for proposal in &*proposals {
        if let Some(order) = proposal.adopts_for() {
            *orders.entry(order.clone()).or_default() += 1;
        }
        if let Some(charge) = &proposal.charge {
            *charges.entry(charge.clone()).or_default() += 1;
        }
    }
    for proposal in &mut *proposals {
        let shared_order = proposal
            .adopts_for()
            .filter(|order| orders.get(*order) > Some(&1));
        let shared_charge = proposal
            .charge
            .as_ref()
            .filter(|charge| charges.get(*charge) > Some(&1));
        if let Some(order) = shared_order {
            proposal.refuse(&format!("Another record of order {order} was charged too."));
        } else if let Some(charge) = shared_charge {
            proposal.refuse(&format!("Another record also uses charge {charge}."));
        } else if proposal.batch == Batch::Alone && proposal.planned.take().is_some() {
            "A plan for many payments only marks them as paid, failed or reversed. Plan this step separately with \
             unstuck resume SCOPE KEY"
                .clone_into(&mut proposal.why);
        }
    }
    let planned = proposals.iter_mut().filter(|one| one.planned.is_some());
    for proposal in planned.skip(MOST_STEPS) {
        proposal.planned = None;
        proposal.why =
            format!("A plan has at most {MOST_STEPS} steps. Plan again when it is done.");
    }
}
