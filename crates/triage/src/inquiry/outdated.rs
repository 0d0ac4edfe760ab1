//! Drops the lookups that found nothing before their payment was paid, for example by a retry.

use super::IdempotencyKeyEvidence;
use crate::case::SupportCase;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::RecordId;
use payments::payment::PaymentStatus;
use payments::time::Instant;

/// Returns each key's lookups that still count, oldest first. The case was read with the stored lookups, so it forgets
/// what the outdated ones have shown.
pub(super) fn drop_outdated_lookups(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    now: Instant,
) -> Vec<Vec<Evidence>> {
    let of_keys: Vec<_> = keys
        .iter()
        .map(|key| current_lookups(case, key, now))
        .collect();
    for (key, lookups) in keys.iter().zip(&of_keys) {
        if lookups.len() < key.evidence.len() {
            mark_as_not_asked(case, key.id);
        }
    }
    of_keys
}

fn current_lookups(
    case: &SupportCase,
    key: &IdempotencyKeyEvidence<'_>,
    now: Instant,
) -> Vec<Evidence> {
    // A time in the future comes from a wrong clock or time zone, and outdates nothing.
    let paid_at = paid_at(case, key).filter(|at| *at <= now);
    let mut lookups = key.evidence.to_vec();
    lookups.retain(|lookup| {
        let is_empty = matches!(lookup.outcome, LookupOutcome::NotFound { .. });
        !is_empty || paid_at.is_none_or(|at| lookup.started_at >= at)
    });
    lookups.sort_by_key(|lookup| (lookup.started_at, lookup.id));
    lookups
}

/// An outdated empty answer must no longer mean "no charge", so an empty list of charges becomes not known.
fn mark_as_not_asked(case: &mut SupportCase, id: &RecordId) {
    case.charges.take_if(|charges| charges.is_empty());
    if !case.not_asked.contains(id) {
        case.not_asked.push(id.clone());
    }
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
