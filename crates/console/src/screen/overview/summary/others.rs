//! The alarms that neither the headline nor the checklist shows, and the result of live reconciliation.

use super::{SummaryBuilder, link_target_for_alarm};
use crate::data::ConsoleData;
use crate::screen::overview::headline::{Headline, ranked_alarms};
use crate::screen::style_for_alarm_level;
use crate::ui::{Line, StyleRole};
use monitor::alarm::{self, Alarm, AlarmAssessment};
use monitor::incident::Incident;
use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::time::Instant;
use reconcile::is_live_reconciliation_rule;
use reconcile::rule::{RuleState, RuleViolation};

/// The maximum number of alarms shown besides the one in the headline.
const MAX_OTHER_ALARMS_SHOWN: usize = 4;

/// The rules that find candidates for the balance. The checklist says more about a purchase than they do.
const CANDIDATE_RULES: [&str; 2] = ["I1", "I17"];

impl SummaryBuilder {
    pub(super) fn add_other_alarms(
        &mut self,
        snapshot: &Snapshot,
        assessment: &AlarmAssessment,
        list: &Incident,
        headline: &Headline<'_>,
    ) {
        let others = ranked_alarms(assessment, list)
            .into_iter()
            .skip(usize::from(headline.alarm.is_some()));
        let others: Vec<Alarm> = others
            .filter_map(|alarm| beyond_checklist(alarm, snapshot, list))
            .collect();
        for (place, alarm) in others.iter().take(MAX_OTHER_ALARMS_SHOWN).enumerate() {
            let more = match &alarm.consequence {
                Some(consequence) => consequence.to_string(),
                None => alarm.money.to_string(),
            };
            let what = format!("{} {}", alarm.level.line_marker(), alarm.what);
            let line = Line::new(style_for_alarm_level(alarm.level), what)
                .append_plain(format!("   {more}"));
            let label = if place == 0 { "Also" } else { "" };
            self.add_labelled_line(label, line, link_target_for_alarm(alarm).as_ref());
        }
        if let more @ 1.. = others.len().saturating_sub(MAX_OTHER_ALARMS_SHOWN) {
            self.add_labelled_line(
                "",
                Line::new(StyleRole::Dim, format!("and {more} more")),
                None,
            );
        }
    }

    /// Adds a line that says which period was reconciled with the provider, if every enabled rule of live
    /// reconciliation holds. An open payment can be newer or older than that period, so there is no such line beside a
    /// checklist.
    pub(super) fn add_all_clear(
        &mut self,
        data: &ConsoleData,
        snapshot: &Snapshot,
        list: &Incident,
        at: Instant,
    ) {
        let live = snapshot.rules.iter().filter(|report| {
            is_live_reconciliation_rule(&report.rule.id)
                && !matches!(report.state, RuleState::Off { .. })
        });
        let holds: Vec<bool> = live
            .map(|report| matches!(report.state, RuleState::Holds { .. }))
            .collect();
        if !list.lines.is_empty() || holds.is_empty() || holds.contains(&false) {
            return;
        }
        let summaries = snapshot.live.iter();
        let oldest = summaries.min_by_key(|summary| summary.compared.map(|window| window.to));
        let extent = oldest.and_then(|summary| summary.describe_compared_period(at));
        let extent = extent.map_or_default(|period| format!(" (last {period})"));
        let mut names = data.setup.context.terms.keys();
        let provider = match (names.next(), names.next()) {
            (Some(one), None) => one.as_str(),
            _ => "the providers",
        };

        let except = match snapshot.live.iter().map(|one| one.acknowledged).sum() {
            0_usize => String::new(),
            acknowledged => format!(", except {acknowledged} acknowledged"),
        };
        let text = format!(" i The charges at {provider} match our payments{except}{extent}.");
        self.add_wrapped_line(&Line::new(StyleRole::Info, text), 3, None);
    }
}

/// Returns the alarm without the violations that the checklist counts, or `None` if it counts all of them or the
/// alarm only awaits a first read.
pub(in crate::screen::overview) fn beyond_checklist(
    alarm: &Alarm,
    snapshot: &Snapshot,
    list: &Incident,
) -> Option<Alarm> {
    if snapshot.is_about_first_read(alarm) {
        return None;
    }
    let mut reports = snapshot.rules.iter();
    let Some(report) = reports.find(|report| Some(&report.rule.id) == alarm.rule.as_ref()) else {
        return Some(alarm.clone());
    };
    let rule = report.rule.id.as_str();
    let has_findings = snapshot.live.iter().any(|one| !one.findings.is_empty());
    if is_live_reconciliation_rule(rule) && has_findings {
        return None;
    }
    let is_counted = |one: &RuleViolation| {
        let id =
            (one.scope.clone().zip(one.key.clone())).map(|(scope, key)| RecordId { scope, key });
        CANDIDATE_RULES.contains(&rule)
            && has_findings
            && list.covers(id.as_ref(), one.order.as_ref())
    };
    if !report.violations().iter().any(is_counted) {
        return Some(alarm.clone());
    }
    let mut rest = report.clone();
    if let RuleState::Violated { breaches, .. } = &mut rest.state {
        breaches.retain(|one| !is_counted(one));
    }
    let (what, consequence) = alarm::describe_violations(&rest);
    (!rest.violations().is_empty()).then(|| Alarm {
        what,
        consequence,
        money: rest.total_violation_amount(),
        ..alarm.clone()
    })
}
