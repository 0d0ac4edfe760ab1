//! Summarises the lookups that were just made for a support question.

use super::IdempotencyKeyEvidence;
use crate::case::{ProviderLookupResult, ProviderLookupSummary, SupportCase};
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::policy::OperatorContext;

/// Summarises the provider lookups in `keys`. `case` is the support case that already includes their results.
pub fn summarise_provider_lookups(
    case: &SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    context: &OperatorContext,
) -> ProviderLookupSummary {
    let is_asked_about = |key: &&IdempotencyKeyEvidence<'_>| {
        !case.is_key_of_customers_other_order(key.id)
            && !case.are_all_payments_of_key_offline(key.id)
    };
    let keys: Vec<&IdempotencyKeyEvidence<'_>> = keys.iter().filter(is_asked_about).collect();
    let is_answer = |one: &Evidence| !matches!(one.outcome, LookupOutcome::Unreachable { .. });
    let has_charge = keys
        .iter()
        .flat_map(|key| key.evidence)
        .flat_map(Evidence::charges)
        .any(|hit| {
            case.charges
                .iter()
                .flatten()
                .any(|row| row.has_id(&hit.provider_ref))
        });
    let outcome = if has_charge {
        ProviderLookupResult::Found
    } else if !keys.is_empty() && keys.iter().all(|key| key.evidence.iter().any(is_answer)) {
        ProviderLookupResult::NotFound
    } else {
        ProviderLookupResult::Unreachable
    };
    ProviderLookupSummary {
        outcome,
        counts_as_proof: outcome == ProviderLookupResult::NotFound
            && keys
                .iter()
                .all(|key| has_lookup_usable_as_no_charge_proof(key, context)),
    }
}

/// Whether a provider lookup of this idempotency key found no charge and qualifies as one of the two lookups that are
/// needed to prove that no charge exists.
fn has_lookup_usable_as_no_charge_proof(
    key: &IdempotencyKeyEvidence<'_>,
    context: &OperatorContext,
) -> bool {
    let Some(detail) = key
        .detail
        .filter(|detail| detail.record.provider_ref.is_none())
    else {
        return false;
    };
    let Some(last_attempt) = detail.latest_possible_charge_request_time(&context.policy) else {
        return false;
    };
    let settle = context
        .provider_guarantees_for_record(&detail.record)
        .settle;
    let settled_at = context.policy.skew.after(settle.after(last_attempt));
    key.evidence.iter().any(|one| {
        one.started_at > settled_at
            && !detail.record.lease.is_live(one.started_at)
            && matches!(
                one.outcome,
                LookupOutcome::NotFound {
                    absence: AbsenceCertainty::Consistent,
                    ..
                }
            )
    })
}
