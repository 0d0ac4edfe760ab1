//! The state of one rule: the rows that were checked, and the violations found.

use std::collections::HashSet;
use std::hash::Hash;
use std::time::Duration;

use chrono::DateTime;

use payments::rule::{Breach, MOST_BREACHES, Reach, RuleState};
use payments::time::{Instant, Seconds, age};

/// No row of a payment is older. PostgreSQL knows no earlier time that we could name.
const EARLIEST: Instant = DateTime::UNIX_EPOCH;

/// Slices are sized so that each takes about this much server time.
const SLICE_TAKES: Duration = Duration::from_millis(30);

/// The shortest slice, and the first one.
const SHORTEST: Seconds = Seconds(60);

/// A window that fails and is longer than this is left to a new pass.
const LONGEST_WINDOW: Seconds = Seconds(120);

/// A slice longer than this has met nothing for long: the next one reads all that is left.
const LONGEST: Seconds = Seconds(365 * 86_400);

/// The delay before a range with a violation, or a failed slice, is checked again.
const ASK_AGAIN: Seconds = Seconds(30);

/// Rows touched after `since` and up to `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub(crate) since: Instant,
    pub(crate) until: Instant,
}

impl Stretch {
    fn contains(self, other: Self) -> bool {
        self.since <= other.since && other.until <= self.until
    }
}

/// A time range of older rows to check, and the reason for checking it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Slice {
    /// The next one that this pass has not read.
    Further(Stretch),
    /// A range that had a violation.
    Again(Stretch),
}

impl Slice {
    pub(crate) fn stretch(self) -> Stretch {
        let (Self::Further(stretch) | Self::Again(stretch)) = self;
        stretch
    }
}

/// A breach, with the stretch that showed it last.
#[derive(Debug, Clone)]
struct ObservedBreach {
    breach: Breach,
    stretch: Stretch,
    at: Instant,
}

/// Identifies a violation across checks. A detail such as "for 12 s" changes with every check.
fn identity(breach: &Breach) -> impl Eq + Hash {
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
pub(crate) struct Entry {
    /// The time of the last window check, successful or not, and the pause that its cost requires.
    pub(super) tried: Option<(Instant, Seconds)>,
    /// The unique index that makes a breach impossible.
    pub(super) index: Option<String>,
    /// Up to when windows have read.
    pub(super) read_to: Option<Instant>,
    /// Back to when this pass has read; a new pass begins where the windows are.
    back_to: Option<Instant>,
    /// When the last pass over all rows ended.
    passed_at: Option<Instant>,
    /// How long the next slice is.
    length: Option<Seconds>,
    /// How many slices were asked.
    turns: u64,
    seen: Vec<ObservedBreach>,
    since: Option<Instant>,
    window_failed: Option<String>,
    /// When to try again, and why.
    slice_failed: Option<(Instant, String)>,
}

impl Entry {
    pub(super) fn begin_again(&mut self) {
        *self = Self {
            seen: std::mem::take(&mut self.seen),
            since: self.since,
            ..Self::default()
        };
    }

    /// Whether all rows have been checked once, and no failed slice leaves the result in doubt.
    pub(super) fn is_repeating(&self) -> bool {
        self.passed_at.is_some() && self.slice_failed.is_none()
    }

    /// Its place in the queue for slices. A rule that has passed everything waits for those that have not.
    pub(super) fn place(&self) -> (bool, u64) {
        (
            self.passed_at.is_some() && self.seen.is_empty() && self.slice_failed.is_none(),
            self.turns,
        )
    }

    /// Notes what a window of a poll found. A failed one is read again with the next: nothing is skipped.
    pub(super) fn window(
        &mut self,
        stretch: Stretch,
        found: Result<Vec<Breach>, String>,
        now: Instant,
    ) {
        match found {
            Ok(found) => {
                self.window_failed = None;
                if self.read_to.is_none() {
                    self.back_to = Some(stretch.since);
                }
                self.read_to = Some(stretch.until);
                self.answered(stretch, &found, now);
            }
            Err(why) => {
                // A failed window grows with each retry, so a long one is left to slices, which
                // have a longer timeout and a budget.
                if age(stretch.since, stretch.until) > LONGEST_WINDOW {
                    self.begin_again();
                }
                self.window_failed = Some(why);
            }
        }
    }

    /// Records the result of a query that checks all rows at once. It replaces every earlier result.
    pub(super) fn all_rows(
        &mut self,
        until: Instant,
        found: Result<Vec<Breach>, String>,
        now: Instant,
    ) {
        if found.is_ok() {
            self.seen.clear();
            self.passed_at = Some(now);
        }
        let since = EARLIEST;
        self.window(Stretch { since, until }, found, now);
    }

    /// Returns the next range to check: one that this pass has not read or, every fourth time, one
    /// that had a violation.
    pub(super) fn next_slice(&self, every: Duration, now: Instant) -> Option<Slice> {
        let read_to = self.read_to.filter(|_| self.index.is_none())?;
        if self.slice_failed.as_ref().is_some_and(|(at, _)| now < *at) {
            return None;
        }
        let again = self
            .seen
            .iter()
            .min_by_key(|seen| seen.at)
            .filter(|seen| ASK_AGAIN.after(seen.at) <= now);
        let again = again.map(|seen| Slice::Again(seen.stretch));
        let rests = self.back_to.is_none()
            && self
                .passed_at
                .is_some_and(|at| now < Seconds(every.as_secs()).after(at));
        let further = (!rests).then(|| {
            let until = self.back_to.unwrap_or(read_to);
            // At least a hundredth of what was read, so that a pass ends however slow the table is.
            let length = self
                .length
                .unwrap_or(SHORTEST)
                .max(Seconds(age(until, read_to).0 / 100));
            let since = if length > LONGEST {
                EARLIEST
            } else {
                length.before(until).max(EARLIEST)
            };
            Slice::Further(Stretch { since, until })
        });
        if self.turns % 4 == 1 {
            again.or(further)
        } else {
            further.or(again)
        }
    }

    /// Notes what a slice found, and makes the next one as long as the server's time allows.
    pub(crate) fn sliced(
        &mut self,
        slice: Slice,
        found: Result<Vec<Breach>, String>,
        now: Instant,
        took: Duration,
    ) {
        self.turns = self.turns.saturating_add(1);
        let stretch = slice.stretch();
        let length = Duration::from_secs(age(stretch.since, stretch.until).0);
        let found = match found {
            Ok(found) => found,
            Err(why) => {
                self.length = Some(Seconds(length.as_secs() / 8).max(SHORTEST));
                // A rule that keeps timing out must leave time for the other rules.
                let again = self
                    .slice_failed
                    .as_ref()
                    .map_or(0, |_| took.saturating_mul(500).as_secs());
                self.slice_failed = Some((ASK_AGAIN.max(Seconds(again)).after(now), why));
                return;
            }
        };
        self.slice_failed = None;
        self.answered(stretch, &found, now);
        if slice == Slice::Again(stretch) {
            return;
        }
        if stretch.since <= EARLIEST {
            (self.back_to, self.passed_at, self.length) = (None, Some(now), None);
        } else {
            let longer =
                (SLICE_TAKES.as_secs_f64() / took.as_secs_f64().max(0.000_1)).clamp(0.25, 4.0);
            self.back_to = Some(stretch.since);
            self.length = Some(Seconds(length.mul_f64(longer).as_secs()).max(SHORTEST));
        }
    }

    /// Records the result for a time range. Earlier violations in that range that no longer appear
    /// count as repaired, unless the result reached the row limit.
    fn answered(&mut self, stretch: Stretch, found: &[Breach], now: Instant) {
        if found.len() < MOST_BREACHES {
            self.seen.retain(|seen| !stretch.contains(seen.stretch));
        }
        self.merge(stretch, found, now);
        let excess = self.seen.len().saturating_sub(MOST_BREACHES);
        self.seen.drain(..excess);
        let earliest = self.seen.iter().filter_map(|seen| seen.breach.at).min();
        let known = self.since.unwrap_or(now);
        self.since =
            (!self.seen.is_empty()).then(|| earliest.map_or(known, |earliest| earliest.min(known)));
    }

    /// Adds the violations. Each replaces any earlier one with the same identity.
    fn merge(&mut self, stretch: Stretch, found: &[Breach], at: Instant) {
        if found.is_empty() {
            return;
        }
        self.seen
            .extend(found.iter().cloned().map(|breach| ObservedBreach {
                breach,
                stretch,
                at,
            }));
        let mut is_latest: Vec<bool> = {
            let mut identities = HashSet::new();
            let newest_first = self.seen.iter().rev();
            newest_first
                .map(|seen| identities.insert(identity(&seen.breach)))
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
                    (Some(index), _) => Reach::Index(index.clone()),
                    (None, Some(at)) => Reach::All(at),
                    (None, None) => Reach::Since(self.back_to.unwrap_or(checked_at)),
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

    fn stretch(since: i64, until: i64) -> Stretch {
        Stretch {
            since: at(since),
            until: at(until),
        }
    }

    fn breach(order: &str) -> Breach {
        Breach {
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

    fn orders(entry: &Entry) -> Vec<String> {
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
        let mut entry = Entry::default();
        entry.window(stretch(0, 10), Ok(vec![breach("a")]), at(10));
        entry.window(stretch(10, 20), Ok(vec![breach("b")]), at(20));
        assert_eq!(orders(&entry), ["b", "a"]);
        assert!(matches!(
            entry.next_slice(EVERY, at(39)),
            Some(Slice::Further(_))
        ));
        entry.turns = 1;
        let again = entry.next_slice(EVERY, at(40)).unwrap();
        assert_eq!(again, Slice::Again(stretch(0, 10)));
        entry.sliced(again, Ok(Vec::new()), at(40), QUICK);
        assert_eq!(orders(&entry), ["b"]);
        assert_eq!(
            entry.back_to,
            Some(at(0)),
            "asking again is no progress of the pass"
        );
    }

    #[test]
    fn one_breach_seen_twice_is_one_breach_and_keeps_its_start() {
        let mut entry = Entry::default();
        entry.window(stretch(0, 1), Ok(vec![breach("a")]), at(1));
        entry.window(
            stretch(1, 11),
            Ok(vec![Breach {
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
        let mut entry = Entry::default();
        assert!(matches!(entry.state(), RuleState::NotKnown { .. }));
        entry.window(stretch(0, 60), Ok(Vec::new()), at(60));
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: Reach::Since(at(0))
            }
        );
        let slice = entry.next_slice(EVERY, at(61)).unwrap();
        assert_eq!(slice, Slice::Further(stretch(-60, 0)));
        entry.sliced(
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
        assert_eq!(entry.next_slice(EVERY, at(90)), None, "not at once again");
        entry.sliced(slice, Ok(Vec::new()), at(62), QUICK);
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: Reach::Since(at(-60))
            }
        );
        assert_eq!(
            entry.next_slice(EVERY, at(62)),
            Some(Slice::Further(stretch(-300, -60))),
            "a quick one grows"
        );
        while let Some(slice) = entry.next_slice(EVERY, at(63)) {
            entry.sliced(slice, Ok(Vec::new()), at(63), QUICK);
        }
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(60),
                reach: Reach::All(at(63))
            }
        );
        entry.index = Some("uq".to_owned());
        assert_eq!(
            entry.next_slice(EVERY, at(9_999)),
            None,
            "an index proves it"
        );
    }

    #[test]
    fn a_window_that_keeps_failing_is_left_to_the_slices() {
        let mut entry = Entry {
            read_to: Some(at(0)),
            passed_at: Some(at(0)),
            ..Entry::default()
        };
        entry.window(stretch(0, 130), Err("too slow".to_owned()), at(130));
        entry.window(stretch(80, 140), Ok(Vec::new()), at(140));
        assert_eq!(
            entry.state(),
            RuleState::Holds {
                checked_at: at(140),
                reach: Reach::Since(at(80))
            }
        );
        assert_eq!(
            entry.next_slice(EVERY, at(140)),
            Some(Slice::Further(stretch(20, 80)))
        );
    }

    #[test]
    fn a_violation_that_is_found_again_counts_once() {
        let mut entry = Entry::default();
        entry.window(stretch(0, 10), Ok(["a", "b"].map(breach).into()), at(10));
        entry.window(
            stretch(5, 20),
            Ok(["c", "a", "c"].map(breach).into()),
            at(20),
        );
        assert_eq!(orders(&entry), ["c", "a", "b"]);
    }

    #[test]
    fn a_slow_table_is_passed_all_the_same() {
        let mut entry = Entry::default();
        entry.window(stretch(0, 60), Ok(Vec::new()), at(60));
        let mut slices = 0;
        while let Some(slice) = entry.next_slice(EVERY, at(63)) {
            entry.sliced(slice, Ok(Vec::new()), at(63), Duration::from_secs(1));
            slices += 1;
        }
        assert!((500..2_500).contains(&slices), "{slices}");
    }
}
