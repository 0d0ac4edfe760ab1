//! A table whose name says nothing is found by ids that the provider knows and does not list.

use chrono::TimeDelta;
use engine::clock;
use payments::time::Instant;
use serde_json::{Value, json};

use super::recovery::configuration;
use crate::support::http::{MockServer, Request, Response};
use crate::support::shop_builder::unmapped_shop;

/// Donations 1 to 9 are paid. The three newest were abandoned, and PayPal has forgotten their orders.
const TABLES: &str = "
    CREATE TABLE donation (id int PRIMARY KEY, functional_id text, amount numeric, currency text, approved boolean, donated timestamptz);
    INSERT INTO donation SELECT g, 'ORDER00' || g, 10 + g, 'EUR', g <= 9, now() - interval '9 hours' + g * interval '1 minute'
    FROM generate_series(1, 12) g";

fn paypal(request: &Request) -> Response {
    let made = |n: i64| clock::now().0 - TimeDelta::hours(9) + TimeDelta::minutes(n);
    let money = |n: i64| json!({"currency_code": "EUR", "value": format!("{}.00", 10 + n)});
    let capture = |n: i64| json!({"id": format!("CAPTURE{n}"), "status": "COMPLETED", "amount": money(n), "create_time": made(n)});
    let path = request.path.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = (request.path.strip_prefix(path)).and_then(|digits| digits.parse::<i64>().ok());
    let body = match (path, number) {
        ("/v1/oauth2/token", _) => json!({"access_token": "token", "expires_in": 32_400}),
        ("/v1/customer/disputes", _) => json!({"items": []}),
        ("/v2/payments/captures/CAPTURE", Some(n @ 1..=9)) => capture(n),
        ("/v2/checkout/orders/ORDER", Some(n @ 1..=9)) => {
            json!({"id": format!("ORDER00{n}"), "status": "COMPLETED", "create_time": made(n),
                "purchase_units": [{"amount": money(n), "payments": {"captures": [capture(n)]}}]})
        }
        ("/v1/reporting/transactions", _) => {
            let [from, to] = ["start_date", "end_date"]
                .map(|name| request.query.get(name).unwrap().parse::<Instant>().unwrap());
            let item = |n: i64| {
                json!({"transaction_info": {"transaction_id": format!("CAPTURE{n}"), "transaction_event_code": "T0006",
                    "transaction_status": "S", "transaction_amount": money(n),
                    "transaction_initiation_date": made(n), "transaction_updated_date": made(n)}})
            };
            let listed = (1..=9).filter(|n| (from..to).contains(&made(*n)));
            json!({"transaction_details": listed.map(item).collect::<Value>(), "total_pages": 1})
        }
        _ => return (404, json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]})),
    };
    (200, body)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_that_hold_only_paypals_order_ids_are_the_payments() {
    let (_database, place) = unmapped_shop(TABLES).await;
    let provider = MockServer::start(paypal).await;
    let section = format!(
        "[providers.paypal]\nbase_url = '{}'\nrequests_per_second = 1000\n",
        provider.url()
    );
    let place = place
        .file("unstuck.toml", &section)
        .with("UNSTUCK_PAYPAL_CLIENT_ID", "made-up")
        .with("UNSTUCK_PAYPAL_SECRET", "made-up");
    let ran = place.run(&["init", "--yes"]);
    let written = configuration(&place);
    for line in [
        r#"from = "public.donation""#,
        r#"provider_ref = "functional_id""#,
    ] {
        assert!(written.contains(line), "{line} in {written} after {ran:?}");
    }
    assert!(ran.output.contains("A ? marks a guess"), "{ran:?}");
}
