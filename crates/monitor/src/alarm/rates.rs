//! Alarms for spikes of HTTP 409 and 422 responses.
//!
//! If `[normal]` sets a threshold, a spike is a share above it. Otherwise a spike is a rise
//! compared with the previous hour, if enough of that hour was read. A 422 always indicates a bug,
//! so many of them for one key or one client also count. Without anything to compare with, no alarm
//! is raised.

use std::collections::BTreeMap;

use super::{Alarm, Level, Normals};
use crate::snapshot::{Offender, Snapshot};
use payments::ids::Scope;
use payments::rates::{Minute, Rates};
use payments::time::{Instant, Seconds};

/// The time window in which spikes are detected. The Overview and Conflicts screens show the same
/// five minutes.
const WINDOW: Seconds = Seconds(300);
/// The minimum number of 409 or 422 responses for a spike, however large their share is.
const FEWEST_RESPONSES: u64 = 10;
/// The smallest share of all responses that counts as a spike, in tenths of a percent.
const SMALLEST_SHARE: u64 = 50;
/// The factor by which the share of errors must have grown since the previous hour to count as a
/// spike.
const RISE_FACTOR: u64 = 3;
/// The minimum number of responses that the previous hour needs to serve as a baseline.
const FEWEST_TO_COMPARE: u64 = 100;
/// The number of 422 responses for a single idempotency key that raises an alarm.
const REFUSALS_OF_ONE_KEY: u64 = 5;

/// The reason why a count of responses is a spike.
#[derive(Debug, Clone, PartialEq, Eq)]
enum SpikeReason {
    /// The share of errors exceeds the threshold from `[normal]`. The value is that threshold, in
    /// tenths of a percent.
    AboveNormal(u64),
    /// The share of errors is several times that of the previous hour. The value is the earlier
    /// share, in tenths of a percent.
    Rose(u64),
    /// Requests with one idempotency key of this client were refused repeatedly.
    OneKey(Scope),
    /// Most of the refused requests came from this client.
    OneClient(Scope),
}

/// Detects a spike of 422 responses, which mean that a key was reused with a different payload.
pub(super) fn mismatches(snapshot: &Snapshot, normals: &Normals) -> Option<Alarm> {
    let rates = snapshot.rates.value()?;
    let (now, pick) = (snapshot.db_now, |minute: Minute| minute.mismatch);
    let why = match normals.get("422") {
        Some(normal) => above_normal(rates, now, pick, *normal),
        None => rise_in_hour(rates, now, pick)
            .or_else(|| one_client(rates, now, snapshot.offenders.value()?)),
    }?;
    let next = "Tab 4 shows the client. Ask its team to use a new key for each payment. If rule I15 is \
     violated too, the fault is in the service.";
    Some(alarm(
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
pub(super) fn conflicts(snapshot: &Snapshot, normals: &Normals) -> impl Iterator<Item = Alarm> {
    let now = snapshot.db_now;
    let found = snapshot.rates.value().and_then(|rates| {
        let pick = |minute: Minute| minute.conflict;
        let why = match normals.get("409") {
            Some(normal) => above_normal(rates, now, pick, *normal),
            None => rise_in_hour(rates, now, pick),
        }?;
        let next = "Tab 4 shows which clients retry which keys. Do not touch records whose lease is \
         still active.";
        Some(alarm(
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

fn above_normal(
    rates: &Rates,
    now: Instant,
    pick: fn(Minute) -> u64,
    normal: u64,
) -> Option<SpikeReason> {
    let sum = rates.over(WINDOW, now);
    (pick(sum) >= FEWEST_RESPONSES && sum.share(pick(sum))? > normal)
        .then_some(SpikeReason::AboveNormal(normal))
}

fn rise_in_hour(rates: &Rates, now: Instant, pick: fn(Minute) -> u64) -> Option<SpikeReason> {
    let (sum, earlier) = (rates.over(WINDOW, now), rates.before(WINDOW, now));
    if earlier.requests < FEWEST_TO_COMPARE || !is_significant(sum, pick) {
        return None;
    }
    let before = earlier.share(pick(earlier))?;
    (sum.share(pick(sum))? >= before.saturating_mul(RISE_FACTOR))
        .then_some(SpikeReason::Rose(before))
}

fn one_client(rates: &Rates, now: Instant, offenders: &[Offender]) -> Option<SpikeReason> {
    let sum = rates.over(WINDOW, now);
    let worst = offenders
        .iter()
        .filter(|one| one.key.is_some())
        .max_by_key(|one| one.mismatches)?;
    if worst.mismatches >= REFUSALS_OF_ONE_KEY && sum.mismatch >= REFUSALS_OF_ONE_KEY {
        return Some(SpikeReason::OneKey(worst.scope.clone()));
    }
    let mut clients: BTreeMap<&Scope, u64> = BTreeMap::new();
    for one in offenders {
        let count = clients.entry(&one.scope).or_default();
        *count = count.saturating_add(one.mismatches);
    }
    let all = clients.values().copied().fold(0, u64::saturating_add);
    let (client, count) = clients.into_iter().max_by_key(|(_, count)| *count)?;
    (is_significant(sum, |minute| minute.mismatch) && count.saturating_mul(2) >= all)
        .then(|| SpikeReason::OneClient(client.clone()))
}

/// Returns true if both the number of errors and their share of all responses are high enough for
/// an alarm.
fn is_significant(sum: Minute, pick: fn(Minute) -> u64) -> bool {
    pick(sum) >= FEWEST_RESPONSES
        && sum
            .share(pick(sum))
            .is_some_and(|share| share >= SMALLEST_SHARE)
}

fn alarm(
    code: &str,
    summary: &str,
    rates: &Rates,
    now: Instant,
    pick: fn(Minute) -> u64,
    why: &SpikeReason,
    next: &str,
) -> Alarm {
    let sum = rates.over(WINDOW, now);
    let count = pick(sum);
    let share = sum
        .share(count)
        .map_or_else(|| "share not known".to_owned(), percent);
    let why = match why {
        SpikeReason::AboveNormal(normal) => format!("normal is under {}", percent(*normal)),
        SpikeReason::Rose(before) => format!("it was {} in the hour before", percent(*before)),
        SpikeReason::OneKey(client) => format!("most are for one key of {client}"),
        SpikeReason::OneClient(client) => format!("most are from {client}"),
    };
    let (first, rest) = why.split_at_checked(1).unwrap_or_default();
    let recent = rates
        .iter()
        .rev()
        .skip_while(|(_, minute)| pick(*minute) == 0);
    let since = recent
        .take_while(|(_, minute)| minute.share(pick(*minute)) >= Some(SMALLEST_SHARE))
        .last()
        .map(|(at, _)| at);
    Alarm {
        since,
        consequence: format!("{}{rest}.", first.to_uppercase()),
        ..Alarm::new(
            code,
            Level::Caution,
            format!("{count} {summary} ({code}, {share} in 5 min)"),
            next,
        )
    }
}

fn percent(tenths: u64) -> String {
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
    fn rates(last: (u64, u64), earlier: (u64, u64)) -> Rates {
        let mut rates = Rates::default();
        for ((requests, mismatch), ago) in [(last, 60), (earlier, 1800)] {
            let counts = Minute {
                requests,
                mismatch,
                conflict: mismatch,
                ..Minute::default()
            };
            rates.add(Seconds(ago).before(now()), counts, now());
        }
        rates
    }

    fn offender(scope: &str, key: &str, mismatches: u64) -> Offender {
        let (scope, key) = (Scope::new(scope), Some(Key::new(key)));
        Offender {
            scope,
            route: "/payments".into(),
            key,
            conflicts: 0,
            mismatches,
            last_at: now(),
        }
    }

    #[test]
    fn a_normal_that_is_given_decides() {
        let pick = |minute: Minute| minute.mismatch;
        assert_eq!(
            above_normal(&rates((400, 40), (0, 0)), now(), pick, 50),
            Some(SpikeReason::AboveNormal(50))
        );
        assert_eq!(
            above_normal(&rates((400, 40), (0, 0)), now(), pick, 100),
            None
        );
        assert_eq!(
            above_normal(&rates((12, 9), (0, 0)), now(), pick, 2),
            None,
            "too few to be a spike"
        );
    }

    #[test]
    fn a_rise_needs_an_hour_to_compare_with() {
        let pick = |minute: Minute| minute.conflict;
        assert_eq!(
            rise_in_hour(&rates((400, 40), (400, 4)), now(), pick),
            Some(SpikeReason::Rose(10))
        );
        assert_eq!(
            rise_in_hour(&rates((400, 40), (400, 20)), now(), pick),
            None,
            "it is always like that here"
        );
        assert_eq!(
            rise_in_hour(&rates((400, 40), (50, 0)), now(), pick),
            None,
            "nothing to compare with is no rise"
        );
        assert_eq!(
            rise_in_hour(&rates((4000, 40), (400, 0)), now(), pick),
            None,
            "one in a hundred wakes nobody"
        );
    }

    #[test]
    fn one_key_or_one_client_stands_out() {
        let one_key = [
            offender("shop-eu", "A", 1),
            offender("partner-fit", "SESSION", 8),
        ];
        let found = one_client(&rates((4000, 9), (0, 0)), now(), &one_key);
        assert_eq!(found, Some(SpikeReason::OneKey(Scope::new("partner-fit"))));
        let ordinary: Vec<Offender> = (0..40)
            .map(|n| offender("partner-fit", &n.to_string(), 1))
            .collect();
        assert_eq!(
            one_client(&rates((2000, 40), (0, 0)), now(), &ordinary),
            None,
            "two in a hundred is an ordinary day"
        );
        let found = one_client(&rates((400, 40), (0, 0)), now(), &ordinary);
        assert_eq!(
            found,
            Some(SpikeReason::OneClient(Scope::new("partner-fit")))
        );
    }
}
