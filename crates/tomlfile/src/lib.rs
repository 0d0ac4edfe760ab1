//! Reads a TOML file with serde, and gives each mistake its line and its key.
//!
//! Serde stops at the first mistake of form. The caller's checks of the values then report together, each at its
//! [`Place`]. No message repeats a value, because that may be a secret in the wrong place.

mod place;
pub mod schema;
mod wording;

use std::cell::RefCell;
use std::fmt;

use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, ValueDeserializer};

pub use place::Place;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mistake {
    /// The line, counted from 1.
    pub line: usize,
    /// What is wrong, and how to correct it.
    pub what: String,
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

/// Reads `text` as a `T`, and passes it to `check` with the top of the file. The result of `check` is dropped if it
/// has reported a mistake.
pub fn read<T: DeserializeOwned, R>(
    text: &str,
    check: impl FnOnce(T, &Place<'_>) -> R,
) -> Result<R, Vec<Mistake>> {
    let (table, errors) = DeTable::parse_recoverable(text);
    let document = Spanned::new(table.span(), DeValue::Table(table.into_inner()));
    let mistakes = RefCell::default();
    let top = Place::top(text, document.get_ref(), &mistakes);
    // The parser goes on after a mistake, and most of what it then finds follows from the first.
    if let Some(error) = errors
        .iter()
        .min_by_key(|error| error.span().map(|span| span.start))
    {
        // The parser's message names what it expected, and never what it found.
        let offset = error.span().map_or(0, |span| span.start);
        top.report_on_line(place::line_at(text, offset), error.message());
    }
    let mut result = None;
    if errors.is_empty() {
        match serde_path_to_error::deserialize(ValueDeserializer::from(document.clone())) {
            Ok(value) => result = Some(check(value, &top)),
            Err(error) => wording::report(&error, top),
        }
    }
    let mut mistakes = mistakes.take();
    mistakes.sort();
    mistakes.dedup();
    match result {
        Some(result) if mistakes.is_empty() => Ok(result),
        Some(_) | None => Err(mistakes),
    }
}
