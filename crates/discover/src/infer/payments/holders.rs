//! Finds the tables outside a mapping that hold the ids of given charges.

use std::collections::{BTreeMap, BTreeSet};

use mapping::Mapping;
use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;

use super::ids::MIN_ID_LENGTH;

use crate::sample::catalogue::Table;
use crate::sample::place::Place;
use crate::sample::{Missing, Sample, Sampled};

/// The charges that each table holds, by the table's name.
pub type ChargesByTable = BTreeMap<String, BTreeSet<ProviderRef>>;

pub(crate) fn find(
    sample: &Sample,
    mapping: &Mapping,
    charges: &[&ObservedCharge],
) -> Sampled<ChargesByTable> {
    let mut by_id: BTreeMap<&str, &ProviderRef> = BTreeMap::new();
    for charge in charges {
        let ids = charge.aliases.iter().chain([&charge.provider_ref]);
        let ids = ids.filter(|id| id.as_str().len() >= MIN_ID_LENGTH);
        by_id.extend(ids.map(|id| (id.as_str(), &charge.provider_ref)));
    }
    let tables = sample.tables.iter();
    let others = tables.filter(|table| !table.is_log() && !mapping.reads_table(&table.name));
    let held = others.map(|table| Ok((table.written.clone(), held_by(sample, table, &by_id)?)));
    let mut held: ChargesByTable = Missing::gather(held)?.into_iter().collect();
    held.retain(|_, charges| !charges.is_empty());
    Ok(held)
}

/// A glance shows where a table has ids, and only those places are searched.
fn held_by(
    sample: &Sample,
    table: &Table,
    by_id: &BTreeMap<&str, &ProviderRef>,
) -> Sampled<BTreeSet<ProviderRef>> {
    let mut places = Place::all(table, sample.glance(table)?);
    places.retain(|place| {
        place.is_always_readable && place.texts().any(|text| by_id.contains_key(text.as_str()))
    });
    let expressions: Vec<String> = places.iter().map(Place::sql).collect();
    let ids = by_id.keys().map(|id| (*id).to_owned()).collect();
    let places = Place::all(table, sample.search(table, &expressions, ids)?);
    let texts = places.iter().flat_map(Place::texts);
    Ok(texts
        .filter_map(|text| by_id.get(text.as_str()).map(|id| (*id).clone()))
        .collect())
}
