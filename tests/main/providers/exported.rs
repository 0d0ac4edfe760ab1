//! A provider without an adapter, of which only a loaded export is known.

use serde_json::{Value, json};

use super::{assert_answer, open_shop, triage};
use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;

const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    provider = "provider"
    amount = "amount"
    amount_unit = "minor"
    currency = "currency"
    status = "status"
    open = ["pending"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider_ref = "charge"
    created_at = "created_at"
"#;

/// Every order but `ord_once` was charged again. `tx_stray` names no order.
async fn shop_with_export() -> (ShopBuilder, Place) {
    let rows = "INSERT INTO shop.payments
        SELECT 'pay_' || n, 'ord_' || n, 'gateway', 'paid', 2000, 'EUR', 'tx_' || n, now() - interval '3 hours'
        FROM unnest(ARRAY['once', 'a', 'b']) n";
    let mut shop = Box::pin(open_shop(rows, MAPPING, "")).await;
    let place = shop.machine_of("kim", "unstuck_operator").await;
    let lines = [
        "tx_once,charge,20.00,ord_once",
        "tx_a,charge,20.00,ord_a",
        "tx_a2,charge,20.00,ord_a",
        "tx_b,charge,20.00,ord_b",
        "tx_b2,charge,20.00,ord_b",
        "tx_stray,charge,7.00,",
    ];
    load(&place, "export.csv", &lines);
    (shop, place)
}

fn load(place: &Place, file: &str, lines: &[&str]) {
    let at = (engine::clock::now().0 - chrono::TimeDelta::minutes(179)).to_rfc3339();
    let end = format!(",EUR,{at}\n");
    let text = format!(
        "ref,type,amount,order,currency,at\n{}{end}",
        lines.join(&end)
    );
    std::fs::write(place.path().join(file), text).unwrap();
    let ran = place.run(&[
        "reconcile",
        "--provider",
        "generic",
        "--name",
        "gateway",
        file,
    ]);
    assert!(ran.code < 2, "{ran:?}");
}

/// Returns the charges of the open breaks, and the number of open purchases.
fn open_items(place: &Place) -> (Value, usize) {
    let found = place.run(&["findings", "--json"]).json();
    let database = &found["databases"][0];
    let breaks = database["settlement_mismatches"].as_array().unwrap().iter();
    let lines = database["open_purchases"].as_array().unwrap().iter();
    let purchases = lines.map(|line| usize::try_from(line["count"].as_u64().unwrap_or(1)).unwrap());
    (
        breaks.map(|open| open["charge"].clone()).collect(),
        purchases.sum(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn unrecorded_lines_are_findings_until_they_are_refunded_or_acknowledged() {
    let (_shop, place) = shop_with_export().await;
    assert_eq!(
        open_items(&place),
        (json!(["tx_a2", "tx_b2", "tx_stray"]), 3)
    );
    let check = place.run(&["check", "--json"]).json();
    assert_eq!(check["alarms"].as_array().unwrap().len(), 1, "{check}");
    assert!(
        check["line"].as_str().unwrap().contains("EUR 47.00"),
        "{check}"
    );

    let listed = place.run(&["findings"]).output;
    let states = "Purchases: 1 charged but not recorded, 2 charged twice.";
    assert!(listed.contains(states), "{listed}");
    let page = place.run(&["triage", "ord_a"]).output;
    let advised = |line: &str| line.contains("REFUND") && line.contains("tx_a2");
    assert!(page.lines().any(advised), "{page}");

    place.run(&["findings", "--refunds", "refunds.csv"]);
    let sheet = std::fs::read_to_string(place.path().join("refunds.csv")).unwrap();
    let charges = sheet
        .lines()
        .skip(1)
        .map(|line| line.split(',').nth(1).unwrap().trim_matches('"'));
    assert_eq!(charges.collect::<Vec<_>>(), ["tx_a2", "tx_b2"]);

    load(
        &place,
        "later.csv",
        &[
            "tx_a2,refund,-20.00,ord_a",
            "tx_b2,refund,-5.00,ord_b",
            "tx_stray,refund,7.00,",
        ],
    );
    assert_eq!(open_items(&place), (json!(["tx_b2", "tx_stray"]), 2));
    assert_eq!(place.run(&["report", "--json"]).json()["closed"], false);
    for id in ["tx_b2", "rb_3"] {
        let words = [
            "acknowledge",
            id,
            "--act",
            "--reason",
            "Settled at the bank",
            "--ticket",
            "INC-1",
        ];
        let ran = place.run(&words);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
    assert_eq!(open_items(&place), (json!([]), 0));
    let report = place.run(&["report", "--json"]).json();
    assert_eq!(report["closed"], true, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_without_signs_ends_the_findings_that_it_refunds() {
    let (_shop, place) = shop_with_export().await;
    load(&place, "later.csv", &["tx_a2,refund,20.00,ord_a"]);
    assert_eq!(open_items(&place), (json!(["tx_b2", "tx_stray"]), 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_proves_its_charges_and_rules_out_no_other() {
    let (mut shop, place) = shop_with_export().await;
    assert_answer(
        &triage(&place, "ord_a", "en"),
        "charged_twice",
        "refund_one",
    );
    let once = triage(&place, "ord_once", "en");
    assert_eq!(
        (&once["verdict"], &once["confidence"]),
        (&json!("charged_once"), &json!("medium")),
        "{once}"
    );

    let others = "INSERT INTO shop.payments VALUES
        ('pay_late', 'ord_late', 'gateway', 'paid', 2000, 'EUR', 'tx_late', now() - interval '1 hour'),
        ('pay_failed', 'ord_failed', 'gateway', 'failed', 2000, 'EUR', NULL, now() - interval '3 hours')";
    shop.ground.run(others).await;
    load(&place, "later.csv", &["tx_once,refund,-20.00,ord_once"]);
    for order in ["ord_late", "ord_failed", "ord_once"] {
        let answer = triage(&place, order, "en");
        assert_eq!(answer["verdict"], "not_known", "{answer}");
    }
}
