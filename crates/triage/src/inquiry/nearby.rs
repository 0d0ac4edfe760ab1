//! Computes a separate verdict for each of the customer's other purchases of the same amount.

use super::{IdempotencyKeyEvidence, answer_support_question};
use crate::case::{NearbyPayment, Payment, SupportCase};
use crate::verdict::DoubleChargeVerdict;
use payments::policy::OperatorContext;
use payments::time::Instant;

/// A purchase is skipped if it still has to be looked up at its provider. One whose rows were not read is not known.
pub(super) fn judge_other_purchases(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    context: &OperatorContext,
    now: Instant,
) {
    let all = case.nearby.clone();
    for nearby in &mut case.nearby {
        let named: Vec<&NearbyPayment> = (all.iter().map(|other| &other.payment))
            .filter(|other| other.purchase_id() == nearby.payment.purchase_id())
            .collect();
        let its_keys: Vec<IdempotencyKeyEvidence<'_>> = keys
            .iter()
            .filter(|key| named.iter().any(|row| row.belongs_to_record(key.id)))
            .copied()
            .collect();
        let provider = nearby.payment.provider.as_ref();
        let can_be_asked = provider.is_some_and(|name| context.terms.contains_key(name));
        if can_be_asked && its_keys.iter().all(|key| key.evidence.is_empty()) {
            continue;
        }
        let payments = named.iter().map(|row| read_payment(row, &its_keys));
        let Some(payments) = payments.collect() else {
            nearby.verdict = Some(DoubleChargeVerdict::NotKnown);
            continue;
        };
        let mut alone = SupportCase {
            payments: Some(payments),
            order_paid: case.order_paid,
            failed_calls: case.failed_calls.clone(),
            ..SupportCase::default()
        };
        alone.not_asked = alone.idempotency_keys().into_iter().collect();
        alone.found.clone_from(&alone.not_asked);
        for detail in its_keys.iter().filter_map(|key| key.detail) {
            let decisions = &detail.rows.purchases.decisions;
            alone.decisions.merge(decisions.clone());
        }
        let (_, triage) = answer_support_question(&alone, &its_keys, context, now);
        nearby.verdict = Some(triage.verdict);
        nearby.confidence = Some(triage.confidence);
        nearby.note = triage.note;
        nearby.charges = triage.charges;
    }
}

/// Returns the payment with the row that was read together with one of its order's operations.
fn read_payment(named: &NearbyPayment, keys: &[IdempotencyKeyEvidence<'_>]) -> Option<Payment> {
    let details = keys.iter().filter_map(|key| key.detail);
    let mut rows = details.flat_map(|detail| &detail.rows.purchases.rows);
    let stored = rows.find(|row| row.payment == named.id && row.order == named.order)?;
    Some(Payment {
        scope: named.scope.clone(),
        key: named.key.clone(),
        order_code: named.order_code.clone(),
        provider: named.provider.clone(),
        ..Payment::from_stored(stored.clone())
    })
}
