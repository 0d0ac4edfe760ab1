//! Reads a team's additions to the console: `[runbooks]`, `[links]`, `[filters]` and `[keys]`.

use std::collections::BTreeMap;

use console::data::team::{LinkTemplate, TeamSettings};
use console::keys::own::CustomKeyBinding;
use declared::{KeyAlias, TomlSection};
use monitor::snapshot::Signal;

use super::aliases;

pub fn read_team_customisations(top: &mut TomlSection<'_>) -> TeamSettings {
    let mut keys = Vec::new();
    read_string_table(top, "keys", &[], |name, key| {
        CustomKeyBinding::parse(name, key, &keys).map(|key| keys.push(key))
    });
    TeamSettings {
        rehearsal: None,
        runbooks: read_string_table(
            top,
            "runbooks",
            &[aliases::ESCALATED_KEY_ALIAS],
            parse_runbook_entry,
        ),
        links: read_string_table(top, "links", &[], |_, address| LinkTemplate::parse(address)),
        filters: read_string_table(top, "filters", &[], |name, filter| {
            let is_plain = !name.contains(char::is_whitespace)
                && !filter.split([' ', '!']).any(|term| term.starts_with('@'));
            is_plain.then(|| filter.to_owned()).ok_or_else(|| {
                "a filter's name must be one word, and its text cannot refer to another \
                 filter with @"
                    .into()
            })
        }),
        keys,
        ..TeamSettings::default()
    }
}

/// Reads a section of strings whose keys the user chooses.
fn read_string_table<T>(
    top: &mut TomlSection<'_>,
    title: &'static str,
    aliases: &[KeyAlias],
    mut parse: impl FnMut(&str, &str) -> Result<T, String>,
) -> BTreeMap<String, T> {
    let Some(mut section) = top.read_subtable(title) else {
        return BTreeMap::new();
    };
    for alias in aliases {
        section.resolve_key_alias(*alias);
    }
    let texts = section
        .read_remaining_values("a string in quotes", |value| {
            value.as_str().map(str::to_owned)
        })
        .into_iter();
    let read = texts.filter_map(|(name, text)| {
        let wrong = |why| {
            section.report_error(&name.span(), format!("`{title}.{}`: {why}", name.get_ref()));
        };
        Some((
            aliases::original_key_name(name.get_ref(), aliases).to_owned(),
            parse(name.get_ref(), &text).map_err(wrong).ok()?,
        ))
    });
    read.collect()
}

fn parse_runbook_entry(name: &str, text: &str) -> Result<String, String> {
    let alarms = [
        &Signal::ALL.map(Signal::as_str)[..],
        &[
            "409",
            "422",
            "5xx",
            "recoverer",
            aliases::ESCALATED_KEY_ALIAS.alias,
        ],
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
