//! What the page of a case says, and its timeline as a diagram.
//!
//! A case is untrusted, so all output is escaped for its destination.

pub mod charges;
pub mod summary;
pub mod svg;

use crate::case::SupportCase;
use crate::lanes::{CaseTimeline, CaseTimelineEntry};
use crate::verdict::{DoubleChargeVerdict, SupportCaseVerdict};
use crate::zone::{ShopTimeZone, shop_local_time};
use payments::time::Instant;

/// The maximum number of timeline entries that a page shows. The rest are only counted.
pub const MAX_SHOWN_TIMELINE_ENTRIES: usize = 200;

/// Whether the year has at most four digits.
fn is_in_range(at: &Instant) -> bool {
    at.format("%Y").to_string().len() <= 4
}

/// Formats the time of a timeline entry, such as `09:00:11.240Z`, or returns a label if it has none.
pub(crate) fn format_timeline_time_of_day(entry: &CaseTimelineEntry) -> String {
    format_timeline_time_in_zone(entry, None)
}

/// Like `format_timeline_time_of_day`, but in the shop's zone if it has one. Only UTC is marked with `Z`.
pub fn format_timeline_time_in_zone(
    entry: &CaseTimelineEntry,
    zone: Option<&ShopTimeZone>,
) -> String {
    match entry.at {
        Some(at) if !is_in_range(&at) => "out of range".to_owned(),
        Some(at) if zone.is_some() => {
            (shop_local_time(zone, at).0.format("%H:%M:%S%.3f")).to_string()
        }
        Some(at) => at.format("%H:%M:%S%.3fZ").to_string(),
        None => "no time".to_owned(),
    }
}

/// Formats the time of a timeline entry, with its date if the timeline spans several days: `2026-03-02 09:00:11.240Z`.
pub fn format_timeline_timestamp(lanes: &CaseTimeline, entry: &CaseTimelineEntry) -> String {
    match (
        timeline_first_and_last_date(lanes),
        format_timeline_entry_date(entry),
    ) {
        (Some((first, last)), Some(day)) if first != last => {
            format!("{day} {}", format_timeline_time_of_day(entry))
        }
        (Some(_) | None, Some(_) | None) => format_timeline_time_of_day(entry),
    }
}

/// Returns the day of a timeline, such as `2026-03-02`, or its first and last day.
pub fn format_timeline_date_range(lanes: &CaseTimeline) -> Option<String> {
    let (first, last) = timeline_first_and_last_date(lanes)?;
    Some(if first == last {
        first
    } else {
        format!("{first} to {last}")
    })
}

/// Lists the charges that are not refunded. An empty list is shown as "none" only if the evidence proves that, and
/// otherwise as "not known".
pub fn unrefunded_charge_labels(case: &SupportCase, triage: &SupportCaseVerdict) -> Vec<String> {
    let unreported = case.charges.is_none() && case.settlements.is_none();
    let sure = triage.verdict != DoubleChargeVerdict::NotKnown && !unreported;
    match triage.charges.as_slice() {
        [] if sure => vec!["none".to_owned()],
        [] => vec!["not known".to_owned()],
        charges => charges.iter().map(ToString::to_string).collect(),
    }
}

fn timeline_first_and_last_date(lanes: &CaseTimeline) -> Option<(String, String)> {
    Some((
        lanes.entries.iter().find_map(format_timeline_entry_date)?,
        lanes
            .entries
            .iter()
            .rev()
            .find_map(format_timeline_entry_date)?,
    ))
}

/// Formats the date of a timeline entry. Returns `None` if its time is missing or out of range.
fn format_timeline_entry_date(entry: &CaseTimelineEntry) -> Option<String> {
    entry
        .at
        .filter(is_in_range)
        .map(|at| at.format("%Y-%m-%d").to_string())
}
