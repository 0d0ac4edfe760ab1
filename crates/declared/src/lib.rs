//! Reads TOML files and collects every mistake in one pass, each with its line.
//!
//! The configuration, mappings and adapters are all read through this crate, so their mistakes are
//! worded alike. It does not know what any key means. It never repeats a value in a message,
//! because the value may be a secret in the wrong place.

mod section;

use std::cell::RefCell;
use std::fmt;
use std::ops::Range;

use toml::Spanned;
use toml::de::DeTable;

use payments::time::Seconds;

pub use section::{KeyAlias, TomlSection, VALID_KEYS_MESSAGE_PREFIX};

/// An error in a TOML file, with its line number.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TomlFileError {
    /// The line number, counted from 1.
    pub line: usize,
    /// The message, which says what is wrong and how to fix it.
    pub what: String,
}

impl fmt::Display for TomlFileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

/// A value with its position in the TOML file, so that later checks can report its line.
pub type WithSourceSpan<T> = Spanned<T>;

/// A TOML file that is being read, and the errors found in it so far.
#[derive(Debug)]
pub struct TomlReader<'t> {
    text: &'t str,
    mistakes: RefCell<Vec<TomlFileError>>,
}

impl<'t> TomlReader<'t> {
    pub fn new(text: &'t str) -> Self {
        Self {
            text,
            mistakes: RefCell::default(),
        }
    }

    /// Returns the top-level table. Syntax errors are recorded as mistakes, and the rest of the
    /// file is still read.
    pub fn root_table(&self) -> TomlSection<'_> {
        let (table, errors) = DeTable::parse_recoverable(self.text);
        for error in errors {
            // The parser's own message names what it expected, never a value.
            self.report_error(&error.span().unwrap_or(0..0), error.message());
        }
        TomlSection::new(self, String::new(), table.span(), table.into_inner())
    }

    /// Records an error at a position in the TOML file.
    pub fn report_error(&self, at: &Range<usize>, what: impl Into<String>) {
        self.report_error_on_line(self.line_number(at), what);
    }

    fn report_error_on_line(&self, line: usize, what: impl Into<String>) {
        self.mistakes.borrow_mut().push(TomlFileError {
            line,
            what: what.into(),
        });
    }

    /// Returns the line number of a position, counted from 1.
    fn line_number(&self, at: &Range<usize>) -> usize {
        let before = self.text.get(..at.start).unwrap_or(self.text);
        before
            .bytes()
            .filter(|byte| *byte == b'\n')
            .count()
            .saturating_add(1)
    }

    /// Returns all errors found in the file, sorted by line.
    pub fn into_errors(self) -> Vec<TomlFileError> {
        let mut mistakes = self.mistakes.into_inner();
        mistakes.sort();
        mistakes.dedup();
        mistakes
    }
}

/// Whether two keys differ by at most one letter that is wrong, missing, added or swapped with its
/// neighbour.
fn is_likely_typo(known: &str, typed: &str) -> bool {
    let (known, typed): (Vec<char>, Vec<char>) = (
        known.chars().collect(),
        typed.to_lowercase().replace('-', "_").chars().collect(),
    );
    let head = known
        .iter()
        .zip(&typed)
        .take_while(|(left, right)| left == right)
        .count();
    let tail = |from_known: usize, from_typed: usize| {
        known.get(head.saturating_add(from_known)..) == typed.get(head.saturating_add(from_typed)..)
    };
    let swapped = known.get(head) == typed.get(head.saturating_add(1))
        && known.get(head.saturating_add(1)) == typed.get(head);
    tail(0, 0) || tail(1, 1) || tail(1, 0) || tail(0, 1) || (swapped && tail(2, 2))
}

/// Parses a duration such as "5m" or "1h 30m" into whole seconds. A capital M is refused, because
/// it was almost certainly meant as minutes.
pub fn parse_duration(text: &str) -> Result<Seconds, String> {
    let length = parse_duration_with_months(text)?;
    let mut units = text.split(|c: char| !c.is_alphabetic());
    if units.any(|unit| unit == "M") {
        return Err(
            "must not use a capital M, which would mean months. Write \"m\" for minutes, \
                    or give the time in days"
                .to_owned(),
        );
    }
    Ok(length)
}

/// Parses a duration that may be as long as months. "1M" is one month of 30.44 days.
pub fn parse_duration_with_months(text: &str) -> Result<Seconds, String> {
    let hint = "a duration such as \"90s\", \"5m\" or \"24h\"";
    let length = humantime::parse_duration(text).map_err(|_| format!("must be {hint}"))?;
    if length.subsec_nanos() == 0 {
        Ok(Seconds(length.as_secs()))
    } else {
        Err(format!("must be {hint}, in whole seconds"))
    }
}
