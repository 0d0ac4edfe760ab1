//! Finds the provider's ids by their values: in a column, or in a JSON document that a column holds.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::row::{self, Row};
use mapping::ColumnRoleSource;

/// The prefixes of Stripe's ids that lead to a charge. The most direct one comes first.
const STRIPE_ID_PREFIXES: &[&str] = &["pi", "ch", "py", CHECKOUT_SESSION_PREFIX, "in", "po"];

/// The id prefix of a Checkout Session, which exists before its payment intent does.
const CHECKOUT_SESSION_PREFIX: &str = "cs";

/// What follows the id in a client secret.
const SECRET_MARK: &str = "_secret_";

/// The maximum depth at which a provider id is looked for in a JSON document.
const MAX_JSON_DEPTH: usize = 4;

/// The maximum number of id columns or JSON fields that are combined into one expression.
const MAX_ID_LOCATIONS: usize = 3;

/// A column, or a field of its JSON document, that holds provider ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderIdLocation {
    pub column: String,
    /// The path of JSON keys to the field that holds the provider ids. It is empty if the whole column holds them.
    path: Vec<String>,
    /// The prefixes of the provider ids that were found in this column or JSON field, as indexes into
    /// [`STRIPE_ID_PREFIXES`].
    prefixes: BTreeSet<usize>,
    /// The indexes of the sampled rows that have a provider id in this column or JSON field.
    rows: BTreeSet<usize>,
    stored_as: StoredAs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StoredAs {
    Id,
    /// The id is the beginning of a client secret, whose rest must not be shown or sent.
    ClientSecret,
}

/// Returns the index of a Stripe id's prefix in [`STRIPE_ID_PREFIXES`], or `None` if the value is not such an id. A
/// word such as `in_progress` and a client secret do not count as ids.
fn id_prefix_position(value: &str) -> Option<usize> {
    let (prefix, rest) = value.split_once('_')?;
    let is_id = rest.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && rest
            .chars()
            .any(|c| c.is_ascii_digit() || c.is_ascii_uppercase())
        && !rest.contains(SECRET_MARK);
    STRIPE_ID_PREFIXES
        .iter()
        .position(|known| is_id && *known == prefix)
}

pub(super) fn is_provider_id(value: &str) -> bool {
    id_prefix_position(value).is_some()
}

/// The SQL condition that a text is a provider id.
pub(super) fn looks_like_provider_id_sql(expression: &str) -> String {
    format!("{expression} ~ '^({})_'", STRIPE_ID_PREFIXES.join("|"))
}

/// Returns every column and JSON field that holds provider ids in these rows. Columns come before JSON fields, and
/// direct charge ids before others. Client secrets count only if the table has no plain id.
pub(super) fn find_provider_id_locations(table: &Table, rows: &[Row]) -> Vec<ProviderIdLocation> {
    let mut places: Vec<ProviderIdLocation> = table
        .columns
        .iter()
        .filter(|column| matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Json))
        .flat_map(|column| id_locations_in_column(column, rows))
        .collect();
    if places.is_empty() {
        let columns = table.columns.iter();
        places.extend(columns.filter_map(|column| client_secrets_in_column(column, rows)));
    }
    places.sort_by_key(|place| {
        (
            !place.is_whole_column(),
            place.prefixes.first().copied(),
            std::cmp::Reverse(place.rows.len()),
            place.path.len(),
        )
    });
    places
}

fn id_locations_in_column(column: &CatalogueColumn, rows: &[Row]) -> Vec<ProviderIdLocation> {
    let mut by_path: BTreeMap<Vec<String>, Vec<(usize, String)>> = BTreeMap::new();
    for (number, row) in rows.iter().enumerate() {
        let Some(stored) = row.get(&column.name) else {
            continue;
        };
        // SQL cannot follow a path into a JSON string, so only a text column is parsed.
        let (document, paths) = if column.kind() == ColumnTypeKind::Json {
            (stored.clone(), row::json_leaf_paths(stored))
        } else {
            let document = row::parse_embedded_json(stored);
            let paths = [row::json_leaf_paths(&document), vec![Vec::new()]].concat();
            (document, paths)
        };
        for path in paths {
            let value = path.iter().try_fold(&document, Value::get);
            if let Some(id) = value
                .and_then(Value::as_str)
                .filter(|id| is_provider_id(id))
                && path.len() <= MAX_JSON_DEPTH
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
        .map(|(path, ids)| ProviderIdLocation::new(column, path, &ids, StoredAs::Id))
        .collect()
}

fn client_secrets_in_column(column: &CatalogueColumn, rows: &[Row]) -> Option<ProviderIdLocation> {
    if column.kind() != ColumnTypeKind::Text {
        return None;
    }
    let mut ids = Vec::new();
    for (number, row) in rows.iter().enumerate() {
        let stored = row.get(&column.name).and_then(Value::as_str);
        if let Some((id, _)) = stored.and_then(|text| text.split_once(SECRET_MARK))
            && is_provider_id(id)
        {
            ids.push((number, id.to_owned()));
        }
    }
    are_mostly_distinct(&ids)
        .then(|| ProviderIdLocation::new(column, Vec::new(), &ids, StoredAs::ClientSecret))
}

/// Whether the ids are mostly distinct. An id that many rows share, such as that of the payout which settled them, does
/// not identify a payment.
fn are_mostly_distinct(ids: &[(usize, String)]) -> bool {
    let distinct: BTreeSet<&String> = ids.iter().map(|(_, id)| id).collect();
    distinct.len().saturating_mul(3) > ids.len()
}

/// Builds the mapping that reads a payment's provider id from the best column or JSON field. Other columns or fields
/// are added as fallbacks if they hold an id in rows where the best one has none.
pub(super) fn provider_id_mapping_with_fallbacks(
    table: &Table,
    places: &[&ProviderIdLocation],
) -> Option<ColumnRoleSource> {
    let mut covered = BTreeSet::new();
    let mut chosen = Vec::new();
    for place in places {
        // Even if every sampled row is paid, a stuck one would have only its session.
        let is_stored_first = place.is_whole_column() && place.holds_only_checkout_sessions();
        if is_stored_first || !place.rows.is_subset(&covered) {
            covered.extend(&place.rows);
            chosen.push(*place);
        }
    }
    chosen.truncate(MAX_ID_LOCATIONS);
    match chosen.as_slice() {
        [] => None,
        [only] if only.is_whole_column() => Some(ColumnRoleSource::One(only.column.clone())),
        [only] => only.sql_expression(table).map(ColumnRoleSource::Sql),
        several => {
            let parts: Vec<String> = several
                .iter()
                .filter_map(|place| place.sql_expression(table))
                .map(|part| format!("nullif({part}, '')"))
                .collect();
            Some(ColumnRoleSource::Sql(format!(
                "coalesce({})",
                parts.join(", ")
            )))
        }
    }
}

impl ProviderIdLocation {
    /// `ids` are the ids that were found, each with the index of its row.
    fn new(
        column: &CatalogueColumn,
        path: Vec<String>,
        ids: &[(usize, String)],
        stored_as: StoredAs,
    ) -> Self {
        Self {
            column: column.name.clone(),
            path,
            prefixes: ids
                .iter()
                .filter_map(|(_, id)| id_prefix_position(id))
                .collect(),
            rows: ids.iter().map(|(number, _)| *number).collect(),
            stored_as,
        }
    }

    pub(super) fn is_whole_column(&self) -> bool {
        self.path.is_empty() && self.stored_as == StoredAs::Id
    }

    pub(super) fn holds_only_checkout_sessions(&self) -> bool {
        self.stripe_id_prefixes()
            .all(|prefix| prefix == CHECKOUT_SESSION_PREFIX)
    }

    fn stripe_id_prefixes(&self) -> impl Iterator<Item = &'static str> {
        self.prefixes
            .iter()
            .filter_map(|position| STRIPE_ID_PREFIXES.get(*position).copied())
    }

    fn sql_expression(&self, table: &Table) -> Option<String> {
        let column = table.column(&self.column)?;
        if self.stored_as == StoredAs::ClientSecret {
            return Some(format!(
                "split_part({}, '{SECRET_MARK}', 1)",
                column.written
            ));
        }
        let Some((last, parents)) = self.path.split_last() else {
            return Some(column.written.clone());
        };
        if column.kind() == ColumnTypeKind::Json {
            let mut steps = vec![column.written.clone()];
            steps.extend(parents.iter().map(|key| format!("-> '{key}'")));
            steps.push(format!("->> '{last}'"));
            return Some(steps.join(" "));
        }
        // A cast to json would fail every query as soon as one row is empty or malformed. A pattern cannot fail.
        let prefixes = self.stripe_id_prefixes().collect::<Vec<_>>().join("|");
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
    fn statuses_secrets_and_non_payment_ids_are_not_provider_ids() {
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
