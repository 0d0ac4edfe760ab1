//! Counts the last hour of requests. Each poll reads the newest rows (the tail), and a background
//! back-fill reads the rest.
//!
//! The tail covers every minute from the first full one after startup, and the back-fill every
//! earlier minute, so nothing is counted twice. Both use the watermark, so the table is never
//! scanned in full.

use chrono::DateTime;
use std::sync::Mutex;

use super::{QueryTransaction, SharedPollingState};
use crate::connect::DatabaseInspection;
use crate::lock_ignoring_poison;
use crate::rows::RequestsPerMinuteRow;
use crate::sql::reading::{SqlParameter, StatementRequest, expect_single_row};
use mapping::named_query::NamedQuery;
use monitor::rates::ResponseCountsPerMinute;
use monitor::responses::QUIET_SAMPLE_SIZE;
use monitor::store_error::StoreError;
use payments::time::{Instant, Seconds};

/// The number of rows of the service's HTTP requests that one query reads.
pub(crate) const REQUEST_ROWS_PER_QUERY: i64 = 20_000;

/// The maximum number of queries for HTTP request rows that one poll runs.
const MAX_RATE_QUERIES_PER_POLL: u32 = 3;

const REQUEST_COUNT_BACK_FILL_PERIOD: Seconds = Seconds(3_600);

/// The HTTP request counts of the last hour, with the positions up to which the request rows have been read.
#[derive(Default)]
pub(crate) struct RequestRateCache {
    rates: ResponseCountsPerMinute,
    tail: Option<NewHttpRequestRowsCursor>,
    back_fill: RequestRateBackFillProgress,
}

/// The position that the polls have reached in the table of HTTP requests: the id from which the next poll continues,
/// and the first minute that the polls count.
#[derive(Clone, Copy)]
struct NewHttpRequestRowsCursor {
    after: i64,
    from: Instant,
}

/// The progress of the back-fill, which counts the HTTP requests of the hour before the polls began.
#[derive(Debug, Clone, Copy, Default)]
enum RequestRateBackFillProgress {
    #[default]
    NotBegun,
    /// The back-fill is in progress. `after` is the request id at which reading continues, and `from` is the first
    /// minute whose counts will be complete.
    At { after: i64, from: Instant },
    /// The back-fill has ended, because it has counted the whole hour of HTTP requests or cannot read them.
    Done,
}

impl RequestRateCache {
    fn start_newest_requests_cursor(&mut self, after: i64, since: Instant) {
        let from = start_of_next_minute(since);
        self.tail = Some(NewHttpRequestRowsCursor { after, from });
        self.rates.known_since = Some(from);
    }

    fn add_newest_counts(&mut self, lines: &[RequestsPerMinuteRow], now: Instant) {
        let Some(tail) = self.tail.as_mut() else {
            return;
        };
        for line in lines {
            if line.minute >= tail.from {
                add_line(&mut self.rates, line, now);
            }
            tail.after = tail.after.max(line.next_id);
        }
    }

    fn add_back_filled_counts(&mut self, lines: &[RequestsPerMinuteRow], now: Instant) {
        let (Some(tail), RequestRateBackFillProgress::At { after, from }) =
            (self.tail, self.back_fill)
        else {
            return;
        };
        let mut reached = lines.is_empty();
        let mut next = after;
        for line in lines {
            if line.minute >= tail.from {
                reached = true;
            } else {
                add_line(&mut self.rates, line, now);
            }
            next = next.max(line.next_id);
        }
        if reached || next == after {
            self.back_fill = RequestRateBackFillProgress::Done;
            self.rates.known_since = Some(from);
        } else {
            self.back_fill = RequestRateBackFillProgress::At { after: next, from };
        }
    }
}

fn add_line(rates: &mut ResponseCountsPerMinute, line: &RequestsPerMinuteRow, now: Instant) {
    rates.add(line.minute, line.counts, now);
    rates
        .routes
        .add(line.route.clone(), line.minute, line.counts);
}

/// Returns the first query that [`read_newest_request_counts`] will run.
pub(crate) fn next_request_rate_query(
    bound: &DatabaseInspection,
    shared_state: &Mutex<SharedPollingState>,
    back: Seconds,
) -> Option<StatementRequest> {
    match lock_ignoring_poison(shared_state).rates.tail {
        Some(tail) => bound.named_query_request(
            NamedQuery::Rates,
            &[
                SqlParameter::Int(tail.after),
                SqlParameter::Int(REQUEST_ROWS_PER_QUERY),
            ],
        ),
        None => {
            bound.named_query_request(NamedQuery::RatesStart, &[SqlParameter::int(back.0 / 60)])
        }
    }
}

/// Reads the requests that arrived since the last poll. The first poll begins `back` before now.
pub(crate) async fn read_newest_request_counts(
    asking: &mut QueryTransaction<'_>,
    shared_state: &Mutex<SharedPollingState>,
    back: Seconds,
) -> Result<ResponseCountsPerMinute, StoreError> {
    let now = asking.reading.now;
    if lock_ignoring_poison(shared_state).rates.tail.is_none() {
        let after = read_starting_request_id(asking, back).await?;
        lock_ignoring_poison(shared_state)
            .rates
            .start_newest_requests_cursor(after, back.before(now));
    }
    for _ in 0..MAX_RATE_QUERIES_PER_POLL {
        let after = lock_ignoring_poison(shared_state)
            .rates
            .tail
            .map_or(0, |tail| tail.after);
        let given = [
            SqlParameter::Int(after),
            SqlParameter::Int(REQUEST_ROWS_PER_QUERY),
        ];
        let lines: Vec<RequestsPerMinuteRow> = asking.run_query(NamedQuery::Rates, &given).await?;
        lock_ignoring_poison(shared_state)
            .rates
            .add_newest_counts(&lines, now);
        let read: u64 = lines.iter().map(|line| line.counts.requests).sum();
        let is_at_end = i64::try_from(read).unwrap_or(i64::MAX) < REQUEST_ROWS_PER_QUERY;
        let newest = lines.last().map(|line| line.minute);
        lock_ignoring_poison(shared_state).rates.rates.read_until = newest.filter(|_| !is_at_end);
        if is_at_end {
            break;
        }
    }
    Ok(lock_ignoring_poison(shared_state).rates.rates.clone())
}

async fn read_starting_request_id(
    asking: &mut QueryTransaction<'_>,
    back: Seconds,
) -> Result<i64, StoreError> {
    expect_single_row(
        asking
            .run_query(NamedQuery::RatesStart, &[SqlParameter::int(back.0 / 60)])
            .await?,
    )
}

/// Counts one batch of the logged HTTP requests from the hour before polling began, to back-fill the request rates.
pub(crate) async fn back_fill_request_count_batch(
    asking: &mut QueryTransaction<'_>,
    shared_state: &Mutex<SharedPollingState>,
) -> Result<(), StoreError> {
    let now = asking.reading.now;
    let known = lock_ignoring_poison(shared_state).rates.back_fill;
    let after = match known {
        RequestRateBackFillProgress::At { after, .. } => after,
        RequestRateBackFillProgress::NotBegun | RequestRateBackFillProgress::Done => {
            let (after, from) = (
                read_starting_request_id(asking, REQUEST_COUNT_BACK_FILL_PERIOD).await?,
                start_of_next_minute(REQUEST_COUNT_BACK_FILL_PERIOD.before(now)),
            );
            lock_ignoring_poison(shared_state).rates.back_fill =
                RequestRateBackFillProgress::At { after, from };
            after
        }
    };
    let given = [
        SqlParameter::Int(after),
        SqlParameter::Int(REQUEST_ROWS_PER_QUERY),
    ];
    let lines: Vec<RequestsPerMinuteRow> = asking.run_query(NamedQuery::Rates, &given).await?;
    lock_ignoring_poison(shared_state)
        .rates
        .add_back_filled_counts(&lines, now);
    Ok(())
}

/// Counts as much of the last hour as one poll may read, and returns all counts.
pub(super) async fn back_fill_at_once(
    asking: &mut QueryTransaction<'_>,
    shared_state: &Mutex<SharedPollingState>,
) -> ResponseCountsPerMinute {
    for _ in 0..MAX_RATE_QUERIES_PER_POLL {
        let is_needed = needs_request_rate_back_fill(&lock_ignoring_poison(shared_state));
        if !is_needed
            || back_fill_request_count_batch(asking, shared_state)
                .await
                .is_err()
        {
            break;
        }
    }
    lock_ignoring_poison(shared_state).rates.rates.clone()
}

/// Whether the last five minutes are incomplete, or have too few responses to be judged alone.
pub(super) fn is_too_short_to_judge(rates: &ResponseCountsPerMinute, now: Instant) -> bool {
    rates
        .recent_counts(now)
        .is_none_or(|recent| recent.counts.requests < QUIET_SAMPLE_SIZE)
}

/// Whether some of the requests over which the rates are judged have yet to be read.
pub(super) fn is_still_reading(shared_state: &SharedPollingState, now: Instant) -> bool {
    let rates = &shared_state.rates.rates;
    rates.read_until.is_some()
        || (needs_request_rate_back_fill(shared_state) && is_too_short_to_judge(rates, now))
}

/// Whether the HTTP requests of the hour before the polls began are still to be counted.
pub(crate) fn needs_request_rate_back_fill(shared_state: &SharedPollingState) -> bool {
    shared_state.rates.tail.is_some()
        && !matches!(
            shared_state.rates.back_fill,
            RequestRateBackFillProgress::Done
        )
}

/// Stops the back-fill of request rates, because its query cannot run on this database. The rates of the minutes before
/// the polls began stay not known.
pub(crate) fn abandon_request_rate_back_fill(shared_state: &mut SharedPollingState) {
    shared_state.rates.back_fill = RequestRateBackFillProgress::Done;
}

/// The start of the first full minute after `instant`.
fn start_of_next_minute(instant: Instant) -> Instant {
    let minute = instant.timestamp().div_euclid(60).saturating_add(1);
    DateTime::from_timestamp(minute.saturating_mul(60), 0).unwrap_or(instant)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::INITIAL_REQUEST_RATE_LOOKBACK;
    use monitor::rates::ResponseCounts;

    fn test_time_at_minute(minute: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + minute * 60, 0).unwrap()
    }

    fn requests_per_minute_row(minute: i64, requests: u64, next_id: i64) -> RequestsPerMinuteRow {
        RequestsPerMinuteRow {
            minute: test_time_at_minute(minute),
            counts: ResponseCounts {
                requests,
                ok: requests,
                ..ResponseCounts::default()
            },
            next_id,
            route: monitor::route::Route::new(None, None),
        }
    }

    fn request_totals_per_minute(cache: &RequestRateCache) -> Vec<u64> {
        cache
            .rates
            .iter()
            .map(|(_, counts)| counts.requests)
            .collect()
    }

    #[test]
    fn newest_and_back_filled_requests_are_not_counted_twice() {
        let now = test_time_at_minute(60);
        let mut cache = RequestRateCache::default();
        cache.start_newest_requests_cursor(1_000, INITIAL_REQUEST_RATE_LOOKBACK.before(now));
        assert_eq!(cache.rates.known_since, Some(test_time_at_minute(59)));
        // The tail starts in the middle of minute 58, which is not its own.
        cache.add_newest_counts(
            &[
                requests_per_minute_row(58, 7, 1_007),
                requests_per_minute_row(59, 5, 1_012),
            ],
            now,
        );
        cache.add_newest_counts(
            &[
                requests_per_minute_row(59, 1, 1_020),
                requests_per_minute_row(60, 2, 1_020),
            ],
            now,
        );
        assert_eq!(request_totals_per_minute(&cache), [6, 2]);
        cache.back_fill = RequestRateBackFillProgress::At {
            after: 10,
            from: test_time_at_minute(1),
        };
        cache.add_back_filled_counts(&[requests_per_minute_row(57, 3, 500)], now);
        cache.add_back_filled_counts(
            &[
                requests_per_minute_row(58, 9, 1_012),
                requests_per_minute_row(59, 5, 1_012),
            ],
            now,
        );
        assert_eq!(request_totals_per_minute(&cache), [3, 9, 6, 2]);
        assert_eq!(cache.rates.known_since, Some(test_time_at_minute(1)));
        std::assert_matches!(cache.back_fill, RequestRateBackFillProgress::Done);
    }

    #[test]
    fn empty_back_fill_batch_completes_the_back_fill() {
        let mut cache = RequestRateCache::default();
        cache.start_newest_requests_cursor(
            0,
            INITIAL_REQUEST_RATE_LOOKBACK.before(test_time_at_minute(60)),
        );
        cache.back_fill = RequestRateBackFillProgress::At {
            after: 0,
            from: test_time_at_minute(1),
        };
        cache.add_back_filled_counts(&[], test_time_at_minute(60));
        assert_eq!(cache.rates.known_since, Some(test_time_at_minute(1)));
    }

    #[test]
    fn request_id_cursor_never_moves_backwards() {
        let mut cache = RequestRateCache::default();
        cache.start_newest_requests_cursor(
            1_000,
            INITIAL_REQUEST_RATE_LOOKBACK.before(test_time_at_minute(60)),
        );
        cache.add_newest_counts(
            &[requests_per_minute_row(60, 1, 900)],
            test_time_at_minute(60),
        );
        assert_eq!(cache.tail.map(|tail| tail.after), Some(1_000));
    }
}
