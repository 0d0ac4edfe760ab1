//! The POST routes of the Stripe mock, which only the payment service can reach.

use serde_json::{Map, Value, json};

use super::account::Account;
use super::{Card, error, intent, not_found, read, seconds_ago, with_fields};
use crate::support::http::{Parameters, Request, Response};

pub fn respond(account: &mut Account, request: &Request) -> Response {
    let segments: Vec<&str> = request.path.split('/').skip(1).collect();
    match (request.method.as_str(), segments.as_slice()) {
        ("POST", ["v1", "payment_intents"]) => create_intent_once(account, request),
        ("POST", ["v1", "payment_intents", id, "cancel"]) => cancel_intent(account, id),
        _ => read::respond(account, request),
    }
}

/// Replays the first response if the idempotency key has been used before.
fn create_intent_once(account: &mut Account, request: &Request) -> Response {
    let key = request.header("idempotency-key").unwrap();
    let form = Parameters::parse(&request.body);
    match account.idempotency_keys.get(key) {
        Some((first, response)) if *first == form => response.clone(),
        Some(_) => error(
            400,
            None,
            "Keys for idempotent requests can only be used with the same parameters",
        ),
        None => {
            let response = create_intent(account, &form);
            account
                .idempotency_keys
                .insert(key.to_owned(), (form, response.clone()));
            response
        }
    }
}

fn create_intent(account: &mut Account, form: &Parameters) -> Response {
    let metadata: Map<String, Value> = form
        .pairs()
        .filter_map(|(name, value)| {
            let name = name.strip_prefix("metadata[")?.strip_suffix(']')?;
            Some((name.to_owned(), json!(value)))
        })
        .collect();
    let (status, decline) = match account.card {
        Card::Good => ("succeeded", None),
        Card::Declined => (
            "requires_payment_method",
            Some(json!({
                "type": "card_error", "code": "card_declined", "decline_code": "insufficient_funds",
                "message": "Your card has insufficient funds.",
            })),
        ),
    };
    let fields = json!({
        "created": seconds_ago(0), "currency": form.get("currency").unwrap(), "metadata": metadata,
        "last_payment_error": decline,
    });
    let name = format!("new{}", account.objects.len());
    let amount = form.get("amount").unwrap().parse().unwrap();
    account.add(with_fields(intent(&name, amount, status), &fields));
    let stored = account.find(&format!("pi_{name}")).unwrap().clone();
    match decline {
        None => (200, stored),
        Some(mut decline) => {
            decline["payment_intent"] = stored;
            (402, json!({"error": decline}))
        }
    }
}

fn cancel_intent(account: &mut Account, id: &str) -> Response {
    let Some(intent) = account.find_mut(id) else {
        return not_found();
    };
    if intent["amount_received"] != 0 {
        return error(
            400,
            Some("payment_intent_unexpected_state"),
            "You cannot cancel this PaymentIntent",
        );
    }
    intent["status"] = json!("canceled");
    (200, intent.clone())
}
