//! A sampled row as JSON. Rows hold customers' data, so they are never printed or written.

use serde_json::{Map, Value};

/// The values of a row by column name.
pub(super) type Row = Map<String, Value>;

/// A string or a number as PostgreSQL would write it.
pub(super) fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

pub(super) fn column_text(row: &Row, column: &str) -> Option<String> {
    scalar_text(row.get(column)?)
}

pub(super) fn is_column_null(row: &Row, column: &str) -> bool {
    row.get(column).is_none_or(Value::is_null)
}

/// The JSON document that a text column holds, or else the value itself.
pub(super) fn parse_embedded_json(value: &Value) -> Value {
    value
        .as_str()
        .and_then(|text| serde_json::from_str::<Row>(text).ok())
        .map_or_else(|| value.clone(), Value::Object)
}

/// Returns the path of keys to each value of a JSON document that is not itself an object.
pub(super) fn json_leaf_paths(value: &Value) -> Vec<Vec<String>> {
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
pub(super) fn json_contains_text(value: &Value, wanted: &str) -> bool {
    match value.as_object() {
        Some(fields) => fields
            .values()
            .any(|inner| json_contains_text(inner, wanted)),
        None => scalar_text(value).is_some_and(|text| text == wanted),
    }
}

/// Whether a JSON key looks like a name from source code. The keys of a map may be ids or addresses instead.
pub(super) fn is_field_name(key: &str) -> bool {
    key.len() <= 40
        && key.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && key
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-')
        && key.chars().filter(char::is_ascii_digit).count() <= 1
}
