//! Renders a case as a page of text, and its timeline as a diagram.
//!
//! A case is untrusted, so all output is escaped for its destination.

mod answer;
pub mod svg;

pub use answer::answer;

use crate::case::Case;
use crate::lanes::{Entry, Lanes};
use crate::verdict::{Triage, Verdict};

/// The maximum number of entries that a page shows. The rest are counted.
pub const SHOWN: usize = 200;

/// The label for a time whose year has more than four digits.
const FAR: &str = "out of range";

/// Formats the time of an entry, such as `09:00:11.240Z`, or returns a label if it has none.
pub fn time(entry: &Entry) -> String {
    match entry.at {
        Some(at) if at.format("%Y").to_string().len() > 4 => FAR.to_owned(),
        Some(at) => at.format("%H:%M:%S%.3fZ").to_string(),
        None => "no time".to_owned(),
    }
}

/// The time of an entry, with its day where the timeline has several: `2026-03-02 09:00:11.240Z`.
pub fn stamp(lanes: &Lanes, entry: &Entry) -> String {
    match (ends(lanes), day(entry)) {
        (Some((first, last)), Some(day)) if first != last => format!("{day} {}", time(entry)),
        (Some(_) | None, Some(_) | None) => time(entry),
    }
}

/// Returns the day of a timeline, such as `2026-03-02`, or its first and last day.
pub fn days(lanes: &Lanes) -> Option<String> {
    let (first, last) = ends(lanes)?;
    Some(if first == last {
        first
    } else {
        format!("{first} to {last}")
    })
}

/// Lists the charges that are not refunded. An empty list is "none" only if a source shows that,
/// and otherwise "not known".
pub fn standing(case: &Case, triage: &Triage) -> Vec<String> {
    let unreported = case.charges.is_none() && case.settlements.is_none();
    let sure = triage.verdict != Verdict::NotKnown && !unreported;
    match triage.charges.as_slice() {
        [] if sure => vec!["none".to_owned()],
        [] => vec!["not known".to_owned()],
        charges => charges.iter().map(ToString::to_string).collect(),
    }
}

fn ends(lanes: &Lanes) -> Option<(String, String)> {
    Some((
        lanes.entries.iter().find_map(day)?,
        lanes.entries.iter().rev().find_map(day)?,
    ))
}

/// Formats the date of an entry. Returns `None` if its time is missing or out of range.
fn day(entry: &Entry) -> Option<String> {
    entry
        .at
        .filter(|_| time(entry) != FAR)
        .map(|at| at.format("%Y-%m-%d").to_string())
}
