//! Generates the JSON Schemas, and the tables of keys for the configuration, mappings and adapters.

use std::fmt::Write as _;

use config::schema::{Document, Fallback, Key, Shape};
use mapping::Kind;

use super::pages::{generated, generated_file, page, table};
use crate::support::command::Place;

/// One table of a TOML file.
#[derive(Clone)]
pub struct Section<'k> {
    /// The headers that lead to the table, ending with its own, such as `[[lookup]]` and `[lookup.paging]`.
    pub headers: Vec<String>,
    /// The key whose value it is. The top of the file has none.
    pub key: Option<&'k Key>,
    pub keys: &'k [Key],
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
pub fn sections(keys: &[Key]) -> Vec<Section<'_>> {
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

fn child<'k>(parent: &Section<'k>, key: &'k Key) -> Option<Section<'k>> {
    let path = format!("{}.{}", parent.path(), key.name);
    let path = path.trim_start_matches('.');
    let (header, keys) = if let Shape::Table(keys)
    | Shape::OneOrMore(keys)
    | Shape::Relation(keys)
    | Shape::Step(keys) = &key.shape
    {
        (format!("[{path}]"), keys)
    } else if let Shape::Tables(keys) = &key.shape {
        (format!("[[{path}]]"), keys)
    } else if let Shape::Map(name, values) = &key.shape
        && let Shape::Table(keys) = values.as_ref()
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

fn type_name(shape: &Shape) -> String {
    let name = match shape {
        Shape::Choice(words) => return choices(words),
        Shape::Role(Kind::Setting(words)) => return choices(words),
        Shape::Map(name, values) => return format!("{name} = {}", type_name(values)),
        Shape::Text | Shape::Role(Kind::Zone) => "string",
        Shape::Texts | Shape::Role(Kind::Words) => "list of strings",
        Shape::TextOrTexts => "string or list",
        Shape::Duration | Shape::Role(Kind::Duration) => "duration",
        Shape::Integer => "integer",
        Shape::Integers => "list of integers",
        Shape::Boolean => "boolean",
        Shape::Pointer => "pointer",
        Shape::Pointers => "list of pointers",
        Shape::Scalars => "value or list",
        Shape::Row => "row",
        Shape::Rows => "row or list of rows",
        Shape::Table(_) | Shape::Relation(_) | Shape::Step(_) => "table",
        Shape::Tables(_) => "list of tables",
        Shape::OneOrMore(_) => "table or list of tables",
        Shape::Role(Kind::Id) => "id",
        Shape::Role(Kind::Text) => "text",
        Shape::Role(Kind::Scope) => "scope",
        Shape::Role(Kind::ProviderKey) => "text or template",
        Shape::Role(Kind::Serial | Kind::Amount | Kind::Number) => "number",
        Shape::Role(Kind::Time) => "time",
        Shape::Role(Kind::State) => "state",
        Shape::Role(Kind::Filter) => "condition",
        Shape::Role(Kind::Link) => "[link](#the-link)",
        Shape::Role(Kind::Points) => "points",
    };
    name.to_owned()
}

fn key_table(keys: &[Key]) -> String {
    let row = |key: &Key| {
        let alias = key.alias.map(|alias| format!(" or `{alias}`"));
        let default = match &key.fallback {
            Fallback::None => "–".to_owned(),
            Fallback::Required => "**required**".to_owned(),
            Fallback::Value(value) => format!("`{value}`"),
            Fallback::Described(words) => (*words).to_owned(),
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
            Document::Configuration,
            "docs/unstuck.schema.json",
            &["config-schema"][..],
        ),
        (
            Document::Adapter,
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
    let keys = Document::Configuration.keys();
    let mut all = sections(&keys);
    all.retain(|section| !section.path().starts_with("schemas"));
    generated("docs/configuration.md", "keys", &reference(&all));
}

#[test]
fn the_page_of_adapters_is_current() {
    let keys = Document::Adapter.keys();
    generated("docs/adapter.md", "keys", &reference(&sections(&keys)));
}

#[test]
fn the_page_of_mappings_is_current() {
    let name = "docs/mapping.md";
    let keys = Document::Configuration.keys();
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

    let relation = |key: &Key| {
        let roles = key_table(keys_of(&format!("schemas.NAME.tables.{}", key.name)));
        format!("### {}\n\n{}\n\n{roles}", key.name, key.description)
    };
    let relations: Vec<String> = keys_of("schemas.NAME.tables")
        .iter()
        .map(relation)
        .collect();
    generated(name, "relations", &relations.join("\n"));
}
