//! Compares the described keys with the real readers, in both directions.
//!
//! A reader lists the valid keys of a table when it meets an unknown one, and the valid values when
//! it meets a wrong one. These tests give it such files and compare those lists with the description.

use std::collections::BTreeSet;
use std::path::Path;

use config::schema::{KeyDefault, TomlFileKind, TomlKeySpec, ValueType};
use config::{ConfigError, parse_config};
use declared::{TomlFileError, VALID_KEYS_MESSAGE_PREFIX};
use mapping::ColumnRoleKind;
use regex::Regex;

use super::settings::{Section, sections};

/// Neither a key nor a value anywhere.
const PROBE: &str = "zz_probe";

fn mistakes(document: TomlFileKind, text: &str) -> Vec<TomlFileError> {
    if document == TomlFileKind::Adapter {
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
fn sample(shape: &ValueType) -> String {
    let value = match shape {
        ValueType::Choice(words) => return format!("'{}'", words[0]),
        ValueType::Role(ColumnRoleKind::Setting(words)) => return format!("'{}'", words[0]),
        ValueType::Duration | ValueType::Role(ColumnRoleKind::Duration) => "'15m'",
        ValueType::Role(ColumnRoleKind::Filter) => "{ where = 'true' }",
        ValueType::Role(ColumnRoleKind::Link) => "{ key = 'x' }",
        ValueType::Map(_, values) => return format!("{{ x = {} }}", sample(values)),
        ValueType::Role(ColumnRoleKind::Points)
        | ValueType::Table(_)
        | ValueType::Relation(_)
        | ValueType::Step(_) => "{}",
        ValueType::Text | ValueType::TextOrTexts | ValueType::Scalars | ValueType::Role(_) => "'x'",
        ValueType::Texts => "['x']",
        ValueType::Integer => "1",
        ValueType::Integers => "[409]",
        ValueType::Boolean => "true",
        ValueType::Pointer => "'/x'",
        ValueType::Pointers => "['/x']",
        ValueType::Row | ValueType::Rows => "{ x = 1 }",
        ValueType::Tables(_) | ValueType::OneOrMore(_) => "[{}]",
    };
    value.to_owned()
}

fn headers(section: &Section<'_>) -> Vec<String> {
    section
        .headers
        .iter()
        .map(|header| header.to_lowercase())
        .collect()
}

/// Reads a file whose last line sets one key of a section, and returns the messages about that line.
fn messages(document: TomlFileKind, section: &Section<'_>, name: &str, value: &str) -> Vec<String> {
    let mut lines = headers(section);
    for key in section.keys {
        if key.fallback == KeyDefault::Required && key.name != name {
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
fn check_sections(check: impl Fn(TomlFileKind, &Section<'_>) -> Vec<String>) {
    let mut wrong = Vec::new();
    for (document, source) in [
        (
            TomlFileKind::Configuration,
            "crates/config/src/schema/ (start at configuration.rs)",
        ),
        (TomlFileKind::Adapter, "crates/config/src/schema/adapter.rs"),
    ] {
        for section in sections(&document.top_level_key_specs()) {
            for problem in check(document, &section) {
                wrong.push(format!("{source}, keys of {}: {problem}", section.header()));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "{}\nCorrect the descriptions, then run: UNSTUCK_BLESS=1 cargo test docs",
        wrong.join("\n")
    );
}

#[test]
fn the_described_keys_are_those_that_the_readers_accept() {
    check_sections(|document, section| {
        // A step also takes the names of the user's tables, so it has no list of valid keys.
        if section
            .key
            .is_some_and(|key| matches!(key.shape, ValueType::Step(_)))
        {
            return Vec::new();
        }
        let message = messages(document, section, PROBE, &sample(&section.keys[0].shape));
        let accepted: BTreeSet<&str> = message.iter().flat_map(|one| listed(one)).collect();
        let names = |key: &TomlKeySpec| std::iter::once(key.name).chain(key.alias);
        let described: BTreeSet<&str> = section.keys.iter().flat_map(names).collect();
        let missing = accepted.difference(&described).map(|name| {
            format!("the reader accepts `{name}`. Add key(\"{name}\", SHAPE, \"Description.\")")
        });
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
        let rejection = |key: &TomlKeySpec| {
            let value = sample(&key.shape);
            let all = messages(document, section, key.name, &value);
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
        let difference = |key: &TomlKeySpec| {
            let ValueType::Choice(words) = &key.shape else {
                return None;
            };
            let message = messages(document, section, key.name, &format!("'{PROBE}'")).join("\n");
            let agrees = match message.rsplit_once("one of: ") {
                Some((_, list)) => listed(list) == words.iter().copied().collect(),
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
        let difference = |key: &TomlKeySpec| {
            let name = key.name;
            let says = |text: String| all.iter().any(|mistake| mistake.what.contains(&text));
            let is_missing = says(format!("`{prefix}{name}` is missing"));
            let is_named = is_missing || says(format!("`{name}`")) || says(format!("[{name}]"));
            match key.fallback {
                KeyDefault::Required if !is_named => {
                    Some(format!("`{name}` is optional. Remove .required()"))
                }
                KeyDefault::None | KeyDefault::Value(_) | KeyDefault::Described(_)
                    if is_missing =>
                {
                    Some(format!("`{name}` is required. Add .required()"))
                }
                KeyDefault::Required
                | KeyDefault::None
                | KeyDefault::Value(_)
                | KeyDefault::Described(_) => None,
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
        keys.map(|key| {
            format!(
                "describe `{}` in a sentence (roles are in roles.rs)",
                key.name
            )
        })
        .collect()
    });
}
