//! Judges the shares of 409, 422 and 5xx among a service's responses.
//!
//! The limits are fixed or configured. They are never learned from earlier responses, because a long incident would
//! become its own baseline.

use std::borrow::Cow;

use crate::alarm::AlarmThresholds;
use crate::rates::{ResponseCounts, ResponseCountsPerMinute, start_of_minute};
use crate::route::Route;
use crate::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::time::{Instant, Seconds, age, format_time_of_day};

/// A service with fewer responses in five minutes is judged over this many of the last hour.
pub const QUIET_SAMPLE_SIZE: u64 = 20;
/// The least number of errors for a warning, however large their share is.
const MIN_ERRORS: u64 = 10;
/// The share from which errors warn unless `[normal]` sets one, in tenths of a percent.
pub(crate) const HIGH_SHARE: u64 = 50;
pub(crate) const HOUR: Seconds = Seconds(3_600);
/// A load balancer writes a file every five minutes, and it takes some more to be delivered and fetched.
pub const MAX_LOG_DELAY: Seconds = Seconds(900);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorStatus {
    Conflict,
    Mismatch,
    ServerError,
}

impl ErrorStatus {
    pub const ALL: [Self; 3] = [Self::Conflict, Self::Mismatch, Self::ServerError];
    /// The responses with which an idempotent service refuses a request.
    pub const REFUSALS: [Self; 2] = [Self::Conflict, Self::Mismatch];

    /// Returns the HTTP status, which is also the key of the alarm and of its line in `[normal]`.
    pub fn code(self) -> &'static str {
        match self {
            Self::Conflict => "409",
            Self::Mismatch => "422",
            Self::ServerError => "5xx",
        }
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Conflict => "409 key in use",
            Self::Mismatch => "422 payload mismatch",
            Self::ServerError => "5xx server errors",
        }
    }

    pub fn count_in(self, counts: ResponseCounts) -> u64 {
        match self {
            Self::Conflict => counts.conflict,
            Self::Mismatch => counts.mismatch,
            Self::ServerError => counts.failed.saturating_add(counts.unavailable),
        }
    }

    /// Returns the share in tenths of a percent, or `None` if there were no responses at all.
    pub fn share_of(self, counts: ResponseCounts) -> Option<u64> {
        counts.per_mille_of_requests(self.count_in(counts))
    }

    pub(crate) fn has_normal(self, normals: &AlarmThresholds) -> bool {
        normals.contains_key(self.code())
            || (self == Self::ServerError && normals.contains_key("503"))
    }

    pub(crate) fn has_high_share(
        self,
        mut counts: ResponseCounts,
        normals: &AlarmThresholds,
    ) -> bool {
        // Some services answer 503 by design while an outcome is unknown.
        if counts.per_mille_of_requests(counts.unavailable) <= normals.get("503").copied() {
            counts.unavailable = 0;
        }
        let share = self.share_of(counts).unwrap_or(0);
        match normals.get(self.code()) {
            Some(normal) => share > *normal,
            None => share >= HIGH_SHARE,
        }
    }
}

/// The variants are ordered from good to bad.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RateVerdict {
    Good,
    /// The share is high, but so few errors may be chance.
    TooFew,
    High,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    FiveMinutes,
    LastResponses,
}

/// The responses over which the rates are judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResponseSample {
    pub counts: ResponseCounts,
    pub since: Instant,
    extent: Extent,
}

impl ResponseSample {
    pub fn new(rates: &ResponseCountsPerMinute, now: Instant) -> Self {
        let window = ResponseCountsPerMinute::RECENT_WINDOW;
        let mut sample = Self {
            counts: rates.sum_within_window(window, now),
            since: window.before(rates.judged_until(now)),
            extent: Extent::FiveMinutes,
        };
        let oldest = rates
            .known_since
            .map(start_of_minute)
            .max(Some(HOUR.before(now)));
        for (minute, counts) in rates.minutes_before_window(window, now).rev() {
            let missing = QUIET_SAMPLE_SIZE.saturating_sub(sample.counts.requests);
            if missing == 0 || Some(minute) < oldest {
                break;
            }
            if counts.requests > 0 {
                sample = Self {
                    counts: sample.counts.add_counts(counts.scaled_down_to(missing)),
                    since: minute,
                    extent: Extent::LastResponses,
                };
            }
        }
        sample
    }

    fn verdict(&self, status: ErrorStatus, normals: &AlarmThresholds) -> RateVerdict {
        if !status.has_high_share(self.counts, normals) {
            RateVerdict::Good
        } else if status.count_in(self.counts) < MIN_ERRORS {
            RateVerdict::TooFew
        } else {
            RateVerdict::High
        }
    }
}

/// The rate of one status, as its alarm and the screens judge it.
#[derive(Debug, Clone)]
pub struct JudgedRate<'r> {
    pub status: ErrorStatus,
    /// `None` if the rate is that of all responses.
    pub route: Option<Route>,
    pub minutes: Cow<'r, ResponseCountsPerMinute>,
    pub sample: ResponseSample,
    pub verdict: RateVerdict,
}

impl<'r> JudgedRate<'r> {
    /// Returns the rate of the worst route, because other requests would keep the share low while every payment is refused.
    pub fn new(
        status: ErrorStatus,
        rates: &'r ResponseCountsPerMinute,
        normals: &AlarmThresholds,
        now: Instant,
    ) -> Self {
        let all = Self::among(status, None, Cow::Borrowed(rates), normals, now);
        // A line of `[normal]` is a share of all responses.
        if status.has_normal(normals) {
            return all;
        }
        let mut worst: Option<Self> = None;
        for (route, minutes) in rates.by_route(QUIET_SAMPLE_SIZE, now) {
            // One error among the few requests of a rare path is worth no remark.
            let least = if route.has_path() {
                RateVerdict::High
            } else {
                RateVerdict::TooFew
            };
            let rate = Self::among(status, Some(route), Cow::Owned(minutes), normals, now);
            if rate.verdict >= least && Some(rate.rank()) > worst.as_ref().map(Self::rank) {
                worst = Some(rate);
            }
        }
        // The team has mapped a table as its payment requests, so that needs no route to explain a high rate.
        let is_table = rates.origin.is_none();
        match worst {
            Some(route) if route.verdict > all.verdict => route,
            Some(route) if route.verdict == RateVerdict::High && !is_table => route,
            Some(_) | None => all,
        }
    }

    fn rank(&self) -> (RateVerdict, bool, u64) {
        let has_path = self.route.as_ref().is_some_and(Route::has_path);
        (self.verdict, has_path, self.count())
    }

    fn among(
        status: ErrorStatus,
        route: Option<Route>,
        minutes: Cow<'r, ResponseCountsPerMinute>,
        normals: &AlarmThresholds,
        now: Instant,
    ) -> Self {
        let sample = ResponseSample::new(&minutes, now);
        Self {
            status,
            route,
            minutes,
            sample,
            verdict: sample.verdict(status, normals),
        }
    }

    pub fn count(&self) -> u64 {
        self.status.count_in(self.sample.counts)
    }

    /// Returns the share in tenths of a percent, or `None` if there were no responses at all.
    pub fn share(&self) -> Option<u64> {
        self.status.share_of(self.sample.counts)
    }

    /// Returns the words that follow a share, such as `in 5 min`.
    pub fn describe_extent(&self) -> String {
        let extent = match self.sample.extent {
            Extent::FiveMinutes => "in 5 min".to_owned(),
            Extent::LastResponses => format!("of the last {}", self.sample.counts.requests),
        };
        match &self.route {
            Some(route) => format!("{extent} on {route}"),
            None => extent,
        }
    }
}

/// Makes the rates NOT KNOWN if their log has stopped while the database sells.
pub fn reject_stopped_log(snapshot: &mut Snapshot) {
    let Some(newest) = snapshot.rates.value().and_then(|rates| rates.newest_line) else {
        return;
    };
    let last_paid = snapshot.outcomes.and_then(|outcomes| outcomes.last_paid_at);
    // The minute allows for the two clocks.
    if age(newest, snapshot.db_now) <= MAX_LOG_DELAY || last_paid <= Some(Seconds(60).after(newest))
    {
        return;
    }
    let why = format!(
        "the access log ends at {}, although payments were made later. Repair its delivery, or correct its source in [responses]",
        format_time_of_day(newest)
    );
    snapshot.rates = DatabaseQueryOutcome::not_known(&why);
    snapshot.offenders = DatabaseQueryOutcome::not_known(why);
}

/// Returns a sentence without its full stop if there are errors among too few responses to judge them.
pub fn describe_too_few(
    rates: &ResponseCountsPerMinute,
    normals: &AlarmThresholds,
    now: Instant,
) -> Option<String> {
    for status in ErrorStatus::ALL {
        let rate = JudgedRate::new(status, rates, normals, now);
        let all = rate.sample.counts.requests;
        if rate.verdict == RateVerdict::TooFew && all < QUIET_SAMPLE_SIZE {
            let (code, errors) = (status.code(), rate.count());
            return Some(format!(
                "Too few responses to judge the rate of {code}: {errors} of {all}"
            ));
        }
    }
    None
}
