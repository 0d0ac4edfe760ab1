//! A timeout was treated as a failure: the payment was marked failed while its charge was still in
//! progress.

use super::{DoubleChargedPurchase, MAX_INTERNAL_CLOCK_SKEW, format_optional_time};
use crate::case::Payment;
use crate::verdict::forming::CaseCharge;
use crate::verdict::remarks::note::mentions_timeout;
use payments::balance::MAX_PROVIDER_CLOCK_SKEW;
use payments::payment::PaymentStatus;
use payments::time::{Instant, age, format_duration};

/// The maximum number of charges of one order that are examined.
const MAX_EXAMINED_CHARGES: usize = 50;

pub(super) fn detect_timeout_marked_failed(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    // The comparison is quadratic, so only the earliest charges are used.
    let standing = twice
        .standing
        .get(..MAX_EXAMINED_CHARGES)
        .unwrap_or(&twice.standing);
    standing.iter().find_map(|charge| {
        // Use the charge's payment, or else a payment with the same key that stores no provider id.
        let payment = charge.payment.or_else(|| {
            let key = charge.key.as_ref()?;
            let mut payments = twice.purchase.payments.iter().copied();
            payments
                .find(|payment| payment.belongs_to_record(key) && payment.provider_ref().is_none())
        })?;
        let (failed_at, by) = failure_time_and_author(twice, payment)?;
        if payment.timed_out == Some(false) && !has_timeout_evidence(twice, payment, by) {
            return None;
        }
        let charged = charge.at();
        let after = match (failed_at, charged) {
            (Some(failed), Some(charged)) if charged > failed => {
                format!(
                    ", {} after we marked the payment failed",
                    format_duration(age(failed, charged))
                )
            }
            _ => ", and we marked the payment failed".to_owned(),
        };
        // Only a charge that began after the payment was marked failed can have been caused by
        // that.
        let retry = standing.iter().find(|other| {
            other.id() != charge.id()
                && failed_at
                    .is_none_or(|failed| charge_began_after_failure(twice, charge, other, failed))
        })?;
        let new_key = retry.idempotency_key().is_some() && retry.key != charge.key;
        Some(format!(
            "The first call reached the provider at {}{after}{}. The retry at {} carried {}.",
            format_optional_time(charged),
            by.map_or_default(|by| format!(" ({by})")),
            format_optional_time(retry.at()),
            if new_key {
                "a new key"
            } else {
                "nothing that linked it to the first call"
            },
        ))
    })
}

/// Whether the logged reason or a response says that the call timed out. A payment can be marked failed for many
/// other reasons, such as a late event or a change of the payment method.
fn has_timeout_evidence(
    twice: &DoubleChargedPurchase<'_, '_>,
    payment: &Payment,
    reason: Option<&str>,
) -> bool {
    let mut requests = twice.purchase.requests.iter();
    reason.is_some_and(mentions_timeout)
        || requests
            .any(|request| request.key == payment.key && matches!(request.status, Some(408 | 504)))
}

/// Whether the charge `other` began after `failed`. It uses our clock if possible, and otherwise
/// the provider's with a margin for clock skew.
fn charge_began_after_failure(
    twice: &DoubleChargedPurchase<'_, '_>,
    first: &CaseCharge<'_>,
    other: &CaseCharge<'_>,
    failed: Instant,
) -> bool {
    let own_key = other
        .key
        .as_ref()
        .filter(|key| first.key.as_ref() != Some(*key));
    let ours = own_key.and_then(|key| twice.first_use_time_of_key(key));
    match (ours, other.at()) {
        (Some(ours), _) => MAX_INTERNAL_CLOCK_SKEW.after(ours) >= failed,
        (None, Some(theirs)) => MAX_PROVIDER_CLOCK_SKEW.after(theirs) >= failed,
        (None, None) => true,
    }
}

/// Returns when and by whom a payment was marked failed. `None` if that overwrote a success.
fn failure_time_and_author<'a>(
    twice: &DoubleChargedPurchase<'a, '_>,
    payment: &'a Payment,
) -> Option<(Option<Instant>, Option<&'a str>)> {
    let changes = twice.case.status_changes(payment);
    let marked = changes
        .iter()
        .find(|change| change.to == Some(PaymentStatus::Failed));
    match marked {
        Some(change) if change.from == Some(PaymentStatus::Succeeded) => None,
        Some(change) => Some((change.at, change.by.as_deref())),
        None if payment.status == Some(PaymentStatus::Failed) => Some((payment.changed_at(), None)),
        None => None,
    }
}
