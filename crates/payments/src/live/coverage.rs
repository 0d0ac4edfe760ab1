//! The time intervals whose charges have been compared.

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::query::Window;
use crate::time::Instant;

/// The maximum number of reconciled time intervals that are kept. The oldest are dropped, and compared again if they
/// are needed.
const MAX_COVERAGE_INTERVALS: usize = 32;

/// Disjoint time intervals, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CoveredTimeIntervals(Vec<Window>);

impl CoveredTimeIntervals {
    pub fn add(&mut self, mut added: Window) {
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
    pub fn clip_to_window(&mut self, kept: Window) {
        self.0.retain_mut(|known| {
            known.from = known.from.max(kept.from);
            known.to = known.to.min(kept.to);
            known.from < known.to
        });
    }

    pub fn newest_interval(&self) -> Option<Window> {
        self.0.last().copied()
    }

    /// Returns how much of the time window `wanted` is not covered.
    pub fn uncovered_duration(&self, wanted: Window) -> TimeDelta {
        let length = |from: Instant, to: Instant| (to - from).max(TimeDelta::zero());
        let overlap = |known: &Window| length(known.from.max(wanted.from), known.to.min(wanted.to));
        length(wanted.from, wanted.to) - self.0.iter().map(overlap).sum::<TimeDelta>()
    }

    /// Returns the parts of `wanted` that are not covered, newest first.
    pub fn gaps(&self, wanted: Window) -> Vec<Window> {
        let before = |gap: &Window| {
            self.newest_gap(Window {
                from: wanted.from,
                to: gap.from,
            })
        };
        std::iter::successors(self.newest_gap(wanted), before).collect()
    }

    /// Returns the newest part of `wanted` that is not covered.
    pub fn newest_gap(&self, wanted: Window) -> Option<Window> {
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
pub fn merge_touching_windows(windows: impl IntoIterator<Item = Window>) -> Vec<Window> {
    let mut windows: Vec<Window> = windows.into_iter().collect();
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

/// Returns the window from the earliest possible time up to `to`.
pub(super) fn window_ending_at(to: Instant) -> Window {
    Window {
        from: Instant::MIN_UTC,
        to,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(from: i64, to: i64) -> Window {
        let at = |second| Instant::from_timestamp(second, 0).unwrap();
        Window {
            from: at(from),
            to: at(to),
        }
    }

    #[test]
    fn gaps_are_named_newest_first_until_none_is_left() {
        let mut coverage = CoveredTimeIntervals::default();
        coverage.add(window(20, 40));
        coverage.add(window(60, 80));
        assert_eq!(
            coverage.uncovered_duration(window(30, 100)).num_seconds(),
            40
        );
        let mut gaps = Vec::new();
        while let Some(gap) = coverage.newest_gap(window(10, 100)) {
            gaps.push(gap);
            coverage.add(gap);
        }
        assert_eq!(gaps, [window(80, 100), window(40, 60), window(10, 20)]);
        assert_eq!(coverage.newest_interval(), Some(window(10, 100)));
        coverage.clip_to_window(window(0, 50));
        assert_eq!(coverage.newest_gap(window(10, 100)), Some(window(50, 100)));
    }
}
