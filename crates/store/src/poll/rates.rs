//! Counts the last hour of requests. Each poll reads the newest rows (the tail), and a background
//! back-fill reads the rest.
//!
//! The tail covers every minute from the first full one after startup, and the back-fill every
//! earlier minute, so nothing is counted twice. Both use the watermark, so the table is never
//! scanned in full.

use chrono::DateTime;
use std::sync::Mutex;

use super::{Asking, SharedState};
use crate::connect::Bound;
use crate::locked;
use crate::reading::{Given, Request, only};
use crate::rows::RatesLine;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::rates::Rates;
use payments::time::{Instant, Seconds};

/// How many requests are read at once.
pub(crate) const SLICE: i64 = 20_000;

/// How many slices one poll reads at most.
const SLICES: u32 = 3;

/// How far back the tail starts, and the back-fill.
pub(crate) const TAIL: Seconds = Seconds(120);
const HOUR: Seconds = Seconds(3_600);

/// What is known of the last hour.
#[derive(Default)]
pub(crate) struct RatesCache {
    rates: Rates,
    tail: Option<Tail>,
    back_fill: BackFill,
}

/// The tail: next id, and the first minute it owns.
#[derive(Clone, Copy)]
struct Tail {
    after: i64,
    from: Instant,
}

/// The hour before the tail.
#[derive(Clone, Copy, Default)]
enum BackFill {
    #[default]
    NotBegun,
    /// Next id, and the first minute that will be whole.
    At { after: i64, from: Instant },
    /// All of it was read, or nobody can tell.
    Done,
}

impl RatesCache {
    fn begin(&mut self, after: i64, since: Instant) {
        let from = next_minute(since);
        self.tail = Some(Tail { after, from });
        self.rates.known_since = Some(from);
    }

    fn add(&mut self, lines: &[RatesLine], now: Instant) {
        let Some(tail) = self.tail.as_mut() else {
            return;
        };
        for line in lines {
            if line.minute >= tail.from {
                self.rates.add(line.minute, line.counts, now);
            }
            tail.after = tail.after.max(line.next_id);
        }
    }

    fn fill(&mut self, lines: &[RatesLine], now: Instant) {
        let (Some(tail), BackFill::At { after, from }) = (self.tail, self.back_fill) else {
            return;
        };
        let mut reached = lines.is_empty();
        let mut next = after;
        for line in lines {
            if line.minute >= tail.from {
                reached = true;
            } else {
                self.rates.add(line.minute, line.counts, now);
            }
            next = next.max(line.next_id);
        }
        if reached || next == after {
            self.back_fill = BackFill::Done;
            self.rates.known_since = Some(from);
        } else {
            self.back_fill = BackFill::At { after: next, from };
        }
    }
}

/// Returns the first request that [`tail`] will make.
pub(crate) fn next_request(
    bound: &Bound,
    shared_state: &Mutex<SharedState>,
    back: Seconds,
) -> Option<Request> {
    match locked(shared_state).rates.tail {
        Some(tail) => bound.request(
            NamedQuery::Rates,
            &[Given::Int(tail.after), Given::Int(SLICE)],
        ),
        None => bound.request(NamedQuery::RatesStart, &[Given::int(back.0 / 60)]),
    }
}

/// Reads what came since the last poll. The first poll begins `back` before now.
pub(crate) async fn tail(
    asking: &mut Asking<'_>,
    shared_state: &Mutex<SharedState>,
    back: Seconds,
) -> Result<Rates, StoreError> {
    let now = asking.reading.now;
    if locked(shared_state).rates.tail.is_none() {
        let after = start(asking, back).await?;
        locked(shared_state).rates.begin(after, back.before(now));
    }
    for _ in 0..SLICES {
        let after = locked(shared_state).rates.tail.map_or(0, |tail| tail.after);
        let given = [Given::Int(after), Given::Int(SLICE)];
        let lines: Vec<RatesLine> = asking.ask(NamedQuery::Rates, &given).await?;
        locked(shared_state).rates.add(&lines, now);
        let read: u64 = lines.iter().map(|line| line.counts.requests).sum();
        let is_at_end = i64::try_from(read).unwrap_or(i64::MAX) < SLICE;
        let newest = lines.last().map(|line| line.minute);
        locked(shared_state).rates.rates.read_until = newest.filter(|_| !is_at_end);
        if is_at_end {
            break;
        }
    }
    Ok(locked(shared_state).rates.rates.clone())
}

async fn start(asking: &mut Asking<'_>, back: Seconds) -> Result<i64, StoreError> {
    only(
        asking
            .ask(NamedQuery::RatesStart, &[Given::int(back.0 / 60)])
            .await?,
    )
}

/// Reads one slice of the hour before the tail.
pub(crate) async fn back_fill(
    asking: &mut Asking<'_>,
    shared_state: &Mutex<SharedState>,
) -> Result<(), StoreError> {
    let now = asking.reading.now;
    let known = locked(shared_state).rates.back_fill;
    let after = match known {
        BackFill::At { after, .. } => after,
        BackFill::NotBegun | BackFill::Done => {
            let (after, from) = (start(asking, HOUR).await?, next_minute(HOUR.before(now)));
            locked(shared_state).rates.back_fill = BackFill::At { after, from };
            after
        }
    };
    let given = [Given::Int(after), Given::Int(SLICE)];
    let lines: Vec<RatesLine> = asking.ask(NamedQuery::Rates, &given).await?;
    locked(shared_state).rates.fill(&lines, now);
    Ok(())
}

/// Whether the hour before the tail is still to be read.
pub(crate) fn wants_back_fill(shared_state: &SharedState) -> bool {
    shared_state.rates.tail.is_some() && !matches!(shared_state.rates.back_fill, BackFill::Done)
}

/// Gives the back-fill up: the profile cannot answer. The minutes before the tail stay not known.
pub(crate) fn give_up_back_fill(shared_state: &mut SharedState) {
    shared_state.rates.back_fill = BackFill::Done;
}

/// The start of the first full minute after `instant`.
fn next_minute(instant: Instant) -> Instant {
    let minute = instant.timestamp().div_euclid(60).saturating_add(1);
    DateTime::from_timestamp(minute.saturating_mul(60), 0).unwrap_or(instant)
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::rates::Minute;

    fn at(minute: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + minute * 60, 0).unwrap()
    }

    fn line(minute: i64, requests: u64, next_id: i64) -> RatesLine {
        RatesLine {
            minute: at(minute),
            counts: Minute {
                requests,
                ok: requests,
                ..Minute::default()
            },
            next_id,
        }
    }

    fn totals(cache: &RatesCache) -> Vec<u64> {
        cache
            .rates
            .iter()
            .map(|(_, counts)| counts.requests)
            .collect()
    }

    #[test]
    fn tail_and_back_fill_share_the_hour_without_counting_twice() {
        let now = at(60);
        let mut cache = RatesCache::default();
        cache.begin(1_000, TAIL.before(now));
        assert_eq!(cache.rates.known_since, Some(at(59)));
        // The tail starts in the middle of minute 58, which is not its own.
        cache.add(&[line(58, 7, 1_007), line(59, 5, 1_012)], now);
        cache.add(&[line(59, 1, 1_020), line(60, 2, 1_020)], now);
        assert_eq!(totals(&cache), [6, 2]);
        cache.back_fill = BackFill::At {
            after: 10,
            from: at(1),
        };
        cache.fill(&[line(57, 3, 500)], now);
        cache.fill(&[line(58, 9, 1_012), line(59, 5, 1_012)], now);
        assert_eq!(totals(&cache), [3, 9, 6, 2]);
        assert_eq!(cache.rates.known_since, Some(at(1)));
        assert!(matches!(cache.back_fill, BackFill::Done));
    }

    #[test]
    fn a_back_fill_that_finds_nothing_is_done() {
        let mut cache = RatesCache::default();
        cache.begin(0, TAIL.before(at(60)));
        cache.back_fill = BackFill::At {
            after: 0,
            from: at(1),
        };
        cache.fill(&[], at(60));
        assert_eq!(cache.rates.known_since, Some(at(1)));
    }

    #[test]
    fn the_watermark_never_goes_back() {
        let mut cache = RatesCache::default();
        cache.begin(1_000, TAIL.before(at(60)));
        cache.add(&[line(60, 1, 900)], at(60));
        assert_eq!(cache.tail.map(|tail| tail.after), Some(1_000));
    }
}
