//! Reads the times that providers write.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime};
use payments::time::Instant;

use crate::json::Json;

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
