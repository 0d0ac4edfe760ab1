//! Reads stored values the way a service does: documents through their encoding, and times in any usual form.
//!
//! A time agrees if it lies equally long after the finish, within five minutes and 1 %. `{uuid}` agrees with any UUID,
//! and with any id in the primary key of a new row.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, NaiveDateTime, SecondsFormat, TimeDelta};
use payments::time::Instant;
use serde_json::Value;

use crate::history::SampledRow;

/// A string or a number as PostgreSQL would write it.
pub fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

/// The encoding in which a column value stores a JSON document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DocumentEncoding {
    Json,
    Base64,
    /// The document is stored as UTF-8 bytes in a `bytea` column.
    Bytes,
}

/// Returns the JSON object or list that a text holds.
pub fn decode_json_document(value: &Value) -> Option<(DocumentEncoding, Value)> {
    let text = value.as_str()?;
    let (encoding, bytes) = if let Some(digits) = text.strip_prefix("\\x") {
        (DocumentEncoding::Bytes, from_hex(digits)?)
    } else if text.trim_start().starts_with(['{', '[']) {
        (DocumentEncoding::Json, text.as_bytes().to_vec())
    } else {
        (DocumentEncoding::Base64, STANDARD.decode(text).ok()?)
    };
    let document: Value = serde_json::from_slice(&bytes).ok()?;
    (document.is_object() || document.is_array()).then_some((encoding, document))
}

/// Returns the document that a text holds, or else the value itself.
pub fn decode_if_json_document(value: &Value) -> Value {
    decode_json_document(value).map_or_else(|| value.clone(), |(_, document)| document)
}

impl DocumentEncoding {
    pub fn encode(self, document: &Value) -> Value {
        let text = document.to_string();
        Value::String(match self {
            Self::Json => text,
            Self::Base64 => STANDARD.encode(text),
            Self::Bytes => format!("\\x{}", hex::encode(text.as_bytes())),
        })
    }
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    digits.as_bytes().chunks(2).map(byte).collect()
}

/// Whether a value is NULL, or what frameworks store in its place.
pub fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => ["", "{}", "[]", "\\x"].contains(&text.as_str()),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether a key is an HTTP header that a server computes from the body. A stored response is replayed without it.
pub fn is_derived_header(key: &str) -> bool {
    ["etag", "content-length"]
        .iter()
        .any(|name| key.eq_ignore_ascii_case(name))
}

pub fn is_uuid(value: &Value) -> bool {
    value.as_str().is_some_and(|text| {
        let groups = text.split('-');
        groups.map(str::len).eq([8, 4, 4, 4, 12])
            && text.chars().all(|c| c == '-' || c.is_ascii_hexdigit())
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredTimestampFormat {
    Zoned,
    /// The time is stored as a timestamp without a time zone, and is read as if it were UTC.
    Local,
    EpochSeconds,
    EpochMillis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredTime {
    pub at: Instant,
    pub form: StoredTimestampFormat,
}

/// A number in a row is treated as a timestamp only if the time that it stands for is this close to the creation of the
/// payment operation.
const MAX_TIMESTAMP_DISTANCE: TimeDelta = TimeDelta::days(400);

impl StoredTime {
    pub(crate) fn from_zoned_timestamp(at: Instant) -> Self {
        let form = StoredTimestampFormat::Zoned;
        Self { at, form }
    }

    /// Parses a stored value as a time. `near` is the time at which the value's operation was created.
    pub fn parse_from_json_value(value: &Value, near: Instant) -> Option<Self> {
        let time = |at, form| Self { at, form };
        if let Some(text) = value.as_str() {
            let zoned = DateTime::parse_from_rfc3339(text).ok();
            let local = || text.parse::<NaiveDateTime>().ok();
            return zoned
                .map(|at| time(at.to_utc(), StoredTimestampFormat::Zoned))
                .or_else(|| Some(time(local()?.and_utc(), StoredTimestampFormat::Local)));
        }
        let written = value.as_number()?.to_string();
        let number: i64 = written.split('.').next()?.parse().ok()?;
        [
            (
                DateTime::from_timestamp(number, 0),
                StoredTimestampFormat::EpochSeconds,
            ),
            (
                DateTime::from_timestamp_millis(number),
                StoredTimestampFormat::EpochMillis,
            ),
        ]
        .into_iter()
        .filter_map(|(at, form)| Some(time(at?, form)))
        .find(|time| (time.at - near).abs() < MAX_TIMESTAMP_DISTANCE)
    }

    pub(crate) fn in_row(row: &SampledRow, column: &str, near: Instant) -> Option<Self> {
        Self::parse_from_json_value(row.get(column)?, near)
    }

    /// Returns this time in UTC. `utc_offset` is the number of seconds by which timestamps without a time zone are
    /// ahead of UTC.
    pub fn utc_instant(self, utc_offset: i64) -> Instant {
        if self.form == StoredTimestampFormat::Local {
            self.earlier_by(utc_offset).at
        } else {
            self.at
        }
    }

    #[must_use]
    pub(crate) fn earlier_by(self, seconds: i64) -> Self {
        let shift = TimeDelta::try_seconds(seconds);
        let at = shift.and_then(|shift| self.at.checked_sub_signed(shift));
        Self {
            at: at.unwrap_or(self.at),
            ..self
        }
    }

    /// Whether one of two timestamps was copied from the other, judged by their agreeing to the millisecond. Separately
    /// written timestamps do not agree that closely, but those in whole seconds often do, so they never count as
    /// copies.
    pub fn is_copy_of(self, other: Self) -> bool {
        self.form == other.form
            && self.at.timestamp_subsec_millis() != 0
            && (self.at - other.at).abs() < TimeDelta::milliseconds(1)
    }

    pub(crate) fn to_json_value(self) -> Value {
        match self.form {
            StoredTimestampFormat::Zoned => {
                self.at.to_rfc3339_opts(SecondsFormat::AutoSi, false).into()
            }
            StoredTimestampFormat::Local => {
                self.at.format("%Y-%m-%dT%H:%M:%S%.f").to_string().into()
            }
            StoredTimestampFormat::EpochSeconds => self.at.timestamp().into(),
            StoredTimestampFormat::EpochMillis => self.at.timestamp_millis().into(),
        }
    }
}

/// The seconds by which a time may differ from the expected one. A service takes a moment between
/// its writes, and a long expiry may be rounded.
pub fn timestamp_tolerance_seconds(offset: i64) -> i64 {
    300 + offset.abs() / 100
}

/// The first difference between the value that a resume would write and the value that the payment service wrote.
#[derive(Debug, Clone, PartialEq)]
pub struct ValueMismatch {
    /// The keys that lead to the differing value inside a document.
    pub path: Vec<String>,
    pub ours: Value,
    pub theirs: Value,
}

/// Compares the values that a resume would write for one payment operation with those that the service wrote.
#[derive(Debug, Clone, Copy)]
pub struct WrittenValueComparer {
    /// The time at which the payment service finished the payment whose values are compared.
    pub finished_at: Instant,
    /// Whether the value that a resume would write has a newly generated UUID, which counts as equal to any other UUID.
    pub has_generated_id: bool,
    /// The creation times of the idempotency record and of the payment. Where the service copied one of these times,
    /// the resume has to write exactly the same time.
    pub creation_times: [Option<StoredTime>; 2],
}

impl WrittenValueComparer {
    /// Returns the first place at which two values differ. Documents are compared as values if both have the same
    /// encoding, and times within [`timestamp_tolerance_seconds`].
    pub(crate) fn find_first_mismatch(self, ours: &Value, theirs: &Value) -> Option<ValueMismatch> {
        if self.are_equivalent(ours, theirs) {
            return None;
        }
        if let Some(((one, ours), (other, theirs))) =
            decode_json_document(ours).zip(decode_json_document(theirs))
            && one == other
        {
            return self.find_first_mismatch(&ours, &theirs);
        }
        let below = |key: String, ours, theirs| {
            let mut mismatch = self.find_first_mismatch(ours, theirs)?;
            mismatch.path.insert(0, key);
            Some(mismatch)
        };
        match (ours, theirs) {
            (Value::Object(ours), Value::Object(theirs))
                if ours.keys().all(|key| theirs.contains_key(key))
                    && theirs
                        .keys()
                        .all(|key| ours.contains_key(key) || is_derived_header(key)) =>
            {
                let mut fields = ours.iter();
                fields.find_map(|(key, ours)| below(key.clone(), ours, theirs.get(key)?))
            }
            (Value::Array(ours), Value::Array(theirs)) if ours.len() == theirs.len() => {
                let mut items = ours.iter().zip(theirs).enumerate();
                items.find_map(|(nth, (ours, theirs))| below(nth.to_string(), ours, theirs))
            }
            _ => Some(ValueMismatch {
                path: Vec::new(),
                ours: ours.clone(),
                theirs: theirs.clone(),
            }),
        }
    }

    fn are_equivalent(self, ours: &Value, theirs: &Value) -> bool {
        let time = |value| StoredTime::parse_from_json_value(value, self.finished_at);
        if let Some((ours, theirs)) = time(ours).zip(time(theirs)) {
            let mut creation_times = self.creation_times.into_iter().flatten();
            if creation_times.any(|created| theirs.is_copy_of(created)) {
                return theirs.is_copy_of(ours);
            }
            let offset = (theirs.at - self.finished_at).num_seconds();
            let gap = (ours.at - theirs.at).num_seconds().abs();
            return ours.form == theirs.form && gap <= timestamp_tolerance_seconds(offset);
        }
        // 12.50 and 12.5 are the same amount, and so are 12 and 12.0.
        let is_same_number = (ours.is_f64() || theirs.is_f64())
            && (ours.as_f64().zip(theirs.as_f64()))
                .is_some_and(|(ours, theirs)| ours.total_cmp(&theirs).is_eq());
        ours == theirs
            || is_same_number
            || (self.has_generated_id && is_uuid(ours) && is_uuid(theirs))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const CREATION_TIME: &str = "2026-03-01T11:59:59.321179+00:00";

    fn path_of_mismatch(ours: &Value, theirs: &Value) -> Option<String> {
        let comparison = WrittenValueComparer {
            finished_at: "2026-03-01T12:00:00Z".parse().unwrap(),
            has_generated_id: false,
            creation_times: [
                StoredTime::parse_from_json_value(&json!(CREATION_TIME), Instant::UNIX_EPOCH),
                None,
            ],
        };
        Some(comparison.find_first_mismatch(ours, theirs)?.path.join("."))
    }

    #[test]
    fn json_comparison_ignores_formatting_but_not_encoding() {
        let document = json!({"id": 7, "result": {"body": "{\"a\":1,\"b\":2}"}});
        let spaced = json!(r#"{"result": {"body": "{\"b\": 2, \"a\": 1}"}, "id": 7}"#);
        assert_eq!(
            path_of_mismatch(&spaced, &DocumentEncoding::Json.encode(&document)),
            None
        );
        for other in [DocumentEncoding::Base64, DocumentEncoding::Bytes] {
            let encoded = other.encode(&document);
            assert_eq!(
                decode_json_document(&encoded),
                Some((other, document.clone()))
            );
            assert_eq!(path_of_mismatch(&spaced, &encoded).as_deref(), Some(""));
        }
        let wrong = json!({"id": 7, "result": {"body": "{\"a\":1,\"b\":\"2\"}"}});
        assert_eq!(
            path_of_mismatch(&wrong, &document).as_deref(),
            Some("result.body.b")
        );
    }

    #[test]
    fn copied_creation_time_does_not_match_completion_time() {
        let copied = json!("2026-03-01T11:59:59.321Z");
        assert!(path_of_mismatch(&json!("2026-03-01T12:00:00+00:00"), &copied).is_some());
        assert_eq!(path_of_mismatch(&json!(CREATION_TIME), &copied), None);
    }

    #[test]
    fn timestamps_match_if_seconds_apart_and_in_the_same_format() {
        let tomorrow = json!("2026-03-02T12:00:00+00:00");
        for (ours, is_same) in [
            (json!("2026-03-02T12:00:41.5Z"), true),
            (json!("2026-03-02T13:00:00+01:00"), true),
            (json!("2026-03-02T13:00:00+00:00"), false),
            (json!("2026-03-01T12:00:00+00:00"), false),
            (json!(1_772_452_800), false),
        ] {
            assert_eq!(
                path_of_mismatch(&ours, &tomorrow).is_none(),
                is_same,
                "{ours}"
            );
        }
        assert_eq!(
            path_of_mismatch(&json!(1_772_452_800_000_i64), &json!(1_772_452_801_234_i64)),
            None
        );
        assert!(path_of_mismatch(&json!(1_200), &json!(1_201)).is_some());
    }
}
