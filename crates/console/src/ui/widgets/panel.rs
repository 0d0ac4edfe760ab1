//! A titled box, and a dialog: a box over a screen that is still visible around it.

use payments::text::glyphs::Charset;
use ratatui::layout::Rect;

use crate::ui::layout::{centred_rect, split_bottom};
use crate::ui::{Canvas, Line, StyleRole};

/// Draws a box with a heading, and returns its inner area.
pub fn draw_panel(canvas: &mut Canvas<'_>, area: Rect, title: &str) -> Rect {
    canvas.draw_titled_box(area, &Line::new(StyleRole::Heading, title), StyleRole::Dim)
}

/// Draws a dialog that is as tall as its wrapped lines need. If they do not fit, `from` is the scroll offset. Returns
/// the number of lines that are hidden below.
pub fn draw_dialog_box(
    canvas: &mut Canvas<'_>,
    area: Rect,
    title: &Line,
    frame: StyleRole,
    lines: &[Line],
    from: usize,
) -> usize {
    let width = area.width.min(100);
    let wrapped = wrap_lines(lines, usize::from(width.saturating_sub(4)), canvas);
    let height = u16::try_from(wrapped.len())
        .unwrap_or(u16::MAX)
        .saturating_add(2);
    let place = centred_rect(area, width, height);
    canvas.clear(place, StyleRole::Normal);
    let inside = canvas.draw_titled_box(place, title, frame);
    let hidden = wrapped.len().saturating_sub(usize::from(inside.height));
    let from = from.min(hidden);
    let shown: Vec<Line> = wrapped.into_iter().skip(from).collect();
    canvas.draw_lines(inside, &shown);
    let below = hidden.saturating_sub(from);
    if below > 0 {
        let more = Line::new(
            StyleRole::Key,
            format!(" {}: j or Down ", more_lines_label(below)),
        );
        let row = Rect {
            y: place.bottom().saturating_sub(1),
            height: 1,
            width: place.width.saturating_sub(2),
            ..place
        };
        canvas.draw_right_aligned(row, &more);
    }
    below
}

/// Wraps lines to a width, and indents each continuation row to match its line.
pub fn wrap_lines(lines: &[Line], width: usize, canvas: &Canvas<'_>) -> Vec<Line> {
    lines
        .iter()
        .flat_map(|line| line.wrap(width, hanging_indent(line, width), canvas.charset()))
        .collect()
}

/// Returns the indent of continuation rows, so that they align with the text after a sign, number
/// or label.
fn hanging_indent(line: &Line, width: usize) -> usize {
    let label = match line.0.as_slice() {
        [first, _, ..] if first.text.ends_with(' ') && first.text.len() <= 24 => {
            first.text.chars().count()
        }
        [] | [..] => 0,
    };
    let words = line.plain_text();
    if words.starts_with("ok ") {
        return 3;
    }
    let lead = words
        .chars()
        .take_while(|c| c.is_ascii_digit() || matches!(c, ' ' | '!' | '?'))
        .count();
    label.max(lead).min(width / 3)
}

/// Formats the number of lines below the visible area.
pub fn more_lines_label(below: usize) -> String {
    if below == 1 {
        "1 more line".to_owned()
    } else {
        format!("{below} more lines")
    }
}

/// Draws wrapped lines, starting at row `from`. If more lines follow, the last row says how many.
pub fn draw_scrolled_lines(canvas: &mut Canvas<'_>, area: Rect, lines: &[Line], from: usize) {
    let rows = wrap_lines(lines, usize::from(area.width), canvas);
    let (body, foot) = split_bottom(area, u16::from(rows.len() > usize::from(area.height)));
    let hidden = rows.len().saturating_sub(usize::from(body.height));
    canvas.draw_lines(body, rows.get(from.min(hidden)..).unwrap_or_default());
    if from < hidden {
        canvas.draw_right_aligned(
            foot,
            &Line::new(
                StyleRole::Key,
                format!(" {}: j ", more_lines_label(hidden - from)),
            ),
        );
    }
}

/// Returns the maximum scroll position of these lines in a window of this size.
pub fn max_scroll_offset(lines: &[Line], (width, height): (u16, u16)) -> usize {
    let width = usize::from(width);
    let rows: usize = lines
        .iter()
        .map(|line| {
            line.wrap(width, hanging_indent(line, width), Charset::Ascii)
                .len()
        })
        .sum();
    // Band, tabs, coach, notice and footer take nine rows at most.
    rows.saturating_sub(usize::from(height.saturating_sub(9)))
}
