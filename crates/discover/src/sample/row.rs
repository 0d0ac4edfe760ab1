//! A sampled row as JSON. Rows hold customers' data, so they are never written, and only offers show a few values.

use payments::time::Instant;
use rehearsal::value::StoredTime;
pub(crate) use rehearsal::value::scalar_text;
use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The values of a row by column name.
pub(crate) type Row = Map<String, Value>;

/// Like [`scalar_text`], but a boolean is a text too, and the empty text is none.
pub(crate) fn text(value: &Value) -> Option<String> {
    let text = value.as_bool().map(|flag| flag.to_string());
    text.or_else(|| scalar_text(value))
        .filter(|text| !text.is_empty())
}

/// Returns the [`text`] of one column for each row.
pub(crate) fn texts(rows: &[Row], column: &str) -> impl Iterator<Item = Option<String>> {
    rows.iter().map(move |row| text(row.get(column)?))
}

pub(crate) fn distinct_texts(rows: &[Row], column: &str) -> BTreeSet<String> {
    texts(rows, column).flatten().collect()
}

/// Appends the rows that are not there yet. `key` is a column that identifies them, if the table has one.
pub(crate) fn extend(rows: &mut Vec<Row>, more: &[Row], key: Option<&str>) {
    let identity = |row: &Row| {
        let id = key.and_then(|key| column_text(row, key));
        id.unwrap_or_else(|| Value::Object(row.clone()).to_string())
    };
    let mut known: BTreeSet<String> = rows.iter().map(identity).collect();
    let new = more.iter().filter(|row| known.insert(identity(row)));
    rows.extend(new.cloned());
}

pub(crate) fn parse<T: DeserializeOwned>(row: &Row) -> Option<T> {
    serde_json::from_value(Value::Object(row.clone())).ok()
}

pub(crate) fn column_text(row: &Row, column: &str) -> Option<String> {
    scalar_text(row.get(column)?)
}

pub(crate) fn is_column_null(row: &Row, column: &str) -> bool {
    row.get(column).is_none_or(Value::is_null)
}

/// A column that the service never fills holds nothing, whatever its name says.
pub(crate) fn is_never_set(rows: &[Row], column: &str) -> bool {
    !rows.is_empty() && texts(rows, column).all(|text| text.is_none())
}

/// Whether a flag is true, or a time is set.
pub(crate) fn is_marked(row: &Row, column: &str) -> bool {
    row.get(column)
        .is_some_and(|value| !value.is_null() && value != false)
}

/// Reads the text of a time. One without a zone is taken for UTC.
pub(crate) fn time(text: Option<&str>, near: Instant) -> Option<Instant> {
    Some(StoredTime::parse_from_json_value(&text?.into(), near)?.at)
}

/// The JSON document that a text column holds, or else the value itself.
pub(crate) fn parse_embedded_json(value: &Value) -> Value {
    value
        .as_str()
        .filter(|text| text.trim_start().starts_with('{'))
        .and_then(|text| serde_json::from_str::<Row>(text).ok())
        .map_or_else(|| value.clone(), Value::Object)
}

/// Returns the path of keys to each value of a JSON document that is not itself an object.
pub(crate) fn json_leaf_paths(value: &Value) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    for (key, inner) in value.as_object().into_iter().flatten() {
        let tails = if inner.is_object() {
            json_leaf_paths(inner)
        } else {
            vec![Vec::new()]
        };
        found.extend(
            tails
                .into_iter()
                .map(|tail| [vec![key.clone()], tail].concat()),
        );
    }
    found
}

/// Whether a value, or a field at any depth of it, equals this text.
pub(crate) fn json_contains_text(value: &Value, wanted: &str) -> bool {
    match value.as_object() {
        Some(fields) => fields
            .values()
            .any(|inner| json_contains_text(inner, wanted)),
        None => scalar_text(value).is_some_and(|text| text == wanted),
    }
}

/// Whether a JSON key looks like a name from source code. The keys of a map may be ids or addresses instead.
pub(crate) fn is_field_name(key: &str) -> bool {
    key.len() <= 40
        && key.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && key
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-')
        && key.chars().filter(char::is_ascii_digit).count() <= 1
}
