//! Parses the description of one kind of object: the top level of an adapter file, or one
//! `[objects.NAME]`.

use super::super::declared::Section;
use super::super::json::Pointer;
use super::super::object::{Extent, Fields, FollowUp, ObjectKind, ObjectRole, RelatedList, Topic};
use super::super::refund_list::RefundList;
use super::super::template::Template;
use super::look_up::{no_such_objects, paging};
use super::{one_of, optional_text, pointer, required, required_section, state, text, value};

/// Reads the keys that the main object and the others have in common.
pub fn main(section: &mut Section<'_>) -> ObjectKind {
    ObjectKind {
        fields: required_section(section, "fields")
            .map(fields)
            .unwrap_or_default(),
        words: required_section(section, "status")
            .map(state::status_classes)
            .unwrap_or_default(),
        states: section
            .sections("state")
            .into_iter()
            .filter_map(state::read)
            .collect(),
        disputes: section.section("disputes").map(related_list),
        follow_up: section.section("follow_up").map(follow_up),
        refund_list: section.section("refund_list").map(refund_list),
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

fn follow_up(mut section: Section<'_>) -> FollowUp {
    const TOPICS: [(&str, Topic); 2] = [("refunds", Topic::Refunds), ("disputes", Topic::Disputes)];
    let extent = extent(&mut section);
    let parse_path = match extent {
        Extent::Charge { .. } => Template::parse,
        Extent::Account { .. } => Template::parse_unfiltered,
    };
    let follow_up = FollowUp {
        path: required(&mut section, "path", parse_path),
        id: pointer(&mut section, "id"),
        items: required(&mut section, "items", Pointer::parse),
        refers_to: pointer(&mut section, "refers_to"),
        topic: required(&mut section, "lists", |word| one_of(word, &TOPICS)),
        extent,
    };
    section.close();
    follow_up
}

fn extent(section: &mut Section<'_>) -> Extent {
    let more = pointer(section, "more");
    let empty = no_such_objects(section);
    let Some(paging) = section.section("paging").map(paging) else {
        if !empty.is_empty() {
            section.wrong(&section.place(), "`not_found` needs `paging` here");
        }
        return Extent::Charge { more };
    };
    section.require("refers_to");
    if more.is_some() {
        section.wrong(&section.place(), "move `more` into `paging`");
    }
    Extent::Account { paging, empty }
}

fn refund_list(mut section: Section<'_>) -> RefundList {
    section.require("succeeded");
    let list = RefundList {
        items: required(&mut section, "items", Pointer::parse),
        id: pointer(&mut section, "id"),
        amount: required(&mut section, "amount", Pointer::parse),
        status: required(&mut section, "status", Pointer::parse),
        succeeded: section.parsed_texts("succeeded", text),
        failed: section.parsed_texts("failed", text),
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
        currency: pointer(&mut section, "currency"),
        placeholder_id: optional_text(&mut section, "placeholder_id"),
        reference: pointer(&mut section, "reference"),
        order: pointer(&mut section, "order"),
        provider_key: pointer(&mut section, "key"),
        captured: pointer(&mut section, "captured"),
        paid: pointer(&mut section, "paid"),
        refunded: pointer(&mut section, "refunded"),
        created: pointer(&mut section, "created"),
        updated: pointer(&mut section, "updated"),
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
