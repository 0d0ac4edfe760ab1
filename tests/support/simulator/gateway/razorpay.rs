//! A simulated shop's charges at Razorpay.

use serde_json::{Value, json};

use super::super::shop::{Attempt, ChargeState, HOUR, Order, Shop};
use super::{metadata, newest_first, stored_id};
use crate::support::http::{Request, Response};
use crate::support::stripe::seconds_ago;

pub fn respond(shop: &Shop, opened_at: i64, request: &Request) -> Response {
    let payment = |(order, attempt): (&Order, &Attempt)| {
        let is_refunded = matches!(
            attempt.state,
            ChargeState::Refunded | ChargeState::RefundPending
        );
        let status = match attempt.state {
            ChargeState::Refunded | ChargeState::RefundPending => "refunded",
            ChargeState::Cancelled => "failed",
            ChargeState::Held { .. } => "authorized",
            ChargeState::Paid
            | ChargeState::ChargedBack
            | ChargeState::Disputed
            | ChargeState::RefundFailed => "captured",
        };
        json!({
            "id": stored_id(shop, attempt), "status": status, "amount": attempt.cents, "currency": "EUR", "order_id": null,
            "amount_refunded": if is_refunded { attempt.cents } else { 0 },
            "created_at": opened_at - attempt.seconds_ago, "notes": metadata(order, attempt),
        })
    };
    let dispute = |(_, attempt): (&Order, &Attempt)| {
        let status = match attempt.state {
            ChargeState::Disputed => "open",
            ChargeState::ChargedBack => "lost",
            ChargeState::Paid
            | ChargeState::Cancelled
            | ChargeState::Held { .. }
            | ChargeState::Refunded
            | ChargeState::RefundPending
            | ChargeState::RefundFailed => return None,
        };
        Some(json!({
            "id": format!("disp_{}", attempt.name), "payment_id": stored_id(shop, attempt), "status": status,
            "amount": attempt.cents, "currency": "EUR", "created_at": opened_at - HOUR,
        }))
    };
    let number = |name| {
        request
            .query
            .get(name)
            .map(|text| text.parse::<i64>().unwrap())
    };
    let list = |mut items: Vec<Value>| {
        let period = number("from").unwrap_or(0)..=number("to").unwrap_or(i64::MAX);
        items.retain(|one| period.contains(&one["created_at"].as_i64().unwrap()));
        (
            200,
            json!({"entity": "collection", "count": items.len(), "items": items}),
        )
    };
    let attempts = newest_first(shop).into_iter();
    match request.path.trim_start_matches("/v1/") {
        "payments" => list(attempts.map(payment).collect()),
        "disputes" => list(attempts.filter_map(dispute).collect()),
        "refunds" => list(
            attempts
                .map(payment)
                .filter_map(|one| refund(&one))
                .collect(),
        ),
        "orders" => list(Vec::new()),
        path => {
            let found = attempts
                .map(payment)
                .find(|one| path.strip_prefix("payments/") == one["id"].as_str());
            let unknown = json!({"error": {"description": "The id provided does not exist"}});
            found.map_or((400, unknown), |one| (200, one))
        }
    }
}

fn refund(payment: &Value) -> Option<Value> {
    let id = payment["id"].as_str()?.replace("pay_", "rfnd_");
    (payment["status"] == "refunded").then(|| {
        json!({
            "id": id, "payment_id": payment["id"], "status": "processed", "amount": payment["amount"], "currency": "EUR",
            "created_at": seconds_ago(1),
        })
    })
}
