//! The time axis that all charts of a screen share, and what the database reports for it. Nothing
//! here depends on when this console was opened: two consoles show the same charts.

use payments::rates::{Minute, Rates};
use payments::record::Record;
use payments::time::{self, Instant, Seconds};

/// Lengths an axis can have: 5 and 15 minutes, 1, 6 and 24 hours.
const LENGTHS: [Seconds; 5] = [
    Seconds(300),
    Seconds(900),
    Seconds(3_600),
    Seconds(21_600),
    Seconds(86_400),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Axis {
    pub to: Instant,
    pub length: Seconds,
}

impl Axis {
    /// The shortest one on which the incident takes three quarters at most.
    pub fn for_incident(began: Option<Instant>, now: Instant) -> Self {
        let age = began.map_or(0, |began| time::age(began, now).0);
        let fits = |length: &&Seconds| age.saturating_mul(4) <= length.0.saturating_mul(3);
        let longest = Seconds(86_400);
        Self {
            to: now,
            length: LENGTHS.iter().find(fits).copied().unwrap_or(longest),
        }
    }

    /// Its length in words.
    pub fn label(&self) -> &'static str {
        match self.length.0 {
            0..=300 => "5 min",
            301..=900 => "15 min",
            901..=3_600 => "1 h",
            3_601..=21_600 => "6 h",
            _ => "24 h",
        }
    }

    pub fn from(&self) -> Instant {
        self.length.before(self.to)
    }

    /// In which of so many equal parts a moment lies.
    pub fn place(&self, at: Instant, parts: usize) -> Option<usize> {
        if at < self.from() || at > self.to {
            return None;
        }
        let passed =
            usize::try_from(at.signed_duration_since(self.from()).num_milliseconds()).ok()?;
        let whole = usize::try_from(self.length.0).ok()?.checked_mul(1000)?;
        Some(
            passed
                .checked_mul(parts)?
                .checked_div(whole)?
                .min(parts.saturating_sub(1)),
        )
    }

    /// The ends of so many equal parts.
    fn ends(self, parts: usize) -> impl Iterator<Item = Instant> {
        let parts = u64::try_from(parts).unwrap_or(1).max(1);
        (1..=parts).map(move |nth| {
            Seconds(self.length.0.saturating_mul(parts.saturating_sub(nth)) / parts).before(self.to)
        })
    }

    /// How many of these records had begun by the end of each part. `read_to`: those that began later were not listed.
    pub fn began(
        &self,
        records: &[&Record],
        read_to: Option<Instant>,
        parts: usize,
    ) -> Vec<Option<u64>> {
        let mut times: Vec<Instant> = records.iter().map(|record| record.created_at).collect();
        times.sort_unstable();
        let begun = |end: Instant| times.partition_point(|at| *at <= end);
        let listed = |end: &Instant| read_to.is_none_or(|to| *end <= to);
        self.ends(parts)
            .map(|end| {
                Some(end)
                    .filter(listed)
                    .and_then(|end| u64::try_from(begun(end)).ok())
            })
            .collect()
    }

    /// A value of the minute in which each part ends. Minutes that nobody read are `None`.
    pub fn per_minute(
        &self,
        rates: &Rates,
        parts: usize,
        pick: impl Fn(Minute) -> u64,
    ) -> Vec<Option<u64>> {
        let minutes = rates.series(Rates::KEPT, self.to, pick);
        let minute = |at: Instant| at.timestamp().div_euclid(60);
        let value = |end: Instant| {
            let back = usize::try_from(minute(self.to).checked_sub(minute(end))?).ok()?;
            minutes.iter().rev().nth(back).copied().flatten()
        };
        self.ends(parts).map(value).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now() -> Instant {
        chrono::DateTime::from_timestamp(1_800_000_000, 0).unwrap()
    }

    #[test]
    fn the_axis_follows_the_age_of_the_incident() {
        let length = |age| {
            Axis::for_incident(Some(Seconds(age).before(now())), now())
                .length
                .0
        };
        assert_eq!(
            [37, 240, 2_400, 20_000, 900_000].map(length),
            [300, 900, 3_600, 86_400, 86_400]
        );
        assert_eq!(Axis::for_incident(None, now()).length.0, 300);
    }

    #[test]
    fn a_moment_has_its_true_place() {
        let axis = Axis {
            to: now(),
            length: Seconds(300),
        };
        assert_eq!(axis.place(now(), 60), Some(59));
        assert_eq!(axis.place(Seconds(150).before(now()), 60), Some(30));
        assert_eq!(axis.place(Seconds(301).before(now()), 60), None);
    }

    #[test]
    fn minutes_that_nobody_read_are_gaps() {
        let mut rates = Rates::default();
        rates.add(
            Seconds(60).before(now()),
            Minute {
                requests: 100,
                conflict: 5,
                ..Minute::default()
            },
            now(),
        );
        rates.known_since = Some(Seconds(60).before(now()));
        let axis = Axis {
            to: now(),
            length: Seconds(300),
        };
        let seen = axis.per_minute(&rates, 5, |minute| minute.conflict);
        assert_eq!(seen, [None, None, None, Some(5), Some(0)]);
    }
}
