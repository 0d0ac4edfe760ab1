//! Recommends the next step for one idempotency key, starting from the decision of the recovery table.

use super::attempt::UnpaidAttempt;
use super::key::IdempotencyKeyEvidence;
use crate::case::OrderStateAfterSuccessfulPayment as OrderState;
use crate::case::{RecommendedRecoveryStep, SupportCase};
use payments::application::FinishViaAppInstruction;
use payments::evidence::reported::{
    ChargeSettlementLine, ReportedChargeChange, charge_change_from_webhook_name,
};
use payments::evidence::{ChargeStatusClass, Evidence, UnknownIdReason};
use payments::next_step::{NextStep, Underway, check_resumable};
use payments::policy::OperatorContext;
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::Case;
use payments::recovery::{
    Decision, NoChargeVerdict, RecoveryStep, evaluate_no_charge_proof,
    explain_unprovable_charge_absence,
};
use payments::refusal::StepRefusal;
use payments::time::Instant;

pub(super) fn recommend(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
    now: Instant,
) -> RecommendedRecoveryStep {
    let (policy, latest) = (&context.policy, key.latest_response());
    let mut step = RecommendedRecoveryStep {
        scope: Some(key.id.scope.clone()),
        key: Some(key.id.key.clone()),
        unknown_id: key.unknown_id(),
        unknown_id_because: latest
            .and_then(Evidence::reason_stored_id_not_found)
            .map(UnknownIdReason::into_explanation),
        unanswered: key.latest_failure(),
        order_search: latest
            .and_then(Evidence::order_charge_search_coverage)
            .cloned(),
        order_standing: key
            .detail
            .and_then(|detail| Some(detail.rows.order.as_ref()?.standing)),
        ..RecommendedRecoveryStep::default()
    };
    let mut decided = None;
    if let Some(detail) = key.detail {
        let decision = Case {
            detail,
            lookups: key.evidence,
            reported: &reported_charge_changes(case),
            requested: None,
            caller: &context.operator_as_lease_holder(),
            policy,
            guarantees: context.provider_guarantees_for_record(&detail.record),
            now,
        }
        .decide_in(&context.environment);
        follow_decision(detail, &decision, key.underway, &mut step);
        let is_done = detail.record.status == RecordStatus::Done;
        if is_done && step.instruction.is_none() && step.next != Some(NextStep::Wait) {
            step.instruction = order_completion_instruction(case, key);
        }
        decided = Some(decision.step);
    }

    // The recovery table has no step for a finished row, and asking again would lead back here.
    if step.next.is_none()
        && Evidence::newest(key.evidence).is_some_and(Evidence::had_nothing_to_ask)
    {
        step.next = Some(NextStep::Escalate);
        step.why = Some(
            "The provider cannot be asked by any id that our rows have, so only its portal can tell.".to_owned(),
        );
    }

    // An empty response is no proof by itself, because a charge may still appear.
    let terms = key.guarantees(case, context);
    if key.found_nothing()
        && let Some(last) = key.last_attempt(case, policy)
    {
        let proof = evaluate_no_charge_proof(key.evidence, last, policy, &terms, now);
        step.not_charged = Some(matches!(proof, NoChargeVerdict::Proven { .. }));
        if let NoChargeVerdict::NotYet { look_again, .. } = proof {
            step.look_again = step.look_again.or(Some(look_again));
            // The recovery table has no step for a finished row. Escalate it too if no lookup can prove absence.
            if step.next.is_none()
                && let Some(latest) = latest
                && let Some(why) = explain_unprovable_charge_absence(latest, last, policy, &terms)
            {
                step.next = Some(NextStep::Escalate);
                step.why = Some(why);
            }
        }
    }
    if let Some(decided) = decided
        && let Some(attempt) = UnpaidAttempt::of(case, key, policy, terms, now)
    {
        attempt.revise(&decided, &mut step);
    }
    step
}

/// Sets a payment's next step and its reason. The steps are evidence for the ticket's balance, so the verdict adds what
/// that balance asks for, such as a refund.
fn follow_decision(
    detail: &RecordDetail,
    decision: &Decision,
    underway: Underway,
    step: &mut RecommendedRecoveryStep,
) {
    let instruction = decision.step.instruction(detail, None);
    step.instruction = instruction.map(|own| own.text_including_command());
    let mut next = NextStep::choose(detail, decision, underway, None);
    // A ticket is support's, and the statement is the on-call engineer's.
    if next == NextStep::State {
        next = NextStep::Escalate;
    }
    step.next = (next != NextStep::Nothing).then_some(next);
    let lacks_evidence = matches!(
        decision.step,
        RecoveryStep::LookUpFirst { .. } | RecoveryStep::Wait { .. }
    );
    step.being_finished = underway.holds_up(decision) && !lacks_evidence;
    if let RecoveryStep::Refuse(StepRefusal { why, .. })
    | RecoveryStep::LookUpFirst { why }
    | RecoveryStep::Wait { why, .. } = &decision.step
    {
        step.why = Some(why.clone());
    } else if let Err(refusal) = check_resumable(detail, &decision.step) {
        step.why = Some(refusal.why);
    }
    if let RecoveryStep::Wait { look_again, .. } = decision.step {
        step.look_again = Some(look_again);
    }
}

/// Returns the instruction for completing the order in the application, if a finished payment's order is unpaid or
/// missing. Whether to restore a cancelled order is for a person to decide.
fn order_completion_instruction(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
) -> Option<String> {
    let row = case.payments.iter().flatten().find(|row| {
        row.belongs_to_record(key.id)
            && matches!(
                row.order_state,
                Some(OrderState::Unpaid | OrderState::Missing)
            )
    })?;
    let stored = row.provider_ref()?;
    let mut charges = key.latest_response()?.charges().iter();
    let charge = charges.find(|charge| {
        charge.class == ChargeStatusClass::Succeeded && charge.is_known_by_id(stored)
    })?;
    // Only a resume runs the command of `[finish]`.
    let step = FinishViaAppInstruction::for_recording_charge(key.detail?, charge, None)?
        .sentences
        .join(" ");
    (!step.is_empty()).then(|| {
        format!("{step} The application may refund the charge if it cannot complete the order.")
    })
}

/// Returns the changes to the case's charges that events and settlement reports show.
pub fn reported_charge_changes(case: &SupportCase) -> Vec<ReportedChargeChange> {
    let events = case.webhooks.iter().flatten().filter_map(|event| {
        Some(ReportedChargeChange {
            provider_ref: event.provider_ref.clone()?,
            says: charge_change_from_webhook_name(event.kind.as_deref()?)?,
            at: event.at?,
        })
    });
    let lines = case.settlements.iter().flatten().flat_map(|line| {
        let ids = line.provider_ref.iter().chain(&line.aliases);
        ids.filter_map(move |id| {
            Some(ChargeSettlementLine {
                provider_ref: id.clone(),
                kind: line.kind.as_deref()?,
                amount: line.amount,
                at: line.at?,
            })
        })
    });
    events
        .chain(ReportedChargeChange::from_report_lines(lines))
        .collect()
}
