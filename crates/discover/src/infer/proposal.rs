//! A proposed mapping: relations, their columns and their states, each with its basis.

use std::collections::BTreeSet;

use crate::STATUS_LISTS;
use crate::infer::basis::{Basis, Claim};
use crate::sample::catalogue::{Table, in_list_sql};
use crate::sample::row::Row;
use crate::sample::{Sample, Sampled};
use mapping::{ColumnRoleSource, Relation};

/// The states of a payment whose outcome is not stored yet.
pub(crate) const UNFINISHED_STATES: &[&str] = &["created", "open", "unknown"];

/// The lease duration that is written to the configuration unless the user gives one. A duration that is too long is
/// harmless, because it only delays a resume.
pub const ASSUMED_LEASE_DURATION: &str = "15m";

/// The name of the table mapping field that holds an SQL expression instead of a column for `record.key`. It is used
/// when a payment and its idempotency record store the key in different forms.
pub const IDEMPOTENCY_KEY_SQL_FIELD: &str = "record.key";

/// Beside [`STATUS_LISTS`], the fields of a table mapping whose values are statuses or settings, and not columns.
const NON_COLUMN_MAPPING_FIELDS: &[&str] = &[
    "in_progress",
    "done",
    "paid",
    "amount_unit",
    "order_paid",
    "time_zone",
    "lease",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProposedFieldMapping {
    pub role: &'static str,
    pub source: ColumnRoleSource,
    pub basis: Basis,
}

impl ProposedFieldMapping {
    /// Returns one named part of a composite mapping field, such as the idempotency `record` link or the recovery
    /// `points`.
    pub(crate) fn composite_field_part(&self, name: &str) -> Option<&[String]> {
        let ColumnRoleSource::Parts(parts) = &self.source else {
            return None;
        };
        parts.get(name).map(Vec::as_slice)
    }
}

/// The proposed mapping of one database table to a table of the reference schema, such as the payments or the outbox.
#[derive(Debug, Clone, PartialEq)]
pub struct ProposedTableMapping {
    /// The table's schema and name, quoted for SQL.
    pub from: String,
    /// PostgreSQL's planner estimate of the number of rows in this table.
    pub rows: f64,
    pub basis: Basis,
    pub entries: Vec<ProposedFieldMapping>,
    /// The status values whose meaning is unclear, and which are mapped to no state.
    pub unnamed: Vec<String>,
}

/// The proposed mapping of a database: which tables hold the payments, the idempotency keys and the outbox.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ProposedDatabaseMapping {
    pub payments: Option<ProposedTableMapping>,
    /// The proposed mapping of the idempotency records. They may be stored in the payments table itself.
    pub records: Option<ProposedTableMapping>,
    pub outbox: Option<ProposedTableMapping>,
    /// The proposed mapping of the orders table. It is `None` until the final mapping is assembled for the
    /// configuration file.
    pub orders: Option<ProposedTableMapping>,
    pub(crate) are_payments_selected: bool,
    pub open_tables: Vec<OpenTable>,
    /// The roles, such as `payments.open`, that follow from a person's correction, and that a file therefore gets anew.
    /// `orders.from` stands for the whole table.
    pub(crate) reopened: BTreeSet<String>,
}

/// A table that may hold a relation, and that is neither mapped nor declined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenTable {
    /// The schema and the name, quoted for SQL.
    pub name: String,
    pub relation: Relation,
    pub evidence: String,
}

impl OpenTable {
    pub(crate) fn new(table: &Table, relation: Relation, evidence: impl Into<String>) -> Self {
        Self {
            name: table.written.clone(),
            relation,
            evidence: evidence.into(),
        }
    }
}

impl ProposedDatabaseMapping {
    /// Whether the idempotency key is stored on the payment row itself.
    pub fn is_idempotency_key_on_payment_row(&self) -> bool {
        self.records
            .as_ref()
            .zip(self.payments.as_ref())
            .is_some_and(|(records, payments)| records.from == payments.from)
    }

    /// Returns the records that the file gets. A key on the payment's row that no constraint keeps unique may be anything.
    pub(crate) fn written_records(&self) -> Option<&ProposedTableMapping> {
        let records = self.records.as_ref();
        records.filter(|records| {
            !self.is_idempotency_key_on_payment_row() || records.basis != Basis::Guess
        })
    }

    /// Returns the proposed mapping of the idempotency records if they have a table of their own, and `None` if the key
    /// is stored on the payment row.
    pub fn idempotency_table_if_separate(&self) -> Option<&ProposedTableMapping> {
        self.records
            .as_ref()
            .filter(|_| !self.is_idempotency_key_on_payment_row())
    }

    /// Whether the service seems to insert its payment row only when it completes the request.
    pub(crate) fn inserts_payment_on_completion(&self) -> bool {
        let payments = self.payments.as_ref();
        self.has_separate_key_and_payment_tables()
            && !payments.is_some_and(ProposedTableMapping::has_unfinished_states)
    }

    pub fn lacks_idempotency_link(&self) -> bool {
        let link = self
            .payments
            .as_ref()
            .and_then(|found| found.field_mapping_for_role("record"));
        self.has_separate_key_and_payment_tables() && link.is_none()
    }

    fn has_separate_key_and_payment_tables(&self) -> bool {
        self.payments.is_some() && self.idempotency_table_if_separate().is_some()
    }

    /// Whether the idempotency records say when a lease began, but nothing says how long it lasts.
    pub fn needs_lease_duration(&self) -> bool {
        self.idempotency_table_if_separate().is_some_and(|records| {
            let has = |role| records.field_mapping_for_role(role).is_some();
            has("locked_at") && !has("lease_until") && !has("lease")
        })
    }

    /// Guesses a long lease for the idempotency records if none is known.
    pub(crate) fn set_assumed_lease_if_missing(&mut self) {
        if self.needs_lease_duration()
            && let Some(records) = &mut self.records
        {
            let lease = ColumnRoleSource::One(ASSUMED_LEASE_DURATION.to_owned());
            records.set_field_mapping("lease", lease, Basis::Guess);
        }
    }

    /// Whether a resume can write to the payments. It cannot if the file maps them as a SELECT.
    pub fn has_writable_payments(&self) -> bool {
        !self.are_payments_selected
    }

    pub fn maps_provider_idempotency_key(&self) -> bool {
        let mut relations = self.payments.iter().chain(&self.records);
        relations.any(|relation| relation.field_mapping_for_role("provider_key").is_some())
    }

    /// Removes the link between payments and idempotency records, and unmaps the records' column that was guessed only
    /// for that link.
    pub fn remove_idempotency_link(&mut self) {
        let link = self.payments.as_mut().and_then(|payments| {
            payments.remove_field_mapping(IDEMPOTENCY_KEY_SQL_FIELD);
            payments.remove_field_mapping("record")
        });
        if let Some((link, records)) = link.zip(self.records.as_mut()) {
            for role in ["id", "payment_id"] {
                if link.composite_field_part(role).is_some() {
                    records.remove_field_mapping(role);
                }
            }
        }
    }
}

impl ProposedTableMapping {
    pub fn new(table: &Table, basis: Basis) -> Self {
        Self {
            from: table.written.clone(),
            rows: table.rows,
            basis,
            entries: Vec::new(),
            unnamed: Vec::new(),
        }
    }

    pub fn field_mapping_for_role(&self, role: &str) -> Option<&ProposedFieldMapping> {
        self.entries.iter().find(|entry| entry.role == role)
    }

    pub(crate) fn has(&self, role: &str) -> bool {
        self.field_mapping_for_role(role).is_some()
    }

    pub(crate) fn basis_of(&self, role: &str) -> Option<Basis> {
        Some(self.field_mapping_for_role(role)?.basis)
    }

    pub(crate) fn has_unfinished_states(&self) -> bool {
        UNFINISHED_STATES.iter().any(|state| self.has(state))
    }

    /// Maps a claimed role unless a person has answered it, and takes its column away from a role that was only guessed.
    /// Returns the evidence if the claim is news.
    pub(crate) fn accept(&mut self, claim: Claim) -> Option<String> {
        let known = self.field_mapping_for_role(claim.role);
        if known.is_some_and(|known| known.basis == Basis::Answered) {
            return None;
        }
        if let Some(known) = known.filter(|known| known.source == claim.source) {
            let basis = known.basis.max(claim.basis);
            self.set_field_mapping(claim.role, claim.source, basis);
            return None;
        }
        if let ColumnRoleSource::One(column) = &claim.source
            && let Some(role) = self.field_mapped_to_column(column)
            && role != "id"
            && self.is_guess(role)
        {
            self.remove_field_mapping(role);
        }
        self.set_field_mapping(claim.role, claim.source, claim.basis);
        claim.evidence
    }

    /// Returns the column that is mapped to a field such as `amount`.
    pub fn column(&self, role: &str) -> Option<&str> {
        let ColumnRoleSource::One(column) = &self.field_mapping_for_role(role)?.source else {
            return None;
        };
        Some(column)
    }

    /// Returns the columns or status values that are mapped to a field, or none if the field is not mapped.
    pub fn mapped_values(&self, role: &str) -> &[String] {
        self.field_mapping_for_role(role)
            .map_or(&[], |entry| entry.source.column_names_or_status_values())
    }

    /// Returns the SQL-quoted name of the column that the table mapping's field `role` is mapped to.
    pub(crate) fn quoted_column(&self, table: &Table, role: &str) -> Option<String> {
        Some(table.column(self.column(role)?)?.written.clone())
    }

    /// Returns the column or SQL expression that is mapped to the column role `role`. In an expression the table has
    /// the alias `t`.
    pub(crate) fn mapped_field_sql(&self, table: &Table, role: &str) -> Option<String> {
        if let ColumnRoleSource::Sql(sql) = &self.field_mapping_for_role(role)?.source {
            return Some(sql.clone());
        }
        self.quoted_column(table, role)
    }

    /// Records that the rows or the provider have confirmed a guess.
    pub fn prove(&mut self, role: &str) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.role == role) {
            entry.basis = entry.basis.max(Basis::Proven);
        }
    }

    /// Whether a role is not mapped, or only guessed.
    pub(crate) fn is_unsettled(&self, role: &str) -> bool {
        self.field_mapping_for_role(role).is_none() || self.is_guess(role)
    }

    /// The condition of `only`.
    pub(crate) fn row_filter(&self) -> Option<&str> {
        let ColumnRoleSource::Where(condition) = &self.field_mapping_for_role("only")?.source
        else {
            return None;
        };
        Some(condition)
    }

    pub fn is_guess(&self, role: &str) -> bool {
        self.field_mapping_for_role(role)
            .is_some_and(|entry| entry.basis == Basis::Guess)
    }

    pub(crate) fn field_mapped_to_column(&self, column: &str) -> Option<&'static str> {
        self.entries
            .iter()
            .filter(|entry| !STATUS_LISTS.contains(&entry.role))
            .filter(|entry| !NON_COLUMN_MAPPING_FIELDS.contains(&entry.role))
            .find(|entry| {
                entry
                    .source
                    .column_names_or_status_values()
                    .iter()
                    .any(|name| name == column)
            })
            .map(|entry| entry.role)
    }

    /// Returns an SQL condition that holds for the rows in any of these payment states, or `None` if the proposal maps
    /// none of them.
    pub(crate) fn sql_condition_for_states(
        &self,
        table: &Table,
        states: &[&str],
    ) -> Option<String> {
        let mut words = Vec::new();
        let mut conditions = Vec::new();
        for entry in states
            .iter()
            .filter_map(|state| self.field_mapping_for_role(state))
        {
            words.extend_from_slice(entry.source.column_names_or_status_values());
            if let ColumnRoleSource::Where(condition) = &entry.source {
                conditions.push(condition.clone());
            }
        }
        if !words.is_empty()
            && let Some(status) = self.status_sql(table)
        {
            conditions.push(in_list_sql(&status, &words));
        }
        if conditions.is_empty() {
            return None;
        }
        let any = conditions.join(" OR ");
        Some(match self.row_filter() {
            Some(only) => format!("({any}) AND ({only})"),
            None => any,
        })
    }

    /// Returns for each row whether it is in one of these states.
    pub(crate) fn test_states(
        &self,
        sample: &Sample,
        table: &Table,
        rows: &[Row],
        states: &[&str],
    ) -> Sampled<Vec<bool>> {
        match self.sql_condition_for_states(table, states) {
            Some(condition) => sample.test(table, rows, &condition),
            None => Ok(vec![false; rows.len()]),
        }
    }

    fn status_sql(&self, table: &Table) -> Option<String> {
        let sql = self.mapped_field_sql(table, "status")?;
        Some(match self.column("status") {
            Some(_) => sql,
            None => format!("({sql})"),
        })
    }

    /// Proposes the mapping of a field, replacing any earlier proposal for it.
    pub fn set_field_mapping(
        &mut self,
        role: &'static str,
        source: ColumnRoleSource,
        basis: Basis,
    ) {
        self.remove_field_mapping(role);
        self.entries.push(ProposedFieldMapping {
            role,
            source,
            basis,
        });
    }

    /// Proposes the values of the status column that stand for `state`. If `words` is empty, the state is removed from
    /// the table mapping.
    pub fn set_status_values(&mut self, state: &'static str, words: Vec<String>, basis: Basis) {
        if words.is_empty() {
            self.remove_field_mapping(state);
        } else {
            self.set_field_mapping(state, ColumnRoleSource::Many(words), basis);
        }
    }

    pub fn remove_field_mapping(&mut self, role: &str) -> Option<ProposedFieldMapping> {
        let position = self.entries.iter().position(|entry| entry.role == role)?;
        Some(self.entries.remove(position))
    }

    /// Removes a column from the table mapping, so that it can be mapped to another field.
    pub(crate) fn unmap_column(&mut self, column: &str) {
        if let Some(role) = self.field_mapped_to_column(column) {
            self.remove_field_mapping(role);
        }
    }
}
