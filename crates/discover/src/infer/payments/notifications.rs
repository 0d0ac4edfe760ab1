//! Finds a table of Adyen's notifications. Adyen has no lookup, so they are the only evidence
//! about its charges.

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use mapping::ColumnRoleSource;

/// The number of Adyen notifications that are searched for a `CAPTURE` event. An account that captures at once gets
/// none.
const CAPTURE_SEARCH_ROW_LIMIT: usize = 5_000;

/// A table that stores Adyen's webhook notifications, with the columns that are named after Adyen's own fields.
struct AdyenNotificationTable<'t> {
    table: &'t Table,
    id: &'t CatalogueColumn,
    psp_reference: &'t CatalogueColumn,
    event_code: &'t CatalogueColumn,
    success: &'t CatalogueColumn,
    verified: &'t CatalogueColumn,
    received_at: &'t CatalogueColumn,
}

/// Returns the first column with one of these names, ignoring case and underscores.
fn find_column_by_names<'t>(table: &'t Table, names: &[&str]) -> Option<&'t CatalogueColumn> {
    let letters = |column: &CatalogueColumn| column.name.to_lowercase().replace('_', "");
    let mut names = names.iter();
    names.find_map(|name| table.columns.iter().find(|column| letters(column) == *name))
}

impl<'t> AdyenNotificationTable<'t> {
    /// Recognises a table of Adyen's notifications. It needs a column for the signature check too, because an
    /// unverified notification proves nothing.
    fn recognise_table(table: &'t Table) -> Option<Self> {
        let is_flag = |column: &&CatalogueColumn| column.kind() == ColumnTypeKind::Bool;
        let is_signature_check = |column: &&CatalogueColumn| {
            let name = column.name.to_lowercase();
            ["hmac", "signature", "verified"]
                .iter()
                .any(|word| name.contains(word))
        };
        Some(Self {
            table,
            id: table.primary_key_column()?,
            psp_reference: find_column_by_names(table, &["pspreference"])?,
            event_code: find_column_by_names(table, &["eventcode"])?,
            success: find_column_by_names(table, &["success"]).filter(is_flag)?,
            verified: table
                .columns
                .iter()
                .filter(is_flag)
                .find(is_signature_check)?,
            received_at: find_column_by_names(table, &["receivedat", "createdat", "eventdate"])?,
        })
    }

    fn provider_events_mapping(&self) -> ProposedTableMapping {
        let table = self.table;
        let (psp, code) = (&self.psp_reference.written, self.event_code.text_sql());
        let kind = format!(
            "CASE WHEN NOT {} THEN {code} || '_REFUSED'\n  WHEN {code} = 'AUTHORISATION' AND NOT EXISTS (\n    \
             SELECT 1 FROM (SELECT n.{code} AS code FROM {} n LIMIT {CAPTURE_SEARCH_ROW_LIMIT}) n WHERE n.code = 'CAPTURE') THEN 'CAPTURE'\n  \
             ELSE {code} END",
            self.success.written, table.written
        );
        let charge = match find_column_by_names(table, &["originalreference"]) {
            Some(original) => {
                ColumnRoleSource::Sql(format!("coalesce(nullif({}, ''), {psp})", original.written))
            }
            None => ColumnRoleSource::One(self.psp_reference.name.clone()),
        };
        let one = |column: &CatalogueColumn| ColumnRoleSource::One(column.name.clone());
        let applied_at = find_column_by_names(table, &["processedat", "appliedat", "handledat"]);
        let mut events = ProposedTableMapping::new(table, Proven);
        events.set_field_mapping("id", one(self.id), Proven);
        events.set_field_mapping(
            "event_id",
            ColumnRoleSource::Sql(format!("{psp} || ':' || {code}")),
            Proven,
        );
        events.set_field_mapping("type", ColumnRoleSource::Sql(kind), Guess);
        events.set_field_mapping("provider_ref", charge, Proven);
        events.set_field_mapping(
            "verified",
            ColumnRoleSource::Where(self.verified.written.clone()),
            Proven,
        );
        events.set_field_mapping("received_at", one(self.received_at), Proven);
        events.set_field_mapping(
            "applied_at",
            one(applied_at.unwrap_or(self.received_at)),
            Proven,
        );
        let optional = [
            (
                "captured_minor",
                find_column_by_names(table, &["amountvalue", "amount"]),
            ),
            (
                "currency",
                find_column_by_names(table, &["amountcurrency", "currency"]),
            ),
        ];
        for (role, column) in optional {
            if let Some(column) = column {
                events.set_field_mapping(role, one(column), Proven);
            }
        }
        events
    }

    /// Maps `provider_ref` to the PSP reference of the payment's only successful authorisation in Adyen's
    /// notifications. The payment row itself may store no PSP reference, or that of a refused attempt.
    fn map_provider_ref_to_authorisation(
        &self,
        payments: &mut ProposedTableMapping,
        table: &Table,
    ) -> Option<()> {
        let merchant_reference = &find_column_by_names(self.table, &["merchantreference"])?.written;
        let id = payments.quoted_column(table, "id")?;
        let stored = payments.quoted_column(table, "provider_ref")?;
        let psp = &self.psp_reference.written;
        let sql = format!(
            "coalesce((\n  SELECT min(n.{psp}) FROM {} n\n  WHERE n.{merchant_reference} = t.{id}::text AND n.{} = 'AUTHORISATION' \
             AND n.{} AND n.{}\n  HAVING count(DISTINCT n.{psp}) = 1), t.{stored})",
            self.table.written,
            self.event_code.written,
            self.success.written,
            self.verified.written
        );
        payments.set_field_mapping("provider_ref", ColumnRoleSource::Sql(sql), Guess);
        Some(())
    }
}

/// Returns the table mapping of Adyen's notifications, and makes the payments take their provider ids from them.
pub(crate) fn map_adyen_notifications(
    tables: &[Table],
    payments: &mut ProposedTableMapping,
    table: &Table,
) -> Option<ProposedTableMapping> {
    let mut others = tables.iter().filter(|other| other.written != table.written);
    let notifications = others.find_map(AdyenNotificationTable::recognise_table)?;
    if !payments.is_select() {
        notifications.map_provider_ref_to_authorisation(payments, table);
    }
    Some(notifications.provider_events_mapping())
}
