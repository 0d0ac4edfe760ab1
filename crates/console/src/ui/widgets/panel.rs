//! The titled panel of every screen, and a dialog: a box over a screen that is still visible around it.

use ratatui::layout::Rect;
use safetext::glyphs::Charset;

use crate::ui::layout::{
    LayoutSize, centred_rect, inset_horizontally, split_bottom, split_columns,
};
use crate::ui::{Canvas, Line, StyleRole};

/// A frame with a title at its left and a note at its right. Below 80x20 there is no room for it, and only its content
/// is drawn.
#[derive(Debug, Clone)]
#[must_use]
pub struct Panel {
    title: Line,
    note: Line,
    border: StyleRole,
}

impl Panel {
    pub fn new(title: impl Into<String>) -> Self {
        Self::titled(Line::new(StyleRole::Heading, title))
    }

    pub(crate) fn titled(title: Line) -> Self {
        Self {
            title,
            note: Line::empty(),
            border: StyleRole::Border,
        }
    }

    /// Adds a note, which is left out if it does not fit beside the title.
    pub(crate) fn with_note(self, note: Line) -> Self {
        Self { note, ..self }
    }

    /// Colours the frame, if this is the style of an alarm.
    pub(crate) fn with_alarm(mut self, role: StyleRole) -> Self {
        if matches!(
            role,
            StyleRole::Critical | StyleRole::Caution | StyleRole::Unknown
        ) {
            self.border = role;
        }
        self
    }

    pub(crate) fn has_frame(canvas: &Canvas<'_>) -> bool {
        canvas.layout_size() > LayoutSize::Card
    }

    /// Returns the height of a panel with this many rows of content.
    pub(crate) fn height_for(canvas: &Canvas<'_>, rows: usize) -> u16 {
        let frame = if Self::has_frame(canvas) { 2 } else { 0 };
        u16::try_from(rows)
            .unwrap_or(u16::MAX)
            .saturating_add(frame)
    }

    /// Wraps lines for a panel that is as wide as `area`.
    pub(crate) fn wrap(canvas: &Canvas<'_>, area: Rect, lines: &[Line]) -> Vec<Line> {
        let frame = if Self::has_frame(canvas) { 4 } else { 0 };
        wrap_lines(lines, usize::from(area.width.saturating_sub(frame)), canvas)
    }

    /// Draws the panel, and returns the area for its text.
    pub fn draw(&self, canvas: &mut Canvas<'_>, area: Rect) -> Rect {
        if !Self::has_frame(canvas) || area.height < 2 {
            return area;
        }
        let inside = canvas.draw_titled_box(area, &self.title, self.border);
        let width = self.title.width(canvas.charset()) + self.note.width(canvas.charset());
        if !self.note.0.is_empty() && width + 8 <= usize::from(area.width) {
            let note = Line::plain(" ")
                .append_line(self.note.clone())
                .append_plain(" ");
            let columns = u16::try_from(note.width(canvas.charset())).unwrap_or(0);
            canvas.draw_over(split_columns(inset_horizontally(area), columns).1, &note);
        }
        inside
    }

    /// Draws the panel, and returns its whole inside. That is for rows which begin with their own margin.
    pub(crate) fn draw_for_rows(&self, canvas: &mut Canvas<'_>, area: Rect) -> Rect {
        let inside = self.draw(canvas, area);
        if inside == area {
            return area;
        }
        Rect {
            y: inside.y,
            height: inside.height,
            ..inset_horizontally(area)
        }
    }

    pub(crate) fn draw_text(&self, canvas: &mut Canvas<'_>, area: Rect, lines: &[Line]) {
        let inside = self.draw(canvas, area);
        canvas.draw_lines(inside, &Self::wrap(canvas, area, lines));
    }
}

/// Draws a dialog that is as tall as its wrapped lines need. If they do not fit, `from` is the scroll offset. Returns
/// the number of lines that are hidden below.
pub(crate) fn draw_dialog_box(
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
pub(crate) fn wrap_lines(lines: &[Line], width: usize, canvas: &Canvas<'_>) -> Vec<Line> {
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
pub(crate) fn more_lines_label(below: usize) -> String {
    if below == 1 {
        "1 more line".to_owned()
    } else {
        format!("{below} more lines")
    }
}

/// Draws wrapped lines, starting at row `from`. If more lines follow, the last row says how many.
pub(crate) fn draw_scrolled_lines(
    canvas: &mut Canvas<'_>,
    area: Rect,
    lines: &[Line],
    from: usize,
) {
    let rows = wrap_lines(lines, usize::from(area.width), canvas);
    let last_from = rows.len().saturating_sub(usize::from(area.height));
    if from >= last_from {
        canvas.draw_lines(area, rows.get(last_from..).unwrap_or_default());
        return;
    }
    let (body, foot) = split_bottom(area, 1);
    canvas.draw_lines(body, rows.get(from..).unwrap_or_default());
    // The label takes the place of one more line.
    let label = format!(" {}: j ", more_lines_label(last_from - from + 1));
    canvas.draw_right_aligned(foot, &Line::new(StyleRole::Key, label));
}

/// Returns the maximum scroll position of these lines in a window of this size.
pub(crate) fn max_scroll_offset(lines: &[Line], (width, height): (u16, u16)) -> usize {
    let width = usize::from(width.saturating_sub(2));
    let rows: usize = lines
        .iter()
        .map(|line| {
            line.wrap(width, hanging_indent(line, width), Charset::Ascii)
                .len()
        })
        .sum();
    // Band, tabs, frame, coach, notice and footer take eleven rows at most.
    rows.saturating_sub(usize::from(height.saturating_sub(11)))
}
