//! Lines that hold one JSON object, possibly after a prefix that `kubectl` or a runtime added.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::fields::{self, Record};
use super::{AccessLogParser, LogLineError, ParsedLogLine};

/// The most words that may precede the JSON object on a line. CRI writes three, and syslog five.
const MAX_PREFIX_WORDS: usize = 5;

pub(super) fn parse_json_line(
    line: &str,
    parser: &AccessLogParser,
) -> Option<Result<ParsedLogLine, LogLineError>> {
    let (prefix, object) = line.split_at_checked(line.find('{')?)?;
    // After a quote or an equals sign, the object is a value inside a line of another format.
    if prefix.contains(['"', '=']) || prefix.split_whitespace().count() > MAX_PREFIX_WORDS {
        return None;
    }
    match serde_json::from_str::<Map<String, Value>>(object) {
        Ok(object) => Some(fields::parse_structured_log_fields(&object, prefix, parser)),
        // Broken JSON must not be read as another format.
        Err(_) if object.starts_with("{\"") => Some(Err(LogLineError::UnknownFormat)),
        Err(_) => None,
    }
}

/// Returns the line inside a record of Docker's `json-file` driver, with Docker's time before it.
pub(super) fn unwrap_docker_log_line(line: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct DockerLogRecord {
        log: String,
        time: String,
    }
    if !line.starts_with("{\"log\":\"") {
        return None;
    }
    let wrapper: DockerLogRecord = serde_json::from_str(line).ok()?;
    Some(format!("{} {}", wrapper.time, wrapper.log.trim_end()))
}

impl Record for Map<String, Value> {
    /// Returns a field of a JSON log line. A dot in the name leads into a nested object, or is part of a key.
    fn get(&self, name: &str) -> Option<Cow<'_, str>> {
        self.iter().find_map(|(key, value)| {
            let (head, rest) = name.split_at_checked(key.len())?;
            if !head.eq_ignore_ascii_case(key) {
                None
            } else if rest.is_empty() {
                json_value_as_text(value)
            } else {
                Record::get(value.as_object()?, rest.strip_prefix('.')?)
            }
        })
    }
}

fn json_value_as_text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(Cow::Borrowed(text)),
        Value::Number(_) | Value::Bool(_) => Some(Cow::Owned(value.to_string())),
        // Caddy writes every header as a list.
        Value::Array(items) => json_value_as_text(items.first()?),
        Value::Null | Value::Object(_) => None,
    }
}
