//! The GET routes of the Stripe mock: retrieve, list and search, with paging and `expand[]`.

use std::cmp::Reverse;

use serde_json::{Value, json};

use super::account::Account;
use super::{Fault, error, not_found, seconds_ago};
use crate::support::http::{Parameters, Request, Response};

/// The path of each kind of object, and the prefix of its ids.
const RESOURCES: [(&str, &str); 13] = [
    ("/v1/accounts", "acct_"),
    ("/v1/application_fees", "fee_"),
    ("/v1/charges", "ch_"),
    ("/v1/checkout/sessions", "cs_"),
    ("/v1/customers", "cus_"),
    ("/v1/disputes", "dp_"),
    ("/v1/events", "evt_"),
    ("/v1/invoices", "in_"),
    ("/v1/payment_intents", "pi_"),
    ("/v1/payouts", "po_"),
    ("/v1/refunds", "re_"),
    ("/v1/webhook_endpoints", "we_"),
    ("/v2/core/event_destinations", "ed_"),
];

pub fn respond(account: &Account, request: &Request) -> Response {
    if request.method != "GET" {
        return error(405, None, "Method not allowed");
    }
    if let Some(response) = account
        .fault
        .and_then(|fault| fault_response(fault, request))
    {
        return response;
    }
    let resource = RESOURCES
        .into_iter()
        .find_map(|(path, prefix)| Some((request.path.strip_prefix(path)?, prefix)));
    let Some((rest, prefix)) = resource else {
        return error(404, None, "Unrecognized request URL");
    };
    let query = &request.query;
    let connected = request.header("stripe-account");
    if let Some(Fault::NoAccess(refused)) = account.fault
        && connected == Some(refused)
    {
        return error(
            403,
            Some("account_invalid"),
            "The key has no access to that account.",
        );
    }
    let mut objects = account
        .with_prefix(prefix)
        // An application fee names the seller's account, and is the platform's own object.
        .filter(|object| prefix == "fee_" || object["account"].as_str() == connected);
    match rest.trim_start_matches('/') {
        "" => {
            let found = objects.filter(|object| matches_filters(object, query));
            let (data, next) = page(account, found.collect(), query, "starting_after");
            (
                200,
                json!({"object": "list", "data": data, "has_more": next.is_some()}),
            )
        }
        "search" => {
            let indexed = seconds_ago(account.search_lag);
            let search = query.get("query").unwrap();
            let found = objects
                .filter(|object| created(object) <= indexed && matches_search(object, search));
            let (data, next) = page(account, found.collect(), query, "page");
            (
                200,
                json!({"object": "search_result", "data": data, "has_more": next.is_some(), "next_page": next}),
            )
        }
        id => match objects.find(|object| object["id"] == id) {
            Some(object) => (200, expand(account, object, query)),
            None => not_found(),
        },
    }
}

/// Returns the error for a request that the fault affects.
fn fault_response(fault: Fault, request: &Request) -> Option<Response> {
    match fault {
        Fault::Outage => Some(error(503, None, "The service is unavailable.")),
        Fault::Forbidden(part) => request
            .path
            .contains(part)
            .then(|| (403, json!({"error": {"code": "forbidden"}}))),
        Fault::Failing(part) => request
            .path
            .contains(part)
            .then(|| error(500, None, "Try again later.")),
        Fault::NoAccess(_) => None,
        Fault::NoSearch => request
            .path
            .ends_with("/search")
            .then(|| error(400, None, "Search is not available for your account.")),
        Fault::OldVersion => request
            .query
            .values("expand[]")
            .any(|path| path.contains("latest_charge"))
            .then(|| {
                error(
                    400,
                    None,
                    "This property cannot be expanded (latest_charge).",
                )
            }),
    }
}

fn created(object: &Value) -> i64 {
    object["created"].as_i64().unwrap()
}

fn matches_filters(object: &Value, query: &Parameters) -> bool {
    query.pairs().all(|(name, value)| match name {
        "created[gte]" => created(object) >= value.parse::<i64>().unwrap(),
        "created[lte]" => created(object) <= value.parse::<i64>().unwrap(),
        "payment_intent" | "charge" | "email" => object[name] == value,
        "customer_details[email]" => object["customer_details"]["email"] == value,
        "delivery_success" => (object["pending_webhooks"] == 0) == (value == "true"),
        "types[]" => query.values("types[]").any(|kind| object["type"] == kind),
        _ => true,
    })
}

/// Evaluates clauses of the form `metadata["name"]:"value"`, joined by `OR`, or one of the form `email:"value"`.
fn matches_search(object: &Value, search: &str) -> bool {
    if let Some(address) = search.strip_prefix("email:") {
        let own = object["email"].as_str().unwrap_or_default();
        return own.to_lowercase().contains(address.trim_matches('"'));
    }
    search.split(" OR ").any(|clause| {
        let (name, value) = clause
            .trim_start_matches("metadata[\"")
            .split_once("\"]:")
            .expect(clause);
        object["metadata"][name] == value.trim_matches('"')
    })
}

/// Returns the requested page, newest first, and the cursor of the next page if there is one.
fn page(
    account: &Account,
    mut found: Vec<&Value>,
    query: &Parameters,
    cursor_parameter: &'static str,
) -> (Vec<Value>, Option<Value>) {
    found.sort_by_key(|object| Reverse(created(object)));
    if let Some(cursor) = query.get(cursor_parameter) {
        let last = found.iter().position(|object| object["id"] == cursor);
        found.drain(..=last.expect(cursor));
    }
    let limit = query.get("limit").map_or(10, |text| text.parse().unwrap());
    let size = account.page_size.min(limit);
    let next = (found.len() > size).then(|| found[size - 1]["id"].clone());
    let data = found
        .iter()
        .take(size)
        .map(|object| expand(account, object, query));
    (data.collect(), next)
}

/// Replaces the ids along each path of `expand[]` with their objects.
fn expand(account: &Account, object: &Value, query: &Parameters) -> Value {
    let mut expanded = object.clone();
    for path in query.values("expand[]") {
        let mut parent = &mut expanded;
        for field in path.trim_start_matches("data.").split('.') {
            let Some(child) = parent.get_mut(field) else {
                break;
            };
            if let Some(target) = child.as_str().and_then(|id| account.find(id)) {
                child.clone_from(target);
            }
            parent = child;
        }
    }
    expanded
}
