//! A simulated shop's charges at Stripe.

use serde_json::json;

use super::super::shop::{ChargeState, HOUR, Shop, StoredId, Weather};
use super::{PAGE, metadata, stored_id};
use crate::support::stripe::{Fault, Stripe, intent, seconds_ago, with_fields};

/// The seconds after which Stripe's search shows a charge.
const SEARCH_LAG: i64 = 100;

pub async fn start(shop: &Shop) -> Stripe {
    let stripe = Stripe::start()
        .await
        .with_page_size(PAGE)
        .with_search_lag(SEARCH_LAG);
    stripe.set_fault(match shop.weather {
        Weather::Fine => None,
        Weather::NoSearch => Some(Fault::NoSearch),
        Weather::Outage => Some(Fault::Outage),
    });
    stripe
}

pub fn show(stripe: &Stripe, shop: &Shop, opened_at: i64) {
    let _held = stripe.hold_requests();
    stripe.set_objects(Vec::new());
    for (order, attempt) in shop.attempts() {
        let (name, cents) = (&attempt.name, attempt.cents);
        let status = match attempt.state {
            ChargeState::Cancelled => "canceled",
            ChargeState::Held { .. } => "requires_capture",
            ChargeState::Paid
            | ChargeState::ChargedBack
            | ChargeState::Disputed
            | ChargeState::Refunded
            | ChargeState::RefundPending
            | ChargeState::RefundFailed => "succeeded",
        };
        let created = opened_at - attempt.seconds_ago;
        let fields = json!({"created": created, "metadata": metadata(order, attempt)});
        stripe.add(with_fields(intent(name, cents, status), &fields));
        if shop.stored_id == StoredId::Checkout {
            let has_expired = attempt.state == ChargeState::Cancelled;
            stripe.add(json!({
                "id": stored_id(shop, attempt), "object": "checkout.session", "payment_intent": format!("pi_{name}"),
                "status": if has_expired { "expired" } else { "complete" }, "amount_total": cents, "currency": "eur",
                "created": created - 1, "livemode": false,
            }));
        }
        let charge = format!("ch_{name}");
        let dispute = |status: &str| {
            stripe.change(&charge, &json!({"disputed": true}));
            stripe.add(json!({
                "id": format!("dp_{name}"), "object": "dispute", "status": status, "amount": cents,
                "currency": "eur", "created": opened_at - HOUR, "charge": charge, "payment_intent": format!("pi_{name}"),
            }));
        };
        let unfinished_refund = |status: &str, refunded: i64| {
            let refund = json!({
                "id": format!("re_{name}"), "object": "refund", "status": status, "amount": cents, "currency": "eur",
                "created": seconds_ago(0), "charge": charge, "payment_intent": format!("pi_{name}"),
            });
            let refunds = json!({"object": "list", "data": [refund], "has_more": false});
            stripe.change(
                &charge,
                &json!({"amount_refunded": refunded, "refunded": refunded > 0, "refunds": refunds}),
            );
            stripe.add(refund);
        };
        match attempt.state {
            ChargeState::Held { expires_in } => {
                let card = json!({"card": {"capture_before": opened_at + expires_in}});
                stripe.change(&charge, &json!({"payment_method_details": card}));
            }
            ChargeState::ChargedBack => dispute("lost"),
            ChargeState::Disputed => dispute("needs_response"),
            ChargeState::Refunded => stripe.refund(name, cents),
            ChargeState::RefundPending => unfinished_refund("pending", cents),
            ChargeState::RefundFailed => unfinished_refund("failed", 0),
            ChargeState::Paid | ChargeState::Cancelled => {}
        }
    }
}
