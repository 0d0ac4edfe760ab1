//! A person's change to a line of the mapping. It applies both to the proposal and to a file that has the line.

use mapping::{ColumnRoleSource, Relation};

use crate::sample::catalogue::ColumnTypeKind;
use crate::{Basis, DiscoveredDatabase, ProposedDatabaseMapping, ProposedTableMapping};

/// The roles of the payments that list statuses.
pub const STATUS_LISTS: [&str; 7] = [
    "created",
    "open",
    "unknown",
    "succeeded",
    "refunded",
    "failed",
    "not_named",
];

/// The guesses that only an answer of their own confirms, because a refund or a resume relies on them.
const ASKED_ROLES: [&str; 7] = [
    "order_id",
    "order_paid",
    "record",
    "lease",
    "points",
    "unknown",
    "provider_key",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Correction {
    pub relation: Relation,
    /// The role `from` stands for the whole table.
    pub role: &'static str,
    pub change: Change,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Listed statuses leave the other lists.
    Set(ColumnRoleSource),
    /// The role stays unmapped.
    Remove,
    /// The role followed from a line that has changed.
    ProposeAgain,
}

impl Correction {
    pub fn of_payments(role: &'static str, change: Change) -> Self {
        Self {
            relation: Relation::Payments,
            role,
            change,
        }
    }

    pub fn of_table(relation: Relation, change: Change) -> Self {
        Self {
            relation,
            role: "from",
            change,
        }
    }

    /// The name that `not_confirmed` has for the role.
    pub fn name(&self) -> String {
        format!("{}.{}", self.relation.as_str(), self.role)
    }
}

impl DiscoveredDatabase {
    pub fn correct(&mut self, correction: &Correction) {
        if correction.change == Change::Remove {
            self.declined.insert(correction.name());
        } else {
            self.declined.remove(&correction.name());
        }
        if correction.change == Change::ProposeAgain {
            self.proposal.reopened.insert(correction.name());
        }
        if correction.role == "from" && correction.change == Change::ProposeAgain {
            let start = format!("{}.", correction.relation.as_str());
            self.declined.retain(|role| !role.starts_with(&start));
        }
        let Some(table) = self.proposed_table(correction.relation) else {
            return;
        };
        table.remove_field_mapping(correction.role);
        if let Change::Set(source) = &correction.change {
            table.impose(correction.role, source.clone(), Basis::Answered);
        }
    }

    /// Reads what a person has typed for a role of the payments.
    pub fn column_or_expression(&self, text: String) -> ColumnRoleSource {
        let payments = self.mapped_payments_table();
        if payments.is_some_and(|(table, _)| table.column(&text).is_some()) {
            return ColumnRoleSource::One(text);
        }
        ColumnRoleSource::Sql(text)
    }

    /// Whether the payments' time may be stored without a zone.
    pub fn may_need_time_zone(&self) -> bool {
        let payments = self.mapped_payments_table();
        let column = payments.and_then(|(table, own)| table.column(own.column("created_at")?));
        column.is_none_or(|column| column.kind() != ColumnTypeKind::Instant)
    }

    /// Takes a guess as a person's answer. `source` is the role as it is written, which may read another table.
    pub fn confirm(&mut self, relation: Relation, role: &'static str, source: ColumnRoleSource) {
        if let Some(table) = self.proposed_table(relation) {
            table.set_field_mapping(role, source, Basis::Answered);
        }
    }

    /// Takes the guesses that a person has accepted off `not_confirmed`. Unlike an answer, that changes no line.
    pub fn accept_guesses(&mut self) {
        let has_own_records = self.proposal.idempotency_table_if_separate().is_some();
        let ProposedDatabaseMapping {
            payments,
            records,
            outbox,
            ..
        } = &mut self.proposal;
        let own_records = records.iter_mut().filter(|_| has_own_records);
        for table in payments
            .iter_mut()
            .chain(own_records)
            .chain(outbox.iter_mut())
        {
            table.basis = Basis::Answered;
        }
        let orders = self
            .related
            .order
            .iter_mut()
            .map(|order| &mut order.mapping);
        let tables = payments
            .iter_mut()
            .chain(records)
            .chain(outbox)
            .chain(orders);
        for entry in tables.flat_map(|table| &mut table.entries) {
            let is_mark =
                entry.role == "succeeded" && matches!(entry.source, ColumnRoleSource::Where(_));
            if !is_mark && !ASKED_ROLES.contains(&entry.role) {
                entry.basis = entry.basis.max(Basis::Proven);
            }
        }
    }

    fn proposed_table(&mut self, relation: Relation) -> Option<&mut ProposedTableMapping> {
        if relation == Relation::Payments {
            return self.proposal.payments.as_mut();
        }
        if relation == Relation::IdempotencyKeys {
            return self.proposal.records.as_mut();
        }
        if relation == Relation::Orders {
            return self.related.order.as_mut().map(|order| &mut order.mapping);
        }
        None
    }
}
