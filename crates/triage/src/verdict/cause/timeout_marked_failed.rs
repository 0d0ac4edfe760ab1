//! A timeout was treated as a failure: the payment was marked failed while its charge was still in
//! progress.

use super::super::super::case::{PaymentRow, Transition};
use super::{OWN_SKEW, Twice, at};
use crate::verdict::case_facts::Placed;
use crate::verdict::names::PROVIDER_SKEW;
use crate::verdict::note::mentions_timeout;
use payments::payment::PaymentStatus;
use payments::time::{Instant, age, format_duration};

/// The maximum number of charges of one order that are examined.
const MOST: usize = 50;

pub(super) fn shows(twice: &Twice<'_, '_>) -> Option<String> {
    // The comparison is quadratic, so only the earliest charges are used.
    let standing = twice.standing.get(..MOST).unwrap_or(&twice.standing);
    standing.iter().find_map(|charge| {
        // Use the charge's payment, or else a payment with the same key that stores no provider id.
        let payment = charge.payment.or_else(|| {
            let key = charge.key.as_ref()?;
            let mut payments = twice.purchase.payments.iter().copied();
            payments.find(|payment| payment.is_of(key) && payment.provider_ref.is_none())
        })?;
        let (failed_at, by) = failed(twice, payment)?;
        if payment.timed_out == Some(false) && !shows_timeout(twice, payment, by) {
            return None;
        }
        let charged = charge.seen.at;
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
            other.seen.name != charge.seen.name
                && failed_at.is_none_or(|failed| begun_after(twice, charge, other, failed))
        })?;
        let new_key = retry.idempotency_key().is_some() && retry.key != charge.key;
        Some(format!(
            "The first call reached the provider at {}{after}{}. The retry at {} carried {}.",
            at(charged),
            by.map(|by| format!(" ({by})")).unwrap_or_default(),
            at(retry.seen.at),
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
fn shows_timeout(twice: &Twice<'_, '_>, payment: &PaymentRow, reason: Option<&str>) -> bool {
    let mut requests = twice.purchase.requests.iter();
    reason.is_some_and(mentions_timeout)
        || requests
            .any(|request| request.key == payment.key && matches!(request.status, Some(408 | 504)))
}

/// Whether the charge `other` began after `failed`. It uses our clock if possible, and otherwise
/// the provider's with a margin for clock skew.
fn begun_after(
    twice: &Twice<'_, '_>,
    first: &Placed<'_>,
    other: &Placed<'_>,
    failed: Instant,
) -> bool {
    let own_key = other
        .key
        .as_ref()
        .filter(|key| first.key.as_ref() != Some(*key));
    let ours = own_key.and_then(|key| twice.purchase.first_use(key));
    match (ours, other.seen.at) {
        (Some(ours), _) => OWN_SKEW.after(ours) >= failed,
        (None, Some(theirs)) => PROVIDER_SKEW.after(theirs) >= failed,
        (None, None) => true,
    }
}

/// Returns when and by whom a payment was marked failed. `None` if that overwrote a success.
fn failed<'a>(
    twice: &Twice<'a, '_>,
    payment: &'a PaymentRow,
) -> Option<(Option<Instant>, Option<&'a str>)> {
    let id = payment.id.as_ref().map(payments::ids::PaymentId::as_str);
    let changes: &[&'a Transition] = id
        .and_then(|id| twice.case_facts.transitions.get(id))
        .map_or(&[], Vec::as_slice);
    let marked = changes
        .iter()
        .find(|change| change.to == Some(PaymentStatus::Failed));
    match marked {
        Some(change) if change.from == Some(PaymentStatus::Succeeded) => None,
        Some(change) => Some((change.at, change.by.as_deref())),
        None if payment.status == Some(PaymentStatus::Failed) => Some((payment.updated_at, None)),
        None => None,
    }
}
