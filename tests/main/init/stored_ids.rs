//! `init` asks the provider which columns hold its ids. The tables have what WooCommerce plugins store.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::recovery::{assert_has_lines, init};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::http::{MockServer, Request, Response};
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::seconds_ago;

/// A stuck row in the shop's history would leave the whole draft undecided.
static MADE: LazyLock<i64> = LazyLock::new(|| seconds_ago(4 * 3_600));

/// Orders 1001 to 1006 are paid. Order 1007 is pending, and has only the id of its checkout.
fn orders(checkout_column: &str, charge: &str, checkout: &str) -> String {
    let made = *MADE;
    format!(
        "CREATE TABLE wc_orders (id bigint PRIMARY KEY, status text, currency text, total_amount numeric(26, 8),
           transaction_id text, {checkout_column} text, date_created_gmt timestamptz);
         INSERT INTO wc_orders
         SELECT n, CASE n WHEN 1007 THEN 'pending' ELSE 'wc-completed' END, 'INR', n,
           CASE WHEN n < 1007 THEN '{charge}' || n END, '{checkout}' || n, to_timestamp({made} + n)
         FROM generate_series(1001, 1007) n"
    )
}

fn number_in(path: &str) -> Option<i64> {
    let digits: String = path.chars().filter(char::is_ascii_digit).collect();
    let number = digits.get(digits.len().checked_sub(4)?..)?.parse().ok();
    number.filter(|number| (1001..=1007).contains(number))
}

/// The customer pays a fee of 2 rupees, and the receipt of each order is the shop's order id.
fn razorpay(request: &Request) -> Response {
    let payment = |n: i64| {
        json!({"id": format!("pay_Ug2cLn8Ws4{n}"), "order_id": format!("order_Ug2bQe5Jr7{n}"), "status": "captured",
            "amount": n * 100 + 200, "fee": 200, "currency": "INR", "created_at": *MADE + n + 20})
    };
    let list = |items: Vec<Value>| json!({"count": items.len(), "items": items});
    let order = |n: i64| {
        json!({"id": format!("order_Ug2bQe5Jr7{n}"), "amount": n * 100, "receipt": n.to_string(),
            "payments": list(vec![payment(n)])})
    };
    let path = request.path.as_str();
    let body = match (path, number_in(path)) {
        ("/v1/payments", _) => list((1001..=1007).map(payment).collect()),
        ("/v1/orders", _) => {
            let receipt = request.query.get("receipt").and_then(number_in);
            list(receipt.map(order).into_iter().collect())
        }
        (_, None) => list(Vec::new()),
        (_, Some(n)) if path.ends_with("/payments") => list(vec![payment(n)]),
        (_, Some(n)) if path.starts_with("/v1/orders/") => order(n),
        (_, Some(n)) => payment(n),
    };
    (200, body)
}

fn with_section(place: Place, provider: &str, settings: &str, server: &MockServer) -> Place {
    let address = server.url();
    let section = format!(
        "[providers.{provider}]\nbase_url = '{address}'\nsecret_env = 'SECRET'\n{FULL_SPEED}\n{settings}"
    );
    place.file("unstuck.toml", &section)
}

fn triage(place: &Place, order: &str) -> Value {
    let ran = place.run(&["triage", order, "--lookup", "--json"]);
    serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stuck_row_is_found_by_the_column_of_its_checkout() {
    let tables = orders("razorpay_order_id", "pay_Ug2cLn8Ws4", "order_Ug2bQe5Jr7");
    let (_database, place) = unmapped_shop(&tables).await;
    let server = MockServer::start(razorpay).await;
    let place = with_section(place, "razorpay", "user_env = 'KEY_ID'", &server)
        .with("SECRET", "made-up-secret")
        .with("KEY_ID", "rzp_live_madeUp");
    let text = init(&place);

    assert_has_lines(
        &text,
        r#"provider_ref = { sql = "coalesce(nullif(transaction_id::text, ''), nullif(razorpay_order_id::text, ''))" }"#,
    );
    let paid = triage(&place, "pay_Ug2cLn8Ws41004");
    assert_eq!(paid["verdict"], "charged_once", "{paid}\n{text}");
    let stuck = triage(&place, "order_Ug2bQe5Jr71007");
    assert_eq!(stuck["verdict"], "paid_not_recorded", "{stuck}");
    assert_eq!(stuck["orders"][0]["taken"], json!({"INR": 100_700}));
    let page = place
        .run(&["triage", "order_Ug2bQe5Jr71007", "--lookup"])
        .output;
    let link = "https://dashboard.razorpay.com/app/payments/pay_Ug2cLn8Ws41007";
    assert!(page.contains(link), "{page}");
}
