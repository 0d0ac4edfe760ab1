//! Remembers the violations of the rules about money between runs of `check`, which reads only recent rows.
//!
//! Only the time of each violation is relied on. The next run has the rule check the rows of that time again, and the
//! rows that have changed since the last run.

use serde::{Deserialize, Deserializer, Serialize, de};

use super::coverage::merge_touching_windows;
use super::open_items::OpenItems;
use super::rule_candidates::MoneyRule;
use crate::balance::ORDER_UPDATE_GRACE;
use crate::query::TimeWindow;
use crate::rule::{RuleReport, RuleState, RuleViolation};
use crate::time::{Instant, Seconds};

/// A violation opens an item only if its row changed within this time, or since the last run. An audit of all rows
/// therefore does not turn a shop's history into lasting alarms.
pub const VIOLATION_OPENING_PERIOD: Seconds = Seconds(3 * 86_400);

/// The position stays this far behind a run, because rules leave the newest rows some time.
const POSITION_MARGIN: Seconds = Seconds(300);

/// The maximum number of periods that one run checks for remembered violations. Beyond it, the closest are joined.
const MAX_PERIODS: usize = 50;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RememberedViolation {
    #[serde(deserialize_with = "known_rule")]
    pub rule: String,
    /// When its row last changed.
    pub at: Instant,
}

pub type OpenViolations = OpenItems<RememberedViolation>;

/// The item of another rule counts as unreadable, because no run would check it.
fn known_rule<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let id = String::deserialize(deserializer)?;
    if MoneyRule::with_id(&id).is_none() {
        return Err(de::Error::custom(format!("unknown rule {id}")));
    }
    Ok(id)
}

fn item_id(report: &RuleReport, violation: &RuleViolation) -> Option<String> {
    Some(format!(
        "{}:{}",
        report.rule.id,
        violation.payment.as_ref()?
    ))
}

impl OpenViolations {
    /// Returns the periods that hold the rows of the open violations.
    pub fn periods_to_check(&self) -> Vec<TimeWindow> {
        let mut margin = Seconds(1);
        loop {
            // Rule I17 selects a row by the time at which its grace ends.
            let periods = merge_touching_windows(self.open().map(|(_, one)| TimeWindow {
                from: margin.before(one.at),
                to: margin.after(ORDER_UPDATE_GRACE.after(one.at)),
            }));
            if periods.len() <= MAX_PERIODS {
                return periods;
            }
            margin = Seconds(margin.0.saturating_mul(4));
        }
    }

    /// Records the violations that a run has ended with. It has checked the remembered ones, and all rows up to
    /// `checked_to`. The items of a rule that is off or not known stay.
    pub fn record_run(&mut self, rules: &[RuleReport], checked_to: Instant, now: Instant) {
        let opens_from = VIOLATION_OPENING_PERIOD
            .before(now)
            .min(self.compared_to.unwrap_or(now));
        for report in rules
            .iter()
            .filter(|one| MoneyRule::of_report(one).is_some())
        {
            if matches!(
                report.state,
                RuleState::Off { .. } | RuleState::NotKnown { .. }
            ) {
                continue;
            }
            let own = self.open().filter(|(_, one)| one.rule == report.rule.id);
            let mut ended: std::collections::BTreeMap<String, Instant> =
                own.map(|(id, one)| (id.clone(), one.at)).collect();
            for violation in report.violations() {
                let Some((id, at)) = item_id(report, violation).zip(violation.at) else {
                    continue;
                };
                let known = ended.remove(&id);
                if known != Some(at) && (known.is_some() || at >= opens_from) {
                    let rule = report.rule.id.clone();
                    self.record(&id, now, Some(RememberedViolation { rule, at }), now);
                }
            }
            for id in ended.into_keys() {
                self.record(&id, now, None, now);
            }
        }
        // A position that has hardly moved is not worth a write.
        let position = POSITION_MARGIN.before(checked_to);
        if self
            .compared_to
            .is_none_or(|at| POSITION_MARGIN.after(at) <= position)
        {
            self.compared_to = Some(position);
        }
        self.forget_long_closed(now);
    }
}

impl RuleReport {
    /// Adds violations that were found in other rows than those of this report.
    pub fn add_violations(&mut self, more: Vec<RuleViolation>, now: Instant) {
        let mut all = self.violations().to_vec();
        let mut known: std::collections::HashSet<_> =
            all.iter().map(|one| one.payment.clone()).collect();
        all.extend(
            more.into_iter()
                .filter(|one| known.insert(one.payment.clone())),
        );
        if all.len() > self.violations().len() {
            let since = all.iter().filter_map(|one| one.at).min().unwrap_or(now);
            self.state = RuleState::Violated {
                checked_at: now,
                breaches: all,
                since,
            };
        }
    }
}
