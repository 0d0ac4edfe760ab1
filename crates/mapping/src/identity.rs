//! Identifies a mapping in the key of the saved reconciliation state.

use std::collections::BTreeMap;

use payments::live::{KeyFormat, key_text};

use super::{Mapping, Placed, Relation, Source, Table};

impl Mapping {
    /// Returns a text of the mapped tables and their roles. `None` is the built-in mapping.
    pub fn identity(mapping: Option<&Self>, format: KeyFormat) -> String {
        match (mapping, format) {
            (None, KeyFormat::V1) => "None".to_owned(),
            (None, KeyFormat::V2) => "built-in".to_owned(),
            (Some(mapping), KeyFormat::V1) => {
                format!("Some({{{}}})", join(mapping.tables.iter().map(table_v1)))
            }
            (Some(mapping), KeyFormat::V2) => {
                let tables = mapping.tables.iter();
                let by_name: BTreeMap<&str, &Table> = tables
                    .map(|(relation, table)| (relation.as_str(), table))
                    .collect();
                key_text(by_name.into_iter().map(table_v2))
            }
        }
    }
}

fn table_v2((name, table): (&str, &Table)) -> String {
    let roles = table.roles.iter().map(|(role, placed)| {
        let (kind, value) = match &placed.source {
            Source::One(name) => ("names", key_text([name])),
            Source::Many(names) => ("names", key_text(names)),
            Source::Value(text) => ("value", text.clone()),
            Source::Where(text) => ("where", text.clone()),
            Source::Sql(text) => ("sql", text.clone()),
            Source::Template(text) => ("template", text.clone()),
            Source::Parts(parts) => {
                let parts = parts.iter();
                let parts = parts.flat_map(|(part, names)| [part.clone(), key_text(names)]);
                ("parts", key_text(parts))
            }
        };
        key_text([role.as_str(), kind, &value])
    });
    key_text([name, &table.from, &key_text(roles)])
}

fn table_v1((relation, table): (&Relation, &Table)) -> String {
    let capitalise = |part: &str| {
        let mut letters = part.chars();
        let first = letters.next().map(|first| first.to_ascii_uppercase());
        first.into_iter().chain(letters).collect::<String>()
    };
    let name: String = relation.as_str().split('_').map(capitalise).collect();
    let roles = join(table.roles.iter().map(|(role, Placed { source, line })| {
        let source = source_v1(source);
        format!("{role:?}: Placed {{ source: {source}, line: {line} }}")
    }));
    let (from, line) = (&table.from, table.line);
    format!("{name}: Table {{ from: {from:?}, roles: {{{roles}}}, line: {line} }}")
}

fn source_v1(source: &Source) -> String {
    let list = |names: &[String]| join(names.iter().map(|name| format!("{name:?}")));
    match source {
        Source::One(name) => format!("One({name:?})"),
        Source::Many(names) => format!("Many([{}])", list(names)),
        Source::Value(text) => format!("Value({text:?})"),
        Source::Where(text) => format!("Where({text:?})"),
        Source::Sql(text) => format!("Sql({text:?})"),
        Source::Template(text) => format!("Template({text:?})"),
        Source::Parts(parts) => {
            let parts = parts.iter();
            let parts = parts.map(|(part, names)| format!("{part:?}: [{}]", list(names)));
            format!("Parts({{{}}})", join(parts))
        }
    }
}

fn join(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<String>>().join(", ")
}
