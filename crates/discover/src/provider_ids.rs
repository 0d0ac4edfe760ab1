//! Finds the provider's ids by their values: in a column, or in a JSON document that a column holds.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::catalogue::{Column, Kind, Table};
use super::row::{self, Row};
use mapping::Source;

/// The prefixes of Stripe's ids that lead to a charge. The most direct one comes first.
const PREFIXES: &[&str] = &["pi", "ch", "py", SESSION, "in", "po"];

/// A Checkout Session exists before its payment intent does.
const SESSION: &str = "cs";

/// How deep in a JSON document an id is looked for.
const DEEPEST: usize = 4;

/// The most places that are combined into one expression.
const MOST_PLACES: usize = 3;

/// A column, or a field of its JSON document, that holds provider ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdPlace {
    pub column: String,
    /// The keys that lead to the field; empty for the column itself.
    path: Vec<String>,
    /// Positions in [`PREFIXES`].
    prefixes: BTreeSet<usize>,
    /// The numbers of the sampled rows that have an id here.
    rows: BTreeSet<usize>,
}

/// The position of an id's prefix in [`PREFIXES`]. A word such as `in_progress` and a client secret are no ids.
fn prefix(value: &str) -> Option<usize> {
    let (prefix, rest) = value.split_once('_')?;
    let is_id = rest.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && rest
            .chars()
            .any(|c| c.is_ascii_digit() || c.is_ascii_uppercase())
        && !rest.contains("_secret_");
    PREFIXES.iter().position(|known| is_id && *known == prefix)
}

pub(super) fn is_provider_id(value: &str) -> bool {
    prefix(value).is_some()
}

/// The SQL condition that a text is a provider id.
pub(super) fn id_condition(expression: &str) -> String {
    format!("{expression} ~ '^({})_'", PREFIXES.join("|"))
}

/// Every place that holds ids in these rows. Columns come before JSON fields, and direct ids before others.
pub(super) fn find(table: &Table, rows: &[Row]) -> Vec<IdPlace> {
    let mut places: Vec<IdPlace> = table
        .columns
        .iter()
        .filter(|column| matches!(column.kind(), Kind::Text | Kind::Json))
        .flat_map(|column| places_in(column, rows))
        .collect();
    places.sort_by_key(|place| {
        (
            !place.is_column(),
            place.prefixes.first().copied(),
            std::cmp::Reverse(place.rows.len()),
            place.path.len(),
        )
    });
    places
}

fn places_in(column: &Column, rows: &[Row]) -> Vec<IdPlace> {
    let mut by_path: BTreeMap<Vec<String>, Vec<(usize, String)>> = BTreeMap::new();
    for (number, row) in rows.iter().enumerate() {
        let Some(stored) = row.get(&column.name) else {
            continue;
        };
        // SQL cannot follow a path into a JSON string, so only a text column is parsed.
        let (document, paths) = if column.kind() == Kind::Json {
            (stored.clone(), row::paths(stored))
        } else {
            let document = row::parsed(stored);
            let paths = [row::paths(&document), vec![Vec::new()]].concat();
            (document, paths)
        };
        for path in paths {
            let value = path.iter().try_fold(&document, Value::get);
            if let Some(id) = value
                .and_then(Value::as_str)
                .filter(|id| is_provider_id(id))
                && path.len() <= DEEPEST
                && path.iter().all(|key| row::is_field_name(key))
            {
                let ids = by_path.entry(path).or_default();
                ids.push((number, id.to_owned()));
            }
        }
    }
    by_path
        .into_iter()
        .filter(|(_, ids)| are_mostly_distinct(ids))
        .map(|(path, ids)| IdPlace {
            column: column.name.clone(),
            path,
            prefixes: ids.iter().filter_map(|(_, id)| prefix(id)).collect(),
            rows: ids.iter().map(|(number, _)| *number).collect(),
        })
        .collect()
}

/// An id that many rows share, such as that of the payout which settled them, does not name a payment.
fn are_mostly_distinct(ids: &[(usize, String)]) -> bool {
    let distinct: BTreeSet<&String> = ids.iter().map(|(_, id)| id).collect();
    distinct.len().saturating_mul(3) > ids.len()
}

/// The best place, followed by those that have an id where it has none.
pub(super) fn source(table: &Table, places: &[&IdPlace]) -> Option<Source> {
    let mut covered = BTreeSet::new();
    let mut chosen = Vec::new();
    for place in places {
        // Even if every sampled row is paid, a stuck one would have only its session.
        let is_stored_first = place.is_column() && place.holds_sessions();
        if is_stored_first || !place.rows.is_subset(&covered) {
            covered.extend(&place.rows);
            chosen.push(*place);
        }
    }
    chosen.truncate(MOST_PLACES);
    match chosen.as_slice() {
        [] => None,
        [only] if only.is_column() => Some(Source::One(only.column.clone())),
        [only] => only.expression(table).map(Source::Sql),
        several => {
            let parts: Vec<String> = several
                .iter()
                .filter_map(|place| place.expression(table))
                .map(|part| format!("nullif({part}, '')"))
                .collect();
            Some(Source::Sql(format!("coalesce({})", parts.join(", "))))
        }
    }
}

impl IdPlace {
    pub(super) fn is_column(&self) -> bool {
        self.path.is_empty()
    }

    pub(super) fn holds_sessions(&self) -> bool {
        self.prefix_names().all(|prefix| prefix == SESSION)
    }

    fn prefix_names(&self) -> impl Iterator<Item = &'static str> {
        self.prefixes
            .iter()
            .filter_map(|position| PREFIXES.get(*position).copied())
    }

    fn expression(&self, table: &Table) -> Option<String> {
        let column = table.column(&self.column)?;
        let Some((last, parents)) = self.path.split_last() else {
            return Some(column.written.clone());
        };
        if column.kind() == Kind::Json {
            let mut steps = vec![column.written.clone()];
            steps.extend(parents.iter().map(|key| format!("-> '{key}'")));
            steps.push(format!("->> '{last}'"));
            return Some(steps.join(" "));
        }
        // A cast to json would fail every query as soon as one row is empty or malformed. A pattern cannot fail.
        let prefixes = self.prefix_names().collect::<Vec<_>>().join("|");
        Some(format!(
            "substring({} from '\"{last}\" *: *\"((?:{prefixes})_[A-Za-z0-9_]+)\"')",
            column.written
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_words_secrets_and_other_objects_are_no_ids() {
        for id in ["pi_3NqA8kLx02", "cs_test_a1B2", "py_1", "in_1PqR"] {
            assert!(is_provider_id(id), "{id}");
        }
        for other in [
            "in_progress",
            "pi_3Nq_secret_Yx1",
            "cus_9Ab",
            "re_3Nq",
            "pi_",
            "pi_1 failed",
        ] {
            assert!(!is_provider_id(other), "{other}");
        }
    }
}
