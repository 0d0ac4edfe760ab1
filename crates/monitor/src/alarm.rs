//! Turns a snapshot of the database into alarms.
//!
//! The headline of the Overview screen and the output of `unstuck check` both come from this
//! module. They differ only while a rate is falling back after an incident: `check` still warns then.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::responses::ErrorStatus;
use crate::snapshot::{Signal, SignalCount, Snapshot};
use count::ShownCount;
use guard::approval::{ResumeRequest, ResumeRequestState};
use payments::money::{MoneyAtRisk, Totals};
use payments::time::{self, Instant};
use reconcile::rule::{RuleReport, RuleState};

mod consequence;
mod count;
pub mod decided;
mod failed_calls;
mod incomplete;
mod rates;
mod readiness;
mod settlement;
mod undecided;
mod unresolved;
mod violations;

pub use consequence::Consequence;
pub use rates::{RecoveringRate, format_tenths_as_percent};
pub use violations::describe_violations;

/// The severity of an alarm, ordered from the least to the most severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    Ok,
    /// Needs attention soon, but not at once.
    Caution,
    /// The state could not be determined. This is more severe than `Caution`.
    NotKnown,
    Critical,
}

impl Level {
    /// Returns the two-character marker that is printed before a line of this level.
    pub fn line_marker(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Caution => " !",
            Self::NotKnown => " ?",
            Self::Critical => "!!",
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Caution => "CAUTION",
            Self::NotKnown => "NOT KNOWN",
            Self::Critical => "CRITICAL",
        }
    }
}

/// The alarm thresholds from the `[normal]` configuration section, by the name of the monitored count. A count that is
/// not configured has no entry.
pub type AlarmThresholds = BTreeMap<String, u64>;

/// A problem that needs a person, with the suggested next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// Identifies the problem across polls: a signal's name, a rule's id, `409`, `422` or `5xx`.
    pub key: String,
    pub level: Level,
    /// A short summary such as `6 payments stuck`. It has no full stop, because it is also used as
    /// a label.
    pub what: String,
    /// One or two sentences on what the alarm's problem leads to.
    pub consequence: Option<Consequence>,
    /// The number of payments, rows or findings that the alarm concerns. It is 1 for an alarm that counts nothing.
    #[serde(default)]
    pub count: u64,
    /// The total amount of money that the alarm concerns, by currency.
    pub money: Totals,
    pub since: Option<Instant>,
    /// The monitored count, such as stuck records, that raised this alarm, if any.
    pub signal: Option<Signal>,
    /// The id of the rule that raised this alarm, if any.
    pub rule: Option<String>,
    pub next: String,
}

impl Alarm {
    fn new(key: &str, level: Level, what: String, next: impl Into<String>) -> Self {
        let (consequence, money) = (None, Totals::default());
        Self {
            key: key.to_owned(),
            level,
            what,
            consequence,
            count: 1,
            money,
            since: None,
            signal: None,
            rule: None,
            next: next.into(),
        }
    }

    /// Returns the status whose rate this alarm is about, if any.
    pub fn error_status(&self) -> Option<ErrorStatus> {
        ErrorStatus::ALL
            .into_iter()
            .find(|status| status.code() == self.key)
    }

    pub(crate) fn is_about_failed_queries(&self) -> bool {
        self.key == "not_answered"
    }

    /// Returns true if the alarm only says that some rules could not be checked.
    pub fn is_about_unchecked_rules(&self) -> bool {
        self.key == "rules_not_known"
    }

    /// Returns true if the alarm says that the data is old or incomplete.
    pub(crate) fn is_data_warning(&self) -> bool {
        self.key == "data_in_doubt" || self.is_about_failed_queries()
    }

    /// Returns the summary and the consequence as full sentences.
    pub fn summary_and_consequence(&self) -> String {
        let mut text = self.what.clone();
        if !text.ends_with('.') {
            text.push('.');
        }
        if let Some(consequence) = &self.consequence {
            text.push(' ');
            text.push_str(&consequence.to_string());
        }
        text
    }
}

/// All alarms of one snapshot, and the overall level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlarmAssessment {
    /// The level of the worst alarm, in the order critical, not known, caution, OK.
    pub level: Level,
    /// The alarms, worst first.
    pub alarms: Vec<Alarm>,
    /// One alarm that combines all stuck payments and all payments with an unknown outcome.
    pub waiting: Option<Alarm>,
    /// The total amount of all payments that are stuck or have an unknown outcome. It does not depend on which alarm is
    /// the most severe.
    pub at_risk: MoneyAtRisk,
    /// The sentence to show when there is no alarm. It mentions only what was actually checked.
    pub all_clear: String,
    /// The rates that are only falling back. A console has them here and not among its alarms.
    #[serde(skip)]
    pub recovering: Vec<RecoveringRate>,
    /// When the last payment was finished, as far as a console knows.
    #[serde(skip)]
    pub finished_at: Option<Instant>,
}

impl AlarmAssessment {
    /// Returns the alarms to show, worst first. The alarms about stuck, unknown-outcome and pending
    /// payments are merged into one. It also stands for the 409s that the retries of stuck records get.
    pub fn alarms_to_show(&self) -> Vec<&Alarm> {
        let has_stuck = self
            .alarms
            .iter()
            .any(|alarm| alarm.signal == Some(Signal::Stuck));
        let is_merged = |alarm: &&Alarm| {
            matches!(
                alarm.signal,
                Some(Signal::Stuck | Signal::Unknown | Signal::Pending)
            ) || (has_stuck && alarm.error_status() == Some(ErrorStatus::Conflict))
        };
        self.waiting
            .iter()
            .chain(
                self.alarms
                    .iter()
                    .filter(|alarm| self.waiting.is_none() || !is_merged(alarm)),
            )
            .collect()
    }
}

/// Returns the alarm level of one monitored count, such as stuck records. A count above its threshold is critical if
/// money may have moved, and a caution otherwise.
pub fn signal_alarm_level(counted: &SignalCount, normals: &AlarmThresholds) -> Level {
    let normal = normals.get(counted.signal.as_str()).copied().unwrap_or(0);
    if counted.count.lower_bound() <= normal {
        return Level::Ok;
    }
    match counted.signal {
        Signal::Unknown | Signal::Stuck => Level::Critical,
        Signal::Pending | Signal::Outbox | Signal::Webhooks | Signal::Escalated => Level::Caution,
        // An open transaction is normal; it is shown as a cause, not raised as an alarm.
        Signal::Xmin => Level::Ok,
    }
}

/// Computes the alarms and the overall level of a snapshot. The level is OK only if every query for
/// the mapped tables has succeeded.
pub fn compute_alarms_for_snapshot(
    snapshot: &Snapshot,
    normals: &AlarmThresholds,
) -> AlarmAssessment {
    let mut alarms: Vec<Alarm> = Signal::ALL
        .into_iter()
        .filter_map(|signal| match snapshot.signal_count(signal) {
            Some(counted) => {
                alarm_for_signal_count(counted, ShownCount::Counted(counted.count), normals)
            }
            // The count failed, but the list shows some rows, so there are at least that many.
            None => {
                incomplete::fallback_count_from_payment_list(snapshot, signal).and_then(|counted| {
                    alarm_for_signal_count(
                        &counted,
                        ShownCount::AtLeast(counted.count.lower_bound()),
                        normals,
                    )
                })
            }
        })
        .collect();
    decided::downgrade_alarms_awaiting_service(snapshot, &mut alarms);
    failed_calls::downgrade_alarm(snapshot, &mut alarms);
    alarms.extend(unclaimed_retries_alarm(snapshot));
    alarms.extend(incomplete::incomplete_data_alarms(snapshot));
    alarms.extend(violations::rule_violation_alarms(snapshot));
    // A violated rule may explain a rate, so it comes first.
    alarms.extend(rates::rate_alarms(snapshot, normals));
    alarms.extend(settlement::open_breaks_alarm(snapshot));
    alarms.extend(
        snapshot
            .readiness
            .iter()
            .flat_map(readiness::readiness_alarms),
    );
    rates::withhold_accepting_lines(snapshot, &mut alarms);
    undecided::withhold_certainty(snapshot, &mut alarms);
    alarms.sort_by_key(|alarm| std::cmp::Reverse(alarm.level));
    let level = alarms
        .iter()
        .map(|alarm| alarm.level)
        .max()
        .unwrap_or(Level::Ok);
    let at_risk = incomplete::money_at_risk(snapshot);
    let waiting = unresolved::unresolved_payments_alarm(snapshot, &alarms, &at_risk);
    AlarmAssessment {
        level,
        alarms,
        waiting,
        at_risk,
        all_clear: all_clear_sentence(snapshot),
        recovering: Vec::new(),
        finished_at: None,
    }
}

/// Builds the all-clear sentence for a snapshot without alarms. The sentence says what was checked.
fn all_clear_sentence(snapshot: &Snapshot) -> String {
    let holds = |report: &&RuleReport| matches!(report.state, RuleState::Holds { .. });
    let youngest = snapshot
        .rules
        .iter()
        .filter_map(RuleReport::checked_back_to)
        .max();
    let rules = match snapshot.rules.iter().filter(holds).count() {
        0 => "no rule can be checked".to_owned(),
        1 => "1 rule was checked, with no violations".to_owned(),
        all => format!("{all} rules were checked, with no violations"),
    };
    let window = youngest.map_or_default(|at| {
        format!(
            " for rows since {}",
            time::format_hh_mm_dated_unless_today(at, snapshot.db_now)
        )
    });
    let has_any = |signal| {
        snapshot
            .signal_count(signal)
            .is_some_and(|counted| counted.count.lower_bound() > 0)
    };
    let open = if has_any(Signal::Stuck) || has_any(Signal::Unknown) {
        "The number of stuck or unknown payments is within the normal limits"
    } else {
        "Nothing stuck, nothing unknown"
    };
    let live = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "P1")
        .map(|report| &report.state);
    let caveat = if let Some(RuleState::Off { why }) = live {
        format!(" Not compared with the provider: {why}")
    } else {
        String::new()
    };
    format!("{open}; {rules}{window}.{caveat}")
}

fn alarm_for_signal_count(
    counted: &SignalCount,
    n: ShownCount,
    normals: &AlarmThresholds,
) -> Option<Alarm> {
    let level = signal_alarm_level(counted, normals);
    if level == Level::Ok {
        return None;
    }
    let s = n.plural_ending();
    let (what, consequence, next) = match counted.signal {
        Signal::Unknown => (
            format!("{n} payment{s} with unknown outcome"),
            "Customers may have been charged.",
            "In tab 3, open the oldest and press l to look it up (no charge).",
        ),
        Signal::Stuck => (
            format!("{n} record{s} stuck"),
            "Customers may have been charged.",
            "In tab 2, open the oldest and press l to look it up (no charge).",
        ),
        Signal::Pending => (
            format!("{n} payment{s} pending too long"),
            "The provider has not reported a final result yet.",
            "In tab 3, open the oldest with Enter.",
        ),
        Signal::Outbox => (
            format!("{n} event{s} not published"),
            "Other systems have not been told about the payment yet.",
            "Check the outbox relay.",
        ),
        Signal::Webhooks => (
            format!("{n} provider event{s} received but not applied"),
            "",
            "Check the webhook worker.",
        ),
        Signal::Escalated => (
            format!("{n} record{s} escalated and not yet claimed"),
            "",
            "Tab 8 shows who escalated which record.",
        ),
        Signal::Xmin => return None,
    };
    Some(Alarm {
        consequence: (!consequence.is_empty()).then(|| Consequence::Other(consequence.to_owned())),
        count: counted.count.lower_bound(),
        money: counted.money.clone(),
        since: counted.oldest,
        signal: Some(counted.signal),
        ..Alarm::new(counted.signal.as_str(), level, what, next)
    })
}

/// Raises an alarm for retry requests that the payment service's recovery worker has not claimed. No alarm is raised if
/// the retry requests cannot be read, because many databases have no table for them.
fn unclaimed_retries_alarm(snapshot: &Snapshot) -> Option<Alarm> {
    let open = snapshot
        .resumes
        .value()?
        .iter()
        .filter(|one| one.state == ResumeRequestState::Unanswered);
    let open: Vec<&ResumeRequest> = open.collect();
    let since = open.iter().map(|one| one.at).min()?;
    let n = open.len();
    let s = if n == 1 { "" } else { "s" };
    let next = "See tab 8. Call the team that runs the recoverer, or press a, then w to withdraw the \
     request.";
    Some(Alarm {
        consequence: Some(Consequence::Other(
            "Your service's recoverer may not be running.".to_owned(),
        )),
        money: open.iter().map(|request| request.money.as_ref()).collect(),
        count: u64::try_from(n).unwrap_or(u64::MAX),
        since: Some(since),
        ..Alarm::new(
            "recoverer",
            Level::Caution,
            format!("{n} retry request{s} not claimed"),
            next,
        )
    })
}

/// Builds the status line of `unstuck check` from the worst alarm and the number of other alarms.
pub fn check_command_status_line(assessment: &AlarmAssessment, now: Instant) -> String {
    let shown = assessment.alarms_to_show();
    let Some(worst) = shown.first() else {
        return format!("{}: {}", Level::Ok.as_str(), assessment.all_clear);
    };
    let mut line = format!(
        "{}: {}",
        assessment.level.as_str(),
        worst.summary_and_consequence()
    );
    // This counts each payment once, and includes those without a known amount.
    let money = if assessment.waiting.is_some() {
        assessment.at_risk.to_string()
    } else {
        worst.money.to_string()
    };
    if !money.is_empty() {
        line = format!("{line} At risk {money}.");
    }
    if let Some(since) = worst.since {
        line = format!(
            "{line} Since {} ({}).",
            time::format_hh_mm_dated_unless_today(since, now),
            time::format_duration_for_prose(time::age(since, now))
        );
    }
    match shown.len().saturating_sub(1) {
        0 => line,
        1 => format!("{line} And 1 more alarm."),
        more => format!("{line} And {more} more alarms."),
    }
}
