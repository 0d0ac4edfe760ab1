//! Checks a link by key against the rows, and learns how the record's key is built from the payment's.
//!
//! Libraries often store more than the client's key, such as `POST:/payments:KEY`, or only its hash.

use std::collections::{BTreeMap, BTreeSet};

use super::catalogue::{Column, Kind, Table, literal};
use super::proposal::KEY_EXPRESSION;
use super::values::Values;
use super::{Certainty, Discovery, Inspector};
use mapping::Source;

/// The number of recent payments that are compared.
const PAYMENTS: usize = 50;

/// The number of recent records that are compared. Other routes of the service write records too.
const RECORDS: usize = 5_000;

/// A shorter value may be part of a key by chance.
const SHORTEST_PART: usize = 3;

/// What the rows say about a link.
#[derive(Debug, PartialEq, Eq)]
enum KeyMatch {
    /// The keys are equal, or there are no rows to compare.
    AsProposed,
    /// This expression over the payment gives the record's key.
    Built(String),
    Nothing,
}

impl Inspector<'_> {
    /// Corrects the link, or marks it as unsure if it matches no row. Returns whether it does match.
    pub(super) async fn check_key_link(&self, found: &mut Discovery) -> bool {
        let result = self.match_keys(found).await;
        let Some(payments) = &mut found.proposal.payments else {
            return true;
        };
        match result.unwrap_or(KeyMatch::AsProposed) {
            KeyMatch::AsProposed => {}
            KeyMatch::Built(sql) => {
                payments.set(KEY_EXPRESSION, Source::Sql(sql), Certainty::Sure);
                payments.confirm("record");
            }
            KeyMatch::Nothing => {
                if let Some(link) = payments.remove("record") {
                    payments.set("record", link.source, Certainty::Unsure);
                }
                return false;
            }
        }
        true
    }

    async fn match_keys(&self, found: &Discovery) -> Option<KeyMatch> {
        let (table, payments) = found.payments()?;
        let (record_table, records) = found.separate_records()?;
        let own = table.column(payments.get("record")?.part("key")?.first()?)?;
        let stored = [records.sql(record_table, "key")?];
        let stored = self
            .read_values(record_table, &stored, "true", RECORDS)
            .await;
        let stored: BTreeSet<&str> = stored.iter().filter_map(|row| row.get(0)).collect();
        let parts = parts(table, own);
        let has_key = format!("{} <> ''", own.text_sql());
        let rows = self.read_values(table, &parts, &has_key, PAYMENTS).await;
        Some(learn(&parts, &rows, &stored))
    }
}

/// The number of [`parts`] that are forms of the payment's key. The first is the key itself.
const FORMS: usize = 3;

/// The expressions of which a record's key may consist.
fn parts(table: &Table, key: &Column) -> Vec<String> {
    let text = key.text_sql();
    let others = table.columns.iter().filter(|column| {
        column.name != key.name && matches!(column.kind(), Kind::Text | Kind::Whole | Kind::Uuid)
    });
    let forms: [String; FORMS] = [
        text.clone(),
        format!("encode(sha256(convert_to({text}, 'UTF8')), 'hex')"),
        format!("md5({text})"),
    ];
    forms
        .into_iter()
        .chain(others.map(Column::text_sql))
        .collect()
}

fn learn(parts: &[String], payments: &[Values], stored: &BTreeSet<&str>) -> KeyMatch {
    let is_equal = |row: &Values| row.get(0).is_some_and(|key| stored.contains(key));
    if payments.is_empty() || stored.is_empty() || payments.iter().any(is_equal) {
        return KeyMatch::AsProposed;
    }
    let mut votes: BTreeMap<String, usize> = BTreeMap::new();
    for row in payments {
        let own: BTreeSet<String> = stored
            .iter()
            .flat_map(|key| expressions(parts, row, key))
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
        Some((sql, count)) if count * 2 > payments.len().min(stored.len()) => KeyMatch::Built(sql),
        Some(_) | None => KeyMatch::Nothing,
    }
}

/// The expressions that give this stored key for one payment.
fn expressions(parts: &[String], row: &Values, stored: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (nth, form) in parts.iter().enumerate().take(FORMS) {
        let Some(value) = row.get(nth) else { continue };
        for (position, _) in stored.match_indices(value) {
            let (before, rest) = stored.split_at(position);
            let after = rest.strip_prefix(value).unwrap_or_default();
            let is_apart = !before.ends_with(char::is_alphanumeric)
                && !after.starts_with(char::is_alphanumeric);
            if !is_apart && value.len() < SHORTEST_PART {
                continue;
            }
            let join = |of: &dyn Fn(&str) -> Vec<String>| {
                [of(before), vec![form.clone()], of(after)]
                    .concat()
                    .join(" || ")
            };
            found.push(join(&constant));
            found.push(join(&|text| with_column(text, parts, row)));
        }
    }
    found
}

fn constant(text: &str) -> Vec<String> {
    Vec::from_iter((!text.is_empty()).then(|| literal(text)))
}

/// Writes a text with the longest value of the payment in it, such as its tenant, as that column.
fn with_column(text: &str, parts: &[String], row: &Values) -> Vec<String> {
    let places = parts
        .iter()
        .enumerate()
        .skip(FORMS)
        .filter_map(|(nth, sql)| {
            let value = row.get(nth)?;
            let (before, after) = text.split_once(value)?;
            let is_apart = !before.ends_with(char::is_alphanumeric)
                && !after.starts_with(char::is_alphanumeric);
            is_apart.then_some((value.len(), before, sql, after))
        });
    match places.max_by_key(|(length, ..)| *length) {
        Some((_, before, sql, after)) => [
            with_column(before, parts, row),
            vec![sql.clone()],
            with_column(after, parts, row),
        ]
        .concat(),
        None => constant(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learned(stored: &[&str]) -> KeyMatch {
        let parts = ["key", "sha", "md5", "tenant"].map(str::to_owned);
        let rows = [
            ["k1", "aaa1", "bbb1", "7"],
            ["k2", "aaa2", "bbb2", "8"],
            ["k3", "aaa3", "bbb3", "9"],
        ];
        let rows = rows.map(|row| Values::of(&row));
        learn(&parts, &rows, &stored.iter().copied().collect())
    }

    #[test]
    fn the_record_s_key_is_built_from_constants_columns_and_hashes() {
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
            assert_eq!(learned(&stored), KeyMatch::Built(sql.to_owned()));
        }
    }

    #[test]
    fn keys_that_share_no_rule_are_no_link() {
        assert_eq!(learned(&["k1", "other"]), KeyMatch::AsProposed);
        assert_eq!(learned(&["ann:k1", "bob:k2", "cy:k3"]), KeyMatch::Nothing);
        assert_eq!(learned(&["x", "y"]), KeyMatch::Nothing);
    }
}
