//! The periods whose charges have been compared, and the reasons to list one again.
//!
//! A period remembers a checksum of its paid rows. The database can therefore say that nothing has changed, without a
//! request to the provider.

use serde::{Deserialize, Serialize};

use crate::tracked::ChargeId;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};

/// The number of charges that a provider's page typically has.
pub(super) const CHARGES_PER_PAGE: usize = 100;

/// A period holds about this many paid rows, so that listing it again takes a few requests.
const ROWS_PER_PERIOD: usize = 500;

/// Each period is listed again at these ages, because some providers show a charge long after its time.
const LATER_LISTINGS: [Seconds; 2] = [Seconds(3_600), Seconds(86_400)];

/// The age and the number up to which periods from before the window are watched for changed rows.
const PERIOD_RETENTION: Seconds = Seconds(30 * 86_400);
const MAX_PERIODS_BEFORE_WINDOW: usize = 1_000;

/// The number of paid rows whose checksum one query reads.
const ROWS_PER_VERIFICATION: u64 = 50_000;

/// An old period that has lost more rows than this, like all before it, is being archived.
const MAX_ROWS_LOST_WITHOUT_ARCHIVING: u64 = 2;

const MAX_LATE_CHARGES: usize = 10_000;

/// The number of paid rows in a period, and the sum of their hashes. The checksums of adjacent periods add up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaidRowChecksum {
    pub count: u64,
    pub sum: i64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Standing {
    #[default]
    Current,
    /// The period is to be listed again, and its comparison counts meanwhile.
    Due,
    /// Its paid rows have changed, so its comparison no longer counts.
    Stale,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Period {
    pub window: TimeWindow,
    pub charges: usize,
    /// One checksum for each database.
    pub rows: Vec<PaidRowChecksum>,
    pub listed_at: Instant,
    /// How many of [`LATER_LISTINGS`] it has had.
    pub later_listings: usize,
    pub standing: Standing,
}

impl Period {
    pub fn new(
        window: TimeWindow,
        charges: usize,
        rows: Vec<PaidRowChecksum>,
        now: Instant,
    ) -> Self {
        let passed = LATER_LISTINGS.iter();
        Self {
            window,
            charges,
            rows,
            listed_at: now,
            later_listings: passed.filter(|age| age.after(window.to) <= now).count(),
            standing: Standing::Current,
        }
    }

    fn paid_rows(&self) -> u64 {
        self.rows.iter().map(|rows| rows.count).sum()
    }

    /// Joins the following period to this one, unless that would delay a later listing or make it costly.
    fn absorb(&mut self, next: &Self) -> bool {
        let length = age(self.window.from, next.window.to);
        let longest = LATER_LISTINGS.get(self.later_listings);
        let fits = self.window.to == next.window.from
            && (self.standing, next.standing) == (Standing::Current, Standing::Current)
            && (self.later_listings, self.rows.len()) == (next.later_listings, next.rows.len())
            && self.charges + next.charges <= ROWS_PER_PERIOD
            && longest.is_none_or(|longest| length.0 <= longest.0 / 2);
        if fits {
            self.window.to = next.window.to;
            self.charges += next.charges;
            self.listed_at = self.listed_at.min(next.listed_at);
            for (own, other) in self.rows.iter_mut().zip(&next.rows) {
                own.count += other.count;
                own.sum = own.sum.wrapping_add(other.sum);
            }
        }
        fits
    }
}

/// A charge that was made long after its row, so that listing the row's period does not show it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct LateCharge {
    pub made_at: Instant,
    pub row_at: Instant,
    pub id: ChargeId,
}

/// The compared periods. They do not overlap, and the oldest comes first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Periods {
    all: Vec<Period>,
    late: std::collections::BTreeSet<LateCharge>,
    /// The time before which the verification of older periods continues.
    verified_back_to: Option<Instant>,
}

impl Periods {
    pub fn containing(&self, at: Instant) -> Option<&Period> {
        let found = self
            .all
            .get(self.all.partition_point(|period| period.window.to <= at));
        found.filter(|period| period.window.from <= at)
    }

    /// Whether a checksum would show that a paid row of this time was lost. The first period's loss may count as archiving.
    pub fn would_notice_lost_row(&self, at: Instant) -> bool {
        let is_after_first = self
            .all
            .first()
            .is_some_and(|period| period.window.to <= at);
        is_after_first && self.containing(at).is_some()
    }

    fn overlapping(&self, window: TimeWindow) -> impl Iterator<Item = &Period> {
        let first = self
            .all
            .partition_point(|period| period.window.to <= window.from);
        let rest = self.all.iter().skip(first);
        rest.take_while(move |period| period.window.from < window.to)
    }

    /// Returns the number of charges in the periods that overlap the `length` before the newest one ends.
    pub fn recent_charges(&self, length: Seconds) -> usize {
        let Some(newest) = self.all.last() else {
            return 0;
        };
        let to = newest.window.to;
        let from = length.before(to);
        let recent = self.overlapping(TimeWindow { from, to });
        recent.map(|period| period.charges).sum()
    }

    /// Returns the parts of `window` that no period of at most this standing covers, oldest first.
    pub fn gaps(&self, window: TimeWindow, worst: Standing) -> Vec<TimeWindow> {
        let mut gaps = Vec::new();
        let mut from = window.from;
        for period in self
            .overlapping(window)
            .filter(|period| period.standing <= worst)
        {
            let to = period.window.from;
            gaps.extend((from < to).then_some(TimeWindow { from, to }));
            from = period.window.to;
        }
        gaps.extend((from < window.to).then_some(TimeWindow { from, ..window }));
        gaps
    }

    pub fn with_standing(&self, standing: Standing) -> impl Iterator<Item = TimeWindow> {
        let all = self
            .all
            .iter()
            .filter(move |period| period.standing == standing);
        all.map(|period| period.window)
    }

    pub fn mark_due(&mut self, is_due: impl Fn(&Period) -> bool) {
        for period in self.all.iter_mut().filter(|period| is_due(period)) {
            period.standing = period.standing.max(Standing::Due);
        }
    }

    pub fn mark_later_listings_due(&mut self, now: Instant) {
        self.mark_due(|period| {
            let next = LATER_LISTINGS.get(period.later_listings);
            next.is_some_and(|age| age.after(period.window.to) <= now)
        });
    }

    /// Divides the parts of `window` that need a new checksum into periods, oldest first. `paid` has the sorted times
    /// of the paid rows.
    pub fn divide(&self, window: TimeWindow, paid: &[Instant]) -> Vec<TimeWindow> {
        let mut pieces = Vec::new();
        for mut rest in self.gaps(window, Standing::Current) {
            let inside = paid.iter().skip_while(|at| **at < rest.from).copied();
            let cuts: Vec<Instant> = inside.step_by(ROWS_PER_PERIOD).skip(1).collect();
            for cut in cuts {
                if rest.from < cut && cut < rest.to {
                    pieces.push(TimeWindow { to: cut, ..rest });
                    rest.from = cut;
                }
            }
            pieces.push(rest);
        }
        pieces
    }

    /// Adds a period from [`Self::divide`]. What it leaves of a due or stale period keeps its standing.
    pub fn add(&mut self, added: Period) {
        let first = self
            .all
            .partition_point(|period| period.window.to <= added.window.from);
        let end = self
            .all
            .partition_point(|period| period.window.from < added.window.to);
        let replaced = self.all.get(first..end).unwrap_or_default();
        let rest = |period: &Period, from, to| {
            (from < to).then(|| Period {
                window: TimeWindow { from, to },
                charges: period.charges.saturating_sub(added.charges),
                rows: Vec::new(),
                ..period.clone()
            })
        };
        let before = (replaced.first())
            .and_then(|period| rest(period, period.window.from, added.window.from));
        let after =
            (replaced.last()).and_then(|period| rest(period, added.window.to, period.window.to));
        let new = before.into_iter().chain([added]).chain(after);
        self.all.splice(first..end.max(first), new);
    }

    pub fn note_late_charge(&mut self, charge: LateCharge) {
        self.late.insert(charge);
        if self.late.len() > MAX_LATE_CHARGES {
            self.late.pop_first();
        }
    }

    pub fn late_charges_of(&self, rows: TimeWindow) -> impl Iterator<Item = &LateCharge> {
        let all = self.late.iter();
        all.filter(move |late| (rows.from..rows.to).contains(&late.row_at))
    }

    /// Returns adjacent periods that end at or before `end`, oldest first, as many as one query should verify.
    fn run_ending_at(&self, end: Instant) -> Vec<TimeWindow> {
        let mut run: Vec<TimeWindow> = Vec::new();
        let mut rows = 0;
        for period in self
            .all
            .iter()
            .rev()
            .skip_while(|period| period.window.to > end)
        {
            let is_adjacent = run.last().is_none_or(|next| next.from == period.window.to);
            if !is_adjacent || rows >= ROWS_PER_VERIFICATION {
                break;
            }
            rows += period.paid_rows();
            run.push(period.window);
        }
        run.reverse();
        run
    }

    /// Returns the periods to verify now: the newest ones, where a restore strikes, and the next of the older ones.
    pub fn next_verifications(&mut self) -> Vec<Vec<TimeWindow>> {
        let newest = self.run_ending_at(Instant::MAX_UTC);
        let Some(start) = newest.first().map(|window| window.from) else {
            return Vec::new();
        };
        let mut older = self.run_ending_at(self.verified_back_to.map_or(start, |at| at.min(start)));
        if older.is_empty() {
            older = self.run_ending_at(start);
        }
        self.verified_back_to = older.first().map(|window| window.from);
        let runs = [older, newest].into_iter();
        runs.filter(|run| !run.is_empty()).collect()
    }

    /// Returns the periods from the one that holds `at` on, as many as one query should verify.
    pub fn run_starting_at(&self, at: Instant) -> Vec<TimeWindow> {
        let mut rows = 0;
        let all = self.overlapping(TimeWindow {
            from: at,
            to: Instant::MAX_UTC,
        });
        let fitting = all.take_while(|period| {
            rows += period.paid_rows();
            rows <= ROWS_PER_VERIFICATION
        });
        fitting.map(|period| period.window).collect()
    }

    /// Whether a period has more paid rows in a database than when it was compared.
    pub fn has_gained_rows(
        &self,
        database: usize,
        window: TimeWindow,
        found: PaidRowChecksum,
    ) -> bool {
        let known = self
            .containing(window.from)
            .and_then(|period| period.rows.get(database));
        known.is_some_and(|known| found.count > known.count)
    }

    /// Compares the checksums of one database with those of a run of periods. Returns the periods that have become stale.
    pub fn verify(
        &mut self,
        database: usize,
        run: &[TimeWindow],
        found: &[PaidRowChecksum],
        archive: Archive,
    ) -> Vec<TimeWindow> {
        let mut stale = Vec::new();
        let mut is_frontier = true;
        for (window, found) in run.iter().zip(found) {
            let place = self
                .all
                .binary_search_by_key(&window.from, |period| period.window.from);
            let Some((place, period)) = place.ok().and_then(|at| Some((at, self.all.get_mut(at)?)))
            else {
                continue;
            };
            let known = period.rows.get(database).copied();
            let lost = known.map_or(0, |known| known.count.saturating_sub(found.count));
            let is_archived = is_frontier && archive.explains(*window, lost);
            is_frontier &= is_archived || found.count == 0;
            if is_archived {
                self.all.remove(place);
            } else if known != Some(*found) && period.standing != Standing::Stale {
                period.standing = Standing::Stale;
                stale.push(*window);
            }
        }
        stale
    }

    /// Forgets the periods that end after `end`, as they do when the clock was set back.
    pub fn forget_after(&mut self, end: Instant) {
        self.all.retain(|period| period.window.to <= end);
    }

    /// Joins small periods and forgets old ones, so that the state does not grow with time.
    pub fn compact(&mut self, wanted: TimeWindow) {
        self.all.dedup_by(|next, earlier| earlier.absorb(next));
        let ending_before = |at| self.all.partition_point(|period| period.window.to <= at);
        let too_many = ending_before(wanted.from).saturating_sub(MAX_PERIODS_BEFORE_WINDOW);
        let too_old = ending_before(PERIOD_RETENTION.before(wanted.to).min(wanted.from));
        self.all.drain(..too_many.max(too_old));
        let oldest = self
            .all
            .first()
            .map_or(wanted.from, |period| period.window.from.min(wanted.from));
        self.late.retain(|late| late.row_at >= oldest);
    }
}

/// What tells a job that removes old rows from a restore that has lost some.
#[derive(Debug, Clone, Copy)]
pub(super) struct Archive {
    /// The start of the window, within which no row counts as archived.
    pub window_from: Instant,
    pub oldest_paid: Option<Instant>,
}

impl Archive {
    fn explains(self, period: TimeWindow, lost: u64) -> bool {
        let precedes_paid_rows = self.oldest_paid.is_none_or(|oldest| period.from < oldest);
        period.from < self.window_from
            && lost > 0
            && (precedes_paid_rows || lost > MAX_ROWS_LOST_WITHOUT_ARCHIVING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400;

    fn at(second: i64) -> Instant {
        Instant::from_timestamp(second, 0).unwrap()
    }

    fn window(from: i64, to: i64) -> TimeWindow {
        TimeWindow {
            from: at(from),
            to: at(to),
        }
    }

    fn sum(count: u64, sum: i64) -> PaidRowChecksum {
        PaidRowChecksum { count, sum }
    }

    /// One period for each of the first days, with 400 paid rows.
    fn days(count: i64) -> Periods {
        let mut periods = Periods::default();
        for day in 0..count {
            let day = window(day * DAY, (day + 1) * DAY);
            periods.add(Period::new(day, 400, vec![sum(400, 7)], at(count * DAY)));
        }
        periods
    }

    #[test]
    fn lost_rows_make_a_period_stale_unless_the_oldest_are_being_archived() {
        let mut periods = days(10);
        let run = periods.next_verifications().remove(0);
        let mut found = vec![sum(400, 7); 10];
        (found[0], found[1], found[4], found[8]) =
            (sum(3, 1), sum(250, 1), sum(399, 1), sum(400, 8));
        let archive = Archive {
            window_from: at(7 * DAY),
            oldest_paid: Some(at(5)),
        };
        assert_eq!(periods.verify(0, &run, &found, archive), [run[4], run[8]]);
        assert!(periods.containing(at(DAY)).is_none());
    }

    #[test]
    fn a_stale_period_stays_stale_until_all_of_it_is_listed() {
        let mut periods = days(3);
        periods.all[1].standing = Standing::Stale;
        let pieces = periods.divide(window(DAY + 500, 3 * DAY), &[]);
        assert_eq!(pieces, [window(DAY + 500, 2 * DAY)]);
        periods.add(Period::new(pieces[0], 9, vec![sum(9, 9)], at(3 * DAY)));
        assert_eq!(
            periods.gaps(window(0, 3 * DAY), Standing::Due),
            [window(DAY, DAY + 500)]
        );
    }

    #[test]
    fn older_periods_are_verified_in_turn() {
        let mut periods = days(300);
        let mut starts = || -> Vec<i64> {
            let runs = periods.next_verifications();
            runs.iter()
                .map(|run| run[0].from.timestamp() / DAY)
                .collect()
        };
        assert_eq!(
            [starts(), starts(), starts()],
            [[50, 175], [0, 175], [50, 175]]
        );
    }

    #[test]
    fn joined_periods_have_the_checksum_of_their_rows() {
        let mut periods = Periods::default();
        for hour in 0..3 {
            let hour = window(hour * 3_600, (hour + 1) * 3_600);
            periods.add(Period::new(hour, 5, vec![sum(4, -3)], at(2 * DAY)));
        }
        periods.compact(window(0, 2 * DAY));
        assert_eq!(periods.all.len(), 1);
        assert_eq!(periods.all[0].rows, [sum(12, -9)]);
    }
}
