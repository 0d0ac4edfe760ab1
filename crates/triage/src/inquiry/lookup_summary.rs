//! Summarises the lookups that were just made for a support question.

use super::{IdempotencyKeyEvidence, is_asked_about};
use crate::case::{ProviderLookupResult, ProviderLookupSummary, SupportCase};
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::policy::OperatorContext;

/// Summarises the provider lookups in `keys`. `case` is the support case that already includes their results.
pub fn summarise_provider_lookups(
    case: &SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    context: &OperatorContext,
) -> ProviderLookupSummary {
    let mut keys = keys.to_vec();
    keys.retain(|key| is_asked_about(case, key.id));
    let mut charges = keys.iter().flat_map(IdempotencyKeyEvidence::charges);
    let has_charge = charges.any(|charge| {
        let mut rows = case.charges.iter().flatten();
        rows.any(|row| row.has_id(&charge.provider_ref))
    });
    let outcome = if has_charge {
        ProviderLookupResult::Found
    } else if !keys.is_empty() && keys.iter().all(|key| key.latest_response().is_some()) {
        ProviderLookupResult::NotFound
    } else {
        ProviderLookupResult::Unreachable
    };
    ProviderLookupSummary {
        outcome,
        counts_as_proof: outcome == ProviderLookupResult::NotFound
            && keys.iter().all(|key| counts_as_proof(key, context)),
    }
}

/// Whether a provider lookup of this idempotency key found no charge and qualifies as one of the two lookups that are
/// needed to prove that no charge exists.
fn counts_as_proof(key: &IdempotencyKeyEvidence<'_>, context: &OperatorContext) -> bool {
    let Some(detail) = key.detail else {
        return false;
    };
    // A stored charge id contradicts an empty response.
    if detail.record.provider_ref.is_some() {
        return false;
    }
    let Some(last_attempt) = detail.latest_possible_charge_request_time(&context.policy) else {
        return false;
    };
    let settle = context
        .provider_guarantees_for_record(&detail.record)
        .settle;
    let settled_at = context.policy.skew.after(settle.after(last_attempt));
    key.evidence.iter().any(|lookup| {
        lookup.started_at > settled_at
            && !detail.record.lease.is_live(lookup.started_at)
            && matches!(
                lookup.outcome,
                LookupOutcome::NotFound {
                    absence: AbsenceCertainty::Consistent,
                    ..
                }
            )
    })
}
