//! The forms in which logs write a time. The result is cut to whole seconds.

use std::str::FromStr;

use chrono::{DateTime, FixedOffset, Local, NaiveDateTime, TimeZone as _};
use payments::time::Instant;

use super::Fault;

/// The zone of times that name none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Zone {
    Fixed(FixedOffset),
    /// The zone of this machine, or of the variable `TZ`.
    Local,
}

impl FromStr for Zone {
    type Err = chrono::ParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "local" => Ok(Self::Local),
            "UTC" | "utc" => "+00:00".parse().map(Self::Fixed),
            offset => offset.parse().map(Self::Fixed),
        }
    }
}

const WITH_ZONE: [&str; 4] = [
    "%d/%b/%Y:%H:%M:%S%.f %z",
    "%Y-%m-%dT%H:%M:%S%.f%#z",
    "%Y-%m-%d %H:%M:%S%.f %#z",
    "%Y/%m/%d %H:%M:%S%.f %#z",
];

const WITHOUT_ZONE: [&str; 5] = [
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y/%m/%d %H:%M:%S%.f",
    "%d/%b/%Y:%H:%M:%S%.f",
    "%d/%b/%Y %H:%M:%S%.f",
];

pub(super) fn parse(text: &str, zone: Option<Zone>) -> Result<Instant, Fault> {
    let seconds = match parse_epoch(text) {
        Some(seconds) => seconds,
        None => parse_calendar(text, zone)?,
    };
    Instant::from_timestamp(seconds, 0).ok_or(Fault::NoTime)
}

/// Finds a date and time in the prefix of a line, written as one word or as two.
pub(super) fn find(prefix: &str, zone: Option<Zone>) -> Result<Instant, Fault> {
    let words: Vec<&str> = prefix
        .split([' ', '[', ']'])
        .filter(|word| !word.is_empty())
        .take(8)
        .collect();
    let candidates = [3, 2, 1]
        .into_iter()
        .flat_map(|length| words.windows(length))
        .filter(|words| words.first().is_some_and(|word| is_date_like(word)))
        .map(|words| parse(&words.join(" "), zone));
    first_readable(candidates)
}

fn is_date_like(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit()) && word.contains(['-', '/'])
}

/// Returns the first time that was read, or else the most useful reason.
pub(super) fn first_readable(
    candidates: impl Iterator<Item = Result<Instant, Fault>>,
) -> Result<Instant, Fault> {
    let mut fault = Fault::NoTime;
    for candidate in candidates {
        match candidate {
            Ok(at) => return Ok(at),
            Err(Fault::NoZone) => fault = Fault::NoZone,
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

fn parse_calendar(text: &str, zone: Option<Zone>) -> Result<i64, Fault> {
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Ok(at.timestamp());
    }
    // Python writes a comma before the fraction, and Go and Ruby may write the zone's name.
    let text = text.replace(',', ".").replace(" +0000 UTC", " UTC");
    let text = text.replace(" UTC", " +0000");
    let with_zone = |form: &&str| DateTime::parse_from_str(&text, form).ok();
    if let Some(at) = WITH_ZONE.iter().find_map(with_zone) {
        return Ok(at.timestamp());
    }
    let without_zone = |form: &&str| NaiveDateTime::parse_from_str(&text, form).ok();
    let naive = WITHOUT_ZONE
        .iter()
        .find_map(without_zone)
        .ok_or(Fault::NoTime)?;
    let seconds = match zone.ok_or(Fault::NoZone)? {
        Zone::Fixed(offset) => offset.from_local_datetime(&naive).single(),
        // In the hour that a change of the clocks repeats, the time is ambiguous and is not read.
        Zone::Local => Local
            .from_local_datetime(&naive)
            .single()
            .map(|at| at.fixed_offset()),
    };
    seconds.map(|at| at.timestamp()).ok_or(Fault::NoTime)
}
