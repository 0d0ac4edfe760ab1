//! The entries of the audit log on the Log screen.

use crate::ui::widgets::rows::span;
use crate::ui::widgets::table::Column;
use crate::ui::{Line, Role, Span};
use crate::world::World;
use guard::action::step_label;
use guard::log::LogEntry;
use payments::ids::LogId;
use payments::time::clock;

/// The prefix that the database gives to the outcome of a break-glass action.
const GLASS: &str = "BREAK GLASS";

pub const COLUMNS: &[Column] = &[
    Column::text("ID", 7, 3),
    Column::text("TIME", 9, 0),
    Column::text("WHO", 8, 1).up_to(14),
    Column::text("ENTRY", 7, 4),
    Column::text("WHAT", 10, 0).up_to(20),
    Column::ids("TARGET", 16, 1).up_to(40),
    Column::text("RESULT", 9, 0).up_to(14),
    Column::text("TICKET", 9, 5).up_to(12),
];

/// An entry by its number.
pub fn entry(world: &World, id: LogId) -> Option<&LogEntry> {
    world
        .snapshot()?
        .log
        .value()?
        .iter()
        .find(|entry| entry.id == id)
}

/// Returns the sign and style for an entry's result.
fn role_of(entry: &LogEntry) -> (&'static str, Role) {
    if entry
        .detail
        .as_ref()
        .is_some_and(|detail| detail.starts_with(GLASS))
    {
        return ("!!", Role::Critical);
    }
    match (entry.result.as_deref(), entry.entry.as_str()) {
        (Some("refused" | "conflict"), _) => (" !", Role::Caution),
        (Some("unknown" | "not done"), _) | (None, "outcome") => (" ?", Role::Unknown),
        (Some(_) | None, _) => ("  ", Role::Normal),
    }
}

/// Returns the cells of an exported entry, with the names that the database stores.
pub fn cells(entry: &LogEntry) -> Vec<Span> {
    let target = entry.target.as_ref().map(ToString::to_string);
    cells_with(entry, &entry.action, target)
}

/// Returns the cells on the screen, which has no column for the entry's id.
pub fn shown(world: &World, entry: &LogEntry) -> Vec<Span> {
    let target = entry.target.as_ref().map(|id| world.name_of(id));
    let mut cells = cells_with(entry, step_label(&entry.action), target);
    cells.remove(1);
    cells
}

fn cells_with(entry: &LogEntry, action: &str, target: Option<String>) -> Vec<Span> {
    let (sign, role) = role_of(entry);
    vec![
        span(role, sign),
        span(Role::Normal, entry.id.to_string()),
        span(Role::Normal, clock(entry.at)),
        span(
            Role::Normal,
            entry
                .operator
                .as_ref()
                .map_or_else(|| entry.session_user.clone(), ToString::to_string),
        ),
        span(Role::Normal, entry.entry.clone()),
        span(Role::Normal, action),
        span(Role::Normal, target.unwrap_or_else(|| "-".to_owned())),
        span(role, entry.result.clone().unwrap_or_else(|| "-".to_owned())),
        span(
            Role::Normal,
            entry.ticket.clone().unwrap_or_else(|| "-".to_owned()),
        ),
    ]
}

/// Returns the details of the entry under the cursor.
pub fn detail_lines(entry: &LogEntry) -> Vec<Line> {
    let (_, role) = role_of(entry);
    let mut lines = Vec::new();
    if let Some(reason) = &entry.reason {
        lines.push(Line::new(Role::Dim, " reason: ").then(reason.clone()));
    }
    if let Some(detail) = &entry.detail {
        let role = if role == Role::Critical {
            role
        } else {
            Role::Normal
        };
        lines.push(Line::new(Role::Dim, " detail: ").and(role, detail.clone()));
    }
    let plan = entry
        .plan_hash
        .as_deref()
        .map_or_else(|| "-".to_owned(), |h| h.chars().take(6).collect());
    let answers = entry
        .intent
        .map_or_else(String::new, |i| format!(" · outcome of {i}"));
    lines.push(Line::new(
        Role::Dim,
        format!(
            " entry {} · plan {plan} · database user {}{answers}",
            entry.id, entry.session_user
        ),
    ));
    lines
}
