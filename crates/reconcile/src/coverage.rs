//! The time intervals whose charges have been compared.

use serde::{Deserialize, Serialize};

use payments::query::TimeWindow;
use payments::time::Instant;

/// The maximum number of reconciled time intervals that are kept. The oldest are dropped, and compared again if they
/// are needed.
const MAX_COVERAGE_INTERVALS: usize = 32;

/// The time intervals whose charges have been reconciled. They do not overlap, and the oldest comes first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CoveredTimeIntervals(Vec<TimeWindow>);

impl CoveredTimeIntervals {
    pub fn add(&mut self, mut added: TimeWindow) {
        self.0.retain(|known| {
            let touches = known.from <= added.to && added.from <= known.to;
            if touches {
                added.from = added.from.min(known.from);
                added.to = added.to.max(known.to);
            }
            !touches
        });
        self.0.push(added);
        self.0.sort_by_key(|window| window.from);
        self.0
            .drain(..self.0.len().saturating_sub(MAX_COVERAGE_INTERVALS));
    }

    /// Forgets all covered time outside the window `kept`.
    pub fn clip_to_window(&mut self, kept: TimeWindow) {
        self.0.retain_mut(|known| {
            known.from = known.from.max(kept.from);
            known.to = known.to.min(kept.to);
            known.from < known.to
        });
    }

    pub fn remove(&mut self, removed: TimeWindow) {
        let outside = |known: &TimeWindow| {
            let (to, from) = (known.to.min(removed.from), known.from.max(removed.to));
            [TimeWindow { to, ..*known }, TimeWindow { from, ..*known }]
        };
        let parts = self.0.iter().flat_map(outside);
        self.0 = parts.filter(|part| part.from < part.to).collect();
    }

    pub fn newest_interval(&self) -> Option<TimeWindow> {
        self.0.last().copied()
    }

    /// Returns the parts of `wanted` that are not covered, newest first.
    pub fn gaps(&self, wanted: TimeWindow) -> Vec<TimeWindow> {
        let before = |gap: &TimeWindow| {
            self.newest_gap(TimeWindow {
                from: wanted.from,
                to: gap.from,
            })
        };
        std::iter::successors(self.newest_gap(wanted), before).collect()
    }

    /// Returns the newest part of the period `wanted` whose charges have not been compared yet, if there is one.
    pub fn newest_gap(&self, wanted: TimeWindow) -> Option<TimeWindow> {
        let mut gap = wanted;
        for known in self.0.iter().rev() {
            if known.to < gap.to {
                gap.from = gap.from.max(known.to);
                break;
            }
            gap.to = gap.to.min(known.from);
        }
        (gap.from < gap.to).then_some(gap)
    }
}

/// Joins the time windows that touch or overlap, and returns them newest first.
pub fn merge_touching_windows(windows: impl IntoIterator<Item = TimeWindow>) -> Vec<TimeWindow> {
    let mut windows: Vec<TimeWindow> = windows.into_iter().collect();
    windows.sort_by_key(|window| std::cmp::Reverse(window.to));
    windows.dedup_by(|older, newer| {
        let touches = newer.from <= older.to;
        if touches {
            newer.from = newer.from.min(older.from);
        }
        touches
    });
    windows
}

/// Returns a time window that has no lower bound and ends at `to`.
pub(super) fn window_ending_at(to: Instant) -> TimeWindow {
    TimeWindow {
        from: Instant::MIN_UTC,
        to,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window_from_epoch_seconds(from: i64, to: i64) -> TimeWindow {
        let at = |second| Instant::from_timestamp(second, 0).unwrap();
        TimeWindow {
            from: at(from),
            to: at(to),
        }
    }

    #[test]
    fn uncovered_gaps_are_returned_newest_first() {
        let mut coverage = CoveredTimeIntervals::default();
        coverage.add(window_from_epoch_seconds(20, 40));
        coverage.add(window_from_epoch_seconds(60, 80));
        let mut gaps = Vec::new();
        while let Some(gap) = coverage.newest_gap(window_from_epoch_seconds(10, 100)) {
            gaps.push(gap);
            coverage.add(gap);
        }
        assert_eq!(
            gaps,
            [
                window_from_epoch_seconds(80, 100),
                window_from_epoch_seconds(40, 60),
                window_from_epoch_seconds(10, 20)
            ]
        );
        assert_eq!(
            coverage.newest_interval(),
            Some(window_from_epoch_seconds(10, 100))
        );
        coverage.clip_to_window(window_from_epoch_seconds(0, 50));
        assert_eq!(
            coverage.newest_gap(window_from_epoch_seconds(10, 100)),
            Some(window_from_epoch_seconds(50, 100))
        );
    }
}
