//! The tables and columns that a person may choose from, with counts from their newest rows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::infer::basis::Candidate;
use crate::infer::field::ParentTable;
use crate::infer::names::roles;
use crate::infer::names::scoring::{ColumnScoringRules, score_candidate_column};
use crate::infer::orders::reference;
use crate::infer::payments::named_table;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, CatalogueForeignKey, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};
use crate::{DatabaseInspector, DiscoveredDatabase};

const MAX_CANDIDATES: usize = 5;

const ASKED_ROLES: &[&ColumnScoringRules] = &[
    &roles::ID_COLUMN_RULES,
    &roles::ORDER_ID_COLUMN_RULES,
    &roles::AMOUNT_COLUMN_RULES,
    &roles::CURRENCY_COLUMN_RULES,
    &roles::STATUS_COLUMN_RULES,
    &roles::PROVIDER_COLUMN_RULES,
    &roles::PROVIDER_REF_COLUMN_RULES,
    &roles::CREATED_AT_COLUMN_RULES,
    &roles::IDEMPOTENCY_KEY_COLUMN_RULES,
];

/// A reference of the payments that may lead to their orders.
pub struct OrderCandidate {
    pub candidate: Candidate,
    pub(super) link: CatalogueForeignKey,
}

impl DatabaseInspector<'_> {
    /// Returns the guessed column of a role, and then the free columns that suit it best.
    pub async fn column_candidates(
        &mut self,
        table: &Table,
        relation: &ProposedTableMapping,
        role: &str,
    ) -> Vec<Candidate> {
        let rule = |sample: &Sample| Ok(columns(table, relation, role, sample.newest_rows(table)?));
        self.reader.infer(rule).await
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

fn columns(
    table: &Table,
    relation: &ProposedTableMapping,
    role: &str,
    rows: &[Row],
) -> Vec<Candidate> {
    let rules = ASKED_ROLES.iter().find(|rules| rules.name == role);
    let score = |column: &CatalogueColumn| score_candidate_column(rules?, table, column);
    let mut free: Vec<&CatalogueColumn> = table.columns.iter().collect();
    free.retain(|column| {
        relation.field_mapped_to_column(&column.name).is_none() && score(column) > Some(0)
    });
    free.sort_by_key(|column| Reverse(score(column)));
    let guessed = relation.column(role).and_then(|name| table.column(name));
    let candidates = guessed
        .into_iter()
        .chain(free)
        .take(MAX_CANDIDATES)
        .map(|column| {
            let set = row::texts(rows, &column.name).flatten().count();
            let distinct = row::distinct_texts(rows, &column.name).len();
            Candidate::new(
                &column.name,
                format!("set in {set} of {} rows, {distinct} different", rows.len()),
            )
        });
    candidates.collect()
}

fn payment_tables(sample: &Sample, found: &DiscoveredDatabase) -> Sampled<Vec<Candidate>> {
    let mut candidates = found.holders.clone();
    for name in named_table::likely_payment_table_names(&found.tables, MAX_CANDIDATES) {
        if let Some(table) = sample.table(&name)
            && candidates.iter().all(|known| known.answer != name)
        {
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
        parents.extend(free.flat_map(|column| reference::references(table, column, None, other)));
    } else {
        let references = reference::in_catalogue(&found.tables, table, payments, rows).into_iter();
        parents.extend(references.map(|reference| reference.parent));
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
