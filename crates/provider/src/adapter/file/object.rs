//! Parses the description of one kind of object: the top level of an adapter file, or one
//! `[objects.NAME]`.

use super::lookup::{parse_not_found_patterns, parse_paging};
use super::{
    optional_json_pointer, optional_text, parse_keyword, parse_optional_value, parse_plain_text,
    parse_required_value, required_section, state,
};
use crate::adapter::dashboard::{DashboardUrlTemplate, DashboardUrls};
use crate::adapter::object::{
    CheckoutPaymentListFormat, CheckoutPaymentsSource, ObjectFieldPointers,
    ParentObjectListRequest, ParentObjectLookup, ProviderObjectKind, ProviderObjectRole,
    RefundOrDisputeDetailRequest, RefundOrDisputeListScope, RefundOrDisputeLookup,
    RefundsOrDisputes, RelatedObjectsRequest,
};
use crate::adapter::refund_list::RefundListSettings;
use crate::adapter::template::RequestPathTemplate;
use crate::declared::TomlSection;
use crate::json::JsonPointer;

pub fn main(section: &mut TomlSection<'_>) -> ProviderObjectKind {
    parse_common_object_keys(section, &["status"])
}

/// Parses the adapter settings that all kinds of provider object have in common.
fn parse_common_object_keys(
    section: &mut TomlSection<'_>,
    required_fields: &[&str],
) -> ProviderObjectKind {
    ProviderObjectKind {
        prefixes: section.parse_string_list("prefixes", |prefix| match prefix {
            "" => Err("a prefix cannot be empty".to_owned()),
            prefix => Ok(prefix.to_owned()),
        }),
        parent: section.read_subtable("parent").map(parse_parent_section),
        dashboard: parse_dashboard_urls(section),
        fields: required_section(section, "fields")
            .map(|section| parse_object_fields(section, required_fields))
            .unwrap_or_default(),
        words: required_section(section, "status")
            .map(state::parse_status_classes)
            .unwrap_or_default(),
        states: section
            .read_table_list("state")
            .into_iter()
            .filter_map(state::parse_multi_field_status_rule)
            .collect(),
        disputes: section
            .read_subtable("disputes")
            .map(parse_related_objects_request),
        follow_up: section
            .read_subtable("follow_up")
            .map(parse_refund_or_dispute_lookup),
        refund_list: section.read_subtable("refund_list").map(parse_refund_list),
        ..ProviderObjectKind::default()
    }
}

pub fn parse_object_kind_section(name: String, mut section: TomlSection<'_>) -> ProviderObjectKind {
    const OBJECT_ROLE_KEYWORDS: [(&str, ProviderObjectRole); 2] = [
        ("charge", ProviderObjectRole::Charge),
        ("wrapper", ProviderObjectRole::Wrapper),
    ];
    section.require_key("prefixes");
    let role = parse_optional_value(&mut section, "role", |word| {
        parse_keyword(word, &OBJECT_ROLE_KEYWORDS)
    });
    let has_fields = section.has_unread_key("fields");
    let routes = section.read_one_or_more_tables("payments");
    let object = ProviderObjectKind {
        name,
        of_charge: section
            .read_subtable("of_charge")
            .map(parse_related_objects_request),
        payments: routes
            .into_iter()
            .filter_map(parse_checkout_payments_source)
            .collect(),
        role,
        ..parse_common_object_keys(&mut section, &[])
    };
    let ObjectFieldPointers { status, amount, .. } = &object.fields;
    if role == ProviderObjectRole::Charge && has_fields && (status.is_none() || amount.is_none()) {
        section.report_error(
            &section.source_span(),
            "an object needs `fields.status` and `fields.amount`, unless it has role = \"wrapper\"",
        );
    }
    if role == ProviderObjectRole::Charge && !object.payments.is_empty() {
        section.report_error(
            &section.source_span(),
            "an object with `payments` needs role = \"wrapper\"",
        );
    }
    section.report_unknown_keys();
    object
}

fn parse_dashboard_urls(section: &mut TomlSection<'_>) -> Option<DashboardUrls> {
    let mut address = |key| {
        parse_optional_value(section, key, |text| {
            DashboardUrlTemplate::parse(text).map(Some)
        })
    };
    let (live, test) = (address("dashboard"), address("test_dashboard"));
    Some(DashboardUrls { live: live?, test })
}

fn parse_checkout_payments_source(mut section: TomlSection<'_>) -> Option<CheckoutPaymentsSource> {
    let when = section.read_subtable("when").map(state::parse_condition);
    let path = parse_optional_value(&mut section, "path", |path| {
        RequestPathTemplate::parse(path).map(Some)
    });
    let id = optional_json_pointer(&mut section, "id");
    let success = section.read_subtable("success").map(state::parse_condition);
    let payments = match (
        optional_json_pointer(&mut section, "items"),
        optional_json_pointer(&mut section, "ids"),
    ) {
        (Some(items), None) => Some(CheckoutPaymentListFormat::Whole(items)),
        (None, Some(ids)) => Some(CheckoutPaymentListFormat::Ids(ids)),
        (None, None) | (Some(_), Some(_)) => {
            let expected = "give either `items`, the list of the payments, or `ids`, their ids";
            section.report_error(&section.source_span(), expected);
            None
        }
    };
    section.report_unknown_keys();
    Some(CheckoutPaymentsSource {
        when,
        path,
        id,
        success,
        payments: payments?,
    })
}

fn parse_parent_section(mut section: TomlSection<'_>) -> ParentObjectLookup {
    let parent = ParentObjectLookup {
        id: parse_required_value(&mut section, "id", JsonPointer::parse),
        path: parse_required_value(&mut section, "path", RequestPathTemplate::parse),
        list: section
            .read_subtable("list")
            .and_then(parse_parent_object_list_request),
    };
    section.report_unknown_keys();
    parent
}

fn parse_parent_object_list_request(
    mut section: TomlSection<'_>,
) -> Option<ParentObjectListRequest> {
    let path = parse_required_value(&mut section, "path", RequestPathTemplate::parse);
    let items = parse_required_value(&mut section, "items", JsonPointer::parse);
    section.require_key("paging");
    let paging = section.read_subtable("paging").map(parse_paging);
    section.report_unknown_keys();
    Some(ParentObjectListRequest {
        path,
        items,
        paging: paging?,
    })
}

fn parse_refund_or_dispute_endpoint(mut section: TomlSection<'_>) -> RefundOrDisputeDetailRequest {
    let request = RefundOrDisputeDetailRequest {
        id: parse_required_value(&mut section, "id", JsonPointer::parse),
        path: parse_required_value(&mut section, "path", RequestPathTemplate::parse),
    };
    section.report_unknown_keys();
    request
}

fn parse_related_objects_request(mut section: TomlSection<'_>) -> RelatedObjectsRequest {
    let list = RelatedObjectsRequest {
        path: parse_required_value(&mut section, "path", RequestPathTemplate::parse),
        items: parse_required_value(&mut section, "items", JsonPointer::parse),
    };
    section.report_unknown_keys();
    list
}

fn parse_refund_or_dispute_lookup(mut section: TomlSection<'_>) -> RefundOrDisputeLookup {
    const REFUNDS_OR_DISPUTES_KEYWORDS: [(&str, RefundsOrDisputes); 2] = [
        ("refunds", RefundsOrDisputes::Refunds),
        ("disputes", RefundsOrDisputes::Disputes),
    ];
    let extent = parse_charge_or_account_list_scope(&mut section);
    let parse_path = match extent {
        RefundOrDisputeListScope::Charge { .. } => RequestPathTemplate::parse,
        RefundOrDisputeListScope::Account { .. } => {
            RequestPathTemplate::parse_with_optional_placeholders
        }
    };
    let follow_up = RefundOrDisputeLookup {
        path: parse_required_value(&mut section, "path", parse_path),
        id: optional_json_pointer(&mut section, "id"),
        items: parse_required_value(&mut section, "items", JsonPointer::parse),
        refers_to: optional_json_pointer(&mut section, "refers_to"),
        topic: parse_required_value(&mut section, "lists", |word| {
            parse_keyword(word, &REFUNDS_OR_DISPUTES_KEYWORDS)
        }),
        extent,
        entry: section
            .read_subtable("entry")
            .map(parse_refund_or_dispute_endpoint),
        won: section.read_subtable("won").map(state::parse_condition),
        lost: section.read_subtable("lost").map(state::parse_condition),
    };
    section.report_unknown_keys();
    follow_up
}

fn parse_charge_or_account_list_scope(section: &mut TomlSection<'_>) -> RefundOrDisputeListScope {
    let more = optional_json_pointer(section, "more");
    let empty = parse_not_found_patterns(section);
    let Some(paging) = section.read_subtable("paging").map(parse_paging) else {
        if !empty.is_empty() {
            section.report_error(&section.source_span(), "`not_found` needs `paging` here");
        }
        return RefundOrDisputeListScope::Charge { more };
    };
    section.require_key("refers_to");
    if more.is_some() {
        section.report_error(&section.source_span(), "move `more` into `paging`");
    }
    RefundOrDisputeListScope::Account { paging, empty }
}

fn parse_refund_list(mut section: TomlSection<'_>) -> RefundListSettings {
    section.require_key("succeeded");
    let list = RefundListSettings {
        items: parse_required_value(&mut section, "items", JsonPointer::parse),
        id: optional_json_pointer(&mut section, "id"),
        amount: parse_required_value(&mut section, "amount", JsonPointer::parse),
        status: parse_required_value(&mut section, "status", JsonPointer::parse),
        succeeded: section.parse_string_list("succeeded", parse_plain_text),
        failed: section.parse_string_list("failed", parse_plain_text),
    };
    section.report_unknown_keys();
    list
}

fn parse_object_fields(
    mut section: TomlSection<'_>,
    required_keys: &[&str],
) -> ObjectFieldPointers {
    for key in required_keys {
        section.require_key(key);
    }
    let mut provider_ref = section.parse_string_list("refers_to", JsonPointer::parse);
    provider_ref.push(parse_required_value(
        &mut section,
        "ref",
        JsonPointer::parse,
    ));
    let fields = ObjectFieldPointers {
        provider_ref,
        checkout: section.parse_string_list("checkout", JsonPointer::parse),
        refund_by: optional_json_pointer(&mut section, "refund_by"),
        subscription: optional_json_pointer(&mut section, "subscription"),
        invoice: optional_json_pointer(&mut section, "invoice"),
        location: optional_json_pointer(&mut section, "location"),
        status: optional_json_pointer(&mut section, "status"),
        amount: optional_json_pointer(&mut section, "amount"),
        added: section.parse_string_list("added", JsonPointer::parse),
        price: section.parse_string_list("price", JsonPointer::parse),
        subtotal: optional_json_pointer(&mut section, "subtotal"),
        fee: section.parse_string_list("fee", JsonPointer::parse),
        refunded_in_full: optional_json_pointer(&mut section, "refunded_in_full"),
        captured_at: optional_json_pointer(&mut section, "captured_at"),
        currency: optional_json_pointer(&mut section, "currency"),
        placeholder_id: optional_text(&mut section, "placeholder_id"),
        reference: optional_json_pointer(&mut section, "reference"),
        order: optional_json_pointer(&mut section, "order"),
        provider_key: optional_json_pointer(&mut section, "key"),
        captured: optional_json_pointer(&mut section, "captured"),
        paid: optional_json_pointer(&mut section, "paid"),
        refunded: optional_json_pointer(&mut section, "refunded"),
        created: optional_json_pointer(&mut section, "created"),
        updated: optional_json_pointer(&mut section, "updated"),
        live: optional_json_pointer(&mut section, "live"),
        reason: optional_json_pointer(&mut section, "reason"),
        aliases: section.parse_string_list("aliases", JsonPointer::parse),
        customer: optional_json_pointer(&mut section, "customer"),
        card: optional_json_pointer(&mut section, "card"),
        email: section.parse_string_list("email", JsonPointer::parse),
        paid_at: optional_json_pointer(&mut section, "paid_at"),
        hold_expires: optional_json_pointer(&mut section, "hold_expires"),
        refunds: optional_json_pointer(&mut section, "refunds"),
    };
    section.report_unknown_keys();
    fields
}
