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
    /// The console writes this in capitals.
    Heading,
    /// A key of the console.
    Key,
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

    pub fn key(name: impl Into<String>) -> Self {
        Self::span(Tone::Plain, Emphasis::Key, name.into())
    }

    pub(crate) fn label(text: impl Into<String>) -> Self {
        Self::span(Tone::Faint, Emphasis::Heading, text.into())
    }

    /// Returns text after the sign of its tone, which also shows without colour.
    pub fn signed(tone: Tone, text: &str) -> Self {
        Self::toned(tone, format!("{} {text}", sign(tone)))
    }

    pub fn verdict(tone: Tone, text: &str) -> Self {
        Self::signed(tone, text).emphasised()
    }

    fn span(tone: Tone, emphasis: Emphasis, text: String) -> Self {
        Self(vec![Span {
            tone,
            emphasis,
            text,
        }])
    }

    /// Returns the text as it was given, without its styles.
    pub(crate) fn raw(&self) -> String {
        self.0.iter().map(|span| span.text.as_str()).collect()
    }

    /// Returns the escaped text without its styles.
    pub(crate) fn plain(&self) -> String {
        let spans = self.0.iter();
        spans.map(|span| safe_truncated_text(&span.text)).collect()
    }

    pub fn width(&self) -> usize {
        self.plain().width()
    }

    pub(crate) fn padded(self, width: usize) -> Self {
        let gap = " ".repeat(width.saturating_sub(self.width()));
        self + gap
    }

    /// Makes the first part a heading. Any further parts are a note beside it.
    pub(crate) fn into_heading(mut self) -> Self {
        if let Some(first) = self.0.first_mut()
            && first.emphasis == Emphasis::None
        {
            first.emphasis = Emphasis::Heading;
        }
        self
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

/// Returns the two columns that stand before anything of this tone.
pub fn sign(tone: Tone) -> &'static str {
    match tone {
        Tone::Critical => "!!",
        Tone::Caution => " !",
        Tone::Unknown => " ?",
        Tone::Info => " i",
        Tone::Good => "ok",
        Tone::Plain | Tone::Faint => "  ",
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
