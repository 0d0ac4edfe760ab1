//! Whether these are the reference tables: all columns that they are recognised by are in the catalogue.

use std::collections::BTreeSet;

use crate::profile::{Installed, Profile, RECOGNISED_BY};
use crate::reading::{Given, Reading};
use guard::store_error::StoreError;

const COLUMNS: &str = "SELECT c.relname::text AS relation, a.attname::text AS name \
    FROM pg_catalog.pg_class c \
    JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped \
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND pg_catalog.pg_table_is_visible(c.oid) AND c.relname = ANY ($1)";

/// The questions over the reference tables, when they are there.
pub(super) async fn recognise(
    installed: Installed,
    reading: &mut Reading,
) -> Result<Profile, StoreError> {
    let tables: Vec<String> = RECOGNISED_BY
        .iter()
        .map(|(table, _)| (*table).to_owned())
        .collect();
    match lacks(
        &reading
            .own(COLUMNS, &[Given::Texts(tables)])
            .await?
            .into_iter()
            .collect(),
    ) {
        None => Ok(Profile::reference(installed)),
        Some(why) => Err(StoreError::CannotAnswer { why }),
    }
}

fn columns() -> impl Iterator<Item = (String, String)> {
    RECOGNISED_BY.iter().flat_map(|(table, columns)| {
        columns
            .split(' ')
            .map(|name| ((*table).to_owned(), name.to_owned()))
    })
}

/// What the reference tables have and this database has not; `None` when it has all.
fn lacks(found: &BTreeSet<(String, String)>) -> Option<String> {
    let missing = columns()
        .filter(|column| !found.contains(column))
        .map(|(table, column)| format!("{table}.{column}"));
    let missing: Vec<String> = missing.collect();
    if missing.is_empty() {
        return None;
    }
    if missing.len().saturating_mul(2) > columns().count() {
        return Some(
            "nobody has described the tables of this database yet. Run: unstuck init".to_owned(),
        );
    }
    let (named, more) = (
        missing.get(..3).unwrap_or(&missing),
        if missing.len() > 3 { " …" } else { "" },
    );
    Some(format!(
        "these are nearly the reference tables, which also have {}{more}. Add them, or describe your own: unstuck init",
        named.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_is_named_unless_it_is_nearly_everything() {
        let all: BTreeSet<(String, String)> = columns().collect();
        assert!(all.len() > 20 && lacks(&all).is_none());
        let most = all
            .iter()
            .filter(|(_, column)| column != "fingerprint")
            .cloned()
            .collect();
        assert!(
            lacks(&most)
                .unwrap()
                .contains("also have idempotency_keys.fingerprint. Add")
        );
        assert!(lacks(&BTreeSet::new()).unwrap().contains("unstuck init"));
    }
}
