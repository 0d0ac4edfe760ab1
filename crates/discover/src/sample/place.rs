//! The places of a table that hold single values: its columns, and the keys of the JSON documents in them.

use std::collections::{BTreeMap, BTreeSet};

use mapping::ColumnRoleSource;
use serde_json::Value;

use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use super::row::{self, Row};

/// The maximum number of keys that lead to a value inside a document.
const MAX_DEPTH: usize = 4;

/// A column or a key of its documents, with the values that some sampled rows have there.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Place {
    pub column: CatalogueColumn,
    /// The keys that lead to the value. It is empty for the column itself.
    pub path: Vec<String>,
    /// The values other than NULL and the empty text, by the position of their rows.
    pub values: BTreeMap<usize, Value>,
    /// Whether SQL can follow the path in every row. A cast fails the whole query as soon as one text is not JSON.
    pub is_always_readable: bool,
}

impl Place {
    /// Returns every place at which the rows have a value. Columns come first, and then the shallowest keys.
    pub fn all(table: &Table, rows: &[Row]) -> Vec<Self> {
        let columns = table.columns.iter();
        let mut places: Vec<Self> = columns
            .flat_map(|column| Self::in_column(column, rows))
            .collect();
        places.sort_by_key(|place| place.path.len());
        places
    }

    pub fn in_column(column: &CatalogueColumn, rows: &[Row]) -> Vec<Self> {
        let mut by_path = BTreeMap::new();
        let mut has_plain_text = false;
        for (position, row) in rows.iter().enumerate() {
            let Some(stored) = row.get(&column.name).filter(|value| !value.is_null()) else {
                continue;
            };
            // SQL cannot follow a path into a JSON string, so only a text column is parsed.
            let document = if column.kind() == ColumnTypeKind::Text {
                &row::parse_embedded_json(stored)
            } else {
                stored
            };
            has_plain_text |= column.kind() == ColumnTypeKind::Text && !document.is_object();
            collect_values(document, &mut Vec::new(), position, &mut by_path);
        }
        let places = by_path.into_iter().map(|(path, values)| Self {
            column: column.clone(),
            is_always_readable: path.is_empty() || !has_plain_text,
            path,
            values,
        });
        places.collect()
    }

    /// A column of a table without rows.
    pub fn empty(column: &CatalogueColumn) -> Self {
        Self {
            column: column.clone(),
            path: Vec::new(),
            values: BTreeMap::new(),
            is_always_readable: true,
        }
    }

    pub fn is_column(&self) -> bool {
        self.path.is_empty()
    }

    /// The name of the column, or the last key.
    pub fn name(&self) -> &str {
        self.path.last().unwrap_or(&self.column.name)
    }

    pub fn text(&self, position: usize) -> Option<String> {
        row::text(self.values.get(&position)?)
    }

    pub fn texts(&self) -> impl Iterator<Item = String> {
        self.values.values().filter_map(row::text)
    }

    pub fn distinct_texts(&self) -> BTreeSet<String> {
        self.texts().collect()
    }

    /// Returns the column, or the expression that gives the key's value as text.
    pub fn sql(&self) -> String {
        let name = &self.column.written;
        let Some((last, parents)) = self.path.split_last() else {
            return name.clone();
        };
        let kind = self.column.kind();
        let document = if kind == ColumnTypeKind::Json {
            name.clone()
        } else if kind == ColumnTypeKind::Text {
            format!("{name}::jsonb")
        } else {
            // A composite type has fields too, but no cast to JSON.
            format!("to_jsonb({name})")
        };
        let steps = parents
            .iter()
            .map(|key| format!(" -> {}", quote_sql_literal(key)));
        let steps: String = steps.collect();
        format!("{document}{steps} ->> {}", quote_sql_literal(last))
    }

    pub fn source(&self) -> ColumnRoleSource {
        if self.is_column() {
            return ColumnRoleSource::One(self.column.name.clone());
        }
        ColumnRoleSource::Sql(self.sql())
    }
}

fn collect_values(
    value: &Value,
    path: &mut Vec<String>,
    position: usize,
    by_path: &mut BTreeMap<Vec<String>, BTreeMap<usize, Value>>,
) {
    let Some(fields) = value.as_object() else {
        if !value.is_null() && value != "" {
            let values = by_path.entry(path.clone()).or_default();
            values.insert(position, value.clone());
        }
        return;
    };
    for (key, inner) in fields {
        if path.len() < MAX_DEPTH && row::is_field_name(key) {
            path.push(key.clone());
            collect_values(inner, path, position, by_path);
            path.pop();
        }
    }
}
