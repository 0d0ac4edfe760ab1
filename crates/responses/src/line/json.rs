//! Lines that hold one JSON object, possibly after a prefix that `kubectl` or a runtime added.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::fields::{self, Record};
use super::{Entry, Fault, Parser};

/// The most words before the object. CRI writes three, and syslog five.
const PREFIX_WORDS: usize = 5;

pub(super) fn parse(line: &str, parser: &Parser) -> Option<Result<Entry, Fault>> {
    let (prefix, object) = line.split_at_checked(line.find('{')?)?;
    // After a quote or an equals sign, the object is a value inside a line of another format.
    if prefix.contains(['"', '=']) || prefix.split_whitespace().count() > PREFIX_WORDS {
        return None;
    }
    match serde_json::from_str::<Map<String, Value>>(object) {
        Ok(object) => Some(fields::read_entry(&object, prefix, parser)),
        // Broken JSON must not be read as another format.
        Err(_) if object.starts_with("{\"") => Some(Err(Fault::UnknownFormat)),
        Err(_) => None,
    }
}

/// Returns the line inside a record of Docker's `json-file` driver, with Docker's time before it.
pub(super) fn unwrap_docker(line: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Wrapper {
        log: String,
        time: String,
    }
    if !line.starts_with("{\"log\":\"") {
        return None;
    }
    let wrapper: Wrapper = serde_json::from_str(line).ok()?;
    Some(format!("{} {}", wrapper.time, wrapper.log.trim_end()))
}

impl Record for Map<String, Value> {
    /// A dot in the name leads into a nested object, or is part of a key.
    fn get(&self, name: &str) -> Option<Cow<'_, str>> {
        self.iter().find_map(|(key, value)| {
            let (head, rest) = name.split_at_checked(key.len())?;
            if !head.eq_ignore_ascii_case(key) {
                None
            } else if rest.is_empty() {
                as_text(value)
            } else {
                Record::get(value.as_object()?, rest.strip_prefix('.')?)
            }
        })
    }
}

fn as_text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(Cow::Borrowed(text)),
        Value::Number(_) | Value::Bool(_) => Some(Cow::Owned(value.to_string())),
        // Caddy writes every header as a list.
        Value::Array(items) => as_text(items.first()?),
        Value::Null | Value::Object(_) => None,
    }
}
