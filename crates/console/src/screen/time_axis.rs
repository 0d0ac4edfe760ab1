//! The time axis that all charts of a screen share, and what the database reports for it.

use monitor::rates::{ResponseCounts, ResponseCountsPerMinute};
use payments::record::Record;
use payments::time::{self, Instant, Seconds};

/// The durations that a time axis can span: 5 and 15 minutes, and 1, 2, 6 and 24 hours.
const AXIS_DURATIONS: [Seconds; 6] = [
    Seconds(300),
    Seconds(900),
    Seconds(3_600),
    Seconds(7_200),
    Seconds(21_600),
    Seconds(86_400),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeAxis {
    pub to: Instant,
    pub length: Seconds,
}

impl TimeAxis {
    /// Returns the shortest time axis on which the incident takes up at most three quarters of the length.
    pub fn for_incident(began: Option<Instant>, now: Instant) -> Self {
        let age = began.map_or(0, |began| time::age(began, now).0);
        let fits = |length: &&Seconds| age.saturating_mul(4) <= length.0.saturating_mul(3);
        let longest = Seconds(86_400);
        Self {
            to: now,
            length: AXIS_DURATIONS.iter().find(fits).copied().unwrap_or(longest),
        }
    }

    /// Returns an axis that is at least this long.
    pub fn at_least(self, length: Seconds) -> Self {
        Self {
            length: self.length.max(length),
            ..self
        }
    }

    pub fn start_time(&self) -> Instant {
        self.length.before(self.to)
    }

    /// Divides the axis into `parts` equal buckets, and returns the index of the bucket that contains `at`.
    pub fn bucket_index(&self, at: Instant, parts: usize) -> Option<usize> {
        if at < self.start_time() || at > self.to {
            return None;
        }
        let passed = usize::try_from(
            at.signed_duration_since(self.start_time())
                .num_milliseconds(),
        )
        .ok()?;
        let whole = usize::try_from(self.length.0).ok()?.checked_mul(1000)?;
        Some(
            passed
                .checked_mul(parts)?
                .checked_div(whole)?
                .min(parts.saturating_sub(1)),
        )
    }

    /// Divides the axis into `parts` equal buckets, and returns the end time of each.
    pub fn bucket_end_times(self, parts: usize) -> impl Iterator<Item = Instant> {
        let parts = u64::try_from(parts).unwrap_or(1).max(1);
        (1..=parts).map(move |nth| {
            Seconds(self.length.0.saturating_mul(parts.saturating_sub(nth)) / parts).before(self.to)
        })
    }

    /// Divides the time axis into `parts` equal buckets, and returns how many records had been created by the end of
    /// each.
    pub fn cumulative_record_counts(&self, records: &[&Record], parts: usize) -> Vec<Option<u64>> {
        let mut times: Vec<Instant> = records.iter().map(|record| record.created_at).collect();
        times.sort_unstable();
        let begun = |end: Instant| times.partition_point(|at| *at <= end);
        self.bucket_end_times(parts)
            .map(|end| u64::try_from(begun(end)).ok())
            .collect()
    }

    /// Returns, for each of `parts` equal buckets, the highest value that `pick` takes from the HTTP response counts of
    /// its minutes, so that a narrow chart loses no spike. A bucket of which no minute was read gives `None`.
    pub fn response_counts_by_bucket(
        &self,
        rates: &ResponseCountsPerMinute,
        parts: usize,
        pick: impl Fn(ResponseCounts) -> u64,
    ) -> Vec<Option<u64>> {
        let minutes =
            rates.per_minute_series(ResponseCountsPerMinute::RETAINED_MINUTES, self.to, pick);
        let minute = |at: Instant| at.timestamp().div_euclid(60);
        let value = |number: i64| {
            let back = usize::try_from(minute(self.to).checked_sub(number)?).ok()?;
            minutes.iter().rev().nth(back).copied().flatten()
        };
        let mut next = minute(self.start_time()) + 1;
        let mut values = Vec::new();
        for last in self.bucket_end_times(parts).map(minute) {
            values.push((next.min(last)..=last).filter_map(value).max());
            next = last + 1;
        }
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixed_test_time() -> Instant {
        chrono::DateTime::from_timestamp(1_800_000_000, 0).unwrap()
    }

    #[test]
    fn time_axis_length_grows_with_incident_age() {
        let length = |age| {
            TimeAxis::for_incident(
                Some(Seconds(age).before(fixed_test_time())),
                fixed_test_time(),
            )
            .length
            .0
        };
        assert_eq!(
            [37, 240, 2_400, 20_000, 900_000].map(length),
            [300, 900, 3_600, 86_400, 86_400]
        );
        assert_eq!(
            TimeAxis::for_incident(None, fixed_test_time()).length.0,
            300
        );
    }

    #[test]
    fn time_maps_to_its_bucket_on_the_axis() {
        let axis = TimeAxis {
            to: fixed_test_time(),
            length: Seconds(300),
        };
        assert_eq!(axis.bucket_index(fixed_test_time(), 60), Some(59));
        assert_eq!(
            axis.bucket_index(Seconds(150).before(fixed_test_time()), 60),
            Some(30)
        );
        assert_eq!(
            axis.bucket_index(Seconds(301).before(fixed_test_time()), 60),
            None
        );
    }

    #[test]
    fn minutes_that_nobody_read_are_gaps() {
        let mut rates = ResponseCountsPerMinute::default();
        rates.add(
            Seconds(60).before(fixed_test_time()),
            ResponseCounts {
                requests: 100,
                conflict: 5,
                ..ResponseCounts::default()
            },
            fixed_test_time(),
        );
        rates.known_since = Some(Seconds(60).before(fixed_test_time()));
        let axis = TimeAxis {
            to: fixed_test_time(),
            length: Seconds(300),
        };
        let seen = axis.response_counts_by_bucket(&rates, 5, |minute| minute.conflict);
        assert_eq!(seen, [None, None, None, Some(5), Some(0)]);
        assert_eq!(
            axis.response_counts_by_bucket(&rates, 1, |minute| minute.conflict),
            [Some(5)]
        );
    }
}
