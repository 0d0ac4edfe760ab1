//! A drill: a demo incident with a timer, a coach and a debrief. It only observes, and never
//! changes what a key does.

use std::collections::BTreeSet;

use crate::data::ConsoleData;
use crate::data::lesson::Escalation;
use crate::msg::ReportStatus;
use guard::action::LoggedAction;
use monitor::alarm::Level;
use payments::ids::RecordId;
use payments::time::{Instant, Now, age};
use reconcile::SHORTEST_GRACE;
use reconcile::rule::Severity;

pub mod coach;
pub mod debrief;
pub mod learn;

#[derive(Debug, Clone, Default)]
pub struct Drill {
    /// The time at which the incident became visible. The timer starts here.
    visible: Option<Instant>,
    /// The time since which the incident is closed. The timer stops here.
    closed: Option<Instant>,
    /// The payments whose refunds the learner has made at the demo's provider.
    refunded: BTreeSet<RecordId>,
    progress: IncidentProgress,
    /// The database's time at the last poll at which the drill's escalation was still open.
    escalation_open_at: Option<Instant>,
}

/// How far the demo has played the drill's incident. The console is already open while the incident unfolds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum IncidentProgress {
    #[default]
    Unfolding,
    /// The incident's last event happened at this time of the database.
    Played(Instant),
    /// The screen has shown the incident since this time of the database.
    Shown(Instant),
}

/// What is left of a drill's escalation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OpenEscalation {
    NotMade(Escalation),
    /// The other team has been told, and a rule still shows its fault.
    BeingMended(Escalation),
}

impl OpenEscalation {
    fn of(data: &ConsoleData) -> Option<Self> {
        let escalation = data.setup.practice.lesson.as_ref()?.escalation?;
        let Some(snapshot) = data.snapshot() else {
            return Some(Self::NotMade(escalation));
        };
        let mut work = snapshot.details.work.of_last_day(snapshot.db_now);
        if !work.any(|work| LoggedAction::parse(&work.action) == LoggedAction::Escalate) {
            return Some(Self::NotMade(escalation));
        }
        // The violation of a critical rule keeps the report open by itself.
        let is_shown = (snapshot.rules.iter()).any(|report| {
            report.rule.severity == Severity::Caution && !report.violations().is_empty()
        });
        is_shown.then_some(Self::BeingMended(escalation))
    }
}

impl Drill {
    pub(crate) fn on_incident_unfolded(&mut self, data: &ConsoleData, now: Now) {
        self.progress = IncidentProgress::Played(data.database_time_for_ages(now));
    }

    pub(crate) fn on_poll(&mut self, data: &ConsoleData, now: Now) {
        if let IncidentProgress::Played(at) = self.progress
            && let Some(since) = shown_since(data, at)
        {
            self.progress = IncidentProgress::Shown(since);
        }
        self.visible = self
            .visible
            .or_else(|| has_visible_alarm(data).then_some(now.0));
        if OpenEscalation::of(data).is_some() {
            self.escalation_open_at = Some(data.database_time_for_ages(now));
        }
        self.closed = self.is_closed(data).then(|| self.closed.unwrap_or(now.0));
    }

    /// Notes that the learner has made the refunds of the sheets that were written so far.
    pub(crate) fn on_refunds_made(&mut self, data: &ConsoleData) {
        self.refunded.clone_from(&data.on_sheets);
    }

    /// Whether a report on the whole incident has said "Closed", and the checklist is still empty.
    fn is_closed(&self, data: &ConsoleData) -> bool {
        matches!(
            (self.progress, data.report),
            (IncidentProgress::Shown(since), Some((ReportStatus::Closed, at)))
                if since <= at && self.escalation_open_at < Some(at)
        ) && OpenEscalation::of(data).is_none()
            && data.checklist().lines.is_empty()
    }

    /// Returns the minutes and seconds since the incident became visible, such as `03:07`.
    pub fn timer_text(&self, now: Now) -> String {
        self.timer_text_at(self.closed.unwrap_or(now.0))
    }

    fn timer_text_at(&self, at: Instant) -> String {
        let passed = self.visible.map(|start| age(start, at).0);
        passed.map_or_else(
            || "--:--".to_owned(),
            |passed| format!("{:02}:{:02}", passed / 60, passed % 60),
        )
    }
}

/// Returns the time of the snapshot if it shows an incident whose last event was at `played`. A record whose lease has
/// just expired is listed only later. An empty checklist counts only after live reconciliation's grace for new charges.
fn shown_since(data: &ConsoleData, played: Instant) -> Option<Instant> {
    let snapshot = data.snapshot()?;
    let is_listed = snapshot.db_now >= data.setup.context.policy.stuck_after.after(played);
    let is_compared = snapshot.live.iter().all(|one| {
        one.compared
            .is_some_and(|window| window.to >= SHORTEST_GRACE.after(played))
    });
    let has_begun = || {
        let mut work = snapshot.details.work.of_last_day(snapshot.db_now);
        work.next().is_some() || !data.checklist().lines.is_empty()
    };
    (is_listed && (is_compared || has_begun())).then_some(snapshot.db_now)
}

fn has_visible_alarm(data: &ConsoleData) -> bool {
    let mut alarms = data
        .snapshot_with_alarms()
        .into_iter()
        .flat_map(|(_, assessment)| &assessment.alarms);
    alarms.any(|alarm| matches!(alarm.level, Level::Critical | Level::Caution))
}
