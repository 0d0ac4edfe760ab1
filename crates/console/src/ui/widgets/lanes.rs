//! A timeline, drawn as a sequence diagram if there is room and otherwise as a table.
//!
//! A lane without entries is shown too, because "not reached" differs from "this source is not
//! available".

use crate::ui::{Line, Role};
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, Keep, fit, wrap};
use payments::time::clock;
use triage::lanes::{Entry, Gap, Lane, Lanes};
use triage::page::{SHOWN, time};
use triage::sequence::{Sequence, Tone};

/// Below this width, the table is more readable than the diagram.
const NARROW: usize = 100;
/// The widths of the time and of the offset from the first entry.
const TIME: usize = 13;
const AFTER: usize = 9;
/// The width of a lane's name.
const NAME: usize = 11;

/// The diagram with its heading; `None` where there is nothing to draw, or no room.
pub fn drawing(sequence: &Sequence, width: usize, charset: Charset) -> Option<Vec<Line>> {
    let start = sequence
        .start()
        .filter(|_| width >= NARROW && sequence.fits(width))?;
    let role = |tone| match tone {
        Tone::Line => Role::Dim,
        Tone::Plain => Role::Normal,
        Tone::Caution => Role::Caution,
        Tone::Bad => Role::Critical,
        Tone::Unknown => Role::Unknown,
        Tone::Person => Role::Info,
    };
    let head = Line::new(Role::Heading, " WHAT HAPPENED")
        .and(Role::Dim, format!("   seconds since {}", clock(start)));
    let rows = sequence.draw(width, charset).into_iter();
    let rows = rows.map(|row| {
        row.into_iter().fold(Line::empty(), |line, (tone, text)| {
            line.and(role(tone), text)
        })
    });
    Some([head, Line::empty()].into_iter().chain(rows).collect())
}

/// The timeline as rows of at most `width` columns.
pub fn lines(lanes: &Lanes, width: usize, charset: Charset) -> Vec<Line> {
    let mut lines = vec![Line::new(Role::Heading, " TIMELINE (UTC)")];
    for entry in lanes.entries.iter().take(SHOWN) {
        let what = match &entry.reference {
            Some(reference) => format!("{} {reference}", entry.what),
            None => entry.what.clone(),
        };
        let lead = lead(entry, lanes, charset);
        let room = width.saturating_sub(TIME + AFTER + NAME + 4).max(10);
        for (nth, text) in wrap(&what, room, charset).into_iter().enumerate() {
            let start = if nth == 0 {
                lead.clone()
                    .and(role(entry.lane), cell(entry.lane.as_str(), NAME, charset))
            } else {
                Line::plain(" ".repeat(TIME + AFTER + NAME + 4))
            };
            lines.push(start.then(text));
        }
    }
    let more = lanes.entries.len().saturating_sub(SHOWN);
    if more > 0 {
        lines.push(Line::new(Role::Dim, format!("   and {more} more")));
    }
    lines.extend(
        lanes
            .gaps
            .iter()
            .map(|(lane, gap)| missing(*lane, *gap, charset)),
    );
    lines
}

/// The time of an entry, and how long after the first it was.
fn lead(entry: &Entry, lanes: &Lanes, charset: Charset) -> Line {
    let after = lanes.after_start(entry).unwrap_or_default();
    Line::new(Role::Dim, "   ")
        .and(Role::Dim, cell(&time(entry), TIME, charset))
        .then(" ")
        .and(Role::Dim, cell(&after, AFTER, charset))
}

fn missing(lane: Lane, gap: Gap, charset: Charset) -> Line {
    let (sign, role) = match gap {
        Gap::NotReached => ("   ", Role::Dim),
        Gap::NoSource => (" ? ", Role::Unknown),
    };
    Line::new(role, sign)
        .and(Role::Dim, cell("--:--:--", TIME + 1 + AFTER, charset))
        .and(role, cell(lane.as_str(), NAME, charset))
        .and(role, gap.as_str())
}

fn cell(text: &str, width: usize, charset: Charset) -> String {
    fit(text, width, Align::Left, Keep::Start, charset)
}

/// Highlights the provider's entries, because verdicts rely on them.
fn role(lane: Lane) -> Role {
    match lane {
        Lane::Provider | Lane::Settlement => Role::Heading,
        Lane::Client | Lane::Api | Lane::Record | Lane::Webhook => Role::Normal,
    }
}
