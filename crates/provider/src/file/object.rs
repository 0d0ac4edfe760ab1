//! Parses the description of one kind of object: the top level of an adapter file, or one
//! `[objects.NAME]`.

use super::super::declared::Section;
use super::super::json::Pointer;
use super::super::object::{Fields, ObjectKind, ObjectRole, RelatedList};
use super::super::template::Template;
use super::{one_of, pointer, required, required_section, state, value};

/// Reads the keys that the main object and the others have in common.
pub fn main(section: &mut Section<'_>) -> ObjectKind {
    ObjectKind {
        fields: required_section(section, "fields")
            .map(fields)
            .unwrap_or_default(),
        words: required_section(section, "status")
            .map(state::words)
            .unwrap_or_default(),
        states: section
            .sections("state")
            .into_iter()
            .filter_map(state::read)
            .collect(),
        disputes: section.section("disputes").map(related_list),
        ..ObjectKind::default()
    }
}

pub fn named(name: String, mut section: Section<'_>) -> ObjectKind {
    const ROLES: [(&str, ObjectRole); 2] = [
        ("charge", ObjectRole::Charge),
        ("wrapper", ObjectRole::Wrapper),
    ];
    section.require("prefixes");
    let object = ObjectKind {
        name,
        prefixes: section.parsed_texts("prefixes", |prefix| match prefix {
            "" => Err("a prefix cannot be empty".to_owned()),
            prefix => Ok(prefix.to_owned()),
        }),
        role: value(&mut section, "role", |word| one_of(word, &ROLES)),
        of_charge: section.section("of_charge").map(related_list),
        ..main(&mut section)
    };
    section.close();
    object
}

fn related_list(mut section: Section<'_>) -> RelatedList {
    let list = RelatedList {
        path: required(&mut section, "path", Template::parse),
        items: required(&mut section, "items", Pointer::parse),
    };
    section.close();
    list
}

fn fields(mut section: Section<'_>) -> Fields {
    let mut provider_ref = section.parsed_texts("refers_to", Pointer::parse);
    provider_ref.push(required(&mut section, "ref", Pointer::parse));
    let fields = Fields {
        provider_ref,
        status: required(&mut section, "status", Pointer::parse),
        amount: required(&mut section, "amount", Pointer::parse),
        currency: required(&mut section, "currency", Pointer::parse),
        reference: pointer(&mut section, "reference"),
        order: pointer(&mut section, "order"),
        provider_key: pointer(&mut section, "key"),
        captured: pointer(&mut section, "captured"),
        refunded: pointer(&mut section, "refunded"),
        created: pointer(&mut section, "created"),
        live: pointer(&mut section, "live"),
        reason: pointer(&mut section, "reason"),
        aliases: section.parsed_texts("aliases", Pointer::parse),
        customer: pointer(&mut section, "customer"),
        card: pointer(&mut section, "card"),
        paid_at: pointer(&mut section, "paid_at"),
        hold_expires: pointer(&mut section, "hold_expires"),
        refunds: pointer(&mut section, "refunds"),
    };
    section.close();
    fields
}
