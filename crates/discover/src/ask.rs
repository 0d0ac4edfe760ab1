//! The third stage: the candidates that a person is offered, and what a person or the file has answered.
//!
//! An answer is written into the proposal with the basis `Answered`. The rules then run again, and leave it alone.
//! The lines of a file count as answers, and so does the absence of a line.

pub(crate) mod candidates;
pub(crate) mod correction;
pub(crate) mod file;

use std::collections::BTreeSet;

use mapping::{ColumnRoleSource, Mapping, Relation};

use crate::DiscoveredDatabase;
use crate::infer::basis::Basis;
use crate::infer::orders::reference::refer_first;
use crate::infer::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use crate::sample::Sample;
use crate::sample::catalogue::{CatalogueForeignKey, Table};
use candidates::OrderCandidate;

#[derive(Debug)]
pub(crate) struct Answers {
    /// The roles, such as `payments.currency`, that are to stay unmapped.
    pub declined: BTreeSet<String>,
    earlier: ProposedDatabaseMapping,
    order_reference: Option<CatalogueForeignKey>,
    file: Option<Mapping>,
}

impl Answers {
    pub fn of(found: &DiscoveredDatabase, file: Option<Mapping>) -> Self {
        let order_reference = found.mapped_payments_table().and_then(|(table, payments)| {
            let is_answered = payments.basis_of("order_id") == Some(Basis::Answered);
            let column = payments.column("order_id")?;
            let mut links = table.links.iter();
            links.find(|link| is_answered && link.main_pair().is_some_and(|(own, _)| own == column))
        });
        Self {
            declined: found.declined.clone(),
            earlier: ProposedDatabaseMapping {
                orders: found
                    .related
                    .order
                    .as_ref()
                    .map(|order| order.mapping.clone()),
                ..found.proposal.clone()
            },
            file,
            order_reference: order_reference.cloned(),
        }
    }

    pub fn declines(&self, role: &str) -> bool {
        self.declined.contains(role) || self.file_leaves_out(role)
    }

    pub fn reopened(&self) -> &BTreeSet<String> {
        &self.earlier.reopened
    }

    fn earlier(&self, relation: Relation) -> Option<&ProposedTableMapping> {
        let all = [
            (Relation::Payments, &self.earlier.payments),
            (Relation::IdempotencyKeys, &self.earlier.records),
            (Relation::Orders, &self.earlier.orders),
        ];
        all.into_iter()
            .find(|(own, _)| *own == relation)?
            .1
            .as_ref()
    }

    /// The table that a person or the file has named for a relation.
    pub fn table<'s>(&self, relation: Relation, sample: &'s Sample) -> Option<&'s Table> {
        let chosen = self
            .earlier(relation)
            .filter(|earlier| earlier.basis == Basis::Answered);
        self.table_in_file(relation, sample)
            .or_else(|| sample.table(&chosen?.from))
    }

    /// Gives the payments' table the reference to the orders that a person chose, which no constraint may declare.
    pub fn add_order_reference(&self, table: &mut Table, sample: &Sample) {
        let in_file = self.order_reference_in_file(table, sample);
        table.links.splice(0..0, in_file);
        let earlier = self.earlier.payments.as_ref();
        if earlier.is_some_and(|payments| payments.from == table.written) {
            table.links.splice(0..0, self.order_reference.clone());
        }
    }

    /// Lays the file and then the answers about one table over its mapping. A line that was confirmed stays so while it
    /// does not change.
    pub fn apply(&self, relation: Relation, mapping: &mut ProposedTableMapping) {
        let is_declined = |role| self.declines(&format!("{}.{role}", relation.as_str()));
        self.apply_file(relation, mapping);
        mapping.entries.retain(|entry| !is_declined(entry.role));
        let Some(earlier) = self
            .earlier(relation)
            .filter(|earlier| earlier.from == mapping.from)
        else {
            return;
        };
        if earlier.basis == Basis::Answered {
            mapping.basis = Basis::Answered;
        }
        for entry in &earlier.entries {
            let known = mapping.field_mapping_for_role(entry.role);
            if entry.basis == Basis::Answered {
                mapping.impose(entry.role, entry.source.clone(), Basis::Answered);
            } else if entry.basis == Basis::Proven
                && known.is_some_and(|known| known.source == entry.source)
            {
                mapping.prove(entry.role);
            }
        }
    }

    /// Keeps the open tables that nobody has mapped or declined. A file gets no new ones.
    pub fn settle_open_tables(&self, found: &mut DiscoveredDatabase) {
        let drafted = std::mem::take(&mut found.proposal.open_tables);
        let mut open = self.open_tables_in_file().unwrap_or(drafted);
        let records = found.proposal.written_records();
        open.retain(|table| records.is_none_or(|records| records.from != table.name));
        let is_answered = |relation: Relation| {
            let table = format!("{}.from", relation.as_str());
            let is_chosen = self.reopened().contains(&table);
            is_chosen || self.declined.contains(&table)
        };
        open.retain(|table| !is_answered(table.relation));
        open.dedup_by(|table, other| table.name == other.name);
        found.proposal.open_tables = open;
    }
}

impl ProposedTableMapping {
    /// Sets a role as a person or the file has it. Its statuses leave the other states.
    pub(crate) fn impose(&mut self, role: &'static str, source: ColumnRoleSource, basis: Basis) {
        if let ColumnRoleSource::Many(statuses) = &source {
            self.unnamed.retain(|status| !statuses.contains(status));
            self.entries.retain_mut(|entry| {
                let ColumnRoleSource::Many(own) = &mut entry.source else {
                    return true;
                };
                own.retain(|status| !statuses.contains(status));
                !own.is_empty()
            });
        }
        if let ColumnRoleSource::One(column) = &source
            && let Some(other) = self.field_mapped_to_column(column)
            && other != "id"
            && self.is_guess(other)
            && basis == Basis::Answered
        {
            self.remove_field_mapping(other);
        }
        self.set_field_mapping(role, source, basis);
    }
}

impl DiscoveredDatabase {
    /// Says which table holds the payments. `None` says that none does.
    pub fn answer_payments_table(&mut self, name: Option<&str>) {
        let table = self
            .tables
            .iter()
            .find(|table| Some(table.written.as_str()) == name);
        match (table, &mut self.proposal.payments) {
            (Some(table), Some(payments)) if payments.from == table.written => {
                payments.basis = Basis::Answered;
            }
            (Some(table), payments) => {
                self.proposal.reopened.insert("payments.from".to_owned());
                *payments = Some(ProposedTableMapping::new(table, Basis::Answered));
            }
            (None, _) => drop(self.declined.insert("payments.from".to_owned())),
        }
    }

    /// Says which table holds the idempotency records. `None` says that none does, apart from the payments' own.
    pub fn answer_records_table(&mut self, name: Option<&str>) {
        let proposal = &mut self.proposal;
        let Some(table) = self
            .tables
            .iter()
            .find(|table| Some(table.written.as_str()) == name)
        else {
            if proposal.is_idempotency_key_on_payment_row() {
                proposal.reopened.insert("idempotency_keys.from".to_owned());
            } else {
                proposal.remove_idempotency_link();
                proposal.records = None;
                self.declined
                    .extend(["idempotency_keys.from", "payments.record"].map(str::to_owned));
            }
            return;
        };
        self.declined
            .retain(|role| role != "idempotency_keys.from" && role != "payments.record");
        proposal
            .reopened
            .extend(["idempotency_keys.from", "payments.record"].map(str::to_owned));
        match &mut proposal.records {
            Some(records) if records.from == table.written => records.basis = Basis::Answered,
            Some(_) | None => {
                proposal.remove_idempotency_link();
                proposal.records = Some(ProposedTableMapping::new(table, Basis::Answered));
            }
        }
    }

    /// Whether a person should be asked for the table of orders.
    pub fn lacks_order_table(&self) -> bool {
        let Some(payments) = &self.proposal.payments else {
            return false;
        };
        let is_open = self
            .proposal
            .open_tables
            .iter()
            .any(|table| table.relation == Relation::Orders);
        (is_open
            || payments.is_guess("order_id")
            || (self.related.order.is_none() && !self.follows_file))
            && !self.declined.contains("orders.from")
            && !self.declined.contains("payments.order_id")
            && self.unmapped_tables().next().is_some()
    }

    /// The names of the tables that hold the payments, the orders and the outbox.
    pub(crate) fn tables_with_another_part(&self) -> Vec<String> {
        let orders = self.related.order.iter().map(|order| &order.mapping);
        let mapped = self
            .proposal
            .payments
            .iter()
            .chain(&self.proposal.outbox)
            .chain(orders);
        mapped.map(|mapping| mapping.from.clone()).collect()
    }

    /// The tables that hold neither the payments, nor the records, nor the outbox.
    pub(crate) fn unmapped_tables(&self) -> impl Iterator<Item = &Table> {
        let ProposedDatabaseMapping {
            payments,
            records,
            outbox,
            ..
        } = &self.proposal;
        let mapped = payments.iter().chain(records).chain(outbox);
        let tables = self.tables.iter();
        tables.filter(move |table| {
            mapped
                .clone()
                .all(|relation| relation.from != table.written)
        })
    }

    /// Says where the orders are. `None` says that there is no table of orders.
    pub fn answer_order_table(&mut self, chosen: Option<&OrderCandidate>) {
        if let Some(chosen) = chosen {
            return self.answer_order_reference(chosen.link.clone());
        }
        self.declined.insert("orders.from".to_owned());
        self.related.order = None;
    }

    fn answer_order_reference(&mut self, link: CatalogueForeignKey) {
        self.declined
            .retain(|role| role != "orders.from" && role != "payments.order_id");
        let following = ["orders.from", "payments.order_id", "payments.order_paid"];
        self.proposal.reopened.extend(following.map(str::to_owned));
        let Some((payments, (column, _))) = self.proposal.payments.as_mut().zip(link.main_pair())
        else {
            return;
        };
        payments.set_field_mapping(
            "order_id",
            ColumnRoleSource::One(column.clone()),
            Basis::Answered,
        );
        if let Some(table) = self
            .tables
            .iter_mut()
            .find(|table| table.written == payments.from)
        {
            refer_first(table, payments, link);
        }
    }
}
