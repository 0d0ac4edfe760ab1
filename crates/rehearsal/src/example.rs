//! Describes a stored value without showing a customer's data.

use payments::time::{Instant, Seconds, format_duration};
use serde_json::Value;

use crate::value::{
    DocumentEncoding, StoredTime, decode_json_document, timestamp_tolerance_seconds,
};

/// The maximum number of keys that are named when a JSON document is described.
const MAX_KEYS_SHOWN: usize = 8;

/// Says whether a stored value is shared by several payment operations, or may be one customer's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredValueOrigin {
    /// Several payment operations have the same value, so it comes from the service's code or configuration and not
    /// from a customer.
    Shared,
    Own,
}

/// Describes a stored value without revealing a customer's data. Documents are described by their keys, and times by
/// their distance from `finished_at`.
pub(crate) fn describe_masked_value(
    value: &Value,
    origin: StoredValueOrigin,
    finished_at: Instant,
    utc_offset: i64,
) -> String {
    let inner = |value| describe_masked_value(value, origin, finished_at, utc_offset);
    if let Some((encoding, document)) = decode_json_document(value) {
        let form = match encoding {
            DocumentEncoding::Json => "JSON text",
            DocumentEncoding::Base64 => "base64",
            DocumentEncoding::Bytes => "bytes",
        };
        return format!(
            "{} as {form}",
            describe_masked_value(&document, origin, finished_at, utc_offset)
        );
    }
    if let Some(time) = StoredTime::parse_from_json_value(value, finished_at) {
        let offset = (time.utc_instant(utc_offset) - finished_at).num_seconds();
        let length = format_duration(Seconds((offset.unsigned_abs() + 30) / 60 * 60));
        let form = if value.is_number() {
            " as a number"
        } else {
            ""
        };
        return match offset {
            _ if offset.abs() <= timestamp_tolerance_seconds(0) => {
                format!("the time of finishing{form}")
            }
            ..0 => format!("{length} before finishing{form}"),
            _ => format!("{length} after finishing{form}"),
        };
    }
    match value {
        Value::Null => "NULL".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) if origin == StoredValueOrigin::Shared || is_code_identifier(text) => {
            format!("\"{}\"", text.chars().take(60).collect::<String>())
        }
        Value::String(text) => format!("\"{}\"", truncate_for_privacy(text)),
        Value::Array(items) => match items.as_slice() {
            [] => "[]".to_owned(),
            [only] => format!("[{}]", inner(only)),
            [first, ..] => format!("[{}, …] of {}", inner(first), items.len()),
        },
        Value::Object(fields) => {
            let mut keys: Vec<&str> = fields
                .keys()
                .map(String::as_str)
                .take(MAX_KEYS_SHOWN)
                .collect();
            keys.extend((fields.len() > MAX_KEYS_SHOWN).then_some("…"));
            format!("{{{}}}", keys.join(", "))
        }
    }
}

/// Whether a text is a word from source code, such as `card_declined`.
fn is_code_identifier(text: &str) -> bool {
    text.contains('_') && text.chars().all(|c| c == '_' || c.is_ascii_alphabetic())
}

/// Shortens a text to its first quarter, and at most four characters, so that customer data is not shown.
fn truncate_for_privacy(text: &str) -> String {
    let kept = (text.chars().count() / 4).clamp(1, 4);
    let rest = text.chars().skip(kept).take(1).map(|_| '…');
    text.chars().take(kept).chain(rest).collect()
}
