//! The rows below the Overview's headline: the checklist, what to do, what was done, and why.

use super::headline::Headline;
use super::next_step::suggest_next_action;
use super::{OverviewLinkTarget, OverviewRow};
use crate::data::ConsoleData;
use crate::data::incident::OverviewPaymentGroup;
use crate::data::latest_poll::DataFreshness;
use crate::msg::ReportStatus;
use crate::navigation::ScreenId;
use crate::ui::{Line, StyleRole};
use guard::approval::ResumeRequestState;
use monitor::alarm::{self, Alarm, AlarmAssessment};
use monitor::approvals::{pending_approvals_sentence, pending_resume_decisions};
use monitor::cause::{self, RecordsWithSameCause};
use monitor::incident::Incident;
use monitor::outcomes::RecentOutcomes;
use monitor::responses::ErrorStatus;
use monitor::snapshot::{ChangeEvent, Signal, Snapshot};
use monitor::store_error::StoreError;
use monitor::work::sum_up;
use payments::application::LEFT_AFTER_RESEND;
use payments::finding::FindingKind;
use payments::time::{
    self, Instant, Now, Seconds, age, format_duration_for_prose, format_time_of_day,
};
use reconcile::rule::RuleReport;
use safetext::glyphs::Charset;

mod aftermath;
mod checklist;
mod others;

pub(super) use others::beyond_checklist;

/// The maximum number of causes of stuck payments that the Overview shows.
const MAX_CAUSES_SHOWN: usize = 3;
/// The maximum number of recent changes, such as deploys, that the Overview shows.
const MAX_CHANGE_EVENTS_SHOWN: usize = 3;
/// The width of a label such as `Next`, with its gap.
const LEAD: usize = 7;
/// The width of the label in front of a detail line of the Overview.
const LABEL_WIDTH: usize = 14;
/// The maximum length in characters of the text that describes an incident's cause, or a change such as a deploy.
const MAX_DATABASE_TEXT_CHARS: usize = 160;

/// Returns everything that Enter can open from the Overview, in screen order.
pub fn overview_link_targets(data: &ConsoleData, list: &Incident) -> Vec<OverviewLinkTarget> {
    let Some(snapshot) = data.snapshot() else {
        return vec![];
    };
    let mut items = Vec::new();
    let now = Now(snapshot.db_now);
    for item in rows(data, list, &Headline::new(data, list, now), usize::MAX, now)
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
        return ErrorStatus::REFUSALS
            .contains(&alarm.error_status()?)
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
pub fn rows(
    data: &ConsoleData,
    list: &Incident,
    headline: &Headline<'_>,
    width: usize,
    now: Now,
) -> Vec<OverviewRow> {
    let mut story = SummaryBuilder {
        rows: Vec::new(),
        width,
    };
    story.add_sentence(headline);
    let Some((snapshot, assessment)) = data.snapshot_with_alarms() else {
        story.add_labelled_line("Next", Line::plain(no_data_advice(data)), None);
        return story.rows;
    };
    let at = data.database_time_for_ages(now);
    let old = stale_data_advice(data, snapshot, now);
    if let Some(failures) = snapshot
        .outcomes
        .and_then(RecentOutcomes::describe_failures)
        && headline.alarm.is_some()
    {
        story.add_wrapped_line(
            &Line::new(StyleRole::Caution, format!("! {failures}.")),
            2,
            None,
        );
    }
    story.add_checklist(data, list);
    if let Some(since) = (snapshot.survey.as_ref()).and_then(|lookups| lookups.kept_since) {
        let text = format!(
            "! The provider has failed to answer. Its states here are up to {} old.",
            format_duration_for_prose(age(since, at))
        );
        story.add_wrapped_line(&Line::new(StyleRole::Caution, text), 2, None);
    }
    let step = suggest_next_action(data, list).filter(|_| old.is_none());
    if let Some(old) = old {
        story.add_labelled_line("Next", Line::plain(old), None);
    } else if let Some(step) = &step {
        // A line of the checklist has the cursor itself.
        let item = (step.item.as_ref()).filter(|item| !matches!(item, OverviewLinkTarget::Line(_)));
        story.add_labelled_line("Next", step.to_styled_line(), item);
    }
    if let Some(countdown) = data.proof {
        let line = Line::new(StyleRole::Info, countdown.sentence(now));
        story.add_labelled_line("", line, None);
    }
    story.add_runbook_lines(data, assessment);
    story.add_done(data, snapshot, at);
    if let Some((ReportStatus::Closed, written)) =
        data.newest_report().filter(|_| list.lines.is_empty())
    {
        let text = format!(
            "The report of {} says Closed.",
            time::format_hh_mm_dated_unless_today(written, at)
        );
        story.add_labelled_line("", Line::new(StyleRole::Heading, text), None);
    }
    match headline.alarm {
        Some(first)
            if assessment.waiting.is_some()
                || (first.rule.as_deref() == Some(FindingKind::NotRecorded.rule_id())
                    && !data.payments_grouped_by_cause().is_empty()) =>
        {
            story.add_causes_section(data, snapshot, at);
        }
        first if aftermath::is_cause_known(data, first, list) => story.add_past_causes(data),
        Some(first) if !first.is_waiting_for_service() => {
            story.add_change_events_before_alarm(first, snapshot, list);
        }
        Some(_) | None => {}
    }
    story.add_other_alarms(snapshot, assessment, list, headline);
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
        story.add_all_clear(data, snapshot, list, at);
    }
    story.add_payments_not_at_risk(snapshot, list);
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
    if let Some(line) = open_retries_line(data, snapshot, now) {
        story.add_row_with_link_target(line, None);
    }
    if let Some(line) = excess_privilege_line(data) {
        story.add_wrapped_line(&line, 3, None);
    }
    story.rows.pop_if(|last| last.line.plain_text().is_empty());
    story.rows
}

fn no_data_advice(data: &ConsoleData) -> &'static str {
    match data.latest_poll.errors.back().map(|last| &last.why) {
        Some(StoreError::CannotAnswer { .. }) => "press q to quit, then run: unstuck init",
        Some(_) | None => "wait for the first poll, or run: unstuck doctor",
    }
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
        let rows = line.wrap(self.width.saturating_sub(2), indent, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| OverviewRow {
            line,
            item: item.cloned(),
        }));
    }

    fn add_labelled_line(&mut self, label: &str, words: Line, item: Option<&OverviewLinkTarget>) {
        self.add_wrapped_line(
            &Line::new(StyleRole::Heading, format!("{label:<LEAD$}")).append_line(words),
            LEAD,
            item,
        );
    }

    /// Adds the headline's sentence and its money, which moves to the next row as a whole if it does not fit.
    fn add_sentence(&mut self, headline: &Headline<'_>) {
        let role = if headline.alarm.is_some() {
            StyleRole::Heading
        } else {
            StyleRole::Normal
        };
        let mut line = Line::new(role, &headline.sentence);
        if !line.0.is_empty() && !headline.money.is_empty() {
            if line.width(Charset::Unicode) + headline.money.chars().count() + 5 > self.width {
                self.add_wrapped_line(&std::mem::take(&mut line), 0, None);
            } else {
                line.push(StyleRole::Normal, "   ");
            }
        }
        self.add_wrapped_line(&line.append_plain(&headline.money), 0, None);
    }

    /// Says which rows have changed, and what has not come of a stored decision.
    fn add_done(&mut self, data: &ConsoleData, snapshot: &Snapshot, at: Instant) {
        let item = OverviewLinkTarget::Screen(ScreenId::AUDIT_LOG);
        if let Some(mut done) = sum_up(&snapshot.work_done(), at) {
            let waiting = pending_resume_decisions(snapshot).map_or(0, |decisions| decisions.len());
            if waiting > 0 {
                done = format!("{done}; your service has yet to record {waiting} more");
            }
            self.add_labelled_line("Done", Line::plain(done), Some(&item));
        }
        let payments = match data.fruitless_resends() {
            0 => return,
            1 => "1 payment".to_owned(),
            count => format!("{count} payments"),
        };
        let text = format!("! The resend has not finished {payments}. {LEFT_AFTER_RESEND}");
        self.add_wrapped_line(&Line::new(StyleRole::Caution, text), 2, Some(&item));
    }

    fn add_causes_section(&mut self, data: &ConsoleData, snapshot: &Snapshot, at: Instant) {
        let groups = data.payments_grouped_by_cause();
        let Some(first) = groups.first() else { return };
        let changes = cause::change_events_before_incident(first.since, snapshot);
        let off = cause::recovery_worker_off_event(snapshot);
        let digits = first.count_label().len();
        let (shown, rest) = groups.split_at(groups.len().min(MAX_CAUSES_SHOWN));
        for (place, group) in shown.iter().enumerate() {
            self.add_cause_line(if place == 0 { "Cause" } else { "" }, group, digits);
        }
        if !rest.is_empty() {
            let count: usize = rest.iter().map(|group| group.records.len()).sum();
            let text = format!("{count:>digits$} more with {} other causes", rest.len());
            self.add_labelled_line("", Line::new(StyleRole::Dim, text), None);
        }
        // The changes come last, so that they push no cause off a small screen. Below several causes,
        // "2 min earlier" would not say earlier than which, so they show their time of day there.
        let since = (groups.len() == 1).then_some(first.since);
        self.add_recent_service_change_lines(&changes, since);
        if let Some(off) = off {
            let when = time::format_hh_mm_dated_unless_today(off.at, at);
            let who = off.who.as_ref().map_or_default(|who| format!("{who}, "));
            self.add_detail_line("no recovery", &format!("{} ({who}{when})", off.what));
        }
    }

    fn add_cause_line(&mut self, label: &str, group: &RecordsWithSameCause, digits: usize) {
        let count = group.count_label();
        let noun = if group.is_single() {
            "payment "
        } else {
            "payments"
        };
        let line = Line::new(
            StyleRole::Heading,
            format!("{label:<LEAD$}{count:>digits$} {noun}  "),
        )
        .append_plain(truncate_database_text(&group.description));
        let item = OverviewLinkTarget::Payments(OverviewPaymentGroup::Cause(group.cause.clone()));
        self.add_wrapped_line(&line, LEAD + digits + 11, Some(&item));
    }

    /// Adds the changes, such as deploys, that preceded an alarm without stuck payments. The start of a high
    /// rate is known to the minute, and a charge's time to the second.
    fn add_change_events_before_alarm(
        &mut self,
        first: &Alarm,
        snapshot: &Snapshot,
        list: &Incident,
    ) {
        let Some(since) = first.since else { return };
        let changes = cause::change_events_before_incident(
            Seconds(if first.error_status().is_some() {
                60
            } else {
                1
            })
            .after(since),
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
        self.add_labelled_line("Cause", facts, None);
        if let Some(oldest) = oldest {
            self.add_detail_line("oldest case", &oldest.detail);
        }
        self.add_recent_service_change_lines(
            &changes,
            first.error_status().is_none().then_some(since),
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
            &Line::new(
                StyleRole::Dim,
                format!("{:LEAD$}{label:<LABEL_WIDTH$} ", ""),
            )
            .append_plain(words),
            LEAD + LABEL_WIDTH + 1,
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
}

/// Truncates text from the database, so that it cannot push the next step off the screen.
fn truncate_database_text(text: &str) -> String {
    text.chars()
        .take(MAX_DATABASE_TEXT_CHARS)
        .chain(text.chars().nth(MAX_DATABASE_TEXT_CHARS).map(|_| '…'))
        .collect()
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

/// Counts the open retry requests, if there are any.
fn open_retries_line(data: &ConsoleData, snapshot: &Snapshot, now: Now) -> Option<Line> {
    let requests = snapshot.resumes.value()?.iter();
    let open = requests.filter(|request| request.is_retry() && request.state.is_open());
    let oldest = open.clone().map(|request| request.at).min()?;
    let count = |state| {
        open.clone()
            .filter(|request| request.state == state)
            .count()
    };
    let unclaimed = count(ResumeRequestState::Unanswered);
    let counts = [
        (unclaimed, "NOT CLAIMED"),
        (count(ResumeRequestState::Waiting), "waiting"),
        (count(ResumeRequestState::Taken), "claimed, may be charging"),
    ];
    let mut line = if unclaimed > 0 {
        Line::new(StyleRole::Caution, " ! released for retry ")
    } else {
        Line::new(StyleRole::Dim, "   released for retry ")
    };
    for (count, state) in counts.into_iter().filter(|(count, _)| *count > 0) {
        line.push(StyleRole::Normal, format!("{count} {state} · "));
    }
    let oldest = time::format_duration(age(oldest, data.database_time_for_ages(now)));
    Some(line.append_plain(format!("oldest {oldest} (tab 8)")))
}
