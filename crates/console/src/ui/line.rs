//! A line of text whose spans have roles, and its wrapping.
//!
//! A role is a meaning. The theme decides how it looks.

use unicode_width::UnicodeWidthStr as _;

use controls::theme::StyleRole;
use safetext::glyphs::Charset;
use safetext::{MAX_DISPLAYED_VALUE_CHARS, safe_text_for_charset, wide};

/// A piece of text that is drawn in one style.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The meaning of the text, such as a heading or a warning, from which the theme chooses its style.
    pub role: StyleRole,
    pub text: String,
}

/// One row of text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Line(pub Vec<Span>);

impl Line {
    /// Creates a line of text in the normal style.
    pub fn plain(text: impl Into<String>) -> Self {
        Self::new(StyleRole::Normal, text)
    }

    /// Creates a line whose whole text has the theme's style for `role`.
    pub fn new(role: StyleRole, text: impl Into<String>) -> Self {
        Self::default().append_styled(role, text)
    }

    pub fn empty() -> Self {
        Self::default()
    }

    /// Appends text that is drawn in the theme's style for `role`.
    #[must_use]
    pub fn append_styled(mut self, role: StyleRole, text: impl Into<String>) -> Self {
        self.push(role, text);
        self
    }

    #[must_use]
    pub(crate) fn append_plain(self, text: impl Into<String>) -> Self {
        self.append_styled(StyleRole::Normal, text)
    }

    /// Appends text that is drawn in the theme's style for `role`.
    pub fn push(&mut self, role: StyleRole, text: impl Into<String>) {
        let text = truncate_huge_text(text.into());
        if !text.is_empty() {
            self.0.push(Span { role, text });
        }
    }

    pub fn width(&self, charset: Charset) -> usize {
        self.0
            .iter()
            .map(|s| safe_text_for_charset(&s.text, charset).width())
            .sum()
    }

    pub(crate) fn plain_text(&self) -> String {
        self.0.iter().map(|s| s.text.as_str()).collect()
    }

    /// Joins lines into plain text, for copying.
    pub(crate) fn join_as_plain_text(lines: &[Self]) -> String {
        lines
            .iter()
            .map(|line| safe_text_for_charset(&line.plain_text(), Charset::Unicode).into_owned())
            .collect::<Vec<_>>()
            .join("\n")
    }

    /// Wraps the line at spaces into rows of at most `width` columns, and keeps its styles. Rows after the first start
    /// with `indent` spaces.
    pub(crate) fn wrap(&self, width: usize, indent: usize, charset: Charset) -> Vec<Self> {
        if self.width(charset) <= width {
            return vec![self.clone()];
        }
        let room = width.saturating_sub(indent).max(1);
        let mut rows = Vec::new();
        let mut row = Self::empty();
        let mut used = 0;
        for span in &self.0 {
            let safe = safe_text_for_charset(&span.text, charset);
            for piece in safe.split_inclusive(' ') {
                let wide = piece.trim_end_matches(' ').width();
                let limit = if rows.is_empty() { width } else { room };
                if used > 0 && used + wide > limit {
                    rows.push(std::mem::take(&mut row));
                    used = 0;
                }
                let limit = if rows.is_empty() { width } else { room };
                if wide > limit {
                    let parts = wide::wrap_to_width(piece, limit, charset);
                    let last = parts.len().saturating_sub(1);
                    for (index, part) in parts.into_iter().enumerate() {
                        used = part.width();
                        row.push(span.role, part);
                        if index < last {
                            rows.push(std::mem::take(&mut row));
                        }
                    }
                } else {
                    used += piece.width();
                    row.push(span.role, piece);
                }
            }
        }
        rows.push(row);
        let pad = " ".repeat(indent);
        rows.into_iter()
            .enumerate()
            .map(|(i, row)| {
                if i == 0 || indent == 0 {
                    row
                } else {
                    Self::plain(pad.clone()).append_line(row)
                }
            })
            .collect()
    }

    /// Shortens the line to one row of `width` columns, and marks the cut.
    #[must_use]
    pub(crate) fn shortened(self, width: usize, charset: Charset) -> Self {
        if self.width(charset) <= width {
            return self;
        }
        let mut rows = self.wrap(width.saturating_sub(2), 0, charset).into_iter();
        rows.next()
            .unwrap_or_default()
            .append_styled(StyleRole::Dim, "…")
    }

    /// Appends another line's spans to this line.
    #[must_use]
    pub(crate) fn append_line(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }
}

/// Truncates text that is longer than any screen, so that a huge value is not wrapped for every
/// frame.
fn truncate_huge_text(text: String) -> String {
    if text.len() <= MAX_DISPLAYED_VALUE_CHARS {
        return text;
    }
    match text.char_indices().nth(MAX_DISPLAYED_VALUE_CHARS) {
        None => text,
        Some((at, _)) => {
            let (head, rest) = text.split_at(at);
            format!("{head}<+{} more>", rest.chars().count())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_breaks_across_spans_and_keeps_their_styles() {
        let line = Line::new(StyleRole::Critical, "!! CRITICAL ")
            .append_plain("12 payments may have taken money");
        let rows = line.wrap(20, 3, Charset::Unicode);
        let words: Vec<_> = rows.iter().map(Line::plain_text).collect();
        assert_eq!(
            words,
            ["!! CRITICAL 12 ", "   payments may have ", "   taken money"]
        );
        assert_eq!(rows[0].0[0].role, StyleRole::Critical);
    }
}
