//! Themes, safe text, layout and widgets.
//!
//! All colours are in [`theme`], and all text reaches the terminal through [`canvas`]. This module
//! does not depend on screens, keys, messages, databases or clocks. Widgets only draw the data that
//! they are given.

pub mod canvas;
mod document;
pub mod layout;
pub mod line;
pub mod regions;
pub mod theme;
pub mod widgets;

pub use canvas::Canvas;
pub(crate) use document::{document_lines, page_lines, tone_role};
pub use line::{Line, Span};
use safetext::glyphs::{Charset, Glyphs};
pub use theme::{StyleRole, Theme};

/// The theme, the character set and the use of the mouse, which are chosen once at startup.
#[derive(Debug, Clone)]
pub struct Appearance {
    /// The theme, which gives a style to each kind of text, such as headings and warnings.
    pub theme: Theme,
    pub theme_origin: theme::ThemeOrigin,
    /// The characters with which boxes, bars and marks are drawn.
    pub glyphs: &'static Glyphs,
    pub mouse: Mouse,
}

/// Who gets the mouse's clicks and its wheel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mouse {
    Console,
    Terminal,
}

impl Appearance {
    /// Combines a theme with the glyphs of a character set.
    pub fn new(theme: Theme, charset: Charset) -> Self {
        Self {
            theme,
            theme_origin: theme::ThemeOrigin::Chosen,
            glyphs: Glyphs::for_charset(charset),
            mouse: Mouse::Console,
        }
    }

    /// Returns the character set that may be drawn.
    pub fn charset(&self) -> Charset {
        self.glyphs.charset
    }
}
