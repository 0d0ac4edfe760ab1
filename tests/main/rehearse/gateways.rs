//! Mistakes in a provider's settings that only a lookup without the stored id shows.

use chrono::TimeDelta;
use engine::clock;
use serde_json::{Value, json};

use super::{columns, rehearse};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::http::{MockServer, Request, Response};
use crate::support::shop_builder::unmapped_shop;

/// Payments 1 to 5 are paid. Payment 6 is stuck, and has no id of the provider.
const PAYMENTS: &str = "
    CREATE TABLE payments (id int PRIMARY KEY, order_id text NOT NULL, amount_cents int NOT NULL, currency text NOT NULL,
      status text NOT NULL, provider_ref text, created_at timestamptz NOT NULL);
    INSERT INTO payments SELECT g, 'SO-90' || g, 1000 + g, 'USD', CASE WHEN g <= 5 THEN 'paid' ELSE 'pending' END,
      CASE WHEN g <= 5 THEN 'pay_' || g END, now() - interval '2 hours' FROM generate_series(1, 6) g";

const MAPPING: &str = r#"
[schemas.shop.tables.payments]
from = "payments"
id = "id"
order_id = "order_id"
amount = "amount_cents"
currency = "currency"
status = "status"
open = ["pending"]
succeeded = ["paid"]
provider_ref = "provider_ref"
created_at = "created_at"
"#;

fn configure(place: &Place, provider: &str, server: &MockServer, rest: &str) {
    let text = format!(
        "[providers.{provider}]\nbase_url = '{}'\n{FULL_SPEED}\n{rest}",
        server.url()
    );
    std::fs::write(place.path().join("unstuck.toml"), text).unwrap();
}

/// One payment of a list, by the id at the end of a path.
fn by_id(request: &Request, all: &[Value]) -> Option<Value> {
    let id = request.path.rsplit('/').next()?;
    all.iter().find(|one| one["id"] == id).cloned()
}

/// The shop sells at location WEB, and a list without that location is empty.
fn square(request: &Request) -> Response {
    let payment = |id: i64| {
        json!({
            "id": format!("pay_{id}"), "status": "COMPLETED", "reference_id": id.to_string(), "location_id": "WEB",
            "amount_money": { "amount": 1000 + id, "currency": "USD" }, "created_at": clock::now().0 - TimeDelta::hours(2),
        })
    };
    let all: Vec<Value> = (1..=5).map(payment).collect();
    match by_id(request, &all) {
        Some(payment) => (200, json!({ "payment": payment })),
        None if request.path == "/v2/payments"
            && request.query.get("location_id") == Some("WEB") =>
        {
            (200, json!({ "payments": all }))
        }
        None => (200, json!({})),
    }
}

/// The receipt of each order holds the shop's order id, as Razorpay's own plugins send it.
fn razorpay(request: &Request) -> Response {
    let payment = |id: i64| {
        json!({
            "id": format!("pay_{id}"), "order_id": format!("order_{id}"), "status": "captured", "amount": 1000 + id, "amount_refunded": 0,
            "currency": "USD", "notes": [], "created_at": (clock::now().0 - TimeDelta::hours(2)).timestamp(),
        })
    };
    let list = |items: Vec<Value>| json!({ "count": items.len(), "items": items });
    let order = |id: i64| json!({ "id": format!("order_{id}"), "receipt": format!("SO-90{id}"), "payments": list(vec![payment(id)]) });
    let (payments, orders): (Vec<Value>, Vec<Value>) =
        (1..=5).map(|id| (payment(id), order(id))).unzip();
    let body = match request.path.as_str() {
        "/v1/payments" => list(payments),
        "/v1/orders" => {
            let receipt = request.query.get("receipt");
            list(
                orders
                    .into_iter()
                    .filter(|one| one["receipt"].as_str() == receipt)
                    .collect(),
            )
        }
        _ => by_id(request, &[payments, orders].concat()).unwrap_or_else(|| list(Vec::new())),
    };
    (200, body)
}

/// The number of settings that a rehearsal had to correct, if all payments agreed.
#[track_caller]
fn corrections(place: &Place) -> usize {
    let (code, report) = rehearse(place);
    assert_eq!((code, &report["agreed"]), (0, &5.into()), "{report}");
    report["corrected"].as_array().unwrap().len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_square_location_is_reported() {
    let (_database, place) = unmapped_shop(PAYMENTS).await;
    let place = place.with("UNSTUCK_SQUARE_TOKEN", "read_only");
    let at =
        |location: &str| format!("list_parameters = {{ location_id = '{location}' }}\n{MAPPING}");
    let server = MockServer::start(square).await;
    configure(&place, "square", &server, &at("WEB"));
    assert_eq!(corrections(&place), 0);
    configure(&place, "square", &server, &at("STORE"));
    assert_eq!(corrections(&place), 1);

    // Where the payments do not show their location, nothing corrects it.
    let server = MockServer::start(|request| {
        let (status, mut body) = square(request);
        if let Some(payment) = body.get_mut("payment") {
            payment["location_id"] = Value::Null;
        }
        (status, body)
    })
    .await;
    configure(&place, "square", &server, &at("STORE"));
    let (code, report) = rehearse(&place);
    assert_eq!((code, columns(&report)), (1, vec!["lookup"]), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_razorpay_receipt_with_the_orders_id_is_reported_until_init_finds_it() {
    let (_database, place) = unmapped_shop(PAYMENTS).await;
    let place = place
        .with("UNSTUCK_RAZORPAY_KEY_ID", "rzp_test_1")
        .with("UNSTUCK_RAZORPAY_SECRET", "secret");
    let server = MockServer::start(razorpay).await;
    configure(
        &place,
        "razorpay",
        &server,
        &format!("reference = 'payment'\n{MAPPING}"),
    );
    let (code, report) = rehearse(&place);
    assert_eq!((code, columns(&report)), (1, vec!["lookup"]), "{report}");
    configure(&place, "razorpay", &server, MAPPING);
    assert_eq!(corrections(&place), 1);

    configure(&place, "razorpay", &server, "");
    let ran = place.run(&["init", "--yes"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(corrections(&place), 0);
}
