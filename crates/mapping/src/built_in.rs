//! The built-in mappings, and how a database is recognised as having their tables. One is for the
//! demo's tables, and the other for a lone table of idempotency records.

use std::sync::LazyLock;

use super::catalog::{self, Catalog};
use super::{ColumnRoleKind, Mapping, Schema, file};
use crate::database::Database;
use crate::library;
use monitor::store_error::StoreError;

/// The name by which the configuration refers to the built-in table mapping.
pub const REFERENCE_MAPPING_NAME: &str = "reference";

const REFERENCE_MAPPING_TOML: &str = include_str!("../../../queries/reference/mapping.toml");

/// The name of the built-in table mapping for a database that has only a table of idempotency records.
pub const IDEMPOTENCY_ONLY_MAPPING_NAME: &str = "records";

const IDEMPOTENCY_ONLY_MAPPING_TOML: &str = include_str!("../../../queries/records/mapping.toml");
const IDEMPOTENCY_RECORDS_TABLE: &str = "idempotency_records";
const IDEMPOTENCY_RECORDS_COLUMNS: &str =
    "key user_id request_hash status response_code response_body created_at locked_at";

/// The tables and columns that a database must have for the built-in table mapping. The mapping's other tables and
/// columns are used where they exist.
const REQUIRED_REFERENCE_COLUMNS: &[(&str, &str)] = &[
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

/// Returns the built-in reference mapping exactly as its TOML file defines it.
pub fn reference_mapping() -> &'static Mapping {
    static PARSED_REFERENCE_MAPPING: LazyLock<Mapping> =
        LazyLock::new(|| parse_mapping_toml(REFERENCE_MAPPING_TOML).unwrap_or_default());
    &PARSED_REFERENCE_MAPPING
}

/// Returns the built-in table mapping for a database that has only a table of idempotency records.
pub fn idempotency_only_mapping() -> &'static Mapping {
    static PARSED_IDEMPOTENCY_ONLY_MAPPING: LazyLock<Mapping> =
        LazyLock::new(|| parse_mapping_toml(IDEMPOTENCY_ONLY_MAPPING_TOML).unwrap_or_default());
    &PARSED_IDEMPOTENCY_ONLY_MAPPING
}

fn parse_mapping_toml(text: &str) -> Result<Mapping, Vec<tomlfile::Mistake>> {
    #[derive(serde::Deserialize)]
    struct File {
        schemas: std::collections::BTreeMap<String, file::MappingSection>,
    }
    tomlfile::read(text, |File { schemas }, top| {
        let mut mappings = file::mappings("the built-in mapping", schemas, &top.key("schemas"));
        mappings.pop().unwrap_or_default()
    })
}

/// Returns the built-in table mapping applied to the tables of `queries/reference/schema.sql`, for use when no database
/// is available.
pub fn reference_schema() -> Schema {
    let catalog = catalog::catalog_from_create_table_sql(
        library::sql_file_text("reference/schema.sql").unwrap_or_default(),
    );
    fit_built_in_mapping_to_catalog(catalog)
}

/// The built-in table mapping that matches the tables of a database.
pub(super) enum DetectedMapping {
    Reference(Box<Schema>),
    Records,
}

pub(super) async fn detect_built_in_mapping(
    reading: &mut impl Database,
) -> Result<DetectedMapping, StoreError> {
    let names = reference_mapping()
        .tables
        .values()
        .map(|table| table.from.clone());
    let names = names
        .chain([IDEMPOTENCY_RECORDS_TABLE.to_owned()])
        .collect();
    let mut catalog = catalog::read_catalog(names, reading).await?;
    let has_records = catalog
        .remove(IDEMPOTENCY_RECORDS_TABLE)
        .is_some_and(|table| {
            IDEMPOTENCY_RECORDS_COLUMNS
                .split(' ')
                .all(|column| table.column(column).is_some())
        });
    match describe_missing_columns(&catalog) {
        None => Ok(DetectedMapping::Reference(Box::new(
            fit_built_in_mapping_to_catalog(catalog),
        ))),
        Some(_) if has_records => Ok(DetectedMapping::Records),
        Some(why) => Err(StoreError::CannotAnswer { why }),
    }
}

/// Returns the built-in table mapping without the optional tables and columns that the database lacks.
fn fit_built_in_mapping_to_catalog(catalog: Catalog) -> Schema {
    let mut mapping = reference_mapping().clone();
    mapping.tables.retain(|relation, table| {
        let Some(found) = catalog.get(&table.from) else {
            return false;
        };
        for (role, kind, required, _) in relation.column_roles() {
            let is_column = matches!(
                kind,
                ColumnRoleKind::Id
                    | ColumnRoleKind::Text
                    | ColumnRoleKind::ProviderKey
                    | ColumnRoleKind::Number
                    | ColumnRoleKind::Time
            );
            if is_column
                && !required
                && table
                    .column_name_for_role(role)
                    .is_some_and(|column| found.column(column).is_none())
            {
                table.roles.remove(*role);
            }
        }
        true
    });
    let mut schema = Schema::new(mapping, catalog);
    schema.shipped_indexes = library::sql_file_text("reference/indexes.sql");
    schema
}

/// Describes the columns that the built-in mapping needs and this database lacks. Returns `None` if none is missing.
fn describe_missing_columns(catalog: &Catalog) -> Option<String> {
    let columns = || {
        REQUIRED_REFERENCE_COLUMNS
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
    fn built_in_mapping_files_are_valid() {
        for (file, name) in [
            (REFERENCE_MAPPING_TOML, REFERENCE_MAPPING_NAME),
            (IDEMPOTENCY_ONLY_MAPPING_TOML, IDEMPOTENCY_ONLY_MAPPING_NAME),
        ] {
            let mapping = parse_mapping_toml(file).unwrap();
            assert_eq!(mapping.name, name);
        }
    }

    #[test]
    fn missing_columns_are_listed_unless_nearly_all_are_missing() {
        let mut catalog = catalog::catalog_from_create_table_sql(
            library::sql_file_text("reference/schema.sql").unwrap(),
        );
        assert_eq!(describe_missing_columns(&catalog), None);
        catalog
            .get_mut("idempotency_keys")
            .unwrap()
            .columns
            .retain(|column| column.name != "fingerprint");
        assert!(
            describe_missing_columns(&catalog)
                .unwrap()
                .contains("but lack idempotency_keys.fingerprint. Add")
        );
        assert!(
            describe_missing_columns(&Catalog::new())
                .unwrap()
                .contains("unstuck init")
        );
    }
}
