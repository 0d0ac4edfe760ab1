//! Answers a support question for the record page, the ticket, `triage` and `show`.
//!
//! The recovery table decides the step for each record, and the verdict uses that step without
//! deciding it again. All callers therefore give the same answer for the same payment at the same
//! time.

mod attempt;
mod attribution;
mod coverage;
mod key;
mod lookup_summary;
mod nearby;
mod outdated;
mod step;
mod warnings;

pub use key::IdempotencyKeyEvidence;
pub use lookup_summary::summarise_provider_lookups;
pub use step::reported_charge_changes;

use crate::case::{PayerCharges, RecommendedRecoveryStep, SupportCase};
use crate::verdict::{DoubleChargeVerdict, SupportCaseVerdict, decide_support_case_verdict};
use payments::evidence::{Evidence, LookUpCalibrationResult};
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::time::Instant;

/// The provider lookups that were made when a support ticket was opened, and the time zone for the reply to the
/// customer.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct TicketProviderLookups {
    pub evidence: Vec<(RecordId, Vec<Evidence>)>,
    #[serde(default)]
    pub payer: Option<PayerCharges>,
    pub zone: Option<crate::zone::ShopTimeZone>,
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
    let mut keys = keys.to_vec();
    keys.retain(|key| is_asked_about(&case, key.id));
    let keys = keys.as_slice();
    let mut not_asked = read.not_asked.clone();
    not_asked.retain(|id| is_asked_about(&case, id));
    case.not_asked = not_asked;
    case.calibration = worst_calibration(keys).or(case.calibration);

    let current = outdated::drop_outdated_lookups(&mut case, keys, now);
    for (key, evidence) in keys.iter().zip(&current) {
        let key = &IdempotencyKeyEvidence { evidence, ..*key };
        if let Some(detail) = key.detail {
            case.add_operation(detail);
        }
        for lookup in evidence {
            case.add_provider_lookup_for_key(key.id, lookup);
        }
        if key.may_have_missed_another(&case, context) && !case.not_asked.contains(key.id) {
            case.not_asked.push(key.id.clone());
        }
        let step = step::recommend(&case, key, context, now);
        case.steps.retain(|known| !known.belongs_to_record(key.id));
        case.steps.push(step);
    }

    attribution::sort_charges(&mut case, keys);
    if context.policy.unique_orders == Some(false) {
        warnings::flag_matched_by_order_only(&mut case, keys);
    }
    case.now = Some(now);
    let verdict = decide_support_case_verdict(&case);
    (case, verdict)
}

/// The customer's other orders get verdicts of their own, and no provider knows a payment in cash.
fn is_asked_about(case: &SupportCase, key: &RecordId) -> bool {
    !case.is_key_of_customers_other_order(key) && !case.are_all_payments_of_key_offline(key)
}

/// Returns the instructions for finishing a support case's payments in the application itself. They apply if the next
/// step is to resume the payments or to wait for such a resume, or if only their order is left to complete.
pub fn application_recovery_instructions<'c>(
    case: &'c SupportCase,
    verdict: &SupportCaseVerdict,
) -> Vec<&'c str> {
    let is_unserved = verdict.verdict == DoubleChargeVerdict::PaidNotRecorded
        && verdict.next == NextStep::Escalate;
    let is_due = |step: &&RecommendedRecoveryStep| match step.next {
        None | Some(NextStep::Escalate) => is_unserved,
        Some(_) if step.being_finished => verdict.next == NextStep::Wait,
        Some(_) => verdict.next.is_resume(),
    };
    let steps = case.steps.iter().filter(is_due);
    steps
        .filter_map(|step| step.instruction.as_deref())
        .collect()
}

/// Calibration shows whether an empty response can be trusted, so the worst result holds for the whole case.
fn worst_calibration(keys: &[IdempotencyKeyEvidence<'_>]) -> Option<LookUpCalibrationResult> {
    keys.iter()
        .filter_map(|key| key.latest_response()?.provider_calibration_result())
        .max_by_key(|calibration| match calibration {
            LookUpCalibrationResult::Confirmed => (0, String::new()),
            LookUpCalibrationResult::NoPaidRows => (1, String::new()),
            LookUpCalibrationResult::Failed { why } => (2, why.clone()),
        })
}
