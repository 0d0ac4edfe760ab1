//! A plan says what it writes and what it leaves, and nothing advises a step that it refuses.

use serde_json::{Value, json};

use super::{PRICE, Shop, TURNED_ON, assert_refused, direct_writes, id_of, of_steps};

const INBOX: &str = r#"
[schemas.shop.tables.webhook_events]
from = "shop.inbox"
id = "id"
event_id = "id"
type = { value = "payment_intent.succeeded" }
provider_ref = "intent"
verified = { where = "true" }
received_at = "received"
applied_at = "applied"
"#;

fn left_out(reason: &str, count: i64) -> Value {
    json!({"reason": reason, "count": count, "money": [{"currency": "EUR", "minor": count * PRICE}]})
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_and_the_approver_see_each_status_and_insert() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "new").await;
    let writes = json!([
        {"write": "status", "row": "payment", "from": "pending", "to": "paid"},
        {"write": "status", "row": "order", "from": "new", "to": "paid"},
        {"write": "status", "row": "record", "from": "running", "to": "done"},
        {"write": "insert", "into": "shop.events (payment.succeeded)", "only_if_missing": false},
        {"write": "insert", "into": "shop.history", "only_if_missing": false},
    ]);
    assert_eq!(shop.plan_one("a")["steps"][0]["writes"], writes);

    shop.wrongly_failed("b").await;
    shop.ground
        .run("UPDATE shop.payments SET reason = NULL")
        .await;
    let plan = id_of(&shop.plan_one("b"));
    shop.apply(&plan);
    for shown in [
        shop.operator.run(&["resume", "payment", "pay_b"]),
        shop.approver.run(&["resume", "--approve", &plan]),
    ] {
        let text = shown
            .output
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert!(
            text.contains("payment failed → paid; order unpaid → paid; insert into shop.events"),
            "{text}"
        );
        assert!(
            text.contains("decisions of staff were not checked"),
            "{text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_counts_the_charged_payments_that_it_leaves() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "unpaid").await;
    shop.charged("b", "pending", "cancelled").await;
    shop.wrongly_failed("c").await;
    shop.wrongly_failed("d").await;
    shop.refunded("e").await;
    let acknowledged = shop.operator.run(&[
        "acknowledge",
        "pi_d",
        "--act",
        "--reason",
        "The customer got a voucher",
        "--ticket",
        "INC-1",
    ]);
    assert_eq!(acknowledged.code, 0, "{acknowledged:?}");
    assert_eq!(
        shop.plan_all()["charged_left_out"],
        json!([
            left_out("deferred", 2),
            left_out("refused", 1),
            left_out("acknowledged", 1)
        ])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_plan_is_no_all_clear_beside_a_charged_payment() {
    let mut shop = Box::pin(Shop::finishing_with(
        &direct_writes().replace(TURNED_ON, ""),
    ))
    .await;
    shop.wrongly_failed("a").await;
    let text = shop.operator.run(&["resume", "--all"]).output;
    assert!(
        text.contains("corrections are off") && !text.contains("nothing to resume"),
        "{text}"
    );
    assert_eq!(
        shop.plan_all()["charged_left_out"],
        json!([left_out("corrections_off", 1)])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unapplied_webhook_is_named_unless_the_handler_is_guarded() {
    let guarded = r#"late_worker = "guarded""#;
    for (setting, is_named) in [("worker_life = '15m'", true), (guarded, false)] {
        let finish = direct_writes().replace(guarded, setting) + INBOX;
        let mut shop = Box::pin(Shop::finishing_with(&finish)).await;
        shop.charged("a", "pending", "unpaid").await;
        shop.charged("b", "pending", "unpaid").await;
        shop.ground
            .run("INSERT INTO shop.inbox VALUES ('evt_7', 'pi_a')")
            .await;
        let warnings = of_steps(&shop.plan_all(), "warning");
        assert_eq!(warnings[0].contains("evt_7"), is_named, "{warnings:?}");
        assert_eq!(warnings[1], "-");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_advises_only_the_resume_that_can_be_planned() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "unpaid").await;
    shop.charged("b", "pending", "cancelled").await;
    assert_refused(&shop.plan_one("b"), "cancelled");
    let report = shop.operator.run(&["report", "--json"]).json();
    assert_eq!(
        of_steps(&json!({"steps": report["open"]}), "next"),
        ["mark it as paid with unstuck resume", "escalate it"]
    );
}
