//! Text whose parts have a meaning, from which each writer chooses their look.

use std::ops::Add;

use unicode_width::UnicodeWidthStr as _;

use crate::Tone;
use safetext::safe_truncated_text;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text(pub Vec<Span>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    pub tone: Tone,
    pub emphasis: Emphasis,
    /// The text as it was given, which a writer has to escape.
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Emphasis {
    None,
    Strong,
    Badge,
    /// A command line. A terminal never breaks it, so that it can be copied.
    Command,
}

impl Text {
    pub fn toned(tone: Tone, text: impl Into<String>) -> Self {
        Self::span(tone, Emphasis::None, text.into())
    }

    pub fn faint(text: impl Into<String>) -> Self {
        Self::toned(Tone::Faint, text)
    }

    pub fn strong(tone: Tone, text: impl Into<String>) -> Self {
        Self::span(tone, Emphasis::Strong, text.into())
    }

    pub fn badge(tone: Tone, text: impl Into<String>) -> Self {
        Self::span(tone, Emphasis::Badge, text.into())
    }

    pub fn command(text: impl Into<String>) -> Self {
        Self::span(Tone::Plain, Emphasis::Command, text.into())
    }

    /// Returns a verdict after the sign of its tone, which also shows without colour.
    pub fn verdict(tone: Tone, text: &str) -> Self {
        let sign = match tone {
            Tone::Critical => "!!",
            Tone::Caution => " !",
            Tone::Unknown => " ?",
            Tone::Good | Tone::Plain | Tone::Faint => "ok",
        };
        Self::strong(tone, format!("{sign} {text}"))
    }

    fn span(tone: Tone, emphasis: Emphasis, text: String) -> Self {
        Self(vec![Span {
            tone,
            emphasis,
            text,
        }])
    }

    /// Returns the escaped text without its styles.
    pub(crate) fn plain(&self) -> String {
        let spans = self.0.iter();
        spans.map(|span| safe_truncated_text(&span.text)).collect()
    }

    pub(crate) fn width(&self) -> usize {
        self.plain().width()
    }

    pub(crate) fn padded(self, width: usize) -> Self {
        let gap = " ".repeat(width.saturating_sub(self.width()));
        self + gap
    }

    /// Returns other text in the style with which this one begins.
    pub(crate) fn with_text(&self, text: String) -> Self {
        match self.0.first() {
            Some(span) => Self::span(span.tone, span.emphasis, text),
            None => text.into(),
        }
    }

    /// Makes a title strong, unless its parts have their own styles.
    pub(crate) fn emphasised(mut self) -> Self {
        if let [span] = self.0.as_mut_slice()
            && span.emphasis == Emphasis::None
        {
            span.emphasis = Emphasis::Strong;
        }
        self
    }
}

impl<T: Into<String>> From<T> for Text {
    fn from(text: T) -> Self {
        Self::toned(Tone::Plain, text)
    }
}

impl<T: Into<Self>> Add<T> for Text {
    type Output = Self;

    fn add(mut self, more: T) -> Self {
        self.0.extend(more.into().0);
        self
    }
}
