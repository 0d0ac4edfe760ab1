//! One charge or row that cannot be read stops only itself, and is named.

use serde_json::{Value, json};

use super::check::{check, run};
use super::{HOUR, Shop};
use crate::support::command::Place;

/// Twelve orders were charged and not recorded. Their numbers begin at 20.
async fn shop_with_incident() -> Shop {
    let mut shop = Shop::open().await;
    for order in 20..32 {
        shop.row(order, "", "open", HOUR).await;
        shop.pay(&order.to_string(), Some(order), HOUR);
    }
    shop
}

fn assert_others_are_found(report: &Value, expected: &str) {
    let comparison = &report["live_reconciliation"][0];
    assert_eq!(comparison["open"], 11, "{comparison:#}");
    let why = comparison["why"].as_str().unwrap();
    assert!(why.starts_with(expected), "{why}");
}

fn plan_of(place: &Place) -> Value {
    let ran = tokio::task::block_in_place(|| place.run(&["resume", "--all", "--json"]));
    ran.json()
}

fn orders_to_mark_as_paid(plan: &Value) -> Vec<&str> {
    let steps = plan["steps"].as_array().unwrap().iter();
    steps
        .filter(|step| step["step"] == "adopt")
        .map(|step| step["order"].as_str().unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_without_an_amount_is_named_and_never_counts_as_absent() {
    let mut shop = shop_with_incident().await;
    let place = shop.operators_machine().await;
    let no_amount = json!({"amount": null, "amount_received": null, "amount_captured": null});
    shop.stripe.change_both("25", &no_amount);

    let report = check(&place, 2);
    assert_others_are_found(
        &report,
        "only pi_25, because the response has a charge without its amount",
    );
    assert_eq!(report["not_at_risk"]["abandoned"], 0, "{report:#}");
    let plan = plan_of(&place);
    let orders = orders_to_mark_as_paid(&plan);
    assert!(
        orders.len() == 11 && !orders.contains(&"ord-25"),
        "{plan:#}"
    );
    let ticket = run(&place, &["triage", "ord-25", "--lookup", "--json"], 3).output;
    assert!(!ticket.contains("\"not_charged\""), "{ticket}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_the_database_cannot_compute_is_named() {
    let mut shop = shop_with_incident().await;
    // The amount of a refund is a view's cast of a text.
    shop.ground
        .run(
            "ALTER TABLE returns RENAME TO notes; ALTER TABLE notes ALTER cents TYPE text;
             CREATE VIEW returns AS SELECT id, pay, cents::bigint AS cents, made FROM notes; GRANT SELECT ON returns TO PUBLIC;
             INSERT INTO notes (pay, cents, made) SELECT id, 'five', now() - interval '30 days' FROM pays WHERE cart = 'ord-25'",
        )
        .await;
    let place = shop.operators_machine().await;

    assert_others_are_found(
        &check(&place, 2),
        "only pi_25, because its rows cannot be read",
    );
    let plan = plan_of(&place);
    let orders = orders_to_mark_as_paid(&plan);
    assert!(
        orders.len() == 11 && !orders.contains(&"ord-25"),
        "{plan:#}"
    );

    shop.ground.run("DELETE FROM notes").await;
    let mended = check(&place, 2);
    assert_eq!(mended["live_reconciliation"][0]["open"], 12, "{mended:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_with_times_that_no_calendar_has_stop_nothing() {
    let mut shop = shop_with_incident().await;
    shop.ground
        .run(
            "INSERT INTO pays (cart, state, made) VALUES
               ('ord-21', 'failed', '12000-01-01'), ('ord-22', 'failed', 'infinity'), ('ord-23', 'failed', '-infinity')",
        )
        .await;
    let place = shop.operators_machine().await;

    let report = check(&place, 2);
    assert_eq!(report["live_reconciliation"][0]["open"], 12, "{report:#}");
    let plan = plan_of(&place);
    assert!(orders_to_mark_as_paid(&plan).len() >= 9, "{plan:#}");
}
