//! Checks a link by key against the rows, and learns how the record's key is built from the payment's.
//!
//! Libraries often store more than the client's key, such as `POST:/payments:KEY`, or only its hash.

use std::collections::{BTreeMap, BTreeSet};

use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use super::proposal::IDEMPOTENCY_KEY_SQL_FIELD;
use super::values::SampledRowValues;
use super::{Basis, DatabaseInspector, DiscoveredDatabase};
use mapping::ColumnRoleSource;

/// The number of recent payments whose idempotency keys are compared with those of the idempotency records.
const COMPARED_PAYMENT_COUNT: usize = 50;

/// The number of recent idempotency records whose keys are compared with those of the payments. The service's other
/// endpoints write such records too.
const COMPARED_IDEMPOTENCY_KEY_COUNT: usize = 5_000;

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

impl DatabaseInspector<'_> {
    /// Checks the proposed link from payments to idempotency records against the rows. Corrects it, or marks it as
    /// unsure if it matches no row, and returns whether it matches.
    pub(super) async fn verify_idempotency_key_link(&self, found: &mut DiscoveredDatabase) -> bool {
        let result = self.compare_idempotency_keys(found).await;
        let Some(payments) = &mut found.proposal.payments else {
            return true;
        };
        match result.unwrap_or(IdempotencyKeyMatch::AsProposed) {
            IdempotencyKeyMatch::AsProposed => {}
            IdempotencyKeyMatch::Built(sql) => {
                payments.set_field_mapping(
                    IDEMPOTENCY_KEY_SQL_FIELD,
                    ColumnRoleSource::Sql(sql),
                    Basis::Proven,
                );
                payments.prove("record");
            }
            IdempotencyKeyMatch::Nothing => {
                if let Some(link) = payments.remove_field_mapping("record") {
                    payments.set_field_mapping("record", link.source, Basis::Guess);
                }
                return false;
            }
        }
        true
    }

    async fn compare_idempotency_keys(
        &self,
        found: &DiscoveredDatabase,
    ) -> Option<IdempotencyKeyMatch> {
        let (table, payments) = found.mapped_payments_table()?;
        let (record_table, records) = found.separate_idempotency_table()?;
        let own = table.column(
            payments
                .field_mapping_for_role("record")?
                .composite_field_part("key")?
                .first()?,
        )?;
        let stored = [records.mapped_field_sql(record_table, "key")?];
        let stored = self
            .evaluate_sql_on_newest_rows(
                record_table,
                &stored,
                "true",
                COMPARED_IDEMPOTENCY_KEY_COUNT,
            )
            .await;
        let stored: BTreeSet<&str> = stored.iter().filter_map(|row| row.get(0)).collect();
        let parts = key_part_expressions(table, own);
        let has_key = format!("{} <> ''", own.text_sql());
        let rows = self
            .evaluate_sql_on_newest_rows(table, &parts, &has_key, COMPARED_PAYMENT_COUNT)
            .await;
        Some(infer_key_expression(&parts, &rows, &stored))
    }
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
    payments: &[SampledRowValues],
    stored: &BTreeSet<&str>,
) -> IdempotencyKeyMatch {
    let is_equal = |row: &SampledRowValues| row.get(0).is_some_and(|key| stored.contains(key));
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
fn sql_expressions_for_stored_key(
    parts: &[String],
    row: &SampledRowValues,
    stored: &str,
) -> Vec<String> {
    let mut found = Vec::new();
    for (nth, form) in parts
        .iter()
        .enumerate()
        .take(PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT)
    {
        let Some(value) = row.get(nth) else { continue };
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
fn key_parts_using_columns(text: &str, parts: &[String], row: &SampledRowValues) -> Vec<String> {
    let places = parts
        .iter()
        .enumerate()
        .skip(PLAIN_OR_HASHED_KEY_EXPRESSION_COUNT)
        .filter_map(|(nth, sql)| {
            let value = row.get(nth)?;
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
        let rows = rows.map(|row| SampledRowValues::from_texts(&row));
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
