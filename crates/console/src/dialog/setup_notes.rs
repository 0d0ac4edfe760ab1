//! The lines of a plan that say how far its configuration can be trusted.

use guard::server::unmapped_key_table_warning;

use super::steps::labelled_row;
use crate::ui::{Line, StyleRole};
use crate::world::ConsoleData;

pub(super) fn configuration_caveat_lines(world: &ConsoleData) -> Vec<Line> {
    let rehearsal = world.setup.team.rehearsal.iter();
    let tables = world
        .facts
        .iter()
        .flat_map(|facts| &facts.unmapped_key_stores);
    let warnings = tables.map(|table| {
        Line::new(
            StyleRole::Caution,
            format!(" ! {}", unmapped_key_table_warning(table)),
        )
    });
    rehearsal
        .map(|result| labelled_row("REHEARSAL", result))
        .chain(warnings)
        .collect()
}
