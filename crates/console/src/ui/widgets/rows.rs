//! Helpers for list screens: the rows, and the messages that replace them.

use ratatui::layout::Rect;

use crate::ui::layout::split_top;
use crate::ui::widgets::panel::{Panel, wrap_lines};
use crate::ui::widgets::table::{self, Column, Table, TableLayout};
use crate::ui::{Canvas, Line, Span, StyleRole};

/// Draws one table row for each id. `cells` returns a row's status sign, followed by one span per column.
pub(crate) fn draw_list_rows<Id>(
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
    table::draw_with_overflow_hint(canvas, area, what, table_layout_for_area(area), |index| {
        ids.get(index).and_then(&cells).unwrap_or_default()
    });
}

/// Like [`draw_list_rows`], for a list that reaches down to the frame of its panel.
pub(crate) fn draw_panel_rows<Id>(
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
    table::draw_down_to_frame(canvas, area, what, table_layout_for_area(area), |index| {
        ids.get(index).and_then(&cells).unwrap_or_default()
    });
}

/// Draws the reason why a list could not be read, in place of the list.
pub(crate) fn draw_unavailable_reason(
    canvas: &mut Canvas<'_>,
    area: Rect,
    what: &str,
    why: Option<&str>,
) {
    let lines = wrap_lines(
        &[data_unavailable_line(what, why.unwrap_or_default())],
        usize::from(area.width),
        canvas,
    );
    canvas.draw_lines(area, &lines);
}

/// Returns a line that announces new rows that are not shown yet.
pub(crate) fn new_rows_notice(count: usize, singular: &str, plural: &str) -> Option<Line> {
    let text = match count {
        0 => return None,
        1 => format!(" i 1 new {singular}. Press R to show it."),
        _ => format!(" i {count} new {plural}. Press R to show them."),
    };
    Some(Line::new(StyleRole::Info, text))
}

/// Chooses the card layout if the area is too narrow for table rows.
pub(crate) fn table_layout_for_area(area: Rect) -> TableLayout {
    if area.width < 72 {
        TableLayout::Cards
    } else {
        TableLayout::Rows
    }
}

/// Draws a screen's summary in a panel that is as tall as it needs, and returns the area below it.
pub(crate) fn draw_screen_summary(
    canvas: &mut Canvas<'_>,
    area: Rect,
    panel: &Panel,
    lines: &[Line],
) -> Rect {
    // The summary may take half of a small window, because it explains the rows.
    let most = usize::from(area.height / 2).max(3);
    let rows = Panel::wrap(canvas, area, lines).len().min(most);
    let (place, rest) = split_top(area, Panel::height_for(canvas, rows));
    panel.draw_text(canvas, place, lines);
    rest
}

/// Builds the "NOT KNOWN" line that says why a panel has no data.
pub(crate) fn data_unavailable_line(what: &str, why: &str) -> Line {
    Line::new(StyleRole::Unknown, " ? NOT KNOWN").append_plain(format!("  {what}: {why}"))
}

/// Builds a cell that shows the value, or the text `missing` if there is no value.
pub(crate) fn span_or_placeholder(value: Option<impl ToString>, missing: &str) -> Span {
    styled_span(
        StyleRole::Normal,
        value.map_or_else(|| missing.to_owned(), |value| value.to_string()),
    )
}

pub(crate) fn styled_span(role: StyleRole, text: impl Into<String>) -> Span {
    Span {
        role,
        text: text.into(),
    }
}
