//! Truncates, pads and wraps text by terminal columns, not by bytes or characters.
//!
//! Text is escaped first, so that the measured text is the text that is drawn.

use unicode_segmentation::UnicodeSegmentation as _;
use unicode_width::UnicodeWidthStr as _;

use super::glyphs::{Charset, Glyphs};
use crate::text::{LONGEST_VALUE, safe_text_in};

/// The end of a value that is kept when it is truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    Start,
    /// The end, which is where keys and provider ids differ.
    End,
}

/// The alignment of a value in its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Align {
    Left,
    Right,
}

/// Returns the width of the escaped text in terminal columns.
pub fn columns(text: &str, charset: Charset) -> usize {
    safe_text_in(text, charset).width()
}

/// Truncates to at most `width` columns, with a marker where text was removed.
pub fn cut(text: &str, width: usize, keep: Keep, charset: Charset) -> String {
    let safe = safe_text_in(near(text, keep), charset);
    if safe.width() <= width {
        return safe.into_owned();
    }
    let mark = Glyphs::for_charset(charset).cut;
    let room = width.saturating_sub(1);
    match (width, keep) {
        (0, Keep::Start | Keep::End) => String::new(),
        (_, Keep::Start) => format!("{}{mark}", take(safe.graphemes(true), room).concat()),
        (_, Keep::End) => {
            let mut kept = take(safe.graphemes(true).rev(), room);
            kept.reverse();
            format!("{mark}{}", kept.concat())
        }
    }
}

/// Shortens a very long text to the end that is kept, so that the rest is not scanned on every
/// frame.
fn near(text: &str, keep: Keep) -> &str {
    if text.len() <= 4 * LONGEST_VALUE {
        return text;
    }
    match keep {
        Keep::Start => text
            .char_indices()
            .nth(LONGEST_VALUE)
            .map_or(text, |(at, _)| text.split_at(at).0),
        Keep::End => text
            .char_indices()
            .nth_back(LONGEST_VALUE)
            .map_or(text, |(at, _)| text.split_at(at).1),
    }
}

fn take<'a>(graphemes: impl Iterator<Item = &'a str>, room: usize) -> Vec<&'a str> {
    let mut used = 0;
    graphemes
        .take_while(|g| {
            used += g.width();
            used <= room
        })
        .collect()
}

/// Cuts and pads to exactly `width` columns.
pub fn fit(text: &str, width: usize, align: Align, keep: Keep, charset: Charset) -> String {
    let text = cut(text, width, keep, charset);
    let gap = " ".repeat(width.saturating_sub(text.width()));
    match align {
        Align::Left => format!("{text}{gap}"),
        Align::Right => format!("{gap}{text}"),
    }
}

/// A grapheme whole, or its characters one by one when it is wider than a line.
fn parts(grapheme: &str, width: usize) -> Vec<&str> {
    if grapheme.width() <= width {
        return vec![grapheme];
    }
    grapheme.split_inclusive(|_| true).collect()
}

/// Breaks at spaces into lines of at most `width` columns; a longer word is broken inside.
pub fn wrap(text: &str, width: usize, charset: Charset) -> Vec<String> {
    let width = width.max(1);
    let safe = safe_text_in(text, charset);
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
            .flat_map(|grapheme| parts(grapheme, width))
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
