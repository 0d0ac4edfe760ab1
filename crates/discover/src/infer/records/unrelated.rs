//! Rules out the tables that have idempotency keys, but not those of the payments.

use std::collections::BTreeSet;

use rehearsal::value::decode_if_json_document;

use super::Records;
use crate::infer::basis::Basis;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{identity, means_any, roles};
use crate::infer::orders;
use crate::infer::payments::Payments;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};

/// The roles that only a table of requests has.
const REQUEST_ROLES: &[&str] = &[
    "response_code",
    "response_body",
    "fingerprint",
    "recovery_point",
    "lease_until",
    "locked_at",
];

/// With fewer records than this, it may be chance that none is about a sampled payment.
const MIN_RECORDS: usize = 5;

/// A shorter value may be in a record by chance.
const MIN_VALUE_LENGTH: usize = 6;

/// Whether a table that merely has a column for a key is about something else, such as payouts.
pub(super) fn has_other_keys(
    sample: &Sample,
    records: &ProposedTableMapping,
    payments: &Payments,
) -> Sampled<bool> {
    let Some(table) = sample.table(&records.from) else {
        return Ok(false);
    };
    // A store of keys is empty once they have expired.
    let description = format!(
        "{} {}",
        table.name,
        table.comment.as_deref().unwrap_or_default()
    );
    if means_any(&description, &[S::Idempotency]) || payments.rows.is_empty() {
        return Ok(false);
    }
    let rows = sample.newest_rows(table)?;
    if rows.is_empty() || identity::is_order_table(table) {
        return Ok(!sample.is_unread(table));
    }
    let keys = row::distinct_texts(rows, records.column("key").unwrap_or_default());
    let mut columns = payments.places.iter().filter(|place| place.is_column());
    let shares_keys = columns.any(|place| place.texts().any(|text| keys.contains(&text)));
    if !REQUEST_ROLES.iter().any(|role| records.has(role)) {
        let order = orders::parent(sample, payments);
        return Ok(!shares_keys || order.is_some_and(|order| order.table.written == table.written));
    }
    let charges = payments.pairs.ids.iter().flatten().cloned().collect();
    let moves_money = best_scoring_column(&roles::AMOUNT_COLUMN_RULES, table, &[]).is_some();
    Ok(moves_money
        && !shares_keys
        && !mentions_any(rows, &charges)
        && !payments.table.refers_to(table))
}

/// Whether the charges show that records without a link are not those of the payments: they have no state, or they share
/// no value with any payment or charge.
pub(super) fn is_about_something_else(
    sample: &Sample,
    records: &Records,
    payments: &Payments,
) -> Sampled<bool> {
    let (rows, mapping) = (sample.newest_rows(&records.table)?, &records.mapping);
    if payments.pairs.is_empty() || mapping.basis == Basis::Answered {
        return Ok(false);
    }
    if rows.is_empty() {
        let mut roles = REQUEST_ROLES.iter().chain(&["status", "done"]);
        return Ok(!roles.any(|role| mapping.has(role)) && !sample.is_unread(&records.table));
    }
    if !mapping.has("done") && !mapping.has("in_progress") && mapping.unnamed.is_empty() {
        return Ok(true);
    }
    let mut values = BTreeSet::new();
    for place in &payments.places {
        if !place.column.is_time() && place.distinct_texts().len() * 2 > place.values.len() {
            values.extend(place.texts());
        }
    }
    for pair in payments.pairs.iter() {
        values.extend(pair.fields.values().cloned());
        values.extend(pair.charge.provider_key.iter().map(ToString::to_string));
        values.insert(pair.id().to_owned());
    }
    values.retain(|value| value.len() >= MIN_VALUE_LENGTH);
    let keys = row::distinct_texts(rows, mapping.column("key").unwrap_or_default());
    let has_key = keys
        .iter()
        .any(|key| key.len() >= MIN_VALUE_LENGTH && values.iter().any(|value| value.contains(key)));
    Ok(rows.len() >= MIN_RECORDS && !has_key && !mentions_any(rows, &values))
}

/// Whether a row has one of the values as a word of any column, also inside an encoded document.
fn mentions_any(rows: &[Row], values: &BTreeSet<String>) -> bool {
    rows.iter().flat_map(Row::values).any(|stored| {
        let text = decode_if_json_document(stored).to_string();
        let mut words = text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
        words.any(|word| values.contains(word))
    })
}
