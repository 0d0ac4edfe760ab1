//! The only code that writes to the screen buffer. It sanitises all text.
//!
//! It also handles clipping, styles and the overlay for stale data. Sanitising is needed because
//! ratatui lets direction overrides, zero-width characters and (through `set_symbol`) whole escape
//! sequences into a cell.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use unicode_segmentation::UnicodeSegmentation as _;
use unicode_width::UnicodeWidthStr as _;

use super::Appearance;
use super::layout::LayoutSize;
use super::line::Line;
use super::regions::Regions;
use controls::theme::StyleRole;
use safetext::glyphs::Charset;
use safetext::safe_text_for_charset;

/// A screen buffer, with the theme and glyphs that are used to draw on it.
pub struct Canvas<'a> {
    buffer: &'a mut Buffer,
    look: &'a Appearance,
    over: Option<StyleRole>,
    pub regions: Regions,
}

impl<'a> Canvas<'a> {
    /// Creates a canvas that draws on a frame's buffer.
    pub fn new(buffer: &'a mut Buffer, look: &'a Appearance) -> Self {
        Self {
            buffer,
            look,
            over: None,
            regions: Regions::default(),
        }
    }

    pub fn area(&self) -> Rect {
        self.buffer.area
    }

    /// Returns the size class of the whole window.
    pub(crate) fn layout_size(&self) -> LayoutSize {
        LayoutSize::for_area(self.area())
    }

    /// Returns the theme and glyphs that the canvas draws with.
    pub(crate) fn appearance(&self) -> &'a Appearance {
        self.look
    }

    /// Returns the character set that may be drawn.
    pub fn charset(&self) -> Charset {
        self.look.charset()
    }

    /// Sets or clears a theme style that is laid over everything drawn afterwards, for example to show that the data is
    /// stale.
    pub(crate) fn set_overlay_style(&mut self, over: Option<StyleRole>) {
        self.over = over;
    }

    fn style_with_overlay(&self, role: StyleRole) -> Style {
        let style = self.look.theme.style(role);
        match self.over {
            Some(over) => style.patch(self.look.theme.style(over)),
            None => style,
        }
    }

    /// Draws one line at the top of `area`, truncated to fit.
    pub fn draw_line(&mut self, area: Rect, line: &Line) {
        let area = area.intersection(self.buffer.area);
        if area.is_empty() {
            return;
        }
        let mut x = area.x;
        for span in &line.0 {
            x = self.draw_text(
                Rect {
                    x,
                    width: area.right().saturating_sub(x),
                    ..area
                },
                &span.text,
                span.role,
            );
        }
    }

    fn draw_text(&mut self, area: Rect, text: &str, role: StyleRole) -> u16 {
        let style = self.style_with_overlay(role);
        let safe = safe_text_for_charset(text, self.charset());
        let mut x = area.x;
        if safe.is_ascii() {
            for (letter, column) in safe.chars().zip(area.x..area.right()) {
                self.buffer
                    .cell_mut((column, area.y))
                    .map(|cell| cell.set_char(letter).set_style(style));
                x = column + 1;
            }
            return x;
        }
        for grapheme in safe.graphemes(true) {
            let width = u16::try_from(grapheme.width()).unwrap_or(u16::MAX);
            if width == 0 {
                continue;
            }
            if x.saturating_add(width) > area.right() {
                break;
            }
            if let Some(cell) = self.buffer.cell_mut((x, area.y)) {
                cell.set_symbol(grapheme).set_style(style);
            }
            for hidden in x.saturating_add(1)..x.saturating_add(width) {
                if let Some(cell) = self.buffer.cell_mut((hidden, area.y)) {
                    cell.reset();
                    cell.set_style(style);
                }
            }
            x = x.saturating_add(width);
        }
        x
    }

    /// Copies one character cell of a terminal recording to the canvas, and sanitises its text.
    pub fn draw_terminal_recording_cell(&mut self, at: (u16, u16), cell: &vt100::Cell) {
        let style = self.look.theme.terminal_recording_cell_style(cell);
        let Some(symbol) = safe_text_for_charset(cell.contents(), self.charset())
            .graphemes(true)
            .next()
            .map(str::to_owned)
        else {
            if let Some(target) = self.buffer.cell_mut(at) {
                target.set_style(style);
            }
            return;
        };
        if let Some(target) = self.buffer.cell_mut(at) {
            target.set_symbol(&symbol).set_style(style);
        }
    }

    /// Draws lines from the top of `area`, and returns how many were drawn.
    pub(crate) fn draw_lines(&mut self, area: Rect, lines: &[Line]) -> u16 {
        let mut used = 0;
        for (y, line) in (area.y..area.bottom()).zip(lines) {
            self.draw_line(
                Rect {
                    y,
                    height: 1,
                    ..area
                },
                line,
            );
            used += 1;
        }
        used
    }

    /// Draws one line over what is already there, such as a frame, without taking on its style.
    pub(crate) fn draw_over(&mut self, area: Rect, line: &Line) {
        let width = u16::try_from(line.width(self.charset()))
            .unwrap_or(u16::MAX)
            .min(area.width);
        self.clear(
            Rect {
                width,
                height: area.height.min(1),
                ..area
            },
            StyleRole::Normal,
        );
        self.draw_line(area, line);
    }

    /// Draws a right-aligned line.
    pub(crate) fn draw_right_aligned(&mut self, area: Rect, line: &Line) {
        let width = u16::try_from(line.width(self.charset()))
            .unwrap_or(u16::MAX)
            .min(area.width);
        self.draw_line(
            Rect {
                x: area.right().saturating_sub(width),
                width,
                ..area
            },
            line,
        );
    }

    /// Applies the theme's style for `role` to an area without changing its text, for example to highlight the selected
    /// row.
    pub(crate) fn restyle_area(&mut self, area: Rect, role: StyleRole) {
        let style = self.look.theme.style(role);
        if style != Style::new() {
            self.buffer
                .set_style(area.intersection(self.buffer.area), style);
        }
    }

    /// Erases an area and fills it with the theme's style for `role`.
    pub fn clear(&mut self, area: Rect, role: StyleRole) {
        let area = area.intersection(self.buffer.area);
        let style = self.look.theme.style(role);
        for position in area.positions() {
            if let Some(cell) = self.buffer.cell_mut(position) {
                cell.reset();
                cell.set_style(style);
            }
        }
    }

    /// Draws a box with a title, and returns its inner area.
    pub(crate) fn draw_titled_box(&mut self, area: Rect, title: &Line, role: StyleRole) -> Rect {
        let area = area.intersection(self.buffer.area);
        if area.width < 4 || area.height < 2 {
            return area;
        }
        let glyphs = self.look.glyphs;
        let across = glyphs
            .line
            .0
            .repeat(usize::from(area.width).saturating_sub(2));
        let (tl, tr, bl, br) = glyphs.corners;
        let top = Rect { height: 1, ..area };
        self.draw_line(top, &Line::new(role, format!("{tl}{across}{tr}")));
        let bottom = Rect {
            y: area.bottom().saturating_sub(1),
            ..top
        };
        self.draw_line(bottom, &Line::new(role, format!("{bl}{across}{br}")));
        for y in area.y.saturating_add(1)..area.bottom().saturating_sub(1) {
            let side = Line::new(role, glyphs.line.1);
            self.draw_line(
                Rect {
                    y,
                    width: 1,
                    height: 1,
                    ..area
                },
                &side,
            );
            self.draw_line(
                Rect {
                    x: area.right().saturating_sub(1),
                    y,
                    width: 1,
                    height: 1,
                },
                &side,
            );
        }
        if !title.0.is_empty() {
            let title = Line::new(role, format!("{} ", glyphs.line.0))
                .append_line(title.clone())
                .append_styled(role, " ");
            let room = Rect {
                x: area.x.saturating_add(1),
                width: area.width.saturating_sub(2),
                ..top
            };
            self.draw_over(room, &title);
        }
        Rect {
            x: area.x.saturating_add(2),
            y: area.y.saturating_add(1),
            width: area.width.saturating_sub(4),
            height: area.height.saturating_sub(2),
        }
    }
}
