//! The lines of a plan that say how far its configuration can be trusted, and what the client's retry gets.

use guard::plan::Plan;
use guard::plan_line::PlanLine;
use guard::server::unmapped_key_table_warning;
use payments::terms::ClientRetry;
use payments::time::Now;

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

/// A plan that finishes the record says this in the line of that record.
pub(super) fn client_retry_line(world: &ConsoleData, plan: &Plan, now: Now) -> Option<Line> {
    let id = &plan.record().id;
    let facts = world.records.get(id)?;
    let retry = ClientRetry::after(&world.next_recovery_step(id, now)?, &facts.detail, facts.at)?;
    let mut lines = plan.planned_effects().iter();
    let is_said = lines.any(|line| matches!(line, PlanLine::RecordDone { .. }));
    (!is_said).then(|| labelled_row("THE CLIENT'S RETRY", retry.phrase()))
}
