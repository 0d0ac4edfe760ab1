//! A proposed mapping: relations, their columns and their states, each with a confidence.

use super::catalogue::Table;
use super::evidence::{Certainty, Role, choose};
use super::link::{Side, is_provider_key};
use mapping::Source;

/// The states of a payment whose outcome is not stored yet.
pub(super) const UNFINISHED: &[&str] = &["created", "open", "unknown"];

/// The lease that is written unless a person names one. One that is too long only delays a resume.
pub const ASSUMED_LEASE: &str = "15m";

/// The entry of the payments whose SQL stands for the column of `record.key`, where the two keys are not equal.
pub const KEY_EXPRESSION: &str = "record.key";

/// The roles whose values are status words or settings, and not the names of columns.
const NOT_COLUMNS: &[&str] = &[
    "created",
    "open",
    "unknown",
    "succeeded",
    "refunded",
    "failed",
    "in_progress",
    "done",
    "not_named",
    "amount_unit",
    "order_paid",
    "time_zone",
    "lease",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub role: &'static str,
    pub source: Source,
    pub certainty: Certainty,
}

impl Entry {
    /// One part of a `record` link or of `points`.
    pub fn part(&self, name: &str) -> Option<&[String]> {
        let Source::Parts(parts) = &self.source else {
            return None;
        };
        parts.get(name).map(Vec::as_slice)
    }
}

/// A relation of the reference schema, and where it was found.
#[derive(Debug, Clone, PartialEq)]
pub struct Relation {
    /// Schema and name as SQL has to write them.
    pub from: String,
    /// The planner's estimate.
    pub rows: f64,
    pub certainty: Certainty,
    pub entries: Vec<Entry>,
    /// Words of the status that could mean anything: no state has them.
    pub unnamed: Vec<String>,
}

/// What a database seems to hold.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Proposal {
    pub payments: Option<Relation>,
    /// The idempotency keys; their table may be that of the payments.
    pub records: Option<Relation>,
    pub outbox: Option<Relation>,
    /// Only in the mapping that is written; see `Discovery::mapping`.
    pub orders: Option<Relation>,
    /// Adyen's notifications. They too are only in the mapping that is written.
    pub events: Option<Relation>,
}

impl Proposal {
    /// Whether the payment row carries its own key.
    pub fn key_is_on_payment(&self) -> bool {
        self.records
            .as_ref()
            .zip(self.payments.as_ref())
            .is_some_and(|(records, payments)| records.from == payments.from)
    }

    /// The idempotency keys, if they have a table of their own.
    pub fn separate_records(&self) -> Option<&Relation> {
        self.records.as_ref().filter(|_| !self.key_is_on_payment())
    }

    pub(super) fn has_unfinished_payments(&self) -> bool {
        self.payments
            .as_ref()
            .is_some_and(|payments| UNFINISHED.iter().any(|state| payments.get(state).is_some()))
    }

    /// Whether the service seems to write its payment row only when it finishes.
    pub fn inserts_payment(&self) -> bool {
        self.has_both_tables() && !self.has_unfinished_payments()
    }

    pub fn lacks_link(&self) -> bool {
        let link = self.payments.as_ref().and_then(|found| found.get("record"));
        self.has_both_tables() && link.is_none()
    }

    fn has_both_tables(&self) -> bool {
        self.payments.is_some() && self.separate_records().is_some()
    }

    /// Whether the records say when a lease began, but nothing says how long it lasts.
    pub fn needs_lease_duration(&self) -> bool {
        self.separate_records().is_some_and(|records| {
            let has = |role| records.get(role).is_some();
            has("locked_at") && !has("lease_until") && !has("lease")
        })
    }

    /// Sets a long lease where none is known, and returns it.
    pub fn assume_lease(&mut self) -> Option<&'static str> {
        let is_needed = self.needs_lease_duration();
        let records = self.records.as_mut().filter(|_| is_needed)?;
        records.set(
            "lease",
            Source::One(ASSUMED_LEASE.to_owned()),
            Certainty::Sure,
        );
        Some(ASSUMED_LEASE)
    }

    /// Whether `[finish]` can write the payments. Nothing can be written to a SELECT.
    pub fn is_writable(&self) -> bool {
        !self.payments.as_ref().is_some_and(Relation::is_select)
    }

    pub fn has_provider_key(&self) -> bool {
        let mut relations = self.payments.iter().chain(&self.records);
        relations.any(|relation| relation.get("provider_key").is_some())
    }

    /// Removes the link, and the role of the records that was guessed for its sake.
    pub fn remove_link(&mut self) {
        let link = self.payments.as_mut().and_then(|payments| {
            payments.remove(KEY_EXPRESSION);
            payments.remove("record")
        });
        if let Some((link, records)) = link.zip(self.records.as_mut()) {
            for role in ["id", "payment_id"] {
                if link.part(role).is_some() {
                    records.remove(role);
                }
            }
        }
    }

    /// The records and the payments, if they are two tables.
    pub(super) fn sides<'a>(&'a mut self, tables: &'a [Table]) -> Option<(Side<'a>, Side<'a>)> {
        if self.key_is_on_payment() {
            return None;
        }
        let side = |relation: &'a mut Relation| {
            let table = tables.iter().find(|table| table.written == relation.from)?;
            Some(Side { table, relation })
        };
        side(self.records.as_mut()?).zip(side(self.payments.as_mut()?))
    }
}

impl Relation {
    pub fn new(table: &Table, certainty: Certainty) -> Self {
        Self {
            from: table.written.clone(),
            rows: table.rows,
            certainty,
            entries: Vec::new(),
            unnamed: Vec::new(),
        }
    }

    pub fn get(&self, role: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.role == role)
    }

    /// The column that stands for a role.
    pub fn column(&self, role: &str) -> Option<&str> {
        let Source::One(column) = &self.get(role)?.source else {
            return None;
        };
        Some(column)
    }

    /// The columns or status words of a role; none if it is not proposed.
    pub fn words(&self, role: &str) -> &[String] {
        self.get(role).map_or(&[], |entry| entry.source.words())
    }

    /// The column of a role as SQL has to write it.
    pub(super) fn expression(&self, table: &Table, role: &str) -> Option<String> {
        Some(table.column(self.column(role)?)?.written.clone())
    }

    /// The column or expression of a role. In an expression the table has the alias `t`.
    pub(super) fn sql(&self, table: &Table, role: &str) -> Option<String> {
        if let Source::Sql(sql) = &self.get(role)?.source {
            return Some(sql.clone());
        }
        self.expression(table, role)
    }

    /// Whether `from` is a SELECT, which nothing can write to.
    pub fn is_select(&self) -> bool {
        self.from.starts_with("SELECT ")
    }

    /// Marks a proposed role as sure.
    pub fn confirm(&mut self, role: &str) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.role == role) {
            entry.certainty = Certainty::Sure;
        }
    }

    pub(super) fn role_of(&self, column: &str) -> Option<&'static str> {
        self.entries
            .iter()
            .filter(|entry| !NOT_COLUMNS.contains(&entry.role))
            .find(|entry| entry.source.words().iter().any(|name| name == column))
            .map(|entry| entry.role)
    }

    /// The condition under which a row is in one of these states.
    pub fn condition(&self, table: &Table, states: &[&str]) -> Option<String> {
        let mut words = Vec::new();
        let mut conditions = Vec::new();
        for entry in states.iter().filter_map(|state| self.get(state)) {
            words.extend_from_slice(entry.source.words());
            if let Source::Where(condition) = &entry.source {
                conditions.push(condition.clone());
            }
        }
        if let Some(status) = self
            .column("status")
            .and_then(|status| table.column(status))
            .filter(|_| !words.is_empty())
        {
            conditions.push(status.is_one_of(&words));
        }
        (!conditions.is_empty()).then(|| conditions.join(" OR "))
    }

    /// Proposes a role, in place of an earlier proposal for it.
    pub fn set(&mut self, role: &'static str, source: Source, certainty: Certainty) {
        self.remove(role);
        self.entries.push(Entry {
            role,
            source,
            certainty,
        });
    }

    /// Proposes the status words of a state. Without any, the state is removed.
    pub fn set_words(&mut self, state: &'static str, words: Vec<String>, certainty: Certainty) {
        if words.is_empty() {
            self.remove(state);
        } else {
            self.set(state, Source::Many(words), certainty);
        }
    }

    pub fn remove(&mut self, role: &str) -> Option<Entry> {
        let position = self.entries.iter().position(|entry| entry.role == role)?;
        Some(self.entries.remove(position))
    }

    /// Takes a column's role away, so that it can be given another.
    pub(super) fn remove_column(&mut self, column: &str) {
        if let Some(role) = self.role_of(column) {
            self.remove(role);
        }
    }

    /// Looks for a column with the idempotency key that was sent to the provider.
    pub(super) fn put_provider_key(&mut self, table: &Table) {
        let column = table
            .columns
            .iter()
            .find(|column| is_provider_key(column) && self.role_of(&column.name).is_none());
        if let Some(column) = column {
            // `gateway_key` may just as well name the gateway.
            let certainty = if super::records::says_idempotency(column) {
                Certainty::Sure
            } else {
                Certainty::Unsure
            };
            self.set("provider_key", Source::One(column.name.clone()), certainty);
        }
    }

    /// Looks for the column of each role that has none yet; a column has one role.
    pub(super) fn fill(&mut self, table: &Table, roles: &[&Role]) {
        for role in roles {
            if self.get(role.name).is_some() {
                continue;
            }
            let mut taken: Vec<&str> = self
                .entries
                .iter()
                .filter_map(|entry| self.column(entry.role))
                .collect();
            // A `session_id` that is full of the provider's ids is no order.
            if ["order_id", "provider"].contains(&role.name) {
                taken.extend(table.ids.iter().map(|place| place.column.as_str()));
            }
            if let Some((column, certainty)) = choose(role, table, &taken) {
                self.set(role.name, Source::One(column.name.clone()), certainty);
            }
        }
    }
}
