//! The sequence diagram as a standalone SVG image that matches the terminal cell for cell. It has
//! no script or style sheet.

use super::format_timeline_date_range;
use crate::lanes::CaseTimeline;
use crate::sequence::{DiagramColourRole, SequenceDiagram};
use safetext::glyphs::Charset;
use safetext::wide::{EndKeptOnTruncation, escaped_text_width, truncate_to_width};

const DIAGRAM_WIDTH_COLUMNS: usize = 150;
/// The width of one character cell in pixels.
const CELL_WIDTH_PIXELS: usize = 8;
const CELL_HEIGHT_PIXELS: usize = 15;

/// Renders the timeline as an SVG sequence diagram, with `title` and `subtitle` above it.
pub fn render_timeline_svg(lanes: &CaseTimeline, title: &str, subtitle: &str) -> String {
    let day = format_timeline_date_range(lanes).map_or_default(|days| format!("{days} UTC. "));
    let head = [title, &format!("{day}{subtitle}"), ""].map(|text| {
        vec![(
            DiagramColourRole::Plain,
            truncate_to_width(
                text,
                DIAGRAM_WIDTH_COLUMNS,
                EndKeptOnTruncation::Start,
                Charset::Unicode,
            ),
        )]
    });
    let rows = [
        head.into(),
        SequenceDiagram::from_case_timeline(lanes).draw(DIAGRAM_WIDTH_COLUMNS, Charset::Unicode),
    ]
    .concat();
    let (width, height) = (
        (DIAGRAM_WIDTH_COLUMNS + 2) * CELL_WIDTH_PIXELS,
        (rows.len() + 2) * CELL_HEIGHT_PIXELS,
    );
    let mut tags = vec![format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" xml:space=\"preserve\" \
         font-family=\"ui-monospace, Menlo, Consolas, monospace\" font-size=\"13.3\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>"
    )];
    for (row, y) in rows
        .iter()
        .zip((2 * CELL_HEIGHT_PIXELS..).step_by(CELL_HEIGHT_PIXELS))
    {
        let mut x = CELL_WIDTH_PIXELS;
        for (tone, text) in row.iter().filter(|(_, text)| !text.is_empty()) {
            let (length, fill, text) = (
                escaped_text_width(text, Charset::Unicode) * CELL_WIDTH_PIXELS,
                fill_colour(*tone),
                escape_xml(text),
            );
            tags.push(format!(
                "<text x=\"{x}\" y=\"{y}\" textLength=\"{length}\" fill=\"{fill}\">{text}</text>"
            ));
            x += length;
        }
    }
    tags.join("\n") + "\n</svg>\n"
}

fn fill_colour(tone: DiagramColourRole) -> &'static str {
    match tone {
        DiagramColourRole::Line => "#6b6b6b",
        DiagramColourRole::Plain => "#1b1b1b",
        DiagramColourRole::Caution => "#7a5c00",
        DiagramColourRole::Bad => "#af0000",
        DiagramColourRole::Unknown => "#870087",
        DiagramColourRole::Person => "#005faf",
    }
}

fn escape_xml(safe: &str) -> String {
    let mut text = String::with_capacity(safe.len());
    for c in safe.chars() {
        match c {
            '&' => text.push_str("&amp;"),
            '<' => text.push_str("&lt;"),
            '>' => text.push_str("&gt;"),
            '"' => text.push_str("&quot;"),
            '\'' => text.push_str("&#39;"),
            // XML cannot hold these characters, even escaped.
            '\u{fffe}' | '\u{ffff}' => text.push('\u{fffd}'),
            other => text.push(other),
        }
    }
    text
}
