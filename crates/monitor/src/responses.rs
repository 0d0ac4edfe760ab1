//! Judges the shares of 409, 422 and 5xx among a service's responses.
//!
//! The limits are fixed or configured. They are never learned from earlier responses, because a long incident would
//! become its own baseline.

use std::borrow::Cow;

use crate::alarm::AlarmThresholds;
use crate::rates::{ResponseCounts, ResponseCountsPerMinute, start_of_minute};
use payments::time::{Instant, Seconds};

/// A service with fewer responses in five minutes is judged over this many of the last hour.
pub const QUIET_SAMPLE_SIZE: u64 = 20;
/// The least number of errors for a warning, however large their share is.
const MIN_ERRORS: u64 = 10;
/// The share from which errors warn unless `[normal]` sets one, in tenths of a percent.
pub(crate) const HIGH_SHARE: u64 = 50;
pub(crate) const HOUR: Seconds = Seconds(3_600);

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
            since: window.before(now),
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

/// The requests among which a share is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Methods {
    All,
    /// GET and HEAD are left out.
    WithoutReads,
}

/// The rate of one status, as its alarm and the screens judge it.
#[derive(Debug, Clone)]
pub struct JudgedRate<'r> {
    pub status: ErrorStatus,
    pub methods: Methods,
    pub minutes: Cow<'r, ResponseCountsPerMinute>,
    pub sample: ResponseSample,
    pub verdict: RateVerdict,
}

impl<'r> JudgedRate<'r> {
    /// Leaves GET and HEAD out, because a site's pages would keep the share low while every payment is refused.
    pub fn new(
        status: ErrorStatus,
        rates: &'r ResponseCountsPerMinute,
        normals: &AlarmThresholds,
        now: Instant,
    ) -> Self {
        let all = Self::among(status, Methods::All, Cow::Borrowed(rates), normals, now);
        // A line of `[normal]` is a share of all responses.
        if status.has_normal(normals) {
            return all;
        }
        let Some(writes) = rates.without_reads() else {
            return all;
        };
        let writes = Self::among(
            status,
            Methods::WithoutReads,
            Cow::Owned(writes),
            normals,
            now,
        );
        // While every page fails, nobody gets as far as paying, so the other requests look healthy or are missing.
        if writes.sample.counts.requests == 0 || all.verdict > writes.verdict {
            return all;
        }
        writes
    }

    fn among(
        status: ErrorStatus,
        methods: Methods,
        minutes: Cow<'r, ResponseCountsPerMinute>,
        normals: &AlarmThresholds,
        now: Instant,
    ) -> Self {
        let sample = ResponseSample::new(&minutes, now);
        Self {
            status,
            methods,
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
        match self.methods {
            Methods::All => extent,
            Methods::WithoutReads => extent + " without GET and HEAD",
        }
    }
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
