//! A timeline, drawn as a sequence diagram if there is room and otherwise as a table.
//!
//! A lane without entries is shown too, because "not reached" differs from "this source is not
//! available".

use crate::ui::{Line, StyleRole};
use payments::time::{Instant, format_time_of_day};
use safetext::glyphs::Charset;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width, wrap_to_width};
use triage::lanes::{CaseTimeline, CaseTimelineEntry, EmptyLaneReason, TimelineLane};
use triage::page::{MAX_SHOWN_TIMELINE_ENTRIES, format_timeline_time_in_zone};
use triage::sequence::{DiagramColourRole, SequenceDiagram};
use triage::zone::{ShopTimeZone, shop_local_time};

/// The minimum width of the sequence diagram. Below it, the timeline is more readable as a table.
const MIN_DIAGRAM_WIDTH: usize = 100;
/// The widths of the timeline's columns for an event's time and for the time since the first event.
const TIME_COLUMN_WIDTH: usize = 13;
const ELAPSED_TIME_COLUMN_WIDTH: usize = 9;
/// The width of the timeline's column that names an event's source, such as the client or the provider.
const EVENT_SOURCE_COLUMN_WIDTH: usize = 11;

/// Renders the timeline as a sequence diagram with a heading. Returns `None` if there is nothing to draw or no room.
pub(crate) fn sequence_diagram_lines(
    sequence: &SequenceDiagram,
    zone: Option<&ShopTimeZone>,
    width: usize,
    charset: Charset,
) -> Option<Vec<Line>> {
    let start = sequence
        .start_time()
        .filter(|_| width >= MIN_DIAGRAM_WIDTH && sequence.fits_in_width(width))?;
    let role = |tone| match tone {
        DiagramColourRole::Line => StyleRole::Dim,
        DiagramColourRole::Plain => StyleRole::Normal,
        DiagramColourRole::Caution => StyleRole::Caution,
        DiagramColourRole::Bad => StyleRole::Critical,
        DiagramColourRole::Unknown => StyleRole::Unknown,
        DiagramColourRole::Person => StyleRole::Info,
    };
    let head = Line::new(StyleRole::Heading, " WHAT HAPPENED").append_styled(
        StyleRole::Dim,
        format!("   seconds since {}", time_of_day(zone, start)),
    );
    let rows = sequence.draw(width, charset).into_iter();
    let rows = rows.map(|row| {
        row.into_iter().fold(Line::empty(), |line, (tone, text)| {
            line.append_styled(role(tone), text)
        })
    });
    Some([head, Line::empty()].into_iter().chain(rows).collect())
}

/// Formats a time of day in the shop's zone, or else in UTC.
pub(crate) fn time_of_day(zone: Option<&ShopTimeZone>, at: Instant) -> String {
    match (zone, shop_local_time(zone, at)) {
        (Some(_), (local, name)) => format!("{} ({name})", local.format("%H:%M:%S")),
        (None, _) => format_time_of_day(at),
    }
}

/// Renders the timeline as table rows of at most `width` columns.
pub(crate) fn timeline_table_lines(
    lanes: &CaseTimeline,
    zone: Option<&ShopTimeZone>,
    width: usize,
    charset: Charset,
) -> Vec<Line> {
    let mut lines = vec![Line::new(
        StyleRole::Heading,
        format!(" TIMELINE ({})", zone.map_or("UTC", |zone| &zone.name)),
    )];
    for entry in lanes.entries.iter().take(MAX_SHOWN_TIMELINE_ENTRIES) {
        let what = match &entry.reference {
            Some(reference) => format!("{} {reference}", entry.what),
            None => entry.what.clone(),
        };
        let lead = timestamp_and_elapsed_cells(entry, lanes, zone, charset);
        let room = width
            .saturating_sub(
                TIME_COLUMN_WIDTH + ELAPSED_TIME_COLUMN_WIDTH + EVENT_SOURCE_COLUMN_WIDTH + 4,
            )
            .max(10);
        for (nth, text) in wrap_to_width(&what, room, charset).into_iter().enumerate() {
            let start = if nth == 0 {
                lead.clone().append_styled(
                    event_source_style(entry.lane),
                    left_aligned_cell(entry.lane.as_str(), EVENT_SOURCE_COLUMN_WIDTH, charset),
                )
            } else {
                Line::plain(" ".repeat(
                    TIME_COLUMN_WIDTH + ELAPSED_TIME_COLUMN_WIDTH + EVENT_SOURCE_COLUMN_WIDTH + 4,
                ))
            };
            lines.push(start.append_plain(text));
        }
    }
    let more = lanes
        .entries
        .len()
        .saturating_sub(MAX_SHOWN_TIMELINE_ENTRIES);
    if more > 0 {
        lines.push(Line::new(StyleRole::Dim, format!("   and {more} more")));
    }
    lines.extend(
        lanes
            .gaps
            .iter()
            .map(|(lane, gap)| source_without_events_line(*lane, *gap, charset)),
    );
    lines
}

/// Formats the time of a timeline event, and the time that has elapsed since the first event.
fn timestamp_and_elapsed_cells(
    entry: &CaseTimelineEntry,
    lanes: &CaseTimeline,
    zone: Option<&ShopTimeZone>,
    charset: Charset,
) -> Line {
    let after = lanes.format_time_since_start(entry).unwrap_or_default();
    Line::new(StyleRole::Dim, "   ")
        .append_styled(
            StyleRole::Dim,
            left_aligned_cell(
                &format_timeline_time_in_zone(entry, zone),
                TIME_COLUMN_WIDTH,
                charset,
            ),
        )
        .append_plain(" ")
        .append_styled(
            StyleRole::Dim,
            left_aligned_cell(&after, ELAPSED_TIME_COLUMN_WIDTH, charset),
        )
}

fn source_without_events_line(lane: TimelineLane, gap: EmptyLaneReason, charset: Charset) -> Line {
    let (sign, role) = match gap {
        EmptyLaneReason::NotReached => ("   ", StyleRole::Dim),
        EmptyLaneReason::NoSource => (" ? ", StyleRole::Unknown),
    };
    Line::new(role, sign)
        .append_styled(
            StyleRole::Dim,
            left_aligned_cell(
                "--:--:--",
                TIME_COLUMN_WIDTH + 1 + ELAPSED_TIME_COLUMN_WIDTH,
                charset,
            ),
        )
        .append_styled(
            role,
            left_aligned_cell(lane.as_str(), EVENT_SOURCE_COLUMN_WIDTH, charset),
        )
        .append_styled(role, gap.as_str())
}

fn left_aligned_cell(text: &str, width: usize, charset: Charset) -> String {
    fit_to_width(
        text,
        width,
        Align::Left,
        EndKeptOnTruncation::Start,
        charset,
    )
}

/// Returns the style for a source of timeline events. The provider's events are highlighted, because verdicts rely on
/// them.
fn event_source_style(lane: TimelineLane) -> StyleRole {
    match lane {
        TimelineLane::Provider | TimelineLane::Settlement => StyleRole::Heading,
        TimelineLane::Client | TimelineLane::Api | TimelineLane::Record | TimelineLane::Webhook => {
            StyleRole::Normal
        }
    }
}
