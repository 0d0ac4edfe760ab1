//! The table of all payments of the ticket's customer.

use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole};
use safetext::glyphs::Charset;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width};
use triage::candidates::{MAX_SEARCH_CANDIDATES, PaymentSearchMatch, customer_payment_table_rows};
use triage::case::SupportCase;

const COLUMN_WIDTHS: [usize; 4] = [20, 15, 16, 18];

/// Returns the table of the customer's payments. It is empty if the customer has no payment outside this support case.
pub fn customer_payment_lines(
    payments: Option<&Result<Vec<PaymentSearchMatch>, String>>,
    case: &SupportCase,
    charset: Charset,
) -> Vec<Line> {
    let payments = match payments {
        Some(Ok(payments)) if count_other_customer_payments(payments, case) > 0 => payments,
        Some(Err(why)) => return vec![data_unavailable_line("the customer's other payments", why)],
        Some(Ok(_)) | None => return Vec::new(),
    };
    let row = |cells: [&str; 4], role: StyleRole| {
        let cells = cells.into_iter().zip(COLUMN_WIDTHS);
        cells.fold(Line::plain(" "), |line, (text, width)| {
            line.append_plain("  ").append_styled(
                role,
                fit_to_width(
                    text,
                    width,
                    Align::Left,
                    EndKeptOnTruncation::Start,
                    charset,
                ),
            )
        })
    };
    let title = if payments.len() < MAX_SEARCH_CANDIDATES {
        " ALL PAYMENTS OF THIS CUSTOMER"
    } else {
        " THE NEWEST PAYMENTS OF THIS CUSTOMER"
    };
    let mut lines = vec![
        Line::empty(),
        Line::new(StyleRole::Heading, title),
        row(
            ["ORDER", "AMOUNT", "WHEN", "OUR STATUS"],
            StyleRole::Heading,
        ),
    ];
    let rows = customer_payment_table_rows(payments, case.zone.as_ref());
    lines.extend(
        rows.iter()
            .map(|cells| row(cells.each_ref().map(String::as_str), StyleRole::Normal)),
    );
    lines
}

/// Counts the customer's payments that are not part of the support case.
pub fn count_other_customer_payments(payments: &[PaymentSearchMatch], case: &SupportCase) -> usize {
    let own = case.idempotency_keys();
    payments.iter().filter(|one| !own.contains(&one.id)).count()
}
