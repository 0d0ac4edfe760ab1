//! The record had expired before the retry, so the service treated the retry as a new request.

use super::{DoubleChargedPurchase, format_delay_suffix, format_optional_time};
use crate::verdict::forming::CaseCharge;
use payments::balance::MAX_PROVIDER_CLOCK_SKEW;
use payments::ids::RecordId;
use payments::time::{Instant, age, format_duration};

pub(super) fn detect_expired_idempotency_key(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    let (key, [first, second]) = twice.idempotency_key_charged_twice()?;
    let kept = twice.case.key_retention();
    let (began, again) = attempt_time_pairs_for_each_clock(twice, key, [first, second])
        .into_iter()
        .find(|(began, again)| age(*began, *again) >= kept)?;
    Some(format!(
        "Key {key} was charged at {} and again at {}{}. Keys are kept for {}, so the service \
         treated the retry as a new request.",
        format_date_and_time(began),
        format_date_and_time(again),
        format_delay_suffix(Some(began), Some(again)),
        format_duration(kept),
    ))
}

/// Returns the times of the two charge attempts by each available clock. The provider's clock and ours are mixed in one
/// pair only if a charge has no time.
fn attempt_time_pairs_for_each_clock(
    twice: &DoubleChargedPurchase<'_, '_>,
    key: &RecordId,
    [first, second]: [&CaseCharge<'_>; 2],
) -> Vec<(Instant, Instant)> {
    let before = second.at().map(|at| MAX_PROVIDER_CLOCK_SKEW.after(at));
    let asked = || {
        twice
            .purchase
            .requests
            .iter()
            .filter(|row| row.belongs_to_record(key))
            .filter_map(|row| row.at)
    };
    let last = asked()
        .filter(|at| before.is_none_or(|before| *at <= before))
        .max();
    let stored = || twice.purchase.records.get(key)?.created_at;
    let used = || twice.first_use_time_of_key(key);
    [
        first.at().zip(second.at()),
        asked().min().zip(last),
        first.at().or_else(used).zip(second.at().or_else(stored)),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn format_date_and_time(instant: Instant) -> String {
    if instant == Instant::MAX_UTC || instant == Instant::MIN_UTC {
        return format_optional_time(Some(instant));
    }
    instant.format("%Y-%m-%d %H:%M:%SZ").to_string()
}
