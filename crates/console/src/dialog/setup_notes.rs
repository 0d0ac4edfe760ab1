//! The lines of a plan that say how far its configuration can be trusted.

use guard::saved_plan::Subtotal;
use guard::server::unmapped_key_table_warning;

use super::steps::labelled_row;
use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};

/// `steps` are those of the plan. No rehearsal tries a retry, so its result says nothing about one.
pub(super) fn configuration_caveat_lines(data: &ConsoleData, steps: &[Subtotal]) -> Vec<Line> {
    let rehearsal = if steps.iter().any(Subtotal::is_retry) {
        None
    } else {
        data.setup.team.rehearsal.as_ref()
    };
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
        .into_iter()
        .chain(warnings)
        .collect()
}
