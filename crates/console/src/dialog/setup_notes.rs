//! The lines of a plan that say how far its configuration can be trusted.

use guard::server::unmapped_key_table_warning;

use super::steps::labelled_row;
use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};

pub(super) fn configuration_caveat_lines(data: &ConsoleData) -> Vec<Line> {
    let rehearsal = data.setup.team.rehearsal.iter();
    let tables = data
        .server
        .iter()
        .flat_map(|server| &server.unmapped_key_stores);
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
