//! The connection details that are shown while the database is unreachable.

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::ui::widgets::panel::wrap_lines;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::store_error::StoreError;
use payments::time::{Now, format_duration, format_time_of_day, time_until};

pub fn draw_connection_details(data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
    let latest_poll = &data.latest_poll;
    let mut lines = vec![];
    if let Some(last) = latest_poll.errors.back() {
        lines.push(Line::new(StyleRole::Critical, "  Why: ").append_plain(last.why.to_string()));
        let next = latest_poll.next_try.filter(|next| *next > now.0);
        let next = next.map_or_else(
            || "trying now".into(),
            |next| format!("next try in {}", format_duration(time_until(next, now.0))),
        );
        lines.push(
            Line::plain(format!(
                "  Failed attempts in a row: {}; {next} (press ",
                latest_poll.consecutive_failures()
            ))
            .append_styled(StyleRole::Key, "r")
            .append_plain(" to try now)."),
        );
        let errors: Vec<String> = latest_poll
            .errors
            .iter()
            .map(|e| {
                format!(
                    "{} {}",
                    format_time_of_day(e.at.0),
                    store_error_label(&e.why)
                )
            })
            .collect();
        lines.push(Line::new(
            StyleRole::Dim,
            format!("  {}", errors.join("  ")),
        ));
    }
    lines.push(Line::plain(
        "  Keys that you press now are not queued, and no action will run later.",
    ));
    lines.push(Line::plain(
        "  The console stays open and keeps trying. It never exits by itself.",
    ));
    let lines = wrap_lines(&lines, usize::from(area.width), canvas);
    canvas.draw_lines(area, &lines);
}

fn store_error_label(error: &StoreError) -> &'static str {
    use StoreError as E;
    match error {
        E::Unreachable { .. } => "unreachable",
        E::Denied { .. } => "denied",
        E::TimedOut { .. } => "timed out",
        E::Contract { .. } | E::WrongRule { .. } => "schema mismatch",
        E::CannotAnswer { .. } => "not mapped",
        E::Database { .. } => "refused",
    }
}
