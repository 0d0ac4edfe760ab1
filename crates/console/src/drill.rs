//! A drill: an incident played with a clock, a coach and a debrief. It looks on, and never changes what a key does.

use std::collections::BTreeSet;

use crate::signals::alarm::Level;
use crate::world::World;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Instant, Now, age};

pub mod coach;
pub mod debrief;
pub mod learn;

#[derive(Debug, Clone, Default)]
pub struct Drill {
    /// When the incident showed on the console: the clock runs from here.
    visible: Option<Instant>,
    /// Since when nothing is stuck any more: the clock stands.
    done: Option<Instant>,
    /// Every record that was stuck while the drill ran.
    pub met: BTreeSet<RecordId>,
}

impl Drill {
    pub fn on_poll(&mut self, world: &World, now: Now) {
        self.visible = self
            .visible
            .or_else(|| shows_trouble(world).then_some(now.0));
        if let Some(left) = stuck(world) {
            self.met.extend(left.iter().map(|record| record.id.clone()));
            self.done =
                (left.is_empty() && !self.met.is_empty()).then(|| self.done.unwrap_or(now.0));
        }
    }

    /// Minutes and seconds since the incident showed: `03:07`.
    pub fn clock(&self, now: Now) -> String {
        self.time_of(self.done.unwrap_or(now.0))
    }

    fn time_of(&self, at: Instant) -> String {
        let passed = self.visible.map(|start| age(start, at).0);
        passed.map_or_else(
            || "--:--".to_owned(),
            |passed| format!("{:02}:{:02}", passed / 60, passed % 60),
        )
    }
}

/// The records that are stuck in the picture on screen. `None`: not known.
pub fn stuck(world: &World) -> Option<&[Record]> {
    world.snapshot()?.stuck.value().map(Vec::as_slice)
}

fn shows_trouble(world: &World) -> bool {
    let mut alarms = world
        .assessed()
        .into_iter()
        .flat_map(|(_, assessment)| &assessment.alarms);
    alarms.any(|alarm| matches!(alarm.level, Level::Critical | Level::Caution))
}
