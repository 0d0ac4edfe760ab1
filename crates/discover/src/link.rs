//! Finds the link between an idempotency record and its payment: in the catalogue first, then in finished rows.

use std::collections::BTreeSet;

use serde_json::Value;

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::choose;
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::records::says_idempotency;
use super::roles;
use super::row::{self, Row};
use mapping::Source;

/// An id this long, such as a UUID, does not equal another by chance.
const UNMISTAKABLE_LENGTH: usize = 16;

/// A table and the roles that are proposed for it.
pub(super) struct Side<'a> {
    pub(super) table: &'a Table,
    pub(super) relation: &'a mut Relation,
}

/// Sets `record` on the payments where constraints or column names show the link.
pub(super) fn from_catalogue(records: &mut Side<'_>, payments: &mut Side<'_>) {
    share_provider_ref(records, payments);
    let candidates = [
        by_record_id(records, payments),
        by_key(records, payments),
        by_payment_id(records, payments),
        by_provider_ref(records, payments),
    ];
    // The first that is sure, or else the first.
    let found = candidates
        .into_iter()
        .flatten()
        .min_by_key(|(_, certainty)| std::cmp::Reverse(*certainty));
    if let Some((link, certainty)) = found {
        payments.relation.set("record", link, certainty);
    }
    let is_by_id = payments
        .relation
        .get("record")
        .is_some_and(|link| link.part("id").is_some());
    if let Some(id) = records.table.primary_column().filter(|_| is_by_id) {
        records
            .relation
            .set("id", Source::One(id.name.clone()), Sure);
    }
}

/// A column with the same name as the payment's provider id, such as `charge_id`, is not the payment's own id.
fn share_provider_ref(records: &mut Side<'_>, payments: &Side<'_>) {
    let Some(entry) = payments.relation.get("provider_ref") else {
        return;
    };
    let column = payments.relation.column("provider_ref");
    let Some(column) = column.and_then(|name| records.table.column(name)) else {
        return;
    };
    if records.table.is_link(column) || records.relation.column("key") == Some(&column.name) {
        return;
    }
    records.relation.remove_column(&column.name);
    records
        .relation
        .set("provider_ref", entry.source.clone(), entry.certainty);
}

fn link(role: &str, column: &str) -> Source {
    Source::Parts([(role.to_owned(), vec![column.to_owned()])].into())
}

/// The payment stores the record's surrogate id.
fn by_record_id(records: &Side<'_>, payments: &Side<'_>) -> Option<(Source, Certainty)> {
    let id = records.table.primary_column()?;
    if records.relation.column("key") == Some(&id.name) {
        return None;
    }
    let declared =
        payments.table.columns.iter().find(|column| {
            payments.table.reference(column, records.table) == Some(id.name.as_str())
        });
    let named = payments.table.columns.iter().find(|column| {
        says_idempotency(column)
            && senses(&column.name).contains(&Some(S::Id))
            && column.kind() == id.kind()
            && !payments.table.is_link(column)
    });
    let (column, certainty) = declared
        .map(|column| (column, Sure))
        .or(named.map(|column| (column, Unsure)))?;
    Some((link("id", &column.name), certainty))
}

/// The payment stores the record's key, and its scope if it has one.
fn by_key(records: &Side<'_>, payments: &Side<'_>) -> Option<(Source, Certainty)> {
    let key = records.relation.column("key")?;
    let columns = || payments.table.columns.iter();
    let declared = |name: &str| {
        columns().find(|column| payments.table.reference(column, records.table) == Some(name))
    };
    let is_client_key = |column: &&Column| says_idempotency(column) && !is_provider_key(column);
    let same_name = payments
        .table
        .column(key)
        .filter(|column| payments.relation.column("id") != Some(&column.name));
    let (key_column, mut certainty) = declared(key)
        .or_else(|| columns().find(is_client_key))
        .map(|column| (column, Sure))
        .or(same_name.map(|column| (column, Unsure)))?;
    let mut parts = vec![("key".to_owned(), vec![key_column.name.clone()])];

    let scope = records.relation.words("scope");
    let mut scope_columns = Vec::new();
    for name in scope {
        // Without the whole scope, two tenants' records with the same key would share a payment.
        let column = declared(name).or(payments.table.column(name)).or_else(|| {
            certainty = Unsure;
            let (guess, _) = choose(&roles::SCOPE, payments.table, &[])?;
            (scope.len() == 1).then_some(guess)
        })?;
        scope_columns.push(column.name.clone());
    }
    if !scope_columns.is_empty() {
        parts.push(("scope".to_owned(), scope_columns));
    }
    Some((Source::Parts(parts.into_iter().collect()), certainty))
}

/// Whether a column's name says that it holds the idempotency key that was sent to the provider.
pub(super) fn is_provider_key(column: &Column) -> bool {
    let name = senses(&column.name);
    column.kind() != Kind::Whole
        && matches!(
            name.as_slice(),
            [Some(S::Provider), Some(S::Idempotency | S::Key)]
        )
}

/// The record stores the payment's id.
fn by_payment_id(records: &Side<'_>, payments: &Side<'_>) -> Option<(Source, Certainty)> {
    let column = records
        .table
        .column(records.relation.column("payment_id")?)?;
    let id = payments.table.column(payments.relation.column("id")?)?;
    let certainty = if records.table.reference(column, payments.table) == Some(&id.name) {
        Sure
    } else if column.kind() == id.kind() && !records.table.is_link(column) {
        Unsure
    } else {
        return None;
    };
    Some((link("payment_id", &id.name), certainty))
}

/// Both rows store the provider's id of the charge.
fn by_provider_ref(records: &Side<'_>, payments: &Side<'_>) -> Option<(Source, Certainty)> {
    let on_record = records.relation.get("provider_ref")?.certainty;
    let on_payment = payments.relation.get("provider_ref")?.certainty;
    let column = payments.relation.column("provider_ref")?;
    // Under different names they may be the ids of two providers. Only rows can show that they are the same.
    (records.relation.column("provider_ref") == Some(column))
        .then(|| (link("provider_ref", column), on_record.min(on_payment)))
}

/// A column of the record, or a field of its JSON response, that may identify the payment.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Candidate {
    column: String,
    /// The keys that lead to the field; empty for the column itself.
    path: Vec<String>,
}

impl Candidate {
    pub(super) fn value(&self, record: &Row) -> Option<String> {
        let column = record.get(&self.column)?;
        row::text(self.path.iter().try_fold(column, Value::get)?)
    }

    fn name(&self) -> &str {
        self.path.last().unwrap_or(&self.column)
    }

    fn source(&self, table: &Table) -> Option<Source> {
        let Some((last, parents)) = self.path.split_last() else {
            return Some(Source::One(self.column.clone()));
        };
        let mut steps = vec![table.column(&self.column)?.written.clone()];
        steps.extend(parents.iter().map(|key| format!("-> '{key}'")));
        steps.push(format!("->> '{last}'"));
        Some(Source::Sql(steps.join(" ")))
    }
}

/// The columns and response fields of these records whose names suggest the id of a payment or a charge.
pub(super) fn candidates(table: &Table, records: &Relation, finished: &[Row]) -> Vec<Candidate> {
    let whole_column = |column: &str| Candidate {
        column: column.to_owned(),
        path: Vec::new(),
    };
    let mut found: Vec<Candidate> = table
        .columns
        .iter()
        .filter(|column| table.primary_column() != Some(column))
        .filter(|column| records.column("key") != Some(&column.name))
        .map(|column| whole_column(&column.name))
        .collect();
    // A text column may hold a response that is not JSON, and one such row would fail every query that casts it.
    let body = records
        .column("response_body")
        .and_then(|name| table.column(name))
        .filter(|column| column.kind() == Kind::Json);
    if let Some(body) = body {
        let paths: BTreeSet<Vec<String>> = finished
            .iter()
            .filter_map(|record| record.get(&body.name))
            .flat_map(row::paths)
            .filter(|path| path.len() <= 3 && path.iter().all(|key| row::is_field_name(key)))
            .collect();
        found.extend(paths.into_iter().map(|path| Candidate {
            path,
            ..whole_column(&body.name)
        }));
    }
    found.retain(|candidate| may_name_payment(candidate.name()));
    found
}

fn may_name_payment(name: &str) -> bool {
    let name = senses(name);
    let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
    has(&[
        S::Id,
        S::Reference,
        S::Payment,
        S::Movement,
        S::ProviderId,
        S::ProviderRef,
    ]) && !has(&[S::Order, S::Basket, S::Customer, S::Tenant, S::Account])
}

/// Sets the link that finished records and the payments they name bear out. A sure one is preferred.
pub(super) fn from_rows(
    records: &mut Side<'_>,
    payments: &mut Side<'_>,
    finished: &[Row],
    named: &[Row],
) {
    let candidates = candidates(records.table, records.relation, finished);
    let mut found = Vec::new();
    for (role, payment_role) in [("payment_id", "id"), ("provider_ref", "provider_ref")] {
        let Some(column) = payments.relation.column(payment_role) else {
            continue;
        };
        for candidate in &candidates {
            let certainty = pairs(candidate, column, finished, named)
                .and_then(|pairs| judge(candidate, payment_role, payments.relation, &pairs));
            found.extend(certainty.map(|certainty| (certainty, role, column, candidate)));
        }
    }
    let best = found
        .into_iter()
        .min_by_key(|(certainty, ..)| std::cmp::Reverse(*certainty));
    let Some((certainty, role, column, candidate)) = best else {
        return;
    };
    let Some(source) = candidate.source(records.table) else {
        return;
    };
    let link = link(role, column);
    if candidate.path.is_empty() {
        records.relation.remove_column(&candidate.column);
    }
    records.relation.set(role, source, certainty);
    payments.relation.set("record", link, certainty);
}

/// Each record with the payment that it names. `None` unless the values are distinct and nine in ten name a payment.
fn pairs<'r>(
    candidate: &Candidate,
    column: &str,
    finished: &'r [Row],
    named: &'r [Row],
) -> Option<Vec<(&'r Row, &'r Row)>> {
    let mut values = BTreeSet::new();
    let mut pairs = Vec::new();
    for record in finished {
        let Some(value) = candidate.value(record) else {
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

/// Small numbers match by chance, because every serial column counts from 1. They need a second value that agrees.
fn judge(
    candidate: &Candidate,
    payment_role: &str,
    payments: &Relation,
    pairs: &[(&Row, &Row)],
) -> Option<Certainty> {
    let is_unmistakable = |(record, _): &(&Row, &Row)| {
        candidate.value(record).is_some_and(|value| {
            value.len() >= UNMISTAKABLE_LENGTH || value.parse::<i64>().is_err()
        })
    };
    let has_second_value = |(record, payment): &(&Row, &Row)| {
        ["provider_ref", "order_id"]
            .into_iter()
            .filter(|role| *role != payment_role)
            .filter_map(|role| row::column_text(payment, payments.column(role)?))
            .filter(|value| value.parse::<i64>().is_err())
            .any(|value| record.values().any(|column| row::contains(column, &value)))
    };
    if pairs
        .iter()
        .all(|pair| is_unmistakable(pair) || has_second_value(pair))
    {
        return Some(Sure);
    }
    let name = senses(candidate.name());
    let says_payment = name.contains(&Some(S::Payment)) || name.contains(&Some(S::Movement));
    let is_plain_id = candidate.path.len() == 1 && words(candidate.name()) == ["id"];
    (says_payment || is_plain_id).then_some(Unsure)
}
