//! Recommends the next step for one idempotency key, starting from the decision of the recovery table.

use super::attempt;
use super::key::{
    IdempotencyKeyEvidence, latest_lookup_with_response, latest_possible_attempt_time,
    provider_guarantees_for_key, provider_lookup_failure_reason, stored_charge_id_if_not_found,
};
use crate::case::{OrderStateAfterSuccessfulPayment, RecommendedRecoveryStep, SupportCase};
use payments::application::FinishViaAppInstruction;
use payments::evidence::reported::{
    ChargeSettlementLine, ReportedChargeChange, charge_change_from_webhook_name,
};
use payments::evidence::{ChargeStatusClass, Evidence, LookupOutcome, UnknownIdReason};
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

pub(super) fn recovery_step_for_record(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
    now: Instant,
) -> RecommendedRecoveryStep {
    let mut step = RecommendedRecoveryStep {
        scope: Some(key.id.scope.clone()),
        key: Some(key.id.key.clone()),
        unknown_id: stored_charge_id_if_not_found(key),
        unknown_id_because: latest_lookup_with_response(key)
            .and_then(Evidence::reason_stored_id_not_found)
            .map(UnknownIdReason::into_explanation),
        unanswered: key
            .evidence
            .iter()
            .max_by_key(|lookup| (lookup.started_at, lookup.id))
            .and_then(provider_lookup_failure_reason),
        order_search: latest_lookup_with_response(key)
            .and_then(Evidence::order_charge_search_coverage)
            .cloned(),
        ..RecommendedRecoveryStep::default()
    };
    let terms = provider_guarantees_for_key(case, key, context);
    let decision = key.detail.map(|detail| {
        Case {
            detail,
            lookups: key.evidence,
            reported: &reported_charge_changes(case),
            requested: None,
            caller: &context.operator_as_lease_holder(),
            policy: &context.policy,
            guarantees: context.provider_guarantees_for_record(&detail.record),
            now,
        }
        .decide_in(&context.environment)
    });
    if let Some((detail, decision)) = key.detail.zip(decision.as_ref()) {
        step.instruction = decision
            .step
            .instruction(detail, None)
            .map(|own| own.text_including_command());
        recommend_next_step(detail, decision, key.underway, &mut step);
        let is_done = (key.detail).is_some_and(|detail| detail.record.status == RecordStatus::Done);
        if is_done && step.instruction.is_none() && step.next != Some(NextStep::Wait) {
            step.instruction = order_completion_instruction(case, key);
        }
    }
    let found_nothing = key
        .evidence
        .iter()
        .any(|lookup| matches!(lookup.outcome, LookupOutcome::NotFound { .. }))
        && !key
            .evidence
            .iter()
            .any(|lookup| matches!(lookup.outcome, LookupOutcome::Found { .. }));
    if found_nothing && let Some(last) = latest_possible_attempt_time(case, key, context) {
        match evaluate_no_charge_proof(key.evidence, last, &context.policy, &terms, now) {
            NoChargeVerdict::Proven { .. } => step.not_charged = Some(true),
            NoChargeVerdict::NotYet { look_again, .. } => {
                step.not_charged = Some(false);
                step.look_again = step.look_again.or(Some(look_again));
                // The recovery table has no step for a finished row. Escalate it too if no lookup
                // can prove absence.
                let unprovable = |latest| {
                    explain_unprovable_charge_absence(latest, last, &context.policy, &terms)
                };
                if let (None, Some(why)) = (
                    step.next,
                    latest_lookup_with_response(key).and_then(unprovable),
                ) {
                    step.next = Some(NextStep::Escalate);
                    step.why = Some(why);
                }
            }
        }
    }
    let unpaid =
        attempt::UnpaidAttempt::from_latest_provider_lookup(case, key, &context.policy, terms, now);
    if let Some((unpaid, decision)) = unpaid.zip(decision) {
        unpaid.update_recommended_action(&decision.step, &mut step);
    }
    step
}

/// Sets a payment's next step and its reason. The steps are evidence for the ticket's balance, so the verdict adds what
/// that balance asks for, such as a refund.
fn recommend_next_step(
    detail: &RecordDetail,
    decision: &Decision,
    underway: Underway,
    step: &mut RecommendedRecoveryStep,
) {
    let next = NextStep::choose(detail, decision, underway, None);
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
                Some(
                    OrderStateAfterSuccessfulPayment::Unpaid
                        | OrderStateAfterSuccessfulPayment::Missing
                )
            )
    })?;
    let stored = row.provider_ref()?;
    let mut charges = latest_lookup_with_response(key)
        .into_iter()
        .flat_map(Evidence::charges);
    let charge = charges
        .find(|hit| hit.class == ChargeStatusClass::Succeeded && hit.is_known_by_id(stored))?;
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
