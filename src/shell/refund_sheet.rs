//! Writes the result of a search for refunds as files and as a summary.

use console::effect::ExportFile;
use console::sheet::{ExportSheet, cell_text_or_empty};
use engine::support::refunds::AffectedCustomerSearchResult;
use payments::time::Now;
use triage::others::MAX_AFFECTED_PURCHASES;
use triage::refunds::{RefundExclusionReason, RefundSheet, RefundSheetRow};

pub(crate) fn build_refund_export_table(found: &RefundSheet) -> ExportSheet {
    let row = |row: &RefundSheetRow| {
        let RefundSheetRow {
            provider,
            order,
            back,
            ..
        } = row.clone();
        let (amount, currency) = (back.money.format_amount(), back.money.currency.to_string());
        vec![
            provider.to_string(),
            back.charge.to_string(),
            amount,
            currency,
            row.idempotency_key(),
            cell_text_or_empty(order),
            back.why,
            cell_text_or_empty(row.minor_units),
            cell_text_or_empty(row.account.as_ref()),
            cell_text_or_empty(row.order_code.as_ref().or(row.order.as_ref())),
        ]
    };
    ExportSheet::new(
        "refunds",
        "provider,charge,amount,currency,idempotency_key,order,why,amount_minor,account,order_number",
        found.rows().map(row),
    )
    .with_exact_ids()
}

/// Returns the file with the charges to refund, and a second file with the uncertain orders if there are any.
pub(crate) fn refund_export_files(found: &RefundSheet, now: Now) -> Vec<ExportFile> {
    let warnings = ExportSheet::new(
        "in-doubt",
        "order",
        found
            .excluded_orders(RefundExclusionReason::InDoubt)
            .iter()
            .map(|order| vec![order.clone()]),
    )
    .with_exact_ids();
    let warnings = warnings
        .export_files(now)
        .into_iter()
        .take(warnings.rows.len().min(1));
    build_refund_export_table(found)
        .export_files(now)
        .into_iter()
        .take(1)
        .chain(warnings)
        .collect()
}

pub(crate) fn refund_summary_sentence(
    found: &RefundSheet,
    covered: &AffectedCustomerSearchResult,
) -> String {
    let more = match covered {
        AffectedCustomerSearchResult::Searched(others)
            if others.len() >= MAX_AFFECTED_PURCHASES =>
        {
            " The list of affected customers was cut off, so there may be more.".to_owned()
        }
        AffectedCustomerSearchResult::Searched(_) => String::new(),
        AffectedCustomerSearchResult::NotSearched(why) => format!(
            " Whether more orders have the same cause is NOT KNOWN: {}.",
            why.trim_end_matches('.')
        ),
    };
    format!("{}{more}", document::refunds::summary(found))
}
