//! Checks what the JSON Schemas do not derive from the readers: second names, descriptions and a stated default.

use std::collections::BTreeSet;
use std::path::Path;

use config::{ConfigError, parse_config};

use super::described::{Document, Fallback, Key, Shape};
use super::settings::{Section, sections};

fn read(text: &str) -> Result<config::Config, ConfigError> {
    let no_files = |path: &Path| Err(ConfigError::Missing(path.to_owned()));
    parse_config(Path::new("/c/unstuck.toml"), text, &no_files)
}

/// Gives the reader an unknown key, which makes it list the valid ones.
fn accepted_keys(document: Document, section: &Section<'_>) -> BTreeSet<String> {
    let text = format!(
        "{}\nzz_probe = 'x'",
        section.headers.join("\n").to_lowercase()
    );
    let message = match document {
        Document::Configuration => read(&text).unwrap_err().to_string(),
        Document::Adapter => provider::read_adapter(&text).unwrap_err()[0].to_string(),
    };
    let (_, list) = message.split_once("the valid keys are: ").expect(&message);
    list.lines()
        .next()
        .unwrap()
        .split(", ")
        .map(str::to_owned)
        .collect()
}

#[test]
fn every_key_that_a_reader_accepts_is_described_in_a_sentence() {
    for document in [Document::Configuration, Document::Adapter] {
        for section in sections(&document.keys()) {
            for key in section.keys {
                assert!(key.description.ends_with('.'), "{key:?}");
            }
            // A step also takes the names of the user's tables, so it has no list of valid keys.
            if section
                .key
                .is_some_and(|key| matches!(key.shape, Shape::OpenTable(_)))
            {
                continue;
            }
            let names = section
                .keys
                .iter()
                .flat_map(|key| [Some(key.name.clone()), key.alias.clone()]);
            assert_eq!(
                names.flatten().collect::<BTreeSet<_>>(),
                accepted_keys(document, &section),
                "{}",
                section.header()
            );
        }
    }
}

#[test]
fn the_described_default_of_poll_is_that_of_the_code() {
    let keys = Document::Configuration.keys();
    let Some(Key {
        fallback: Fallback::Value(value),
        ..
    }) = keys.iter().find(|key| key.name == "poll")
    else {
        panic!("poll has no default");
    };
    assert_eq!(
        read(&format!("poll = {value}")).unwrap().poll,
        Some(config::settings::DEFAULT_POLL_INTERVAL)
    );
}
