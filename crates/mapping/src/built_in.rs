//! The built-in mappings, and how a database is recognised as having their tables. One is for the
//! demo's tables, and the other for a lone table of idempotency records.

use std::sync::LazyLock;

use super::catalog::{self, Catalog};
use super::{Kind, Mapping, Schema, WriteSupport, file};
use crate::database::Database;
use crate::library;
use monitor::store_error::StoreError;

/// The name of the built-in mapping in the configuration.
pub const NAME: &str = "reference";

const FILE: &str = include_str!("../../../queries/reference/mapping.toml");

/// The name of the mapping of a lone table of idempotency records.
pub const RECORDS: &str = "records";

const RECORDS_FILE: &str = include_str!("../../../queries/records/mapping.toml");
const RECORDS_TABLE: &str = "idempotency_records";
const RECORDS_COLUMNS: &str =
    "key user_id request_hash status response_code response_body created_at locked_at";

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
    static MAPPING: LazyLock<Mapping> = LazyLock::new(|| read(FILE).0);
    &MAPPING
}

/// The mapping of a lone table of idempotency records.
pub fn records() -> &'static Mapping {
    static MAPPING: LazyLock<Mapping> = LazyLock::new(|| read(RECORDS_FILE).0);
    &MAPPING
}

fn read(text: &str) -> (Mapping, Vec<declared::Mistake>) {
    let reading = declared::Reading::new(text);
    let schemas = reading.top().section("schemas");
    let mapping = schemas.and_then(|schemas| file::read("the built-in mapping", schemas).pop());
    (mapping.unwrap_or_default(), reading.mistakes())
}

/// The mapping over the tables as `queries/reference/schema.sql` creates them, for when no database can be asked.
pub fn schema() -> Schema {
    let catalog = catalog::from_script(library::text("reference/schema.sql").unwrap_or_default());
    fitted(catalog, WriteSupport::OneServer)
}

/// The built-in mapping whose tables a database has.
pub(super) enum Recognised {
    Reference(Box<Schema>),
    Records,
}

pub(super) async fn recognise(
    writes: WriteSupport,
    reading: &mut impl Database,
) -> Result<Recognised, StoreError> {
    let names = mapping().tables.values().map(|table| table.from.clone());
    let names = names.chain([RECORDS_TABLE.to_owned()]).collect();
    let mut catalog = catalog::read(names, writes, reading).await?;
    let has_records = catalog.remove(RECORDS_TABLE).is_some_and(|table| {
        RECORDS_COLUMNS
            .split(' ')
            .all(|column| table.column(column).is_some())
    });
    match lacks(&catalog) {
        None => Ok(Recognised::Reference(Box::new(fitted(catalog, writes)))),
        Some(_) if has_records => Ok(Recognised::Records),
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
    let mut schema = Schema::new(mapping, catalog, writes);
    schema.shipped_indexes = library::text("reference/indexes.sql");
    schema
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
        for (file, name) in [(FILE, NAME), (RECORDS_FILE, RECORDS)] {
            let (mapping, mistakes) = read(file);
            assert_eq!(mistakes, Vec::new());
            assert_eq!(mapping.name, name);
        }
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
