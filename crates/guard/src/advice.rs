//! The recovery table's decision about a record that was read, and the next step that follows from it.

use crate::approval::{ResumeRequest, ResumeRequestState};
use crate::record_history::RecordWithHistory;
use payments::evidence::reported::ReportedChargeChange;
use payments::evidence::{ChargeStatusClass, Evidence};
use payments::ids::Holder;
use payments::next_step::{Advice, NextStep, Reason};
use payments::policy::OperatorContext;
use payments::recovery::{Case, Decision, RecoveryStep, TableRow};
use payments::resume::NamedStep;
use payments::time::Instant;

/// Who asks the recovery table, for which step, and when.
#[derive(Debug, Clone)]
pub struct DecisionRequest<'a> {
    pub context: &'a OperatorContext,
    /// It is the operator, unless an approver checks somebody else's plan.
    pub caller: Holder,
    pub step: Option<NamedStep>,
    /// The time by the database's clock.
    pub at: Instant,
}

impl<'a> DecisionRequest<'a> {
    /// The operator asks for whatever step the table chooses.
    pub fn new(context: &'a OperatorContext, at: Instant) -> Self {
        let caller = context.operator_as_lease_holder();
        Self {
            context,
            caller,
            step: None,
            at,
        }
    }

    #[must_use]
    pub fn naming(self, step: Option<NamedStep>) -> Self {
        Self { step, ..self }
    }
}

impl RecordWithHistory {
    pub fn decide(&self, request: &DecisionRequest<'_>) -> Decision {
        let reported = self.reported_charge_changes();
        self.case(request, &reported)
            .decide_in(&request.context.environment)
    }

    pub(crate) fn case<'a>(
        &'a self,
        request: &'a DecisionRequest<'_>,
        reported: &'a [ReportedChargeChange],
    ) -> Case<'a> {
        Case {
            detail: &self.detail,
            lookups: &self.evidence,
            reported,
            requested: request.step,
            caller: &request.caller,
            policy: &request.context.policy,
            guarantees: request
                .context
                .provider_guarantees_for_record(&self.detail.record),
            now: request.at,
        }
    }

    /// Whether the payment waits for its hold to be captured or released, which no further lookup brings about.
    pub fn awaits_capture(&self, decision: &Decision) -> bool {
        let charges = self
            .newest_provider_look_up()
            .map_or(&[][..], Evidence::charges);
        let mut open = charges
            .iter()
            .filter(|charge| charge.class != ChargeStatusClass::Failed);
        decision.row == TableRow::NotFinal
            && matches!(decision.step, RecoveryStep::Wait { .. })
            && open.all(|charge| charge.class == ChargeStatusClass::Authorised)
    }

    /// Returns this operator's next step. It is a resume only if a plan can be made for it.
    pub fn next_step(&self, context: &OperatorContext, at: Instant) -> NextStep {
        self.step_after(&self.decide(&DecisionRequest::new(context, at)))
    }

    pub(crate) fn step_after(&self, decision: &Decision) -> NextStep {
        NextStep::choose(
            &self.detail,
            decision,
            self.underway(),
            self.balance().as_ref(),
        )
    }

    /// Returns the next step with its reason. `newest` is the record's newest decision or retry request, which a
    /// console may know from a later poll.
    pub fn advice(
        &self,
        decision: Decision,
        newest: Option<&ResumeRequest>,
        at: Instant,
    ) -> Advice {
        let step = self.step_after(&decision);
        if let Some(objection) = self.objection_to_open_request(&decision) {
            let reason = Reason::Table(RecoveryStep::Refuse(objection));
            return Advice { step, reason };
        }
        // A claimed retry may be charging at this moment, so even a refund waits for its result.
        let is_leased = self.detail.record.lease.is_live(at);
        if decision.step != RecoveryStep::NothingToDo
            && newest.is_some_and(|request| request.has_next_move(is_leased))
        {
            return Advice {
                step: NextStep::Wait,
                reason: Reason::OpenRequest,
            };
        }
        Advice {
            step,
            reason: Reason::Table(decision.step),
        }
    }
}

impl ResumeRequest {
    fn has_next_move(&self, is_leased: bool) -> bool {
        // Once a recoverer's lease has expired without a result, the provider's data decides.
        let is_abandoned = self.is_retry() && self.state == ResumeRequestState::Taken && !is_leased;
        self.state.is_open() && !is_abandoned
    }
}
