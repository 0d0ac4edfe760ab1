//! Identifies a mapping in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use payments::fingerprint::join_length_prefixed;

use super::{ColumnRoleSource, Mapping, RelationMapping};

impl Mapping {
    /// Returns a fingerprint of the table mapping, as a text that identifies the mapped tables and their column roles.
    /// If `mapping` is `None`, the built-in mapping is meant.
    pub fn fingerprint_text(mapping: Option<&Self>) -> String {
        let Some(mapping) = mapping else {
            return "built-in".to_owned();
        };
        let tables = mapping.tables.iter();
        let by_name: BTreeMap<&str, &RelationMapping> = tables
            .map(|(relation, table)| (relation.as_str(), table))
            .collect();
        join_length_prefixed(by_name.into_iter().map(table_fingerprint))
    }
}

fn table_fingerprint((name, table): (&str, &RelationMapping)) -> String {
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
