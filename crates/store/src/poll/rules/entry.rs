//! The state of one rule: the rows that were checked, and the violations found.

use std::collections::HashSet;
use std::hash::Hash;
use std::time::Duration;

use chrono::DateTime;

use payments::rule::{MAX_VIOLATIONS_PER_RULE, RuleCheckCoverage, RuleState, RuleViolation};
use payments::time::{Instant, Seconds, age};

/// The earliest time that rules are checked back to. No row of a payment is older, and PostgreSQL knows no earlier time
/// that we could name.
const EARLIEST_ROW_TIME: Instant = DateTime::UNIX_EPOCH;

/// The server time that one rule check of older rows should take. The time range of each check is sized to match.
const TARGET_RULE_CHECK_DURATION: Duration = Duration::from_millis(30);

/// The shortest time range that one check of older rows covers. The first check has this length.
const MIN_RULE_CHECK_TIME_RANGE: Seconds = Seconds(60);

/// If the check of a time window longer than this fails, it is not retried, and a new pass over all rows covers it.
const MAX_RETRIED_CHECK_TIME_RANGE: Seconds = Seconds(120);

/// The time range of a rule check on older rows grows beyond this length only after finding no rows for a long range.
/// The next check then reads all remaining rows.
const MAX_RULE_CHECK_TIME_RANGE: Seconds = Seconds(365 * 86_400);

/// The delay before a rule is checked again on a time range that had a violation, or whose check failed.
const RULE_RECHECK_DELAY: Seconds = Seconds(30);

/// A time range that selects the rows changed after `since` and up to `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowChangeTimeRange {
    pub(crate) since: Instant,
    pub(crate) until: Instant,
}

impl RowChangeTimeRange {
    fn contains(self, other: Self) -> bool {
        self.since <= other.since && other.until <= self.until
    }
}

/// A time range of older rows to check, and the reason for checking it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OlderRowsCheckRange {
    /// The next time range that this pass over all rows has not read.
    Further(RowChangeTimeRange),
    /// A time range that had a rule violation and is checked again.
    Again(RowChangeTimeRange),
}

impl OlderRowsCheckRange {
    pub(crate) fn time_range(self) -> RowChangeTimeRange {
        let (Self::Further(stretch) | Self::Again(stretch)) = self;
        stretch
    }
}

/// A rule violation, with the time range in which it was last found.
#[derive(Debug, Clone)]
struct ObservedRuleViolation {
    breach: RuleViolation,
    stretch: RowChangeTimeRange,
    at: Instant,
}

/// Identifies a violation across checks. A detail such as "for 12 s" changes with every check.
fn violation_identity(breach: &RuleViolation) -> impl Eq + Hash {
    let ids = (
        &breach.scope,
        &breach.key,
        &breach.order,
        &breach.payment,
        &breach.reference,
    );
    // A team's own rule may return no id at all. Only the detail tells its rows apart.
    let has_id = ids != (&None, &None, &None, &None, &None);
    (ids, (!has_id).then_some(&breach.detail))
}

#[derive(Default)]
pub(crate) struct RuleCheckState {
    /// The time at which the rule was last checked on the newest rows, successfully or not, and the pause that the cost
    /// of that check requires.
    pub(super) tried: Option<(Instant, Seconds)>,
    /// The unique index that makes a violation of the rule impossible.
    pub(super) index: Option<String>,
    /// The time up to which the polls have checked the rule.
    pub(super) read_to: Option<Instant>,
    /// The time back to which this pass over all rows has read. A new pass begins at the time that the polls have
    /// reached.
    back_to: Option<Instant>,
    /// When the last pass over all rows ended.
    passed_at: Option<Instant>,
    /// The length of the time range that the rule's next check of older rows covers.
    length: Option<Seconds>,
    /// The number of time ranges of older rows that have been checked for this rule.
    turns: u64,
    seen: Vec<ObservedRuleViolation>,
    since: Option<Instant>,
    window_failed: Option<String>,
    /// After a check of older rows has failed, the time at which to try again and the reason for the failure.
    slice_failed: Option<(Instant, String)>,
}

impl RuleCheckState {
    pub(super) fn restart_checks(&mut self) {
        *self = Self {
            seen: std::mem::take(&mut self.seen),
            since: self.since,
            ..Self::default()
        };
    }

    /// Whether all rows have been checked once, and no failed check of older rows leaves the result in doubt.
    pub(super) fn has_checked_all_rows(&self) -> bool {
        self.passed_at.is_some() && self.slice_failed.is_none()
    }

    /// Returns the rule's position in the queue for checks of older rows. A rule that has passed on all rows waits for
    /// those that have not.
    pub(super) fn queue_position(&self) -> (bool, u64) {
        (
            self.passed_at.is_some() && self.seen.is_empty() && self.slice_failed.is_none(),
            self.turns,
        )
    }

    /// Records the result of a poll's rule check on the newest rows. A time window that failed is read again with the
    /// next one, so that no rows are skipped.
    pub(super) fn record_newest_rows_result(
        &mut self,
        stretch: RowChangeTimeRange,
        found: Result<Vec<RuleViolation>, String>,
        now: Instant,
    ) {
        match found {
            Ok(found) => {
                self.window_failed = None;
                if self.read_to.is_none() {
                    self.back_to = Some(stretch.since);
                }
                self.read_to = Some(stretch.until);
                self.update_violations_in_range(stretch, &found, now);
            }
            Err(why) => {
                // A failed window grows with each retry, so a long one is left to slices, which
                // have a longer timeout and a budget.
                if age(stretch.since, stretch.until) > MAX_RETRIED_CHECK_TIME_RANGE {
                    self.restart_checks();
                }
                self.window_failed = Some(why);
            }
        }
    }

    /// Records the result of a query that checks all rows at once. It replaces every earlier result.
    pub(super) fn record_full_check_result(
        &mut self,
        until: Instant,
        found: Result<Vec<RuleViolation>, String>,
        now: Instant,
    ) {
        if found.is_ok() {
            self.seen.clear();
            self.passed_at = Some(now);
        }
        let since = EARLIEST_ROW_TIME;
        self.record_newest_rows_result(RowChangeTimeRange { since, until }, found, now);
    }

    /// Returns the next time range of older rows to check: one that this pass over all rows has not read or, every
    /// fourth time, one that had a violation.
    pub(super) fn next_older_rows_range(
        &self,
        every: Duration,
        now: Instant,
    ) -> Option<OlderRowsCheckRange> {
        let read_to = self.read_to.filter(|_| self.index.is_none())?;
        if self.slice_failed.as_ref().is_some_and(|(at, _)| now < *at) {
            return None;
        }
        let again = self
            .seen
            .iter()
            .min_by_key(|seen| seen.at)
            .filter(|seen| RULE_RECHECK_DELAY.after(seen.at) <= now);
        let again = again.map(|seen| OlderRowsCheckRange::Again(seen.stretch));
        let rests = self.back_to.is_none()
            && self
                .passed_at
                .is_some_and(|at| now < Seconds(every.as_secs()).after(at));
        let further = (!rests).then(|| {
            let until = self.back_to.unwrap_or(read_to);
            // At least a hundredth of what was read, so that a pass ends however slow the table is.
            let length = self
                .length
                .unwrap_or(MIN_RULE_CHECK_TIME_RANGE)
                .max(Seconds(age(until, read_to).0 / 100));
            let since = if length > MAX_RULE_CHECK_TIME_RANGE {
                EARLIEST_ROW_TIME
            } else {
                length.before(until).max(EARLIEST_ROW_TIME)
            };
            OlderRowsCheckRange::Further(RowChangeTimeRange { since, until })
        });
        if self.turns % 4 == 1 {
            again.or(further)
        } else {
            further.or(again)
        }
    }

    /// Records the result of a rule check on older rows, and makes the next time range as long as the server's time
    /// allows.
    pub(crate) fn record_older_rows_result(
        &mut self,
        slice: OlderRowsCheckRange,
        found: Result<Vec<RuleViolation>, String>,
        now: Instant,
        took: Duration,
    ) {
        self.turns = self.turns.saturating_add(1);
        let stretch = slice.time_range();
        let length = Duration::from_secs(age(stretch.since, stretch.until).0);
        let found = match found {
            Ok(found) => found,
            Err(why) => {
                self.length = Some(Seconds(length.as_secs() / 8).max(MIN_RULE_CHECK_TIME_RANGE));
                // A rule that keeps timing out must leave time for the other rules.
                let again = self
                    .slice_failed
                    .as_ref()
                    .map_or(0, |_| took.saturating_mul(500).as_secs());
                self.slice_failed = Some((RULE_RECHECK_DELAY.max(Seconds(again)).after(now), why));
                return;
            }
        };
        self.slice_failed = None;
        self.update_violations_in_range(stretch, &found, now);
        if slice == OlderRowsCheckRange::Again(stretch) {
            return;
        }
        if stretch.since <= EARLIEST_ROW_TIME {
            (self.back_to, self.passed_at, self.length) = (None, Some(now), None);
        } else {
            let longer = (TARGET_RULE_CHECK_DURATION.as_secs_f64()
                / took.as_secs_f64().max(0.000_1))
            .clamp(0.25, 4.0);
            self.back_to = Some(stretch.since);
            self.length =
                Some(Seconds(length.mul_f64(longer).as_secs()).max(MIN_RULE_CHECK_TIME_RANGE));
        }
    }

    /// Records the result for a time range. Earlier violations in that range that no longer appear
    /// count as repaired, unless the result reached the row limit.
    fn update_violations_in_range(
        &mut self,
        stretch: RowChangeTimeRange,
        found: &[RuleViolation],
        now: Instant,
    ) {
        if found.len() < MAX_VIOLATIONS_PER_RULE {
            self.seen.retain(|seen| !stretch.contains(seen.stretch));
        }
        self.merge_violations(stretch, found, now);
        let excess = self.seen.len().saturating_sub(MAX_VIOLATIONS_PER_RULE);
        self.seen.drain(..excess);
        let earliest = self.seen.iter().filter_map(|seen| seen.breach.at).min();
        let known = self.since.unwrap_or(now);
        self.since =
            (!self.seen.is_empty()).then(|| earliest.map_or(known, |earliest| earliest.min(known)));
    }

    /// Adds the violations. Each replaces any earlier one with the same identity.
    fn merge_violations(
        &mut self,
        stretch: RowChangeTimeRange,
        found: &[RuleViolation],
        at: Instant,
    ) {
        if found.is_empty() {
            return;
        }
        self.seen
            .extend(found.iter().cloned().map(|breach| ObservedRuleViolation {
                breach,
                stretch,
                at,
            }));
        let mut is_latest: Vec<bool> = {
            let mut identities = HashSet::new();
            let newest_first = self.seen.iter().rev();
            newest_first
                .map(|seen| identities.insert(violation_identity(&seen.breach)))
                .collect()
        };
        self.seen.retain(|_| is_latest.pop() == Some(true));
    }

    pub(super) fn state(&self) -> RuleState {
        if let (Some(since), Some(checked_at)) = (self.since, self.read_to.or(self.since)) {
            let breaches = self
                .seen
                .iter()
                .rev()
                .map(|seen| seen.breach.clone())
                .collect();
            return RuleState::Violated {
                checked_at,
                breaches,
                since,
            };
        }
        let failed = self
            .window_failed
            .as_ref()
            .or(self.slice_failed.as_ref().map(|(_, why)| why));
        match (failed, self.read_to) {
            (Some(why), _) => RuleState::NotKnown { why: why.clone() },
            (None, None) => RuleState::NotKnown {
                why: "not checked yet".to_owned(),
            },
            (None, Some(checked_at)) => {
                let reach = match (&self.index, self.passed_at) {
                    (Some(index), _) => RuleCheckCoverage::Index(index.clone()),
                    (None, Some(at)) => RuleCheckCoverage::All(at),
                    (None, None) => RuleCheckCoverage::Since(self.back_to.unwrap_or(checked_at)),
                };
                RuleState::Holds { checked_at, reach }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::ids::OrderId;

    const EVERY: Duration = Duration::from_mins(10);
    const QUICK: Duration = Duration::from_millis(1);

    fn at(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    fn stretch(since: i64, until: i64) -> RowChangeTimeRange {
        RowChangeTimeRange {
            since: at(since),
            until: at(until),
        }
    }

    fn breach(order: &str) -> RuleViolation {
        RuleViolation {
            scope: None,
            key: None,
            order: Some(OrderId::new(order)),
            payment: None,
            reference: None,
            money: None,
            at: None,
            detail: format!("seen {order}"),
        }
    }

    fn orders(entry: &RuleCheckState) -> Vec<String> {
        let RuleState::Violated { breaches, .. } = entry.state() else {
            return Vec::new();
        };
        breaches
            .iter()
            .filter_map(|breach| breach.order.as_ref())
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn a_breach_stays_until_its_own_time_is_asked_about_again() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(stretch(0, 10), Ok(vec![breach("a")]), at(10));
        entry.record_newest_rows_result(stretch(10, 20), Ok(vec![breach("b")]), at(20));
        assert_eq!(orders(&entry), ["b", "a"]);
        assert!(matches!(
            entry.next_older_rows_range(EVERY, at(39)),
            Some(OlderRowsCheckRange::Further(_))
        ));
        entry.turns = 1;
        let again = entry.next_older_rows_range(EVERY, at(40)).unwrap();
        assert_eq!(again, OlderRowsCheckRange::Again(stretch(0, 10)));
        entry.record_older_rows_result(again, Ok(Vec::new()), at(40), QUICK);
        assert_eq!(orders(&entry), ["b"]);
        assert_eq!(
            entry.back_to,
            Some(at(0)),
            "asking again is no progress of the pass"
        );
    }

    #[test]
    fn one_breach_seen_twice_is_one_breach_and_keeps_its_start() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(stretch(0, 1), Ok(vec![breach("a")]), at(1));
        entry.record_newest_rows_result(
            stretch(1, 11),
            Ok(vec![RuleViolation {
                detail: "longer".to_owned(),
                ..breach("a")
            }]),
            at(11),
        );
        let RuleState::Violated {
            breaches, since, ..
        } = entry.state()
        else {
            panic!("not violated")
        };
        assert_eq!((breaches.len(), since), (1, at(1)));
    }

    #[test]
    fn a_rule_says_how_far_back_it_has_passed() {
        let mut entry = RuleCheckState::default();
        assert!(matches!(entry.state(), RuleState::NotKnown { .. }));
        entry.record_newest_rows_result(stretch(0, 60), Ok(Vec::new()), at(60));
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: RuleCheckCoverage::Since(at(0))
            }
        );
        let slice = entry.next_older_rows_range(EVERY, at(61)).unwrap();
        assert_eq!(slice, OlderRowsCheckRange::Further(stretch(-60, 0)));
        entry.record_older_rows_result(
            slice,
            Err("the server stopped it".to_owned()),
            at(61),
            QUICK,
        );
        assert_eq!(
            entry.state(),
            RuleState::NotKnown {
                why: "the server stopped it".to_owned()
            }
        );
        assert_eq!(
            entry.next_older_rows_range(EVERY, at(90)),
            None,
            "not at once again"
        );
        entry.record_older_rows_result(slice, Ok(Vec::new()), at(62), QUICK);
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: RuleCheckCoverage::Since(at(-60))
            }
        );
        assert_eq!(
            entry.next_older_rows_range(EVERY, at(62)),
            Some(OlderRowsCheckRange::Further(stretch(-300, -60))),
            "a quick one grows"
        );
        while let Some(slice) = entry.next_older_rows_range(EVERY, at(63)) {
            entry.record_older_rows_result(slice, Ok(Vec::new()), at(63), QUICK);
        }
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: RuleCheckCoverage::All(at(63))
            }
        );
        entry.index = Some("uq".to_owned());
        assert_eq!(
            entry.next_older_rows_range(EVERY, at(9_999)),
            None,
            "an index proves it"
        );
    }

    #[test]
    fn a_window_that_keeps_failing_is_left_to_the_slices() {
        let mut entry = RuleCheckState {
            read_to: Some(at(0)),
            passed_at: Some(at(0)),
            ..RuleCheckState::default()
        };
        entry.record_newest_rows_result(stretch(0, 130), Err("too slow".to_owned()), at(130));
        entry.record_newest_rows_result(stretch(80, 140), Ok(Vec::new()), at(140));
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(140),
                reach: RuleCheckCoverage::Since(at(80))
            }
        );
        assert_eq!(
            entry.next_older_rows_range(EVERY, at(140)),
            Some(OlderRowsCheckRange::Further(stretch(20, 80)))
        );
    }

    #[test]
    fn a_violation_that_is_found_again_counts_once() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(stretch(0, 10), Ok(["a", "b"].map(breach).into()), at(10));
        entry.record_newest_rows_result(
            stretch(5, 20),
            Ok(["c", "a", "c"].map(breach).into()),
            at(20),
        );
        assert_eq!(orders(&entry), ["c", "a", "b"]);
    }

    #[test]
    fn a_slow_table_is_passed_all_the_same() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(stretch(0, 60), Ok(Vec::new()), at(60));
        let mut slices = 0;
        while let Some(slice) = entry.next_older_rows_range(EVERY, at(63)) {
            entry.record_older_rows_result(slice, Ok(Vec::new()), at(63), Duration::from_secs(1));
            slices += 1;
        }
        assert!((500..2_500).contains(&slices), "{slices}");
    }
}
