//! Request counts per minute for the last hour. Each poll adds the rows that are new since the
//! previous one.

use std::collections::BTreeMap;
use std::iter::once;

use serde::{Deserialize, Serialize};

use crate::route::Route;
use payments::time::{Instant, Seconds, age};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResponseCounts {
    pub requests: u64,
    /// 2xx responses that were not replays.
    pub ok: u64,
    /// The number of HTTP 409 responses, which mean that the idempotency key is in use.
    pub conflict: u64,
    /// 422: the key was reused with a different request body.
    pub mismatch: u64,
    /// The number of responses that replayed a stored response.
    pub replayed: u64,
    /// The number of HTTP 503 responses, which mean that the payment's outcome is unknown.
    pub unavailable: u64,
    pub failed: u64,
}

impl ResponseCounts {
    /// The counts for `count` responses with one HTTP status, none of them a replay.
    pub fn from_status_and_count(status: u16, count: u64) -> Self {
        let only_if = |applies: bool| if applies { count } else { 0 };
        Self {
            requests: count,
            ok: only_if((200..300).contains(&status)),
            conflict: only_if(status == 409),
            mismatch: only_if(status == 422),
            replayed: 0,
            unavailable: only_if(status == 503),
            failed: only_if(status >= 500 && status != 503),
        }
    }

    /// Adds two sets of HTTP response counts, field by field.
    #[must_use]
    pub fn add_counts(self, other: Self) -> Self {
        Self {
            requests: self.requests.saturating_add(other.requests),
            ok: self.ok.saturating_add(other.ok),
            conflict: self.conflict.saturating_add(other.conflict),
            mismatch: self.mismatch.saturating_add(other.mismatch),
            replayed: self.replayed.saturating_add(other.replayed),
            unavailable: self.unavailable.saturating_add(other.unavailable),
            failed: self.failed.saturating_add(other.failed),
        }
    }

    /// Subtracts `other` from these HTTP response counts, field by field.
    fn subtract_counts(self, other: Self) -> Self {
        Self {
            requests: self.requests.saturating_sub(other.requests),
            ok: self.ok.saturating_sub(other.ok),
            conflict: self.conflict.saturating_sub(other.conflict),
            mismatch: self.mismatch.saturating_sub(other.mismatch),
            replayed: self.replayed.saturating_sub(other.replayed),
            unavailable: self.unavailable.saturating_sub(other.unavailable),
            failed: self.failed.saturating_sub(other.failed),
        }
    }

    /// Returns at most `requests` of these responses, with the same shares.
    #[must_use]
    pub fn scaled_down_to(self, requests: u64) -> Self {
        if self.requests <= requests {
            return self;
        }
        let scale = |count: u64| count.saturating_mul(requests) / self.requests;
        Self {
            requests,
            ok: scale(self.ok),
            conflict: scale(self.conflict),
            mismatch: scale(self.mismatch),
            replayed: scale(self.replayed),
            unavailable: scale(self.unavailable),
            failed: scale(self.failed),
        }
    }

    /// Returns `part` as a share of all requests, in tenths of a percent. `None` if there were no
    /// requests.
    pub fn per_mille_of_requests(self, part: u64) -> Option<u64> {
        part.saturating_mul(1000).checked_div(self.requests)
    }
}

/// The access log or Prometheus server that the counts were read from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpResponseCountOrigin {
    /// A readable description of the source of the response counts, such as `the log /var/log/nginx/access.log`.
    pub name: String,
    /// The counts of the access log's lines, or `None` if the source is not a log.
    pub lines: Option<LogLineCounts>,
}

/// The lines of a log's last hour, counted by kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLineCounts {
    /// The number of log lines that are HTTP responses and are included in the response rates.
    pub counted: u64,
    /// Responses that the filter on method and path left out.
    pub filtered: u64,
    /// The number of well-formed log lines without an HTTP status, such as the application's own messages.
    pub other: u64,
    pub unparsed: u64,
}

/// The HTTP response counts of the last five minutes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecentResponseCounts {
    pub counts: ResponseCounts,
    /// The time that the HTTP response counts cover. It is shorter than five minutes when the source's data begins
    /// later.
    pub window: Seconds,
    pub until: Instant,
}

/// The counts of HTTP responses for each minute of the last hour. A minute that was never read has no entry, rather
/// than a count of zero.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResponseCountsPerMinute {
    minutes: BTreeMap<Instant, ResponseCounts>,
    /// The time from which requests were read. Earlier minutes are not known.
    pub known_since: Option<Instant>,
    /// The time up to which the table of HTTP requests has been read. It is set only while that table has more new rows
    /// than one poll reads.
    pub read_until: Option<Instant>,
    /// The recent HTTP response counts for each second, if the source has timestamps that precise. They let a time
    /// window start exactly, in the middle of a minute.
    seconds: BTreeMap<Instant, ResponseCounts>,
    /// The external source of the HTTP response counts, or `None` if they come from a database table.
    pub origin: Option<HttpResponseCountOrigin>,
    /// The time of a log's newest response. Every window ends there, because a log may be delivered late.
    pub newest_line: Option<Instant>,
    /// The same counts by route. There are none if the source was narrowed to the payment routes.
    pub routes: RouteCounts,
}

/// The counts of each route for each minute, in bounded memory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteCounts(BTreeMap<Route, Minutes>);

type Minutes = BTreeMap<Instant, ResponseCounts>;

impl RouteCounts {
    /// Further paths of a method are counted together.
    const MAX_PATHS_OF_METHOD: usize = 100;

    pub fn add(&mut self, mut route: Route, at: Instant, counts: ResponseCounts) {
        if !self.0.contains_key(&route) {
            let paths = self
                .0
                .keys()
                .filter(|other| other.method() == route.method());
            if paths.count() >= Self::MAX_PATHS_OF_METHOD {
                route = route.without_path();
            }
        }
        add_to_minute(
            self.0.entry(route).or_default(),
            start_of_minute(at),
            counts,
        );
    }

    pub fn drop_minutes_until(&mut self, oldest: Instant) {
        self.0.retain(|_, minutes| {
            minutes.retain(|start, _| *start > oldest);
            !minutes.is_empty()
        });
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn add_to_minute(minutes: &mut Minutes, minute: Instant, counts: ResponseCounts) {
    let sum = minutes.entry(minute).or_default();
    *sum = sum.add_counts(counts);
}

/// The start of the minute that contains `instant`.
pub fn start_of_minute(instant: Instant) -> Instant {
    let start = instant.timestamp().div_euclid(60).saturating_mul(60);
    Instant::from_timestamp(start, 0).unwrap_or(instant)
}

impl ResponseCountsPerMinute {
    pub const RETAINED_MINUTES: u64 = 60;
    /// The recent period over which the alarms, the screens and the metrics sum the response counts.
    pub const RECENT_WINDOW: Seconds = Seconds(300);

    /// Collects HTTP response counts that have a time to the second. Those older than an hour are left out.
    pub fn from_per_second_counts(
        all: impl IntoIterator<Item = (Instant, ResponseCounts)>,
        now: Instant,
    ) -> Self {
        let oldest = Seconds(Self::RETAINED_MINUTES.saturating_mul(60)).before(now);
        // One minute more than the window, because the database's clock may be behind ours.
        let recent = Seconds(60).before(Self::RECENT_WINDOW.before(now));
        let mut rates = Self::default();
        for (at, counts) in all {
            if start_of_minute(at) > oldest {
                add_to_minute(&mut rates.minutes, start_of_minute(at), counts);
            }
            if at >= recent {
                let sum = rates.seconds.entry(at).or_default();
                *sum = sum.add_counts(counts);
            }
        }
        rates
    }

    /// Returns the time up to which the responses are known.
    pub fn judged_until(&self, now: Instant) -> Instant {
        self.newest_line.map_or(now, |newest| newest.min(now))
    }

    /// Returns the counts of each route. The routes with few recent requests are also summed for each method, because
    /// an id that was not recognised spreads one route over many.
    pub fn by_route(&self, few: u64, now: Instant) -> BTreeMap<Route, Self> {
        let mut all: BTreeMap<Route, Self> = BTreeMap::new();
        let window = Self::RECENT_WINDOW.before(self.judged_until(now))..;
        for (route, minutes) in &self.routes.0 {
            let recent = minutes
                .range(window.clone())
                .map(|(_, counts)| counts.requests);
            let is_small = route.has_path() && recent.sum::<u64>() < few;
            for route in once(route.clone()).chain(is_small.then(|| route.without_path())) {
                let rates = all.entry(route).or_default();
                (rates.known_since, rates.newest_line) = (self.known_since, self.newest_line);
                for (minute, counts) in minutes {
                    add_to_minute(&mut rates.minutes, *minute, *counts);
                }
            }
        }
        all
    }

    /// Returns the HTTP response counts of the last five minutes, or `None` while a part of them is still unread.
    pub fn recent_counts(&self, now: Instant) -> Option<RecentResponseCounts> {
        let since = self.known_since.filter(|_| self.read_until.is_none())?;
        let window = if self.origin.is_some() {
            age(since, self.judged_until(now)).min(Self::RECENT_WINDOW)
        } else {
            // A table is counted in whole minutes.
            let first = Seconds(60).after(start_of_minute(Self::RECENT_WINDOW.before(now)));
            (since <= first).then(|| age(first, now))?
        };
        Some(RecentResponseCounts {
            counts: self.sum_within_window(Self::RECENT_WINDOW, now),
            window,
            until: self.judged_until(now),
        })
    }

    /// Returns the HTTP response counts from `from` to the end of its minute. They are zero if the counts come from a
    /// database table.
    fn counts_until_end_of_minute(&self, from: Instant) -> ResponseCounts {
        self.seconds
            .range(from..)
            .take_while(|(at, _)| start_of_minute(**at) < from)
            .fold(ResponseCounts::default(), |sum, (_, counts)| {
                sum.add_counts(*counts)
            })
    }

    /// Adds new HTTP response counts to their minute, and drops minutes that are more than an hour before `now`.
    pub fn add(&mut self, minute: Instant, counts: ResponseCounts, now: Instant) {
        add_to_minute(&mut self.minutes, minute, counts);
        let oldest = Seconds(Self::RETAINED_MINUTES.saturating_mul(60)).before(now);
        if self
            .minutes
            .keys()
            .next()
            .is_some_and(|start| *start <= oldest)
        {
            self.minutes.retain(|start, _| *start > oldest);
            self.routes.drop_minutes_until(oldest);
        }
    }

    /// Iterates over each minute's start time and HTTP response counts, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (Instant, ResponseCounts)> + '_ {
        self.minutes.iter().map(|(start, counts)| (*start, *counts))
    }

    /// Returns the total HTTP response counts for the `window` before [`Self::judged_until`]. If the counts come from a database table,
    /// only the minutes that began within the window are included.
    pub fn sum_within_window(&self, window: Seconds, now: Instant) -> ResponseCounts {
        let from = window.before(self.judged_until(now));
        self.iter()
            .filter(|(start, _)| *start >= from)
            .fold(self.counts_until_end_of_minute(from), |sum, (_, counts)| {
                sum.add_counts(counts)
            })
    }

    /// Iterates over the counts that [`Self::sum_within_window`] leaves out, by minute and oldest first.
    pub fn minutes_before_window(
        &self,
        window: Seconds,
        now: Instant,
    ) -> impl DoubleEndedIterator<Item = (Instant, ResponseCounts)> + '_ {
        let from = window.before(self.judged_until(now));
        self.minutes.range(..from).map(move |(start, counts)| {
            if *start < start_of_minute(from) {
                return (*start, *counts);
            }
            (
                *start,
                counts.subtract_counts(self.counts_until_end_of_minute(from)),
            )
        })
    }

    /// One value per minute for the last `count` minutes, `None` where a minute was not read.
    /// A minute inside the known time without requests is a true zero.
    pub fn per_minute_series(
        &self,
        count: u64,
        now: Instant,
        pick: impl Fn(ResponseCounts) -> u64,
    ) -> Vec<Option<u64>> {
        let this = now.timestamp().div_euclid(60);
        let count = i64::try_from(count).unwrap_or(0);
        (0..count)
            .rev()
            .map(|back| {
                let start = chrono::DateTime::from_timestamp(
                    this.saturating_sub(back).saturating_mul(60),
                    0,
                )?;
                let end = Seconds(60).after(start);
                match self.minutes.get(&start) {
                    Some(counts) => Some(pick(*counts)),
                    None => self
                        .known_since
                        .is_some_and(|since| since < end)
                        .then_some(0),
                }
            })
            .collect()
    }
}
