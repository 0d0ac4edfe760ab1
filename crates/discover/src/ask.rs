//! The third stage: the candidates that a person is offered, and what a person or the file has answered.
//!
//! An answer is written into the proposal with the basis `Answered`. The rules then run again, and leave it alone.

pub(crate) mod candidates;
pub(crate) mod correction;
pub(crate) mod earlier_run;

use std::collections::BTreeSet;

use mapping::{ColumnRoleSource, Relation};

use crate::DiscoveredDatabase;
use crate::infer::basis::{Basis, Claim};
use crate::infer::orders::reference::refer_first;
use crate::infer::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueForeignKey, Table};
use candidates::OrderCandidate;

#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// The roles, such as `payments.currency`, that are to stay unmapped.
    pub declined: BTreeSet<String>,
    earlier: ProposedDatabaseMapping,
    order_reference: Option<CatalogueForeignKey>,
}

impl Answers {
    pub fn of(found: &DiscoveredDatabase) -> Self {
        let order_reference = found.mapped_payments_table().and_then(|(table, payments)| {
            let is_answered = payments.basis_of("order_id") == Some(Basis::Answered);
            let column = payments.column("order_id")?;
            let mut links = table.links.iter();
            links.find(|link| is_answered && link.main_pair().is_some_and(|(own, _)| own == column))
        });
        Self {
            declined: found.declined.clone(),
            earlier: found.proposal.clone(),
            order_reference: order_reference.cloned(),
        }
    }

    pub fn declines(&self, role: &str) -> bool {
        self.declined.contains(role)
    }

    pub fn payments_table(&self) -> Option<&str> {
        let payments = self.earlier.payments.as_ref()?;
        (payments.basis == Basis::Answered).then_some(&payments.from)
    }

    /// Gives the payments' table the reference to the orders that a person chose, which no constraint may declare.
    pub fn add_order_reference(&self, table: &mut Table) {
        let earlier = self.earlier.payments.as_ref();
        if earlier.is_some_and(|payments| payments.from == table.written) {
            table.links.splice(0..0, self.order_reference.clone());
        }
    }

    /// Lays the answers about one table over its mapping. A line that was confirmed stays so while it does not change.
    pub fn apply(&self, relation: Relation, mapping: &mut ProposedTableMapping) {
        let is_declined = |role| self.declines(&format!("{}.{role}", relation.as_str()));
        mapping.entries.retain(|entry| !is_declined(entry.role));
        let earlier = if relation == Relation::Payments {
            &self.earlier.payments
        } else {
            &self.earlier.records
        };
        let Some(earlier) = earlier
            .as_ref()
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
                mapping.answer(entry.role, entry.source.clone());
            } else if entry.basis == Basis::Proven
                && known.is_some_and(|known| known.source == entry.source)
            {
                mapping.prove(entry.role);
            }
        }
    }
}

impl ProposedTableMapping {
    /// Sets a role as a person has. Its statuses leave the other states.
    pub(crate) fn answer(&mut self, role: &'static str, source: ColumnRoleSource) {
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
        self.accept(Claim::new(role, source, Basis::Answered));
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
                *payments = Some(ProposedTableMapping::new(table, Basis::Answered));
            }
            (None, _) => drop(self.declined.insert("payments.from".to_owned())),
        }
    }

    /// Whether a person should be asked for the table of orders.
    pub fn lacks_order_table(&self) -> bool {
        let Some(payments) = &self.proposal.payments else {
            return false;
        };
        (self.related.order.is_none() || payments.is_guess("order_id"))
            && !self.declined.contains("orders.from")
            && !self.declined.contains("payments.order_id")
            && self.unmapped_tables().next().is_some()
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
        if self.related.order.take().is_some() {
            self.declined.insert("payments.order_id".to_owned());
        }
    }

    fn answer_order_reference(&mut self, link: CatalogueForeignKey) {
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
