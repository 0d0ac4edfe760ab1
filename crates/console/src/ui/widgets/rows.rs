//! Helpers for list screens: the rows, and the messages that replace them.

use ratatui::layout::Rect;

use crate::ui::layout::top;
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::table::{self, Column, Form, Table};
use crate::ui::{Canvas, Line, Role, Span};

/// Draws rows by their identities, a sign and one span per column each.
pub fn draw<Id>(
    canvas: &mut Canvas<'_>,
    area: Rect,
    columns: &[Column],
    (ids, selected): (&[Id], Option<usize>),
    cells: impl Fn(&Id) -> Option<Vec<Span>>,
) {
    let what = Table {
        columns,
        rows: ids.len(),
        selected,
    };
    table::marked(canvas, area, what, form(area), |index| {
        ids.get(index).and_then(&cells).unwrap_or_default()
    });
}

/// Draws the reason why a list is not known, in place of the list.
pub fn instead(canvas: &mut Canvas<'_>, area: Rect, what: &str, why: Option<&str>) {
    let lines = wrapped(
        &[not_known(what, why.unwrap_or_default())],
        usize::from(area.width),
        canvas,
    );
    canvas.lines(area, &lines);
}

/// Returns a line that announces new rows that are not shown yet.
pub fn arrived(count: usize, singular: &str, plural: &str) -> Option<Line> {
    let text = match count {
        0 => return None,
        1 => format!(" i 1 new {singular}. Press R to show it."),
        _ => format!(" i {count} new {plural}. Press R to show them."),
    };
    Some(Line::new(Role::Info, text))
}

/// Chooses cards if the area is too narrow for rows.
pub fn form(area: Rect) -> Form {
    if area.width < 72 {
        Form::Cards
    } else {
        Form::Rows
    }
}

/// Draws a screen's summary, wrapped, and returns the area below it after a gap.
pub fn sentence(canvas: &mut Canvas<'_>, area: Rect, lines: &[Line]) -> Rect {
    let rows = wrapped(lines, usize::from(area.width), canvas);
    // The summary may take half of a small window, because it explains the rows.
    let most = (area.height / 2).max(3);
    let (place, rest) = top(area, u16::try_from(rows.len()).unwrap_or(most).min(most));
    canvas.lines(place, &rows);
    top(rest, u16::from(rest.height > 10)).1
}

/// A line that says why a panel is empty.
pub fn not_known(what: &str, why: &str) -> Line {
    Line::new(Role::Unknown, " ? NOT KNOWN").then(format!("  {what}: {why}"))
}

/// A cell with a value, or with the words for a missing one.
pub fn or(value: Option<impl ToString>, missing: &str) -> Span {
    span(
        Role::Normal,
        value.map_or_else(|| missing.to_owned(), |value| value.to_string()),
    )
}

pub fn span(role: Role, text: impl Into<String>) -> Span {
    Span {
        role,
        text: text.into(),
    }
}
