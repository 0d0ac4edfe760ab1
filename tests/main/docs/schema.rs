//! Compares the JSON Schemas with the real readers, in both directions.
//!
//! A reader lists the valid keys of a table when it meets an unknown one, and the valid values when
//! it meets a wrong one. These tests give it such files and compare those lists with the description.

use std::collections::BTreeSet;
use std::path::Path;

use config::{ConfigError, parse_config};
use declared::{TomlFileError, VALID_KEYS_MESSAGE_PREFIX};
use mapping::{ColumnRoleKind, Relation};
use payments::policy::Policy;
use regex::Regex;

use super::described::{Document, Fallback, Key, Shape};
use super::settings::{Section, sections};

/// Neither a key nor a value anywhere.
const PROBE: &str = "zz_probe";

fn mistakes(document: Document, text: &str) -> Vec<TomlFileError> {
    if document == Document::Adapter {
        return provider::read_adapter(text).err().unwrap_or_default();
    }
    let no_files = |path: &Path| Err(ConfigError::Missing(path.to_owned()));
    match parse_config(Path::new("/c/unstuck.toml"), text, &no_files) {
        Ok(_) => Vec::new(),
        Err(ConfigError::Wrong(all)) => all.into_iter().map(|one| one.mistake).collect(),
        Err(other) => panic!("{other}"),
    }
}

/// Returns a TOML value of the described type.
fn sample(shape: &Shape) -> String {
    match shape {
        Shape::Named(name) => sample_of_type(name).to_owned(),
        Shape::Choice(words) => format!("'{}'", words[0]),
        Shape::Map(_, values) => format!("{{ x = {} }}", sample(values)),
        Shape::Table(_) | Shape::OpenTable(_) => "{}".to_owned(),
        Shape::Tables(_) | Shape::OneOrMore(_) => "[{}]".to_owned(),
    }
}

fn sample_of_type(name: &str) -> &'static str {
    match name {
        "duration" => "'15m'",
        "condition" => "{ where = 'true' }",
        "link" => "{ key = 'x' }",
        "points" => "{}",
        "list of strings" => "['x']",
        "integer" => "1",
        "list of integers" => "[409]",
        "boolean" => "true",
        "pointer" => "'/x'",
        "list of pointers" => "['/x']",
        "row" | "row or list of rows" => "{ x = 1 }",
        "string" | "string or list" | "value or list" | "id" | "text" | "text or template"
        | "scope" | "number" | "time" | "state" => "'x'",
        _ => panic!("there is no sample of the type {name}"),
    }
}

fn headers(section: &Section<'_>) -> Vec<String> {
    section
        .headers
        .iter()
        .map(|header| header.to_lowercase())
        .collect()
}

/// Reads a file whose last line sets one key of a section, and returns the messages about that line.
fn messages(document: Document, section: &Section<'_>, name: &str, value: &str) -> Vec<String> {
    let mut lines = headers(section);
    for key in section.keys {
        if key.fallback == Fallback::Required && key.name != name {
            lines.push(format!("{} = {}", key.name, sample(&key.shape)));
        }
    }
    lines.push(format!("{name} = {value}"));
    let all = mistakes(document, &lines.join("\n")).into_iter();
    all.filter(|mistake| mistake.line == lines.len())
        .map(|mistake| mistake.what)
        .collect()
}

/// Returns the words of the list in a message.
fn listed(message: &str) -> BTreeSet<&str> {
    let list = message
        .split_once(VALID_KEYS_MESSAGE_PREFIX)
        .map(|(_, keys)| keys)
        .or_else(|| {
            let list = Regex::new(r"\w+(, \w+)+").unwrap();
            let lists = list.find_iter(message).map(|found| found.as_str());
            lists.max_by_key(|list| list.len())
        });
    list.into_iter().flat_map(|list| list.split(", ")).collect()
}

/// Runs a check on every section of both kinds of file, and fails with all that it reports.
fn check_sections(check: impl Fn(Document, &Section<'_>) -> Vec<String>) {
    let mut wrong = Vec::new();
    for document in [Document::Configuration, Document::Adapter] {
        let source = document.schema_file();
        for section in sections(&document.keys()) {
            for problem in check(document, &section) {
                wrong.push(format!("{source}, keys of {}: {problem}", section.header()));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "{}\nCorrect the schema, then run: UNSTUCK_BLESS=1 cargo test docs",
        wrong.join("\n")
    );
}

#[test]
fn the_described_keys_are_those_that_the_readers_accept() {
    check_sections(|document, section| {
        // A step also takes the names of the user's tables, so it has no list of valid keys.
        if section
            .key
            .is_some_and(|key| matches!(key.shape, Shape::OpenTable(_)))
        {
            return Vec::new();
        }
        let message = messages(document, section, PROBE, &sample(&section.keys[0].shape));
        let accepted: BTreeSet<&str> = message.iter().flat_map(|one| listed(one)).collect();
        let described: BTreeSet<&str> = section
            .keys
            .iter()
            .flat_map(|key| std::iter::once(key.name.as_str()).chain(key.alias.as_deref()))
            .collect();
        let missing = accepted
            .difference(&described)
            .map(|name| format!("the reader accepts `{name}`. Add it to the properties"));
        let stale = described.difference(&accepted);
        let stale = stale.map(|name| format!("the reader does not know `{name}`. Remove it"));
        missing.chain(stale).collect()
    });
}

#[test]
fn the_described_types_are_those_that_the_readers_accept() {
    let wrong_type =
        "must be (a table|a list|a duration|a string|a whole number|one of)|, not \\w+$";
    let wrong_type = Regex::new(wrong_type).unwrap();
    check_sections(|document, section| {
        let rejection = |key: &Key| {
            let value = sample(&key.shape);
            let all = messages(document, section, &key.name, &value);
            let message = all.into_iter().find(|one| wrong_type.is_match(one))?;
            Some(format!(
                "change the shape of `{}`: {value} gives {message:?}",
                key.name
            ))
        };
        section.keys.iter().filter_map(rejection).collect()
    });
}

#[test]
fn the_described_values_are_those_that_the_readers_accept() {
    check_sections(|document, section| {
        let difference = |key: &Key| {
            let Shape::Choice(words) = &key.shape else {
                return None;
            };
            let message = messages(document, section, &key.name, &format!("'{PROBE}'")).join("\n");
            let agrees = match message.rsplit_once("one of: ") {
                Some((_, list)) => listed(list) == words.iter().map(String::as_str).collect(),
                None => words.iter().all(|word| message.contains(word)),
            };
            (!agrees).then(|| {
                format!(
                    "`{}` has the values {words:?}, but the reader says {message:?}",
                    key.name
                )
            })
        };
        section.keys.iter().filter_map(difference).collect()
    });
}

#[test]
fn the_required_keys_are_those_that_the_readers_require() {
    check_sections(|document, section| {
        let all = mistakes(document, &headers(section).join("\n"));
        let prefix = headers(section)
            .last()
            .map(|header| format!("{}.", header.trim_matches(['[', ']'])));
        let prefix = prefix.unwrap_or_default();
        let difference = |key: &Key| {
            let name = &key.name;
            let says = |text: String| all.iter().any(|mistake| mistake.what.contains(&text));
            let is_missing = says(format!("`{prefix}{name}` is missing"));
            let is_named = is_missing || says(format!("`{name}`")) || says(format!("[{name}]"));
            match key.fallback {
                Fallback::Required if !is_named => {
                    Some(format!("`{name}` is optional. Remove it from `required`"))
                }
                Fallback::None | Fallback::Value(_) | Fallback::Described(_) if is_missing => {
                    Some(format!("`{name}` is required. Add it to `required`"))
                }
                Fallback::Required
                | Fallback::None
                | Fallback::Value(_)
                | Fallback::Described(_) => None,
            }
        };
        section.keys.iter().filter_map(difference).collect()
    });
}

#[test]
fn every_key_has_a_description() {
    check_sections(|_, section| {
        let keys = section
            .keys
            .iter()
            .filter(|key| !key.description.ends_with('.'));
        keys.map(|key| format!("describe `{}` in a sentence", key.name))
            .collect()
    });
}

fn shape_of_role(kind: ColumnRoleKind) -> Shape {
    let name = match kind {
        ColumnRoleKind::Setting(words) => {
            return Shape::Choice(words.iter().map(|&word| word.to_owned()).collect());
        }
        ColumnRoleKind::Zone => "string",
        ColumnRoleKind::Words => "list of strings",
        ColumnRoleKind::Duration => "duration",
        ColumnRoleKind::Id => "id",
        ColumnRoleKind::Text => "text",
        ColumnRoleKind::Scope => "scope",
        ColumnRoleKind::ProviderKey => "text or template",
        ColumnRoleKind::Serial | ColumnRoleKind::Amount | ColumnRoleKind::Number => "number",
        ColumnRoleKind::Time => "time",
        ColumnRoleKind::State => "state",
        ColumnRoleKind::Filter => "condition",
        ColumnRoleKind::Link => "link",
        ColumnRoleKind::Points => "points",
    };
    Shape::Named(name.to_owned())
}

fn keys_under<'k>(top: &'k [Key], header: &str) -> &'k [Key] {
    let mut all = sections(top).into_iter();
    all.find(|section| section.header() == header)
        .expect(header)
        .keys
}

fn key_named<'k>(keys: &'k [Key], name: &str) -> &'k Key {
    keys.iter().find(|key| key.name == name).expect(name)
}

#[test]
fn the_described_roles_are_those_of_the_mapping() {
    let top = Document::Configuration.keys();
    for name in Relation::all_names() {
        let keys = keys_under(&top, &format!("[schemas.NAME.tables.{name}]"));
        for &(role, kind, is_required) in name.parse::<Relation>().unwrap().column_roles() {
            let key = key_named(keys, role);
            assert_eq!(key.shape, shape_of_role(kind), "{name}.{role}");
            assert_eq!(
                key.fallback == Fallback::Required,
                is_required,
                "{name}.{role}"
            );
        }
    }
}

fn read(text: &str) -> config::Config {
    let no_files = |path: &Path| Err(ConfigError::Missing(path.to_owned()));
    parse_config(Path::new("/c/unstuck.toml"), text, &no_files).unwrap()
}

#[test]
fn the_described_defaults_of_the_policy_change_nothing() {
    let top = Document::Configuration.keys();
    let mut lines = vec!["[policy]".to_owned()];
    for key in keys_under(&top, "[policy]") {
        if let Fallback::Value(value) = &key.fallback {
            lines.push(format!("{} = {value}", key.name));
        }
    }
    assert!(lines.len() > 10, "{lines:?}");
    assert_eq!(
        serde_json::json!(read(&lines.join("\n")).policy),
        serde_json::json!(Policy::default())
    );
}

#[test]
fn the_described_default_durations_are_those_of_the_code() {
    let top = Document::Configuration.keys();
    let source = keys_under(&top, "[responses]");
    for (key, seconds) in [
        (
            key_named(&top, "poll"),
            config::settings::DEFAULT_POLL_INTERVAL,
        ),
        (
            key_named(source, "timeout"),
            engine::watch::responses::DEFAULT_TIMEOUT,
        ),
        (
            key_named(source, "max_silence"),
            responses::tally::LogOptions::default().max_silence,
        ),
    ] {
        let Fallback::Value(value) = &key.fallback else {
            panic!("{key:?} has no default");
        };
        // The key `poll` serves as the parser of durations.
        assert_eq!(
            read(&format!("poll = {value}")).poll,
            Some(seconds),
            "{key:?}"
        );
    }
}
