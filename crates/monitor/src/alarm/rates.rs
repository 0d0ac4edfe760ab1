//! Alarms for spikes of HTTP 409 and 422 responses.
//!
//! If `[normal]` sets a threshold, a spike is a share above it. Otherwise a spike is a rise
//! compared with the previous hour, if enough of that hour was read. A 422 always indicates a bug,
//! so many of them for one key or one client also count. Without anything to compare with, no alarm
//! is raised.

use std::collections::BTreeMap;

use super::{Alarm, AlarmThresholds, Consequence, Level};
use crate::snapshot::{RejectedClient, Snapshot};
use payments::ids::Scope;
use payments::rates::{ResponseCounts, ResponseCountsPerMinute};
use payments::time::{Instant, Seconds};

/// The time window in which spikes of HTTP 409 and 422 responses are detected. The Overview and Conflicts screens show
/// the same five minutes.
const SPIKE_WINDOW: Seconds = Seconds(300);
/// The minimum number of 409 or 422 responses for a spike, however large their share is.
const MIN_SPIKE_RESPONSES: u64 = 10;
/// The smallest share of all responses that counts as a spike, in tenths of a percent.
const MIN_SPIKE_SHARE_PER_MILLE: u64 = 50;
/// The factor by which the share of errors must have grown since the previous hour to count as a
/// spike.
const SPIKE_RISE_FACTOR: u64 = 3;
/// The minimum number of responses that the previous hour needs to serve as a baseline.
const MIN_RESPONSES_IN_BASELINE_HOUR: u64 = 100;
/// The number of 422 responses for a single idempotency key that raises an alarm.
const SINGLE_KEY_422_THRESHOLD: u64 = 5;

/// The reason why a number of HTTP 409 or 422 responses counts as a spike.
#[derive(Debug, Clone, PartialEq, Eq)]
enum SpikeReason {
    /// The share of errors exceeds the threshold from `[normal]`. The value is that threshold, in
    /// tenths of a percent.
    AboveNormal(u64),
    /// The share of errors is several times that of the previous hour. The value is the earlier
    /// share, in tenths of a percent.
    Rose(u64),
    /// The client with this scope had requests refused repeatedly for one and the same idempotency key.
    OneKey(Scope),
    /// At least half of the listed refusals are those of this client.
    OneClient(Scope),
}

/// Detects a spike of 422 responses, which mean that a key was reused with a different payload.
pub(super) fn payload_mismatch_alarm(
    snapshot: &Snapshot,
    normals: &AlarmThresholds,
) -> Option<Alarm> {
    let rates = snapshot.rates.value()?;
    let (now, pick) = (snapshot.db_now, |minute: ResponseCounts| minute.mismatch);
    let why = match normals.get("422") {
        Some(normal) => detect_error_rate_above_threshold(rates, now, pick, *normal),
        None => detect_rise_over_previous_hour(rates, now, pick)
            .or_else(|| spike_from_one_client(rates, now, snapshot.offenders.value()?)),
    }?;
    let next = "Tab 4 shows the client. Ask its team to use a new key for each payment. If rule I15 is \
     violated too, the fault is in the service.";
    Some(build_spike_alarm(
        "422",
        "requests refused because their key was reused with another payload",
        rates,
        now,
        pick,
        &why,
        next,
    ))
}

/// Detects a spike of 409 responses, which mean that an earlier request with the same idempotency
/// key is still in progress.
pub(super) fn key_conflict_alarms(
    snapshot: &Snapshot,
    normals: &AlarmThresholds,
) -> impl Iterator<Item = Alarm> {
    let now = snapshot.db_now;
    let found = snapshot.rates.value().and_then(|rates| {
        let pick = |minute: ResponseCounts| minute.conflict;
        let why = match normals.get("409") {
            Some(normal) => detect_error_rate_above_threshold(rates, now, pick, *normal),
            None => detect_rise_over_previous_hour(rates, now, pick),
        }?;
        let next = "Tab 4 shows which clients retry which keys. Do not touch records whose lease is \
         still active.";
        Some(build_spike_alarm(
            "409",
            "requests refused because their key is still in use",
            rates,
            now,
            pick,
            &why,
            next,
        ))
    });
    found.into_iter()
}

fn detect_error_rate_above_threshold(
    rates: &ResponseCountsPerMinute,
    now: Instant,
    pick: fn(ResponseCounts) -> u64,
    normal: u64,
) -> Option<SpikeReason> {
    let sum = rates.sum_within_window(SPIKE_WINDOW, now);
    (pick(sum) >= MIN_SPIKE_RESPONSES && sum.per_mille_of_requests(pick(sum))? > normal)
        .then_some(SpikeReason::AboveNormal(normal))
}

fn detect_rise_over_previous_hour(
    rates: &ResponseCountsPerMinute,
    now: Instant,
    pick: fn(ResponseCounts) -> u64,
) -> Option<SpikeReason> {
    let (sum, earlier) = (
        rates.sum_within_window(SPIKE_WINDOW, now),
        rates.sum_before_window(SPIKE_WINDOW, now),
    );
    if earlier.requests < MIN_RESPONSES_IN_BASELINE_HOUR
        || !reaches_spike_count_and_share(sum, pick)
    {
        return None;
    }
    let before = earlier.per_mille_of_requests(pick(earlier))?;
    (sum.per_mille_of_requests(pick(sum))? >= before.saturating_mul(SPIKE_RISE_FACTOR))
        .then_some(SpikeReason::Rose(before))
}

fn spike_from_one_client(
    rates: &ResponseCountsPerMinute,
    now: Instant,
    offenders: &[RejectedClient],
) -> Option<SpikeReason> {
    let sum = rates.sum_within_window(SPIKE_WINDOW, now);
    let worst = offenders
        .iter()
        .filter(|one| one.key.is_some())
        .max_by_key(|one| one.mismatches)?;
    if worst.mismatches >= SINGLE_KEY_422_THRESHOLD && sum.mismatch >= SINGLE_KEY_422_THRESHOLD {
        return Some(SpikeReason::OneKey(worst.scope.clone()));
    }
    let mut clients: BTreeMap<&Scope, u64> = BTreeMap::new();
    for one in offenders {
        let count = clients.entry(&one.scope).or_default();
        *count = count.saturating_add(one.mismatches);
    }
    let all = clients.values().copied().fold(0, u64::saturating_add);
    let (client, count) = clients.into_iter().max_by_key(|(_, count)| *count)?;
    (reaches_spike_count_and_share(sum, |minute| minute.mismatch) && count.saturating_mul(2) >= all)
        .then(|| SpikeReason::OneClient(client.clone()))
}

/// Returns true if both the number of errors and their share of all responses are high enough for
/// an alarm.
fn reaches_spike_count_and_share(sum: ResponseCounts, pick: fn(ResponseCounts) -> u64) -> bool {
    pick(sum) >= MIN_SPIKE_RESPONSES
        && sum
            .per_mille_of_requests(pick(sum))
            .is_some_and(|share| share >= MIN_SPIKE_SHARE_PER_MILLE)
}

fn build_spike_alarm(
    code: &str,
    summary: &str,
    rates: &ResponseCountsPerMinute,
    now: Instant,
    pick: fn(ResponseCounts) -> u64,
    why: &SpikeReason,
    next: &str,
) -> Alarm {
    let sum = rates.sum_within_window(SPIKE_WINDOW, now);
    let count = pick(sum);
    let share = sum
        .per_mille_of_requests(count)
        .map_or_else(|| "share not known".to_owned(), format_tenths_as_percent);
    let why = match why {
        SpikeReason::AboveNormal(normal) => {
            format!("normal is under {}", format_tenths_as_percent(*normal))
        }
        SpikeReason::Rose(before) => format!(
            "it was {} in the hour before",
            format_tenths_as_percent(*before)
        ),
        SpikeReason::OneKey(client) => format!("one key of {client} was refused repeatedly"),
        SpikeReason::OneClient(client) => format!("the largest listed source is {client}"),
    };
    let (first, rest) = why.split_at_checked(1).unwrap_or_default();
    let recent = rates
        .iter()
        .rev()
        .skip_while(|(_, minute)| pick(*minute) == 0);
    let since = recent
        .take_while(|(_, minute)| {
            minute.per_mille_of_requests(pick(*minute)) >= Some(MIN_SPIKE_SHARE_PER_MILLE)
        })
        .last()
        .map(|(at, _)| at);
    Alarm {
        count,
        since,
        consequence: Some(Consequence::Other(format!(
            "{}{rest}.",
            first.to_uppercase()
        ))),
        ..Alarm::new(
            code,
            Level::Caution,
            format!("{count} {summary} ({code}, {share} in 5 min)"),
            next,
        )
    }
}

pub fn format_tenths_as_percent(tenths: u64) -> String {
    format!("{}.{}%", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;
    use payments::ids::Key;

    fn now() -> Instant {
        DateTime::from_timestamp(1_800_000_000, 0).unwrap()
    }

    /// Builds response rates from two `(requests, errors)` pairs: one for the last minute, and one
    /// for a minute half an hour ago.
    fn rates_now_and_half_hour_ago(
        last: (u64, u64),
        earlier: (u64, u64),
    ) -> ResponseCountsPerMinute {
        let mut rates = ResponseCountsPerMinute::default();
        for ((requests, mismatch), ago) in [(last, 60), (earlier, 1800)] {
            let counts = ResponseCounts {
                requests,
                mismatch,
                conflict: mismatch,
                ..ResponseCounts::default()
            };
            rates.add(Seconds(ago).before(now()), counts, now());
        }
        rates
    }

    fn client_with_422_responses(scope: &str, key: &str, mismatches: u64) -> RejectedClient {
        let (scope, key) = (Scope::new(scope), Some(Key::new(key)));
        RejectedClient {
            scope,
            route: "/payments".into(),
            key,
            conflicts: 0,
            mismatches,
            last_at: now(),
        }
    }

    #[test]
    fn configured_threshold_decides_what_counts_as_spike() {
        let pick = |minute: ResponseCounts| minute.mismatch;
        assert_eq!(
            detect_error_rate_above_threshold(
                &rates_now_and_half_hour_ago((400, 40), (0, 0)),
                now(),
                pick,
                50
            ),
            Some(SpikeReason::AboveNormal(50))
        );
        assert_eq!(
            detect_error_rate_above_threshold(
                &rates_now_and_half_hour_ago((400, 40), (0, 0)),
                now(),
                pick,
                100
            ),
            None
        );
        assert_eq!(
            detect_error_rate_above_threshold(
                &rates_now_and_half_hour_ago((12, 9), (0, 0)),
                now(),
                pick,
                2
            ),
            None,
            "too few to be a spike"
        );
    }

    #[test]
    fn spike_is_a_clear_rise_over_a_baseline_from_the_previous_hour() {
        let pick = |minute: ResponseCounts| minute.conflict;
        assert_eq!(
            detect_rise_over_previous_hour(
                &rates_now_and_half_hour_ago((400, 40), (400, 4)),
                now(),
                pick
            ),
            Some(SpikeReason::Rose(10))
        );
        assert_eq!(
            detect_rise_over_previous_hour(
                &rates_now_and_half_hour_ago((400, 40), (400, 20)),
                now(),
                pick
            ),
            None,
            "it is always like that here"
        );
        assert_eq!(
            detect_rise_over_previous_hour(
                &rates_now_and_half_hour_ago((400, 40), (50, 0)),
                now(),
                pick
            ),
            None,
            "nothing to compare with is no rise"
        );
        assert_eq!(
            detect_rise_over_previous_hour(
                &rates_now_and_half_hour_ago((4000, 40), (400, 0)),
                now(),
                pick
            ),
            None,
            "one in a hundred wakes nobody"
        );
    }

    #[test]
    fn spike_of_422s_is_attributed_to_one_key_or_client() {
        let one_key = [
            client_with_422_responses("shop-eu", "A", 1),
            client_with_422_responses("partner-fit", "SESSION", 8),
        ];
        let found = spike_from_one_client(
            &rates_now_and_half_hour_ago((4000, 9), (0, 0)),
            now(),
            &one_key,
        );
        assert_eq!(found, Some(SpikeReason::OneKey(Scope::new("partner-fit"))));
        let ordinary: Vec<RejectedClient> = (0..40)
            .map(|n| client_with_422_responses("partner-fit", &n.to_string(), 1))
            .collect();
        assert_eq!(
            spike_from_one_client(
                &rates_now_and_half_hour_ago((2000, 40), (0, 0)),
                now(),
                &ordinary
            ),
            None,
            "two in a hundred is an ordinary day"
        );
        let found = spike_from_one_client(
            &rates_now_and_half_hour_ago((400, 40), (0, 0)),
            now(),
            &ordinary,
        );
        assert_eq!(
            found,
            Some(SpikeReason::OneClient(Scope::new("partner-fit")))
        );
    }
}
