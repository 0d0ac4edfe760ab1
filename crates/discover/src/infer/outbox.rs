//! Guesses the table of events that are waiting to be sent.

use mapping::ColumnRoleSource;
use vocabulary as names;

use super::basis::Basis::Guess;
use super::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, Table};

pub(crate) fn find_outbox(tables: &[Table]) -> Option<ProposedTableMapping> {
    let table = tables
        .iter()
        .find(|table| names::OUTBOX.has_table(&table.name))?;
    let sent = table.column_named(names::SENT_MARK, CatalogueColumn::may_be_mark)?;
    let unsent = if sent.is_time() {
        format!("{} IS NULL", sent.written)
    } else {
        format!("NOT {}", sent.written)
    };
    let mut outbox = ProposedTableMapping::new(table, Guess);
    outbox.identify_rows(table);
    outbox.guess(
        table,
        &[("payment_id", names::PAYMENT_ID, CatalogueColumn::may_be_id)],
    );
    outbox.set_field_mapping("unsent", ColumnRoleSource::Where(unsent), Guess);
    (outbox.has("id") && outbox.has("created_at")).then_some(outbox)
}
