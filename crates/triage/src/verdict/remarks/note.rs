//! Explains what the second line on the statement of a customer who was charged once may be.

use crate::case::Payment;
use crate::verdict::ChargedOnceNote;
use crate::verdict::forming::{CasePurchases, Purchase};
use payments::evidence::ChargeStatusClass::{
    Authorised, ChargedBack, Refunding, Reversed, Succeeded,
};
use payments::evidence::ObservedCharge;
use payments::payment::PaymentStatus;

/// Returns the note that best explains a second line on the bank statement of a customer who was charged once. Notes
/// about money that moved take precedence.
pub(crate) fn find_bank_statement_note(
    evidence: &CasePurchases<'_>,
    purchase: &Purchase<'_>,
) -> Option<ChargedOnceNote> {
    let mut charges = purchase.charges.iter().map(|charge| &charge.observed);
    let has_gone_back = charges.clone().any(|charge| {
        let (status, is_refunded) = (charge.status(), charge.refunded_minor() > 0);
        matches!(status, Refunding | Reversed | ChargedBack) || (status == Succeeded && is_refunded)
    });
    let is_declined = |row: &&Payment| {
        row.status == Some(PaymentStatus::Failed) && !was_marked_failed_by_timeout(evidence, row)
    };
    if has_gone_back {
        return Some(ChargedOnceNote::Refunded);
    }
    if charges.clone().any(|charge| charge.status() == Authorised) {
        return Some(ChargedOnceNote::HoldOnly);
    }
    if was_webhook_applied_twice(evidence, purchase) {
        return Some(ChargedOnceNote::EventAppliedTwice);
    }
    if charges.any(ObservedCharge::is_declined) || purchase.payments.iter().any(is_declined) {
        return Some(ChargedOnceNote::DeclinedBefore);
    }
    let mut requests = purchase.requests.iter();
    requests
        .any(|request| request.replayed == Some(true))
        .then_some(ChargedOnceNote::Replayed)
}

fn was_webhook_applied_twice(evidence: &CasePurchases<'_>, purchase: &Purchase<'_>) -> bool {
    let hooks = evidence.case.webhooks.as_deref().unwrap_or_default();
    let ours = hooks
        .iter()
        .filter(|hook| (hook.provider_ref.as_ref()).is_none_or(|id| purchase.has_charge(id)));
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

/// Whether an attempt without a charge was marked failed after a timeout, and not after a decline.
pub(crate) fn has_timed_out_attempt(evidence: &CasePurchases<'_>, purchase: &Purchase<'_>) -> bool {
    let mut rows = purchase.payments_without_charge();
    rows.any(|row| was_marked_failed_by_timeout(evidence, row))
}

fn was_marked_failed_by_timeout(evidence: &CasePurchases<'_>, row: &Payment) -> bool {
    let mut changes = evidence.case.status_changes(row).into_iter();
    let last = changes.rfind(|change| change.to == Some(PaymentStatus::Failed));
    let by = last.and_then(|change| change.by.as_deref());
    by.is_some_and(mentions_timeout) && row.status == Some(PaymentStatus::Failed)
}

pub(crate) fn mentions_timeout(reason: &str) -> bool {
    let reason = reason.to_ascii_lowercase();
    ["timeout", "timed out", "time-out", "time out"]
        .iter()
        .any(|word| reason.contains(word))
}
