//! Identifies a mapping in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use payments::live::{ReconciliationStateKeyFormat, join_length_prefixed};

use super::{ColumnRoleSource, ColumnSourceWithConfigLine, Mapping, Relation, RelationMapping};

impl Mapping {
    /// Returns a fingerprint of the table mapping, as a text that identifies the mapped tables and their column roles.
    /// If `mapping` is `None`, the built-in mapping is meant.
    pub fn fingerprint_text(
        mapping: Option<&Self>,
        format: ReconciliationStateKeyFormat,
    ) -> String {
        match (mapping, format) {
            (None, ReconciliationStateKeyFormat::V1) => "None".to_owned(),
            (None, ReconciliationStateKeyFormat::V2) => "built-in".to_owned(),
            (Some(mapping), ReconciliationStateKeyFormat::V1) => {
                format!(
                    "Some({{{}}})",
                    join_with_commas(mapping.tables.iter().map(table_fingerprint_v1))
                )
            }
            (Some(mapping), ReconciliationStateKeyFormat::V2) => {
                let tables = mapping.tables.iter();
                let by_name: BTreeMap<&str, &RelationMapping> = tables
                    .map(|(relation, table)| (relation.as_str(), table))
                    .collect();
                join_length_prefixed(by_name.into_iter().map(table_fingerprint_v2))
            }
        }
    }
}

fn table_fingerprint_v2((name, table): (&str, &RelationMapping)) -> String {
    let roles = table.roles.iter().map(|(role, placed)| {
        let (kind, value) = match &placed.source {
            ColumnRoleSource::One(name) => ("names", join_length_prefixed([name])),
            ColumnRoleSource::Many(names) => ("names", join_length_prefixed(names)),
            ColumnRoleSource::Value(text) => ("value", text.clone()),
            ColumnRoleSource::Where(text) => ("where", text.clone()),
            ColumnRoleSource::Sql(text) => ("sql", text.clone()),
            ColumnRoleSource::Template(text) => ("template", text.clone()),
            ColumnRoleSource::Parts(parts) => {
                let parts = parts.iter();
                let parts =
                    parts.flat_map(|(part, names)| [part.clone(), join_length_prefixed(names)]);
                ("parts", join_length_prefixed(parts))
            }
        };
        join_length_prefixed([role.as_str(), kind, &value])
    });
    join_length_prefixed([name, &table.from, &join_length_prefixed(roles)])
}

fn table_fingerprint_v1((relation, table): (&Relation, &RelationMapping)) -> String {
    let capitalise = |part: &str| {
        let mut letters = part.chars();
        let first = letters.next().map(|first| first.to_ascii_uppercase());
        first.into_iter().chain(letters).collect::<String>()
    };
    let name: String = relation.as_str().split('_').map(capitalise).collect();
    let roles = join_with_commas(table.roles.iter().map(
        |(role, ColumnSourceWithConfigLine { source, line })| {
            let source = column_source_fingerprint_v1(source);
            format!("{role:?}: Placed {{ source: {source}, line: {line} }}")
        },
    ));
    let (from, line) = (&table.from, table.line);
    format!("{name}: Table {{ from: {from:?}, roles: {{{roles}}}, line: {line} }}")
}

fn column_source_fingerprint_v1(source: &ColumnRoleSource) -> String {
    let list = |names: &[String]| join_with_commas(names.iter().map(|name| format!("{name:?}")));
    match source {
        ColumnRoleSource::One(name) => format!("One({name:?})"),
        ColumnRoleSource::Many(names) => format!("Many([{}])", list(names)),
        ColumnRoleSource::Value(text) => format!("Value({text:?})"),
        ColumnRoleSource::Where(text) => format!("Where({text:?})"),
        ColumnRoleSource::Sql(text) => format!("Sql({text:?})"),
        ColumnRoleSource::Template(text) => format!("Template({text:?})"),
        ColumnRoleSource::Parts(parts) => {
            let parts = parts.iter();
            let parts = parts.map(|(part, names)| format!("{part:?}: [{}]", list(names)));
            format!("Parts({{{}}})", join_with_commas(parts))
        }
    }
}

fn join_with_commas(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<String>>().join(", ")
}
