//! The sequence diagram as a standalone SVG image that matches the terminal cell for cell. It has
//! no script or style sheet.

use super::days;
use crate::lanes::Lanes;
use crate::sequence::{Sequence, Tone};
use payments::text::glyphs::Charset;
use payments::text::wide::{Keep, columns, cut};

const COLUMNS: usize = 150;
/// Pixels of a cell.
const WIDE: usize = 8;
const HIGH: usize = 15;

/// Returns the image, with `title` and `subtitle` above the diagram.
pub fn svg(lanes: &Lanes, title: &str, subtitle: &str) -> String {
    let day = days(lanes)
        .map(|days| format!("{days} UTC. "))
        .unwrap_or_default();
    let head = [title, &format!("{day}{subtitle}"), ""].map(|text| {
        vec![(
            Tone::Plain,
            cut(text, COLUMNS, Keep::Start, Charset::Unicode),
        )]
    });
    let rows = [
        head.into(),
        Sequence::from_lanes(lanes).draw(COLUMNS, Charset::Unicode),
    ]
    .concat();
    let (width, height) = ((COLUMNS + 2) * WIDE, (rows.len() + 2) * HIGH);
    let mut tags = vec![format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" xml:space=\"preserve\" \
         font-family=\"ui-monospace, Menlo, Consolas, monospace\" font-size=\"13.3\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>"
    )];
    for (row, y) in rows.iter().zip((2 * HIGH..).step_by(HIGH)) {
        let mut x = WIDE;
        for (tone, text) in row.iter().filter(|(_, text)| !text.is_empty()) {
            let (length, fill, text) = (
                columns(text, Charset::Unicode) * WIDE,
                fill(*tone),
                escaped(text),
            );
            tags.push(format!(
                "<text x=\"{x}\" y=\"{y}\" textLength=\"{length}\" fill=\"{fill}\">{text}</text>"
            ));
            x += length;
        }
    }
    tags.join("\n") + "\n</svg>\n"
}

fn fill(tone: Tone) -> &'static str {
    match tone {
        Tone::Line => "#6b6b6b",
        Tone::Plain => "#1b1b1b",
        Tone::Caution => "#7a5c00",
        Tone::Bad => "#af0000",
        Tone::Unknown => "#870087",
        Tone::Person => "#005faf",
    }
}

fn escaped(safe: &str) -> String {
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
