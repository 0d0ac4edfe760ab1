//! Parses one look-up of an adapter: the request, the shape of the response, and whether an empty
//! result proves anything.

use super::super::adapter::{
    Consistency, Cursor, Detail, LookUp, NoSuchObject, Paging, Proof, Shape, Sorting, Support,
    Usage,
};
use super::super::auth::{Auth, Scheme};
use super::super::declared::{Placed, Section};
use super::super::json::Pointer;
use super::super::object::ObjectKind;
use super::super::template::{Id, Template, Values};
use super::{
    duration, headers, one_of, optional_text, pointer, required, state, switch, text, value,
};

/// Parses `not_found`, which is one table or several.
pub fn no_such_objects(parent: &mut Section<'_>) -> Vec<NoSuchObject> {
    let sections = parent.one_or_more("not_found");
    sections.into_iter().map(no_such_object).collect()
}

fn no_such_object(mut section: Section<'_>) -> NoSuchObject {
    let status = section
        .number("status")
        .and_then(|found| u16::try_from(found.into_inner()).ok())
        .unwrap_or_default();
    if !(400..500).contains(&status) && status != 200 {
        section.wrong(
            &section.place(),
            "`status` must be an HTTP status such as 404",
        );
    }
    let code = pointer(&mut section, "pointer").zip(optional_text(&mut section, "value"));
    if switch(&mut section, "empty", true, true) == code.is_some() {
        section.wrong(
            &section.place(),
            "give `pointer` and `value` of the provider's error code, or else empty = true",
        );
    }
    let proof = switch(&mut section, "proof", false, Proof::None);
    section.close();
    NoSuchObject {
        status,
        code,
        proof,
    }
}

/// Whether a section finds charges, or lists their refunds and disputes.
#[derive(Debug, Clone, Copy)]
pub enum Purpose {
    Charges,
    Changes,
}

/// Parses one `[[lookup]]`. `absent` is the adapter's top-level `not_found`.
pub fn read(
    mut section: Section<'_>,
    absent: &[NoSuchObject],
    objects: &[ObjectKind],
    auth: Option<&Auth>,
    purpose: Purpose,
) -> LookUp {
    const MATCHES: [(&str, Option<Id>); 5] = [
        ("ref", Some(Id::ProviderRef)),
        ("key", Some(Id::ProviderKey)),
        ("reference", Some(Id::Payment)),
        ("order", Some(Id::Order)),
        ("any", None),
    ];
    const USAGES: [(&str, Usage); 4] = [
        ("always", Usage::Always),
        ("if_used", Usage::IfUsed),
        ("reconciliation_too", Usage::ReconciliationToo),
        ("lookups_only", Usage::LookUpsOnly),
    ];
    const VALUES: [(&str, Values); 4] = [
        ("any", Values::Any),
        ("plain", Values::Plain),
        ("digits", Values::Digits),
        ("hex", Values::Hex),
    ];
    let scheme = auth.map_or(Scheme::Header, |auth| auth.scheme);
    let secret_header = auth.map(|auth| auth.header.as_str());
    let name = required(&mut section, "name", text);
    let sorting = switch(&mut section, "newest_first", true, Sorting::NewestFirst);
    let sorting = if switch(&mut section, "unfiltered", true, true) {
        Sorting::Unsorted
    } else {
        sorting
    };
    let path = path(&mut section, scheme, sorting);
    section.require("match");
    let matched = section.parsed("match", |word| one_of(word, &MATCHES));
    if let (Some(path), Some(matched)) = (&path, &matched)
        && matched.get_ref().is_none() != path.get_ref().ids().next().is_none()
    {
        section.wrong(
            &matched.span(),
            "\"any\" is for a list by time, whose path has {from} and {to} and no id",
        );
    }
    let own_absent = no_such_objects(&mut section);
    let shape = shape(&mut section);
    // The top-level `not_found` applies to look-ups of one object. A list reports absence by being
    // empty.
    let absent = if own_absent.is_empty() && shape == Shape::One {
        absent.to_vec()
    } else {
        own_absent
    };
    let optional = section
        .typed("optional", "true or false", toml::de::DeValue::as_bool)
        .filter(|optional| *optional.get_ref());
    let mut look_up = LookUp {
        name,
        object: value(&mut section, "object", |name| {
            let known = objects.iter().any(|object| object.name == name);
            known
                .then(|| name.to_owned())
                .ok_or_else(|| format!("there is no section [objects.{name:?}]"))
        }),
        usage: value(&mut section, "use", |word| one_of(word, &USAGES)),
        path: path.map(toml::Spanned::into_inner).unwrap_or_default(),
        values: value(&mut section, "values", |word| one_of(word, &VALUES)),
        shape,
        item: pointer(&mut section, "item").unwrap_or_default(),
        only: section.section("only").map(state::condition),
        sorting,
        lag: duration(&mut section, "lag").unwrap_or_default(),
        longest_period: duration(&mut section, "longest_period"),
        detail: switch(&mut section, "abridged", true, Detail::Abridged),
        matched: matched.map_or(Some(Id::ProviderRef), toml::Spanned::into_inner),
        consistency: required(&mut section, "consistency", |word| {
            one_of(
                word,
                &[
                    ("strong", Consistency::Strong),
                    ("search", Consistency::Search),
                ],
            )
        }),
        support: optional
            .as_ref()
            .map_or(Support::Declared, |_| Support::Optional),
        absent,
        location_parameter: optional_text(&mut section, "location_parameter"),
        headers: section
            .section("headers")
            .map(|section| headers::read(section, secret_header))
            .unwrap_or_default(),
    };
    if let Some(optional) = optional.filter(|_| !may_be_optional(&look_up, purpose)) {
        section.wrong(
            &optional.span(),
            "only a look-up of another `object`, or a list by \"key\" or \"order\" with \
             consistency = \"search\" can be optional",
        );
    }
    check_period(&look_up, &section);
    if matches!(scheme, Scheme::Signed(_)) {
        make_status_query(&mut look_up, &section);
    }
    section.close();
    look_up
}

fn may_be_optional(look_up: &LookUp, purpose: Purpose) -> bool {
    let is_search = look_up.shape != Shape::One && look_up.consistency == Consistency::Search;
    match (purpose, look_up.matched) {
        (Purpose::Changes, _) | (_, Some(Id::ProviderKey | Id::Order)) => is_search,
        (Purpose::Charges, Some(Id::ProviderRef)) => {
            look_up.shape == Shape::One && !look_up.object.is_empty()
        }
        (Purpose::Charges, Some(Id::Payment)) => is_search && !look_up.object.is_empty(),
        (Purpose::Charges, None) => false,
    }
}

/// Reports the mistakes in the keys that only a list by time has.
fn check_period(look_up: &LookUp, section: &Section<'_>) {
    if look_up.location_parameter.is_some() && look_up.matched.is_some() {
        section.wrong(
            &section.place(),
            "`location_parameter` is for a list with match = \"any\"",
        );
    }
    if look_up.sorting != Sorting::Filtered && look_up.matched.is_some() {
        section.wrong(
            &section.place(),
            "`unfiltered` or `newest_first` is for a list with match = \"any\"",
        );
    }
    if look_up
        .longest_period
        .is_some_and(|period| period.0 < 3_600)
    {
        section.wrong(&section.place(), "`longest_period` must be at least 1 hour");
    }
}

fn path(section: &mut Section<'_>, scheme: Scheme, sorting: Sorting) -> Option<Placed<Template>> {
    if matches!(scheme, Scheme::Signed(_)) {
        section.refuse(
            "path",
            "the status query of this scheme has a fixed path. Remove the line",
        );
        return None;
    }
    if !section.has("path") {
        section.wrong(
            &section.place(),
            "a look-up needs `path`, such as \"/payments/{provider_ref}\"",
        );
    }
    section.parsed(
        "path",
        match sorting {
            Sorting::Filtered => Template::parse,
            Sorting::NewestFirst | Sorting::Unsorted => Template::parse_unfiltered,
        },
    )
}

fn make_status_query(look_up: &mut LookUp, section: &Section<'_>) {
    match look_up.matched {
        Some(id) if id != Id::ProviderRef && look_up.shape == Shape::One => {
            look_up.path = Template::of(id);
            look_up.values = Values::Signed;
        }
        Some(_) | None => section.wrong(
            &section.place(),
            "a status query has answer = \"one\" and matches \"reference\", \"order\" or \"key\"",
        ),
    }
}

fn shape(section: &mut Section<'_>) -> Shape {
    let is_list = required(section, "answer", |word| {
        one_of(word, &[("one", false), ("list", true)])
    });
    let items = pointer(section, "items");
    let paging = section.section("paging").map(paging);
    if !is_list {
        return Shape::One;
    }
    if items.is_none() {
        section.wrong(&section.place(), "a list needs `items`, such as \"/data\"");
    }
    Shape::List {
        items: items.unwrap_or_default(),
        paging,
    }
}

pub fn paging(mut section: Section<'_>) -> Paging {
    let more = pointer(&mut section, "more");
    let parameter = required(&mut section, "parameter", text);
    let total = pointer(&mut section, "total");
    let size = section.number("size").map(toml::Spanned::into_inner);
    let first = section.number("first").map_or(1, toml::Spanned::into_inner);
    let is_link = switch(&mut section, "link", true, true);
    section.require("cursor");
    let cursor = section.parsed("cursor", |word| match word {
        "last_ref" => Ok(Cursor::LastRef),
        "offset" => Ok(Cursor::Offset),
        "page" => Ok(Cursor::Page { first }),
        pointer => Pointer::parse(pointer)
            .map(if is_link { Cursor::InLink } else { Cursor::At })
            .map_err(|_| "must be \"last_ref\", \"offset\", \"page\" or a JSON pointer".to_owned()),
    });
    if let Some(found) = cursor
        .as_ref()
        .filter(|found| more.is_none() && size.is_none() && found.get_ref() == &Cursor::LastRef)
    {
        section.wrong(
            &found.span(),
            "\"last_ref\" needs `more` or `size`, because nothing else shows where the list ends",
        );
    }
    section.close();
    Paging {
        more,
        cursor: cursor.map_or(Cursor::LastRef, toml::Spanned::into_inner),
        parameter,
        total,
        size,
    }
}
