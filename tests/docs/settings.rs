//! Generates the JSON Schemas, and the tables of keys for the configuration, mappings and adapters.

use std::fmt::Write as _;

use config::schema::{KeyDefault, TomlFileKind, TomlKeySpec, ValueType};
use mapping::ColumnRoleKind;

use super::pages::{generated, generated_file, page, table};
use crate::support::command::Place;

/// One table of a TOML file.
#[derive(Clone)]
pub struct Section<'k> {
    /// The headers that lead to the table, ending with its own, such as `[[lookup]]` and `[lookup.paging]`.
    pub headers: Vec<String>,
    /// The key whose value it is. The top of the file has none.
    pub key: Option<&'k TomlKeySpec>,
    pub keys: &'k [TomlKeySpec],
}

impl Section<'_> {
    pub fn header(&self) -> &str {
        self.headers
            .last()
            .map_or("the top of the file", String::as_str)
    }

    fn path(&self) -> &str {
        self.headers
            .last()
            .map_or("", |header| header.trim_matches(['[', ']']))
    }

    fn depth(&self) -> usize {
        self.path().split('.').count()
    }
}

/// Returns the top of a file and every table in it that has a fixed set of keys.
pub fn sections(keys: &[TomlKeySpec]) -> Vec<Section<'_>> {
    with_descendants(Section {
        headers: Vec::new(),
        key: None,
        keys,
    })
}

fn with_descendants(section: Section<'_>) -> Vec<Section<'_>> {
    let children = section.keys.iter().filter_map(|key| child(&section, key));
    let mut all: Vec<_> = children.flat_map(with_descendants).collect();
    all.insert(0, section);
    all
}

fn child<'k>(parent: &Section<'k>, key: &'k TomlKeySpec) -> Option<Section<'k>> {
    let path = format!("{}.{}", parent.path(), key.name);
    let path = path.trim_start_matches('.');
    let (header, keys) = if let ValueType::Table(keys)
    | ValueType::OneOrMore(keys)
    | ValueType::Relation(keys)
    | ValueType::Step(keys) = &key.shape
    {
        (format!("[{path}]"), keys)
    } else if let ValueType::Tables(keys) = &key.shape {
        (format!("[[{path}]]"), keys)
    } else if let ValueType::Map(name, values) = &key.shape
        && let ValueType::Table(keys) = values.as_ref()
    {
        (format!("[{path}.{name}]"), keys)
    } else {
        return None;
    };
    let mut headers = parent.headers.clone();
    headers.push(header);
    Some(Section {
        headers,
        key: Some(key),
        keys,
    })
}

fn choices(words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|word| format!("`\"{word}\"`")).collect();
    words.join(", ")
}

fn type_name(shape: &ValueType) -> String {
    let name = match shape {
        ValueType::Choice(words) => return choices(words),
        ValueType::Role(ColumnRoleKind::Setting(words)) => return choices(words),
        ValueType::Map(name, values) => return format!("{name} = {}", type_name(values)),
        ValueType::Text | ValueType::Role(ColumnRoleKind::Zone) => "string",
        ValueType::Texts | ValueType::Role(ColumnRoleKind::Words) => "list of strings",
        ValueType::TextOrTexts => "string or list",
        ValueType::Duration | ValueType::Role(ColumnRoleKind::Duration) => "duration",
        ValueType::Integer => "integer",
        ValueType::Integers => "list of integers",
        ValueType::Boolean => "boolean",
        ValueType::Pointer => "pointer",
        ValueType::Pointers => "list of pointers",
        ValueType::Scalars => "value or list",
        ValueType::Row => "row",
        ValueType::Rows => "row or list of rows",
        ValueType::Table(_) | ValueType::Relation(_) | ValueType::Step(_) => "table",
        ValueType::Tables(_) => "list of tables",
        ValueType::OneOrMore(_) => "table or list of tables",
        ValueType::Role(ColumnRoleKind::Id) => "id",
        ValueType::Role(ColumnRoleKind::Text) => "text",
        ValueType::Role(ColumnRoleKind::Scope) => "scope",
        ValueType::Role(ColumnRoleKind::ProviderKey) => "text or template",
        ValueType::Role(
            ColumnRoleKind::Serial | ColumnRoleKind::Amount | ColumnRoleKind::Number,
        ) => "number",
        ValueType::Role(ColumnRoleKind::Time) => "time",
        ValueType::Role(ColumnRoleKind::State) => "state",
        ValueType::Role(ColumnRoleKind::Filter) => "condition",
        ValueType::Role(ColumnRoleKind::Link) => "[link](#the-link)",
        ValueType::Role(ColumnRoleKind::Points) => "points",
    };
    name.to_owned()
}

fn key_table(keys: &[TomlKeySpec]) -> String {
    let row = |key: &TomlKeySpec| {
        let alias = key.alias.map(|alias| format!(" or `{alias}`"));
        let default = match &key.fallback {
            KeyDefault::None => "–".to_owned(),
            KeyDefault::Required => "**required**".to_owned(),
            KeyDefault::Value(value) => format!("`{value}`"),
            KeyDefault::Described(words) => (*words).to_owned(),
        };
        [
            format!("`{}`{}", key.name, alias.unwrap_or_default()),
            type_name(&key.shape),
            default,
            key.description.to_owned(),
        ]
    };
    table(["key", "type", "default", "meaning"], keys.iter().map(row))
}

/// Formats each section. Of sections with the same keys, only the outermost gets a table.
fn reference(all: &[Section<'_>]) -> String {
    let mut parts = Vec::new();
    for section in all {
        let twins = || all.iter().filter(|other| other.keys == section.keys);
        let outermost = twins().min_by_key(|twin| twin.depth()).unwrap();
        if outermost.header() != section.header() {
            continue;
        }
        let mut text = match section.key {
            Some(key) => format!("### `{}`\n\n{}\n\n", section.header(), key.description),
            None => "### Top level\n\n".to_owned(),
        };
        let others = twins().filter(|twin| twin.header() != section.header());
        let others: Vec<String> = others.map(|twin| format!("`{}`", twin.header())).collect();
        if !others.is_empty() {
            write!(text, "The same keys apply in {}.\n\n", others.join(", ")).unwrap();
        }
        parts.push(text + &key_table(section.keys));
    }
    parts.join("\n")
}

#[test]
fn the_json_schemas_are_current_and_are_what_the_command_prints() {
    for (document, file, words) in [
        (
            TomlFileKind::Configuration,
            "docs/unstuck.schema.json",
            &["config-schema"][..],
        ),
        (
            TomlFileKind::Adapter,
            "docs/adapter.schema.json",
            &["config-schema", "--adapter"],
        ),
    ] {
        generated_file(file, &document.json_schema());
        // The schema is most useful while the configuration has mistakes.
        let ran = Place::new().file("unstuck.toml", "poll = ").run(words);
        assert_eq!(ran.code, 0, "{}", ran.complained);
        assert!(
            ran.output == page(file),
            "unstuck {words:?} does not print {file}"
        );
    }
}

#[test]
fn the_page_of_the_configuration_is_current() {
    let keys = TomlFileKind::Configuration.top_level_key_specs();
    let mut all = sections(&keys);
    all.retain(|section| !section.path().starts_with("schemas"));
    generated("docs/reference/configuration.md", "keys", &reference(&all));
}

#[test]
fn the_page_of_adapters_is_current() {
    let keys = TomlFileKind::Adapter.top_level_key_specs();
    generated(
        "docs/providers/adapter.md",
        "keys",
        &reference(&sections(&keys)),
    );
}

#[test]
fn the_page_of_mappings_is_current() {
    let name = "docs/reference/mapping.md";
    let keys = TomlFileKind::Configuration.top_level_key_specs();
    let all = sections(&keys);
    let keys_of = |path: &str| {
        all.iter()
            .find(|section| section.path() == path)
            .unwrap()
            .keys
    };
    generated(name, "schema", &key_table(keys_of("schemas.NAME")));
    generated(name, "finish", &key_table(keys_of("schemas.NAME.finish")));
    generated(
        name,
        "step",
        &key_table(keys_of("schemas.NAME.finish.adopt")),
    );

    let relation = |key: &TomlKeySpec| {
        let roles = key_table(keys_of(&format!("schemas.NAME.tables.{}", key.name)));
        format!("### {}\n\n{}\n\n{roles}", key.name, key.description)
    };
    let relations: Vec<String> = keys_of("schemas.NAME.tables")
        .iter()
        .map(relation)
        .collect();
    generated(name, "relations", &relations.join("\n"));
}
