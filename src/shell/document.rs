//! Logs a refund sheet or a report that has been written, so that every console shows it.

use engine::service_store::ServiceStore;
use monitor::document::Document;
use payments::ids::Operator;
use triage::refunds::RefundSheet;

pub(crate) fn of_sheet(sheet: &RefundSheet) -> Document {
    Document::RefundSheet {
        charges: sheet.rows().len(),
        payments: sheet.rows().filter_map(|row| row.record.clone()).collect(),
    }
}

/// Logs a document. A failure is a sentence for its author, whose file is written all the same.
pub async fn log(
    store: &ServiceStore,
    operator: &Operator,
    document: &Document,
) -> Result<(), String> {
    Box::pin(store.log_document(operator, document))
        .await
        .map_err(|why| {
            format!(
                "Other consoles will not show it, because it was not logged: {}.",
                why.to_string().trim_end_matches('.')
            )
        })
}
