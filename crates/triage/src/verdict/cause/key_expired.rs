//! The record had expired before the retry, so the service treated the retry as a new request.

use super::{Twice, at, later};
use crate::verdict::case_facts::Placed;
use crate::verdict::names::PROVIDER_SKEW;
use payments::ids::RecordId;
use payments::time::{Instant, age, format_duration};

pub(super) fn shows(twice: &Twice<'_, '_>) -> Option<String> {
    let (key, [first, second]) = twice.same_key()?;
    let kept = twice.case_facts.case.retention();
    let (began, again) = gaps(twice, key, [first, second])
        .into_iter()
        .find(|(began, again)| age(*began, *again) >= kept)?;
    Some(format!(
        "Key {key} was charged at {} and again at {}{}. Keys are kept for {}, so the service \
         treated the retry as a new request.",
        dated(began),
        dated(again),
        later(Some(began), Some(again)),
        format_duration(kept),
    ))
}

/// Returns the times of the two attempts by each available clock. The provider's clock and ours are
/// mixed in one pair only if a charge has no time.
fn gaps(
    twice: &Twice<'_, '_>,
    key: &RecordId,
    [first, second]: [&Placed<'_>; 2],
) -> Vec<(Instant, Instant)> {
    let before = second.seen.at.map(|at| PROVIDER_SKEW.after(at));
    let asked = || {
        twice
            .purchase
            .requests
            .iter()
            .filter(|row| row.is_of(key))
            .filter_map(|row| row.at)
    };
    let last = asked()
        .filter(|at| before.is_none_or(|before| *at <= before))
        .max();
    let stored = || twice.purchase.record(key)?.created_at;
    let used = || twice.purchase.first_use(key);
    [
        first.seen.at.zip(second.seen.at),
        asked().min().zip(last),
        first
            .seen
            .at
            .or_else(used)
            .zip(second.seen.at.or_else(stored)),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn dated(instant: Instant) -> String {
    if instant == Instant::MAX_UTC || instant == Instant::MIN_UTC {
        return at(Some(instant));
    }
    instant.format("%Y-%m-%d %H:%M:%SZ").to_string()
}
