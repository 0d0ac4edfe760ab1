//! When and where unresolved records stopped, and which errors there were at that time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::rates::ResponseCounts;
use crate::responses::{ErrorStatus, HIGH_SHARE};
use crate::snapshot::{PROVIDER_STATS_WINDOW, Snapshot};
use payments::ids::ProviderName;
use payments::record::{Record, RecoveryPoint};
use payments::time::{Instant, Seconds, format_time_dated_unless_today};

/// Fewer errors than this are not named as a cause.
const MIN_ERRORS: u64 = 3;
const MINUTE: Seconds = Seconds(60);

/// Returns words such as `all stopped between 02:57:10Z and 02:57:14Z, 31 at provider_called and 28 at created`.
pub(super) fn describe_stops(records: &[&Record], now: Instant) -> String {
    let times = records.iter().map(|record| record.changed_at);
    let first = format_time_dated_unless_today(times.clone().min().unwrap_or(now), now);
    let last = format_time_dated_unless_today(times.max().unwrap_or(now), now);
    let when = match records {
        [_] => format!("stopped at {first}"),
        _ if first == last => format!("all stopped at {first}"),
        _ => format!("all stopped between {first} and {last}"),
    };
    let mut by_point: BTreeMap<String, usize> = BTreeMap::new();
    for point in records
        .iter()
        .filter_map(|record| record.recovery_point.as_ref())
    {
        *by_point.entry(point.to_string()).or_default() += 1;
    }
    let mut by_point = Vec::from_iter(by_point);
    by_point.sort_by_key(|(_, count)| Reverse(*count));
    match by_point.as_slice() {
        [] => when,
        [(point, count)] if *count == records.len() => format!("{when}, at {point}"),
        points => {
            let counts: Vec<String> = points
                .iter()
                .map(|(point, count)| format!("{count} at {point}"))
                .collect();
            format!("{when}, {}", crate::join_with_and(&counts))
        }
    }
}

/// Returns the minutes in which a request was likely to end in 5xx. Its response may be logged in the next minute.
pub(super) fn minutes_with_server_errors(snapshot: &Snapshot) -> BTreeSet<Instant> {
    let Some(rates) = snapshot.rates.value() else {
        return BTreeSet::new();
    };
    let mut with_next: BTreeMap<Instant, ResponseCounts> = BTreeMap::new();
    for (minute, counts) in rates.iter() {
        for start in [MINUTE.before(minute), minute] {
            let sum = with_next.entry(start).or_default();
            *sum = sum.add_counts(counts);
        }
    }
    with_next
        .retain(|_, counts| are_many(ErrorStatus::ServerError.count_in(*counts), counts.requests));
    with_next.into_keys().collect()
}

/// Returns the record's provider if many calls to it failed in the period in which the record stopped.
pub(super) fn failing_provider<'s>(
    record: &Record,
    snapshot: &'s Snapshot,
) -> Option<&'s ProviderName> {
    if record.recovery_point == Some(RecoveryPoint::Created)
        || record.changed_at < PROVIDER_STATS_WINDOW.before(snapshot.db_now)
    {
        return None;
    }
    let health = match (&record.provider, snapshot.providers.value()?.as_slice()) {
        (Some(provider), all) => all.iter().find(|health| health.provider == *provider)?,
        (None, [only]) => only,
        (None, _) => return None,
    };
    are_many(health.errors.saturating_add(health.timeouts), health.calls)
        .then_some(&health.provider)
}

fn are_many(errors: u64, all: u64) -> bool {
    errors >= MIN_ERRORS && errors.saturating_mul(1_000) >= all.saturating_mul(HIGH_SHARE)
}
