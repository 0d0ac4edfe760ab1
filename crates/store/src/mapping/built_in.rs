//! The built-in mapping of the demo's tables, and how a database is recognised as having them.

use std::sync::LazyLock;

use super::catalog::{self, Catalog};
use super::{Kind, Mapping, Schema, WriteSupport, file};
use crate::library;
use crate::reading::Reading;
use monitor::store_error::StoreError;

/// The name of the built-in mapping in the configuration.
pub const NAME: &str = "reference";

const FILE: &str = include_str!("../../../../queries/reference/mapping.toml");

/// The tables and columns that a database must have. The rest of the mapping is used as far as it is there.
const RECOGNISED_BY: &[(&str, &str)] = &[
    (
        "idempotency_keys",
        "scope key fingerprint status recovery_point locked_until locked_by attempt response_code",
    ),
    (
        "payments",
        "id order_id scope key status amount currency provider_ref",
    ),
    ("payment_transitions", "to_status"),
    ("provider_calls", "provider_key"),
    ("api_requests", "replayed"),
    ("outbox", "published_at"),
    ("webhook_events", "event_id"),
    ("saga_steps", "pivot"),
    ("settlement_lines", "provider_ref"),
];

/// The mapping as its file has it.
pub fn mapping() -> &'static Mapping {
    static MAPPING: LazyLock<Mapping> = LazyLock::new(|| read().0);
    &MAPPING
}

fn read() -> (Mapping, Vec<declared::Mistake>) {
    let reading = declared::Reading::new(FILE);
    let schemas = reading.top().section("schemas");
    let mapping = schemas.and_then(|schemas| file::read("the built-in mapping", schemas).pop());
    (mapping.unwrap_or_default(), reading.mistakes())
}

/// The mapping over the tables as `queries/reference/schema.sql` creates them, for when no database can be asked.
pub fn schema() -> Schema {
    let catalog = catalog::from_script(library::text("reference/schema.sql").unwrap_or_default());
    fitted(catalog, WriteSupport::OneServer)
}

/// The mapping over this database's tables, when it has them.
pub(super) async fn recognise(
    writes: WriteSupport,
    reading: &mut Reading,
) -> Result<Schema, StoreError> {
    let names = mapping()
        .tables
        .values()
        .map(|table| table.from.clone())
        .collect();
    let catalog = catalog::read(names, writes, reading).await?;
    match lacks(&catalog) {
        None => Ok(fitted(catalog, writes)),
        Some(why) => Err(StoreError::CannotAnswer { why }),
    }
}

/// The mapping without the optional tables and columns that the database lacks.
fn fitted(catalog: Catalog, writes: WriteSupport) -> Schema {
    let mut mapping = mapping().clone();
    mapping.tables.retain(|relation, table| {
        let Some(found) = catalog.get(&table.from) else {
            return false;
        };
        for (role, kind, required) in relation.roles() {
            let is_column = matches!(
                kind,
                Kind::Id | Kind::Text | Kind::ProviderKey | Kind::Number | Kind::Time
            );
            if is_column
                && !required
                && table
                    .column(role)
                    .is_some_and(|column| found.column(column).is_none())
            {
                table.roles.remove(*role);
            }
        }
        true
    });
    Schema {
        shipped_indexes: library::text("reference/indexes.sql"),
        ..Schema::new(mapping, catalog, writes)
    }
}

/// What the built-in mapping needs and this database has not; `None` when it has all.
fn lacks(catalog: &Catalog) -> Option<String> {
    let columns = || {
        RECOGNISED_BY
            .iter()
            .flat_map(|(table, columns)| columns.split(' ').map(move |column| (*table, column)))
    };
    let missing: Vec<String> = columns()
        .filter(|(table, column)| {
            catalog
                .get(*table)
                .and_then(|table| table.column(column))
                .is_none()
        })
        .map(|(table, column)| format!("{table}.{column}"))
        .collect();
    if missing.is_empty() {
        return None;
    }
    if missing.len().saturating_mul(2) > columns().count() {
        return Some("this database has no mapping yet. Run: unstuck init".to_owned());
    }
    let named = missing.get(..3).unwrap_or(&missing).join(", ");
    let more = if missing.len() > 3 { " …" } else { "" };
    Some(format!(
        "these tables nearly match the reference schema, but lack {named}{more}. Add those \
         columns, or create your own mapping with unstuck init"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_no_mistake() {
        let (mapping, mistakes) = read();
        assert_eq!(mistakes, Vec::new());
        assert_eq!(mapping.name, NAME);
    }

    #[test]
    fn what_is_missing_is_named_unless_it_is_nearly_everything() {
        let mut catalog = catalog::from_script(library::text("reference/schema.sql").unwrap());
        assert_eq!(lacks(&catalog), None);
        catalog
            .get_mut("idempotency_keys")
            .unwrap()
            .columns
            .retain(|column| column.name != "fingerprint");
        assert!(
            lacks(&catalog)
                .unwrap()
                .contains("but lack idempotency_keys.fingerprint. Add")
        );
        assert!(lacks(&Catalog::new()).unwrap().contains("unstuck init"));
    }
}
