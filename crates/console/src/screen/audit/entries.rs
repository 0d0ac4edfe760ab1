//! The entries of the audit log on the Log screen.

use crate::data::ConsoleData;
use crate::ui::widgets::rows::styled_span;
use crate::ui::widgets::table::Column;
use crate::ui::{Line, Span, StyleRole};
use guard::action::action_label;
use guard::log::LogEntry;
use payments::ids::LogId;
use payments::time::format_time_of_day;

/// The prefix that the database gives to the logged outcome of an action that was run without approval (break-glass).
const BREAK_GLASS_PREFIX: &str = "BREAK GLASS";

pub const LOG_ENTRY_COLUMNS: &[Column] = &[
    Column::for_text("ID", 7, 3),
    Column::for_text("TIME", 9, 0),
    Column::for_text("WHO", 8, 1).with_max_width(14),
    Column::for_text("ENTRY", 7, 4),
    Column::for_text("WHAT", 10, 0).with_max_width(20),
    Column::for_ids("TARGET", 16, 1).with_max_width(40),
    Column::for_text("RESULT", 9, 0).with_max_width(14),
    Column::for_text("TICKET", 9, 5).with_max_width(12),
];

/// Returns the audit log entry with this id.
pub fn find_log_entry(data: &ConsoleData, id: LogId) -> Option<&LogEntry> {
    data.snapshot()?
        .log
        .value()?
        .iter()
        .find(|entry| entry.id == id)
}

/// Returns the severity marker and style for the result of an audit log entry.
fn log_result_marker_and_style(entry: &LogEntry) -> (&'static str, StyleRole) {
    if entry
        .detail
        .as_ref()
        .is_some_and(|detail| detail.starts_with(BREAK_GLASS_PREFIX))
    {
        return ("!!", StyleRole::Critical);
    }
    match (entry.result.as_deref(), entry.entry.as_str()) {
        (Some("refused" | "conflict"), _) => (" !", StyleRole::Caution),
        (Some("unknown" | "not done"), _) | (None, "outcome") => (" ?", StyleRole::Unknown),
        (Some(_) | None, _) => ("  ", StyleRole::Normal),
    }
}

/// Returns the cells of an exported audit log entry, with the names that the database stores.
pub fn log_entry_export_cells(entry: &LogEntry) -> Vec<Span> {
    let target = entry.target.as_ref().map(ToString::to_string);
    log_entry_cells(entry, &entry.action, target)
}

/// Returns the cells of an audit log entry for the screen, which has no column for the entry's id.
pub fn log_entry_screen_cells(data: &ConsoleData, entry: &LogEntry) -> Vec<Span> {
    let target = entry
        .target
        .as_ref()
        .map(|id| data.payment_display_label(id));
    let mut cells = log_entry_cells(entry, action_label(&entry.action), target);
    cells.remove(1);
    cells
}

fn log_entry_cells(entry: &LogEntry, action: &str, target: Option<String>) -> Vec<Span> {
    let (sign, role) = log_result_marker_and_style(entry);
    vec![
        styled_span(role, sign),
        styled_span(StyleRole::Normal, entry.id.to_string()),
        styled_span(StyleRole::Normal, format_time_of_day(entry.at)),
        styled_span(
            StyleRole::Normal,
            entry
                .operator
                .as_ref()
                .map_or_else(|| entry.session_user.clone(), ToString::to_string),
        ),
        styled_span(StyleRole::Normal, entry.entry.clone()),
        styled_span(StyleRole::Normal, action),
        styled_span(StyleRole::Normal, target.unwrap_or_else(|| "-".to_owned())),
        styled_span(role, entry.result.clone().unwrap_or_else(|| "-".to_owned())),
        styled_span(
            StyleRole::Normal,
            entry.ticket.clone().unwrap_or_else(|| "-".to_owned()),
        ),
    ]
}

/// Returns the details of the audit log entry under the cursor.
pub fn log_entry_detail_lines(entry: &LogEntry) -> Vec<Line> {
    let (_, role) = log_result_marker_and_style(entry);
    let mut lines = Vec::new();
    if let Some(reason) = &entry.reason {
        lines.push(Line::new(StyleRole::Dim, " reason: ").append_plain(reason.clone()));
    }
    if let Some(detail) = &entry.detail {
        let role = if role == StyleRole::Critical {
            role
        } else {
            StyleRole::Normal
        };
        lines.push(Line::new(StyleRole::Dim, " detail: ").append_styled(role, detail.clone()));
    }
    let plan = entry
        .plan_hash
        .as_deref()
        .map_or_else(|| "-".to_owned(), |h| h.chars().take(6).collect());
    let answers = entry
        .intent
        .map_or_else(String::new, |i| format!(" · outcome of {i}"));
    lines.push(Line::new(
        StyleRole::Dim,
        format!(
            " entry {} · plan {plan} · database user {}{answers}",
            entry.id, entry.session_user
        ),
    ));
    lines
}
