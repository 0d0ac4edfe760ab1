//! Writes a document as the console's lines.

use ratatui::layout::Rect;

use super::widgets::rows::{draw_list_rows, styled_span};
use super::widgets::table::Column;
use super::{Canvas, Line, StyleRole};
use ::document::{Document, Emphasis, INDENT, Row, Span, Table, Text, Tone};
use safetext::glyphs::Charset;

/// Returns the lines of what `add` puts into a document.
pub(crate) fn document_lines(add: impl FnOnce(&mut Document)) -> Vec<Line> {
    let mut page = Document::default();
    add(&mut page);
    let rows = page.to_console_rows().into_iter();
    rows.map(|row| Line::from(row.lead + row.text)).collect()
}

/// Wraps the rows of a page that reaches to its frame.
pub(crate) fn page_lines(rows: Vec<Row>, width: usize, charset: Charset) -> Vec<Line> {
    let wrap = |Row { lead, text }| {
        let is_heading = (text.0.first()).is_some_and(|span| span.emphasis == Emphasis::Heading);
        let lead = Line::from(if is_heading { lead + " " } else { lead });
        let indent = match lead.width(charset) {
            columns @ 1.. if columns <= width * 2 / 3 => columns,
            _ => INDENT.len(),
        };
        lead.append_line(text.into()).wrap(width, indent, charset)
    };
    rows.into_iter().flat_map(wrap).collect()
}

/// Draws a table with a cursor. A narrow window shortens the long cells, and then leaves out columns from the right.
pub(crate) fn draw_purchases(
    canvas: &mut Canvas<'_>,
    area: Rect,
    table: &Table,
    cursor: Option<usize>,
) {
    const LEAST_WIDTH: u16 = 20;
    let mut columns = Vec::new();
    for (position, head) in (0_u8..).zip(&table.heads) {
        let cells = table
            .rows
            .iter()
            .filter_map(|row| row.get(usize::from(position)));
        let widest = cells.map(Text::width).fold(head.len(), usize::max);
        let widest = u16::try_from(widest).unwrap_or(u16::MAX);
        columns
            .push(Column::for_text(head, widest.min(LEAST_WIDTH), position).with_max_width(widest));
    }
    draw_list_rows(canvas, area, &columns, (&table.rows, cursor), |row| {
        let spans = row.iter().map(|cell| match cell.0.first() {
            Some(span) => styled_span(role(span), &span.text),
            None => styled_span(StyleRole::Normal, ""),
        });
        Some(
            [styled_span(StyleRole::Normal, "")]
                .into_iter()
                .chain(spans)
                .collect(),
        )
    });
}

impl From<Text> for Line {
    fn from(text: Text) -> Self {
        let spans = text.0.into_iter();
        spans.fold(Self::empty(), |line, span| {
            let text = match span.emphasis {
                Emphasis::Heading => span.text.to_uppercase(),
                Emphasis::Badge => format!(" {} ", span.text),
                Emphasis::None | Emphasis::Strong | Emphasis::Command | Emphasis::Key => {
                    span.text.clone()
                }
            };
            line.append_styled(role(&span), text)
        })
    }
}

fn role(span: &Span) -> StyleRole {
    match (span.emphasis, span.tone) {
        (Emphasis::Badge, tone) => tone_role(tone).badge_variant(),
        (Emphasis::Key, _) => StyleRole::Key,
        (Emphasis::Strong, Tone::Plain | Tone::Good)
        | (Emphasis::Heading, Tone::Plain | Tone::Faint) => StyleRole::Heading,
        (Emphasis::None | Emphasis::Strong | Emphasis::Heading | Emphasis::Command, tone) => {
            tone_role(tone)
        }
    }
}

pub(crate) fn tone_role(tone: Tone) -> StyleRole {
    match tone {
        Tone::Good => StyleRole::Good,
        Tone::Plain => StyleRole::Normal,
        Tone::Faint => StyleRole::Dim,
        Tone::Info => StyleRole::Info,
        Tone::Caution => StyleRole::Caution,
        Tone::Critical => StyleRole::Critical,
        Tone::Unknown => StyleRole::Unknown,
    }
}
