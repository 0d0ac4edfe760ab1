//! Two workers charged at once: the second took the lease while the first was still waiting for the
//! provider.

use super::{DoubleChargedPurchase, format_delay_suffix, format_optional_time};
use payments::time::{Seconds, age};

/// Two charges of one key that are closer than this were made concurrently. A dead worker is
/// replaced only after its lease expires, and leases are meant to outlast the provider timeout of
/// tens of seconds.
const MAX_CONCURRENT_CHARGE_GAP: Seconds = Seconds(30);

pub(super) fn detect_lease_too_short(twice: &DoubleChargedPurchase<'_, '_>) -> Option<String> {
    let (key, [first, second]) = twice.idempotency_key_charged_twice()?;
    let taken = twice.purchase.records.get(key)?.attempt?;
    if taken < 2 {
        return None;
    }
    let (began, again) = (first.at()?, second.at()?);
    // Look for a second request that did not get a 409 and arrived before the first charge.
    let mut workers = twice.purchase.requests.iter().filter(|request| {
        request.key.as_ref() == Some(&key.key)
            && request.status != Some(409)
            && request.at.is_some_and(|at| at <= began)
    });
    let both_at_work = workers.nth(1).is_some();
    (both_at_work || age(began, again) <= MAX_CONCURRENT_CHARGE_GAP).then(|| {
        format!(
            "The lease on record {key} was taken {taken} times, and two workers charged at \
             once, at {} and at {}{}. The lease expired while the first worker was still \
             waiting for the provider.",
            format_optional_time(Some(began)),
            format_optional_time(Some(again)),
            format_delay_suffix(Some(began), Some(again)),
        )
    })
}
