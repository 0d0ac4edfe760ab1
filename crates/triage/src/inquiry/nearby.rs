//! Computes a separate verdict for each of the customer's other purchases of the same amount.

use super::{IdempotencyKeyEvidence, answer_support_question};
use crate::case::{NearbyCustomerOrder, SupportCase};
use payments::policy::OperatorContext;
use payments::time::Instant;

/// A purchase is skipped if it still has to be looked up at its provider.
pub(super) fn judge_other_purchases(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    context: &OperatorContext,
    now: Instant,
) {
    let all = case.nearby.clone();
    for nearby in &mut case.nearby {
        let same_order = |other: &&NearbyCustomerOrder| {
            other.payment.purchase_id() == nearby.payment.purchase_id()
        };
        let rows = all
            .iter()
            .filter(same_order)
            .map(|other| other.payment.clone());
        let mut alone = SupportCase {
            payments: Some(rows.collect()),
            order_paid: case.order_paid,
            ..SupportCase::default()
        };
        alone.not_asked = alone.idempotency_keys().into_iter().collect();
        alone.found.clone_from(&alone.not_asked);
        let its_keys: Vec<IdempotencyKeyEvidence<'_>> = keys
            .iter()
            .filter(|key| alone.found.contains(key.id))
            .copied()
            .collect();
        let provider = nearby.payment.provider.as_ref();
        let can_be_asked = provider.is_some_and(|name| context.terms.contains_key(name));
        if !can_be_asked || its_keys.iter().any(|key| !key.evidence.is_empty()) {
            let (_, triage) = answer_support_question(&alone, &its_keys, context, now);
            nearby.verdict = Some(triage.verdict);
            nearby.confidence = Some(triage.confidence);
            nearby.note = triage.note;
            nearby.charges = triage.charges;
        }
    }
}
