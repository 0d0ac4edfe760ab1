//! Finds the line of a key, so that the types which serde fills need not carry positions.

use std::cell::RefCell;
use std::fmt::Display;
use std::ops::Range;

use payments::fingerprint::join_length_prefixed;
use toml::Spanned;
use toml::de::DeValue;

use crate::Mistake;

/// A key of a file. One that the file lacks has the line of its table.
#[derive(Debug, Clone)]
pub struct Place<'f> {
    text: &'f str,
    mistakes: &'f RefCell<Vec<Mistake>>,
    /// The keys that lead here, such as `policy.skew`.
    pub(crate) path: String,
    value: Option<&'f DeValue<'f>>,
    offset: usize,
}

impl<'f> Place<'f> {
    pub(crate) fn top(
        text: &'f str,
        document: &'f DeValue<'f>,
        mistakes: &'f RefCell<Vec<Mistake>>,
    ) -> Self {
        Self {
            text,
            mistakes,
            path: String::new(),
            value: Some(document),
            offset: 0,
        }
    }

    #[must_use]
    pub fn key(&self, key: &str) -> Self {
        let separator = if self.path.is_empty() { "" } else { "." };
        let value = self.value.and_then(|table| table.get(key));
        self.inner(format!("{}{separator}{key}", self.path), value)
    }

    /// The key under the one of its two names that the file uses.
    #[must_use]
    pub fn key_or_alias(&self, key: &str, alias: &str) -> Self {
        self.key(if self.has(alias) { alias } else { key })
    }

    /// An item of a list. A single table that stands for a list is its own first item.
    #[must_use]
    pub fn item(&self, index: usize) -> Self {
        match self.value.and_then(|list| list.get(index)) {
            Some(item) => self.inner(self.path.clone(), Some(item)),
            None => self.clone(),
        }
    }

    fn inner(&self, path: String, value: Option<&'f Spanned<DeValue<'f>>>) -> Self {
        Self {
            path,
            value: value.map(Spanned::get_ref),
            offset: value.map_or(self.offset, |value| value.span().start),
            ..*self
        }
    }

    /// The key of this table that has the span, or has it somewhere in its value.
    pub(crate) fn key_around(&self, span: &Range<usize>) -> Option<&'f str> {
        key_around(self.value?, span)
    }

    pub fn has(&self, key: &str) -> bool {
        self.key(key).value.is_some()
    }

    pub fn line(&self) -> usize {
        line_at(self.text, self.offset)
    }

    pub fn report(&self, what: impl Display) {
        match self.path.as_str() {
            "" => self.report_on_line(self.line(), what),
            path => self.report_on_line(self.line(), format!("`{path}`: {what}")),
        }
    }

    pub fn report_on_line(&self, line: usize, what: impl Display) {
        let what = what.to_string();
        self.mistakes.borrow_mut().push(Mistake { line, what });
    }

    /// Reports the error of a result, if it has one.
    pub fn check<T>(&self, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|why| self.report(why)).ok()
    }

    /// A text of the keys and values here, which comments, layout and the order of keys do not affect. Its hash is
    /// stored, so it must stay the same in every release.
    pub fn canonical_text(&self) -> String {
        self.value.map_or_default(canonical_text)
    }
}

pub(crate) fn line_at(text: &str, offset: usize) -> usize {
    text.get(..offset).unwrap_or(text).matches('\n').count() + 1
}

fn key_around<'f>(table: &'f DeValue<'_>, span: &Range<usize>) -> Option<&'f str> {
    let mut entries = table.as_table()?.iter();
    let (key, _) = entries.find(|(key, value)| key.span() == *span || has_span(value, span))?;
    Some(key.get_ref())
}

fn has_span(value: &Spanned<DeValue<'_>>, span: &Range<usize>) -> bool {
    let mut items = value.get_ref().as_array().into_iter().flatten();
    value.span() == *span
        || key_around(value.get_ref(), span).is_some()
        || items.any(|item| has_span(item, span))
}

fn canonical_text(value: &DeValue<'_>) -> String {
    let inner = |value: &Spanned<DeValue<'_>>| canonical_text(value.get_ref());
    match value {
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(items) => join_length_prefixed(items.iter().map(inner)),
        DeValue::Table(table) => {
            let mut entries: Vec<_> = table
                .iter()
                .map(|(key, value)| [key.to_string(), inner(value)])
                .collect();
            entries.sort();
            join_length_prefixed(entries.concat())
        }
    }
}
