//! Says what the lookups and rows of one idempotency key show.

use crate::case::{Payment, SupportCase};
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::next_step::Underway;
use payments::policy::{OperatorContext, ProviderGuarantees};
use payments::record::{RecordDetail, RecordStatus};
use payments::time::{Instant, Seconds};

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

/// Returns the latest provider lookup of an idempotency key that got a response.
pub(super) fn latest_lookup_with_response<'a>(
    key: &IdempotencyKeyEvidence<'a>,
) -> Option<&'a Evidence> {
    key.evidence
        .iter()
        .filter(|lookup| !matches!(lookup.outcome, LookupOutcome::Unreachable { .. }))
        .max_by_key(|lookup| (lookup.started_at, lookup.id))
}

pub(super) fn provider_guarantees_for_key(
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
pub(super) fn latest_possible_attempt_time(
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

/// Whether a provider lookup found one charge but may have missed another, because the provider's search index lags
/// behind.
pub(super) fn may_have_missed_another_charge(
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

/// Returns the charge id that is stored for an idempotency key, if a complete provider lookup asked for that id and
/// did not find it.
pub(super) fn stored_charge_id_if_not_found(
    key: &IdempotencyKeyEvidence<'_>,
) -> Option<ProviderRef> {
    let record = &key.detail?.record;
    let stored = record.provider_ref.as_ref()?;
    let latest = latest_lookup_with_response(key)?;
    let was_asked = latest.started_at >= record.changed_at
        && !latest.is_from_settlement_or_webhooks()
        && provider_lookup_failure_reason(latest).is_none();
    let mut hits = key.evidence.iter().flat_map(Evidence::charges);
    (was_asked && !hits.any(|hit| hit.is_known_by_id(stored))).then(|| stored.clone())
}

pub(super) fn provider_lookup_failure_reason(evidence: &Evidence) -> Option<String> {
    match &evidence.outcome {
        LookupOutcome::Found { unanswered, .. } => unanswered.clone(),
        LookupOutcome::Unreachable { why, .. } => Some(why.clone()),
        LookupOutcome::NotFound { .. } => None,
    }
}
