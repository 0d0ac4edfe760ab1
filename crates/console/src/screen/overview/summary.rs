//! The Overview's summary: the headline, the checklist, what to do, what was done, and why.

use super::next_step::{provider_of_open_payments, suggest_next_action};
use super::{OverviewLinkTarget, OverviewRow, style_for_alarm_level};
use crate::data::ConsoleData;
use crate::data::checklist::{Checklist, Queue};
use crate::data::latest_poll::DataFreshness;
use crate::data::open_payments::OverviewPaymentGroup;
use crate::msg::ReportStatus;
use crate::navigation::ScreenId;
use crate::retry_text;
use crate::ui::{Line, StyleRole};
use guard::payment_state::PaymentState;
use monitor::alarm::{
    self, Alarm, AlarmAssessment, Level, MAY_BE_CHARGED_WARNING, UNKNOWN_OUTCOME_SUFFIX,
};
use monitor::approvals::pending_approvals_sentence;
use monitor::cause::{self, RecordsWithSameCause};
use monitor::snapshot::{ChangeEvent, Signal, Snapshot};
use monitor::store_error::StoreError;
use monitor::trend::SignalCountHistory;
use payments::next_step::NextStep;
use payments::rule::RuleReport;
use payments::text::glyphs::Charset;
use payments::time::{
    self, Instant, Now, Seconds, age, format_duration_for_prose, format_time_of_day,
};

mod checklist;
mod others;

pub(super) use others::beyond_checklist;

/// The maximum number of causes of stuck payments that the Overview shows.
const MAX_CAUSES_SHOWN: usize = 3;
/// The maximum number of recent changes, such as deploys, that the Overview shows.
const MAX_CHANGE_EVENTS_SHOWN: usize = 3;
/// The maximum length of a badge, so that it can be read at a glance.
const MAX_ALARM_BADGE_CHARS: usize = 48;
/// The width of the label in front of a detail line of the Overview.
const LABEL_WIDTH: usize = 14;
/// The maximum length in characters of the text that describes an incident's cause, or a change such as a deploy.
const MAX_DATABASE_TEXT_CHARS: usize = 110;

/// Returns everything that Enter can open from the Overview, in screen order.
pub fn overview_link_targets(data: &ConsoleData) -> Vec<OverviewLinkTarget> {
    let Some(snapshot) = data.snapshot() else {
        return vec![];
    };
    let mut items = Vec::new();
    for item in overview_summary_rows(data, usize::MAX, Now(snapshot.db_now))
        .into_iter()
        .filter_map(|row| row.item)
    {
        if !items.contains(&item) {
            items.push(item);
        }
    }
    items
}

pub(super) fn link_target_for_alarm(alarm: &Alarm) -> Option<OverviewLinkTarget> {
    if let Some(rule) = &alarm.rule {
        return Some(OverviewLinkTarget::Rule(rule.clone()));
    }
    if alarm.is_waiting_for_service() {
        return Some(OverviewLinkTarget::Screen(ScreenId::AUDIT_LOG));
    }
    if alarm.is_about_settlement_breaks() {
        return Some(OverviewLinkTarget::Screen(ScreenId::SETTLEMENT));
    }
    let Some(signal) = alarm.signal else {
        return alarm
            .is_http_error_spike()
            .then_some(OverviewLinkTarget::Screen(ScreenId::KEY_CONFLICTS));
    };
    let screen = match signal {
        Signal::Stuck => ScreenId::STUCK_PAYMENTS,
        Signal::Unknown | Signal::Pending => ScreenId::UNKNOWN_OUTCOME,
        Signal::Escalated => ScreenId::AUDIT_LOG,
        Signal::Outbox | Signal::Webhooks | Signal::Xmin => return None,
    };
    Some(OverviewLinkTarget::Screen(screen))
}

/// Returns all rows of the Overview's summary, wrapped to `width`.
pub fn overview_summary_rows(data: &ConsoleData, width: usize, now: Now) -> Vec<OverviewRow> {
    let Some((snapshot, assessment)) = data.snapshot_with_alarms() else {
        return no_data_rows(data);
    };
    let at = data.database_time_for_ages(now);
    let old = stale_data_advice(data, snapshot, now);
    let list = data.checklist();
    let mut story = SummaryBuilder {
        rows: Vec::new(),
        width,
    };
    let alarms = assessment.alarms_to_show();
    match alarms.first() {
        None => story.add_all_clear_line(data, assessment, old),
        Some(first) => {
            if old.is_none() && assessment.waiting.is_some() && is_asking_first(data, &list) {
                story.add_asking_headline(data, first);
            } else {
                story.add_headline(&reword_alarm_after_look_ups(data, assessment, first, &list));
            }
            story.add_amount_start_and_trend(
                assessment,
                first,
                at,
                describe_trend(data, first, at).filter(|_| old.is_none()),
            );
        }
    }
    story.add_checklist(data, &list);
    story.add_row_with_link_target(Line::empty(), None);
    let step = suggest_next_action(data, &list).filter(|_| old.is_none());
    if let Some(old) = old {
        story.add_labelled_line("DO", Line::plain(old), None);
    } else if let Some(step) = &step {
        // A line of the checklist has the cursor itself.
        let item = (step.item.as_ref()).filter(|item| !matches!(item, OverviewLinkTarget::Line(_)));
        story.add_labelled_line("DO", step.to_styled_line(), item);
    }
    story.add_runbook_lines(data, assessment);
    if let Some(done) = snapshot.details.work.sentence(at) {
        let item = OverviewLinkTarget::Screen(ScreenId::AUDIT_LOG);
        story.add_labelled_line("DONE", Line::plain(done), Some(&item));
    }
    if let Some((ReportStatus::Closed, written)) = data.report.filter(|_| list.lines.is_empty()) {
        let text = format!(
            "The report of {} says Closed.",
            time::format_hh_mm_dated_unless_today(written, at)
        );
        story.add_labelled_line("", Line::new(StyleRole::Heading, text), None);
    }
    match alarms.first() {
        Some(_) if assessment.waiting.is_some() => story.add_causes_section(data, snapshot, at),
        Some(first) if !first.is_waiting_for_service() => {
            story.add_change_events_before_alarm(first, snapshot, &list);
        }
        Some(_) | None => {}
    }
    story.add_other_alarms(snapshot, assessment, &list);
    let is_another_alarm = assessment.alarms.iter().any(Alarm::is_waiting_for_service);
    if let Some(remark) = alarm::decided::waiting_for_service_remark(snapshot, assessment)
        .filter(|_| !is_another_alarm)
    {
        let line = Line::new(StyleRole::Info, format!(" i {remark}. See tab "))
            .append_styled(StyleRole::Key, "8");
        story.add_wrapped_line(&line, 3, None);
    }
    // A clean reconciliation is hidden when stale, and goes last so that it pushes no alarm off a
    // small screen.
    if old.is_none() {
        story.add_all_clear(data, snapshot, &list, at);
    }
    story.add_payments_not_at_risk(snapshot, &list);
    for remark in &snapshot.remarks {
        story.add_wrapped_line(&Line::new(StyleRole::Info, format!(" i {remark}")), 3, None);
    }
    let is_next =
        step.is_some_and(|step| matches!(step.item, Some(OverviewLinkTarget::Approval(..))));
    if let Some(waits) = pending_approvals_sentence(snapshot, at).filter(|_| !is_next) {
        let item = OverviewLinkTarget::Screen(ScreenId::AUDIT_LOG);
        story.add_row_with_link_target(
            Line::new(StyleRole::Info, format!(" i {waits}.")),
            Some(item),
        );
    }
    if let Some(line) = retry_text::open_retries_summary_line(data, snapshot, now) {
        story.add_row_with_link_target(line, None);
    }
    if let Some(line) = excess_privilege_line(data) {
        story.add_wrapped_line(&line, 3, None);
    }
    story.rows.pop_if(|last| last.line.plain_text().is_empty());
    story.rows
}

/// Whether the provider is being asked, and has not answered about any payment yet.
fn is_asking_first(data: &ConsoleData, list: &Checklist) -> bool {
    data.asks_in_background()
        && list.count(|step| step == NextStep::LookUp) > 0
        && list.count(|step| step != NextStep::LookUp) == 0
        && list.queued(Queue::Escalated) == 0
}

/// Brings the alarm about stuck payments up to date with what the provider has said about them.
fn reword_alarm_after_look_ups(
    data: &ConsoleData,
    assessment: &AlarmAssessment,
    alarm: &Alarm,
    list: &Checklist,
) -> Alarm {
    let mut alarm = alarm.clone();
    if assessment.waiting.is_none() {
        return alarm;
    }
    if list.has_state(|_| true) || !data.has_idempotency_table() {
        alarm.what = alarm
            .what
            .replace(&format!(" or {UNKNOWN_OUTCOME_SUFFIX}"), "");
        alarm.what = alarm.what.replace(UNKNOWN_OUTCOME_SUFFIX, "stuck");
    }
    if list.has_state(PaymentState::is_charged) {
        alarm.consequence = alarm
            .consequence
            .replace(MAY_BE_CHARGED_WARNING, "Customers were charged.");
    }
    alarm
}

fn no_data_rows(data: &ConsoleData) -> Vec<OverviewRow> {
    let unfit = matches!(
        data.latest_poll.errors.back().map(|last| &last.why),
        Some(StoreError::CannotAnswer { .. })
    );
    let next = if unfit {
        "press q to quit, then run: unstuck init"
    } else {
        "wait for the first poll, or run: unstuck doctor"
    };
    let badge = Line::new(StyleRole::BadgeUnknown, " ? NOT KNOWN ")
        .append_plain("   No data from the database yet.");
    [
        badge,
        Line::empty(),
        Line::new(StyleRole::Heading, "DO   ").append_plain(next),
    ]
    .map(|line| OverviewRow { line, item: None })
    .into()
}

/// Returns the advice for a stale snapshot, which replaces the advice of its alarms.
fn stale_data_advice(data: &ConsoleData, snapshot: &Snapshot, now: Now) -> Option<&'static str> {
    match data.data_freshness(now) {
        DataFreshness::Lost(_) => {
            Some("check the database first. The console keeps reconnecting; press r to try now.")
        }
        DataFreshness::Stale(_) if snapshot.behind > Seconds(0) => {
            Some("connect to the primary. This standby is lagging, so the numbers are old.")
        }
        DataFreshness::Stale(_) => Some("wait for the next poll; the numbers are old."),
        DataFreshness::Paused(_) => Some("the display is paused. Press p to return to live data."),
        DataFreshness::Waiting | DataFreshness::Fresh(_) | DataFreshness::Ageing(_) => None,
    }
}

struct SummaryBuilder {
    rows: Vec<OverviewRow>,
    width: usize,
}

impl SummaryBuilder {
    fn add_row_with_link_target(&mut self, line: Line, item: Option<OverviewLinkTarget>) {
        self.rows.push(OverviewRow { line, item });
    }

    /// Adds a line, wrapped with this indent.
    fn add_wrapped_line(&mut self, line: &Line, indent: usize, item: Option<&OverviewLinkTarget>) {
        let rows = line.wrap(self.width.saturating_sub(3), indent, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| OverviewRow {
            line,
            item: item.cloned(),
        }));
    }

    fn add_labelled_line(&mut self, label: &str, words: Line, item: Option<&OverviewLinkTarget>) {
        self.add_wrapped_line(
            &Line::new(StyleRole::Heading, format!("{label:<5}")).append_line(words),
            5,
            item,
        );
    }

    fn add_asking_headline(&mut self, data: &ConsoleData, first: &Alarm) {
        let provider = provider_of_open_payments(data).to_uppercase();
        let line = Line::new(StyleRole::BadgeUnknown, format!(" ? ASKING {provider} "))
            .append_plain("   ")
            .append_styled(StyleRole::Heading, format!("{}.", first.what));
        self.add_wrapped_line(&line, 4, None);
    }

    fn add_headline(&mut self, first: &Alarm) {
        let (badge, role) = match first.level {
            Level::Critical => ("!!", StyleRole::BadgeCritical),
            Level::Caution => (" !", StyleRole::BadgeCaution),
            // The sentence already says NOT KNOWN.
            Level::NotKnown | Level::Ok => {
                return self.add_alarm_line(
                    first.level,
                    &first.summary_and_consequence(),
                    "",
                    None,
                );
            }
        };
        let short = first.what.chars().count() <= MAX_ALARM_BADGE_CHARS;
        let what = if short {
            first.what.to_uppercase()
        } else {
            first.level.as_str().to_owned()
        };
        let words = if short {
            first.consequence.clone()
        } else {
            first.summary_and_consequence()
        };
        let line = Line::new(role, format!(" {badge} {what} "))
            .append_plain("   ")
            .append_styled(StyleRole::Heading, words);
        self.add_wrapped_line(&line, 4, None);
    }

    /// Adds an alarm's amount of money, start time and trend to the Overview's summary. Whichever of the three does not
    /// fit on the row moves to the next row as a whole.
    fn add_amount_start_and_trend(
        &mut self,
        assessment: &AlarmAssessment,
        first: &Alarm,
        at: Instant,
        trend: Option<String>,
    ) {
        let money = if assessment.waiting.is_some() {
            assessment.at_risk.to_string()
        } else {
            first.money.to_string()
        };
        let money =
            (!first.consequence.contains(&money)).then(|| Line::plain(money.replace(" + ", " · ")));
        let since = first.since.map(|since| {
            let is_exact = age(since, at) < Seconds(3_600) && !first.is_http_error_spike();
            let when = if is_exact {
                format_time_of_day(since)
            } else {
                time::format_hh_mm_dated_unless_today(since, at)
            };
            Line::new(StyleRole::Dim, "since ").append_plain(format!(
                "{when} ({})",
                format_duration_for_prose(age(since, at))
            ))
        });
        let mut row = Line::empty();
        for part in [money, since, trend.map(Line::plain)].into_iter().flatten() {
            let taken = row.width(Charset::Unicode);
            if taken > 0 && taken + part.width(Charset::Unicode) + 7 > self.width {
                self.add_wrapped_line(&std::mem::take(&mut row), 4, None);
            }
            row = row.append_plain("    ").append_line(part);
        }
        self.add_wrapped_line(&row, 4, None);
    }

    fn add_all_clear_line(
        &mut self,
        data: &ConsoleData,
        assessment: &AlarmAssessment,
        old: Option<&str>,
    ) {
        let calm = &assessment.all_clear;
        let line = match old {
            // A stale snapshot without alarms says nothing about the present.
            Some(_) => Line::new(StyleRole::BadgeUnknown, " ? NOT KNOWN ").append_plain(format!(
                "   The data is not current. At {}: {calm}",
                data.latest_poll.as_of_time_label()
            )),
            None => {
                Line::new(StyleRole::Good, "ok   ").append_styled(StyleRole::Heading, calm.clone())
            }
        };
        self.add_wrapped_line(&line, 5, None);
    }

    fn add_causes_section(&mut self, data: &ConsoleData, snapshot: &Snapshot, at: Instant) {
        let groups = data.payments_grouped_by_cause();
        let Some(first) = groups.first() else { return };
        let changes = cause::change_events_before_incident(first.since, snapshot);
        let off = cause::recovery_worker_off_event(snapshot);
        let digits = first.count_label().len();
        let (shown, rest) = groups.split_at(groups.len().min(MAX_CAUSES_SHOWN));
        for (place, group) in shown.iter().enumerate() {
            self.add_cause_line(if place == 0 { "WHY" } else { "" }, group, digits);
            if place == 0 {
                self.add_recent_service_change_lines(&changes, Some(group.since));
            }
        }
        if !rest.is_empty() {
            let count: usize = rest.iter().map(|group| group.records.len()).sum();
            let text = format!("{count:>digits$} more with {} other causes", rest.len());
            self.add_labelled_line("", Line::new(StyleRole::Dim, text), None);
        }
        if let Some(off) = off {
            let when = time::format_hh_mm_dated_unless_today(off.at, at);
            let who = off
                .who
                .as_ref()
                .map(|who| format!("{who}, "))
                .unwrap_or_default();
            self.add_detail_line("no recovery", &format!("{} ({who}{when})", off.what));
        }
    }

    fn add_cause_line(&mut self, label: &str, group: &RecordsWithSameCause, digits: usize) {
        let count = group.count_label();
        let noun = if count == "1" { "payment " } else { "payments" };
        let line = Line::new(
            StyleRole::Heading,
            format!("{label:<5}{count:>digits$} {noun}   "),
        )
        .append_plain(truncate_database_text(&group.why));
        let item = OverviewLinkTarget::Payments(OverviewPaymentGroup::Cause(group.why.clone()));
        self.add_wrapped_line(&line, digits + 17, Some(&item));
    }

    /// Adds the changes, such as deploys, that preceded an alarm without stuck payments. The start of an HTTP error
    /// spike is known to the minute, and a charge's time to the second.
    fn add_change_events_before_alarm(
        &mut self,
        first: &Alarm,
        snapshot: &Snapshot,
        list: &Checklist,
    ) {
        let Some(since) = first.since else { return };
        let changes = cause::change_events_before_incident(
            Seconds(if first.is_http_error_spike() { 60 } else { 1 }).after(since),
            snapshot,
        );
        let broken = snapshot
            .rules
            .iter()
            .filter(|report| Some(&report.rule.id) == first.rule.as_ref());
        let oldest = broken
            .flat_map(RuleReport::violations)
            .min_by_key(|breach| breach.at)
            .filter(|_| beyond_checklist(first, snapshot, list).is_some());
        if oldest.is_none() && changes.is_empty() {
            return;
        }
        let facts = Line::new(
            StyleRole::Dim,
            "no proven cause; these are the known facts:",
        );
        self.add_labelled_line("WHY", facts, None);
        if let Some(oldest) = oldest {
            self.add_detail_line("oldest case", &oldest.detail);
        }
        self.add_recent_service_change_lines(
            &changes,
            Some(since).filter(|_| !first.is_http_error_spike()),
        );
    }

    fn add_recent_service_change_lines(
        &mut self,
        changes: &[&ChangeEvent],
        since: Option<Instant>,
    ) {
        for change in changes.iter().take(MAX_CHANGE_EVENTS_SHOWN) {
            let when = match since.map(|since| age(change.at, since)) {
                Some(Seconds(0)) => "just before".to_owned(),
                Some(earlier) => format!("{} earlier", format_duration_for_prose(earlier)),
                None => format_time_of_day(change.at),
            };
            self.add_detail_line(&when, &format!("{} {}", change.kind, change.what));
        }
        if changes.len() > MAX_CHANGE_EVENTS_SHOWN {
            self.add_detail_line(
                "",
                &format!(
                    "and {} earlier changes",
                    changes.len() - MAX_CHANGE_EVENTS_SHOWN
                ),
            );
        }
    }

    fn add_detail_line(&mut self, label: &str, words: &str) {
        let words = truncate_database_text(words);
        self.add_wrapped_line(
            &Line::new(StyleRole::Dim, format!("     {label:<LABEL_WIDTH$} ")).append_plain(words),
            LABEL_WIDTH + 6,
            None,
        );
    }

    /// Adds the team's runbooks for the alarms, with the worst alarm first.
    fn add_runbook_lines(&mut self, data: &ConsoleData, assessment: &AlarmAssessment) {
        let mut texts: Vec<&String> = assessment
            .alarms
            .iter()
            .filter_map(|alarm| data.setup.team.runbooks.get(&alarm.key))
            .collect();
        texts.dedup();
        for text in texts.into_iter().take(2) {
            self.add_labelled_line(
                "",
                Line::new(StyleRole::Dim, "runbook ").append_plain(text),
                None,
            );
        }
    }

    fn add_alarm_line(
        &mut self,
        level: Level,
        what: &str,
        more: &str,
        item: Option<&OverviewLinkTarget>,
    ) {
        let line = Line::new(
            style_for_alarm_level(level),
            format!("{} {what}", level.line_marker()),
        )
        .append_plain(format!("   {more}"));
        self.add_wrapped_line(&line, 3, item);
    }
}

/// Truncates text from the database, so that it cannot push the next step off the screen.
fn truncate_database_text(text: &str) -> String {
    text.chars()
        .take(MAX_DATABASE_TEXT_CHARS)
        .chain(text.chars().nth(MAX_DATABASE_TEXT_CHARS).map(|_| '…'))
        .collect()
}

/// Describes whether the number of stuck or unknown payments is rising or falling, or returns `None` if that is not
/// known.
fn describe_trend(data: &ConsoleData, first: &Alarm, at: Instant) -> Option<String> {
    let signal = first
        .signal
        .filter(|signal| matches!(signal, Signal::Stuck | Signal::Unknown))?;
    if let Some((peak_at, peak)) = data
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
        return Some(format!(
            "down from {peak} {counted} at {}",
            format_time_of_day(peak_at)
        ));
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
        format!("none began in the last {words}")
    } else {
        format!("{new} of them in the last {words}")
    })
}

/// Names the privileges that the console's role has and does not need.
fn excess_privilege_line(data: &ConsoleData) -> Option<Line> {
    let excess = data
        .server
        .as_ref()
        .and_then(|server| server.excess_rights.value())
        .filter(|excess| !excess.is_empty())?;
    let text = format!(
        " ! the role has more privileges than it needs: {}",
        excess.join(", ")
    );
    Some(Line::new(StyleRole::Caution, text))
}
