//! Parses one look-up of an adapter: the request, the shape of the response, and whether an empty
//! result proves anything.

use super::super::adapter::{
    Consistency, Cursor, LookUp, NoSuchObject, Paging, Shape, Support, Usage,
};
use super::super::declared::Section;
use super::super::json::Pointer;
use super::super::object::ObjectKind;
use super::super::template::{Id, Template, Values};
use super::{one_of, pointer, required, text, value};

/// Parses a `not_found` table.
pub fn no_such_object(mut section: Section<'_>) -> NoSuchObject {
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
    let pointer = required(&mut section, "pointer", Pointer::parse);
    let value = required(&mut section, "value", text);
    section.close();
    NoSuchObject {
        status,
        pointer,
        value,
    }
}

/// Parses one `[[lookup]]`. `absent` is the adapter's top-level `not_found`.
pub fn read(
    mut section: Section<'_>,
    absent: Option<&NoSuchObject>,
    objects: &[ObjectKind],
) -> LookUp {
    const MATCHES: [(&str, Option<Id>); 5] = [
        ("ref", Some(Id::ProviderRef)),
        ("key", Some(Id::ProviderKey)),
        ("reference", Some(Id::Payment)),
        ("order", Some(Id::Order)),
        ("any", None),
    ];
    const USAGES: [(&str, Usage); 3] = [
        ("always", Usage::Always),
        ("if_used", Usage::IfUsed),
        ("reconciliation_too", Usage::ReconciliationToo),
    ];
    let name = required(&mut section, "name", text);
    section.require("path");
    let path = section.parsed("path", Template::parse);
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
    let own_absent = section.section("not_found").map(no_such_object);
    let shape = shape(&mut section);
    // The top-level `not_found` applies to look-ups of one object. A list reports absence by being
    // empty.
    let absent = own_absent.or_else(|| absent.filter(|_| shape == Shape::One).cloned());
    let optional = section
        .typed("optional", "true or false", toml::de::DeValue::as_bool)
        .filter(|optional| *optional.get_ref());
    let look_up = LookUp {
        name,
        object: value(&mut section, "object", |name| {
            let known = objects.iter().any(|object| object.name == name);
            known
                .then(|| name.to_owned())
                .ok_or_else(|| format!("there is no section [objects.{name:?}]"))
        }),
        usage: value(&mut section, "use", |word| one_of(word, &USAGES)),
        path: path.map(toml::Spanned::into_inner).unwrap_or_default(),
        values: value(&mut section, "values", |word| {
            one_of(word, &[("any", Values::Any), ("plain", Values::Plain)])
        }),
        shape,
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
    };
    let may_be_optional = look_up.shape != Shape::One
        && look_up.consistency == Consistency::Search
        && matches!(look_up.matched, Some(Id::ProviderKey | Id::Order));
    if let Some(optional) = optional.filter(|_| !may_be_optional) {
        section.wrong(
            &optional.span(),
            "only a list by \"key\" or \"order\" with consistency = \"search\" can be optional",
        );
    }
    section.close();
    look_up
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

fn paging(mut section: Section<'_>) -> Paging {
    let more = pointer(&mut section, "more");
    let parameter = required(&mut section, "parameter", text);
    section.require("cursor");
    let cursor = section.parsed("cursor", |word| match word {
        "last_ref" => Ok(Cursor::LastRef),
        pointer => Pointer::parse(pointer)
            .map(Cursor::At)
            .map_err(|_| "must be \"last_ref\" or a JSON pointer".to_owned()),
    });
    if let Some(found) = cursor
        .as_ref()
        .filter(|found| more.is_none() && found.get_ref() == &Cursor::LastRef)
    {
        section.wrong(
            &found.span(),
            "\"last_ref\" needs `more`, because nothing else shows where the list ends",
        );
    }
    section.close();
    Paging {
        more,
        cursor: cursor.map_or(Cursor::LastRef, toml::Spanned::into_inner),
        parameter,
    }
}
