//! How things look: theme, safe text, layout, widgets over plain data.
//!
//! Owns every colour ([`theme`]), and the one gate through which
//! text reaches a cell ([`canvas`]). Must not know screens, keys, messages, databases or clocks:
//! widgets are given plain data and draw it.

pub mod canvas;
pub mod layout;
pub mod line;
pub mod theme;
pub mod widgets;

pub use canvas::Canvas;
pub use line::{Line, Span};
use payments::text::glyphs::{Charset, Glyphs};
pub use theme::{Role, Theme};

/// How this console looks today: the theme and the characters it may use. Chosen once, at start.
#[derive(Debug, Clone)]
pub struct Look {
    /// Roles and their styles.
    pub theme: Theme,
    /// Boxes, bars and marks.
    pub glyphs: &'static Glyphs,
}

impl Look {
    /// A look from its two halves.
    pub fn new(theme: Theme, charset: Charset) -> Self {
        Self {
            theme,
            glyphs: Glyphs::for_charset(charset),
        }
    }

    /// Which characters may be drawn.
    pub fn charset(&self) -> Charset {
        self.glyphs.charset
    }
}
