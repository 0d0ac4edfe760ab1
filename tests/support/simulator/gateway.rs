//! The payment provider of a simulated shop. Each charge names its order's code, and its payment if
//! it has a row.

use chrono::DateTime;
use serde_json::{Value, json};

use super::shop::{Attempt, ChargeState, HOUR, Order, Provider, Shop, StoredId, Trace, Weather};
use crate::support::http::{MockServer, Request, Response};
use crate::support::stripe::{Fault, Stripe, intent, seconds_ago, with_fields};

/// Lists have short pages, so that every look-up needs several.
const PAGE: usize = 5;

/// The seconds after which Stripe's search shows a charge.
const SEARCH_LAG: i64 = 100;

pub struct Gateway {
    provider: Provider,
    url: String,
}

pub fn stored_id(shop: &Shop, attempt: &Attempt) -> String {
    let prefix = match (shop.provider, shop.stored_id) {
        (Provider::Stripe, StoredId::Payment | StoredId::Link) => "pi",
        (Provider::Stripe, StoredId::Checkout) => "cs",
        (Provider::Mollie, StoredId::Payment) => "tr",
        (Provider::Mollie, StoredId::Checkout) => "ord",
        (Provider::Mollie, StoredId::Link) => "pl",
    };
    format!("{prefix}_{}", attempt.name)
}

impl Gateway {
    pub async fn start(shop: &Shop) -> Self {
        let url = match shop.provider {
            Provider::Stripe => start_stripe(shop).await,
            Provider::Mollie => start_mollie(shop).await,
        };
        Self {
            provider: shop.provider,
            url,
        }
    }

    pub fn key(&self) -> &'static str {
        match self.provider {
            Provider::Stripe => "rk_test_1",
            Provider::Mollie => "test_1",
        }
    }

    /// Returns the provider's section. It declares no link, so calibration has to learn them.
    pub fn section(&self) -> String {
        let name = format!("{:?}", self.provider).to_lowercase();
        format!(
            "[providers.{name}]\nbase_url = '{}'\nsecret_env = 'KEY'",
            self.url
        )
    }
}

fn metadata(order: &Order, attempt: &Attempt) -> Value {
    match attempt.trace {
        Trace::NoRow => json!({"order_number": order.code()}),
        Trace::Stored(_) | Trace::RowWithoutId => {
            json!({"order_number": order.code(), "payment_id": format!("pay_{}", attempt.name)})
        }
    }
}

async fn start_stripe(shop: &Shop) -> String {
    let stripe = Stripe::start()
        .await
        .with_page_size(PAGE)
        .with_search_lag(SEARCH_LAG);
    for (order, attempt) in shop.attempts() {
        let name = &attempt.name;
        let status = match attempt.state {
            ChargeState::Paid | ChargeState::ChargedBack => "succeeded",
            ChargeState::Cancelled => "canceled",
            ChargeState::Held { .. } => "requires_capture",
        };
        let fields = json!({"created": seconds_ago(attempt.seconds_ago), "metadata": metadata(order, attempt)});
        stripe.add(with_fields(intent(name, order.cents, status), &fields));
        if shop.stored_id == StoredId::Checkout {
            let has_expired = attempt.state == ChargeState::Cancelled;
            stripe.add(json!({
                "id": stored_id(shop, attempt), "object": "checkout.session", "payment_intent": format!("pi_{name}"),
                "status": if has_expired { "expired" } else { "complete" }, "amount_total": order.cents, "currency": "eur",
                "created": seconds_ago(attempt.seconds_ago + 1), "livemode": false,
            }));
        }
        let charge = format!("ch_{name}");
        match attempt.state {
            ChargeState::Held { expires_in } => {
                let card = json!({"card": {"capture_before": seconds_ago(-expires_in)}});
                stripe.change(&charge, &json!({"payment_method_details": card}));
            }
            ChargeState::ChargedBack => {
                stripe.change(&charge, &json!({"disputed": true}));
                stripe.add(json!({
                    "id": format!("dp_{name}"), "object": "dispute", "status": "lost", "amount": order.cents,
                    "currency": "eur", "created": seconds_ago(HOUR), "charge": charge, "payment_intent": format!("pi_{name}"),
                }));
            }
            ChargeState::Paid | ChargeState::Cancelled => {}
        }
    }
    stripe.set_fault(match shop.weather {
        Weather::Fine => None,
        Weather::NoSearch => Some(Fault::NoSearch),
        Weather::Outage => Some(Fault::Outage),
    });
    stripe.url().to_owned()
}

async fn start_mollie(shop: &Shop) -> String {
    let time = |ago| {
        DateTime::from_timestamp(seconds_ago(ago), 0)
            .unwrap()
            .to_rfc3339()
    };
    let mut attempts: Vec<_> = shop.attempts().collect();
    attempts.sort_by_key(|(_, attempt)| attempt.seconds_ago);
    let payment = |(order, attempt): (&Order, &Attempt)| {
        let amount = json!({"currency": "EUR", "value": format!("{}.00", order.cents / 100)});
        let state = match attempt.state {
            ChargeState::Paid => json!({"status": "paid"}),
            ChargeState::Cancelled => json!({"status": "expired"}),
            ChargeState::Held { expires_in } => {
                json!({"status": "authorized", "captureBefore": time(-expires_in)})
            }
            ChargeState::ChargedBack => json!({"status": "paid", "amountChargedBack": amount}),
        };
        let common = json!({
            "id": format!("tr_{}", attempt.name), "mode": "test", "amount": amount,
            "orderId": (shop.stored_id == StoredId::Checkout).then(|| stored_id(shop, attempt)),
            "createdAt": time(attempt.seconds_ago), "metadata": metadata(order, attempt),
        });
        with_fields(common, &state)
    };
    let payments: Vec<Value> = attempts.into_iter().map(payment).collect();
    let weather = shop.weather;
    let server = MockServer::start(move |request| match weather {
        Weather::Outage => (503, json!({"title": "Service Unavailable"})),
        Weather::Fine | Weather::NoSearch => mollie_response(&payments, request),
    });
    server.await.url().to_owned()
}

fn mollie_response(payments: &[Value], request: &Request) -> Response {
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
        name @ ("refunds" | "chargebacks") => list(name, &[], Value::Null),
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
                (_, None) => (200, mollie_checkout(id, payment)),
            }
        }
    }
}

/// Returns the order or the payment link of one payment. It has expired if that payment has.
fn mollie_checkout(id: &str, payment: &Value) -> Value {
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
