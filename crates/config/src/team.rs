//! Reads a team's additions to the console: `[runbooks]`, `[links]`, `[filters]` and `[keys]`.

use std::collections::BTreeMap;

use console::keys::own::OwnKey;
use console::world::team::{Link, Team};
use declared::{Alias, Section};
use monitor::snapshot::Signal;

use super::aliases;

pub fn read(top: &mut Section<'_>) -> Team {
    let mut keys = Vec::new();
    table(top, "keys", &[], |name, key| {
        OwnKey::parse(name, key, &keys).map(|key| keys.push(key))
    });
    Team {
        rehearsal: None,
        runbooks: table(top, "runbooks", &[aliases::ESCALATED], runbook),
        links: table(top, "links", &[], |_, address| Link::parse(address)),
        filters: table(top, "filters", &[], |name, filter| {
            let is_plain = !name.contains(char::is_whitespace)
                && !filter.split([' ', '!']).any(|term| term.starts_with('@'));
            is_plain.then(|| filter.to_owned()).ok_or_else(|| {
                "a filter's name must be one word, and its text cannot refer to another \
                 filter with @"
                    .into()
            })
        }),
        keys,
        ..Team::default()
    }
}

/// Reads a section of strings whose keys the user chooses.
fn table<T>(
    top: &mut Section<'_>,
    title: &'static str,
    aliases: &[Alias],
    mut parse: impl FnMut(&str, &str) -> Result<T, String>,
) -> BTreeMap<String, T> {
    let Some(mut section) = top.section(title) else {
        return BTreeMap::new();
    };
    for alias in aliases {
        section.name_in_use(*alias);
    }
    let texts = section
        .rest("a string in quotes", |value| {
            value.as_str().map(str::to_owned)
        })
        .into_iter();
    let read = texts.filter_map(|(name, text)| {
        let wrong =
            |why| section.wrong(&name.span(), format!("`{title}.{}`: {why}", name.get_ref()));
        Some((
            aliases::original(name.get_ref(), aliases).to_owned(),
            parse(name.get_ref(), &text).map_err(wrong).ok()?,
        ))
    });
    read.collect()
}

fn runbook(name: &str, text: &str) -> Result<String, String> {
    let alarms = [
        &Signal::ALL.map(Signal::as_str)[..],
        &["409", "422", "recoverer", aliases::ESCALATED.alias],
    ]
    .concat();
    let is_rule = name
        .strip_prefix(|letter: char| letter.is_ascii_uppercase())
        .is_some_and(|number| number.parse::<u8>().is_ok());
    if is_rule || alarms.contains(&name) {
        Ok(text.to_owned())
    } else {
        Err(format!(
            "the key must be a rule's id, such as I1, or one of: {}",
            alarms.join(", ")
        ))
    }
}
