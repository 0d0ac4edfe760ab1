//! The idempotency records: their table, their states, and their link to the payments.
//!
//! A table is mapped if its columns are those of requests, its rows show which are done, and values tie them to the
//! payments. Any other table that could hold records stays open for a person.

mod columns;
mod link;
mod provider_key;
mod states;

use std::borrow::Cow;

use mapping::Relation;
use vocabulary as names;

use super::basis::Basis::{Answered, Guess, Proven};
use super::payments::Payments;
use super::proposal::{OpenTable, ProposedTableMapping};
use super::zone;
use crate::ask::Answers;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};
use columns::Shape;
pub(crate) use columns::{holds_requests, holds_stored_responses};
pub(crate) use link::Link;

/// The maximum number of tables whose rows are tested.
const MAX_TESTED_TABLES: usize = 16;

pub(crate) struct Records {
    pub table: Table,
    pub mapping: ProposedTableMapping,
    pub link: Option<Link>,
    shape: Shape,
    rows: usize,
}

#[derive(Default)]
pub(crate) struct Search {
    pub records: Option<Records>,
    pub open: Vec<OpenTable>,
}

/// `taken` names the tables that have another part in the mapping.
pub(crate) fn find(
    sample: &Sample,
    payments: Option<&Payments>,
    taken: &[String],
    answers: &Answers,
) -> Sampled<Search> {
    let mut search = Search::default();
    if answers.declines("idempotency_keys.from") {
        return Ok(search);
    }
    match answers.table(Relation::IdempotencyKeys, sample) {
        Some(table) if payments.is_some_and(|payments| payments.table.written == table.written) => {
        }
        Some(table) => {
            search.records = Some(read(sample, table, payments, answers)?);
            return Ok(search);
        }
        None => {
            let mut candidates = candidates(sample, payments, taken, answers)?;
            let mapped = candidates
                .iter()
                .position(|records| records.may_be_mapped(payments));
            search.records = mapped.map(|position| candidates.remove(position));
            // Beside the records of the payments, only a second table that is tied to them is in question.
            candidates.retain(|other| {
                search.records.is_none() || (other.link.is_some() && other.shape > Shape::Keyed)
            });
            search.open = candidates.iter().map(Records::as_open).collect();
        }
    }
    if search.records.is_none() {
        search.records = payments.and_then(|payments| on_payment_rows(payments, answers));
    }
    Ok(search)
}

/// Returns the tables that could hold the records, the likeliest first.
pub(crate) fn candidates(
    sample: &Sample,
    payments: Option<&Payments>,
    taken: &[String],
    answers: &Answers,
) -> Sampled<Vec<Records>> {
    let mut tables: Vec<&Table> = sample.tables.iter().collect();
    tables.retain(|table| !taken.contains(&table.written) && columns::could_hold_records(table));
    tables.sort_by_key(|table| !holds_requests(table));
    tables.truncate(MAX_TESTED_TABLES);
    let mut all = Missing::gather(
        tables
            .into_iter()
            .map(|table| read(sample, table, payments, answers)),
    )?;
    all.retain(|records| match records.shape {
        Shape::Other => false,
        Shape::Keyed => records
            .link
            .as_ref()
            .zip(payments)
            .is_some_and(|(link, payments)| link.basis == Proven && !link.is_reference(payments)),
        Shape::Requests | Shape::Named => true,
    });
    all.sort_by_key(|records| {
        let link = records.link.as_ref().map(|link| link.basis);
        std::cmp::Reverse((link, records.shape, records.rows))
    });
    Ok(all)
}

fn read(
    sample: &Sample,
    table: &Table,
    payments: Option<&Payments>,
    answers: &Answers,
) -> Sampled<Records> {
    let rows = if holds_requests(table) {
        sample.newest_rows(table)?
    } else {
        sample.glance(table)?
    };
    let mut mapping = columns::draft(table, rows);
    answers.apply(Relation::IdempotencyKeys, &mut mapping);
    let shape = columns::shape(table, &mapping, rows);
    let rows = &*selected_rows(sample, table, &mapping, rows)?;
    let link = match payments {
        Some(payments) => link::find(sample, (table, rows, &mapping), payments)?,
        None => None,
    };
    let mut records = Records {
        table: table.clone(),
        mapping,
        link,
        shape,
        rows: rows.len(),
    };
    if shape < Shape::Requests && records.mapping.basis != Answered {
        return Ok(records);
    }
    let Records {
        table,
        mapping,
        link,
        ..
    } = &mut records;
    if let Some((link, payments)) = link.as_ref().zip(payments) {
        link.complete_records(sample, (table, rows, mapping), payments)?;
    }
    *table = states::count_values(sample, table, mapping)?;
    states::map(mapping, table, payments);
    if let Some(zone) = zone::claim(sample, table, mapping)? {
        mapping.accept(zone);
    }
    answers.apply(Relation::IdempotencyKeys, mapping);
    Ok(records)
}

/// A payment may have a record for each kind of request, so only those that `only` selects can prove the link.
fn selected_rows<'r>(
    sample: &Sample,
    table: &Table,
    mapping: &ProposedTableMapping,
    rows: &'r [Row],
) -> Sampled<Cow<'r, [Row]>> {
    let Some(condition) = mapping.row_filter() else {
        return Ok(rows.into());
    };
    let tested = rows.iter().zip(sample.test(table, rows, condition)?);
    let selected = tested.filter(|(_, is_selected)| *is_selected);
    Ok(selected.map(|(row, _)| row.clone()).collect())
}

impl Records {
    fn may_be_mapped(&self, payments: Option<&Payments>) -> bool {
        let has_nothing_to_compare =
            self.rows == 0 || payments.is_none_or(|payments| payments.rows.is_empty());
        let is_tied = match self.shape {
            Shape::Named => self.link.is_some() || has_nothing_to_compare,
            Shape::Requests => self.link.is_some(),
            Shape::Keyed | Shape::Other => false,
        };
        is_tied
            && ["key", "done", "created_at"]
                .iter()
                .all(|role| self.mapping.has(role))
    }

    pub fn as_open(&self) -> OpenTable {
        let link = self.link.as_ref().map_or(
            "no value ties one to each payment".to_owned(),
            Link::describe,
        );
        let evidence = format!("{} recent rows, {link}", self.rows);
        OpenTable::new(&self.table, Relation::IdempotencyKeys, evidence)
    }
}

/// A service without a table of records may store the key in the payment's row.
fn on_payment_rows(payments: &Payments, answers: &Answers) -> Option<Records> {
    let table = &payments.table;
    let mut mapping = ProposedTableMapping::new(table, Guess);
    let key = table.column_named(names::IDEMPOTENCY_KEY, CatalogueColumn::may_be_id);
    if let Some(key) = key.filter(|key| !row::is_never_set(&payments.rows, &key.name)) {
        columns::map_key(&mut mapping, table, key);
        mapping.basis = mapping.basis_of("key")?;
    }
    answers.apply(Relation::IdempotencyKeys, &mut mapping);
    mapping.has("key").then(|| Records {
        table: table.clone(),
        mapping,
        link: None,
        shape: Shape::Named,
        rows: payments.rows.len(),
    })
}
