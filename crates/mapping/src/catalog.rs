//! Reads the catalogue entries of the tables that a mapping names.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::sql::quoted;
use crate::database::Database;
use monitor::store_error::StoreError;

const TABLES: &str = include_str!("catalog.sql");

/// Those of the same tables that Citus keeps several copies of.
const REPLICATED: &str = include_str!("replicated.sql");

/// Tables by the names that the mapping gives them.
pub(super) type Catalog = BTreeMap<String, CatalogTable>;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "one row of the catalogue")]
pub(super) struct CatalogTable {
    pub schema: String,
    pub name: String,
    /// False for a view or a foreign table.
    pub is_table: bool,
    pub is_remote: bool,
    /// Citus keeps several copies of each row, and each copy has a row version of its own.
    #[serde(default)]
    pub is_replicated: bool,
    /// Whether it has triggers of the team, which may write more than `[finish]` says.
    pub has_triggers: bool,
    pub columns: Vec<CatalogColumn>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct CatalogColumn {
    pub name: String,
    /// The base type in the catalogue's spelling, such as `int8`.
    pub type_name: String,
    /// The type as a cast would name it.
    pub declared_type: String,
    pub is_nullable: bool,
    pub has_default: bool,
}

/// Whether the server can write a service's row and the log in one commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteSupport {
    OneServer,
    /// Citus: the rows are on workers, and the log is on the coordinator.
    Distributed,
}

impl CatalogTable {
    /// The name with its schema, quoted.
    pub(super) fn whole_name(&self) -> String {
        format!("{}.{}", quoted(&self.schema), quoted(&self.name))
    }

    pub(super) fn column(&self, name: &str) -> Option<&CatalogColumn> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The names of the columns, for a message about one that is not there.
    pub(super) fn column_names(&self) -> String {
        self.columns
            .iter()
            .map(|column| column.name.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    }
}

/// Reads the tables of these names from the catalogue, which locks none of them.
pub(super) async fn read(
    names: Vec<String>,
    writes: WriteSupport,
    reading: &mut impl Database,
) -> Result<Catalog, StoreError> {
    let given = [names];
    let tables: Value = reading.fetch_document(TABLES, &given).await?;
    let mut catalog: Catalog =
        serde_json::from_value(tables).map_err(|error| StoreError::CannotAnswer {
            why: format!("the server's catalogue could not be read: {error}"),
        })?;
    if writes == WriteSupport::Distributed {
        let replicated: Vec<String> = reading.fetch_texts(REPLICATED, &given).await?;
        for (name, table) in &mut catalog {
            table.is_replicated = replicated.contains(name);
        }
    }
    Ok(catalog)
}

/// Returns the columns of those of these tables that the login's search path has.
pub async fn columns_of(
    tables: &[&str],
    reading: &mut impl Database,
) -> Result<BTreeMap<String, BTreeSet<String>>, StoreError> {
    let names = tables.iter().map(|table| quoted(table)).collect();
    let found = read(names, WriteSupport::OneServer, reading).await?;
    let with_columns = found.into_values().map(|table| {
        let columns = table.columns.into_iter().map(|column| column.name);
        (table.name, columns.collect())
    });
    Ok(with_columns.collect())
}

/// The tables of a script of `CREATE TABLE` statements with one column a line, as they would be in schema `public`.
pub(super) fn from_script(script: &str) -> Catalog {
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
                is_replicated: false,
                has_triggers: false,
                columns: body.lines().filter_map(column_of).collect(),
            };
            Some((name.to_owned(), table))
        });
    tables.collect()
}

fn column_of(line: &str) -> Option<CatalogColumn> {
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
    })
}
