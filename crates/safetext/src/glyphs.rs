//! The box, bar and marker characters that the console draws with, in Unicode and in ASCII.
//!
//! The two sets map one to one, so a screen keeps its columns in both. There are no emoji or
//! variation selectors, because terminals disagree about their width.

/// The characters that the terminal can display.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Charset {
    /// The terminal can display every character that is one or two columns wide.
    Unicode,
    /// The terminal is limited to ASCII, because of `--ascii` or a locale that is not UTF-8.
    Ascii,
}

/// A set of drawing characters, each of which is one column wide.
#[derive(Debug)]
pub struct Glyphs {
    pub charset: Charset,
    /// The characters for a horizontal line and a vertical line.
    pub line: (&'static str, &'static str),
    /// Corners: top left, top right, bottom left, bottom right.
    pub corners: (&'static str, &'static str, &'static str, &'static str),
    /// The characters of a bar chart, for heights from empty to full.
    pub levels: &'static [&'static str],
    /// The marker for truncated text.
    pub cut: &'static str,
    /// The markers for descending and ascending sort order.
    pub order: (&'static str, &'static str),
}

static UNICODE_GLYPHS: Glyphs = Glyphs {
    charset: Charset::Unicode,
    line: ("─", "│"),
    corners: ("╭", "╮", "╰", "╯"),
    levels: &["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"],
    cut: "…",
    order: ("↓", "↑"),
};

static ASCII_GLYPHS: Glyphs = Glyphs {
    charset: Charset::Ascii,
    line: ("-", "|"),
    corners: ("+", "+", "+", "+"),
    levels: &["_", "_", ".", ".", "-", "=", "*", "#"],
    cut: "~",
    order: ("v", "^"),
};

impl Glyphs {
    pub fn for_charset(charset: Charset) -> &'static Self {
        match charset {
            Charset::Unicode => &UNICODE_GLYPHS,
            Charset::Ascii => &ASCII_GLYPHS,
        }
    }
}

/// Returns the ASCII replacement for a drawing character. Both have the same width.
pub fn ascii_replacement(mark: char) -> Option<char> {
    Some(match mark {
        '·' | '–' | '─' | '╌' | '▅' => '-',
        '…' => '~',
        '│' => '|',
        '╭' | '╮' | '╰' | '╯' | '┌' | '┐' | '└' | '┘' | '├' | '┤' => '+',
        '◀' => '<',
        '▌' | '▶' | '→' => '>',
        '①'..='⑨' => char::from_digit(u32::from(mark).saturating_sub(0x245f), 10)?,
        // A column of a chart, by how many of its dots are set.
        '\u{2801}'..='\u{28ff}' if (u32::from(mark) & 0xff).count_ones() >= 4 => '#',
        '▃' | '▄' | '\u{2801}'..='\u{28ff}' => '.',
        '✗' | '×' => 'x',
        '▁' | '▂' => '_',
        '▆' | '━' => '=',
        '▇' | '●' => '*',
        '█' | '■' => '#',
        '○' => 'o',
        '◉' => '@',
        '↓' => 'v',
        '↑' | '▲' => '^',
        _ => return None,
    })
}
