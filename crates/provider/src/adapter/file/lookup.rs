//! Parses one lookup of an adapter: the request, the shape of the response, and whether an empty
//! result proves anything.

use super::{
    headers, optional_duration, optional_json_pointer, optional_text, parse_keyword,
    parse_optional_value, parse_plain_text, parse_required_value, state,
    value_if_boolean_key_matches,
};
use crate::adapter::auth::{Auth, ProviderAuthScheme};
use crate::adapter::object::ProviderObjectKind;
use crate::adapter::template::{AllowedIdCharacters, LookupIdKind, RequestPathTemplate};
use crate::adapter::{
    ChargeListTimeFilter, ListedChargeDetail, LookupConsistency, LookupDefinition,
    LookupResponseShape, LookupSendCondition, NotFoundPattern, NotFoundProof,
    PaginationCursorSource, Paging, ProviderFilterSupport,
};
use crate::declared::{TomlSection, WithSourceSpan};
use crate::json::JsonPointer;

/// Parses the adapter's `not_found` patterns, which may be written as one TOML table or as several.
pub fn parse_not_found_patterns(parent: &mut TomlSection<'_>) -> Vec<NotFoundPattern> {
    let sections = parent.read_one_or_more_tables("not_found");
    sections.into_iter().map(parse_not_found_pattern).collect()
}

fn parse_not_found_pattern(mut section: TomlSection<'_>) -> NotFoundPattern {
    let status = section
        .read_number("status")
        .and_then(|found| u16::try_from(found.into_inner()).ok())
        .unwrap_or_default();
    if !(400..500).contains(&status) && status != 200 {
        section.report_error(
            &section.source_span(),
            "`status` must be an HTTP status such as 404",
        );
    }
    let code =
        optional_json_pointer(&mut section, "pointer").zip(optional_text(&mut section, "value"));
    if value_if_boolean_key_matches(&mut section, "empty", true, true) == code.is_some() {
        section.report_error(
            &section.source_span(),
            "give `pointer` and `value` of the provider's error code, or else empty = true",
        );
    }
    let proof = value_if_boolean_key_matches(&mut section, "proof", false, NotFoundProof::None);
    section.report_unknown_keys();
    NotFoundPattern {
        status,
        code,
        proof,
    }
}

/// Whether a lookup section of an adapter file finds charges, lists their refunds and disputes, or lists late failures.
#[derive(Debug, Clone, Copy)]
pub enum LookupPurpose {
    Charges,
    Changes,
    Failures,
}

/// Parses one `[[lookup]]` table of an adapter file. `absent` holds the patterns from the file's top-level `not_found`
/// key.
pub fn parse_lookup(
    mut section: TomlSection<'_>,
    absent: &[NotFoundPattern],
    objects: &[ProviderObjectKind],
    auth: Option<&Auth>,
    purpose: LookupPurpose,
) -> LookupDefinition {
    const MATCHED_ID_KEYWORDS: [(&str, Option<LookupIdKind>); 5] = [
        ("ref", Some(LookupIdKind::ProviderRef)),
        ("key", Some(LookupIdKind::ProviderKey)),
        ("reference", Some(LookupIdKind::Payment)),
        ("order", Some(LookupIdKind::Order)),
        ("any", None),
    ];
    const LOOKUP_USAGE_KEYWORDS: [(&str, LookupSendCondition); 4] = [
        ("always", LookupSendCondition::Always),
        ("if_used", LookupSendCondition::IfUsed),
        ("reconciliation_too", LookupSendCondition::ReconciliationToo),
        ("lookups_only", LookupSendCondition::LookupsOnly),
    ];
    const ALLOWED_ID_CHARACTER_KEYWORDS: [(&str, AllowedIdCharacters); 4] = [
        ("any", AllowedIdCharacters::Any),
        ("plain", AllowedIdCharacters::Plain),
        ("digits", AllowedIdCharacters::Digits),
        ("hex", AllowedIdCharacters::Hex),
    ];
    let scheme = auth.map_or(ProviderAuthScheme::Header, |auth| auth.scheme);
    let secret_header = auth.map(|auth| auth.header.as_str());
    let name = parse_required_value(&mut section, "name", parse_plain_text);
    let sorting = value_if_boolean_key_matches(
        &mut section,
        "newest_first",
        true,
        ChargeListTimeFilter::NewestFirst,
    );
    let sorting = if value_if_boolean_key_matches(&mut section, "unfiltered", true, true) {
        ChargeListTimeFilter::Unsorted
    } else {
        sorting
    };
    let path = parse_path_template(&mut section, scheme, sorting);
    section.require_key("match");
    let matched = section.parse_string("match", |word| parse_keyword(word, &MATCHED_ID_KEYWORDS));
    if let (Some(path), Some(matched)) = (&path, &matched)
        && matched.get_ref().is_none() != path.get_ref().id_placeholders().next().is_none()
    {
        section.report_error(
            &matched.span(),
            "\"any\" is for a list by time, whose path has {from} and {to} and no id",
        );
    }
    let own_absent = parse_not_found_patterns(&mut section);
    let shape = parse_response_shape(&mut section);
    // The top-level `not_found` applies to lookups of one object. A list reports absence by being
    // empty.
    let absent = if own_absent.is_empty() && shape == LookupResponseShape::One {
        absent.to_vec()
    } else {
        own_absent
    };
    let optional = section
        .read_typed_value("optional", "true or false", toml::de::DeValue::as_bool)
        .filter(|optional| *optional.get_ref());
    let mut lookup = LookupDefinition {
        name,
        object: parse_optional_value(&mut section, "object", |name| {
            let known = objects.iter().any(|object| object.name == name);
            known
                .then(|| name.to_owned())
                .ok_or_else(|| format!("there is no section [objects.{name:?}]"))
        }),
        usage: parse_optional_value(&mut section, "use", |word| {
            parse_keyword(word, &LOOKUP_USAGE_KEYWORDS)
        }),
        path: path.map(toml::Spanned::into_inner).unwrap_or_default(),
        values: parse_optional_value(&mut section, "values", |word| {
            parse_keyword(word, &ALLOWED_ID_CHARACTER_KEYWORDS)
        }),
        shape,
        item: optional_json_pointer(&mut section, "item").unwrap_or_default(),
        only: section.read_subtable("only").map(state::parse_condition),
        except: section.read_subtable("except").map(state::parse_condition),
        sorting,
        lag: optional_duration(&mut section, "lag").unwrap_or_default(),
        longest_period: optional_duration(&mut section, "longest_period"),
        detail: value_if_boolean_key_matches(
            &mut section,
            "abridged",
            true,
            ListedChargeDetail::Abridged,
        ),
        matched: matched.map_or(Some(LookupIdKind::ProviderRef), toml::Spanned::into_inner),
        consistency: parse_required_value(&mut section, "consistency", |word| {
            parse_keyword(
                word,
                &[
                    ("strong", LookupConsistency::Strong),
                    ("search", LookupConsistency::Search),
                ],
            )
        }),
        support: optional
            .as_ref()
            .map_or(ProviderFilterSupport::Declared, |_| {
                ProviderFilterSupport::Optional
            }),
        absent,
        location_parameter: optional_text(&mut section, "location_parameter"),
        customer_parameter: optional_text(&mut section, "customer_parameter"),
        headers: section
            .read_subtable("headers")
            .map(|section| headers::parse_headers(section, secret_header))
            .unwrap_or_default(),
    };
    if let Some(optional) = optional
        && !is_allowed_to_be_optional(&lookup, purpose)
    {
        section.report_error(
            &optional.span(),
            "only a lookup of another `object`, or a list by \"key\" or \"order\" with \
             consistency = \"search\" can be optional",
        );
    }
    validate_period_list_settings(&lookup, &section);
    if matches!(scheme, ProviderAuthScheme::Signed(_)) {
        configure_as_signed_status_query(&mut lookup, &section);
    }
    section.report_unknown_keys();
    lookup
}

fn is_allowed_to_be_optional(lookup: &LookupDefinition, purpose: LookupPurpose) -> bool {
    let is_search =
        lookup.shape != LookupResponseShape::One && lookup.consistency == LookupConsistency::Search;
    match (purpose, lookup.matched) {
        (LookupPurpose::Failures, _) => lookup.shape != LookupResponseShape::One,
        (LookupPurpose::Changes, _)
        | (_, Some(LookupIdKind::ProviderKey | LookupIdKind::Order)) => is_search,
        (LookupPurpose::Charges, Some(LookupIdKind::ProviderRef)) => {
            lookup.shape == LookupResponseShape::One && !lookup.object.is_empty()
        }
        (LookupPurpose::Charges, Some(LookupIdKind::Payment)) => {
            is_search && !lookup.object.is_empty()
        }
        (LookupPurpose::Charges, None) => false,
    }
}

/// Reports mistakes in the adapter settings that apply only to a lookup that lists charges by time.
fn validate_period_list_settings(lookup: &LookupDefinition, section: &TomlSection<'_>) {
    if lookup.location_parameter.is_some() && lookup.matched.is_some() {
        section.report_error(
            &section.source_span(),
            "`location_parameter` is for a list with match = \"any\"",
        );
    }
    if lookup.customer_parameter.is_some() && lookup.matched.is_some() {
        section.report_error(
            &section.source_span(),
            "`customer_parameter` is for a list with match = \"any\"",
        );
    }
    if lookup.sorting != ChargeListTimeFilter::Filtered && lookup.matched.is_some() {
        section.report_error(
            &section.source_span(),
            "`unfiltered` or `newest_first` is for a list with match = \"any\"",
        );
    }
    if lookup.longest_period.is_some_and(|period| period.0 < 3_600) {
        section.report_error(
            &section.source_span(),
            "`longest_period` must be at least 1 hour",
        );
    }
}

fn parse_path_template(
    section: &mut TomlSection<'_>,
    scheme: ProviderAuthScheme,
    sorting: ChargeListTimeFilter,
) -> Option<WithSourceSpan<RequestPathTemplate>> {
    if matches!(scheme, ProviderAuthScheme::Signed(_)) {
        section.reject_key(
            "path",
            "the status query of this scheme has a fixed path. Remove the line",
        );
        return None;
    }
    if !section.has_unread_key("path") {
        section.report_error(
            &section.source_span(),
            "a lookup needs `path`, such as \"/payments/{provider_ref}\"",
        );
    }
    section.parse_string(
        "path",
        match sorting {
            ChargeListTimeFilter::Filtered => RequestPathTemplate::parse,
            ChargeListTimeFilter::NewestFirst | ChargeListTimeFilter::Unsorted => {
                RequestPathTemplate::parse_with_optional_placeholders
            }
        },
    )
}

fn configure_as_signed_status_query(lookup: &mut LookupDefinition, section: &TomlSection<'_>) {
    match lookup.matched {
        Some(id) if id != LookupIdKind::ProviderRef && lookup.shape == LookupResponseShape::One => {
            lookup.path = RequestPathTemplate::from_single_id(id);
            lookup.values = AllowedIdCharacters::Signed;
        }
        Some(_) | None => section.report_error(
            &section.source_span(),
            "a status query has answer = \"one\" and matches \"reference\", \"order\" or \"key\"",
        ),
    }
}

fn parse_response_shape(section: &mut TomlSection<'_>) -> LookupResponseShape {
    let is_list = parse_required_value(section, "answer", |word| {
        parse_keyword(word, &[("one", false), ("list", true)])
    });
    let items = optional_json_pointer(section, "items");
    let paging = section.read_subtable("paging").map(parse_paging);
    if !is_list {
        return LookupResponseShape::One;
    }
    if items.is_none() {
        section.report_error(
            &section.source_span(),
            "a list needs `items`, such as \"/data\"",
        );
    }
    LookupResponseShape::List {
        items: items.unwrap_or_default(),
        paging,
    }
}

pub fn parse_paging(mut section: TomlSection<'_>) -> Paging {
    let more = optional_json_pointer(&mut section, "more");
    let parameter = parse_required_value(&mut section, "parameter", parse_plain_text);
    let total = optional_json_pointer(&mut section, "total");
    let size = section.read_number("size").map(toml::Spanned::into_inner);
    let first = section
        .read_number("first")
        .map_or(1, toml::Spanned::into_inner);
    let is_link = value_if_boolean_key_matches(&mut section, "link", true, true);
    section.require_key("cursor");
    let cursor = section.parse_string("cursor", |word| match word {
        "last_ref" => Ok(PaginationCursorSource::LastRef),
        "offset" => Ok(PaginationCursorSource::Offset),
        "page" => Ok(PaginationCursorSource::Page { first }),
        pointer => JsonPointer::parse(pointer)
            .map(if is_link {
                PaginationCursorSource::InLink
            } else {
                PaginationCursorSource::At
            })
            .map_err(|_| "must be \"last_ref\", \"offset\", \"page\" or a JSON pointer".to_owned()),
    });
    if let Some(found) = cursor.as_ref().filter(|found| {
        more.is_none() && size.is_none() && found.get_ref() == &PaginationCursorSource::LastRef
    }) {
        section.report_error(
            &found.span(),
            "\"last_ref\" needs `more` or `size`, because nothing else shows where the list ends",
        );
    }
    section.report_unknown_keys();
    Paging {
        more,
        cursor: cursor.map_or(PaginationCursorSource::LastRef, toml::Spanned::into_inner),
        parameter,
        total,
        size,
    }
}
