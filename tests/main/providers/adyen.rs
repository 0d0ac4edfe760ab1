//! Adyen cannot be asked. With the manual's mapping, its notifications and its report finish payments.

use super::{apply, assert_answer, open_shop, payment_rows, plan, triage};
use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;

const TABLES: &str = "
    CREATE TABLE shop.notifications (
      id serial PRIMARY KEY, event_code text, psp_reference text, original_reference text, merchant_reference text,
      amount bigint DEFAULT 3000, currency text DEFAULT 'EUR', success boolean DEFAULT true, hmac_ok boolean DEFAULT true,
      received_at timestamptz DEFAULT now(), processed_at timestamptz);
    INSERT INTO shop.payments VALUES
      ('pay_1', 'ord_1', 'adyen', 'unknown', 2000, 'EUR', NULL, '2026-11-29T09:00:00Z'),
      ('pay_2', 'ord_2', 'adyen', 'unknown', 3000, 'EUR', NULL, '2026-11-29T10:00:00Z');
    UPDATE shop.payments SET created_at = least(created_at, now() - interval '1 day')";

/// The shop, its operator and an approver.
async fn shop() -> (ShopBuilder, Place, Place) {
    let page = include_str!("../../../docs/providers/providers.md");
    let section = page.split_once("## Adyen and Braintree").unwrap().1;
    let block = section
        .split("\n## ")
        .next()
        .unwrap()
        .rsplit("```toml\n")
        .next()
        .unwrap();
    let (mapping, _) = block.split_once("```").unwrap();
    let mut shop = Box::pin(open_shop(TABLES, mapping, "")).await;
    let operator = shop.machine_of("kim", "unstuck_operator").await;
    let approver = shop.machine_of("sam", "unstuck_approver").await;
    (shop, operator, approver)
}

fn resume_with_approval(operator: &Place, approver: &Place) {
    let answer = triage(operator, "ord_2", "en");
    assert_answer(&answer, "paid_not_recorded", "resume");
    assert_eq!(
        answer["confidence"], "medium",
        "another charge is not ruled out"
    );
    let (step, id) = plan(operator, "pay_2");
    assert_eq!(step, "adopt");
    apply(operator, &id, "awaiting_approval");
    let ran = approver.run(&["resume", "--approve", &id, "--act", "--json"]);
    assert_eq!(ran.json()["steps"][0]["result"], "approved", "{ran:?}");
    apply(operator, &id, "done");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_finishes_a_payment_that_never_stored_its_reference() {
    let (mut shop, operator, approver) = Box::pin(shop()).await;
    let add = "INSERT INTO shop.notifications (event_code, psp_reference, original_reference, merchant_reference) VALUES";
    let reset = format!(
        "TRUNCATE shop.notifications; {add} ('AUTHORISATION', '8802', NULL, 'pay_2'), ('AUTHORISATION', '8802', NULL, 'pay_2')"
    );
    for obstacle in [
        "UPDATE shop.notifications SET success = false",
        "UPDATE shop.notifications SET hmac_ok = false",
        "UPDATE shop.notifications SET amount = 2999",
        &format!("{add} ('AUTHORISATION', '8803', NULL, 'pay_2')"),
        &format!("{add} ('REFUND', '8804', '8802', 'pay_2')"),
        &format!("{add} ('CANCELLATION', '8805', '8802', 'pay_2')"),
        &format!("{add} ('CAPTURE_FAILED', '8806', '8802', 'pay_2')"),
    ] {
        shop.ground.run(&format!("{reset}; {obstacle}")).await;
        assert_ne!(plan(&operator, "pay_2").0, "adopt", "{obstacle}");
    }
    shop.ground.run(&reset).await;
    resume_with_approval(&operator, &approver);
    assert_eq!(
        payment_rows(&mut shop).await,
        "pay_1 unknown, pay_2 paid 8802"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_settlement_report_finishes_a_payment_unless_it_shows_a_refund() {
    let (mut shop, operator, approver) = Box::pin(shop()).await;
    let report = include_str!("../../fixtures/reports/adyen-batch.csv");
    let operator = operator.file("batch.csv", report);
    let loaded = operator.run(&["reconcile", "--provider", "adyen", "batch.csv"]);
    assert_eq!(loaded.code, 1, "both charges are unrecorded: {loaded:?}");
    assert_eq!(plan(&operator, "pay_1").0, "refuse");
    resume_with_approval(&operator, &approver);
    assert_eq!(
        payment_rows(&mut shop).await,
        "pay_1 unknown, pay_2 paid 8800000000000002"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn check_compares_the_notifications_with_the_payments() {
    let (mut shop, operator, _) = Box::pin(shop()).await;
    let add = |code: &str, minutes_ago: u32| {
        format!(
            "INSERT INTO shop.notifications (event_code, psp_reference, merchant_reference, received_at, processed_at)
             SELECT '{code}', '8802', 'pay_2', at, at FROM (SELECT now() - interval '{minutes_ago} minutes') t (at)"
        )
    };
    let set =
        |status: &str| format!("UPDATE shop.payments SET status = '{status}' WHERE id = 'pay_2'");
    shop.ground
        .run("UPDATE shop.payments SET status = 'failed'")
        .await;
    for (change, code) in [
        (add("AUTHORISATION", 300), 2),
        (set("paid"), 0),
        (
            add("CAPTURE", 250)
                + "; UPDATE shop.notifications SET success = false WHERE event_code = 'CAPTURE'",
            0,
        ),
        (add("CHARGEBACK", 200), 2),
        (add("CHARGEBACK_REVERSED", 100), 0),
        (add("CAPTURE_FAILED", 50), 2),
    ] {
        shop.ground.run(&change).await;
        let ran = operator.run(&["check"]);
        assert_eq!(ran.code, code, "{change}: {ran:?}");
        if change.contains("AUTHORISATION") {
            let answer = triage(&operator, "ord_2", "en");
            assert_eq!(answer["orders"][0]["taken"]["EUR"], 3000, "{answer}");
        }
    }
}
