//! The state of one rule: the rows that were checked, and the violations found.

use std::collections::HashSet;
use std::hash::Hash;
use std::time::Duration;

use chrono::DateTime;

use monitor::checking::CHECKING_STORED_VIOLATIONS;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};
use reconcile::rule::{MAX_VIOLATIONS_PER_RULE, RuleCheckCoverage, RuleState, RuleViolation};
use reconcile::{FoundViolation, RuleCheck};

/// The earliest row time that rule checks go back to. No payment row is older, and an earlier time could not be passed
/// to PostgreSQL.
const EARLIEST_ROW_TIME: Instant = DateTime::UNIX_EPOCH;

/// The server time that one rule check of older rows should take. The time range of each check is sized to match.
const TARGET_RULE_CHECK_DURATION: Duration = Duration::from_millis(30);

/// The shortest time range that one check of older rows covers. The first check has this length.
const MIN_RULE_CHECK_TIME_RANGE: Seconds = Seconds(60);

/// The longest time range whose rule check is retried after a failure. A longer range is left to a new background check
/// of all rows.
const MAX_RETRIED_CHECK_TIME_RANGE: Seconds = Seconds(120);

/// The longest bounded time range of one rule check on older rows. The range grows beyond this only after a long range
/// had no rows, and the next check then reads all remaining rows.
const MAX_RULE_CHECK_TIME_RANGE: Seconds = Seconds(365 * 86_400);

/// The delay before a rule is checked again on a time range that had a violation, or whose check failed.
const RULE_RECHECK_DELAY: Seconds = Seconds(30);

/// A check that fails sooner than this has cost the server little. It has usually met a lock.
const QUICK_FAILURE: Duration = Duration::from_secs(1);

/// Without an index, a range of any length costs a scan. So the first is long, and they grow until one takes this long.
const FIRST_SWEPT_RANGE: Seconds = Seconds(86_400);
const SLOW_SWEEP: Duration = Duration::from_secs(5);

/// A failed check of older rows.
struct SliceFailure {
    why: String,
    took: Duration,
    retry_at: Instant,
}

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
pub(crate) enum OlderRowsRangeToCheck {
    /// The next time range that the current scan of all rows has not checked yet.
    Further(RowChangeTimeRange),
    /// A time range that had a rule violation and is checked again.
    Again(RowChangeTimeRange),
}

impl OlderRowsRangeToCheck {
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
    /// The time of the last attempt to check the rule on the newest rows, whether or not it succeeded, and how long it
    /// took. A failed attempt counts as quick, so that it is repeated soon.
    pub(super) tried: Option<(Instant, Duration)>,
    /// The unique index that makes a violation of the rule impossible.
    index: Option<String>,
    /// The time up to which the polls have checked changed rows against this consistency rule.
    pub(super) read_to: Option<Instant>,
    /// The oldest time that the current backward scan of all rows has reached for this rule. A new scan begins at the
    /// time up to which the polls have checked the rule.
    back_to: Option<Instant>,
    /// The time at which the rule's last complete check of all rows ended.
    passed_at: Option<Instant>,
    /// The length of the time range that the rule's next check of older rows covers.
    length: Option<Seconds>,
    /// The number of time ranges of older rows that have been checked for this rule.
    turns: u64,
    seen: Vec<ObservedRuleViolation>,
    since: Option<Instant>,
    pub(super) window_failed: Option<String>,
    slice_failed: Option<SliceFailure>,
    /// The ranges in which an earlier run has found violations, and which have not been checked here yet.
    pub(super) remembered: Vec<RowChangeTimeRange>,
    /// For a rule that reads by key, the time from which its next range of older rows may be checked.
    pub(super) sweep_after: Option<Instant>,
    /// The period whose changes the polls have checked without a gap.
    pub(super) polled: Option<TimeWindow>,
}

impl RuleCheckState {
    pub(super) fn restart_checks(&mut self) {
        *self = Self {
            seen: std::mem::take(&mut self.seen),
            since: self.since,
            remembered: std::mem::take(&mut self.remembered),
            ..Self::default()
        };
    }

    pub(super) fn has_no_result(&self) -> bool {
        self.tried.is_none() && self.window_failed.is_none() && self.seen.is_empty()
    }

    /// Whether all rows have been checked once, and no failed check of older rows leaves the result in doubt.
    pub(super) fn has_checked_all_rows(&self) -> bool {
        self.passed_at.is_some() && self.slice_failed.is_none() && self.remembered.is_empty()
    }

    /// With an index no older rows are checked, so nothing else would ever end an earlier failure.
    pub(super) fn set_index(&mut self, index: Option<String>) {
        if index.is_some() {
            self.slice_failed = None;
            self.remembered.clear();
        }
        self.index = index;
    }

    /// Whether remembered ranges wait for their check, and nothing has failed.
    pub(super) fn is_recalling(&self) -> bool {
        !self.remembered.is_empty()
            && self.index.is_none()
            && self.read_to.is_some()
            && self.window_failed.is_none()
            && self.slice_failed.is_none()
    }

    /// Whether the rule has no result until its next check of older rows, and that check is likely to give one.
    pub(super) fn is_urgent(&self) -> bool {
        self.is_recalling()
            || self
                .slice_failed
                .as_ref()
                .is_some_and(|failure| failure.took < QUICK_FAILURE)
    }

    /// Returns the rule's position in the queue for checks of older rows. A rule that has passed on all rows waits for
    /// those that have not.
    pub(super) fn queue_position(&self) -> (bool, u64) {
        (
            self.passed_at.is_some() && self.seen.is_empty() && self.slice_failed.is_none(),
            self.turns,
        )
    }

    /// Records the result of a poll's rule check on the newest rows. If the check failed, its time range is included in
    /// the next check, so that no rows are skipped.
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
                self.polled = Some(TimeWindow {
                    from: self.polled.map_or(stretch.since, |polled| polled.from),
                    to: stretch.until,
                });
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

    /// Returns the next time range of older rows to check against the rule. It is a range that the current scan of all
    /// rows has not read yet or, every fourth time, a range in which a violation was found.
    pub(super) fn next_older_rows_range(
        &self,
        every: Duration,
        now: Instant,
    ) -> Option<OlderRowsRangeToCheck> {
        let read_to = self.read_to.filter(|_| self.index.is_none())?;
        if self
            .slice_failed
            .as_ref()
            .is_some_and(|failure| now < failure.retry_at)
        {
            return None;
        }
        if let Some(range) = self.remembered.last() {
            return Some(OlderRowsRangeToCheck::Again(*range));
        }
        let again = self
            .seen
            .iter()
            .min_by_key(|seen| seen.at)
            .filter(|seen| RULE_RECHECK_DELAY.after(seen.at) <= now);
        let again = again.map(|seen| OlderRowsRangeToCheck::Again(seen.stretch));
        let rests = self.back_to.is_none()
            && (self.slice_failed.is_none() || again.is_some())
            && self
                .passed_at
                .is_some_and(|at| now < Seconds(every.as_secs()).after(at));
        let waits = self.sweep_after.is_some_and(|after| now < after);
        let first_length = match self.sweep_after {
            Some(_) => FIRST_SWEPT_RANGE,
            None => MIN_RULE_CHECK_TIME_RANGE,
        };
        let further = (!rests && !waits).then(|| {
            let until = self.back_to.unwrap_or(read_to);
            // At least a hundredth of what was read, so that a pass ends however slow the table is.
            let length = self
                .length
                .unwrap_or(first_length)
                .max(Seconds(age(until, read_to).0 / 100));
            let since = if length > MAX_RULE_CHECK_TIME_RANGE {
                EARLIEST_ROW_TIME
            } else {
                length.before(until).max(EARLIEST_ROW_TIME)
            };
            OlderRowsRangeToCheck::Further(RowChangeTimeRange { since, until })
        });
        if self.turns % 4 == 1 {
            again.or(further)
        } else {
            further.or(again)
        }
    }

    /// Records the result of checking the rule on a time range of older rows, and adjusts the length of the next range
    /// to the time that the query took.
    pub(crate) fn record_older_rows_result(
        &mut self,
        slice: OlderRowsRangeToCheck,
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
                let mut delay = RULE_RECHECK_DELAY;
                if took >= QUICK_FAILURE && self.slice_failed.is_some() {
                    delay = Seconds(took.saturating_mul(500).as_secs());
                }
                self.slice_failed = Some(SliceFailure {
                    why,
                    took,
                    retry_at: delay.after(now),
                });
                return;
            }
        };
        self.slice_failed = None;
        self.remembered.retain(|range| !stretch.contains(*range));
        self.update_violations_in_range(stretch, &found, now);
        if slice == OlderRowsRangeToCheck::Again(stretch) {
            return;
        }
        if stretch.since <= EARLIEST_ROW_TIME {
            (self.back_to, self.passed_at, self.length) = (None, Some(now), None);
        } else {
            let longer = match self.sweep_after {
                Some(_) if took < SLOW_SWEEP => 4.0,
                Some(_) => 1.25,
                None => (TARGET_RULE_CHECK_DURATION.as_secs_f64()
                    / took.as_secs_f64().max(0.000_1))
                .clamp(0.25, 4.0),
            };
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

    pub(super) fn found_violations(&self, rule: &str) -> impl Iterator<Item = FoundViolation> {
        self.seen.iter().map(move |seen| FoundViolation {
            check: RuleCheck {
                rule: rule.to_owned(),
                period: TimeWindow {
                    from: seen.stretch.since,
                    to: seen.stretch.until,
                },
            },
            violation: seen.breach.clone(),
        })
    }

    pub(super) fn to_rule_state(&self) -> RuleState {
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
            .or(self.slice_failed.as_ref().map(|failure| &failure.why));
        match (failed, self.read_to) {
            (Some(why), _) => RuleState::NotKnown { why: why.clone() },
            (None, None) => RuleState::NotKnown {
                why: "not checked yet".to_owned(),
            },
            (None, Some(_)) if self.is_recalling() => RuleState::NotKnown {
                why: CHECKING_STORED_VIOLATIONS.to_owned(),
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

    const FULL_CHECK_INTERVAL: Duration = Duration::from_mins(10);
    const SHORT_RULE_CHECK_DURATION: Duration = Duration::from_millis(1);

    fn time_at_second(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    fn sample_time_range(since: i64, until: i64) -> RowChangeTimeRange {
        RowChangeTimeRange {
            since: time_at_second(since),
            until: time_at_second(until),
        }
    }

    fn sample_violation_for_order(order: &str) -> RuleViolation {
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

    fn order_ids_of_violations(entry: &RuleCheckState) -> Vec<String> {
        let RuleState::Violated { breaches, .. } = entry.to_rule_state() else {
            return Vec::new();
        };
        breaches
            .iter()
            .filter_map(|breach| breach.order.as_ref())
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn rule_violation_is_kept_until_its_time_range_is_checked_again() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(
            sample_time_range(0, 10),
            Ok(vec![sample_violation_for_order("a")]),
            time_at_second(10),
        );
        entry.record_newest_rows_result(
            sample_time_range(10, 20),
            Ok(vec![sample_violation_for_order("b")]),
            time_at_second(20),
        );
        assert_eq!(order_ids_of_violations(&entry), ["b", "a"]);
        assert!(matches!(
            entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(39)),
            Some(OlderRowsRangeToCheck::Further(_))
        ));
        entry.turns = 1;
        let again = entry
            .next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(40))
            .unwrap();
        assert_eq!(
            again,
            OlderRowsRangeToCheck::Again(sample_time_range(0, 10))
        );
        entry.record_older_rows_result(
            again,
            Ok(Vec::new()),
            time_at_second(40),
            SHORT_RULE_CHECK_DURATION,
        );
        assert_eq!(order_ids_of_violations(&entry), ["b"]);
        assert_eq!(
            entry.back_to,
            Some(time_at_second(0)),
            "asking again is no progress of the pass"
        );
    }

    #[test]
    fn a_check_that_keeps_meeting_a_lock_is_repeated_soon_and_its_failure_ends() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(
            sample_time_range(0, 10),
            Ok(Vec::new()),
            time_at_second(10),
        );
        for now in [10, 40, 70, 100].map(time_at_second) {
            let slice = entry
                .next_older_rows_range(FULL_CHECK_INTERVAL, now)
                .unwrap();
            entry.record_older_rows_result(
                slice,
                Err("locked".to_owned()),
                now,
                Duration::from_millis(900),
            );
            assert!(entry.is_urgent());
        }
        // The lock had also hidden the index that enforces the rule.
        entry.set_index(Some("one_success".to_owned()));
        assert!(matches!(entry.to_rule_state(), RuleState::Holds { .. }));
    }

    #[test]
    fn a_rule_does_not_hold_before_its_remembered_range_is_checked() {
        let mut entry = RuleCheckState::default();
        let (old, now) = (sample_time_range(-9_000, -8_000), time_at_second(10));
        entry.remembered.push(old);
        entry.restart_checks();
        entry.record_newest_rows_result(sample_time_range(0, 10), Ok(Vec::new()), now);
        assert!(matches!(entry.to_rule_state(), RuleState::NotKnown { .. }));

        let slice = entry
            .next_older_rows_range(FULL_CHECK_INTERVAL, now)
            .unwrap();
        assert_eq!(slice.time_range(), old);
        entry.record_older_rows_result(slice, Ok(Vec::new()), now, SHORT_RULE_CHECK_DURATION);
        assert!(matches!(entry.to_rule_state(), RuleState::Holds { .. }));
    }

    #[test]
    fn violation_seen_twice_counts_once_and_keeps_its_start_time() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(
            sample_time_range(0, 1),
            Ok(vec![sample_violation_for_order("a")]),
            time_at_second(1),
        );
        entry.record_newest_rows_result(
            sample_time_range(1, 11),
            Ok(vec![RuleViolation {
                detail: "longer".to_owned(),
                ..sample_violation_for_order("a")
            }]),
            time_at_second(11),
        );
        let RuleState::Violated {
            breaches, since, ..
        } = entry.to_rule_state()
        else {
            panic!("not violated")
        };
        assert_eq!((breaches.len(), since), (1, time_at_second(1)));
    }

    #[test]
    fn rule_state_reports_how_far_back_rows_were_checked() {
        let mut entry = RuleCheckState::default();
        assert!(matches!(entry.to_rule_state(), RuleState::NotKnown { .. }));
        entry.record_newest_rows_result(
            sample_time_range(0, 60),
            Ok(Vec::new()),
            time_at_second(60),
        );
        assert_eq!(
            entry.to_rule_state(),
            RuleState::Holds {
                checked_at: time_at_second(60),
                reach: RuleCheckCoverage::Since(time_at_second(0))
            }
        );
        let slice = entry
            .next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(61))
            .unwrap();
        assert_eq!(
            slice,
            OlderRowsRangeToCheck::Further(sample_time_range(-60, 0))
        );
        entry.record_older_rows_result(
            slice,
            Err("the server stopped it".to_owned()),
            time_at_second(61),
            SHORT_RULE_CHECK_DURATION,
        );
        assert_eq!(
            entry.to_rule_state(),
            RuleState::NotKnown {
                why: "the server stopped it".to_owned()
            }
        );
        assert_eq!(
            entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(90)),
            None,
            "not at once again"
        );
        entry.record_older_rows_result(
            slice,
            Ok(Vec::new()),
            time_at_second(62),
            SHORT_RULE_CHECK_DURATION,
        );
        assert_eq!(
            entry.to_rule_state(),
            RuleState::Holds {
                checked_at: time_at_second(60),
                reach: RuleCheckCoverage::Since(time_at_second(-60))
            }
        );
        assert_eq!(
            entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(62)),
            Some(OlderRowsRangeToCheck::Further(sample_time_range(-300, -60))),
            "a quick one grows"
        );
        while let Some(slice) = entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(63))
        {
            entry.record_older_rows_result(
                slice,
                Ok(Vec::new()),
                time_at_second(63),
                SHORT_RULE_CHECK_DURATION,
            );
        }
        assert_eq!(
            entry.to_rule_state(),
            RuleState::Holds {
                checked_at: time_at_second(60),
                reach: RuleCheckCoverage::All(time_at_second(63))
            }
        );
        entry.index = Some("uq".to_owned());
        assert_eq!(
            entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(9_999)),
            None,
            "an index proves it"
        );
    }

    #[test]
    fn failed_long_time_range_is_left_to_background_check() {
        let mut entry = RuleCheckState {
            read_to: Some(time_at_second(0)),
            passed_at: Some(time_at_second(0)),
            ..RuleCheckState::default()
        };
        entry.record_newest_rows_result(
            sample_time_range(0, 130),
            Err("too slow".to_owned()),
            time_at_second(130),
        );
        entry.record_newest_rows_result(
            sample_time_range(80, 140),
            Ok(Vec::new()),
            time_at_second(140),
        );
        assert_eq!(
            entry.to_rule_state(),
            RuleState::Holds {
                checked_at: time_at_second(140),
                reach: RuleCheckCoverage::Since(time_at_second(80))
            }
        );
        assert_eq!(
            entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(140)),
            Some(OlderRowsRangeToCheck::Further(sample_time_range(20, 80)))
        );
    }

    #[test]
    fn violation_found_by_two_checks_is_listed_once() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(
            sample_time_range(0, 10),
            Ok(["a", "b"].map(sample_violation_for_order).into()),
            time_at_second(10),
        );
        entry.record_newest_rows_result(
            sample_time_range(5, 20),
            Ok(["c", "a", "c"].map(sample_violation_for_order).into()),
            time_at_second(20),
        );
        assert_eq!(order_ids_of_violations(&entry), ["c", "a", "b"]);
    }

    #[test]
    fn check_of_older_rows_completes_even_on_a_slow_table() {
        let mut entry = RuleCheckState::default();
        entry.record_newest_rows_result(
            sample_time_range(0, 60),
            Ok(Vec::new()),
            time_at_second(60),
        );
        let mut slices = 0;
        while let Some(slice) = entry.next_older_rows_range(FULL_CHECK_INTERVAL, time_at_second(63))
        {
            entry.record_older_rows_result(
                slice,
                Ok(Vec::new()),
                time_at_second(63),
                Duration::from_secs(1),
            );
            slices += 1;
        }
        assert!((500..2_500).contains(&slices), "{slices}");
    }
}
