//! The entries of the audit log on the Log screen.

use crate::data::ConsoleData;
use crate::screen::style_for_alarm_level;
use crate::ui::widgets::rows::styled_span;
use crate::ui::widgets::table::Column;
use crate::ui::{Line, Span, StyleRole};
use guard::action::action_label;
use guard::log::LogEntry;
use monitor::alarm::Level;
use payments::time::format_time_dated_unless_today;
use payments::time::format_time_of_day;

/// The prefix that the database gives to the logged outcome of an action that was run without approval (break-glass).
const BREAK_GLASS_PREFIX: &str = "BREAK GLASS";

pub const EXPORT_HEADINGS: &str = "ID,TIME,WHO,ENTRY,WHAT,TARGET,RESULT,TICKET";

pub const LOG_COLUMNS: &[Column] = &[
    Column::for_text("TIME", 9, 0).with_max_width(20),
    Column::for_text("WHO", 8, 1).with_max_width(14),
    Column::for_text("WHAT", 12, 0).with_max_width(21),
    Column::for_ids("TARGET", 14, 1).with_max_width(40),
    Column::for_text("RESULT", 9, 0).with_max_width(32),
    Column::for_text("TICKET", 8, 5).with_max_width(12),
];

/// The texts of one row of the Log.
pub struct Cells {
    pub level: Level,
    time: String,
    who: String,
    pub action: String,
    pub target: String,
    pub result: String,
    ticket: String,
}

impl Cells {
    pub fn into_spans(self) -> Vec<Span> {
        let role = style_for_alarm_level(self.level);
        let sign = if self.level == Level::Ok {
            ""
        } else {
            self.level.line_marker()
        };
        let [time, who, action, target, ticket] =
            [self.time, self.who, self.action, self.target, self.ticket]
                .map(|text| styled_span(StyleRole::Normal, text));
        vec![
            styled_span(role, sign),
            time,
            who,
            action,
            target,
            styled_span(role, self.result),
            ticket,
        ]
    }
}

pub fn result_level(entry: &LogEntry) -> Level {
    if entry
        .detail
        .as_ref()
        .is_some_and(|detail| detail.starts_with(BREAK_GLASS_PREFIX))
    {
        return Level::Critical;
    }
    match (entry.result.as_deref(), entry.entry.as_str()) {
        (Some("refused" | "conflict"), _) => Level::Caution,
        (Some("unknown" | "not done"), _) | (None, "outcome") => Level::NotKnown,
        (Some(_) | None, _) => Level::Ok,
    }
}

/// Returns the cells of an exported audit log entry, with the names that the database stores.
pub fn log_entry_export_cells(entry: &LogEntry) -> Vec<String> {
    vec![
        entry.id.to_string(),
        format_time_of_day(entry.at),
        author(entry),
        entry.entry.clone(),
        entry.action.clone(),
        or_dash(entry.target.as_ref()),
        or_dash(entry.result.as_ref()),
        or_dash(entry.ticket.as_ref()),
    ]
}

pub fn log_entry_screen_cells(data: &ConsoleData, entry: &LogEntry) -> Cells {
    let now = data.snapshot().map_or(entry.at, |snapshot| snapshot.db_now);
    Cells {
        level: result_level(entry),
        time: format_time_dated_unless_today(entry.at, now),
        who: author(entry),
        action: action_label(&entry.action).to_owned(),
        target: or_dash(
            entry
                .target
                .as_ref()
                .map(|id| data.payment_display_label(id)),
        ),
        result: entry.result.as_deref().unwrap_or("started").to_owned(),
        ticket: or_dash(entry.ticket.as_ref()),
    }
}

fn author(entry: &LogEntry) -> String {
    entry
        .operator
        .as_ref()
        .map_or_else(|| entry.session_user.clone(), ToString::to_string)
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Whether an entry has each word of a filter, in any letter case. A word after `!` must be absent.
pub fn matches_filter(data: &ConsoleData, entry: &LogEntry, filter: &str) -> bool {
    if filter.is_empty() {
        return true;
    }
    let shown = log_entry_screen_cells(data, entry);
    let stored = [
        or_dash(entry.target.as_ref()),
        or_dash(entry.reason.as_ref()),
        or_dash(entry.detail.as_ref()),
    ]
    .join(" ");
    let text = [
        shown.who,
        shown.action,
        shown.target,
        shown.result,
        shown.ticket,
        stored,
    ]
    .join(" ")
    .to_lowercase();
    filter
        .to_lowercase()
        .split_whitespace()
        .all(|word| match word.strip_prefix('!') {
            Some(unwanted) => unwanted.is_empty() || !text.contains(unwanted),
            None => text.contains(word),
        })
}

/// Returns the details of the audit log entry under the cursor.
pub fn log_entry_detail_lines(entry: &LogEntry) -> Vec<Line> {
    let mut lines = Vec::new();
    if let Some(reason) = &entry.reason {
        lines.push(Line::new(StyleRole::Dim, " reason: ").append_plain(reason.clone()));
    }
    if let Some(detail) = &entry.detail {
        let role = if result_level(entry) == Level::Critical {
            StyleRole::Critical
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
