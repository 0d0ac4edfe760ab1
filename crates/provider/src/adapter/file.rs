//! Parses an adapter's TOML file, and reports every mistake with its line.
//!
//! A missing or invalid value is recorded and replaced by a default, so that one run finds all
//! mistakes. An adapter with mistakes is never returned.

mod auth;
pub mod capacity;
mod events;
pub mod headers;
mod lookup;
mod object;
mod state;

use std::collections::{BTreeMap, BTreeSet};

use payments::environment::LiveOrTestMode;
use payments::evidence::RefundVisibility;
use payments::ids::ProviderName;
use payments::links::{ChargeFieldLinks, FurtherLinks};
use payments::policy::ProviderGuarantees;
use payments::time::Seconds;

use super::amount::{AmountNotation, ProviderAmountFormat};
use super::auth::ProviderAuthScheme;
use super::condition::JsonFieldCondition;
use super::object::ProviderObjectKind;
use super::template::LookupIdKind;
use super::{Adapter, CustomerFeeHandling, KeyEncoding, UncapturedAmountPolicy, address};
use crate::adapter::limits::ProviderLimitationWarnings;
use crate::declared;
use crate::declared::{TomlFileError, TomlReader, TomlSection};
use crate::json::JsonPointer;
use lookup::LookupPurpose;

pub fn parse_adapter_file(text: &str) -> Result<Adapter, Vec<TomlFileError>> {
    let reading = TomlReader::new(text);
    let adapter = parse_adapter_sections(reading.root_table());
    let mistakes = reading.into_errors();
    if mistakes.is_empty() {
        Ok(adapter)
    } else {
        Err(mistakes)
    }
}

fn parse_adapter_sections(mut top: TomlSection<'_>) -> Adapter {
    let definition = vec![top.canonical_text()];
    let auth = top.read_subtable("auth").map(auth::parse_auth_section);
    let own_header = auth.as_ref().map(|auth| auth.header.as_str());
    let headers = top
        .read_subtable("headers")
        .map(|section| headers::parse_headers(section, own_header))
        .unwrap_or_default();
    let absent = lookup::parse_not_found_patterns(&mut top);
    let look_ups = top.read_table_list("lookup");
    if look_ups.is_empty() {
        top.report_error(&top.source_span(), "at least one [[lookup]] is needed");
    }
    let main = object::main(&mut top);
    let mut objects: Vec<ProviderObjectKind> = top
        .read_subtable("objects")
        .map(TomlSection::into_named_subtables)
        .unwrap_or_default()
        .into_iter()
        .map(|(name, section)| object::parse_object_kind_section(name.into_inner(), section))
        .collect();
    for object in &mut objects {
        object.map_id_fields_to_main_object(&main.fields);
    }
    let read_lookup = |section| {
        lookup::parse_lookup(
            section,
            &absent,
            &objects,
            auth.as_ref(),
            LookupPurpose::Charges,
        )
    };
    let read_list =
        |section, purpose| lookup::parse_lookup(section, &absent, &objects, auth.as_ref(), purpose);
    let read_changes = |section| read_list(section, LookupPurpose::Changes);
    let look_ups = look_ups.into_iter().map(read_lookup).collect();
    let reconciliation_list = top.read_subtable("sweep").map(read_lookup);
    let changes = top.read_table_list("changes").into_iter().map(read_changes);
    let changes = changes.collect();
    let failure_list = top
        .read_subtable("failures")
        .map(|section| read_list(section, LookupPurpose::Failures));
    let kind = parse_required_value(&mut top, "name", parse_plain_text);
    let adapter = Adapter {
        name: ProviderName::new(&kind),
        kind,
        definition,
        address: parse_optional_value(&mut top, "base_url", |text| {
            address::validate_base_url(text).map(|_| Some(text.to_owned()))
        }),
        mode_addresses: parse_live_and_test_urls(&mut top),
        mode: None,
        timeout: parse_timeout(&mut top),
        counting: parse_amount_format(&mut top),
        currency: parse_optional_value(&mut top, "currency", |code| {
            let is_code = code.len() == 3 && code.bytes().all(|b| b.is_ascii_uppercase());
            let code = is_code.then(|| Some(code.to_owned()));
            code.ok_or_else(|| "expected an ISO 4217 code such as \"VND\"".to_owned())
        }),
        utc_offset: parse_optional_value(&mut top, "utc_offset", |offset| {
            let offset = offset.parse().map(Some);
            offset.map_err(|_| "expected an offset such as \"+07:00\"".to_owned())
        }),
        fees: parse_optional_value(&mut top, "fees", |word| {
            parse_keyword(
                word,
                &[
                    ("separate", CustomerFeeHandling::Separate),
                    ("in_captured", CustomerFeeHandling::InCaptured),
                ],
            )
        }),
        hold_life: optional_duration(&mut top, "hold_life"),
        other_ids: top
            .read_subtable("other_ids")
            .map(parse_unsupported_id_prefixes)
            .unwrap_or_default(),
        locations: BTreeSet::new(),
        decline_final_after: optional_duration(&mut top, "decline_final_after"),
        caveats: top
            .read_subtable("limits")
            .map(parse_provider_limits_section)
            .unwrap_or_default(),
        confirms: super::WhoRetriesDeclinedIntent::default(),
        account_source: reconcile::AccountSource::Provider,
        key_encoding: parse_optional_value(&mut top, "key_encoding", |word| {
            parse_keyword(
                word,
                &[("raw", KeyEncoding::Raw), ("quoted", KeyEncoding::Quoted)],
            )
        }),
        terms: ProviderGuarantees {
            key_retention: optional_duration(&mut top, "key_retention"),
            settle: optional_duration(&mut top, "settle").unwrap_or_default(),
            escalate_after: optional_duration(&mut top, "escalate_after"),
        },
        uncaptured: parse_optional_value(&mut top, "uncaptured", |word| {
            parse_keyword(
                word,
                &[
                    ("falls_off", UncapturedAmountPolicy::Released),
                    (
                        "counts_as_refunded",
                        UncapturedAmountPolicy::CountsAsRefunded,
                    ),
                ],
            )
        }),
        error: optional_json_pointer(&mut top, "error"),
        error_code: optional_json_pointer(&mut top, "error_code"),
        success: top
            .read_table_list("success")
            .into_iter()
            .filter_map(parse_success_condition)
            .collect(),
        account_header: parse_optional_value(&mut top, "account_header", |name| {
            headers::validate_header_name(name, own_header).map(Some)
        }),
        reference_field: main.fields.reference.clone(),
        main,
        objects,
        link_fields: top.parse_string_list("link_fields", JsonPointer::parse),
        wrapper_fields: top.parse_string_list("wrapper_fields", JsonPointer::parse),
        links: ChargeFieldLinks::default(),
        further_links: FurtherLinks::new(),
        used_objects: BTreeSet::new(),
        capacity: top
            .read_subtable("capacity")
            .map(capacity::parse_capacity_section)
            .unwrap_or_default(),
        look_ups,
        reconciliation_list,
        changes,
        failure_list,
        events: top
            .read_subtable("events")
            .map(events::parse_events_section),
        auth,
        headers,
    };
    report_cross_section_mistakes(&adapter, &top);
    top.report_unknown_keys();
    adapter
}

fn required_section<'r>(top: &mut TomlSection<'r>, key: &'static str) -> Option<TomlSection<'r>> {
    let found = top.read_subtable(key);
    if found.is_none() {
        top.report_error(
            &top.source_span(),
            format!("the section [{key}] is missing"),
        );
    }
    found
}

/// Reads an optional value with `parse`, whose error says what is expected.
fn parse_optional_value<T: Default>(
    section: &mut TomlSection<'_>,
    key: &'static str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> T {
    section
        .parse_string(key, parse)
        .map(toml::Spanned::into_inner)
        .unwrap_or_default()
}

/// Reads a required value with `parse`.
fn parse_required_value<T: Default>(
    section: &mut TomlSection<'_>,
    key: &'static str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> T {
    section.require_key(key);
    parse_optional_value(section, key, parse)
}

#[expect(clippy::unnecessary_wraps, reason = "a parser, as the others are")]
fn parse_plain_text(text: &str) -> Result<String, String> {
    Ok(text.to_owned())
}

fn optional_text(section: &mut TomlSection<'_>, key: &'static str) -> Option<String> {
    section.read_string(key).map(toml::Spanned::into_inner)
}

pub fn optional_duration(section: &mut TomlSection<'_>, key: &'static str) -> Option<Seconds> {
    section.read_duration(key).map(toml::Spanned::into_inner)
}

/// Reads a boolean TOML key, and returns `value` if the boolean equals `when`. Returns the default of `T` if the
/// boolean differs or the key is missing.
fn value_if_boolean_key_matches<T: Default>(
    section: &mut TomlSection<'_>,
    key: &'static str,
    when: bool,
    value: T,
) -> T {
    let found = section.read_typed_value(key, "true or false", toml::de::DeValue::as_bool);
    if found.is_some_and(|found| found.into_inner() == when) {
        value
    } else {
        T::default()
    }
}

fn optional_json_pointer(section: &mut TomlSection<'_>, key: &'static str) -> Option<JsonPointer> {
    parse_optional_value(section, key, |text| JsonPointer::parse(text).map(Some))
}

/// Returns the value for a keyword, or an error that lists the valid keywords.
pub(super) fn parse_keyword<T: Copy>(word: &str, known: &[(&str, T)]) -> Result<T, String> {
    known
        .iter()
        .find(|(known, _)| *known == word)
        .map(|(_, value)| *value)
        .ok_or_else(|| {
            let words: Vec<&str> = known.iter().map(|(word, _)| *word).collect();
            format!("must be one of: {}", words.join(", "))
        })
}

fn parse_amount_format(top: &mut TomlSection<'_>) -> ProviderAmountFormat {
    let notation = parse_required_value(top, "amounts", |word| {
        parse_keyword(
            word,
            &[
                ("minor", AmountNotation::Minor),
                ("decimal", AmountNotation::Decimal),
            ],
        )
    });
    let mut exponents = BTreeMap::new();
    if let Some(mut section) = top.read_subtable("exponents") {
        for (code, exponent) in section.read_remaining_numbers() {
            match u32::try_from(exponent) {
                Ok(exponent @ 0..=6) => {
                    exponents.insert(code.into_inner().to_uppercase(), exponent);
                }
                Ok(_) | Err(_) => {
                    section.report_error(&code.span(), "an exponent must be between 0 and 6");
                }
            }
        }
    }
    ProviderAmountFormat {
        notation,
        exponents,
    }
}

fn parse_provider_limits_section(mut section: TomlSection<'_>) -> ProviderLimitationWarnings {
    const REFUND_VISIBILITY_KEYWORDS: [(&str, RefundVisibility); 2] = [
        ("shown", RefundVisibility::Shown),
        ("hidden", RefundVisibility::Hidden),
    ];
    let caveats = ProviderLimitationWarnings {
        paid: optional_text(&mut section, "paid"),
        returned: optional_text(&mut section, "returned"),
        not_found: optional_text(&mut section, "not_found"),
        unknown_id: optional_text(&mut section, "unknown_id"),
        refunds: parse_optional_value(&mut section, "refunds", |word| {
            parse_keyword(word, &REFUND_VISIBILITY_KEYWORDS)
        }),
    };
    section.report_unknown_keys();
    caveats
}

fn parse_unsupported_id_prefixes(mut section: TomlSection<'_>) -> BTreeMap<String, String> {
    let kinds = section
        .read_remaining_values("a text in quotes, such as \"a subscription\"", |value| {
            value.as_str().map(str::to_owned)
        });
    let mut by_prefix = BTreeMap::new();
    for (prefix, kind) in kinds {
        if prefix.get_ref().is_empty() {
            section.report_error(&prefix.span(), "a prefix cannot be empty");
        }
        by_prefix.insert(prefix.into_inner(), kind);
    }
    by_prefix
}

fn parse_success_condition(mut section: TomlSection<'_>) -> Option<JsonFieldCondition> {
    section.require_key("when");
    let when = section.read_subtable("when").map(state::parse_condition);
    section.report_unknown_keys();
    when
}

fn parse_live_and_test_urls(top: &mut TomlSection<'_>) -> Vec<(LiveOrTestMode, String)> {
    let read = |(key, mode)| {
        top.parse_string_list(key, |url| {
            address::validate_base_url(url).map(|_| (mode, url.to_owned()))
        })
    };
    let keys = [
        ("live_urls", LiveOrTestMode::Live),
        ("test_urls", LiveOrTestMode::Test),
    ];
    keys.into_iter().flat_map(read).collect()
}

/// Parses the key `timeout`, which may appear both in an adapter file and in a provider's configuration section.
pub fn parse_timeout(section: &mut TomlSection<'_>) -> Option<Seconds> {
    const MAX_TIMEOUT_SECONDS: u64 = 3_600;
    parse_optional_value(section, "timeout", |text| {
        match declared::parse_duration(text)? {
            timeout @ Seconds(1..=MAX_TIMEOUT_SECONDS) => Ok(Some(timeout)),
            Seconds(_) => Err("must be between 1 second and 1 hour".to_owned()),
        }
    })
}

/// Whether every charge that the provider shows is that of the payment that was asked about.
fn is_asked_only_about_one_payment(adapter: &Adapter) -> bool {
    let has_list = adapter.reconciliation_list.is_some()
        || !adapter.changes.is_empty()
        || adapter.failure_list.is_some();
    let mut lookups = adapter.look_ups.iter();
    !has_list
        && lookups.all(|lookup| {
            lookup.is_by_provider_id()
                || matches!(
                    lookup.matched,
                    Some(LookupIdKind::ProviderKey | LookupIdKind::Payment)
                )
        })
}

/// Reports the mistakes that involve several sections of an adapter file.
fn report_cross_section_mistakes(adapter: &Adapter, top: &TomlSection<'_>) {
    let wrong = |what| top.report_error(&top.source_span(), what);
    let mut lists = adapter
        .look_ups
        .iter()
        .chain(&adapter.reconciliation_list)
        .chain(&adapter.changes)
        .chain(&adapter.failure_list);
    if lists.any(|list| {
        list.matched.is_none()
            && adapter
                .object_kind_by_name(&list.object)
                .fields
                .created
                .is_none()
    }) {
        wrong(
            "a list by time needs `fields.created`, because each listed charge is checked \
             against the requested period",
        );
    }
    let mut objects = adapter.objects.iter().chain([&adapter.main]);
    let lacks_currency = |object: &ProviderObjectKind| {
        object.fields.amount.is_some() && object.fields.currency.is_none()
    };
    if adapter.currency.is_none() && objects.any(lacks_currency) {
        wrong("set `fields.currency`, or a top-level `currency` if the responses name none");
    }
    if adapter.main.fields.amount.is_none() && !is_asked_only_about_one_payment(adapter) {
        wrong(
            "`fields.amount` is missing. It can be left out only if every lookup matches one payment's reference, key \
             or stored id, and nothing is listed",
        );
    }
    let main = &adapter.main;
    let has_requests = main.follow_up.is_some()
        || main.parent.is_some()
        || main.disputes.is_some()
        || adapter.events.is_some();
    if matches!(adapter.auth_scheme(), ProviderAuthScheme::Signed(_))
        && (has_requests || !adapter.objects.is_empty())
    {
        wrong("a scheme with a signed status query sends no other request");
    }
}
