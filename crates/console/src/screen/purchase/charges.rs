//! Draws the charges of a purchase, with KEEP or REFUND beside each if it was charged twice.

use crate::ui::{Line, StyleRole, tone_role};
use safetext::glyphs::Charset;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width};
use triage::page::charges::{Advice, ChargeRow};

/// The maximum number of charges shown. A case may have hundreds.
const MAX_CHARGE_ROWS: usize = 20;

const HEADINGS: [&str; 5] = ["CHARGE", "AMOUNT", "WHEN", "STATUS", "OUR STATUS"];

// The places of the columns in `HEADINGS`.
const CHARGE: usize = 0;
const AMOUNT: usize = 1;
const WHEN: usize = 2;
const STATUS: usize = 3;
const OUR_STATUS: usize = 4;

/// The columns to show, from the widest window to the narrowest. A status says more than a time.
const COLUMN_CHOICES: [&[usize]; 3] = [
    &[CHARGE, AMOUNT, WHEN, STATUS, OUR_STATUS],
    &[CHARGE, AMOUNT, WHEN, STATUS],
    &[CHARGE, AMOUNT, STATUS],
];
const NARROWEST_COLUMNS: &[usize] = &[CHARGE, AMOUNT];

/// Returns the table of the charges. A narrow window leaves out columns, and never shortens an id, because a refund
/// needs all of it.
pub fn charge_table_lines(
    charges: Option<&[ChargeRow]>,
    width: usize,
    charset: Charset,
) -> Vec<Line> {
    let Some(charges) = charges else {
        let why = "The provider was not asked or did not respond.";
        return vec![Line::new(StyleRole::Unknown, " ? NOT KNOWN  ").append_plain(why)];
    };
    if charges.is_empty() {
        return vec![Line::plain(
            "   The provider shows no charge for this purchase.",
        )];
    }
    let (shown, more) = charges.split_at(charges.len().min(MAX_CHARGE_ROWS));
    let mut widths = HEADINGS.map(str::len);
    for row in shown {
        for (width, cell) in widths.iter_mut().zip(cells(row)) {
            *width = cell.chars().count().clamp(*width, 70);
        }
    }
    let margin = if shown.iter().any(|row| row.advice.is_some()) {
        8
    } else {
        1
    };
    let columns = columns_that_fit(widths, width.saturating_sub(margin));
    let draw = |lead: Line, cells: [&str; 5], role: StyleRole| {
        let cells = cells.into_iter().zip(widths).enumerate();
        let cells = cells.filter(|(place, _)| columns.contains(place));
        cells.fold(lead, |line, (place, (text, width))| {
            let align = if place == 1 {
                Align::Right
            } else {
                Align::Left
            };
            let cell = fit_to_width(text, width, align, EndKeptOnTruncation::Start, charset);
            line.append_plain("  ").append_styled(role, cell)
        })
    };
    let mut lines = vec![draw(
        Line::plain(" ".repeat(margin)),
        HEADINGS,
        StyleRole::Dim,
    )];
    lines.extend(shown.iter().map(|row| {
        let role = match row.advice {
            Some(Advice::Refund) => StyleRole::Critical,
            Some(Advice::Keep) | None => StyleRole::Heading,
        };
        let advice = format!("{:>margin$}", row.advice.map_or("", Advice::label));
        draw(Line::new(role, advice), cells(row), tone_role(row.tone))
    }));
    if !more.is_empty() {
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   … {} more.", more.len()),
        ));
    }
    lines
}

fn columns_that_fit(widths: [usize; 5], room: usize) -> &'static [usize] {
    for columns in COLUMN_CHOICES {
        let chosen = columns.iter().filter_map(|place| widths.get(*place));
        if chosen.map(|width| width + 2).sum::<usize>() <= room {
            return columns;
        }
    }
    NARROWEST_COLUMNS
}

fn cells(row: &ChargeRow) -> [&str; 5] {
    [&row.id, &row.amount, &row.when, &row.status, &row.ours]
}
