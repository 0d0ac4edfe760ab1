//! Remembers the recent counts of a signal, so that the console can draw them and say when they are falling.
//!
//! The trend cannot be read from the database, because finished payments no longer appear in the
//! query results.

use std::collections::VecDeque;

use payments::time::{Instant, Seconds};

/// The period for which the sampled counts are kept. It is that of the longest chart.
const SAMPLE_RETENTION: Seconds = Seconds(86_400);

/// A count is falling if it was higher within this time.
const PEAK_LOOKBACK: Seconds = Seconds(600);

/// The counts of one signal, such as stuck records. Of a run of equal counts, only the first and the last are kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SignalCountHistory {
    samples: VecDeque<(Instant, u64)>,
}

impl SignalCountHistory {
    /// Adds a sampled count to the history. A sample that is not newer than the previous one is ignored.
    pub fn push(&mut self, at: Instant, value: u64) {
        if self.samples.back().is_some_and(|(last, _)| *last >= at) {
            return;
        }
        let last_two = self.samples.iter().rev().take(2);
        if last_two.filter(|(_, last)| *last == value).count() == 2 {
            self.samples.pop_back();
        }
        self.samples.push_back((at, value));
        let oldest = SAMPLE_RETENTION.before(at);
        while self
            .samples
            .front()
            .is_some_and(|(first, _)| *first < oldest)
        {
            self.samples.pop_front();
        }
    }

    /// Subtracts a number of payments from every sample, because those payments turned out never to have been at risk.
    pub fn subtract_payments_not_at_risk(&mut self, count: u64) {
        for (_, value) in &mut self.samples {
            *value = value.saturating_sub(count);
        }
    }

    /// Returns the time and the value of the highest count of the last ten minutes, if the current count is lower.
    pub fn recent_peak_if_count_has_fallen(&self) -> Option<(Instant, u64)> {
        let (last, now) = self.samples.back()?;
        self.samples
            .iter()
            .copied()
            .filter(|(at, _)| *at >= PEAK_LOOKBACK.before(*last))
            .max_by_key(|(at, value)| (*value, *at))
            .filter(|(_, peak)| peak > now)
    }

    /// Returns the highest count of a period. A count holds until the next sample.
    pub fn highest_between(&self, from: Instant, to: Instant) -> Option<u64> {
        let first = self.samples.partition_point(|(at, _)| *at <= from);
        let samples = self.samples.iter().skip(first.saturating_sub(1));
        let within = samples.take_while(|(at, _)| *at <= to);
        within.map(|(_, value)| *value).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excluding_no_risk_payments_is_not_a_falling_trend() {
        let at = |second| chrono::DateTime::from_timestamp(second, 0).unwrap();
        let mut history = SignalCountHistory::default();
        history.push(at(0), 400);
        history.subtract_payments_not_at_risk(35);
        history.push(at(10), 365);
        assert_eq!(history.recent_peak_if_count_has_fallen(), None);
    }

    #[test]
    fn falling_signal_count_is_reported_with_its_peak() {
        let at = |second| chrono::DateTime::from_timestamp(second, 0).unwrap();
        let mut history = SignalCountHistory::default();
        for (second, value) in [(0, 0), (10, 6), (20, 6), (30, 1)] {
            history.push(at(second), value);
        }
        assert_eq!(history.recent_peak_if_count_has_fallen(), Some((at(20), 6)));
        history.push(at(40), 7);
        assert_eq!(history.recent_peak_if_count_has_fallen(), None);
        for second in [100, 700, 710] {
            history.push(at(second), 2);
        }
        assert_eq!(history.recent_peak_if_count_has_fallen(), None);
        assert_eq!(history.highest_between(at(15), at(35)), Some(6));
        assert_eq!(history.highest_between(at(200), at(300)), Some(2));
        assert_eq!(history.highest_between(at(-20), at(-10)), None);
    }
}
