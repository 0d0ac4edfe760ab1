//! One table of a TOML file, with typed access to its values and a check for unknown keys.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use payments::live::key_text;
use payments::time::Seconds;

use super::{Placed, Reading, is_near, parse_duration, parse_period};

/// The settings whose value may sensibly be a month or more.
const PERIODS: [&str; 4] = [
    "compare_back",
    "escalate_after",
    "hold_life",
    "key_retention",
];

/// The words before the list of a table's keys in the message about an unknown key.
pub const VALID_KEYS: &str = "the valid keys are: ";

/// A second, clearer name for a key. A file may use either name, but not both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Alias {
    pub key: &'static str,
    pub alias: &'static str,
}

/// One table of a file. [`Section::close`] reports every key that the caller did not read.
#[derive(Debug)]
pub struct Section<'r> {
    reading: &'r Reading<'r>,
    path: String,
    place: Range<usize>,
    entries: BTreeMap<String, (Range<usize>, Spanned<DeValue<'r>>)>,
    asked: Vec<&'static str>,
}

fn table_identity<'t, 'r: 't>(entries: impl Iterator<Item = (&'t str, &'t DeValue<'r>)>) -> String {
    let sorted: BTreeMap<&str, &DeValue<'_>> = entries.collect();
    let entries = sorted.into_iter();
    key_text(entries.flat_map(|(key, value)| [key.to_owned(), value_identity(value)]))
}

fn value_identity(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(items) => key_text(items.iter().map(|item| value_identity(item.get_ref()))),
        DeValue::Table(table) => {
            let entries = table.iter();
            table_identity(entries.map(|(key, value)| (key.get_ref().as_ref(), value.get_ref())))
        }
    }
}

impl<'r> Section<'r> {
    pub(super) fn new(
        reading: &'r Reading<'r>,
        path: String,
        place: Range<usize>,
        table: DeTable<'r>,
    ) -> Self {
        let entries = table
            .into_iter()
            .map(|(key, value)| {
                let at = key.span();
                (key.into_inner().into_owned(), (at, value))
            })
            .collect();
        Self {
            reading,
            path,
            place,
            entries,
            asked: Vec::new(),
        }
    }

    /// Returns a text of the keys and values that have not been read yet. Comments, layout and the
    /// order of the keys do not affect it.
    pub fn identity(&self) -> String {
        let entries = self.entries.iter();
        table_identity(entries.map(|(key, (_, value))| (key.as_str(), value.get_ref())))
    }

    pub fn place(&self) -> Range<usize> {
        self.place.clone()
    }

    /// Records a mistake at a position in this file.
    pub fn wrong(&self, at: &Range<usize>, what: impl Into<String>) {
        self.reading.wrong(at, what);
    }

    /// Records a mistake on a line that was determined earlier.
    pub fn wrong_on_line(&self, line: usize, what: impl Into<String>) {
        self.reading.wrong_on_line(line, what);
    }

    fn full(&self, key: &str) -> String {
        if self.path.is_empty() {
            key.to_owned()
        } else {
            format!("{}.{key}", self.path)
        }
    }

    fn take(&mut self, key: &'static str) -> Option<Spanned<DeValue<'r>>> {
        self.note_valid(key);
        self.entries.remove(key).map(|(_, value)| value)
    }

    fn note_valid(&mut self, key: &'static str) {
        if !self.asked.contains(&key) {
            self.asked.push(key);
        }
    }

    /// Returns the name under which a key with an alias is to be read. Giving both is a mistake.
    pub fn name_in_use(&mut self, Alias { key, alias }: Alias) -> &'static str {
        self.note_valid(key);
        self.note_valid(alias);
        if !self.has(key) {
            return if self.has(alias) { alias } else { key };
        }
        if let Some((at, _)) = self.entries.remove(alias) {
            let what = format!(
                "`{}` and `{}` are two names for the same setting. Remove one of them",
                self.full(key),
                self.full(alias)
            );
            self.wrong(&at, what);
        }
        key
    }

    /// Records the mistake `why` if the table has this key. The key is never suggested as a valid one.
    pub fn refuse(&mut self, key: &str, why: impl Into<String>) {
        if let Some((_, value)) = self.entries.remove(key) {
            self.wrong(&value.span(), why);
        }
    }

    /// Returns the line number of a position in this file.
    pub fn line_of(&self, at: &Range<usize>) -> usize {
        self.reading.line_of(at)
    }

    /// Reads a value of the type that `kind` describes. `read` returns `None` for any other type.
    pub fn typed<T>(
        &mut self,
        key: &'static str,
        kind: &str,
        read: impl FnOnce(&DeValue<'r>) -> Option<T>,
    ) -> Option<Placed<T>> {
        let value = self.take(key)?;
        let read = read(value.get_ref());
        if read.is_none() {
            let what = format!(
                "`{}` must be {kind}, not {}",
                self.full(key),
                value.get_ref().type_str()
            );
            self.wrong(&value.span(), what);
        }
        read.map(|read| Spanned::new(value.span(), read))
    }

    pub fn text(&mut self, key: &'static str) -> Option<Placed<String>> {
        self.typed(key, "a string in quotes", |value| {
            value.as_str().map(str::to_owned)
        })
    }

    /// Whether a key is there and has not been read yet.
    pub fn has(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// Records a mistake if the key is missing.
    pub fn require(&self, key: &str) {
        if !self.entries.contains_key(key) {
            let what = format!("`{}` is missing", self.full(key));
            self.wrong(&self.place(), what);
        }
    }

    pub fn required(&mut self, key: &'static str) -> Option<Placed<String>> {
        self.require(key);
        self.text(key)
    }

    /// Reads a string and parses it. The error of `parse` says what a valid value looks like.
    pub fn parsed<T>(
        &mut self,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<Placed<T>> {
        let text = self.text(key)?;
        match parse(text.get_ref()) {
            Ok(value) => Some(Spanned::new(text.span(), value)),
            Err(why) => {
                let what = format!("`{}`: {why}", self.full(key));
                self.wrong(&text.span(), what);
                None
            }
        }
    }

    /// Reads a duration such as "5m". The keys in `PERIODS` also take months.
    pub fn duration(&mut self, key: &'static str) -> Option<Placed<Seconds>> {
        if PERIODS.contains(&key) {
            self.parsed(key, parse_period)
        } else {
            self.parsed(key, parse_duration)
        }
    }

    pub fn number(&mut self, key: &'static str) -> Option<Placed<u64>> {
        self.typed(key, "a whole number of 0 or more", whole_number)
    }

    pub fn texts(&mut self, key: &'static str) -> Option<Placed<Vec<String>>> {
        self.typed(key, "a list of strings", |value| {
            value
                .as_array()?
                .iter()
                .map(|item| item.get_ref().as_str().map(str::to_owned))
                .collect()
        })
    }

    /// Reads a list of strings and parses each. A missing key gives an empty list.
    pub fn parsed_texts<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Vec<T> {
        let Some(texts) = self.texts(key) else {
            return Vec::new();
        };
        let wrong =
            |why: &String| self.wrong(&texts.span(), format!("`{}`: {why}", self.full(key)));
        texts
            .get_ref()
            .iter()
            .filter_map(|text| parse(text).inspect_err(wrong).ok())
            .collect()
    }

    pub fn section(&mut self, key: &'static str) -> Option<Section<'r>> {
        let value = self.take(key)?;
        self.below(key, value)
    }

    fn below(&self, key: &str, value: Spanned<DeValue<'r>>) -> Option<Section<'r>> {
        let place = value.span();
        let path = self.full(key);
        if let DeValue::Table(table) = value.into_inner() {
            Some(Section::new(self.reading, path, place, table))
        } else {
            self.wrong(&place, format!("`{path}` must be a table: [{path}]"));
            None
        }
    }

    /// Reads a list of tables, written as `[[key]]`.
    pub fn sections(&mut self, key: &'static str) -> Vec<Section<'r>> {
        let Some(value) = self.take(key) else {
            return Vec::new();
        };
        let place = value.span();
        let path = self.full(key);
        if let DeValue::Array(items) = value.into_inner() {
            items
                .into_iter()
                .filter_map(|item| self.below(key, item))
                .collect()
        } else {
            self.wrong(
                &place,
                format!("`{path}` must be a list of tables: [[{path}]]"),
            );
            Vec::new()
        }
    }

    /// Reads one table or a list of tables, written as `[key]` or `[[key]]`.
    pub fn one_or_more(&mut self, key: &'static str) -> Vec<Section<'r>> {
        match self.entries.get(key) {
            Some((_, value)) if value.get_ref().as_array().is_some() => self.sections(key),
            Some(_) | None => self.section(key).into_iter().collect(),
        }
    }

    /// Returns every subtable with its name. Use it where users choose the names.
    pub fn named_sections(mut self) -> Vec<(Placed<String>, Section<'r>)> {
        let entries = std::mem::take(&mut self.entries);
        entries
            .into_iter()
            .filter_map(|(key, (at, value))| {
                let section = self.below(&key, value)?;
                Some((Spanned::new(at, key), section))
            })
            .collect()
    }

    /// Like [`Section::named_sections`], but each name may have one table or a list of tables.
    pub fn named_lists(mut self) -> Vec<(Placed<String>, Vec<Section<'r>>)> {
        let entries = std::mem::take(&mut self.entries);
        let lists = entries.into_iter().map(|(key, (at, value))| {
            let place = value.span();
            let items = match value.into_inner() {
                DeValue::Array(items) => items.into_iter().collect(),
                one @ (DeValue::Table(_)
                | DeValue::String(_)
                | DeValue::Integer(_)
                | DeValue::Float(_)
                | DeValue::Boolean(_)
                | DeValue::Datetime(_)) => {
                    vec![Spanned::new(place, one)]
                }
            };
            let sections = items
                .into_iter()
                .filter_map(|item| self.below(&key, item))
                .collect();
            (Spanned::new(at, key), sections)
        });
        lists.collect()
    }

    /// Returns all unread keys with their numbers. The caller checks the keys.
    pub fn rest_numbers(&mut self) -> Vec<(Placed<String>, u64)> {
        self.rest("a whole number of 0 or more", whole_number)
    }

    /// Returns all unread keys with their values. `read` returns `None` for a value of the wrong
    /// type.
    pub fn rest<T>(
        &mut self,
        kind: &str,
        read: impl Fn(&DeValue<'r>) -> Option<T>,
    ) -> Vec<(Placed<String>, T)> {
        let entries = std::mem::take(&mut self.entries);
        let mut values = Vec::new();
        for (key, (at, value)) in entries {
            if let Some(read) = read(value.get_ref()) {
                values.push((Spanned::new(at, key), read));
            } else {
                self.wrong(
                    &value.span(),
                    format!("`{}` must be {kind}", self.full(&key)),
                );
            }
        }
        values
    }

    /// Records a mistake for every key that was not read.
    pub fn close(self) {
        for (key, (at, _)) in &self.entries {
            let near = self
                .asked
                .iter()
                .find(|asked| is_near(asked, key))
                .map_or_else(
                    || format!("{VALID_KEYS}{}", self.asked.join(", ")),
                    |asked| format!("did you mean `{asked}`?"),
                );
            let place = if self.path.is_empty() {
                "at the top of the file".to_owned()
            } else {
                format!("in [{}]", self.path)
            };
            self.wrong(at, format!("unknown key `{key}` {place}; {near}"));
        }
    }
}

fn whole_number(value: &DeValue<'_>) -> Option<u64> {
    let number = value.as_integer()?;
    u64::from_str_radix(&number.as_str().replace('_', ""), number.radix()).ok()
}
