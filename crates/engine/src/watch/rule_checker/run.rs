//! One run of one rule: the periods that it still has to read, and what it has found.

use std::time::Duration;

use mapping::profile::{PreparedRule, RowsCheckedPerRuleRun};
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age, format_timestamp};
use reconcile::rule::{RuleCheckCoverage, RuleState, RuleViolation};
use reconcile::{FoundViolation, RuleCheck};
use store::watch::rule_queries::Answer;

/// The rows that a run reads first, before it catches up on older ones.
const NEWEST_ROWS: Seconds = Seconds(600);

/// A console pauses this many times as long as a rule's query took, within the limit below.
const PAUSE_TO_WORK_RATIO: u32 = 500;
const LONGEST_PAUSE: Seconds = Seconds(60);
const PAUSE_AFTER_FAILURE: Seconds = Seconds(20);

/// The most by which a quick query makes the next period longer.
const MAX_GROWTH: f64 = 8.0;

/// How a long time is divided into periods, so that no query reaches its timeout.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    /// The length of the next period.
    length: Seconds,
    /// The time that its query should take.
    target: Duration,
}

impl Pace {
    pub const SMALL_TABLES: Self = Self::new(Seconds(u64::MAX), Duration::MAX);
    pub const INDEXED: Self = Self::new(Seconds(1_800), Duration::from_secs(1));
    /// Without an index, a period of any length costs a scan.
    pub const SCANNED: Self = Self::new(Seconds(4 * 86_400), Duration::from_secs(10));

    const fn new(length: Seconds, target: Duration) -> Self {
        Self { length, target }
    }
}

/// The end of the unread time at which a run goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// The position moves with each period, so a later run can continue.
    OldestFirst,
    NewestFirst,
}

#[derive(Debug, Clone)]
pub(super) struct RuleRun {
    /// Identifies the rule's query and settings. It is `None` if each query reads all rows, so that nothing is remembered.
    pub version: Option<String>,
    /// The rows that this run has to read.
    pub period: TimeWindow,
    /// The time since which this run and earlier ones cover the rows.
    pub covers_since: Instant,
    pub index: Option<String>,
    pub found: Vec<FoundViolation>,
    pub failure: Option<StoreError>,
    /// The number of older periods that were read.
    pub steps: usize,
    /// The server's time for the newest rows and the remembered periods.
    pub took: Duration,
    unread: Option<TimeWindow>,
    pace: Pace,
}

impl RuleRun {
    pub fn new(period: TimeWindow, covers_since: Instant, pace: Pace) -> Self {
        Self {
            version: None,
            period,
            covers_since,
            index: None,
            found: Vec::new(),
            failure: None,
            steps: 0,
            took: Duration::ZERO,
            unread: None,
            pace,
        }
    }

    /// Returns the period of the newest rows. What lies before it is left to [`Self::next_period`].
    pub fn begin(&mut self, file: &PreparedRule) -> TimeWindow {
        let TimeWindow { from, to } = self.period;
        if file.coverage == RowsCheckedPerRuleRun::AllRows {
            self.covers_since = Instant::UNIX_EPOCH;
            return self.period;
        }
        if age(from, to) <= self.pace.length {
            return self.period;
        }
        let split = NEWEST_ROWS.before(to);
        self.unread = Some(TimeWindow { from, to: split });
        TimeWindow { from: split, to }
    }

    pub fn next_period(&self, direction: Direction) -> Option<TimeWindow> {
        if self.failure.is_some() {
            return None;
        }
        let unread = self.unread?;
        // All rows are read from the present backwards, because nobody knows when the first one was written.
        if direction == Direction::OldestFirst && unread.from > Instant::UNIX_EPOCH {
            let to = self.pace.length.after(unread.from).min(unread.to);
            return Some(TimeWindow { to, ..unread });
        }
        // The periods grow with what has been read, so that the run ends however slow the table is.
        let least = Seconds(age(unread.to, self.period.to).0 / 20);
        let from = self.pace.length.max(least).before(unread.to);
        Some(TimeWindow {
            from: from.max(unread.from),
            ..unread
        })
    }

    pub fn add_answer(&mut self, check: &RuleCheck, answer: Answer<RuleViolation>) {
        match answer.rows {
            Ok(violations) => {
                let found = |violation| FoundViolation {
                    check: check.clone(),
                    violation,
                };
                self.found.extend(violations.into_iter().map(found));
                FoundViolation::keep_first_of_each(&mut self.found);
            }
            Err(error) => self.failure = Some(error),
        }
    }

    /// Adds the answer for a period that [`Self::next_period`] has returned.
    pub fn add_older_rows(&mut self, check: &RuleCheck, answer: Answer<RuleViolation>) {
        let growth = self.pace.target.div_duration_f64(answer.took);
        self.add_answer(check, answer);
        let (Some(unread), None) = (self.unread, &self.failure) else {
            return;
        };
        let length = Duration::from_secs(self.pace.length.0).mul_f64(growth.clamp(1.0, MAX_GROWTH));
        self.pace.length = Seconds(length.as_secs());
        self.steps += 1;
        self.unread = if check.period == unread {
            None
        } else if check.period.from == unread.from {
            let from = check.period.to;
            Some(TimeWindow { from, ..unread })
        } else {
            let to = check.period.from;
            Some(TimeWindow { to, ..unread })
        };
    }

    pub fn is_catching_up(&self) -> bool {
        self.unread.is_some() && self.failure.is_none()
    }

    /// Returns the time from which the next run has to read.
    pub fn position(&self) -> Instant {
        if self.failure.is_some() {
            return self.period.from;
        }
        self.unread.map_or(self.period.to, |unread| unread.from)
    }

    /// Whether a console runs the rule again, now that rows up to `end` can be read.
    pub fn is_due(&self, cadence: Seconds, end: Instant) -> bool {
        let rest = Seconds(self.took.saturating_mul(PAUSE_TO_WORK_RATIO).as_secs());
        let pause = match self.failure {
            Some(_) => PAUSE_AFTER_FAILURE,
            None => cadence.max(rest.min(LONGEST_PAUSE)),
        };
        // The database's clock may have been set back.
        end < self.period.to || pause.after(self.period.to) <= end
    }

    pub fn state(&self) -> RuleState {
        let checked_at = self.period.to;
        if !self.found.is_empty() {
            let violations = self.found.iter().map(|found| found.violation.clone());
            let mut breaches: Vec<RuleViolation> = violations.collect();
            breaches.sort_by_key(|violation| std::cmp::Reverse(violation.at));
            let times = (self.found.iter())
                .map(|found| found.violation.at.unwrap_or(found.check.period.to));
            return RuleState::Violated {
                checked_at,
                breaches,
                since: times.min().unwrap_or(checked_at),
            };
        }
        if let Some(why) = self.why_not_known() {
            return RuleState::NotKnown { why };
        }
        let reach = match &self.index {
            Some(index) => RuleCheckCoverage::Index(index.clone()),
            None if self.covers_since <= Instant::UNIX_EPOCH => RuleCheckCoverage::All(checked_at),
            None => RuleCheckCoverage::Since(self.covers_since),
        };
        RuleState::Holds { checked_at, reach }
    }

    pub fn why_not_known(&self) -> Option<String> {
        if let Some(error) = &self.failure {
            return Some(error.to_string());
        }
        let unread = self.unread?;
        Some(if unread.from > Instant::UNIX_EPOCH {
            format!(
                "the rows that changed since {} are not all checked yet. The next run continues",
                format_timestamp(unread.from)
            )
        } else {
            format!(
                "the rows from before {} are not checked yet. If this stays, run: unstuck check --audit",
                format_timestamp(unread.to)
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400;

    fn ago(seconds: u64) -> Instant {
        Seconds(seconds).before(Instant::from_timestamp(1_800_000_000, 0).unwrap())
    }

    fn catching_up_from(from: Instant) -> RuleRun {
        let period = TimeWindow { from, to: ago(0) };
        RuleRun {
            unread: Some(TimeWindow { from, to: ago(600) }),
            ..RuleRun::new(period, from, Pace::INDEXED)
        }
    }

    /// Reads the next period, whose query takes this long.
    fn step(run: &mut RuleRun, direction: Direction, took: Duration) -> Option<TimeWindow> {
        let period = run.next_period(direction)?;
        let rule = "I1".to_owned();
        let rows = Ok(Vec::new());
        run.add_older_rows(&RuleCheck { rule, period }, Answer { rows, took });
        Some(period)
    }

    #[test]
    fn the_periods_leave_no_gap_however_slow_the_table_is() {
        for from in [ago(3 * DAY), Instant::UNIX_EPOCH] {
            for direction in [Direction::OldestFirst, Direction::NewestFirst] {
                for took in [Duration::ZERO, Duration::from_secs(9)] {
                    let mut run = catching_up_from(from);
                    let mut periods: Vec<TimeWindow> =
                        std::iter::from_fn(|| step(&mut run, direction, took)).collect();
                    periods.sort_by_key(|period| period.from);
                    let end = periods.iter().fold(from, |end, period| {
                        assert_eq!(period.from, end);
                        period.to
                    });
                    assert_eq!((end, run.position()), (ago(600), ago(0)));
                    assert!(periods.len() < 300, "{}", periods.len());
                    std::assert_matches!(run.state(), RuleState::Holds { .. });
                }
            }
        }
    }

    #[test]
    fn an_unfinished_run_is_not_known_and_its_position_skips_no_row() {
        for (direction, position) in [
            (Direction::OldestFirst, ago(DAY - 1_800)),
            (Direction::NewestFirst, ago(DAY)),
        ] {
            let mut run = catching_up_from(ago(DAY));
            step(&mut run, direction, Duration::ZERO);
            assert_eq!(run.position(), position);
            std::assert_matches!(run.state(), RuleState::NotKnown { .. });
        }
    }
}
