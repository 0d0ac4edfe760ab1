//! Finds rows that could show a problem, and that only a person can map. Their tables stay undecided.

use mapping::Relation;
use vocabulary::{Topic, mentions};

use super::DiscoveredDatabase;
use super::payments::{Payments, columns};
use super::proposal::OpenTable;
use crate::sample::catalogue::Table;
use crate::sample::place::Place;
use crate::sample::{Missing, Sample, Sampled};

/// Refunds and locks count even if there is none today, because the first one may come with an incident.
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
    if found.proposal.written_records().is_none() {
        let orders = found.related.order.iter().map(|order| &order.table);
        open.extend(orders.chain([&payments.table]).filter_map(as_locked_rows));
    }
    let tables = sample.tables.iter();
    let others = tables.filter(|table| table.written != payments.table.written);
    let tested = others.map(|table| {
        Ok(as_refunds(table, payments).or(as_stored_events(sample, table, payments)?))
    });
    open.extend(Missing::gather(tested)?.into_iter().flatten());
    Ok(open)
}

fn as_refunds(table: &Table, payments: &Payments) -> Option<OpenTable> {
    (table.refers_to(&payments.table) && mentions(&table.name, &[Topic::Refund]))
        .then(|| OpenTable::new(table, Relation::Refunds, "it refers to the payments"))
}

/// Without a provider to ask, its stored events are the only witness of the charges.
fn as_stored_events(
    sample: &Sample,
    table: &Table,
    payments: &Payments,
) -> Sampled<Option<OpenTable>> {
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
fn as_locked_rows(table: &Table) -> Option<OpenTable> {
    let mut columns = table.columns.iter();
    let lock = columns.find(|column| column.is_time() && mentions(&column.name, &[Topic::Lock]))?;
    let evidence = format!("{} may be a worker's lock", lock.name);
    Some(OpenTable::new(table, Relation::IdempotencyKeys, evidence))
}
