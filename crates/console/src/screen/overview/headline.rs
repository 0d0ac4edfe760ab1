//! The Overview's headline: what is wrong, what follows from it, how much money, and since when.

use super::next_step::provider_of_open_payments;
use crate::data::ConsoleData;
use crate::screen::style_for_alarm_level;
use crate::ui::{Line, StyleRole};
use monitor::alarm::{Alarm, AlarmAssessment, Consequence, Level};
use monitor::incident::{Incident, Queue, Subject, describe_attention};
use monitor::outcomes::RecentOutcomes;
use monitor::remark::Remark;
use monitor::responses::describe_too_few;
use monitor::snapshot::{Signal, Snapshot};
use monitor::trend::SignalCountHistory;
use payments::balance::PaymentState;
use payments::money::{ExactOrCappedCount, Totals};
use payments::next_step::NextStep;
use payments::time::{self, Instant, Now, Seconds, age, format_duration_for_prose};
use reconcile::is_live_reconciliation_rule;

/// The maximum length of a title, so that it can be read at a glance and leaves room for its time.
const MAX_TITLE_CHARS: usize = 44;

/// The columns beside a title and its note: three for the level's marker, and six that `Panel` needs between its corners.
const TITLE_AND_NOTE_MARGIN: usize = 9;

#[derive(Debug)]
pub struct Headline<'d> {
    /// The alarm that the headline tells, if any does.
    pub alarm: Option<&'d Alarm>,
    pub level: Level,
    title: String,
    pub sentence: String,
    pub money: String,
    since: Option<String>,
    trend: Option<String>,
}

/// Returns the alarms in the Overview's order. A rule that could not be checked comes after payments that are open.
pub fn ranked_alarms<'a>(assessment: &'a AlarmAssessment, list: &Incident) -> Vec<&'a Alarm> {
    let mut alarms = assessment.alarms_to_show();
    if !list.lines.is_empty()
        || alarms
            .iter()
            .any(|alarm| alarm.signal == Some(Signal::Pending))
    {
        alarms.sort_by_key(|alarm| alarm.is_about_unchecked_rules());
    }
    alarms
}

impl<'d> Headline<'d> {
    /// Chooses the first that applies: there is no data; current data has no alarm except about first reads; the first
    /// of `ranked_alarms`; the data is stale. Open payments take the place of an alarm about unchecked rules.
    pub fn new(data: &'d ConsoleData, list: &Incident, now: Now) -> Self {
        let Some((snapshot, assessment)) = data.snapshot_with_alarms() else {
            let title = if data.awaits_first_poll() {
                "Checking"
            } else {
                "NOT KNOWN"
            };
            return Self::plain(Level::NotKnown, title, "No data from the database yet.");
        };
        let is_outdated = data.data_freshness(now).is_outdated();
        let alarms = ranked_alarms(assessment, list);
        if !is_outdated
            && alarms
                .iter()
                .all(|alarm| snapshot.is_about_first_read(alarm))
        {
            return Self {
                since: snapshot
                    .outcomes
                    .and_then(|outcomes| outcomes.describe_last_paid(snapshot.db_now)),
                ..Self::without_alarm(data, snapshot, assessment, list)
            };
        }
        match alarms.first() {
            Some(alarm) if list.lines.is_empty() || !alarm.is_about_unchecked_rules() => {
                Self::of_alarm(data, assessment, alarm, list, now)
            }
            // A stale snapshot without alarms says nothing about the present.
            None => {
                let at = data.latest_poll.as_of_time_label();
                Self::plain(
                    Level::NotKnown,
                    "NOT KNOWN",
                    format!("The data is not current. At {at}: {}", assessment.all_clear),
                )
            }
            Some(_) => Self::plain(Level::Caution, "Payments are still open", ""),
        }
    }

    fn without_alarm(
        data: &ConsoleData,
        snapshot: &Snapshot,
        assessment: &AlarmAssessment,
        list: &Incident,
    ) -> Self {
        if let Some(failures) = snapshot
            .outcomes
            .and_then(RecentOutcomes::describe_failures)
        {
            return Self::plain(
                Level::Caution,
                failures,
                "Look for the reason in the service's log and at the provider.",
            );
        }
        if let Some(reads) = snapshot.describe_first_reads() {
            return Self::plain(Level::NotKnown, "Checking", reads);
        }
        if let Some(rates) = snapshot.rates.value()
            && let Some(too_few) = describe_too_few(rates, &data.setup.normals, snapshot.db_now)
        {
            return Self::plain(
                Level::Ok,
                "No alarm",
                format!("{too_few}. {}", assessment.all_clear),
            );
        }
        let is_judged = !snapshot
            .remarks
            .iter()
            .any(|remark| matches!(remark, Remark::Unjudged(_)));
        let title = if is_judged && list.lines.is_empty() {
            "All clear"
        } else {
            "No alarm"
        };
        let mut sentences = Vec::new();
        if !assessment.recovering.is_empty() && list.lines.is_empty() {
            sentences.push("The incident is over.");
        }
        sentences.extend(assessment.recovering.iter().map(|rate| &*rate.sentence));
        sentences.push(&assessment.all_clear);
        Self::plain(Level::Ok, title, sentences.join(" "))
    }

    fn plain(level: Level, title: impl Into<String>, sentence: impl Into<String>) -> Self {
        Self {
            alarm: None,
            level,
            title: title.into(),
            sentence: sentence.into(),
            money: String::new(),
            since: None,
            trend: None,
        }
    }

    fn of_alarm(
        data: &ConsoleData,
        assessment: &AlarmAssessment,
        alarm: &'d Alarm,
        list: &Incident,
        now: Now,
    ) -> Self {
        let is_current = !data.data_freshness(now).is_outdated();
        let is_about_open = assessment.waiting.is_some();
        let mut told = alarm.clone();
        if is_about_open && list.has_state(PaymentState::is_charged) {
            told.consequence = told.consequence.map(Consequence::with_confirmed_charge);
        }
        let is_asking = is_current && is_about_open && is_asking_first(data, list);
        let mut headline = Self::worded(data, told, list, is_asking);
        // A consequence that names the money makes a second amount needless.
        if !matches!(alarm.consequence, Some(Consequence::Money(_))) {
            headline.money = describe_money(assessment, alarm, list).replace(" + ", " · ");
        }
        let at = data.database_time_for_ages(now);
        headline.alarm = Some(alarm);
        headline.since = describe_start(alarm, at);
        if is_current {
            headline.trend = describe_trend(data, alarm, at);
        }
        headline
    }

    /// The title is the alarm's own words, unless the provider's first answer is awaited or the alarm's count differs
    /// from the checklist's. The level stands in for words that are too long or that report something NOT KNOWN.
    fn worded(data: &ConsoleData, told: Alarm, list: &Incident, is_asking: bool) -> Self {
        if is_asking {
            let title = format!("Asking {}", provider_of_open_payments(data));
            Self::plain(Level::NotKnown, title, format!("{}.", told.what))
        } else if count_differs_from_checklist(data, &told, list) {
            let title = describe_attention(list.needing_attention());
            Self::plain(told.level, title, told.summary_and_consequence())
        } else if told.level == Level::NotKnown || told.what.chars().count() > MAX_TITLE_CHARS {
            let title = told.level.as_str();
            Self::plain(told.level, title, told.summary_and_consequence())
        } else {
            let consequence = told.consequence.as_ref().map(ToString::to_string);
            Self::plain(told.level, told.what, consequence.unwrap_or_default())
        }
    }

    pub fn title_line(&self) -> Line {
        if self.level == Level::Ok {
            return Line::new(StyleRole::Ok, &self.title);
        }
        Line::new(
            style_for_alarm_level(self.level),
            format!("{} {}", self.level.line_marker().trim_start(), self.title),
        )
    }

    /// Returns the start and the trend, or only the start if both do not fit beside the title in `width` columns.
    pub fn note_that_fits(&self, width: usize) -> Line {
        let parts: Vec<&str> = self
            .since
            .iter()
            .chain(&self.trend)
            .map(String::as_str)
            .collect();
        let both = parts.join(", ");
        if self.title.chars().count() + both.len() + TITLE_AND_NOTE_MARGIN <= width {
            return Line::new(StyleRole::Dim, both);
        }
        Line::new(StyleRole::Dim, self.since.clone().unwrap_or_default())
    }

    /// Returns the title and its note, for where there is no frame to carry them.
    pub fn one_line(&self) -> Line {
        self.title_line()
            .append_plain("  ")
            .append_line(self.note_that_fits(usize::MAX))
    }
}

/// Whether the alarm counts purchases of the checklist, and has more or fewer of them than need attention.
fn count_differs_from_checklist(data: &ConsoleData, alarm: &Alarm, list: &Incident) -> bool {
    let Some(snapshot) = data.snapshot() else {
        return false;
    };
    let at_risk = snapshot.at_risk.as_ref().and_then(|all| all.count);
    let is_capped = matches!(at_risk, Some(ExactOrCappedCount::MoreThan(_)));
    if alarm.level == Level::NotKnown || is_capped || list.needing_attention() == 0 {
        return false;
    }
    let counted = if matches!(alarm.signal, Some(Signal::Stuck | Signal::Unknown)) {
        data.unresolved_records().len() + list.queued(Queue::Later)
    } else if (alarm.rule.as_deref()).is_some_and(is_live_reconciliation_rule) {
        usize::try_from(alarm.count).unwrap_or(usize::MAX)
    } else {
        return false;
    };
    counted != list.needing_attention()
}

/// While payments are open, their money replaces the alarm's own sum: what was charged if any was, else all that is at risk.
fn describe_money(assessment: &AlarmAssessment, alarm: &Alarm, list: &Incident) -> String {
    if assessment.waiting.is_none() {
        alarm.money.to_string()
    } else if list.has_state(PaymentState::is_charged) {
        charged_money(list)
    } else {
        assessment.at_risk.to_string()
    }
}

/// Sums the lines whose customers were charged. Those that are not checked yet may add to it.
fn charged_money(list: &Incident) -> String {
    let charged = list
        .lines
        .iter()
        .filter(|(key, _)| key.subject.is_charged());
    let money: Totals = charged.flat_map(|(_, line)| line.money.iter()).collect();
    let may_be_more = list.lines.keys().any(|key| {
        matches!(
            key.subject,
            Subject::Unasked | Subject::Unlisted | Subject::Payment(PaymentState::NotKnown)
        )
    });
    if may_be_more && !money.is_empty() {
        format!("at least {money}")
    } else {
        money.to_string()
    }
}

fn describe_start(alarm: &Alarm, at: Instant) -> Option<String> {
    let since = alarm.since?;
    Some(format!(
        "since {} ({})",
        time::format_hh_mm_dated_unless_today(since, at),
        format_duration_for_prose(age(since, at))
    ))
}

/// Whether the provider is being asked, and has not answered about any payment yet.
fn is_asking_first(data: &ConsoleData, list: &Incident) -> bool {
    data.asks_in_background()
        && list.count(|step| step == NextStep::LookUp) > 0
        && list.count(|step| step != NextStep::LookUp) == 0
        && list.queued(Queue::Escalated) == 0
}

/// Describes whether the number of stuck or unknown payments is rising or falling, or returns `None` if that is not
/// known.
fn describe_trend(data: &ConsoleData, first: &Alarm, at: Instant) -> Option<String> {
    let signal = first
        .signal
        .filter(|signal| matches!(signal, Signal::Stuck | Signal::Unknown))?;
    if let Some((_, peak)) = data
        .histories
        .get(&signal)
        .and_then(SignalCountHistory::recent_peak_if_count_has_fallen)
    {
        // The headline may count both signals together, so the peak says which one it is of.
        let counted = if signal == Signal::Stuck || !data.has_idempotency_table() {
            "stuck"
        } else {
            "unknown"
        };
        return Some(format!("down from {peak} {counted}"));
    }
    let snapshot = data.snapshot()?;
    let waiting = data.unresolved_records();
    let counted = snapshot.signal_count(signal)?.count.lower_bound();
    if u64::try_from(waiting.len()).is_ok_and(|listed| listed < counted) {
        return None;
    }
    let (window, words) = match age(first.since?, at).0 {
        0..=300 => (Seconds(60), "minute"),
        301..=7_200 => (Seconds(600), "10 min"),
        _ => (Seconds(3_600), "hour"),
    };
    let new = waiting
        .iter()
        .filter(|record| record.created_at > window.before(at))
        .count();
    Some(if new == 0 {
        format!("none new in the last {words}")
    } else {
        format!("{new} new in the last {words}")
    })
}
