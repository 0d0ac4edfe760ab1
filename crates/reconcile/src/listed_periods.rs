//! The periods whose charges were listed completely, each with the time of its listing.

use serde::{Deserialize, Serialize};

use crate::coverage::CoveredTimeIntervals;
use payments::query::TimeWindow;
use payments::time::Instant;

/// The maximum number of completely listed periods of charges that are kept. Beyond it, adjacent periods are merged.
const MAX_LISTED_PERIODS: usize = 64;

/// Says whether a period's charges were listed by this process or loaded from the saved reconciliation state, which any
/// operator can overwrite.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChargeListingOrigin {
    #[default]
    Saved,
    ThisProcess,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListedChargePeriod {
    pub window: TimeWindow,
    pub listed_at: Instant,
    #[serde(skip)]
    pub origin: ChargeListingOrigin,
}

impl ListedChargePeriod {
    /// Returns the parts before and after `removed`, which may be empty.
    fn parts_outside(&self, removed: TimeWindow) -> [Self; 2] {
        let TimeWindow { from, to } = self.window;
        let parts = [(from, to.min(removed.from)), (from.max(removed.to), to)];
        parts.map(|(from, to)| Self {
            window: TimeWindow { from, to },
            ..*self
        })
    }
}

/// The periods whose charges were listed completely. They do not overlap, and the oldest comes first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ListedChargePeriods(Vec<ListedChargePeriod>);

impl ListedChargePeriods {
    pub fn iter(&self) -> impl Iterator<Item = &ListedChargePeriod> {
        self.0.iter()
    }

    /// Adds a period whose charges were listed, replacing the parts of known periods that it overlaps.
    pub fn add(&mut self, added: ListedChargePeriod) {
        if added.window.from >= added.window.to {
            return;
        }
        self.remove(added.window);
        self.0.push(added);
        self.0.sort_by_key(|one| one.window.from);
        while self.0.len() > MAX_LISTED_PERIODS {
            self.merge_two_periods_or_drop_oldest();
        }
    }

    /// Merges the two adjacent periods whose listing times are closest, and keeps the earlier listing time. If no
    /// periods are adjacent, drops the oldest period.
    fn merge_two_periods_or_drop_oldest(&mut self) {
        let pairs = self.0.iter().zip(self.0.iter().skip(1)).enumerate();
        let closest = pairs
            .filter(|(_, (one, next))| one.window.to == next.window.from)
            .min_by_key(|(_, (one, next))| {
                let apart = (one.listed_at - next.listed_at).abs();
                (one.origin != next.origin, apart)
            })
            .map(|(position, _)| position);
        let removed = self.0.remove(closest.unwrap_or(0));
        if let Some(next) = closest.and_then(|position| self.0.get_mut(position)) {
            next.window.from = removed.window.from;
            next.listed_at = next.listed_at.min(removed.listed_at);
            next.origin = next.origin.min(removed.origin);
        }
    }

    pub fn remove(&mut self, window: TimeWindow) {
        self.0 = self
            .0
            .iter()
            .flat_map(|known| known.parts_outside(window))
            .collect();
        self.0.retain(|one| one.window.from < one.window.to);
    }

    /// Forgets all listed periods, or their parts, up to `time`.
    pub fn forget_periods_up_to(&mut self, time: Instant) {
        self.0.retain_mut(|one| {
            one.window.from = one.window.from.max(time);
            one.window.from < one.window.to
        });
    }

    /// Returns the parts of the time window `wanted` whose charges have not been listed, newest first. Only the listed
    /// periods for which `accepts` returns true count.
    pub fn uncovered_parts_of_window(
        &self,
        wanted: TimeWindow,
        accepts: impl Fn(&ListedChargePeriod) -> bool,
    ) -> Vec<TimeWindow> {
        let mut covered = CoveredTimeIntervals::default();
        for one in self.0.iter().filter(|one| accepts(one)) {
            covered.add(one.window);
        }
        covered.gaps(wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instant_at_second(second: i64) -> Instant {
        Instant::from_timestamp(second, 0).unwrap()
    }

    fn window_from_seconds(from: i64, to: i64) -> TimeWindow {
        TimeWindow {
            from: instant_at_second(from),
            to: instant_at_second(to),
        }
    }

    fn sample_listed_period(from: i64, to: i64, listed_at: i64) -> ListedChargePeriod {
        ListedChargePeriod {
            window: window_from_seconds(from, to),
            listed_at: instant_at_second(listed_at),
            origin: ChargeListingOrigin::ThisProcess,
        }
    }

    #[test]
    fn later_listing_replaces_only_the_period_it_covers() {
        let mut periods = ListedChargePeriods::default();
        periods.add(sample_listed_period(0, 100, 100));
        periods.add(sample_listed_period(40, 60, 500));
        assert_eq!(
            periods.uncovered_parts_of_window(window_from_seconds(0, 120), |_| true),
            [window_from_seconds(100, 120)]
        );
        let recent = periods.uncovered_parts_of_window(window_from_seconds(0, 100), |one| {
            one.listed_at > instant_at_second(200)
        });
        assert_eq!(
            recent,
            [window_from_seconds(60, 100), window_from_seconds(0, 40)]
        );
    }

    #[test]
    fn merged_periods_keep_their_coverage_and_the_oldest_listing_time() {
        let mut periods = ListedChargePeriods::default();
        for minute in 0..500 {
            periods.add(sample_listed_period(
                minute * 60,
                minute * 60 + 60,
                minute * 60 + 90,
            ));
        }
        assert_eq!(periods.iter().count(), MAX_LISTED_PERIODS);
        assert_eq!(
            periods.uncovered_parts_of_window(window_from_seconds(0, 30_000), |_| true),
            []
        );
        for one in periods.iter() {
            assert_eq!((one.listed_at - one.window.from).num_seconds(), 90);
        }
    }

    #[test]
    fn deserialised_period_is_marked_as_saved_evidence() {
        let mut periods = ListedChargePeriods::default();
        periods.add(sample_listed_period(0, 100, 100));
        let saved = serde_json::to_string(&periods).unwrap();
        let read: ListedChargePeriods = serde_json::from_str(&saved).unwrap();
        assert!(
            read.iter()
                .all(|one| one.origin == ChargeListingOrigin::Saved)
        );
    }
}
