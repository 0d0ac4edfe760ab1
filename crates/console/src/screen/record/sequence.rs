//! A record's history as a sequence diagram.

use crate::ui::widgets::lanes;
use crate::ui::{Line, Role};
use crate::world::World;
use monitor::cause;
use payments::ids::RecordId;
use payments::time::clock;
use triage::sequence::Sequence;

/// The drawing with its heading; `None` where there is nothing to draw, or no room.
pub fn lines(world: &World, id: &RecordId, width: usize) -> Option<Vec<Line>> {
    let facts = world.records.get(id)?;
    let entries = facts.timeline.value()?;
    let provider = facts
        .detail
        .record
        .provider
        .as_ref()
        .map_or("provider", |name| name.as_str());
    let deaths = world
        .snapshot()
        .map(cause::worker_exits)
        .unwrap_or_default();
    let sequence = Sequence::from_timeline(entries, provider, &deaths);
    let mut lines = lanes::drawing(&sequence, width, world.setup.look.charset())?;
    if let Some(off) = cause::recoverer_switched_off(world.snapshot()?) {
        let who = off
            .who
            .as_ref()
            .map_or_else(String::new, |who| format!("{who}, "));
        lines.push(Line::new(Role::Dim, "   no recovery   ").then(format!(
            "{} ({who}{})",
            off.what,
            clock(off.at)
        )));
    }
    Some(lines)
}
