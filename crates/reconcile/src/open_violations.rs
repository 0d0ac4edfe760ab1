//! Remembers the violations of rules between runs, and how far each rule has read.
//!
//! Only the period of each violation is relied on. The next run has the rule check the rows of that period again, and
//! the rows that have changed since the last run.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::coverage::merge_touching_windows;
use crate::open_items::OpenItems;
use crate::rule::{PAYMENT_VS_ORDER_RULE_IDS, RuleReport, RuleState, RuleViolation};
use payments::balance::ORDER_UPDATE_GRACE;
use payments::finding::MoneyRule;
use payments::fingerprint::join_length_prefixed;
use payments::ids::{Key, OrderId, PaymentId, Scope};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

/// A rule that compares a payment with its order opens an item only if the payment changed within this time, or in
/// the window of an ordinary run. Old orders are archived and cancelled for ordinary reasons.
pub const VIOLATION_OPENING_PERIOD: Seconds = Seconds(3 * 86_400);

/// The position stays this far behind a run, because a row may be committed well after its time.
const POSITION_MARGIN: Seconds = Seconds(300);

/// The maximum number of periods that one run checks for the violations of a rule. Beyond it, the closest are joined.
const MAX_PERIODS: usize = 50;

/// One run of a rule's query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleCheck {
    pub rule: String,
    pub period: TimeWindow,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundViolation {
    pub check: RuleCheck,
    pub violation: RuleViolation,
}

impl FoundViolation {
    /// Leaves each violation only in the period where it was found first.
    pub fn keep_first_of_each(found: &mut Vec<Self>) {
        let mut seen = BTreeSet::new();
        found.retain(|found| seen.insert(Identity::of(&found.check.rule, &found.violation)));
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "StoredViolation")]
pub struct RememberedViolation {
    pub rule: String,
    /// The end of `period`, or without one the time at which its row last changed.
    pub at: Instant,
    /// The period whose check has found it. Only the rules that select a row by `at` need none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub period: Option<TimeWindow>,
}

#[derive(Deserialize)]
struct StoredViolation {
    rule: String,
    at: Instant,
    period: Option<TimeWindow>,
}

impl TryFrom<StoredViolation> for RememberedViolation {
    type Error = String;

    /// An item counts as unreadable if no run could find its row again.
    fn try_from(StoredViolation { rule, at, period }: StoredViolation) -> Result<Self, String> {
        if period.is_none() && !is_selected_by_its_time(&rule) {
            return Err(format!("the item of rule {rule} has no period"));
        }
        Ok(Self { rule, at, period })
    }
}

impl RememberedViolation {
    fn new(rule: &str, violation: &RuleViolation, found_in: Option<TimeWindow>) -> Option<Self> {
        let rule = rule.to_owned();
        if is_selected_by_its_time(&rule) {
            return Some(Self {
                rule,
                at: violation.at?,
                period: None,
            });
        }
        Some(Self {
            rule,
            at: found_in?.to,
            period: found_in,
        })
    }

    fn period_to_check(&self) -> TimeWindow {
        // The rules about orders select a row by the time at which its grace ends.
        self.period.unwrap_or(TimeWindow {
            from: Seconds(1).before(self.at),
            to: Seconds(1).after(ORDER_UPDATE_GRACE.after(self.at)),
        })
    }
}

pub type OpenViolations = OpenItems<RememberedViolation>;

fn is_selected_by_its_time(rule: &str) -> bool {
    MoneyRule::with_id(rule).is_some() || PAYMENT_VS_ORDER_RULE_IDS.contains(&rule)
}

/// Identifies a violation across runs. A detail may hold an age or personal data, so it is no part of that.
fn item_id(rule: &str, violation: &RuleViolation) -> String {
    let payment = violation.payment.as_ref().map(PaymentId::as_str);
    if is_selected_by_its_time(rule) {
        return format!("{rule}:{}", payment.unwrap_or_default());
    }
    let ids = [
        payment,
        violation.order.as_ref().map(OrderId::as_str),
        violation.reference.as_deref(),
        violation.scope.as_ref().map(Scope::as_str),
        violation.key.as_ref().map(Key::as_str),
    ];
    format!(
        "{rule}:{}",
        join_length_prefixed(ids.map(Option::unwrap_or_default))
    )
}

/// Tells the violations of one run apart. A team's own rule may return no id at all.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    item: String,
    detail: Option<String>,
}

impl Identity {
    fn of(rule: &str, violation: &RuleViolation) -> Self {
        let has_id = violation.payment.is_some()
            || violation.order.is_some()
            || violation.reference.is_some()
            || violation.key.is_some();
        Self {
            item: item_id(rule, violation),
            detail: (!has_id).then(|| violation.detail.clone()),
        }
    }
}

/// Returns a period for each item of a rule, in which all its violations were found.
fn periods_by_item(rule: &str, found: &[FoundViolation]) -> BTreeMap<String, TimeWindow> {
    let mut periods = BTreeMap::new();
    for FoundViolation { check, violation } in found {
        let period = periods
            .entry(item_id(rule, violation))
            .or_insert(check.period);
        period.from = period.from.min(check.period.from);
        period.to = period.to.max(check.period.to);
    }
    periods
}

impl OpenViolations {
    /// Returns the periods that hold the rows of a rule's open violations.
    pub fn periods_to_check(&self, rule: &str) -> Vec<TimeWindow> {
        let mut margin = Seconds(0);
        loop {
            let own = self.open().filter(|(_, item)| item.rule == rule);
            let periods = merge_touching_windows(own.map(|(_, item)| {
                let period = item.period_to_check();
                TimeWindow {
                    from: margin.before(period.from),
                    to: period.to,
                }
            }));
            if periods.len() <= MAX_PERIODS {
                return periods;
            }
            margin = Seconds(margin.0.saturating_mul(4).max(1));
        }
    }

    /// Records the violations that a rule has ended a run with, in which its remembered periods were checked.
    pub fn record_rule(
        &mut self,
        report: &RuleReport,
        found: &[FoundViolation],
        window_start: Instant,
        now: Instant,
    ) {
        if matches!(
            report.state,
            RuleState::Off { .. } | RuleState::NotKnown { .. }
        ) {
            return;
        }
        let rule = report.rule.id.as_str();
        let opens_from = if PAYMENT_VS_ORDER_RULE_IDS.contains(&rule) {
            VIOLATION_OPENING_PERIOD
                .before(now)
                .min(ORDER_UPDATE_GRACE.before(window_start))
        } else {
            Instant::MIN_UTC
        };
        let periods = periods_by_item(rule, found);
        let own = self.open().filter(|(_, item)| item.rule == rule);
        let mut ended: BTreeMap<String, RememberedViolation> =
            own.map(|(id, item)| (id.clone(), item.clone())).collect();
        let by_item: BTreeMap<String, &RuleViolation> = report
            .violations()
            .iter()
            .map(|violation| (item_id(rule, violation), violation))
            .collect();
        for (id, violation) in by_item {
            let known = ended.remove(&id);
            let Some(item) = RememberedViolation::new(rule, violation, periods.get(&id).copied())
            else {
                continue;
            };
            if known.map_or(item.at >= opens_from, |known| known != item) {
                self.record(&id, now, Some(item), now);
            }
        }
        for id in ended.into_keys() {
            self.record(&id, now, None, now);
        }
    }

    /// Returns the time from which this version of a rule has to read. Its first run reads from `beginning`, or from the
    /// last run of any rule if that was earlier.
    pub fn position(&self, version: &str, beginning: Instant) -> Instant {
        let own = self.entries.get(&position_id(version));
        let own = own.map_or(beginning, |entry| entry.read_at);
        own.min(self.compared_to.unwrap_or(own))
    }

    /// Records that a version of a rule has read the rows that changed up to `checked_to`, in a run up to `end`.
    pub fn advance(&mut self, version: &str, checked_to: Instant, end: Instant) {
        let id = position_id(version);
        let known = self.entries.get(&id).map(|entry| entry.read_at);
        if let Some(position) = moved_position(known, checked_to) {
            self.record(&id, position, None, end);
        }
        self.compared_to = moved_position(self.compared_to, end).or(self.compared_to);
    }
}

/// A rule's position is an entry without content, so that it is merged and stored together with the violations.
fn position_id(version: &str) -> String {
    format!("position {version}")
}

/// Returns `None` for a position that has hardly moved, which is not worth a write.
fn moved_position(known: Option<Instant>, checked_to: Instant) -> Option<Instant> {
    let position = POSITION_MARGIN.before(checked_to);
    let least = POSITION_MARGIN.after(known.unwrap_or(Instant::UNIX_EPOCH));
    (position >= least).then_some(position)
}
