//! Finds rows that could show a problem, and that only a person can map. Their tables stay undecided.

use mapping::Relation;
use vocabulary::{Topic, mentions};

use super::DiscoveredDatabase;
use super::payments::{Payments, columns};
use super::proposal::OpenTable;
use crate::sample::catalogue::Table;
use crate::sample::place::Place;
use crate::sample::{Missing, Sample, Sampled, row};

pub(crate) fn find(
    sample: &Sample,
    payments: &Payments,
    found: &DiscoveredDatabase,
) -> Sampled<Vec<OpenTable>> {
    let mut open = Vec::new();
    if columns::without_refunds(payments).is_some() {
        let evidence = "some rows have a negative amount";
        open.push(OpenTable::new(&payments.table, Relation::Refunds, evidence));
    }
    let orders = found
        .related
        .order
        .as_ref()
        .map(|order| &order.mapping.from);
    let tested = sample.tables.iter().map(|table| {
        if table.written == payments.table.written || Some(&table.written) == orders {
            return locks(sample, table, found);
        }
        Ok(refunds(table, payments).or(events(sample, table, payments)?))
    });
    open.extend(Missing::gather(tested)?.into_iter().flatten());
    Ok(open)
}

fn refunds(table: &Table, payments: &Payments) -> Option<OpenTable> {
    let mut charges = payments.pairs.iter();
    let has_refunds = charges.any(|pair| pair.charge.refunded_or_refunding_minor() > 0);
    let evidence = "it refers to the payments, and the provider has refunded some";
    (has_refunds && table.refers_to(&payments.table) && mentions(&table.name, &[Topic::Refund]))
        .then(|| OpenTable::new(table, Relation::Refunds, evidence))
}

/// Without a provider to ask, its stored events are the only witness of the charges.
fn events(sample: &Sample, table: &Table, payments: &Payments) -> Sampled<Option<OpenTable>> {
    if sample.charges.provider.is_some() || !mentions(&table.name, &[Topic::Webhook]) {
        return Ok(None);
    }
    let places = Place::all(table, sample.glance(table)?);
    let texts: Vec<String> = places.iter().flat_map(Place::texts).collect();
    let mut ids = (0..payments.rows.len()).filter_map(|row| payments.pairs.id_of(row));
    let has_ids = ids.any(|id| texts.iter().any(|text| text == id));
    let evidence = "it has the ids of charges, and no provider is configured";
    Ok(has_ids.then(|| OpenTable::new(table, Relation::WebhookEvents, evidence)))
}

/// A service without a table of records may lock the row of the order or of the payment.
fn locks(sample: &Sample, table: &Table, found: &DiscoveredDatabase) -> Sampled<Option<OpenTable>> {
    let mut columns = table.columns.iter();
    let lock = columns.find(|column| column.is_time() && mentions(&column.name, &[Topic::Lock]));
    let Some(lock) = lock.filter(|_| found.proposal.written_records().is_none()) else {
        return Ok(None);
    };
    let is_used = !row::is_never_set(sample.newest_rows(table)?, &lock.name);
    let evidence = format!("{} is set in some rows", lock.name);
    Ok(is_used.then(|| OpenTable::new(table, Relation::IdempotencyKeys, evidence)))
}
