//! The time that a shop gets to record a new charge, which comes from the delays of its own payments.
//!
//! For a charge that was pending, such as a debit, this time begins when the charge is first read as paid. `check` is NOT
//! KNOWN until the shop has recorded it or the time is over.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::rows::ChargeRowMatch;
use payments::time::{Instant, Seconds, age};

pub const SHORTEST_GRACE: Seconds = Seconds(30);
pub const LONGEST_GRACE: Seconds = Seconds(600);

/// One delay is kept for each such period, so that the many late rows of an incident weigh little.
const SAMPLE_SPACING: Seconds = Seconds(600);
const MIN_SAMPLES: usize = 10;
const MAX_SAMPLES: usize = 100;

/// A row that changed later than this after its charge has changed for another reason, such as a shipment.
const LONGEST_DELAY: Seconds = Seconds(1_800);

/// The delays between recent charges and their paid rows, by the time of the charge.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct RecordingDelays(BTreeMap<Instant, Seconds>);

impl RecordingDelays {
    pub fn note(&mut self, charged_at: Instant, paid: &ChargeRowMatch) {
        let recorded_at = paid.stored.changed_at.unwrap_or(paid.row.created_at);
        self.note_delay(charged_at, age(charged_at, recorded_at));
    }

    fn note_delay(&mut self, charged_at: Instant, delay: Seconds) {
        let around = SAMPLE_SPACING.before(charged_at)..SAMPLE_SPACING.after(charged_at);
        if delay <= LONGEST_DELAY && self.0.range(around).next().is_none() {
            self.0.insert(charged_at, delay);
        }
        if self.0.len() > MAX_SAMPLES {
            self.0.pop_first();
        }
    }

    /// Returns three times the delay within which three in four charges were recorded.
    pub fn grace(&self) -> Seconds {
        let mut delays: Vec<Seconds> = self.0.values().copied().collect();
        delays.sort_unstable();
        let usual = (delays.get(delays.len() * 3 / 4)).filter(|_| delays.len() >= MIN_SAMPLES);
        Seconds(usual.map_or(0, |usual| usual.0 * 3)).clamp(SHORTEST_GRACE, LONGEST_GRACE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A day with a charge every ten seconds, each recorded after `delay` of its second of the day.
    fn grace_after_a_day(delay: impl Fn(i64) -> u64) -> Seconds {
        let mut delays = RecordingDelays::default();
        for second in (0..86_400).step_by(10) {
            delays.note_delay(
                Instant::from_timestamp(second, 0).unwrap(),
                Seconds(delay(second)),
            );
        }
        delays.grace()
    }

    #[test]
    fn slow_webhooks_lengthen_the_grace_up_to_its_limit() {
        assert_eq!(grace_after_a_day(|_| 2), SHORTEST_GRACE);
        assert_eq!(grace_after_a_day(|_| 60), Seconds(180));
        assert_eq!(grace_after_a_day(|_| 900), LONGEST_GRACE);
    }

    #[test]
    fn the_late_rows_of_a_two_hour_incident_do_not() {
        let delay = |second| if second > 86_400 - 7_200 { 900 } else { 2 };
        assert_eq!(grace_after_a_day(delay), SHORTEST_GRACE);
    }
}
