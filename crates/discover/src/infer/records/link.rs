//! Finds the link between an idempotency record and its payment: in the catalogue first, then in finished rows.

use std::collections::BTreeSet;

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::means_any;
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{name_meanings, split_name_into_words};
use crate::infer::proposal::ProposedTableMapping;
use crate::infer::records::named::mentions_idempotency;
use crate::infer::records::request_link::{
    find_order_id_field_in_stored_requests, link_payments_by_order_id,
};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};
use mapping::ColumnRoleSource;

/// The number of finished records in which the link is looked for.
const FINISHED_RECORDS: usize = 50;

/// The minimum length at which an id, such as a UUID, is assumed never to equal another id by chance.
const MIN_DISTINCTIVE_ID_LENGTH: usize = 16;

/// One side of the link between idempotency records and payments: either of the two tables, with its proposed column
/// mapping.
pub(crate) struct LinkedTableMapping<'a> {
    pub(crate) table: &'a Table,
    pub(crate) relation: &'a mut ProposedTableMapping,
}

/// Maps the link from a payment to its idempotency record where constraints or column names show it.
pub(crate) fn map_key_link_from_catalogue(
    records: &mut LinkedTableMapping<'_>,
    payments: &mut LinkedTableMapping<'_>,
) {
    map_charge_id_column_on_records(records, payments);
    let by_key = find_link_by_idempotency_key(records, payments);
    // A crash loses the provider's id, so even a guessed key goes first. The rows test that guess later.
    let by_provider_ref = match by_key {
        Some(_) => None,
        None => find_link_by_provider_ref(records, payments),
    };
    let candidates = [
        find_link_by_idempotency_row_id(records, payments),
        by_key,
        find_link_by_payment_id(records, payments),
        by_provider_ref,
    ];
    // The first that is sure, or else the first.
    let found = candidates
        .into_iter()
        .flatten()
        .min_by_key(|(_, basis)| std::cmp::Reverse(*basis));
    if let Some((link, basis)) = found {
        payments.relation.set_field_mapping("record", link, basis);
    }
    let is_by_id = payments
        .relation
        .field_mapping_for_role("record")
        .is_some_and(|link| link.composite_field_part("id").is_some());
    if let Some(id) = records.table.primary_key_column().filter(|_| is_by_id) {
        records
            .relation
            .set_field_mapping("id", ColumnRoleSource::One(id.name.clone()), Proven);
    }
}

/// Maps an idempotency record's column as `provider_ref` if it has the same name as the payment's provider id, such as
/// `charge_id`. Such a column is not the payment's own id.
fn map_charge_id_column_on_records(
    records: &mut LinkedTableMapping<'_>,
    payments: &LinkedTableMapping<'_>,
) {
    let Some(entry) = payments.relation.field_mapping_for_role("provider_ref") else {
        return;
    };
    let column = payments.relation.column("provider_ref");
    let Some(column) = column.and_then(|name| records.table.column(name)) else {
        return;
    };
    if records.table.is_foreign_key_column(column)
        || records.relation.column("key") == Some(&column.name)
    {
        return;
    }
    records.relation.unmap_column(&column.name);
    records
        .relation
        .set_field_mapping("provider_ref", entry.source.clone(), entry.basis);
}

fn link_via_single_column(role: &str, column: &str) -> ColumnRoleSource {
    ColumnRoleSource::Parts([(role.to_owned(), vec![column.to_owned()])].into())
}

/// Finds a link in which the payment stores the idempotency record's surrogate id.
fn find_link_by_idempotency_row_id(
    records: &LinkedTableMapping<'_>,
    payments: &LinkedTableMapping<'_>,
) -> Option<(ColumnRoleSource, Basis)> {
    let id = records.table.primary_key_column()?;
    if records.relation.column("key") == Some(&id.name) {
        return None;
    }
    let declared = payments.table.columns.iter().find(|column| {
        payments.table.referenced_column(column, records.table) == Some(id.name.as_str())
    });
    let named = payments.table.columns.iter().find(|column| {
        mentions_idempotency(column)
            && name_meanings(&column.name).contains(&Some(S::Id))
            && column.kind() == id.kind()
            && !payments.table.is_foreign_key_column(column)
    });
    let (column, basis) = declared
        .map(|column| (column, Proven))
        .or(named.map(|column| (column, Guess)))?;
    Some((link_via_single_column("id", &column.name), basis))
}

/// Finds a link in which the payment stores the idempotency record's key, and its scope if it has one.
fn find_link_by_idempotency_key(
    records: &LinkedTableMapping<'_>,
    payments: &LinkedTableMapping<'_>,
) -> Option<(ColumnRoleSource, Basis)> {
    // The key of a store of documents may be an expression.
    let key = records
        .relation
        .column("key")
        .or(records.relation.has("key").then_some(""))?;
    let columns = || payments.table.columns.iter();
    let declared = |name: &str| {
        columns()
            .find(|column| payments.table.referenced_column(column, records.table) == Some(name))
    };
    let is_client_key = |column: &&CatalogueColumn| {
        mentions_idempotency(column) && !is_provider_idempotency_key(column)
    };
    let same_name = payments
        .table
        .column(key)
        .filter(|column| payments.relation.column("id") != Some(&column.name));
    let (key_column, mut basis) = declared(key)
        .or_else(|| columns().find(is_client_key))
        .map(|column| (column, Proven))
        .or(same_name.map(|column| (column, Guess)))?;
    let mut parts = vec![("key".to_owned(), vec![key_column.name.clone()])];

    let scope = records.relation.mapped_values("scope");
    let mut scope_columns = Vec::new();
    for name in scope {
        // Without the whole scope, two tenants' records with the same key would share a payment.
        let column = declared(name).or(payments.table.column(name)).or_else(|| {
            basis = Guess;
            let (guess, _) =
                best_scoring_column(&roles::KEY_SCOPE_COLUMN_RULES, payments.table, &[])?;
            (scope.len() == 1).then_some(guess)
        })?;
        scope_columns.push(column.name.clone());
    }
    if !scope_columns.is_empty() {
        parts.push(("scope".to_owned(), scope_columns));
    }
    Some((ColumnRoleSource::Parts(parts.into_iter().collect()), basis))
}

/// Whether a column's name says that it holds the idempotency key that was sent to the provider.
pub(crate) fn is_provider_idempotency_key(column: &CatalogueColumn) -> bool {
    let name = name_meanings(&column.name);
    column.kind() != ColumnTypeKind::Whole
        && matches!(
            name.as_slice(),
            [Some(S::Provider), Some(S::Idempotency | S::Key)]
        )
}

/// Finds a link in which the idempotency record stores the payment's id.
fn find_link_by_payment_id(
    records: &LinkedTableMapping<'_>,
    payments: &LinkedTableMapping<'_>,
) -> Option<(ColumnRoleSource, Basis)> {
    let column = records
        .table
        .column(records.relation.column("payment_id")?)?;
    let id = payments.table.column(payments.relation.column("id")?)?;
    let basis = if records.table.referenced_column(column, payments.table) == Some(&id.name) {
        Proven
    } else if column.kind() == id.kind() && !records.table.is_foreign_key_column(column) {
        Guess
    } else {
        return None;
    };
    Some((link_via_single_column("payment_id", &id.name), basis))
}

/// Finds a link in which both the idempotency record and the payment store the provider's id of the charge.
fn find_link_by_provider_ref(
    records: &LinkedTableMapping<'_>,
    payments: &LinkedTableMapping<'_>,
) -> Option<(ColumnRoleSource, Basis)> {
    let on_record = records
        .relation
        .field_mapping_for_role("provider_ref")?
        .basis;
    let on_payment = payments
        .relation
        .field_mapping_for_role("provider_ref")?
        .basis;
    let column = payments.relation.column("provider_ref")?;
    // Under different names they may be the ids of two providers. Only rows can show that they are the same.
    (records.relation.column("provider_ref") == Some(column)).then(|| {
        (
            link_via_single_column("provider_ref", column),
            on_record.min(on_payment),
        )
    })
}

/// Whether a link needs no search in the finished records.
pub(super) fn is_settled(payments: &ProposedTableMapping) -> bool {
    payments
        .field_mapping_for_role("record")
        .is_some_and(|link| {
            link.basis != Guess
                || ["key", "id"]
                    .iter()
                    .any(|part| link.composite_field_part(part).is_some())
        })
}

/// Finds the link in what finished records hold: the payment's id, the provider's id, or the order of their request.
pub(super) fn find_in_finished_rows(
    sample: &Sample,
    records: &mut LinkedTableMapping<'_>,
    payments: &mut LinkedTableMapping<'_>,
) -> Sampled<()> {
    let rows = sample.newest_rows(records.table)?;
    let is_done = records
        .relation
        .test_states(sample, records.table, rows, &["done"])?;
    let finished = rows.iter().zip(is_done).filter(|(_, is_done)| *is_done);
    let finished: Vec<Row> = finished
        .take(FINISHED_RECORDS)
        .map(|(row, _)| row.clone())
        .collect();
    let candidates = payment_id_candidates(records, &finished);
    let values: BTreeSet<String> = candidates.iter().flat_map(Place::texts).collect();
    let mut named = Vec::new();
    for role in ["id", "provider_ref"] {
        named.extend_from_slice(payments.rows_with(sample, role, values.clone())?);
    }
    infer_idempotency_payment_link(records, payments, &candidates, &finished, &named);
    if !payments.relation.has("record")
        && let Some(field) = find_order_id_field_in_stored_requests(records, &finished)
    {
        let rows = payments.rows_with(sample, "order_id", field.order_ids())?;
        link_payments_by_order_id(records, payments, &field, rows);
    }
    Ok(())
}

impl LinkedTableMapping<'_> {
    fn rows_with<'s>(
        &self,
        sample: &'s Sample,
        role: &str,
        values: BTreeSet<String>,
    ) -> Sampled<&'s [Row]> {
        match self
            .relation
            .column(role)
            .and_then(|name| self.table.column(name))
        {
            Some(column) => sample.rows_with(self.table, &[(column, values)]),
            None => Ok(&[]),
        }
    }
}

/// Returns the columns and response fields of these records whose names suggest the id of a payment or a charge.
fn payment_id_candidates(records: &LinkedTableMapping<'_>, finished: &[Row]) -> Vec<Place> {
    let mut places = Place::all(records.table, finished);
    places.retain(|place| {
        let column = &place.column;
        // A text column may hold a response that is not JSON, and one such row would fail every query that casts it.
        let is_in_response = records.relation.column("response_body") == Some(&column.name)
            && column.kind() == ColumnTypeKind::Json;
        let is_key = records.table.primary_key_column() == Some(column)
            || records.relation.column("key") == Some(&column.name);
        name_suggests_payment_id(place.name())
            && if place.is_column() {
                !is_key
            } else {
                is_in_response
            }
    });
    places
}

fn name_suggests_payment_id(name: &str) -> bool {
    let has = |any: &[S]| means_any(name, any);
    has(&[
        S::Id,
        S::Reference,
        S::Payment,
        S::Movement,
        S::ProviderId,
        S::ProviderRef,
    ]) && !has(&[S::Order, S::Basket, S::Customer, S::Tenant, S::Account])
}

/// Finds the columns that link idempotency records to payments by comparing the values of completed rows, and adds that
/// link to the proposed table mapping. A certain link is preferred to an uncertain one.
fn infer_idempotency_payment_link(
    records: &mut LinkedTableMapping<'_>,
    payments: &mut LinkedTableMapping<'_>,
    candidates: &[Place],
    finished: &[Row],
    named: &[Row],
) {
    let mut found = Vec::new();
    for (role, payment_role) in [("payment_id", "id"), ("provider_ref", "provider_ref")] {
        let Some(column) = payments.relation.column(payment_role) else {
            continue;
        };
        for candidate in candidates {
            let basis = pair_records_with_payments(candidate, column, finished, named)
                .and_then(|pairs| link_basis(candidate, payment_role, payments.relation, &pairs));
            found.extend(basis.map(|basis| (basis, role, column, candidate)));
        }
    }
    let best = found
        .into_iter()
        .min_by_key(|(basis, ..)| std::cmp::Reverse(*basis));
    let Some((basis, role, column, candidate)) = best else {
        return;
    };
    let link = link_via_single_column(role, column);
    if candidate.is_column() {
        records.relation.unmap_column(&candidate.column.name);
    }
    records
        .relation
        .set_field_mapping(role, candidate.source(), basis);
    payments.relation.set_field_mapping("record", link, basis);
}

/// Pairs each idempotency record with the payment whose id it stores. Returns `None` unless the stored ids are distinct
/// and at least 90% of them match a payment.
fn pair_records_with_payments<'r>(
    candidate: &Place,
    column: &str,
    finished: &'r [Row],
    named: &'r [Row],
) -> Option<Vec<(&'r Row, &'r Row)>> {
    let mut values = BTreeSet::new();
    let mut pairs = Vec::new();
    for (position, record) in finished.iter().enumerate() {
        let Some(value) = candidate.text(position) else {
            continue;
        };
        let payment = named
            .iter()
            .find(|payment| row::column_text(payment, column).as_ref() == Some(&value));
        pairs.extend(payment.map(|payment| (record, payment)));
        if !values.insert(value) {
            return None;
        }
    }
    let mostly_found = pairs.len().saturating_mul(10) >= values.len().saturating_mul(9);
    (mostly_found && !pairs.is_empty()).then_some(pairs)
}

/// Returns how certain a proposed link between idempotency records and payments is. Small numeric ids can match by
/// chance, because every serial column counts from 1, so such a link needs a second value that agrees.
fn link_basis(
    candidate: &Place,
    payment_role: &str,
    payments: &ProposedTableMapping,
    pairs: &[(&Row, &Row)],
) -> Option<Basis> {
    let is_unmistakable = |(_, payment): &(&Row, &Row)| {
        let value = payments
            .column(payment_role)
            .and_then(|column| row::column_text(payment, column));
        value.is_some_and(|value| {
            value.len() >= MIN_DISTINCTIVE_ID_LENGTH || value.parse::<i64>().is_err()
        })
    };
    let has_second_value = |(record, payment): &(&Row, &Row)| {
        ["provider_ref", "order_id"]
            .into_iter()
            .filter(|role| *role != payment_role)
            .filter_map(|role| row::column_text(payment, payments.column(role)?))
            .filter(|value| value.parse::<i64>().is_err())
            .any(|value| {
                record
                    .values()
                    .any(|column| row::json_contains_text(column, &value))
            })
    };
    if pairs
        .iter()
        .all(|pair| is_unmistakable(pair) || has_second_value(pair))
    {
        return Some(Proven);
    }
    let name = name_meanings(candidate.name());
    let says_payment = name.contains(&Some(S::Payment)) || name.contains(&Some(S::Movement));
    let is_plain_id =
        candidate.path.len() == 1 && split_name_into_words(candidate.name()) == ["id"];
    (says_payment || is_plain_id).then_some(Guess)
}
