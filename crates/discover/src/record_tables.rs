//! Rules out the tables that have a column for an idempotency key, but are about something else, such as payouts.

use std::collections::BTreeSet;

use super::catalogue::Table;
use super::evidence::best_scoring_column;
use super::lexicon::WordMeaning as S;
use super::names::name_meanings;
use super::proposal::ProposedTableMapping;
use super::row::{self, Row};
use super::{DatabaseInspector, field, identity, records, roles};

/// The roles that only a table of requests has.
const REQUEST_ROLES: &[&str] = &[
    "response_code",
    "response_body",
    "fingerprint",
    "recovery_point",
    "lease_until",
    "locked_at",
];

impl DatabaseInspector<'_> {
    /// Marks the best candidates for the records, until one is left that the rows do not contradict.
    pub(super) async fn rule_out_record_tables(
        &self,
        tables: &mut [Table],
        payments: &ProposedTableMapping,
    ) {
        while let Some(records) = records::find_idempotency_records(tables, Some(payments))
            && records.from != payments.from
            && self.holds_something_else(tables, payments, &records).await == Some(true)
        {
            for table in tables
                .iter_mut()
                .filter(|table| table.written == records.from)
            {
                table.holds_no_records = true;
            }
        }
    }

    /// Returns `None` if there are no payments to compare with.
    async fn holds_something_else(
        &self,
        tables: &[Table],
        payments: &ProposedTableMapping,
        records: &ProposedTableMapping,
    ) -> Option<bool> {
        let table = tables.iter().find(|table| table.written == records.from)?;
        let payment_table = tables.iter().find(|table| table.written == payments.from)?;
        // A store of keys is empty once they have expired.
        let description = format!(
            "{} {}",
            table.name,
            table.comment.as_deref().unwrap_or_default()
        );
        if name_meanings(&description).contains(&Some(S::Idempotency)) {
            return Some(false);
        }
        let paid = self.recent_rows(payment_table).await;
        paid.first()?;
        let rows = self.recent_rows(table).await;
        if rows.is_empty() || identity::is_order_table(table) {
            return Some(true);
        }

        let keys = texts(&rows, records.column("key")?);
        let shares_keys = payment_table
            .columns
            .iter()
            .any(|column| !texts(&paid, &column.name).is_disjoint(&keys));
        if !REQUEST_ROLES
            .iter()
            .any(|role| records.field_mapping_for_role(role).is_some())
        {
            let order = payments
                .column("order_id")
                .and_then(|column| field::parent_table_of_column(payment_table, column, tables));
            return Some(
                !shares_keys || order.is_some_and(|order| order.table.written == table.written),
            );
        }
        let charges = texts(&paid, payments.column("provider_ref").unwrap_or_default());
        let names_charges = rows.iter().flat_map(Row::values).any(|value| {
            let document = row::parse_embedded_json(value);
            charges
                .iter()
                .any(|charge| row::json_contains_text(&document, charge))
        });
        let is_parent = payment_table
            .links
            .iter()
            .any(|link| link.written == table.written);
        let moves_money = best_scoring_column(&roles::AMOUNT_COLUMN_RULES, table, &[]).is_some();
        Some(moves_money && !shares_keys && !names_charges && !is_parent)
    }
}

fn texts(rows: &[Row], column: &str) -> BTreeSet<String> {
    rows.iter()
        .filter_map(|values| row::column_text(values, column))
        .filter(|text| !text.is_empty())
        .collect()
}
