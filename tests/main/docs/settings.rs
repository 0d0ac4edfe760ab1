//! Generates the tables of keys for the configuration, mappings and adapters from the JSON Schemas.

use std::fmt::Write as _;

use super::described::{Document, Fallback, Key, Shape};
use super::pages::{generated, generated_file, table};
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
    let (header, keys) =
        if let Shape::Table(keys) | Shape::OneOrMore(keys) | Shape::OpenTable(keys) = &key.shape {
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

fn choices(words: &[String]) -> String {
    let words: Vec<String> = words.iter().map(|word| format!("`\"{word}\"`")).collect();
    words.join(", ")
}

fn type_name(shape: &Shape) -> String {
    match shape {
        Shape::Named(name) if name == "link" => "[link](#the-link)".to_owned(),
        Shape::Named(name) => name.clone(),
        Shape::Choice(words) => choices(words),
        Shape::Map(name, values) => format!("{name} = {}", type_name(values)),
        Shape::Table(_) | Shape::OpenTable(_) => "table".to_owned(),
        Shape::Tables(_) => "list of tables".to_owned(),
        Shape::OneOrMore(_) => "table or list of tables".to_owned(),
    }
}

fn key_table(keys: &[Key]) -> String {
    let row = |key: &Key| {
        let alias = key.alias.as_ref().map(|alias| format!(" or `{alias}`"));
        let default = match &key.fallback {
            Fallback::None => "–".to_owned(),
            Fallback::Required => "**required**".to_owned(),
            Fallback::Value(value) => format!("`{value}`"),
            Fallback::Described(words) => words.clone(),
        };
        [
            format!("`{}`{}", key.name, alias.unwrap_or_default()),
            type_name(&key.shape),
            default,
            key.description.clone(),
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
fn the_json_schemas_are_what_the_command_prints() {
    for (document, words) in [
        (Document::Configuration, &["config-schema"][..]),
        (Document::Adapter, &["config-schema", "--adapter"]),
    ] {
        let file = document.schema_file();
        // The schema is most useful while the configuration has mistakes.
        let ran = Place::new().file("unstuck.toml", "poll = ").run(words);
        assert_eq!(ran.code, 0, "{}", ran.complained);
        generated_file(file, &ran.output);
    }
}

#[test]
fn the_page_of_the_configuration_is_current() {
    let keys = Document::Configuration.keys();
    let mut all = sections(&keys);
    all.retain(|section| !section.path().starts_with("schemas"));
    generated("docs/reference/configuration.md", "keys", &reference(&all));
}

#[test]
fn the_page_of_adapters_is_current() {
    let keys = Document::Adapter.keys();
    generated(
        "docs/providers/adapter.md",
        "keys",
        &reference(&sections(&keys)),
    );
}

#[test]
fn the_page_of_mappings_is_current() {
    let name = "docs/reference/mapping.md";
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
