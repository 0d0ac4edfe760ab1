//! A table that requests only its visible rows.
//!
//! It computes column widths, drops the least important columns first, scrolls, and draws cards on
//! narrow terminals.

use ratatui::layout::Rect;

use crate::ui::layout::{split_bottom, split_columns, split_top};
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::{Canvas, Line, Span, StyleRole};
use safetext::glyphs::Charset;
use safetext::wide::{
    Align, EndKeptOnTruncation, escaped_text_width, fit_to_width, truncate_to_width,
};

/// A column with this drop order or a higher one goes before a column that is never dropped is cut short.
const LEAST_MINOR_DROP_ORDER: u8 = 4;

#[derive(Debug, Clone, Copy)]
pub struct Column {
    pub title: &'static str,
    /// The minimum width of the column.
    pub width: u16,
    /// The maximum width of the column.
    pub max_width: u16,
    /// The alignment. Numbers are right-aligned.
    pub align: Align,
    /// Which end of a cell's text is kept when the text is too long for the column.
    pub keep: EndKeptOnTruncation,
    /// The order in which columns are dropped, highest first. A column with 0 is never dropped.
    pub drop_order: u8,
}

impl Column {
    /// Creates a left-aligned text column.
    pub(crate) const fn for_text(title: &'static str, width: u16, drop_order: u8) -> Self {
        Self {
            title,
            width,
            max_width: width,
            align: Align::Left,
            keep: EndKeptOnTruncation::Start,
            drop_order,
        }
    }

    /// Creates a right-aligned table column for numbers or amounts of money.
    pub(crate) const fn for_numbers(title: &'static str, width: u16, drop_order: u8) -> Self {
        Self {
            title,
            width,
            max_width: width,
            align: Align::Right,
            keep: EndKeptOnTruncation::Start,
            drop_order,
        }
    }

    /// A column of keys or ids. Truncation keeps their ends, where they differ.
    pub(crate) const fn for_ids(title: &'static str, width: u16, drop_order: u8) -> Self {
        Self {
            title,
            width,
            max_width: width,
            align: Align::Left,
            keep: EndKeptOnTruncation::End,
            drop_order,
        }
    }

    /// Sets the maximum width of the table column.
    #[must_use]
    pub(crate) const fn with_max_width(mut self, max_width: u16) -> Self {
        self.max_width = max_width;
        self
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Table<'a> {
    pub columns: &'a [Column],
    /// The total number of rows in the table, including those that are not visible.
    pub rows: usize,
    pub selected: Option<usize>,
}

/// Returns the first row to draw so that the selected row is visible.
pub(crate) fn first_visible_row(selected: Option<usize>, rows: usize, height: usize) -> usize {
    let last_start = rows.saturating_sub(height);
    let selected = selected.unwrap_or(0);
    // Keep the selected row away from the edge, so that the following rows are visible.
    selected
        .saturating_sub(height.saturating_sub(1) * 2 / 3)
        .min(last_start)
}

/// Draws the header and the visible rows. `row` returns a row's status sign and one span per column. Returns the number
/// of rows below the visible ones.
pub(crate) fn draw_table(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: Table<'_>,
    row: impl Fn(usize) -> Vec<Span>,
) -> usize {
    let charset = canvas.charset();
    let (head, body) = split_top(area, 1);
    let height = usize::from(body.height);
    let first = first_visible_row(table.selected, table.rows, height);
    let rows: Vec<Vec<Span>> = (first..table.rows).take(height).map(row).collect();
    let content = content_widths(table.columns, &rows, charset);
    let widths = fit_column_widths(table.columns, &content, area.width.saturating_sub(4));
    let mut line = Line::plain("    ");
    for (column, width) in table.columns.iter().zip(&widths) {
        if *width > 0 {
            line.push(
                StyleRole::Dim,
                fit_to_width(
                    column.title,
                    usize::from(*width),
                    column.align,
                    EndKeptOnTruncation::Start,
                    charset,
                ),
            );
            line.push(StyleRole::Normal, "  ");
        }
    }
    canvas.draw_line(head, &line);
    for ((y, index), spans) in (body.y..body.bottom()).zip(first..table.rows).zip(rows) {
        let place = Rect {
            y,
            height: 1,
            ..body
        };
        let mut spans = spans.into_iter();
        let sign = spans.next();
        let mut line = selection_marker(table.selected == Some(index));
        if let Some(sign) = sign {
            line.push(sign.role, format_row_status_symbol(&sign.text, charset));
        }
        for ((column, width), span) in table.columns.iter().zip(&widths).zip(spans) {
            if *width > 0 {
                line.push(
                    span.role,
                    fit_to_width(
                        &span.text,
                        usize::from(*width),
                        column.align,
                        column.keep,
                        charset,
                    ),
                );
                line.push(StyleRole::Normal, "  ");
            }
        }
        canvas.draw_line(place, &line);
        canvas.regions.add(place, Target::Row(index));
        if table.selected == Some(index) {
            canvas.restyle_area(place, StyleRole::Selected);
        }
    }
    table.rows.saturating_sub(first + height)
}

/// Draws each table row as a card of two lines, for narrow terminals. Returns the number of rows below the visible
/// ones.
fn draw_rows_as_cards(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: Table<'_>,
    row: impl Fn(usize) -> Vec<Span>,
) -> usize {
    let fit_rows = usize::from(area.height / 2).max(1);
    let first = first_visible_row(table.selected, table.rows, fit_rows);
    let mut y = area.y;
    for index in (first..table.rows).take(fit_rows) {
        let mut lines =
            format_row_as_card(table.columns, row(index), area.width, canvas.charset()).into_iter();
        for line in lines.by_ref().take(2) {
            if y >= area.bottom() {
                break;
            }
            let place = Rect {
                y,
                height: 1,
                ..area
            };
            canvas.draw_line(
                place,
                &selection_marker(table.selected == Some(index)).append_line(line),
            );
            if table.selected == Some(index) {
                canvas.restyle_area(place, StyleRole::Selected);
            }
            canvas.regions.add(place, Target::Row(index));
            y = y.saturating_add(1);
        }
    }
    table.rows.saturating_sub(first + fit_rows)
}

/// The form in which a table's rows are drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableLayout {
    /// Each table row takes one line, below a header.
    Rows,
    /// Each table row is drawn as a card of two lines, for narrow terminals.
    Cards,
}

impl TableLayout {
    fn rows_that_fit(self, area: Rect) -> usize {
        usize::from(match self {
            Self::Rows => area.height.saturating_sub(1),
            Self::Cards => area.height / 2,
        })
    }
}

/// Draws a table, with a hint if some rows do not fit.
pub(crate) fn draw_with_overflow_hint(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: Table<'_>,
    form: TableLayout,
    row: impl Fn(usize) -> Vec<Span>,
) {
    let (list, mark) = if table.rows > form.rows_that_fit(area) && area.height > 2 {
        split_bottom(area, 1)
    } else {
        (area, Rect::default())
    };
    let below = draw_in_form(canvas, list, table, form, row);
    let message = if below > 0 {
        format!("   {below} more below (G = last).")
    } else {
        "   More above (g = first).".to_owned()
    };
    canvas.draw_line(mark, &Line::new(StyleRole::Dim, message));
}

/// Draws a table that reaches down to the frame of its panel. That frame says how many rows do not fit, so that the
/// hint takes no row.
pub(crate) fn draw_down_to_frame(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: Table<'_>,
    form: TableLayout,
    row: impl Fn(usize) -> Vec<Span>,
) {
    if !Panel::has_frame(canvas) || area.is_empty() {
        return draw_with_overflow_hint(canvas, area, table, form, row);
    }
    let below = draw_in_form(canvas, area, table, form, row);
    let above = table.rows.saturating_sub(below + form.rows_that_fit(area));
    let hint = match (above, below) {
        (0, 0) => return,
        (0, _) => format!(" {below} more below "),
        (_, 0) => format!(" {above} more above "),
        _ => format!(" {above} more above, {below} below "),
    };
    let frame = Rect {
        y: area.bottom(),
        height: 1,
        ..area
    };
    let width = u16::try_from(hint.len() + 1).unwrap_or(u16::MAX);
    let (_, place) = split_columns(frame, width);
    canvas.draw_over(place, &Line::new(StyleRole::Dim, hint));
}

/// Returns the number of rows below the visible ones.
fn draw_in_form(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: Table<'_>,
    form: TableLayout,
    row: impl Fn(usize) -> Vec<Span>,
) -> usize {
    match form {
        TableLayout::Rows => draw_table(canvas, area, table, row),
        TableLayout::Cards => draw_rows_as_cards(canvas, area, table, row),
    }
}

/// Returns the marker of the selected row, so that selection does not depend on colour alone.
pub(crate) fn selection_marker(is_selected: bool) -> Line {
    Line::new(StyleRole::Key, if is_selected { "▌" } else { " " })
}

fn format_row_as_card(
    titles: &[Column],
    spans: Vec<Span>,
    width: u16,
    charset: Charset,
) -> Vec<Line> {
    let mut spans = spans.into_iter();
    let sign = spans.next();
    let mut first = Line::empty();
    if let Some(sign) = sign {
        first.push(sign.role, format_row_status_symbol(&sign.text, charset));
    }
    let mut below: Vec<(usize, &Column, Span)> = Vec::new();
    for (place, (column, span)) in titles.iter().zip(spans).enumerate() {
        let text = truncate_to_width(
            &span.text,
            usize::from(column.max_width),
            column.keep,
            charset,
        );
        if column.drop_order <= 1 {
            if first.0.len() > 1 {
                first.push(StyleRole::Normal, " ");
            }
            first.push(span.role, text);
        } else {
            below.push((
                place,
                column,
                Span {
                    role: span.role,
                    text,
                },
            ));
        }
    }
    // The most important columns get room first. Those that fit are shown in column order.
    below.sort_by_key(|(_, column, _)| column.drop_order);
    let mut room = usize::from(width).saturating_sub(4);
    below.retain(|(_, column, span)| {
        let needs = escaped_text_width(&span.text, charset) + column.title.len() + 3;
        let fits = needs <= room;
        room = if fits {
            room.saturating_sub(needs)
        } else {
            room
        };
        fits
    });
    below.sort_by_key(|(place, _, _)| *place);
    let mut second = Line::plain("   ");
    for (_, column, span) in below {
        second.push(StyleRole::Dim, format!("{} ", column.title.to_lowercase()));
        second.push(span.role, span.text);
        second.push(StyleRole::Normal, "  ");
    }
    vec![first, second]
}

/// Formats a row's status symbol in two columns, followed by the operator's selection mark if the row has one.
fn format_row_status_symbol(text: &str, charset: Charset) -> String {
    if escaped_text_width(text, charset) <= 2 {
        return format!(
            "{} ",
            fit_to_width(text, 2, Align::Right, EndKeptOnTruncation::Start, charset)
        );
    }
    fit_to_width(text, 3, Align::Left, EndKeptOnTruncation::Start, charset)
}

/// The widest value of each column among the visible rows.
fn content_widths(titles: &[Column], rows: &[Vec<Span>], charset: Charset) -> Vec<u16> {
    let widest = |place: usize| {
        let values = rows
            .iter()
            .filter_map(|row| row.get(place.saturating_add(1)));
        values
            .map(|span| escaped_text_width(&span.text, charset))
            .max()
            .unwrap_or(0)
    };
    (0..titles.len())
        .map(|place| u16::try_from(widest(place)).unwrap_or(u16::MAX))
        .collect()
}

/// Returns the width of each column, or 0 for a dropped one. A column grows no wider than its
/// values.
fn fit_column_widths(columns: &[Column], content: &[u16], room: u16) -> Vec<u16> {
    let whole = columns.iter().zip(content).map(|(column, content)| {
        if column.drop_order == 0 {
            column.width.max(column.max_width.min(*content))
        } else {
            column.width
        }
    });
    let mut widths: Vec<u16> = whole.collect();
    drop_columns(columns, &mut widths, room, LEAST_MINOR_DROP_ORDER);
    for (width, column) in widths.iter_mut().zip(columns) {
        *width = column.width.min(*width);
    }
    drop_columns(columns, &mut widths, room, 1);
    let mut spare = room.saturating_sub(total_width(&widths));
    // The most important columns grow first.
    let mut growing: Vec<((&Column, &u16), &mut u16)> =
        columns.iter().zip(content).zip(&mut widths).collect();
    growing.sort_by_key(|((column, _), _)| column.drop_order);
    for ((column, content), width) in growing {
        if *width > 0 {
            let max_width = column.max_width.min(*content);
            let more = max_width.saturating_sub(*width).min(spare);
            *width = width.saturating_add(more);
            spare = spare.saturating_sub(more);
        }
    }
    widths
}

fn total_width(widths: &[u16]) -> u16 {
    let shown = widths.iter().filter(|width| **width > 0);
    let with_gaps: u16 = shown.map(|width| width.saturating_add(2)).sum();
    with_gaps.saturating_sub(2)
}

/// Drops the least important columns, down to this drop order, until the others fit.
fn drop_columns(columns: &[Column], widths: &mut [u16], room: u16, least_order: u8) {
    while total_width(widths) > room {
        let leaving = (columns.iter().zip(widths.iter_mut()))
            .filter(|(column, width)| column.drop_order >= least_order && **width > 0)
            .max_by_key(|(column, _)| column.drop_order);
        let Some((_, width)) = leaving else { return };
        *width = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn narrow_table_drops_least_important_column_first() {
        let columns = [
            Column::for_ids("KEY", 8, 0).with_max_width(12),
            Column::for_text("NEXT", 8, 1),
            Column::for_text("ORDER", 8, 2),
        ];
        assert_eq!(fit_column_widths(&columns, &[20, 8, 8], 40), [12, 8, 8]);
        assert_eq!(fit_column_widths(&columns, &[20, 8, 8], 20), [10, 8, 0]);
        assert_eq!(fit_column_widths(&columns, &[20, 8, 8], 9), [9, 0, 0]);
        assert_eq!(
            fit_column_widths(&columns, &[20, 8, 8], 3),
            [8, 0, 0],
            "the key stays, cut by the edge"
        );
    }

    #[test]
    fn a_minor_column_goes_before_a_key_is_cut() {
        let columns = [
            Column::for_ids("KEY", 8, 0).with_max_width(20),
            Column::for_text("TRY", 8, 6),
        ];
        assert_eq!(fit_column_widths(&columns, &[16, 1], 26), [16, 8]);
        assert_eq!(fit_column_widths(&columns, &[16, 1], 25), [16, 0]);
    }

    #[test]
    fn a_column_grows_only_as_far_as_its_values_need() {
        let columns = [
            Column::for_ids("KEY", 8, 0).with_max_width(30),
            Column::for_text("NEXT", 8, 1).with_max_width(30),
        ];
        assert_eq!(fit_column_widths(&columns, &[14, 20], 80), [14, 20]);
        assert_eq!(fit_column_widths(&columns, &[3, 3], 80), [8, 8]);
    }

    #[test]
    fn scrolling_keeps_the_selected_row_visible() {
        assert_eq!(first_visible_row(Some(0), 50, 10), 0);
        assert_eq!(first_visible_row(Some(49), 50, 10), 40);
        assert_eq!(first_visible_row(Some(20), 50, 10), 14);
        assert_eq!(first_visible_row(None, 5, 10), 0);
        for selected in 0..50 {
            let first = first_visible_row(Some(selected), 50, 7);
            assert!((first..first + 7).contains(&selected), "{selected}");
        }
    }
}
