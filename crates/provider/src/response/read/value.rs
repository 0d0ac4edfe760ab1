//! Reads single values from a response: an id, a status, a time or the mode.

use payments::environment::LiveOrTestMode;
use payments::time::Instant;

use crate::adapter::Adapter;
use crate::json::{Json, JsonPointer};
use crate::time::parse_json_time;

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

pub(super) fn parse_live_or_test_mode(value: &Json) -> Option<LiveOrTestMode> {
    match value {
        Json::Truth(live) => Some(LiveOrTestMode::from(*live)),
        Json::Text(word) if word.eq_ignore_ascii_case("live") => Some(LiveOrTestMode::Live),
        Json::Text(word) if word.eq_ignore_ascii_case("test") => Some(LiveOrTestMode::Test),
        Json::Text(_) | Json::Null | Json::Number(_) | Json::List(_) | Json::Object(_) => None,
    }
}
