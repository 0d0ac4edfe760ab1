//! Parses an adapter's TOML file, and reports every mistake with its line.
//!
//! A missing or invalid value is recorded and replaced by a default, so that one run finds all
//! mistakes. An adapter with mistakes is never returned.

mod auth;
pub mod capacity;
mod events;
pub mod headers;
mod look_up;
mod object;
mod state;

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::{Mode, RefundVisibility};
use payments::ids::ProviderName;
use payments::links::Links;
use payments::policy::ProviderTerms;
use payments::time::Seconds;

use super::adapter::{Adapter, Fees, KeyEncoding, Uncaptured};
use super::address;
use super::amount::{Counting, Notation};
use super::auth::Scheme;
use super::caveats::Caveats;
use super::condition::Condition;
use super::declared::{self, Mistake, Reading, Section};
use super::json::Pointer;
use super::object::ObjectKind;
use look_up::Purpose;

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
    let definition = vec![top.identity()];
    let auth = top.section("auth").map(auth::read);
    let own_header = auth.as_ref().map(|auth| auth.header.as_str());
    let headers = top
        .section("headers")
        .map(|section| headers::read(section, own_header))
        .unwrap_or_default();
    let absent = look_up::no_such_objects(&mut top);
    let look_ups = top.sections("lookup");
    if look_ups.is_empty() {
        top.wrong(&top.place(), "at least one [[lookup]] is needed");
    }
    let main = object::main(&mut top);
    let mut objects: Vec<ObjectKind> = top
        .section("objects")
        .map(Section::named_sections)
        .unwrap_or_default()
        .into_iter()
        .map(|(name, section)| object::named(name.into_inner(), section))
        .collect();
    for object in &mut objects {
        object.pair_with(&main.fields);
    }
    let read_look_up =
        |section| look_up::read(section, &absent, &objects, auth.as_ref(), Purpose::Charges);
    let read_changes =
        |section| look_up::read(section, &absent, &objects, auth.as_ref(), Purpose::Changes);
    let look_ups = look_ups.into_iter().map(read_look_up).collect();
    let reconciliation_list = top.section("sweep").map(read_look_up);
    let changes = top.sections("changes").into_iter().map(read_changes);
    let changes = changes.collect();
    let kind = required(&mut top, "name", text);
    let adapter = Adapter {
        name: ProviderName::new(&kind),
        kind,
        definition,
        address: value(&mut top, "base_url", |text| {
            address::check(text).map(|_| Some(text.to_owned()))
        }),
        mode_addresses: mode_addresses(&mut top),
        mode: None,
        timeout: timeout(&mut top),
        counting: counting(&mut top),
        currency: value(&mut top, "currency", |code| {
            let is_code = code.len() == 3 && code.bytes().all(|b| b.is_ascii_uppercase());
            let code = is_code.then(|| Some(code.to_owned()));
            code.ok_or_else(|| "expected an ISO 4217 code such as \"VND\"".to_owned())
        }),
        utc_offset: value(&mut top, "utc_offset", |offset| {
            let offset = offset.parse().map(Some);
            offset.map_err(|_| "expected an offset such as \"+07:00\"".to_owned())
        }),
        fees: value(&mut top, "fees", |word| {
            one_of(
                word,
                &[
                    ("separate", Fees::Separate),
                    ("in_captured", Fees::InCaptured),
                ],
            )
        }),
        hold_life: duration(&mut top, "hold_life"),
        other_ids: top.section("other_ids").map(other_ids).unwrap_or_default(),
        locations: BTreeSet::new(),
        decline_final_after: duration(&mut top, "decline_final_after"),
        caveats: top.section("limits").map(caveats).unwrap_or_default(),
        confirms: super::adapter::Confirms::default(),
        key_encoding: value(&mut top, "key_encoding", |word| {
            one_of(
                word,
                &[("raw", KeyEncoding::Raw), ("quoted", KeyEncoding::Quoted)],
            )
        }),
        terms: ProviderTerms {
            key_retention: duration(&mut top, "key_retention"),
            settle: duration(&mut top, "settle").unwrap_or_default(),
            escalate_after: duration(&mut top, "escalate_after"),
        },
        uncaptured: value(&mut top, "uncaptured", |word| {
            one_of(
                word,
                &[
                    ("falls_off", Uncaptured::Released),
                    ("counts_as_refunded", Uncaptured::CountsAsRefunded),
                ],
            )
        }),
        error: pointer(&mut top, "error"),
        error_code: pointer(&mut top, "error_code"),
        success: top
            .sections("success")
            .into_iter()
            .filter_map(success)
            .collect(),
        account_header: value(&mut top, "account_header", |name| {
            headers::free_name(name, own_header).map(Some)
        }),
        reference_field: main.fields.reference.clone(),
        main,
        objects,
        link_fields: top.parsed_texts("link_fields", Pointer::parse),
        wrapper_fields: top.parsed_texts("wrapper_fields", Pointer::parse),
        links: Links::default(),
        used_objects: BTreeSet::new(),
        capacity: top
            .section("capacity")
            .map(capacity::read)
            .unwrap_or_default(),
        look_ups,
        reconciliation_list,
        changes,
        events: top.section("events").map(events::read),
        auth,
        headers,
    };
    check(&adapter, &top);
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

fn optional_text(section: &mut Section<'_>, key: &'static str) -> Option<String> {
    section.text(key).map(toml::Spanned::into_inner)
}

pub fn duration(section: &mut Section<'_>, key: &'static str) -> Option<Seconds> {
    section.duration(key).map(toml::Spanned::into_inner)
}

/// Reads a boolean, and returns the value that it selects. Without the key, that is the default.
fn switch<T: Default>(section: &mut Section<'_>, key: &'static str, when: bool, value: T) -> T {
    let found = section.typed(key, "true or false", toml::de::DeValue::as_bool);
    if found.is_some_and(|found| found.into_inner() == when) {
        value
    } else {
        T::default()
    }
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

fn caveats(mut section: Section<'_>) -> Caveats {
    const REFUNDS: [(&str, RefundVisibility); 2] = [
        ("shown", RefundVisibility::Shown),
        ("hidden", RefundVisibility::Hidden),
    ];
    let caveats = Caveats {
        paid: optional_text(&mut section, "paid"),
        returned: optional_text(&mut section, "returned"),
        not_found: optional_text(&mut section, "not_found"),
        unknown_id: optional_text(&mut section, "unknown_id"),
        refunds: value(&mut section, "refunds", |word| one_of(word, &REFUNDS)),
    };
    section.close();
    caveats
}

fn other_ids(mut section: Section<'_>) -> BTreeMap<String, String> {
    let kinds = section.rest("a text in quotes, such as \"a subscription\"", |value| {
        value.as_str().map(str::to_owned)
    });
    let mut by_prefix = BTreeMap::new();
    for (prefix, kind) in kinds {
        if prefix.get_ref().is_empty() {
            section.wrong(&prefix.span(), "a prefix cannot be empty");
        }
        by_prefix.insert(prefix.into_inner(), kind);
    }
    by_prefix
}

fn success(mut section: Section<'_>) -> Option<Condition> {
    section.require("when");
    let when = section.section("when").map(state::condition);
    section.close();
    when
}

fn mode_addresses(top: &mut Section<'_>) -> Vec<(Mode, String)> {
    let read = |(key, mode)| {
        top.parsed_texts(key, |url| {
            address::check(url).map(|_| (mode, url.to_owned()))
        })
    };
    let keys = [("live_urls", Mode::Live), ("test_urls", Mode::Test)];
    keys.into_iter().flat_map(read).collect()
}

/// Reads `timeout`, which an adapter and a provider's section both have.
pub fn timeout(section: &mut Section<'_>) -> Option<Seconds> {
    const LONGEST: u64 = 3_600;
    value(section, "timeout", |text| {
        match declared::parse_duration(text)? {
            timeout @ Seconds(1..=LONGEST) => Ok(Some(timeout)),
            Seconds(_) => Err("must be between 1 second and 1 hour".to_owned()),
        }
    })
}

/// Reports the mistakes that involve several sections.
fn check(adapter: &Adapter, top: &Section<'_>) {
    let wrong = |what| top.wrong(&top.place(), what);
    let mut lists = adapter
        .look_ups
        .iter()
        .chain(&adapter.reconciliation_list)
        .chain(&adapter.changes);
    if lists
        .any(|list| list.matched.is_none() && adapter.object(&list.object).fields.created.is_none())
    {
        wrong(
            "a list by time needs `fields.created`, because each listed charge is checked \
             against the requested period",
        );
    }
    let mut objects = adapter.objects.iter().chain([&adapter.main]);
    let lacks_currency =
        |object: &ObjectKind| object.fields.amount.is_some() && object.fields.currency.is_none();
    if adapter.currency.is_none() && objects.any(lacks_currency) {
        wrong("set `fields.currency`, or a top-level `currency` if the responses name none");
    }
    let main = &adapter.main;
    let has_requests = main.follow_up.is_some()
        || main.parent.is_some()
        || main.disputes.is_some()
        || adapter.events.is_some();
    if matches!(adapter.scheme(), Scheme::Signed(_))
        && (has_requests || !adapter.objects.is_empty())
    {
        wrong("a scheme with a signed status query sends no other request");
    }
}
