//! A simulated shop's charges at Mollie.

use chrono::DateTime;
use serde_json::{Value, json};

use super::super::shop::{Attempt, ChargeState, Order, Shop, StoredId};
use super::{PAGE, metadata, newest_first, stored_id};
use crate::support::http::{Request, Response};
use crate::support::stripe::{seconds_ago, with_fields};

fn payments(shop: &Shop, opened_at: i64) -> Vec<Value> {
    let time = |ago: i64| {
        DateTime::from_timestamp(opened_at - ago, 0)
            .unwrap()
            .to_rfc3339()
    };
    let payment = |(order, attempt): (&Order, &Attempt)| {
        let amount = json!({"currency": "EUR", "value": format!("{}.00", attempt.cents / 100)});
        let state = match attempt.state {
            ChargeState::Paid | ChargeState::RefundFailed => json!({"status": "paid"}),
            ChargeState::Refunded | ChargeState::RefundPending => {
                json!({"status": "paid", "amountRefunded": amount})
            }
            ChargeState::Cancelled => json!({"status": "expired"}),
            ChargeState::Held { expires_in } => {
                json!({"status": "authorized", "captureBefore": time(-expires_in)})
            }
            // Mollie shows a dispute only as a chargeback.
            ChargeState::ChargedBack | ChargeState::Disputed => {
                json!({"status": "paid", "amountChargedBack": amount})
            }
        };
        let common = json!({
            "id": format!("tr_{}", attempt.name), "mode": "test", "amount": amount,
            "orderId": (shop.stored_id == StoredId::Checkout).then(|| stored_id(shop, attempt)),
            "createdAt": time(attempt.seconds_ago), "metadata": metadata(order, attempt),
        });
        with_fields(common, &state)
    };
    newest_first(shop).into_iter().map(payment).collect()
}

pub fn respond(shop: &Shop, opened_at: i64, request: &Request) -> Response {
    let payments = payments(shop, opened_at);
    let list = |name: &str, items: &[Value], next: Value| {
        (
            200,
            json!({"_embedded": {name: items}, "_links": {"self": {"href": "/"}, "next": next}}),
        )
    };
    match request.path.trim_start_matches("/v2/") {
        "payments" => {
            let from = request.query.get("from");
            let first = payments.iter().position(|one| one["id"].as_str() == from);
            let rest = &payments[first.unwrap_or(0)..];
            let link = |next: &Value| json!({"href": format!("https://mollie.invalid/v2/payments?from={}", next["id"].as_str().unwrap())});
            list(
                "payments",
                &rest[..PAGE.min(rest.len())],
                rest.get(PAGE).map_or(Value::Null, link),
            )
        }
        "refunds" => {
            let refunded = payments
                .iter()
                .filter(|one| one["amountRefunded"].is_object());
            list(
                "refunds",
                &refunded.map(refund).collect::<Vec<_>>(),
                Value::Null,
            )
        }
        "chargebacks" => list("chargebacks", &[], Value::Null),
        path => {
            let mut segments = path.split('/').skip(1);
            let id = segments.next().unwrap_or_default();
            let (prefix, name) = id.split_once('_').unwrap_or_default();
            let Some(payment) = payments
                .iter()
                .find(|one| one["id"] == format!("tr_{name}"))
            else {
                return (404, json!({"title": "Not Found"}));
            };
            match (prefix, segments.next()) {
                ("tr", _) => (200, payment.clone()),
                (_, Some(_)) => list("payments", std::slice::from_ref(payment), Value::Null),
                (_, None) => (200, checkout(id, payment)),
            }
        }
    }
}

fn refund(payment: &Value) -> Value {
    let now = DateTime::from_timestamp(seconds_ago(1), 0).unwrap();
    json!({
        "id": payment["id"].as_str().unwrap().replace("tr_", "re_"), "paymentId": payment["id"], "status": "refunded",
        "amount": payment["amountRefunded"], "createdAt": now.to_rfc3339(),
    })
}

/// Returns the order or the payment link of one payment. It has expired if that payment has.
fn checkout(id: &str, payment: &Value) -> Value {
    let common = json!({"id": id, "mode": "test", "amount": payment["amount"], "createdAt": payment["createdAt"]});
    let own = if id.starts_with("ord_") {
        json!({"status": payment["status"], "_embedded": {"payments": [payment]}})
    } else if payment["status"] == "expired" {
        json!({"expiresAt": payment["createdAt"]})
    } else {
        json!({"paidAt": payment["createdAt"]})
    };
    with_fields(common, &own)
}
