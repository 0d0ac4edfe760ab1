//! One table of a TOML file, with typed access to its values and a check for unknown keys.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use payments::fingerprint::join_length_prefixed;
use payments::time::Seconds;

use super::{
    TomlReader, WithSourceSpan, is_likely_typo, parse_duration, parse_duration_with_months,
};

/// The settings whose value may sensibly be a month or more.
const KEYS_ALLOWING_MONTHS: [&str; 4] = [
    "compare_back",
    "escalate_after",
    "hold_life",
    "key_retention",
];

/// The words that precede the list of a TOML table's valid keys in the error about an unknown key.
pub const VALID_KEYS_MESSAGE_PREFIX: &str = "the valid keys are: ";

/// A second, clearer name for a TOML key. A file may use either name, but not both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyAlias {
    pub key: &'static str,
    pub alias: &'static str,
}

/// One table of a TOML file. [`TomlSection::report_unknown_keys`] reports every key that the caller did not read.
#[derive(Debug)]
pub struct TomlSection<'r> {
    reading: &'r TomlReader<'r>,
    path: String,
    place: Range<usize>,
    entries: BTreeMap<String, (Range<usize>, Spanned<DeValue<'r>>)>,
    asked: Vec<&'static str>,
}

fn canonical_table_text<'t, 'r: 't>(
    entries: impl Iterator<Item = (&'t str, &'t DeValue<'r>)>,
) -> String {
    let sorted: BTreeMap<&str, &DeValue<'_>> = entries.collect();
    let entries = sorted.into_iter();
    join_length_prefixed(
        entries.flat_map(|(key, value)| [key.to_owned(), canonical_value_text(value)]),
    )
}

fn canonical_value_text(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(items) => join_length_prefixed(
            items
                .iter()
                .map(|item| canonical_value_text(item.get_ref())),
        ),
        DeValue::Table(table) => {
            let entries = table.iter();
            canonical_table_text(
                entries.map(|(key, value)| (key.get_ref().as_ref(), value.get_ref())),
            )
        }
    }
}

impl<'r> TomlSection<'r> {
    pub(super) fn new(
        reading: &'r TomlReader<'r>,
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

    /// Returns a canonical text of the TOML keys and values that have not been read yet. Comments, layout and the order
    /// of the keys do not affect it.
    pub fn canonical_text(&self) -> String {
        let entries = self.entries.iter();
        canonical_table_text(entries.map(|(key, (_, value))| (key.as_str(), value.get_ref())))
    }

    pub fn source_span(&self) -> Range<usize> {
        self.place.clone()
    }

    /// Records an error at a position in this TOML file.
    pub fn report_error(&self, at: &Range<usize>, what: impl Into<String>) {
        self.reading.report_error(at, what);
    }

    /// Records an error on a line of the TOML file whose number was determined earlier.
    pub fn report_error_on_line(&self, line: usize, what: impl Into<String>) {
        self.reading.report_error_on_line(line, what);
    }

    fn full_key_path(&self, key: &str) -> String {
        if self.path.is_empty() {
            key.to_owned()
        } else {
            format!("{}.{key}", self.path)
        }
    }

    fn take_value(&mut self, key: &'static str) -> Option<Spanned<DeValue<'r>>> {
        self.register_valid_key(key);
        self.entries.remove(key).map(|(_, value)| value)
    }

    fn register_valid_key(&mut self, key: &'static str) {
        if !self.asked.contains(&key) {
            self.asked.push(key);
        }
    }

    /// Returns the name under which a key with an alias is to be read. A table that has both names gets an error.
    pub fn resolve_key_alias(&mut self, KeyAlias { key, alias }: KeyAlias) -> &'static str {
        self.register_valid_key(key);
        self.register_valid_key(alias);
        if !self.has_unread_key(key) {
            return if self.has_unread_key(alias) {
                alias
            } else {
                key
            };
        }
        if let Some((at, _)) = self.entries.remove(alias) {
            let what = format!(
                "`{}` and `{}` are two names for the same setting. Remove one of them",
                self.full_key_path(key),
                self.full_key_path(alias)
            );
            self.report_error(&at, what);
        }
        key
    }

    /// Records the error `why` if the TOML table has this key. The key is never suggested as a valid one.
    pub fn reject_key(&mut self, key: &str, why: impl Into<String>) {
        if let Some((_, value)) = self.entries.remove(key) {
            self.report_error(&value.span(), why);
        }
    }

    /// Returns the line number of a position in this file.
    pub fn line_number(&self, at: &Range<usize>) -> usize {
        self.reading.line_number(at)
    }

    /// Reads the value of `key` with `read`, which returns `None` if the value has the wrong type. `kind` describes the
    /// expected type in the error message.
    pub fn read_typed_value<T>(
        &mut self,
        key: &'static str,
        kind: &str,
        read: impl FnOnce(&DeValue<'r>) -> Option<T>,
    ) -> Option<WithSourceSpan<T>> {
        let value = self.take_value(key)?;
        let read = read(value.get_ref());
        if read.is_none() {
            let what = format!(
                "`{}` must be {kind}, not {}",
                self.full_key_path(key),
                value.get_ref().type_str()
            );
            self.report_error(&value.span(), what);
        }
        read.map(|read| Spanned::new(value.span(), read))
    }

    pub fn read_string(&mut self, key: &'static str) -> Option<WithSourceSpan<String>> {
        self.read_typed_value(key, "a string in quotes", |value| {
            value.as_str().map(str::to_owned)
        })
    }

    /// Whether the TOML table has this key and it has not been read yet.
    pub fn has_unread_key(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// Records an error if the TOML table lacks this key.
    pub fn require_key(&self, key: &str) {
        if !self.entries.contains_key(key) {
            let what = format!("`{}` is missing", self.full_key_path(key));
            self.report_error(&self.source_span(), what);
        }
    }

    pub fn read_required_string(&mut self, key: &'static str) -> Option<WithSourceSpan<String>> {
        self.require_key(key);
        self.read_string(key)
    }

    /// Reads a string and parses it. The error of `parse` says what a valid value looks like.
    pub fn parse_string<T>(
        &mut self,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<WithSourceSpan<T>> {
        let text = self.read_string(key)?;
        match parse(text.get_ref()) {
            Ok(value) => Some(Spanned::new(text.span(), value)),
            Err(why) => {
                let what = format!("`{}`: {why}", self.full_key_path(key));
                self.report_error(&text.span(), what);
                None
            }
        }
    }

    /// Reads a duration such as "5m". The keys in `KEYS_ALLOWING_MONTHS` also take months.
    pub fn read_duration(&mut self, key: &'static str) -> Option<WithSourceSpan<Seconds>> {
        if KEYS_ALLOWING_MONTHS.contains(&key) {
            self.parse_string(key, parse_duration_with_months)
        } else {
            self.parse_string(key, parse_duration)
        }
    }

    pub fn read_number(&mut self, key: &'static str) -> Option<WithSourceSpan<u64>> {
        self.read_typed_value(key, "a whole number of 0 or more", parse_whole_number)
    }

    pub fn read_string_list(&mut self, key: &'static str) -> Option<WithSourceSpan<Vec<String>>> {
        self.read_typed_value(key, "a list of strings", |value| {
            value
                .as_array()?
                .iter()
                .map(|item| item.get_ref().as_str().map(str::to_owned))
                .collect()
        })
    }

    /// Reads a list of strings and parses each. A missing key gives an empty list.
    pub fn parse_string_list<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Vec<T> {
        let Some(texts) = self.read_string_list(key) else {
            return Vec::new();
        };
        let wrong = |why: &String| {
            self.report_error(
                &texts.span(),
                format!("`{}`: {why}", self.full_key_path(key)),
            );
        };
        texts
            .get_ref()
            .iter()
            .filter_map(|text| parse(text).inspect_err(wrong).ok())
            .collect()
    }

    pub fn read_subtable(&mut self, key: &'static str) -> Option<TomlSection<'r>> {
        let value = self.take_value(key)?;
        self.subtable_from_value(key, value)
    }

    fn subtable_from_value(
        &self,
        key: &str,
        value: Spanned<DeValue<'r>>,
    ) -> Option<TomlSection<'r>> {
        let place = value.span();
        let path = self.full_key_path(key);
        if let DeValue::Table(table) = value.into_inner() {
            Some(TomlSection::new(self.reading, path, place, table))
        } else {
            self.report_error(&place, format!("`{path}` must be a table: [{path}]"));
            None
        }
    }

    /// Reads a list of tables, written as `[[key]]`.
    pub fn read_table_list(&mut self, key: &'static str) -> Vec<TomlSection<'r>> {
        let Some(value) = self.take_value(key) else {
            return Vec::new();
        };
        let place = value.span();
        let path = self.full_key_path(key);
        if let DeValue::Array(items) = value.into_inner() {
            items
                .into_iter()
                .filter_map(|item| self.subtable_from_value(key, item))
                .collect()
        } else {
            self.report_error(
                &place,
                format!("`{path}` must be a list of tables: [[{path}]]"),
            );
            Vec::new()
        }
    }

    /// Reads one table or a list of tables, written as `[key]` or `[[key]]`.
    pub fn read_one_or_more_tables(&mut self, key: &'static str) -> Vec<TomlSection<'r>> {
        match self.entries.get(key) {
            Some((_, value)) if value.get_ref().as_array().is_some() => self.read_table_list(key),
            Some(_) | None => self.read_subtable(key).into_iter().collect(),
        }
    }

    /// Returns every subtable with its name. Use it where users choose the names.
    pub fn into_named_subtables(mut self) -> Vec<(WithSourceSpan<String>, TomlSection<'r>)> {
        let entries = std::mem::take(&mut self.entries);
        entries
            .into_iter()
            .filter_map(|(key, (at, value))| {
                let section = self.subtable_from_value(&key, value)?;
                Some((Spanned::new(at, key), section))
            })
            .collect()
    }

    /// Like [`TomlSection::into_named_subtables`], but each name may have one table or a list of tables.
    pub fn into_named_table_lists(mut self) -> Vec<(WithSourceSpan<String>, Vec<TomlSection<'r>>)> {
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
                .filter_map(|item| self.subtable_from_value(&key, item))
                .collect();
            (Spanned::new(at, key), sections)
        });
        lists.collect()
    }

    /// Returns all unread keys with their numbers. The caller checks the keys.
    pub fn read_remaining_numbers(&mut self) -> Vec<(WithSourceSpan<String>, u64)> {
        self.read_remaining_values("a whole number of 0 or more", parse_whole_number)
    }

    /// Returns all unread keys with their values. `read` returns `None` for a value of the wrong
    /// type.
    pub fn read_remaining_values<T>(
        &mut self,
        kind: &str,
        read: impl Fn(&DeValue<'r>) -> Option<T>,
    ) -> Vec<(WithSourceSpan<String>, T)> {
        let entries = std::mem::take(&mut self.entries);
        let mut values = Vec::new();
        for (key, (at, value)) in entries {
            if let Some(read) = read(value.get_ref()) {
                values.push((Spanned::new(at, key), read));
            } else {
                self.report_error(
                    &value.span(),
                    format!("`{}` must be {kind}", self.full_key_path(&key)),
                );
            }
        }
        values
    }

    /// Records an error for every key of the TOML table that was not read.
    pub fn report_unknown_keys(self) {
        for (key, (at, _)) in &self.entries {
            let near = self
                .asked
                .iter()
                .find(|asked| is_likely_typo(asked, key))
                .map_or_else(
                    || format!("{VALID_KEYS_MESSAGE_PREFIX}{}", self.asked.join(", ")),
                    |asked| format!("did you mean `{asked}`?"),
                );
            let place = if self.path.is_empty() {
                "at the top of the file".to_owned()
            } else {
                format!("in [{}]", self.path)
            };
            self.report_error(at, format!("unknown key `{key}` {place}; {near}"));
        }
    }
}

fn parse_whole_number(value: &DeValue<'_>) -> Option<u64> {
    let number = value.as_integer()?;
    u64::from_str_radix(&number.as_str().replace('_', ""), number.radix()).ok()
}
