//! What one scan of a table has found, and which subsets that is enough for. Times are whole seconds since 1970.

use std::cmp::Reverse;

use mapping::working_set::Rows;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};
use serde::Deserialize;

use super::Key;

/// The most rows that are kept of one table. Counts are exact only up to 20,000 anyway.
pub(crate) const MAX_ROWS: usize = 25_000;

/// The changes of this period are kept before the open rows, of which a shop with abandoned checkouts has very many.
pub(crate) const LAST_CHANGES: Seconds = Seconds(600);

/// The period of [`Rows::Newest`].
pub(crate) const NEWEST_PERIOD: Seconds = Seconds(3 * 86_400);

/// This many of the newest paid payments are a fair sample, even if the scan has cut the others off.
const FAIR_SAMPLE: usize = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Open,
    Paid,
    Other,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ScannedRow {
    key: Key,
    created: i64,
    changed: i64,
    state: State,
}

#[derive(Debug)]
pub(crate) struct ScannedTable {
    /// The rows by their creation, newest first.
    rows: Vec<ScannedRow>,
    at: Instant,
    /// Every row that was created or changed after this second is here.
    complete_after: i64,
    pub(crate) has_all_open: bool,
}

impl ScannedTable {
    /// `rows` are in the order of `scanned_rows.sql`, which has looked `back` from the time `at`.
    pub(crate) fn new(mut rows: Vec<ScannedRow>, at: Instant, back: Seconds) -> Self {
        let mut complete_after = back.before(at).timestamp();
        let mut has_all_open = true;
        if let Some(last) = rows.get(MAX_ROWS - 1) {
            let last_changes = LAST_CHANGES.before(at).timestamp();
            complete_after = last.created.max(last.changed);
            if last.state == State::Open || complete_after >= last_changes {
                has_all_open = false;
                complete_after = complete_after.max(last_changes);
            }
        }
        rows.sort_by_key(|row| Reverse(row.created));
        Self {
            rows,
            at,
            complete_after,
            has_all_open,
        }
    }

    pub(crate) fn keys(&self, rows: Rows, period: Option<TimeWindow>) -> Option<Vec<&Key>> {
        match rows {
            Rows::Open if self.has_all_open => Some(self.select(|row| row.state == State::Open)),
            Rows::Created => {
                let seconds = self.covered(period?, Seconds(0))?;
                Some(self.select(|row| seconds.contains(&row.created)))
            }
            Rows::Changed { lead } => {
                let seconds = self.covered(period?, lead)?;
                Some(
                    self.select(|row| {
                        seconds.contains(&row.created) || seconds.contains(&row.changed)
                    }),
                )
            }
            Rows::Newest { least, most } => self.newest(least, most),
            Rows::Open | Rows::SameCharge | Rows::Later => None,
        }
    }

    fn select(&self, is_wanted: impl Fn(&ScannedRow) -> bool) -> Vec<&Key> {
        let rows = self.rows.iter().filter(|row| is_wanted(row));
        rows.map(|row| &row.key).collect()
    }

    fn covered(&self, period: TimeWindow, lead: Seconds) -> Option<std::ops::RangeInclusive<i64>> {
        let from = lead.before(period.from).timestamp();
        (from > self.complete_after && period.to <= self.at).then(|| from..=period.to.timestamp())
    }

    fn newest(&self, least: usize, most: usize) -> Option<Vec<&Key>> {
        let period_start = NEWEST_PERIOD.before(self.at).timestamp();
        let start = period_start.max(self.complete_after + 1);
        // Rules give the last payments some time, so those do not count as enough.
        let settled = LAST_CHANGES.before(self.at).timestamp();
        let mut keys = Vec::new();
        let mut paid = 0;
        for row in self.rows.iter().take_while(|row| row.created >= start) {
            keys.push(&row.key);
            paid += usize::from(row.state == State::Paid && row.created.max(row.changed) < settled);
            if paid == most {
                return Some(keys);
            }
        }
        let needed = if start == period_start {
            least
        } else {
            FAIR_SAMPLE
        };
        (paid >= needed).then_some(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000;
    const BACK: Seconds = Seconds(4 * 86_400);

    fn ago(seconds: i64) -> Instant {
        Instant::from_timestamp(NOW - seconds, 0).unwrap()
    }

    /// Each group is a number of rows, their age and their state.
    fn scanned(groups: &[(usize, i64, State)]) -> ScannedTable {
        let mut rows = Vec::new();
        for (count, age, state) in groups {
            rows.resize_with(rows.len() + count, || ScannedRow {
                key: Key::default(),
                created: NOW - age,
                changed: NOW - age,
                state: *state,
            });
        }
        rows.truncate(MAX_ROWS);
        ScannedTable::new(rows, ago(0), BACK)
    }

    fn count(table: &ScannedTable, rows: Rows, from: i64, to: i64) -> Option<usize> {
        let period = TimeWindow {
            from: ago(from),
            to: ago(to),
        };
        Some(table.keys(rows, Some(period))?.len())
    }

    #[test]
    fn a_period_that_the_scan_has_not_seen_whole_has_no_keys() {
        let table = scanned(&[(2, 30, State::Paid), (3, 900, State::Paid)]);
        let changed = Rows::Changed { lead: Seconds(300) };
        assert_eq!(count(&table, Rows::Created, 600, 0), Some(2));
        assert_eq!(count(&table, changed, 600, 0), Some(5));
        assert_eq!(count(&table, changed, 60, -1), None);
        assert_eq!(count(&table, changed, 4 * 86_400 - 100, 0), None);
    }

    #[test]
    fn what_the_limit_has_cut_off_has_no_keys() {
        let (last, open) = ((2, 30, State::Paid), (4, 90_000, State::Open));
        let many_old = scanned(&[last, open, (MAX_ROWS, 7_200, State::Paid)]);
        assert_eq!(count(&many_old, Rows::Open, 0, 0), Some(4));
        assert_eq!(count(&many_old, Rows::Created, 7_199, 0), Some(2));
        assert_eq!(count(&many_old, Rows::Created, 7_200, 0), None);

        let many_open = scanned(&[last, (MAX_ROWS, 7_200, State::Open)]);
        assert_eq!(count(&many_open, Rows::Open, 0, 0), None);
        assert_eq!(count(&many_open, Rows::Created, 599, 0), Some(2));
        assert_eq!(count(&many_open, Rows::Created, 700, 0), None);

        let many_new = scanned(&[(MAX_ROWS, 30, State::Paid), open]);
        assert_eq!(count(&many_new, Rows::Open, 0, 0), None);
        assert_eq!(count(&many_new, Rows::Created, 60, 0), None);
    }

    #[test]
    fn the_newest_rows_reach_back_to_enough_paid_ones() {
        let table = scanned(&[(30, 700, State::Other), (5, 900, State::Paid)]);
        let newest = |least, most| count(&table, Rows::Newest { least, most }, 0, 0);
        assert_eq!(newest(1, 1), Some(31));
        assert_eq!(newest(0, 1_000), Some(35));
        assert_eq!(newest(6, 1_000), None);
    }
}
