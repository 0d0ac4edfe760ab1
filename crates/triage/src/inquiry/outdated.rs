//! Drops the lookups that found nothing before their payment was paid, for example by a retry.

use super::IdempotencyKeyEvidence;
use crate::case::SupportCase;
use payments::evidence::{Evidence, LookupOutcome};
use payments::payment::PaymentStatus;
use payments::time::Instant;

/// Returns each key's lookups that still count, oldest first. The case was read with the stored lookups, so it forgets
/// what the outdated ones have shown.
pub(super) fn drop_outdated_lookups(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    now: Instant,
) -> Vec<Vec<Evidence>> {
    let mut of_keys = Vec::new();
    for key in keys {
        // A time in the future comes from a wrong clock or time zone, and outdates nothing.
        let paid_at = paid_at(case, key).filter(|at| *at <= now);
        let mut lookups = key.evidence.to_vec();
        lookups.retain(|lookup| {
            let is_empty = matches!(lookup.outcome, LookupOutcome::NotFound { .. });
            !is_empty || paid_at.is_none_or(|at| lookup.started_at >= at)
        });
        if lookups.len() < key.evidence.len() {
            case.charges.take_if(|charges| charges.is_empty());
            if !case.not_asked.contains(key.id) {
                case.not_asked.push(key.id.clone());
            }
        }
        lookups.sort_by_key(|lookup| (lookup.started_at, lookup.id));
        of_keys.push(lookups);
    }
    of_keys
}

/// Returns when a paid payment last changed. The record and the case are read apart, so either may be the newer one.
fn paid_at(case: &SupportCase, key: &IdempotencyKeyEvidence<'_>) -> Option<Instant> {
    let record = key.detail.map(|detail| &detail.record);
    if let Some(record) = record
        && record.payment_status == Some(PaymentStatus::Succeeded)
    {
        return Some(record.changed_at);
    }
    let mut rows = case.payments.iter().flatten();
    rows.find(|row| row.belongs_to_record(key.id) && row.status == Some(PaymentStatus::Succeeded))?
        .changed_at()
}
