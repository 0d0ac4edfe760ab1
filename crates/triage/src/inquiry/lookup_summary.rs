//! Summarises the look-ups that were just made for a support question.

use super::KeyFile;
use crate::case::{Case, LookupResult, LookupSummary};
use payments::evidence::{Absence, Evidence, LookupOutcome};
use payments::policy::Context;

/// Summarises the look-ups in `keys`. `case` is the case that already includes their results.
pub fn lookup_summary(case: &Case, keys: &[KeyFile<'_>], context: &Context) -> LookupSummary {
    let is_asked_about =
        |key: &&KeyFile<'_>| !case.is_nearby(key.id) && !case.is_other_method(key.id);
    let keys: Vec<&KeyFile<'_>> = keys.iter().filter(is_asked_about).collect();
    let is_answer = |one: &Evidence| !matches!(one.outcome, LookupOutcome::Unreachable { .. });
    let has_charge = keys
        .iter()
        .flat_map(|key| key.evidence)
        .flat_map(Evidence::charges)
        .any(|hit| {
            case.charges
                .iter()
                .flatten()
                .any(|row| row.is(&hit.provider_ref))
        });
    let outcome = if has_charge {
        LookupResult::Found
    } else if !keys.is_empty() && keys.iter().all(|key| key.evidence.iter().any(is_answer)) {
        LookupResult::NotFound
    } else {
        LookupResult::Unreachable
    };
    LookupSummary {
        outcome,
        counts_as_proof: outcome == LookupResult::NotFound
            && keys.iter().all(|key| counts_as_proof(key, context)),
    }
}

/// Whether the look-up of this key could be one of the two that the recovery table needs to prove absence.
fn counts_as_proof(key: &KeyFile<'_>, context: &Context) -> bool {
    let Some(detail) = key
        .detail
        .filter(|detail| detail.record.provider_ref.is_none())
    else {
        return false;
    };
    let Some(last_attempt) = detail.last_possible_attempt(&context.policy) else {
        return false;
    };
    let settle = context.terms_of(&detail.record).settle;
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
