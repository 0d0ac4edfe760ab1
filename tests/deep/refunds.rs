//! `unstuck triage ORDER --refunds FILE`: a client made a new key for each attempt, and some customers paid twice.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::support::command::Place;
use crate::support::store::{Ground, Tables};
use crate::support::stripe::{Stripe, intent};

const ORDERS: usize = 2_000;
/// Customers who were charged twice, and of them: refunded since, or being refunded or disputed right now.
const TWICE: usize = 24;
const REFUNDED: usize = 4;
const IN_DOUBT: usize = 4;

/// Both payments of these orders are paid in our books, two minutes apart; every other order has one.
fn our_rows() -> String {
    format!(
        "
    INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref, created_at, updated_at)
    SELECT 'pay_' || n || part, 'ord_' || n, 'shop', 'k_' || n || part, 'stripe', 'succeeded', 2000, 'EUR', 'pi_' || n || part, at, at
    FROM generate_series(1, {ORDERS}) n CROSS JOIN (VALUES ('a', 0), ('b', 2)) parts (part, later)
    CROSS JOIN LATERAL (SELECT now() - interval '1 minute' * (40 - later)) made (at)
    WHERE later = 0 OR n <= {TWICE};
    INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, provider_key, provider_ref, response_code, response_body, created_at, updated_at)
    SELECT scope, key, 'f', 'done', 'done', created_at, order_id, provider, 'pay:shop:' || key, provider_ref, 201, '{{}}', created_at, updated_at
    FROM payments WHERE scope = 'shop'"
    )
}

fn charges() -> Vec<Value> {
    let doubles = (1..=TWICE).flat_map(|order| ["a", "b"].map(|part| (order, part)));
    let charge = |(order, part): (usize, &str)| {
        let mut charge = intent(&format!("{order}{part}"), 2_000, "succeeded");
        charge["metadata"]["order_id"] = json!(format!("ord_{order}"));
        let fate = &mut charge["latest_charge"];
        match (part, order) {
            ("b", 1..=REFUNDED) => {
                fate["amount_refunded"] = json!(2_000);
                fate["refunds"]["data"] = json!([{"status": "succeeded", "amount": 2_000}]);
            }
            ("a", order) if order > REFUNDED && order <= REFUNDED + IN_DOUBT / 2 => {
                fate["disputed"] = json!(true);
            }
            ("b", order) if order <= REFUNDED + IN_DOUBT => {
                fate["refunds"]["data"] = json!([{"status": "pending", "amount": 2_000}]);
            }
            _ => {}
        }
        charge
    };
    doubles.map(charge).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_charges_that_are_surely_too_many_are_on_the_sheet() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground.run(&our_rows()).await;
    let stripe = Stripe::start().await.with_page_size(2);
    stripe.set_objects(charges());
    let config = format!(
        "[environments.demo]\nkind = \"demo\"\n[providers.stripe]\nadapter = \"stripe\"\nbase_url = \"{}\"\n",
        stripe.url()
    );
    let place = Place::new()
        .file("unstuck.toml", &config)
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    let place = place.with("UNSTUCK_STRIPE_KEY", "rk_test_1");

    let ran = place.run(&["triage", "ord_20", "--refunds", "refunds.csv"]);
    let left = TWICE - REFUNDED - IN_DOUBT;
    assert!(
        ran.output
            .contains(&format!("{left} charges to refund, EUR {}.00", left * 20)),
        "{ran:?}"
    );
    assert!(
        ran.output
            .contains(&format!("already refunded: {REFUNDED} "))
            && ran.output.contains("because in doubt"),
        "{ran:?}"
    );
    let sheet = std::fs::read_to_string(place.path().join("refunds.csv")).unwrap();
    let charges: BTreeSet<String> = sheet
        .lines()
        .skip(1)
        .map(|row| row.split('"').nth(3).expect("a charge").to_owned())
        .collect();
    let first = REFUNDED + IN_DOUBT + 1;
    assert_eq!(
        charges,
        (first..=TWICE)
            .map(|order| format!("pi_{order}b"))
            .collect(),
        "{sheet}"
    );
    assert!(sheet.contains("\"refund-of-pi_20b\""), "{sheet}");

    let asked = stripe.take_requests();
    let again = place.run(&["triage", "ord_20", "--refunds", "refunds.csv"]);
    assert!(
        again.code == 3 && again.complained.contains("was not written"),
        "a sheet is never written over: {again:?}"
    );
    assert!(
        asked > 0 && stripe.take_requests() == 0,
        "and that is said before anybody is asked"
    );
}
