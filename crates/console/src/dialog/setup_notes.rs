//! The lines of a plan that say how far its configuration can be trusted.

use guard::server::key_store_warning;

use super::steps::row;
use crate::ui::{Line, Role};
use crate::world::World;

pub(super) fn lines(world: &World) -> Vec<Line> {
    let rehearsal = world.setup.team.rehearsal.iter();
    let tables = world
        .facts
        .iter()
        .flat_map(|facts| &facts.unmapped_key_stores);
    let warnings =
        tables.map(|table| Line::new(Role::Caution, format!(" ! {}", key_store_warning(table))));
    rehearsal
        .map(|result| row("REHEARSAL", result))
        .chain(warnings)
        .collect()
}
