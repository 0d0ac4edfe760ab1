//! Summarises the look-ups that were just made for a support question.

use super::KeyRecordAndLookups;
use crate::case::{Case, ProviderLookupResult, ProviderLookupSummary};
use payments::evidence::{Absence, Evidence, LookupOutcome};
use payments::policy::Context;

/// Summarises the provider look-ups in `keys`. `case` is the support case that already includes their results.
pub fn summarise_provider_lookups(
    case: &Case,
    keys: &[KeyRecordAndLookups<'_>],
    context: &Context,
) -> ProviderLookupSummary {
    let is_asked_about = |key: &&KeyRecordAndLookups<'_>| {
        !case.is_key_of_nearby_order(key.id) && !case.is_offline_payment_key(key.id)
    };
    let keys: Vec<&KeyRecordAndLookups<'_>> = keys.iter().filter(is_asked_about).collect();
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
                .all(|key| counts_as_proof_of_no_charge(key, context)),
    }
}

/// Whether this key's provider look-up could be one of the two that are needed to prove that no charge exists.
fn counts_as_proof_of_no_charge(key: &KeyRecordAndLookups<'_>, context: &Context) -> bool {
    let Some(detail) = key
        .detail
        .filter(|detail| detail.record.provider_ref.is_none())
    else {
        return false;
    };
    let Some(last_attempt) = detail.last_possible_attempt(&context.policy) else {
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
                    absence: Absence::Consistent,
                    ..
                }
            )
    })
}
