//! Finds and checks a link by key in the rows, and learns how the record's key is built from the payment's.
//!
//! Libraries often store more than the client's key, such as `POST:/payments:KEY`, or only its hash.

use std::collections::{BTreeMap, BTreeSet};

use mapping::ColumnRoleSource;

use super::link::LinkedTableMapping;
use crate::infer::basis::{Basis, Claim};
use crate::infer::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use crate::sample::row::{self, Row};
use crate::sample::{Missing, Sample, Sampled};

/// The number of recent payments whose idempotency keys are compared with those of the idempotency records.
const COMPARED_PAYMENT_COUNT: usize = 50;

/// A column's values have to be this long to be recognised inside the keys.
const MIN_KEY_LENGTH: usize = 8;

/// The values of [`key_part_expressions`] for one payment.
type KeyParts = Vec<Option<String>>;

/// The minimum length of a value that counts as part of an idempotency key. A shorter one may occur in a key by chance.
const MIN_KEY_PART_LENGTH: usize = 3;

/// The result of comparing the payments' idempotency keys with the keys of the records.
#[derive(Debug, PartialEq, Eq)]
enum IdempotencyKeyMatch {
    /// The proposed link by idempotency key stands, because payments and idempotency records store equal keys or
    /// because there are no rows to compare.
    AsProposed,
    /// The idempotency record's key is derived from the payment row by this SQL expression.
    Built(String),
    Nothing,
}

/// Links payments to records by the column whose values are the records' keys, or are part of them.
pub(super) fn find_key_column(
    records: &ProposedTableMapping,
    payments: &mut LinkedTableMapping<'_>,
    rows: &[Row],
    keys: &BTreeSet<String>,
) {
    let table = payments.table;
    let scope = records.mapped_values("scope");
    if !payments.relation.is_unsettled("record")
        || scope.iter().any(|name| table.column(name).is_none())
    {
        return;
    }
    let rows = rows.get(..COMPARED_PAYMENT_COUNT).unwrap_or(rows);
    let hits = |column: &CatalogueColumn| {
        let own = row::distinct_texts(rows, &column.name);
        let is_in_key = |value: &&String| {
            value.len() >= MIN_KEY_LENGTH && keys.iter().any(|key| key.contains(value.as_str()))
        };
        let count = own.iter().filter(is_in_key).count();
        (count >= 2 && count * 2 > keys.len().min(rows.len())).then_some(count)
    };
    let candidates = table.columns.iter().filter(|column| {
        matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid)
            && !table.holds_provider_ids(column)
    });
    let best = candidates.filter_map(|column| Some((hits(column)?, column)));
    let Some((_, column)) = best.max_by_key(|(count, _)| *count) else {
        return;
    };
    let role = payments.relation.field_mapped_to_column(&column.name);
    if role.is_some_and(|role| payments.relation.is_guess(role)) {
        payments.relation.unmap_column(&column.name);
    }
    let mut parts = BTreeMap::from([("key".to_owned(), vec![column.name.clone()])]);
    parts.extend((!scope.is_empty()).then(|| ("scope".to_owned(), scope.to_vec())));
    payments
        .relation
        .accept(Claim::proven("record", ColumnRoleSource::Parts(parts)));
}

fn key_column<'t>(
    table: &'t Table,
    payments: &ProposedTableMapping,
) -> Option<&'t CatalogueColumn> {
    let link = payments.field_mapping_for_role("record")?;
    table.column(link.composite_field_part("key")?.first()?)
}

/// The SQL that gives a payment the key of its record.
pub(super) fn key_sql(table: &Table, payments: &ProposedTableMapping) -> Option<String> {
    let built = payments.mapped_field_sql(table, IDEMPOTENCY_KEY_SQL_FIELD);
    built.or(key_column(table, payments).map(CatalogueColumn::text_sql))
}

/// Checks a link by key against the records' keys. Corrects it, or makes it a guess if it matches no row, and returns
/// whether it matches.
pub(super) fn verify(
    sample: &Sample,
    payments: &mut LinkedTableMapping<'_>,
    rows: &[Row],
    keys: &BTreeSet<String>,
) -> Sampled<bool> {
    let (table, mapping) = (payments.table, &mut *payments.relation);
    let Some(own) = key_column(table, mapping) else {
        return Ok(true);
    };
    if !row::distinct_texts(rows, &own.name).is_disjoint(keys) {
        return Ok(true);
    }
    let with_key = rows
        .iter()
        .filter(|row| row.get(&own.name).and_then(row::text).is_some());
    let rows: Vec<Row> = with_key.take(COMPARED_PAYMENT_COUNT).cloned().collect();
    let parts = key_part_expressions(table, own);
    let columns = Missing::gather(parts.iter().map(|sql| sample.evaluate(table, &rows, sql)))?;
    let of_row = |row: usize| {
        columns
            .iter()
            .map(|values| values.get(row).cloned().flatten())
            .collect()
    };
    let values: Vec<KeyParts> = (0..rows.len()).map(of_row).collect();
    match infer_key_expression(&parts, &values, &keys.iter().map(String::as_str).collect()) {
        IdempotencyKeyMatch::AsProposed => {}
        IdempotencyKeyMatch::Built(sql) => {
            mapping.accept(Claim::proven(
                IDEMPOTENCY_KEY_SQL_FIELD,
                ColumnRoleSource::Sql(sql),
            ));
            mapping.prove("record");
        }
        IdempotencyKeyMatch::Nothing => {
            if let Some(link) = mapping.remove_field_mapping("record") {
                mapping.set_field_mapping("record", link.source, Basis::Guess);
            }
            return Ok(false);
        }
    }
    Ok(true)
}

/// The number of leading [`key_part_expressions`] that yield the payment's idempotency key or a hash of it. The first
/// expression is the unhashed key.
const PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT: usize = 3;

/// Returns the SQL expressions over a payment from which an idempotency record's key may be built.
fn key_part_expressions(table: &Table, key: &CatalogueColumn) -> Vec<String> {
    let text = key.text_sql();
    let others = table.columns.iter().filter(|column| {
        column.name != key.name
            && matches!(
                column.kind(),
                ColumnTypeKind::Text | ColumnTypeKind::Whole | ColumnTypeKind::Uuid
            )
    });
    let forms: [String; PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT] = [
        text.clone(),
        format!("encode(sha256(convert_to({text}, 'UTF8')), 'hex')"),
        format!("md5({text})"),
    ];
    forms
        .into_iter()
        .chain(others.map(CatalogueColumn::text_sql))
        .collect()
}

fn infer_key_expression(
    parts: &[String],
    payments: &[KeyParts],
    stored: &BTreeSet<&str>,
) -> IdempotencyKeyMatch {
    let is_equal =
        |row: &KeyParts| matches!(row.first(), Some(Some(key)) if stored.contains(key.as_str()));
    if payments.is_empty() || stored.is_empty() || payments.iter().any(is_equal) {
        return IdempotencyKeyMatch::AsProposed;
    }
    let mut votes: BTreeMap<String, usize> = BTreeMap::new();
    for row in payments {
        let own: BTreeSet<String> = stored
            .iter()
            .flat_map(|key| sql_expressions_for_stored_key(parts, row, key))
            .collect();
        for sql in own {
            *votes.entry(sql).or_default() += 1;
        }
    }
    // Records expire, so older payments may have none. Among equals, a column beats a constant,
    // because the sample may have only one tenant.
    let best = votes
        .into_iter()
        .max_by_key(|(sql, count)| (*count, sql.matches("||").count()));
    match best {
        Some((sql, count)) if count * 2 > payments.len().min(stored.len()) => {
            IdempotencyKeyMatch::Built(sql)
        }
        Some(_) | None => IdempotencyKeyMatch::Nothing,
    }
}

/// Returns the candidate SQL expressions that build `stored`, the key of an idempotency record, from the column values
/// of one payment.
fn sql_expressions_for_stored_key(parts: &[String], row: &KeyParts, stored: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (nth, form) in parts
        .iter()
        .enumerate()
        .take(PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT)
    {
        let Some(Some(value)) = row.get(nth) else {
            continue;
        };
        for (position, _) in stored.match_indices(value) {
            let (before, rest) = stored.split_at(position);
            let after = rest.strip_prefix(value).unwrap_or_default();
            let is_apart = !before.ends_with(char::is_alphanumeric)
                && !after.starts_with(char::is_alphanumeric);
            if !is_apart && value.len() < MIN_KEY_PART_LENGTH {
                continue;
            }
            let join = |of: &dyn Fn(&str) -> Vec<String>| {
                [of(before), vec![form.clone()], of(after)]
                    .concat()
                    .join(" || ")
            };
            found.push(join(&literal_key_parts));
            found.push(join(&|text| key_parts_using_columns(text, parts, row)));
        }
    }
    found
}

fn literal_key_parts(text: &str) -> Vec<String> {
    Vec::from_iter((!text.is_empty()).then(|| quote_sql_literal(text)))
}

/// Splits part of a stored idempotency key into SQL literals and column references. The longest payment value that
/// occurs in the text, such as the tenant, is replaced by its column, and the rest is split in the same way.
fn key_parts_using_columns(text: &str, parts: &[String], row: &KeyParts) -> Vec<String> {
    let places = parts
        .iter()
        .enumerate()
        .skip(PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT)
        .filter_map(|(nth, sql)| {
            let value = row.get(nth)?.as_deref()?;
            let (before, after) = text.split_once(value)?;
            let is_apart = !before.ends_with(char::is_alphanumeric)
                && !after.starts_with(char::is_alphanumeric);
            is_apart.then_some((value.len(), before, sql, after))
        });
    match places.max_by_key(|(length, ..)| *length) {
        Some((_, before, sql, after)) => [
            key_parts_using_columns(before, parts, row),
            vec![sql.clone()],
            key_parts_using_columns(after, parts, row),
        ]
        .concat(),
        None => literal_key_parts(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn infer_key_match_for_stored_keys(stored: &[&str]) -> IdempotencyKeyMatch {
        let parts = ["key", "sha", "md5", "tenant"].map(str::to_owned);
        let rows = [
            ["k1", "aaa1", "bbb1", "7"],
            ["k2", "aaa2", "bbb2", "8"],
            ["k3", "aaa3", "bbb3", "9"],
        ];
        let rows = rows.map(|row| row.map(|text| Some(text.to_owned())).to_vec());
        infer_key_expression(&parts, &rows, &stored.iter().copied().collect())
    }

    #[test]
    fn stored_idempotency_key_format_is_inferred_from_constants_columns_and_hashes() {
        for (stored, sql) in [
            (
                ["POST:/pay:k1", "POST:/pay:k2", "PUT:/x:k9"],
                "'POST:/pay:' || key",
            ),
            (
                ["7/k1.v2", "8/k2.v2", "9/k3.v2"],
                "tenant || '/' || key || '.v2'",
            ),
            (["idem:aaa1", "idem:aaa2", "idem:aaa3"], "'idem:' || sha"),
        ] {
            assert_eq!(
                infer_key_match_for_stored_keys(&stored),
                IdempotencyKeyMatch::Built(sql.to_owned())
            );
        }
    }

    #[test]
    fn no_link_is_inferred_from_keys_without_a_common_pattern() {
        assert_eq!(
            infer_key_match_for_stored_keys(&["k1", "other"]),
            IdempotencyKeyMatch::AsProposed
        );
        assert_eq!(
            infer_key_match_for_stored_keys(&["ann:k1", "bob:k2", "cy:k3"]),
            IdempotencyKeyMatch::Nothing
        );
        assert_eq!(
            infer_key_match_for_stored_keys(&["x", "y"]),
            IdempotencyKeyMatch::Nothing
        );
    }
}
