//! A drill: a demo incident with a timer, a coach and a debrief. It only observes, and never
//! changes what a key does.

use std::collections::BTreeSet;

use crate::world::ConsoleData;
use monitor::alarm::Level;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Instant, Now, age};

pub mod coach;
pub mod debrief;
pub mod learn;

#[derive(Debug, Clone, Default)]
pub struct Drill {
    /// The time at which the incident became visible. The timer starts here.
    visible: Option<Instant>,
    /// The time since which no payment is stuck. The drill's timer stops here.
    done: Option<Instant>,
    /// Every record that was stuck while the drill ran.
    pub met: BTreeSet<RecordId>,
    /// The database's time when the first stuck payment had been looked up.
    first_look_up: Option<Instant>,
    verdict: SupportVerdictViewState,
    progress: IncidentProgress,
}

/// How far the demo has played the drill's incident. The console is already open while the incident unfolds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum IncidentProgress {
    #[default]
    Unfolding,
    /// The incident's last event has happened. A poll from this time of the database onwards will show it.
    AwaitingPoll(Instant),
    /// The screen has shown the whole incident since this time of the database.
    FullyShown(Instant),
}

/// Whether the learner has opened the page that says if a customer was charged twice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum SupportVerdictViewState {
    #[default]
    NotSeen,
    Seen,
}

impl Drill {
    pub fn on_incident_unfolded(&mut self, world: &ConsoleData, now: Now) {
        // A record whose lease has just expired is listed as stuck only later.
        let delay = world.setup.context.policy.stuck_after;
        self.progress =
            IncidentProgress::AwaitingPoll(delay.after(world.database_time_for_ages(now)));
    }

    pub fn on_poll(&mut self, world: &ConsoleData, now: Now) {
        if let IncidentProgress::AwaitingPoll(since) = self.progress
            && world.snapshot().is_some_and(|all| all.db_now >= since)
        {
            // What the learner has done so far concerned only the first symptoms.
            self.progress = IncidentProgress::FullyShown(since);
            self.first_look_up = self.first_look_up.and(Some(since));
            self.verdict = SupportVerdictViewState::NotSeen;
        }
        self.visible = self
            .visible
            .or_else(|| has_visible_alarm(world).then_some(now.0));
        if world.records.values().any(|one| !one.evidence.is_empty()) {
            self.first_look_up
                .get_or_insert(world.database_time_for_ages(now));
        }
        if let Some(left) = stuck_records(world) {
            self.met.extend(left.iter().map(|record| record.id.clone()));
            self.done =
                (left.is_empty() && !self.met.is_empty()).then(|| self.done.unwrap_or(now.0));
        }
    }

    pub fn mark_support_verdict_viewed(&mut self) {
        self.verdict = SupportVerdictViewState::Seen;
    }

    /// Whether a payment was created no later than the first provider look-up of this training drill. It is true if no
    /// look-up was made yet.
    fn began_before_learners_first_lookup(&self, record: &Record) -> bool {
        self.first_look_up.is_none_or(|at| record.created_at <= at)
    }

    /// Whether the incident is fully shown now, and was still unfolding at this time.
    fn became_fully_shown_after(&self, at: Instant) -> bool {
        matches!(self.progress, IncidentProgress::FullyShown(since) if at < since)
    }

    /// Returns the minutes and seconds since the incident became visible, such as `03:07`.
    pub fn timer_text(&self, now: Now) -> String {
        self.timer_text_at(self.done.unwrap_or(now.0))
    }

    fn timer_text_at(&self, at: Instant) -> String {
        let passed = self.visible.map(|start| age(start, at).0);
        passed.map_or_else(
            || "--:--".to_owned(),
            |passed| format!("{:02}:{:02}", passed / 60, passed % 60),
        )
    }
}

/// Returns the stuck records of the snapshot on screen, or `None` if they are not known.
pub fn stuck_records(world: &ConsoleData) -> Option<&[Record]> {
    world.snapshot()?.stuck.value().map(Vec::as_slice)
}

fn has_visible_alarm(world: &ConsoleData) -> bool {
    let mut alarms = world
        .snapshot_with_alarms()
        .into_iter()
        .flat_map(|(_, assessment)| &assessment.alarms);
    alarms.any(|alarm| matches!(alarm.level, Level::Critical | Level::Caution))
}
