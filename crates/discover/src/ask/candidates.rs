//! The tables and columns that a person may choose from, with counts from their newest rows.

use std::collections::BTreeSet;

use super::Answers;
use crate::infer::basis::Candidate;
use crate::infer::field::ParentTable;
use crate::infer::orders::reference;
use crate::infer::orders::total::TotalFit;
use crate::infer::payments::offers::Offer;
use crate::infer::{conventional, records};
use crate::sample::catalogue::{CatalogueForeignKey, Table};
use crate::sample::{Missing, Sample, Sampled};
use crate::{DatabaseInspector, DiscoveredDatabase};

const MAX_CANDIDATES: usize = 5;

/// A reference of the payments that may lead to their orders.
pub struct OrderCandidate {
    pub candidate: Candidate,
    pub(super) link: CatalogueForeignKey,
}

impl DiscoveredDatabase {
    /// Returns the columns of the orders that could be their total, the best first.
    pub fn total_offers(&self) -> Vec<Offer> {
        let fits = self.related.order.iter().flat_map(|order| &order.totals);
        fits.take(MAX_CANDIDATES).map(TotalFit::offer).collect()
    }
}

impl DatabaseInspector<'_> {
    /// Returns the tables that could hold the idempotency records, the likeliest first.
    pub async fn record_candidates(&mut self, found: &DiscoveredDatabase) -> Vec<Candidate> {
        let (payments, taken) = (self.payments.as_ref(), found.tables_with_another_part());
        let answers = Answers::of(&DiscoveredDatabase::default(), None);
        let find = |sample: &_| records::candidates(sample, payments, &taken, &answers);
        let all = self.reader.infer(find).await;
        let tables = all
            .iter()
            .take(MAX_CANDIDATES)
            .map(records::Records::as_open);
        tables
            .map(|table| Candidate::new(table.name, table.evidence))
            .collect()
    }

    /// Returns the tables that hold charges, and then those that their names recommend.
    pub async fn payment_table_candidates(&mut self, found: &DiscoveredDatabase) -> Vec<Candidate> {
        self.reader
            .infer(|sample| payment_tables(sample, found))
            .await
    }

    /// Returns the references that lead from payments to rows, either in any table or in the one that a person named.
    pub async fn order_candidates(
        &mut self,
        found: &DiscoveredDatabase,
        named: Option<&Table>,
    ) -> Vec<OrderCandidate> {
        self.reader
            .infer(|sample| order_tables(sample, found, named))
            .await
    }
}

fn payment_tables(sample: &Sample, found: &DiscoveredDatabase) -> Sampled<Vec<Candidate>> {
    let mut candidates = found.holders.clone();
    for table in conventional::likely_payment_tables(&sample.tables)
        .into_iter()
        .take(MAX_CANDIDATES)
    {
        let name = table.written.clone();
        if candidates.iter().all(|known| known.answer != name) {
            let ids = table
                .stripe_ids
                .first()
                .map(|ids| format!(", provider ids in {}", ids.name));
            let count = sample.newest_rows(table)?.len();
            candidates.push(Candidate::new(
                name,
                format!("{count} recent rows{}", ids.unwrap_or_default()),
            ));
        }
    }
    candidates.truncate(MAX_CANDIDATES);
    Ok(candidates)
}

fn order_tables(
    sample: &Sample,
    found: &DiscoveredDatabase,
    named: Option<&Table>,
) -> Sampled<Vec<OrderCandidate>> {
    let Some((table, payments)) = found.mapped_payments_table() else {
        return Ok(Vec::new());
    };
    let rows = sample.newest_rows(table)?;
    let mut parents: Vec<ParentTable<'_>> = Vec::new();
    if let Some(other) = named {
        let columns = table.columns.iter();
        let free = columns.filter(|column| {
            matches!(
                payments.field_mapped_to_column(&column.name),
                None | Some("order_id")
            )
        });
        parents.extend(free.flat_map(|column| reference::references(table, column, other)));
    } else {
        parents = reference::in_catalogue(&found.tables, table);
        for open in found
            .proposal
            .open_tables
            .iter()
            .filter_map(|open| sample.table(&open.name))
        {
            let undeclared = table
                .columns
                .iter()
                .filter(|column| !table.refers_to(open) && !column.is_whole());
            parents
                .extend(undeclared.flat_map(|column| reference::references(table, column, open)));
        }
        parents.retain(|parent| {
            found
                .unmapped_tables()
                .any(|other| other.written == parent.table.written)
        });
    }
    let linked = Missing::gather(parents.iter().map(|parent| parent.parents_of(sample, rows)))?;
    let mut candidates = Vec::new();
    for (parent, linked) in parents.iter().zip(linked) {
        let count = linked.iter().flatten().count();
        let keys: BTreeSet<_> = linked
            .iter()
            .flatten()
            .map(|row| parent.key_of(row))
            .collect();
        if count > 0 || (rows.is_empty() && table.is_foreign_key_column(parent.column)) {
            candidates.push(OrderCandidate {
                candidate: Candidate::new(
                    format!("{} by {}", parent.table.name, parent.column.name),
                    format!(
                        "{count} of {} payments, {} of its rows",
                        rows.len(),
                        keys.len()
                    ),
                ),
                link: parent.as_foreign_key(),
            });
        }
    }
    Ok(candidates)
}
