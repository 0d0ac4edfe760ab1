//! Writes a document for a person at a terminal, in colour and wrapped.
//!
//! The colours are the terminal's own sixteen, which its user has chosen to suit the background. A word or a command
//! that is too long for a line is left to the terminal, which wraps it without putting a line break into a copy.

use std::sync::LazyLock;

use anstyle::{AnsiColor, Style};
use regex_lite::Regex;
use textwrap::{Options, WordSplitter};

use crate::{Document, Emphasis, Extent, Row, Span, Tone};
use safetext::safe_truncated_text;

/// Stands for a space at which no line may end. Escaped text never contains it.
const GLUE: &str = "\u{a0}";

/// With less room beside its lead, the text of a row continues near the left edge.
const MIN_TEXT_WIDTH: usize = 24;

/// Finds the commands that a sentence names, with their flags, placeholders and ids.
static COMMAND: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let ours = "acknowledge|audit(?: read-back| verify)?|check|doctor|findings|init|install|list|rehearse|report|resume|show|triage";
    let argument = r"--?[a-z][\w=-]*|[A-Z][A-Z_]+\b|[\w/-]*[\d_-][\w/-]*";
    let pattern = format!(
        r"\b(?:unstuck (?:{ours})|stripe events resend)\b(?: (?:{argument}))*|\bGRANT \S+ TO [^ .]+|^CREATE .*"
    );
    Regex::new(&pattern).ok()
});

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terminal {
    pub width: usize,
    pub colour: Colour,
    pub extent: Extent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Colour {
    On,
    Off,
}

impl Terminal {
    /// Returns the lines of a document. Their only escape sequences are those of the styles.
    pub fn lines(self, document: &Document) -> Vec<String> {
        let rows = document.rows(self.extent, self.width);
        rows.iter().flat_map(|row| self.wrap(row)).collect()
    }

    /// Breaks a line of laid-out text between words. Its further rows begin below the text after its lead, which is an
    /// indent, the dash of a list or the first column of two.
    pub fn wrap_plain(self, line: &str) -> Vec<String> {
        let words = line.trim_start_matches([' ', '-']);
        let words = match words.split_once("  ") {
            Some((_, second)) => second.trim_start(),
            None => words,
        };
        let lead = line.strip_suffix(words).unwrap_or_default();
        let lead = textwrap::core::display_width(lead);
        let has_room = lead + MIN_TEXT_WIDTH <= self.width;
        let indent = " ".repeat(if has_room { lead } else { 2 });
        let options = Options::new(self.width)
            .subsequent_indent(&indent)
            .word_splitter(WordSplitter::NoHyphenation)
            .break_words(false);
        let rows = textwrap::wrap(line, options).into_iter();
        rows.map(String::from).collect()
    }

    fn wrap(self, row: &Row) -> Vec<String> {
        let lead: String = row.lead.0.iter().map(|span| self.paint(span)).collect();
        let text: String = row.text.0.iter().map(|span| self.paint(span)).collect();
        if text.is_empty() {
            return vec![lead.replace(GLUE, " ").trim_end().to_owned()];
        }
        let has_room = row.lead.width() + MIN_TEXT_WIDTH <= self.width;
        let indent = " ".repeat(if has_room { row.lead.width() } else { 7 });
        let options = Options::new(self.width)
            .initial_indent(&lead)
            .subsequent_indent(&indent)
            .word_splitter(WordSplitter::NoHyphenation)
            .break_words(false);
        let lines = textwrap::wrap(&text, options).into_iter();
        lines
            .map(|line| line.replace(GLUE, " ").trim_end().to_owned())
            .collect()
    }

    fn paint(self, span: &Span) -> String {
        let text = safe_truncated_text(&span.text);
        let commands = COMMAND.iter().flat_map(|pattern| pattern.find_iter(&text));
        let (mut painted, mut from) = (String::new(), 0);
        if span.emphasis == Emphasis::None {
            for command in commands {
                let before = text.get(from..command.start()).unwrap_or_default();
                painted += &self.styled(before, span.tone, Emphasis::None);
                painted += &self.styled(command.as_str(), Tone::Plain, Emphasis::Command);
                from = command.end();
            }
        }
        let rest = text.get(from..).unwrap_or_default();
        painted + &self.styled(rest, span.tone, span.emphasis)
    }

    fn styled(self, text: &str, tone: Tone, emphasis: Emphasis) -> String {
        let text = match (emphasis, self.colour) {
            (Emphasis::Badge, Colour::On) => format!(" {text} ").replace(' ', GLUE),
            (Emphasis::Badge | Emphasis::Command, _) => text.replace(' ', GLUE),
            (Emphasis::None | Emphasis::Strong | Emphasis::Heading | Emphasis::Key, _) => {
                text.to_owned()
            }
        };
        if self.colour == Colour::Off || text.is_empty() {
            return text;
        }
        let style = style(tone, emphasis);
        format!("{style}{text}{style:#}")
    }
}

fn style(tone: Tone, emphasis: Emphasis) -> Style {
    let toned = match tone {
        Tone::Plain => Style::new(),
        Tone::Faint => Style::new().dimmed(),
        Tone::Info => AnsiColor::Cyan.on_default(),
        Tone::Good => AnsiColor::Green.on_default(),
        Tone::Caution => AnsiColor::Yellow.on_default(),
        Tone::Critical => AnsiColor::Red.on_default(),
        Tone::Unknown => AnsiColor::Magenta.on_default(),
    };
    match (emphasis, tone) {
        (Emphasis::None, _) | (Emphasis::Heading, Tone::Faint) => toned,
        (Emphasis::Strong | Emphasis::Heading, _) => toned.bold(),
        (Emphasis::Badge, Tone::Critical) => AnsiColor::BrightWhite.on(AnsiColor::Red).bold(),
        (Emphasis::Badge, _) => toned.bold().invert(),
        (Emphasis::Command | Emphasis::Key, _) => AnsiColor::Cyan.on_default(),
    }
}
