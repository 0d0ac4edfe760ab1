//! Truncates, pads and wraps text by terminal columns, not by bytes or characters.
//!
//! Text is escaped first, so that the measured text is the text that is drawn.

use unicode_segmentation::UnicodeSegmentation as _;
use unicode_width::UnicodeWidthStr as _;

use crate::glyphs::{Charset, Glyphs};
use crate::{MAX_DISPLAYED_VALUE_CHARS, safe_text_for_charset};

/// The end of a value that is kept when it is truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndKeptOnTruncation {
    Start,
    /// Keeps the end of the value, which is where keys and provider ids differ.
    End,
}

/// The alignment of a value in its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Align {
    Left,
    Right,
}

/// Returns the width of the escaped text in terminal columns.
pub fn escaped_text_width(text: &str, charset: Charset) -> usize {
    safe_text_for_charset(text, charset).width()
}

/// Truncates a text to at most `width` terminal columns, and puts a marker where text was removed.
pub fn truncate_to_width(
    text: &str,
    width: usize,
    keep: EndKeptOnTruncation,
    charset: Charset,
) -> String {
    let safe = safe_text_for_charset(shorten_very_long_text(text, keep), charset);
    if safe.width() <= width {
        return safe.into_owned();
    }
    let mark = Glyphs::for_charset(charset).cut;
    let room = width.saturating_sub(1);
    match (width, keep) {
        (0, EndKeptOnTruncation::Start | EndKeptOnTruncation::End) => String::new(),
        (_, EndKeptOnTruncation::Start) => format!(
            "{}{mark}",
            take_graphemes_within_width(safe.graphemes(true), room).concat()
        ),
        (_, EndKeptOnTruncation::End) => {
            let mut kept = take_graphemes_within_width(safe.graphemes(true).rev(), room);
            kept.reverse();
            format!("{mark}{}", kept.concat())
        }
    }
}

/// Shortens a very long text to the end that is kept, so that the rest is not scanned on every
/// frame.
fn shorten_very_long_text(text: &str, keep: EndKeptOnTruncation) -> &str {
    if text.len() <= 4 * MAX_DISPLAYED_VALUE_CHARS {
        return text;
    }
    match keep {
        EndKeptOnTruncation::Start => text
            .char_indices()
            .nth(MAX_DISPLAYED_VALUE_CHARS)
            .map_or(text, |(at, _)| text.split_at(at).0),
        EndKeptOnTruncation::End => text
            .char_indices()
            .nth_back(MAX_DISPLAYED_VALUE_CHARS)
            .map_or(text, |(at, _)| text.split_at(at).1),
    }
}

fn take_graphemes_within_width<'a>(
    graphemes: impl Iterator<Item = &'a str>,
    room: usize,
) -> Vec<&'a str> {
    let mut used = 0;
    graphemes
        .take_while(|g| {
            used += g.width();
            used <= room
        })
        .collect()
}

/// Truncates or pads the text to exactly `width` terminal columns.
pub fn fit_to_width(
    text: &str,
    width: usize,
    align: Align,
    keep: EndKeptOnTruncation,
    charset: Charset,
) -> String {
    let text = truncate_to_width(text, width, keep, charset);
    let gap = " ".repeat(width.saturating_sub(text.width()));
    match align {
        Align::Left => format!("{text}{gap}"),
        Align::Right => format!("{gap}{text}"),
    }
}

/// Returns the grapheme whole, or split into its characters if it is wider than a line.
fn split_overwide_grapheme(grapheme: &str, width: usize) -> Vec<&str> {
    if grapheme.width() <= width {
        return vec![grapheme];
    }
    grapheme.split_inclusive(|_| true).collect()
}

/// Wraps text at spaces into lines of at most `width` columns. A longer word is split.
pub fn wrap_to_width(text: &str, width: usize, charset: Charset) -> Vec<String> {
    let width = width.max(1);
    let safe = safe_text_for_charset(text, charset);
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in safe.split(' ') {
        let gap = usize::from(!line.is_empty());
        if line.width() + gap + word.width() <= width {
            if gap == 1 {
                line.push(' ');
            }
            line.push_str(word);
            continue;
        }
        if !line.is_empty() {
            lines.push(std::mem::take(&mut line));
        }
        // A letter and its combining marks stay together, unless they are wider than a line.
        for part in word
            .graphemes(true)
            .flat_map(|grapheme| split_overwide_grapheme(grapheme, width))
        {
            if line.width() + part.width() > width && !line.is_empty() {
                lines.push(std::mem::take(&mut line));
            }
            line.push_str(part);
        }
    }
    if !line.is_empty() || lines.is_empty() {
        lines.push(line);
    }
    lines
}
