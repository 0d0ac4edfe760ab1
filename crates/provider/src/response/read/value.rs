//! Reads single values from a response: an id, a status, a time or the mode.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime};

use payments::environment::LiveOrTestMode;
use payments::time::Instant;

use crate::adapter::Adapter;
use crate::response::json::{Json, JsonPointer};

const MAX_ID_OR_STATUS_CHARS: usize = 512;

/// Reads an id or a status. Null and the empty string count as absent. `field` names the value in an error.
pub(super) fn try_text_at(
    json: &Json,
    at: Option<&JsonPointer>,
    field: &str,
) -> Result<Option<String>, String> {
    let Some(value) = at.and_then(|at| json.value_at(at)) else {
        return Ok(None);
    };
    let (Json::Text(text) | Json::Number(text)) = value else {
        let kind = value.type_description();
        return Err(format!("the response has a charge whose {field} is {kind}"));
    };
    if text.is_empty() {
        return Ok(None);
    }
    if text.chars().count() > MAX_ID_OR_STATUS_CHARS {
        return Err(format!(
            "the response has a charge whose {field} is too long"
        ));
    }
    // PostgreSQL cannot store NUL, so the lookup could not be saved with one.
    Ok(Some(text.replace('\0', "\u{fffd}")))
}

/// Like [`try_text_at`], but a value that cannot be read counts as absent too.
pub(super) fn text_at(json: &Json, at: Option<&JsonPointer>) -> Option<String> {
    try_text_at(json, at, "").ok()?
}

pub(super) fn as_text(value: &Json) -> Option<String> {
    text_at(value, Some(&JsonPointer::default()))
}

pub(super) fn time_at(adapter: &Adapter, json: &Json, at: Option<&JsonPointer>) -> Option<Instant> {
    parse_json_time(json.value_at(at?)?, adapter.utc_offset)
}

/// Reads Unix seconds or a written time. A date alone stands for the start of that day in UTC.
pub fn parse_json_time(value: &Json, offset: Option<FixedOffset>) -> Option<Instant> {
    match value {
        Json::Number(text) => DateTime::from_timestamp(text.parse().ok()?, 0),
        Json::Text(text) => match text.parse::<NaiveDate>() {
            Ok(day) => Some(day.and_time(NaiveTime::MIN).and_utc()),
            Err(_) => parse_time(text, offset),
        },
        Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => None,
    }
}

/// Parses an RFC 3339 timestamp, whose UTC offset may lack the colon. A timestamp without a time zone can be parsed
/// only if `offset` is given.
pub fn parse_time(text: &str, offset: Option<FixedOffset>) -> Option<Instant> {
    const TIME_FORMATS_WITHOUT_ZONE: [&str; 3] =
        ["%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S%.f", "%Y%m%d%H%M%S"];
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Some(at.to_utc());
    }
    if let Ok(at) = DateTime::parse_from_str(text, "%Y-%m-%dT%H:%M:%S%.f%z") {
        return Some(at.to_utc());
    }
    TIME_FORMATS_WITHOUT_ZONE.iter().find_map(|format| {
        let local = NaiveDateTime::parse_from_str(text, format).ok()?;
        Some(local.and_local_timezone(offset?).single()?.to_utc())
    })
}

pub(super) fn parse_live_or_test_mode(value: &Json) -> Option<LiveOrTestMode> {
    match value {
        Json::Truth(live) => Some(LiveOrTestMode::from(*live)),
        Json::Text(word) if word.eq_ignore_ascii_case("live") => Some(LiveOrTestMode::Live),
        Json::Text(word) if word.eq_ignore_ascii_case("test") => Some(LiveOrTestMode::Test),
        Json::Text(_) | Json::Null | Json::Number(_) | Json::List(_) | Json::Object(_) => None,
    }
}
