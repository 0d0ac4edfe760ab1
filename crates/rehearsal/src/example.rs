//! Describes a stored value without showing a customer's data.

use payments::time::{Instant, Seconds, format_duration};
use serde_json::Value;

use crate::value::{Encoding, StoredTime, decode, time_tolerance};

/// The most keys of a document that are named.
const MOST_KEYS: usize = 8;

/// Whether the value may belong to one customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Several operations have it, so it comes from code or from the configuration.
    Shared,
    Own,
}

/// Documents are described by their keys, and times by their distance from `finished_at`.
pub(crate) fn describe(
    value: &Value,
    origin: Origin,
    finished_at: Instant,
    utc_offset: i64,
) -> String {
    let inner = |value| describe(value, origin, finished_at, utc_offset);
    if let Some((encoding, document)) = decode(value) {
        let form = match encoding {
            Encoding::Json => "JSON text",
            Encoding::Base64 => "base64",
            Encoding::Bytes => "bytes",
        };
        return format!(
            "{} as {form}",
            describe(&document, origin, finished_at, utc_offset)
        );
    }
    if let Some(time) = StoredTime::read(value, finished_at) {
        let offset = (time.instant(utc_offset) - finished_at).num_seconds();
        let length = format_duration(Seconds((offset.unsigned_abs() + 30) / 60 * 60));
        let form = if value.is_number() {
            " as a number"
        } else {
            ""
        };
        return match offset {
            _ if offset.abs() <= time_tolerance(0) => format!("the time of finishing{form}"),
            ..0 => format!("{length} before finishing{form}"),
            _ => format!("{length} after finishing{form}"),
        };
    }
    match value {
        Value::Null => "NULL".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) if origin == Origin::Shared || is_code(text) => {
            format!("\"{}\"", text.chars().take(60).collect::<String>())
        }
        Value::String(text) => format!("\"{}\"", shortened(text)),
        Value::Array(items) => match items.as_slice() {
            [] => "[]".to_owned(),
            [only] => format!("[{}]", inner(only)),
            [first, ..] => format!("[{}, …] of {}", inner(first), items.len()),
        },
        Value::Object(fields) => {
            let mut keys: Vec<&str> = fields.keys().map(String::as_str).take(MOST_KEYS).collect();
            keys.extend((fields.len() > MOST_KEYS).then_some("…"));
            format!("{{{}}}", keys.join(", "))
        }
    }
}

/// Whether a text is a word from source code, such as `card_declined`.
fn is_code(text: &str) -> bool {
    text.contains('_') && text.chars().all(|c| c == '_' || c.is_ascii_alphabetic())
}

/// Keeps the first quarter of a text, and at most four characters.
fn shortened(text: &str) -> String {
    let kept = (text.chars().count() / 4).clamp(1, 4);
    let rest = text.chars().skip(kept).take(1).map(|_| '…');
    text.chars().take(kept).chain(rest).collect()
}
