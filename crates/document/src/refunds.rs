//! The refund list: for each double charge, the charge to refund and the one to keep.

use crate::{Document, Text, Tone};
use payments::ids::RecordId;
use triage::page::charges::Advice;
use triage::refunds::{RefundExclusionReason, RefundSheet, RefundSheetRow};

/// The most orders that are named among those that need nothing.
const MAX_SETTLED_ORDERS_NAMED: usize = 10;

pub fn summary(found: &RefundSheet) -> String {
    let (count, warnings) = (
        found.rows().len(),
        found.excluded_orders(RefundExclusionReason::InDoubt).len(),
    );
    let sum = if count == 0 {
        String::new()
    } else {
        format!(", {}", found.total_to_refund())
    };
    let plural = if count == 1 { "" } else { "s" };
    let counts =
        format!("{count} charge{plural} to refund{sum}; {warnings} uncertain and left out.");
    match found.sharing_warning() {
        Some(warning) => format!("{counts} {warning}"),
        None => counts,
    }
}

/// Adds the charges of the sheet. `lead` begins the line of each purchase, and `name` names one that has no order.
pub fn add_charges(
    page: &mut Document,
    sheet: &RefundSheet,
    lead: impl Fn(usize) -> Text,
    name: impl Fn(&RecordId) -> String,
) {
    let name_of = |row: &RefundSheetRow| match row.order_code.as_ref().or(row.order.as_ref()) {
        Some(number) => format!("order {number}"),
        None => row.record.as_ref().map_or_default(&name),
    };
    let mut rows = Vec::new();
    for (place, row) in sheet.rows().enumerate() {
        rows.push(vec![
            lead(place) + name_of(row),
            Text::toned(Tone::Critical, Advice::Refund.label()),
            Text::strong(Tone::Plain, row.back.charge.as_str()),
            row.back.money.to_string().into(),
        ]);
        if let Some(keep) = &row.keep {
            let [advice, charge] =
                [Advice::Keep.label().to_owned(), keep.to_string()].map(Text::faint);
            rows.push(vec![Text::default(), advice, charge, Text::default()]);
        }
    }
    if !rows.is_empty() {
        page.add_table(&["Purchase", "Advice", "Charge", "Amount"], rows);
    }
}

/// Names the orders that are on no line of the sheet, by their reason.
pub fn left_out(found: &RefundSheet) -> Vec<String> {
    let mut lines = Vec::new();
    for (why, words, most) in [
        (
            RefundExclusionReason::NotTwice,
            "charged once or already refunded",
            MAX_SETTLED_ORDERS_NAMED,
        ),
        (
            RefundExclusionReason::InDoubt,
            "in doubt (check each with unstuck triage ORDER --lookup)",
            usize::MAX,
        ),
    ] {
        let left = found.excluded_orders(why);
        if !left.is_empty() {
            let dots = if left.len() > most { ", …" } else { "" };
            lines.push(format!(
                "Left out because {words}: {} ({}{dots})",
                left.len(),
                left.get(..most).unwrap_or(left).join(", ")
            ));
        }
    }
    lines
}
