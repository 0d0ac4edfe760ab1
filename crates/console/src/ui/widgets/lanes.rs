//! A timeline as a sequence diagram.

use crate::ui::{Line, StyleRole};
use payments::time::{Instant, format_time_of_day};
use safetext::glyphs::Charset;
use triage::sequence::{DiagramColourRole, SequenceDiagram};
use triage::zone::{ShopTimeZone, shop_local_time};

/// The minimum width of the sequence diagram. Below it, the timeline is more readable as a table.
const MIN_DIAGRAM_WIDTH: usize = 100;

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
    Some(
        [Line::empty(), head, Line::empty()]
            .into_iter()
            .chain(rows)
            .collect(),
    )
}

/// Formats a time of day in the shop's zone, or else in UTC.
pub(crate) fn time_of_day(zone: Option<&ShopTimeZone>, at: Instant) -> String {
    match (zone, shop_local_time(zone, at)) {
        (Some(_), (local, name)) => format!("{} ({name})", local.format("%H:%M:%S")),
        (None, _) => format_time_of_day(at),
    }
}
