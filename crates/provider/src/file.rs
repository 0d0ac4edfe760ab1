//! Parses an adapter's TOML file, and reports every mistake with its line.
//!
//! A missing or invalid value is recorded and replaced by a default, so that one run finds all
//! mistakes. An adapter with mistakes is never returned.

mod events;
pub mod headers;
mod look_up;
mod object;
mod state;

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::Mode;
use payments::ids::ProviderName;
use payments::links::Links;
use payments::policy::ProviderTerms;

use super::adapter::{Adapter, Auth, KeyEncoding, Uncaptured};
use super::address;
use super::amount::{Counting, Notation};
use super::declared::{Mistake, Reading, Section};
use super::json::Pointer;
use super::object::ObjectKind;

pub fn read(text: &str) -> Result<Adapter, Vec<Mistake>> {
    let reading = Reading::new(text);
    let adapter = adapter(reading.top());
    let mistakes = reading.mistakes();
    if mistakes.is_empty() {
        Ok(adapter)
    } else {
        Err(mistakes)
    }
}

fn adapter(mut top: Section<'_>) -> Adapter {
    let auth = top.section("auth").map(auth);
    let own_header = auth.as_ref().map(|auth| auth.header.as_str());
    let headers = top
        .section("headers")
        .map(|section| headers::read(section, own_header))
        .unwrap_or_default();
    let absent = top.section("not_found").map(look_up::no_such_object);
    let look_ups = top.sections("lookup");
    if look_ups.is_empty() {
        top.wrong(&top.place(), "at least one [[lookup]] is needed");
    }
    let objects: Vec<ObjectKind> = top
        .section("objects")
        .map(Section::named_sections)
        .unwrap_or_default()
        .into_iter()
        .map(|(name, section)| object::named(name.into_inner(), section))
        .collect();
    let read_look_up = |section| look_up::read(section, absent.as_ref(), &objects);
    let look_ups = look_ups.into_iter().map(read_look_up).collect();
    let sweep = top.section("sweep").map(read_look_up);
    let changes = top.sections("changes").into_iter().map(read_look_up);
    let changes = changes.collect();
    let adapter = Adapter {
        name: ProviderName::new(required(&mut top, "name", text)),
        address: value(&mut top, "base_url", |text| {
            address::check(text).map(|_| Some(text.to_owned()))
        }),
        counting: counting(&mut top),
        key_encoding: value(&mut top, "key_encoding", |word| {
            one_of(
                word,
                &[("raw", KeyEncoding::Raw), ("quoted", KeyEncoding::Quoted)],
            )
        }),
        terms: ProviderTerms {
            key_retention: top.length("key_retention").map(toml::Spanned::into_inner),
            settle: top
                .length("settle")
                .map(toml::Spanned::into_inner)
                .unwrap_or_default(),
        },
        uncaptured: value(&mut top, "uncaptured", |word| {
            one_of(
                word,
                &[
                    ("falls_off", Uncaptured::FallsOff),
                    ("counts_as_refunded", Uncaptured::CountsAsRefunded),
                ],
            )
        }),
        error: pointer(&mut top, "error"),
        account_header: value(&mut top, "account_header", |name| {
            headers::free_name(name, own_header).map(Some)
        }),
        main: object::main(&mut top),
        objects,
        link_fields: top.parsed_texts("link_fields", Pointer::parse),
        wrapper_fields: top.parsed_texts("wrapper_fields", Pointer::parse),
        links: Links::default(),
        used_objects: BTreeSet::new(),
        look_ups,
        sweep,
        changes,
        events: top.section("events").map(events::read),
        auth,
        headers,
    };
    let mut lists = adapter
        .look_ups
        .iter()
        .chain(&adapter.sweep)
        .chain(&adapter.changes);
    if lists
        .any(|list| list.matched.is_none() && adapter.object(&list.object).fields.created.is_none())
    {
        top.wrong(
            &top.place(),
            "a list by time needs `fields.created`, because each listed charge is checked \
             against the requested period",
        );
    }
    top.close();
    adapter
}

fn required_section<'r>(top: &mut Section<'r>, key: &'static str) -> Option<Section<'r>> {
    let found = top.section(key);
    if found.is_none() {
        top.wrong(&top.place(), format!("the section [{key}] is missing"));
    }
    found
}

/// Reads an optional value with `parse`, whose error says what is expected.
fn value<T: Default>(
    section: &mut Section<'_>,
    key: &'static str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> T {
    section
        .parsed(key, parse)
        .map(toml::Spanned::into_inner)
        .unwrap_or_default()
}

/// Reads a required value with `parse`.
fn required<T: Default>(
    section: &mut Section<'_>,
    key: &'static str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> T {
    section.require(key);
    value(section, key, parse)
}

#[expect(clippy::unnecessary_wraps, reason = "a parser, as the others are")]
fn text(text: &str) -> Result<String, String> {
    Ok(text.to_owned())
}

fn pointer(section: &mut Section<'_>, key: &'static str) -> Option<Pointer> {
    value(section, key, |text| Pointer::parse(text).map(Some))
}

/// Returns the value for a keyword, or an error that lists the valid keywords.
fn one_of<T: Copy>(word: &str, known: &[(&str, T)]) -> Result<T, String> {
    known
        .iter()
        .find(|(known, _)| *known == word)
        .map(|(_, value)| *value)
        .ok_or_else(|| {
            let words: Vec<&str> = known.iter().map(|(word, _)| *word).collect();
            format!("must be one of: {}", words.join(", "))
        })
}

fn counting(top: &mut Section<'_>) -> Counting {
    let notation = required(top, "amounts", |word| {
        one_of(
            word,
            &[("minor", Notation::Minor), ("decimal", Notation::Decimal)],
        )
    });
    let mut exponents = BTreeMap::new();
    if let Some(mut section) = top.section("exponents") {
        for (code, exponent) in section.rest_numbers() {
            match u32::try_from(exponent) {
                Ok(exponent @ 0..=6) => {
                    exponents.insert(code.into_inner().to_uppercase(), exponent);
                }
                Ok(_) | Err(_) => {
                    section.wrong(&code.span(), "an exponent must be between 0 and 6");
                }
            }
        }
    }
    Counting {
        notation,
        exponents,
    }
}

fn auth(mut section: Section<'_>) -> Auth {
    let auth = Auth {
        variable: required(&mut section, "env", text),
        header: section
            .text("header")
            .map_or_else(|| "Authorization".to_owned(), toml::Spanned::into_inner),
        prefix: value(&mut section, "prefix", text),
        refused: section
            .texts("refuse")
            .map(toml::Spanned::into_inner)
            .unwrap_or_default(),
        modes: [("live", Mode::Live), ("test", Mode::Test)]
            .into_iter()
            .flat_map(|(key, mode)| {
                section.parsed_texts(key, |prefix| Ok((mode, prefix.to_owned())))
            })
            .collect(),
    };
    section.close();
    auth
}
