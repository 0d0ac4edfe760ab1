//! The table of all payments of the ticket's customer.

use crate::ui::widgets::rows::not_known;
use crate::ui::{Line, Role};
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, Keep, fit};
use triage::candidates::{Candidate, MOST_CANDIDATES, customer_rows};
use triage::case::Case;

const WIDTHS: [usize; 4] = [20, 15, 16, 18];

/// Returns nothing if the customer has no payment outside this case.
pub fn lines(
    payments: Option<&Result<Vec<Candidate>, String>>,
    case: &Case,
    charset: Charset,
) -> Vec<Line> {
    let payments = match payments {
        Some(Ok(payments)) if count_others(payments, case) > 0 => payments,
        Some(Err(why)) => return vec![not_known("the customer's other payments", why)],
        Some(Ok(_)) | None => return Vec::new(),
    };
    let row = |cells: [&str; 4], role: Role| {
        let cells = cells.into_iter().zip(WIDTHS);
        cells.fold(Line::plain(" "), |line, (text, width)| {
            line.then("  ")
                .and(role, fit(text, width, Align::Left, Keep::Start, charset))
        })
    };
    let title = if payments.len() < MOST_CANDIDATES {
        " ALL PAYMENTS OF THIS CUSTOMER"
    } else {
        " THE NEWEST PAYMENTS OF THIS CUSTOMER"
    };
    let mut lines = vec![
        Line::empty(),
        Line::new(Role::Heading, title),
        row(["ORDER", "AMOUNT", "WHEN", "OUR STATUS"], Role::Heading),
    ];
    let rows = customer_rows(payments, case.zone.as_ref());
    lines.extend(
        rows.iter()
            .map(|cells| row(cells.each_ref().map(String::as_str), Role::Normal)),
    );
    lines
}

/// Counts the customer's payments that the case does not cover.
pub fn count_others(payments: &[Candidate], case: &Case) -> usize {
    let own = case.keys();
    payments.iter().filter(|one| !own.contains(&one.id)).count()
}
