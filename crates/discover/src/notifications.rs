//! Finds a table of Adyen's notifications. Adyen has no look-up, so they are the only evidence
//! about its charges.

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{Sure, Unsure};
use super::proposal::Relation;
use mapping::Source;

/// The number of notifications in which a `CAPTURE` is looked for. An account that captures at once
/// gets none.
const SEARCHED: usize = 5_000;

/// The columns of a table that keeps the fields of a notification under Adyen's own names.
struct Notifications<'t> {
    table: &'t Table,
    id: &'t Column,
    psp_reference: &'t Column,
    event_code: &'t Column,
    success: &'t Column,
    verified: &'t Column,
    received_at: &'t Column,
}

/// Returns the first column with one of these names, ignoring case and underscores.
fn named<'t>(table: &'t Table, names: &[&str]) -> Option<&'t Column> {
    let letters = |column: &Column| column.name.to_lowercase().replace('_', "");
    let mut names = names.iter();
    names.find_map(|name| table.columns.iter().find(|column| letters(column) == *name))
}

impl<'t> Notifications<'t> {
    /// A notification whose signature was not checked proves nothing, so that column is needed too.
    fn of(table: &'t Table) -> Option<Self> {
        let is_flag = |column: &&Column| column.kind() == Kind::Bool;
        let is_signature_check = |column: &&Column| {
            let name = column.name.to_lowercase();
            ["hmac", "signature", "verified"]
                .iter()
                .any(|word| name.contains(word))
        };
        Some(Self {
            table,
            id: table.primary_column()?,
            psp_reference: named(table, &["pspreference"])?,
            event_code: named(table, &["eventcode"])?,
            success: named(table, &["success"]).filter(is_flag)?,
            verified: table
                .columns
                .iter()
                .filter(is_flag)
                .find(is_signature_check)?,
            received_at: named(table, &["receivedat", "createdat", "eventdate"])?,
        })
    }

    fn relation(&self) -> Relation {
        let table = self.table;
        let (psp, code) = (&self.psp_reference.written, self.event_code.text_sql());
        let kind = format!(
            "CASE WHEN NOT {} THEN {code} || '_FAILED'\n  WHEN {code} = 'AUTHORISATION' AND NOT EXISTS (\n    \
             SELECT 1 FROM (SELECT n.{code} AS code FROM {} n LIMIT {SEARCHED}) n WHERE n.code = 'CAPTURE') THEN 'CAPTURE'\n  \
             ELSE {code} END",
            self.success.written, table.written
        );
        let charge = match named(table, &["originalreference"]) {
            Some(original) => {
                Source::Sql(format!("coalesce(nullif({}, ''), {psp})", original.written))
            }
            None => Source::One(self.psp_reference.name.clone()),
        };
        let one = |column: &Column| Source::One(column.name.clone());
        let applied_at = named(table, &["processedat", "appliedat", "handledat"]);
        let mut events = Relation::new(table, Sure);
        events.set("id", one(self.id), Sure);
        events.set(
            "event_id",
            Source::Sql(format!("{psp} || ':' || {code}")),
            Sure,
        );
        events.set("type", Source::Sql(kind), Unsure);
        events.set("provider_ref", charge, Sure);
        events.set(
            "verified",
            Source::Where(self.verified.written.clone()),
            Sure,
        );
        events.set("received_at", one(self.received_at), Sure);
        events.set(
            "applied_at",
            one(applied_at.unwrap_or(self.received_at)),
            Sure,
        );
        let optional = [
            ("captured_minor", named(table, &["amountvalue", "amount"])),
            ("currency", named(table, &["amountcurrency", "currency"])),
        ];
        for (role, column) in optional {
            if let Some(column) = column {
                events.set(role, one(column), Sure);
            }
        }
        events
    }

    /// A row may store no PSP reference, or that of a refused attempt. Its only successful
    /// authorisation counts instead.
    fn put_provider_ref(&self, payments: &mut Relation, table: &Table) -> Option<()> {
        let merchant_reference = &named(self.table, &["merchantreference"])?.written;
        let id = payments.expression(table, "id")?;
        let stored = payments.expression(table, "provider_ref")?;
        let psp = &self.psp_reference.written;
        let sql = format!(
            "coalesce((\n  SELECT min(n.{psp}) FROM {} n\n  WHERE n.{merchant_reference} = t.{id}::text AND n.{} = 'AUTHORISATION' \
             AND n.{} AND n.{}\n  HAVING count(DISTINCT n.{psp}) = 1), t.{stored})",
            self.table.written,
            self.event_code.written,
            self.success.written,
            self.verified.written
        );
        payments.set("provider_ref", Source::Sql(sql), Unsure);
        Some(())
    }
}

/// Returns the mapping of the notifications, and lets the payments take their ids from them.
pub(super) fn put(tables: &[Table], payments: &mut Relation, table: &Table) -> Option<Relation> {
    let mut others = tables.iter().filter(|other| other.written != table.written);
    let notifications = others.find_map(Notifications::of)?;
    if !payments.is_select() {
        notifications.put_provider_ref(payments, table);
    }
    Some(notifications.relation())
}
