//! Answers a support question for the record page, the ticket, `triage` and `show`.
//!
//! The recovery table decides the step for each record, and the verdict uses that step without
//! deciding it again. All callers therefore give the same answer for the same payment at the same
//! time.

use std::collections::BTreeMap;

mod attempt;
mod attribution;
mod coverage;
mod lookup_summary;
mod nearby;
mod outdated;

pub use lookup_summary::summarise_provider_lookups;

use crate::case::{
    ChargeWarning, OrderStateAfterSuccessfulPayment, PayerCharges, Payment,
    RecommendedRecoveryStep, SupportCase,
};
use crate::verdict::{DoubleChargeVerdict, SupportCaseVerdict, decide_support_case_verdict};
use payments::application::FinishViaAppInstruction;
use payments::balance::ChargeOwner;
use payments::evidence::reported::{
    ChargeSettlementLine, ReportedChargeChange, charge_change_from_webhook_name,
};
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookUpCalibrationResult, LookupOutcome,
    ObservedCharge, UnknownIdReason,
};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::next_step::{NextStep, Underway, check_resumable};
use payments::policy::{OperatorContext, ProviderGuarantees};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::{
    Case, Decision, NoChargeVerdict, RecoveryStep, evaluate_no_charge_proof,
    explain_unprovable_charge_absence,
};
use payments::refusal::StepRefusal;
use payments::time::{Instant, Seconds};

/// The provider lookups that were made when a support ticket was opened, and the time zone for the reply to the
/// customer.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct TicketProviderLookups {
    pub evidence: Vec<(RecordId, Vec<Evidence>)>,
    #[serde(default)]
    pub payer: Option<PayerCharges>,
    pub zone: Option<crate::zone::ShopTimeZone>,
}

/// One idempotency key of a support case, with its idempotency record and its provider lookups.
#[derive(Debug, Clone, Copy)]
pub struct IdempotencyKeyEvidence<'a> {
    pub id: &'a RecordId,
    /// The idempotency record of the key, or `None` if it no longer exists.
    pub detail: Option<&'a RecordDetail>,
    /// The provider lookups for this idempotency key, in any order.
    pub evidence: &'a [Evidence],
    pub underway: Underway,
}

/// Adds the provider lookups and the next recovery step of each idempotency record to a support case, and returns the
/// case with its verdict.
pub fn answer_support_question(
    read: &SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    context: &OperatorContext,
    now: Instant,
) -> (SupportCase, SupportCaseVerdict) {
    let mut case = read.clone();
    nearby::judge_other_purchases(&mut case, keys, context, now);
    coverage::mark_payments_not_queryable(&mut case, context);
    let is_own = |id: &RecordId| {
        !case.is_key_of_customers_other_order(id) && !case.are_all_payments_of_key_offline(id)
    };
    let keys: Vec<IdempotencyKeyEvidence<'_>> =
        keys.iter().filter(|key| is_own(key.id)).copied().collect();
    let keys = keys.as_slice();
    case.not_asked = read
        .not_asked
        .iter()
        .filter(|id| is_own(id))
        .cloned()
        .collect();
    case.calibration = worst_calibration_of_latest_lookups(keys).or(case.calibration);
    let current = outdated::drop_outdated_lookups(&mut case, keys, now);
    for (key, evidence) in keys.iter().zip(&current) {
        let key = &IdempotencyKeyEvidence { evidence, ..*key };
        if let Some(detail) = key.detail {
            case.add_operation(detail);
        }
        for lookup in evidence {
            case.add_provider_lookup_for_key(key.id, lookup);
        }
        if may_have_missed_another_charge(&case, key, context) && !case.not_asked.contains(key.id) {
            case.not_asked.push(key.id.clone());
        }
        let step = recovery_step_for_record(&case, key, context, now);
        case.steps.retain(|known| !known.belongs_to_record(key.id));
        case.steps.push(step);
    }
    flag_charges_of_uncertain_owner(&mut case, keys);
    attribution::sort_charges(&mut case);
    if context.policy.unique_orders == Some(false) {
        flag_charges_matched_by_order_only(&mut case, keys);
    }
    case.now = Some(now);
    let triage = decide_support_case_verdict(&case);
    (case, triage)
}

/// Returns the instructions for finishing a support case's payments in the application itself. They apply if the next
/// step is to resume the payments or to wait for such a resume, or if only their order is left to complete.
pub fn application_recovery_instructions<'c>(
    case: &'c SupportCase,
    triage: &SupportCaseVerdict,
) -> Vec<&'c str> {
    let is_unserved =
        triage.verdict == DoubleChargeVerdict::PaidNotRecorded && triage.next == NextStep::Escalate;
    let is_due = |step: &&RecommendedRecoveryStep| match step.next {
        None | Some(NextStep::Escalate) => is_unserved,
        Some(_) if step.being_finished => triage.next == NextStep::Wait,
        Some(_) => triage.next.is_resume(),
    };
    let steps = case.steps.iter().filter(is_due);
    steps
        .filter_map(|step| step.instruction.as_deref())
        .collect()
}

/// Returns the latest provider lookup of an idempotency key that got a response.
fn latest_lookup_with_response<'a>(key: &IdempotencyKeyEvidence<'a>) -> Option<&'a Evidence> {
    key.evidence
        .iter()
        .filter(|lookup| !matches!(lookup.outcome, LookupOutcome::Unreachable { .. }))
        .max_by_key(|lookup| (lookup.started_at, lookup.id))
}

/// Returns the worst calibration result among the keys' latest provider lookups. Calibration shows whether an empty
/// response can be trusted.
fn worst_calibration_of_latest_lookups(
    keys: &[IdempotencyKeyEvidence<'_>],
) -> Option<LookUpCalibrationResult> {
    keys.iter()
        .filter_map(|key| latest_lookup_with_response(key)?.provider_calibration_result())
        .max_by_key(|calibration| match calibration {
            LookUpCalibrationResult::Confirmed => (0, String::new()),
            LookUpCalibrationResult::NoPaidRows => (1, String::new()),
            LookUpCalibrationResult::Failed { why } => (2, why.clone()),
        })
}

/// Returns the charge id that is stored for an idempotency key, if a complete provider lookup asked for that id and
/// did not find it.
fn stored_charge_id_if_not_found(key: &IdempotencyKeyEvidence<'_>) -> Option<ProviderRef> {
    let record = &key.detail?.record;
    let stored = record.provider_ref.as_ref()?;
    let latest = latest_lookup_with_response(key)?;
    let was_asked = latest.started_at >= record.changed_at
        && !latest.is_from_settlement_or_webhooks()
        && provider_lookup_failure_reason(latest).is_none();
    let mut hits = key.evidence.iter().flat_map(Evidence::charges);
    (was_asked && !hits.any(|hit| hit.is_known_by_id(stored))).then(|| stored.clone())
}

fn provider_lookup_failure_reason(evidence: &Evidence) -> Option<String> {
    match &evidence.outcome {
        LookupOutcome::Found { unanswered, .. } => unanswered.clone(),
        LookupOutcome::Unreachable { why, .. } => Some(why.clone()),
        LookupOutcome::NotFound { .. } => None,
    }
}

/// Adds to each charge a warning that says why it may not be ours, unless it clearly belongs to one of the idempotency
/// records.
fn flag_charges_of_uncertain_owner(case: &mut SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) {
    let mut warnings: BTreeMap<&ProviderRef, Option<String>> = BTreeMap::new();
    for key in keys {
        let Some(detail) = key.detail else { continue };
        for hit in key.evidence.iter().flat_map(Evidence::charges) {
            let warning = match hit.determine_charge_owner(detail) {
                ChargeOwner::ThisPayment => None,
                ChargeOwner::Contested { ours, theirs } => {
                    Some(format!("the charge names {theirs} as well as {ours}"))
                }
                ChargeOwner::Unnamed => {
                    Some("the charge has no id that links it to a payment".to_owned())
                }
                ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => continue,
            };
            // A clear match with any record wins, whatever the order of the records.
            warnings
                .entry(&hit.provider_ref)
                .and_modify(|known| *known = known.take().min(warning.clone()))
                .or_insert(warning);
        }
    }
    for row in case.charges.iter_mut().flatten() {
        row.warning = row
            .id()
            .and_then(|of| warnings.remove(of))
            .flatten()
            .map(ChargeWarning::Other);
    }
}

/// Marks the charges that match only by order id. If databases share a provider, such a charge may
/// pay an order in another database.
fn flag_charges_matched_by_order_only(case: &mut SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) {
    let carries = |row: &Payment, hit: &ObservedCharge| {
        row.provider_ref()
            .is_some_and(|stored| hit.is_known_by_id(stored))
            || (row.id().is_some() && row.id() == hit.reference.as_ref())
    };
    let is_ours = |hit: &ObservedCharge| {
        keys.iter()
            .filter_map(|key| key.detail)
            .any(|detail| hit.determine_charge_owner(detail) == ChargeOwner::ThisPayment)
            || case.payments.iter().flatten().any(|row| carries(row, hit))
    };
    let hits = || {
        keys.iter()
            .flat_map(|key| key.evidence)
            .flat_map(Evidence::charges)
    };
    for row in case.charges.iter_mut().flatten() {
        if !hits().any(|hit| row.id() == Some(&hit.provider_ref) && is_ours(hit)) {
            row.warning = Some(ChargeWarning::OtherDatabase);
        }
    }
}

fn recovery_step_for_record(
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

/// Whether a provider lookup found one charge but may have missed another, because the provider's search index lags
/// behind.
fn may_have_missed_another_charge(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
) -> bool {
    let Some(latest) = latest_lookup_with_response(key) else {
        return false;
    };
    // A report or an event shows one charge of an unfinished payment, and says nothing about others.
    let is_unfinished = |detail: &RecordDetail| detail.record.status == RecordStatus::Processing;
    if latest.is_from_settlement_or_webhooks() && key.detail.is_some_and(is_unfinished) {
        return true;
    }
    let settle = context
        .policy
        .skew
        .0
        .saturating_add(provider_guarantees_for_key(case, key, context).settle.0);
    matches!(
        latest.outcome,
        LookupOutcome::Found {
            others: AbsenceCertainty::MayHaveMissed,
            ..
        }
    ) && latest_possible_attempt_time(case, key, context)
        .is_none_or(|last| latest.started_at <= Seconds(settle).after(last))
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

fn provider_guarantees_for_key(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
) -> ProviderGuarantees {
    let of = |name: &ProviderName| context.terms.get(name).copied();
    let of_payment = || {
        let mut rows = case.payments.iter().flatten();
        rows.find(|row| row.belongs_to_record(key.id))
            .and_then(|row| of(row.provider.as_ref()?))
    };
    key.detail
        .and_then(|detail| of(detail.record.provider.as_ref()?))
        .or_else(of_payment)
        .unwrap_or_default()
}

/// Returns the latest time at which a charge request may have been sent, according to any source.
fn latest_possible_attempt_time(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
) -> Option<Instant> {
    let record = key
        .detail
        .and_then(|detail| detail.latest_possible_charge_request_time(&context.policy));
    let payments = case
        .payments
        .iter()
        .flatten()
        .filter(|row| row.belongs_to_record(key.id));
    let requests = case
        .requests
        .iter()
        .flatten()
        .filter(|row| row.belongs_to_record(key.id));
    let others = payments
        .filter_map(Payment::created_at)
        .chain(requests.filter_map(|row| row.at));
    record.into_iter().chain(others).max()
}
