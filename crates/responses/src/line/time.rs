//! The forms in which logs write a time. The result is cut to whole seconds.

use std::str::FromStr;

use chrono::{DateTime, FixedOffset, Local, NaiveDateTime, TimeZone as _};
use payments::time::Instant;

use super::LogLineError;

/// The time zone that is assumed for timestamps without one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AssumedTimeZone {
    Fixed(FixedOffset),
    /// The zone of this machine, or of the variable `TZ`.
    Local,
}

impl FromStr for AssumedTimeZone {
    type Err = chrono::ParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "local" => Ok(Self::Local),
            "UTC" | "utc" => "+00:00".parse().map(Self::Fixed),
            offset => offset.parse().map(Self::Fixed),
        }
    }
}

const TIME_FORMATS_WITH_ZONE: [&str; 4] = [
    "%d/%b/%Y:%H:%M:%S%.f %z",
    "%Y-%m-%dT%H:%M:%S%.f%#z",
    "%Y-%m-%d %H:%M:%S%.f %#z",
    "%Y/%m/%d %H:%M:%S%.f %#z",
];

const TIME_FORMATS_WITHOUT_ZONE: [&str; 5] = [
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y/%m/%d %H:%M:%S%.f",
    "%d/%b/%Y:%H:%M:%S%.f",
    "%d/%b/%Y %H:%M:%S%.f",
];

pub(super) fn parse_log_time(
    text: &str,
    zone: Option<AssumedTimeZone>,
) -> Result<Instant, LogLineError> {
    let seconds = match parse_epoch(text) {
        Some(seconds) => seconds,
        None => parse_calendar_time(text, zone)?,
    };
    Instant::from_timestamp(seconds, 0).ok_or(LogLineError::NoTime)
}

/// Finds a date and time in the prefix of a line, written as one word or as two.
pub(super) fn find_time_in_prefix(
    prefix: &str,
    zone: Option<AssumedTimeZone>,
) -> Result<Instant, LogLineError> {
    let words: Vec<&str> = prefix
        .split([' ', '[', ']'])
        .filter(|word| !word.is_empty())
        .take(8)
        .collect();
    let candidates = [3, 2, 1]
        .into_iter()
        .flat_map(|length| words.windows(length))
        .filter(|words| words.first().is_some_and(|word| is_date_like(word)))
        .map(|words| parse_log_time(&words.join(" "), zone));
    first_parsed_time(candidates)
}

fn is_date_like(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit()) && word.contains(['-', '/'])
}

/// Returns the first time that could be parsed, or else the most useful of the errors.
pub(super) fn first_parsed_time(
    candidates: impl Iterator<Item = Result<Instant, LogLineError>>,
) -> Result<Instant, LogLineError> {
    let mut fault = LogLineError::NoTime;
    for candidate in candidates {
        match candidate {
            Ok(at) => return Ok(at),
            Err(LogLineError::NoZone) => fault = LogLineError::NoZone,
            Err(_) => {}
        }
    }
    Err(fault)
}

/// Reads seconds, milliseconds, microseconds or nanoseconds since 1970, told apart by their length.
/// A shorter number is a duration, which some logs also call `time`.
fn parse_epoch(text: &str) -> Option<i64> {
    if !text.bytes().all(|byte| b"0123456789.e+".contains(&byte)) {
        return None;
    }
    let plain = format!("{:.3}", text.parse::<f64>().ok()?);
    let (whole, _) = plain.split_once('.')?;
    if ![10, 13, 16, 19].contains(&whole.len()) {
        return None;
    }
    // An integer is cut as text, because a float would round its nanoseconds up.
    let digits = if text.contains('e') { whole } else { text };
    digits.get(..10)?.parse().ok()
}

fn parse_calendar_time(text: &str, zone: Option<AssumedTimeZone>) -> Result<i64, LogLineError> {
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Ok(at.timestamp());
    }
    // Python writes a comma before the fraction, and Go and Ruby may write the zone's name.
    let text = text.replace(',', ".").replace(" +0000 UTC", " UTC");
    let text = text.replace(" UTC", " +0000");
    let with_zone = |form: &&str| DateTime::parse_from_str(&text, form).ok();
    if let Some(at) = TIME_FORMATS_WITH_ZONE.iter().find_map(with_zone) {
        return Ok(at.timestamp());
    }
    let without_zone = |form: &&str| NaiveDateTime::parse_from_str(&text, form).ok();
    let naive = TIME_FORMATS_WITHOUT_ZONE
        .iter()
        .find_map(without_zone)
        .ok_or(LogLineError::NoTime)?;
    let seconds = match zone.ok_or(LogLineError::NoZone)? {
        AssumedTimeZone::Fixed(offset) => offset.from_local_datetime(&naive).single(),
        // In the hour that a change of the clocks repeats, the time is ambiguous and is not read.
        AssumedTimeZone::Local => Local
            .from_local_datetime(&naive)
            .single()
            .map(|at| at.fixed_offset()),
    };
    seconds.map(|at| at.timestamp()).ok_or(LogLineError::NoTime)
}
