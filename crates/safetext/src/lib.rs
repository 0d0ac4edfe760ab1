//! Makes untrusted text safe to display by escaping characters, never by removing them.
//!
//! This crate decides what may reach a terminal cell or a plain output line. A key, a name or a
//! provider's answer may carry escape sequences, direction overrides or invisible characters;
//! a person must see that they are there, because a hidden character can disguise the target of
//! a confirmation. It does not handle widths, styles or screens; [`wide`] measures text.
//!
//! ```
//! use safetext::safe_text;
//! assert_eq!(safe_text("ord\u{202e}1\n"), "ord<202E>1⏎");
//! ```

use std::borrow::Cow;
use std::fmt::Write as _;

use unicode_width::UnicodeWidthChar as _;

use glyphs::Charset;

pub mod glyphs;
pub mod markdown;
pub mod mask;
pub mod wide;

/// The longest single value shown anywhere, in characters. The rest is counted, not shown.
pub const MAX_DISPLAYED_VALUE_CHARS: usize = 2_000;

/// The maximum number of combining marks on one character. Further marks are written as escapes.
const MAX_COMBINING_MARKS: usize = 4;

/// Escapes hidden and control characters in untrusted text, so that they are visible. It is safe to apply twice.
pub fn safe_text(raw: &str) -> Cow<'_, str> {
    safe_text_for_charset(raw, Charset::Unicode)
}

/// Escapes a value of unknown length with [`safe_text`]. Anything beyond [`MAX_DISPLAYED_VALUE_CHARS`] characters is
/// replaced by the number of characters left out.
pub fn safe_truncated_text(raw: &str) -> Cow<'_, str> {
    match raw.char_indices().nth(MAX_DISPLAYED_VALUE_CHARS) {
        None => safe_text(raw),
        Some((at, _)) => {
            let (head, rest) = raw.split_at(at);
            Cow::Owned(format!(
                "{}<+{} more>",
                safe_text(head),
                rest.chars().count()
            ))
        }
    }
}

/// Escapes untrusted text like [`safe_text`], for a given character set. If that is ASCII, all non-ASCII characters are
/// escaped as well.
pub fn safe_text_for_charset(raw: &str, charset: Charset) -> Cow<'_, str> {
    if raw.bytes().all(|b| (0x20..0x7f).contains(&b)) {
        return Cow::Borrowed(raw);
    }
    let mut out = String::with_capacity(raw.len());
    let mut marks = 0;
    let mut has_base = false;
    for c in raw.chars() {
        if !c.is_control() && c.width() == Some(0) && !is_hidden_character(c) {
            marks += 1;
            if has_base && marks <= MAX_COMBINING_MARKS && charset == Charset::Unicode {
                out.push(c);
            } else {
                push_code_point_escape(&mut out, c);
            }
            continue;
        }
        marks = 0;
        has_base = push_visible_char(&mut out, c, charset);
    }
    Cow::Owned(out)
}

/// Appends one non-combining character, escaped if necessary. Returns true if a combining mark may follow it.
fn push_visible_char(out: &mut String, c: char, charset: Charset) -> bool {
    match (c, charset) {
        ('\u{1b}', Charset::Unicode) => out.push('␛'),
        ('\u{1b}', Charset::Ascii) => out.push_str("<ESC>"),
        ('\n', Charset::Unicode) => out.push('⏎'),
        ('\n', Charset::Ascii) => out.push_str("<NL>"),
        ('\u{0}'..='\u{1f}', Charset::Unicode) => {
            // Unicode's Control Pictures block has the same order as the C0 control characters.
            out.push(char::from_u32(0x2400 + u32::from(c)).unwrap_or('\u{fffd}'));
        }
        ('\u{7f}', Charset::Unicode) => out.push('␡'),
        _ if c.is_control() || is_hidden_character(c) => {
            push_code_point_escape(out, c);
            return false;
        }
        _ if charset == Charset::Ascii && !c.is_ascii() => {
            match crate::glyphs::ascii_replacement(c) {
                Some(plain) => out.push(plain),
                None => push_code_point_escape(out, c),
            }
            return false;
        }
        _ => {
            out.push(c);
            return true;
        }
    }
    false
}

fn push_code_point_escape(out: &mut String, c: char) {
    let _ = write!(out, "<{:04X}>", u32::from(c));
}

/// Characters that change how others look, or look like nothing: direction controls, format and
/// zero-width characters, variation selectors, tags, fillers, odd spaces and line separators,
/// private use and non-characters.
fn is_hidden_character(c: char) -> bool {
    matches!(u32::from(c),
        0x00A0 | 0x00AD | 0x034F | 0x0600..=0x0605 | 0x061C | 0x06DD | 0x070F | 0x0890 | 0x0891
        | 0x08E2 | 0x115F | 0x1160 | 0x1680 | 0x17B4 | 0x17B5 | 0x180B..=0x180F
        | 0x2000..=0x200F | 0x2028..=0x202F | 0x205F..=0x206F | 0x2800 | 0x3000 | 0x3164
        | 0xD800..=0xF8FF | 0xFDD0..=0xFDEF | 0xFE00..=0xFE0F | 0xFEFF | 0xFFA0 | 0xFFF0..=0xFFFB
        | 0xFFFE | 0xFFFF | 0x110BD | 0x110CD | 0x13430..=0x1345F | 0x1BCA0..=0x1BCA3
        | 0x1D173..=0x1D17A | 0x1F1E6..=0x1F1FF | 0x1F3FB..=0x1F3FF | 0xE0000..=0x10_FFFF)
}

/// Converts a file whose lines all end in a carriage return alone, as old Mac programs write them.
pub fn convert_cr_line_endings(text: &str) -> std::borrow::Cow<'_, str> {
    if text.trim_end_matches('\n').contains('\n') || !text.contains('\r') {
        text.into()
    } else {
        text.replace("\r\n", "\n").replace('\r', "\n").into()
    }
}
