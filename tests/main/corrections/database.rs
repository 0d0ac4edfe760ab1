//! The installed functions check a correction themselves, whatever a client sends.

use serde_json::{Value, json};

use super::{PRICE, Shop, TURNED_ON, direct_writes};
use crate::support::people::{Person, with};

/// Stores a lookup that found the charge of payment `a`, and returns a call that names this correction.
async fn call_for(shop: &mut Shop, person: &mut Person, correction: Option<&str>) -> Value {
    let target =
        "SELECT (t.scope || ' ' || t.version) FROM unstuck.service_target('key', 'a', NULL) t";
    let target = shop.ground.text(target).await;
    let (scope, version) = target.split_once(' ').unwrap();
    let record =
        json!({"environment": "demo", "scope": scope, "key": "a", "reason": "the charge exists"});
    let charge = json!({"ref": "pi_a", "reference": "pay_a", "class": "succeeded", "amount": PRICE, "currency": "EUR", "live": false});
    let evidence = json!({"provider": "stripe", "started_at": "now", "outcome": "found", "observed": [charge]});
    let stored = person
        .go(
            "lookup",
            "do_evidence",
            &with(&record, "evidence", evidence),
        )
        .await;
    let hashed = json!([scope, "a", version, "?", "adopt", "demo", person.name]);
    let hash: String = sqlx::query_scalar("SELECT unstuck.plan_hash($1)")
        .bind(&hashed)
        .fetch_one(&mut shop.ground.admin)
        .await
        .unwrap();
    let expect = json!({"payment_id": "pay_a", "provider_ref": "pi_a", "amount": PRICE, "currency": "EUR", "correction": correction});
    let call = json!({
        "version": version, "plan_hash": hash, "evidence_id": stored.done()["evidence_id"], "expect": expect,
        "for_action": "adopt", "plan": {"hash": hash, "hashed": hashed, "expect": expect},
    });
    crate::support::stripe::with_fields(record, &call)
}

async fn operator(shop: &mut Shop) -> Person {
    Person::new(&mut shop.ground, "max", &["unstuck_operator"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_is_refused_where_it_was_not_installed() {
    let mut shop = Box::pin(Shop::finishing_with(
        &direct_writes().replace(TURNED_ON, ""),
    ))
    .await;
    shop.wrongly_failed("a").await;
    let mut max = operator(&mut shop).await;
    let call = call_for(&mut shop, &mut max, Some("failed_row")).await;
    max.go("ask", "do_ask", &call)
        .await
        .is("refused", "Corrections are off");
    max.go("adopt", "do_adopt", &call)
        .await
        .is("refused", "Corrections are off");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_final_payment_changes_only_by_its_own_correction_and_never_without_an_approver() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    shop.ground.limit("break_glass_after_s", 1).await;
    let mut max = operator(&mut shop).await;
    for (correction, refusal) in [
        (None, "already done"),
        (Some("refunded_double"), "already done"),
        (Some("waiting_order"), "not in the state"),
        (Some("failed_row"), "needs approval"),
    ] {
        let call = call_for(&mut shop, &mut max, correction).await;
        max.go("adopt", "do_adopt", &call)
            .await
            .is("refused", refusal);
    }

    let call = call_for(&mut shop, &mut max, Some("failed_row")).await;
    for (action, function) in [
        ("fail", "do_fail"),
        ("hand_back", "do_hand_back"),
        ("hold", "do_hold"),
    ] {
        max.go(action, function, &call)
            .await
            .is("refused", "can be a correction");
    }
    max.go("reverse", "do_reverse", &call)
        .await
        .is("refused", "not in the state");
    let request = max.go("ask", "do_ask", &call).await.done()["request_id"].clone();
    tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
    let break_glass = with(&with(&call, "approval", request), "incident", "INC-1");
    max.go("adopt", "do_adopt", &break_glass)
        .await
        .is("refused", "has not been decided");
    assert_eq!(shop.rows("a").await, "failed | unpaid | done 402 |");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledgement_is_seen_under_the_lock() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    let why = [
        "--reason",
        "The customer got a voucher",
        "--ticket",
        "INC-1",
    ];
    let acknowledged = shop
        .operator
        .run(&[&["acknowledge", "pi_a", "--act"][..], &why].concat());
    assert_eq!(acknowledged.code, 0, "{acknowledged:?}");
    let mut max = operator(&mut shop).await;
    let call = call_for(&mut shop, &mut max, Some("failed_row")).await;
    max.go("adopt", "do_adopt", &call)
        .await
        .is("refused", "was acknowledged");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_order_is_seen_under_the_lock() {
    let mut shop = Shop::open().await;
    shop.charged("a", "failed", "on_hold").await;
    let mut max = operator(&mut shop).await;
    let call = call_for(&mut shop, &mut max, Some("failed_row")).await;
    max.go("adopt", "do_adopt", &call)
        .await
        .is("refused", "may be holding it");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_paid_only_by_parts_that_reach_its_total() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "unpaid").await;
    let mut max = operator(&mut shop).await;
    let gift_card = "INSERT INTO shop.payments (id, order_id, request, status, cents) VALUES ('gift', 'ord_a', 'gift', 'paid', 999)";
    for (change, refusal) in [
        (
            "UPDATE shop.orders SET total = 3500 WHERE id = 'ord_a'",
            "would cover only 2500",
        ),
        (gift_card, "already paid"),
        (
            "UPDATE shop.payments SET cents = 1001 WHERE id = 'gift'",
            "already paid",
        ),
        (
            "UPDATE shop.payments SET cents = 1000, currency = 'USD' WHERE id = 'gift'",
            "already paid",
        ),
    ] {
        shop.ground.run(change).await;
        let call = call_for(&mut shop, &mut max, None).await;
        max.go("adopt", "do_adopt", &call)
            .await
            .is("refused", refusal);
    }
    let exact = "UPDATE shop.payments SET currency = 'EUR' WHERE id = 'gift'; UPDATE shop.orders SET status = 'paid'";
    shop.ground.run(exact).await;
    let call = call_for(&mut shop, &mut max, None).await;
    max.go("adopt", "do_adopt", &call).await.done();
    assert!(shop.rows("a").await.starts_with("paid pi_a | paid"));
}
