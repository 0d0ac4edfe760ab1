//! How the console looks.

use safetext::glyphs::{Charset, Glyphs};

use crate::theme::{Theme, ThemeOrigin};

/// The theme, the character set and the use of the mouse, which are chosen once at startup.
#[derive(Debug, Clone)]
pub struct Appearance {
    /// The theme, which gives a style to each kind of text, such as headings and warnings.
    pub theme: Theme,
    pub theme_origin: ThemeOrigin,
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
            theme_origin: ThemeOrigin::Chosen,
            glyphs: Glyphs::for_charset(charset),
            mouse: Mouse::Console,
        }
    }

    /// Returns the character set that may be drawn.
    pub fn charset(&self) -> Charset {
        self.glyphs.charset
    }
}
