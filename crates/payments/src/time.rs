//! Instants, durations and their formatting. Nothing here reads a clock.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};

/// An instant in UTC.
pub type Instant = DateTime<Utc>;

/// The current time by the console's own clock, as passed to `update` and `view`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Now(pub Instant);

/// A duration in whole seconds, never negative.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Seconds(pub u64);

impl Seconds {
    /// Converts the duration to a `TimeDelta`, the type of a difference between two instants.
    pub fn to_time_delta(self) -> TimeDelta {
        i64::try_from(self.0)
            .ok()
            .and_then(TimeDelta::try_seconds)
            .unwrap_or(TimeDelta::MAX)
    }

    /// Adds this duration to `instant`, saturating at the maximum time.
    pub fn after(self, instant: Instant) -> Instant {
        instant
            .checked_add_signed(self.to_time_delta())
            .unwrap_or(DateTime::<Utc>::MAX_UTC)
    }

    /// Subtracts this duration from `instant`, saturating at the minimum time.
    pub fn before(self, instant: Instant) -> Instant {
        instant
            .checked_sub_signed(self.to_time_delta())
            .unwrap_or(DateTime::<Utc>::MIN_UTC)
    }
}

/// Returns the time from `then` to `now`, or zero if `then` is later, as it can be when clocks
/// differ.
pub fn age(then: Instant, now: Instant) -> Seconds {
    Seconds(u64::try_from(now.signed_duration_since(then).num_seconds()).unwrap_or(0))
}

/// Returns the time between two moments, whichever comes first.
pub fn gap(first: Instant, second: Instant) -> Seconds {
    age(first.min(second), first.max(second))
}

/// Returns the time until `then`, or zero if it has passed.
pub fn time_until(then: Instant, now: Instant) -> Seconds {
    age(now, then)
}

/// Formats a time as files and commands write it: `2026-03-02 09:00:11Z`.
pub fn format_timestamp(at: Instant) -> String {
    at.format("%Y-%m-%d %H:%M:%SZ").to_string()
}

/// Formats a duration compactly, with at most two units: `8s`, `22m10s`, `23h38m`, `3d04h`.
pub fn format_duration(length: Seconds) -> String {
    let seconds = length.0;
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60);
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3_600 => format!("{minutes}m{:02}s", seconds % 60),
        3_600..86_400 => format!("{hours}h{minutes:02}m"),
        // Such a duration comes from a wrong clock or an infinite timestamp, and would not fit a
        // column.
        864_000_000.. => ">9999d".to_owned(),
        _ => format!("{days}d{hours:02}h"),
    }
}

/// Formats a rounded duration for a sentence: `37 s`, `22 min`, `3 h 10 min`, `4 days`.
pub fn format_duration_for_prose(length: Seconds) -> String {
    let (hours, minutes) = (length.0 / 3_600, length.0 / 60);
    match length.0 {
        0..60 => format!("{} s", length.0),
        60..3_600 => format!("{minutes} min"),
        3_600..86_400 if minutes % 60 == 0 => format!("{hours} h"),
        3_600..86_400 => format!("{hours} h {} min", minutes % 60),
        86_400..172_800 => "1 day".to_owned(),
        864_000_000.. => "more than 9999 days".to_owned(),
        _ => format!("{} days", hours / 24),
    }
}

/// The time of day with seconds: `14:03:27Z`.
pub fn format_time_of_day(instant: Instant) -> String {
    if let Some(end) = infinite_timestamp_label(instant) {
        return end.to_owned();
    }
    instant.format("%H:%M:%SZ").to_string()
}

/// The time of day with seconds, and with its date unless that is the date of `now`.
pub fn format_time_dated_unless_today(instant: Instant, now: Instant) -> String {
    if infinite_timestamp_label(instant).is_some() || instant.date_naive() == now.date_naive() {
        format_time_of_day(instant)
    } else {
        format_timestamp(instant)
    }
}

/// Formats a time as hours and minutes in UTC. The date is included unless it is the date of `now`.
pub fn format_hh_mm_dated_unless_today(instant: Instant, now: Instant) -> String {
    if let Some(end) = infinite_timestamp_label(instant) {
        return end.to_owned();
    }
    if instant.date_naive() == now.date_naive() {
        instant.format("%H:%MZ").to_string()
    } else {
        instant.format("%Y-%m-%d %H:%MZ").to_string()
    }
}

/// Returns a label for PostgreSQL's infinite timestamps, for which a date would be misleading.
fn infinite_timestamp_label(instant: Instant) -> Option<&'static str> {
    if instant == Instant::MAX_UTC {
        Some("for ever")
    } else if instant == Instant::MIN_UTC {
        Some("ever")
    } else {
        None
    }
}
