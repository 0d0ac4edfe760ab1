//! Reads the catalogue entries of the tables that a mapping names.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::sql::quote_identifier;
use crate::database::Database;
use monitor::store_error::StoreError;

pub(super) const CATALOG_TABLES_SQL: &str = include_str!("catalog.sql");

/// The tables from PostgreSQL's catalogue, keyed by the names that the table mapping uses for them.
pub(super) type Catalog = BTreeMap<String, CatalogTable>;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "one row of the catalogue")]
pub(super) struct CatalogTable {
    pub schema: String,
    pub name: String,
    /// Whether this is a real table, as opposed to a view or a foreign table.
    pub is_table: bool,
    pub is_remote: bool,
    /// Whether the table has user-defined triggers, which may write more than the `[finish]` section says.
    pub has_triggers: bool,
    /// False if the table is known to be so small that it needs no index.
    pub may_be_large: bool,
    /// Whether the table has so few rows that any plan reads them faster than a better one is made.
    pub is_tiny: bool,
    /// The columns of the primary key, or of another unique index that finds every row.
    pub unique_key: Vec<String>,
    pub columns: Vec<CatalogColumn>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "one row of the catalogue")]
pub(super) struct CatalogColumn {
    pub name: String,
    /// The base type in the catalogue's spelling, such as `int8`.
    pub type_name: String,
    /// The column's type, spelled as it would be in an SQL cast.
    pub declared_type: String,
    pub is_nullable: bool,
    pub has_default: bool,
    pub is_in_primary_key: bool,
    /// Whether the server computes the column and refuses any other value.
    pub is_generated: bool,
    /// The values of an enum. It is empty for any other type.
    pub labels: Vec<String>,
}

/// Whether the database is one server or a distributed cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DatabaseTopology {
    OneServer,
    /// The database is a Citus cluster: the service's rows are on worker nodes, and the audit log is on the
    /// coordinator.
    Distributed,
}

impl CatalogTable {
    /// Returns the table's quoted, schema-qualified name.
    pub(super) fn qualified_name(&self) -> String {
        format!(
            "{}.{}",
            quote_identifier(&self.schema),
            quote_identifier(&self.name)
        )
    }

    pub(super) fn column(&self, name: &str) -> Option<&CatalogColumn> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Returns the comma-separated column names, for an error message about a missing column.
    pub(super) fn column_names(&self) -> String {
        self.columns
            .iter()
            .map(|column| column.name.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    }
}

/// Reads the tables of these names from the catalogue, which locks none of them.
pub(super) async fn read_catalog(
    names: Vec<String>,
    reading: &mut impl Database,
) -> Result<Catalog, StoreError> {
    let tables: Value = reading.fetch_document(CATALOG_TABLES_SQL, &[names]).await?;
    serde_json::from_value(tables).map_err(|error| StoreError::CannotAnswer {
        why: format!("the server's catalogue could not be read: {error}"),
    })
}

/// Returns the column names of each given table that is on the database user's search path.
pub async fn read_table_columns(
    tables: &[&str],
    reading: &mut impl Database,
) -> Result<BTreeMap<String, BTreeSet<String>>, StoreError> {
    let names = tables.iter().map(|table| quote_identifier(table)).collect();
    let found = read_catalog(names, reading).await?;
    let with_columns = found.into_values().map(|table| {
        let columns = table.columns.into_iter().map(|column| column.name);
        (table.name, columns.collect())
    });
    Ok(with_columns.collect())
}

/// Builds a catalogue from a script of `CREATE TABLE` statements that has one column on each line. All tables are
/// placed in schema `public`.
pub(super) fn catalog_from_create_table_sql(script: &str) -> Catalog {
    let tables = script
        .split("CREATE TABLE ")
        .skip(1)
        .filter_map(|statement| {
            let (name, body) = statement.split_once(" (")?;
            let table = CatalogTable {
                schema: "public".to_owned(),
                name: name.to_owned(),
                is_table: true,
                is_remote: false,
                has_triggers: false,
                may_be_large: true,
                is_tiny: false,
                unique_key: parse_primary_key(body).unwrap_or_default(),
                columns: body.lines().filter_map(parse_column_definition).collect(),
            };
            Some((name.to_owned(), table))
        });
    tables.collect()
}

fn parse_primary_key(body: &str) -> Option<Vec<String>> {
    let line = body
        .lines()
        .find(|line| line.contains("PRIMARY KEY"))?
        .trim();
    let names = match line.strip_prefix("PRIMARY KEY (") {
        Some(rest) => rest.split(')').next()?,
        None => line.split(' ').next()?,
    };
    Some(names.split(", ").map(str::to_owned).collect())
}

fn parse_column_definition(line: &str) -> Option<CatalogColumn> {
    let definition = line.split("--").next()?;
    let mut words = definition.split_whitespace();
    let name = words
        .next()
        .filter(|name| name.starts_with(|letter: char| letter.is_ascii_lowercase()))?;
    let declared_type = words.next()?.trim_end_matches(',');
    let type_name = match declared_type {
        "bigint" => "int8",
        "integer" => "int4",
        "boolean" => "bool",
        other => other,
    };
    Some(CatalogColumn {
        name: name.to_owned(),
        type_name: type_name.to_owned(),
        declared_type: declared_type.to_owned(),
        is_nullable: !definition.contains("NOT NULL") && !definition.contains("PRIMARY KEY"),
        has_default: definition.contains("DEFAULT") || definition.contains("GENERATED"),
        is_in_primary_key: definition.contains("PRIMARY KEY"),
        is_generated: definition.contains("GENERATED ALWAYS"),
        labels: Vec::new(),
    })
}
