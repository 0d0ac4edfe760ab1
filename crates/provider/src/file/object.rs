//! Parses the description of one kind of object: the top level of an adapter file, or one
//! `[objects.NAME]`.

use super::super::dashboard::{Address, Dashboard};
use super::super::declared::Section;
use super::super::json::Pointer;
use super::super::object::{
    EntryRequest, Extent, Fields, FollowUp, ObjectKind, ObjectRole, Parent, ParentList, Payments,
    PaymentsRoute, RelatedList, Topic,
};
use super::super::refund_list::RefundList;
use super::super::template::Template;
use super::look_up::{no_such_objects, paging};
use super::{one_of, optional_text, pointer, required, required_section, state, text, value};

pub fn main(section: &mut Section<'_>) -> ObjectKind {
    common(section, &["status", "amount"])
}

/// Reads the keys that the main object and the others have in common.
fn common(section: &mut Section<'_>, required_fields: &[&str]) -> ObjectKind {
    ObjectKind {
        prefixes: section.parsed_texts("prefixes", |prefix| match prefix {
            "" => Err("a prefix cannot be empty".to_owned()),
            prefix => Ok(prefix.to_owned()),
        }),
        parent: section.section("parent").map(parent),
        dashboard: dashboard(section),
        fields: required_section(section, "fields")
            .map(|section| fields(section, required_fields))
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
    let role = value(&mut section, "role", |word| one_of(word, &ROLES));
    let has_fields = section.has("fields");
    let routes = section.one_or_more("payments");
    let object = ObjectKind {
        name,
        of_charge: section.section("of_charge").map(related_list),
        payments: routes.into_iter().filter_map(payments_route).collect(),
        role,
        ..common(&mut section, &[])
    };
    let Fields { status, amount, .. } = &object.fields;
    if role == ObjectRole::Charge && has_fields && (status.is_none() || amount.is_none()) {
        section.wrong(
            &section.place(),
            "an object needs `fields.status` and `fields.amount`, unless it has role = \"wrapper\"",
        );
    }
    if role == ObjectRole::Charge && !object.payments.is_empty() {
        section.wrong(
            &section.place(),
            "an object with `payments` needs role = \"wrapper\"",
        );
    }
    section.close();
    object
}

fn dashboard(section: &mut Section<'_>) -> Option<Dashboard> {
    let mut address = |key| value(section, key, |text| Address::parse(text).map(Some));
    let (live, test) = (address("dashboard"), address("test_dashboard"));
    Some(Dashboard { live: live?, test })
}

fn payments_route(mut section: Section<'_>) -> Option<PaymentsRoute> {
    let when = section.section("when").map(state::condition);
    let path = value(&mut section, "path", |path| Template::parse(path).map(Some));
    let id = pointer(&mut section, "id");
    let success = section.section("success").map(state::condition);
    let payments = match (pointer(&mut section, "items"), pointer(&mut section, "ids")) {
        (Some(items), None) => Some(Payments::Whole(items)),
        (None, Some(ids)) => Some(Payments::Ids(ids)),
        (None, None) | (Some(_), Some(_)) => {
            let expected = "give either `items`, the list of the payments, or `ids`, their ids";
            section.wrong(&section.place(), expected);
            None
        }
    };
    section.close();
    Some(PaymentsRoute {
        when,
        path,
        id,
        success,
        payments: payments?,
    })
}

fn parent(mut section: Section<'_>) -> Parent {
    let parent = Parent {
        id: required(&mut section, "id", Pointer::parse),
        path: required(&mut section, "path", Template::parse),
        list: section.section("list").and_then(parent_list),
    };
    section.close();
    parent
}

fn parent_list(mut section: Section<'_>) -> Option<ParentList> {
    let path = required(&mut section, "path", Template::parse);
    let items = required(&mut section, "items", Pointer::parse);
    section.require("paging");
    let paging = section.section("paging").map(paging);
    section.close();
    Some(ParentList {
        path,
        items,
        paging: paging?,
    })
}

fn entry_request(mut section: Section<'_>) -> EntryRequest {
    let request = EntryRequest {
        id: required(&mut section, "id", Pointer::parse),
        path: required(&mut section, "path", Template::parse),
    };
    section.close();
    request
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
        entry: section.section("entry").map(entry_request),
        won: section.section("won").map(state::condition),
        lost: section.section("lost").map(state::condition),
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

fn fields(mut section: Section<'_>, required_keys: &[&str]) -> Fields {
    for key in required_keys {
        section.require(key);
    }
    let mut provider_ref = section.parsed_texts("refers_to", Pointer::parse);
    provider_ref.push(required(&mut section, "ref", Pointer::parse));
    let fields = Fields {
        provider_ref,
        checkout: section.parsed_texts("checkout", Pointer::parse),
        refund_by: pointer(&mut section, "refund_by"),
        location: pointer(&mut section, "location"),
        status: pointer(&mut section, "status"),
        amount: pointer(&mut section, "amount"),
        added: section.parsed_texts("added", Pointer::parse),
        price: section.parsed_texts("price", Pointer::parse),
        fee: section.parsed_texts("fee", Pointer::parse),
        refunded_in_full: pointer(&mut section, "refunded_in_full"),
        captured_at: pointer(&mut section, "captured_at"),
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
