//! Explains what the second line on the statement of a customer who was charged once may be.

use crate::case::Payment;
use crate::verdict::ChargedOnceNote;
use crate::verdict::forming::by_purchase::{EvidenceByPurchase, Purchase};
use payments::evidence::ChargeStatusClass;
use payments::payment::PaymentStatus;

/// A function that tests whether an explanation for a second line on the customer's bank statement applies to a
/// purchase.
type StatementNotePredicate = fn(&EvidenceByPurchase<'_>, &Purchase<'_>) -> bool;

/// Returns the note that best explains a second line on the bank statement of a customer who was charged once. Notes
/// about money that moved take precedence.
pub(crate) fn find_bank_statement_note(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> Option<ChargedOnceNote> {
    let rules: [(ChargedOnceNote, StatementNotePredicate); 5] = [
        (ChargedOnceNote::Refunded, has_refund_or_chargeback),
        (ChargedOnceNote::HoldOnly, has_uncaptured_hold),
        (
            ChargedOnceNote::EventAppliedTwice,
            was_webhook_applied_twice,
        ),
        (ChargedOnceNote::DeclinedBefore, has_declined_attempt),
        (ChargedOnceNote::Replayed, has_replayed_request),
    ];
    rules
        .into_iter()
        .find(|(_, holds)| holds(evidence, purchase))
        .map(|(note, _)| note)
}

fn has_refund_or_chargeback(_: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    purchase.charges.iter().any(|charge| {
        let status = charge.seen.status();
        status.has_ever_moved_money()
            && (!charge.seen.charge.holds_money()
                || status == ChargeStatusClass::Refunding
                || (status == ChargeStatusClass::Succeeded
                    && charge.seen.charge.refunded_minor() > 0))
    })
}

fn has_uncaptured_hold(_: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    purchase
        .charges
        .iter()
        .any(|charge| charge.seen.status() == ChargeStatusClass::Authorised)
}

fn was_webhook_applied_twice(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    let hooks = evidence.case.webhooks.as_deref().unwrap_or_default();
    let ours = hooks.iter().filter(|hook| {
        hook.provider_ref.as_ref().is_none_or(|of| {
            purchase
                .charge_by_provider_id(evidence.names.main(of.as_str()))
                .is_some()
        })
    });
    let mut applied = std::collections::BTreeMap::new();
    for hook in ours {
        let Some(event) = hook.event.as_deref() else {
            continue;
        };
        // Each delivery has its own row, so two applied rows mean that one event was applied twice.
        let times = hook
            .times_applied
            .unwrap_or(u32::from(hook.applied_at.is_some()));
        let sum: &mut u32 = applied.entry(event).or_default();
        *sum = sum.saturating_add(times);
    }
    applied.values().any(|times| *times > 1)
}

fn has_declined_attempt(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    let refused = purchase
        .charges
        .iter()
        .any(|charge| charge.seen.charge.is_declined());
    refused
        || purchase.payments.iter().any(|row| {
            row.status == Some(PaymentStatus::Failed)
                && !was_marked_failed_by_timeout(evidence, row)
        })
}

/// Whether an attempt without a charge was marked failed after a timeout, and not after a decline.
pub(crate) fn has_timed_out_attempt(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> bool {
    purchase.payments.iter().any(|row| {
        purchase.charge_for_payment(row).is_none() && was_marked_failed_by_timeout(evidence, row)
    })
}

fn was_marked_failed_by_timeout(evidence: &EvidenceByPurchase<'_>, row: &Payment) -> bool {
    let changes = row
        .id()
        .and_then(|id| evidence.transitions.get(id.as_str()));
    let last = changes.and_then(|all| {
        all.iter()
            .rfind(|change| change.to == Some(PaymentStatus::Failed))
    });
    let by = last.and_then(|change| change.by.as_deref());
    by.is_some_and(mentions_timeout) && row.status == Some(PaymentStatus::Failed)
}

pub(crate) fn mentions_timeout(reason: &str) -> bool {
    let reason = reason.to_ascii_lowercase();
    ["timeout", "timed out", "time-out", "time out"]
        .iter()
        .any(|word| reason.contains(word))
}

fn has_replayed_request(_: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    purchase
        .requests
        .iter()
        .any(|request| request.replayed == Some(true))
}
