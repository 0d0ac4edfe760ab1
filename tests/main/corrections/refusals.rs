//! The shop may have acted on the old state, so corrections are narrow.

use super::{FROM_FAILED, Shop, TURNED_ON, assert_refused, attempt, direct_writes, of_steps};

/// Each change to the rows of the failed payment `NAME`, and a part of the refusal that it causes.
pub(super) const OBSTACLES: &[(&str, &str)] = &[
    (
        "UPDATE shop.payments SET changed = now() - interval '73 hours' WHERE id = 'pay_NAME'",
        "more than 72 hours",
    ),
    (
        "UPDATE shop.payments SET reason = 'high_risk_score' WHERE id = 'pay_NAME'",
        "points to fraud",
    ),
    (
        "UPDATE shop.payments SET reason = 'Cancelled by admin' WHERE id = 'pay_NAME'",
        "decision of your staff",
    ),
    (
        "UPDATE shop.orders SET status = 'cancelled' WHERE id = 'ord_NAME'",
        "cancelled",
    ),
    (
        "UPDATE shop.orders SET status = 'paid' WHERE id = 'ord_NAME'",
        "does not simply wait",
    ),
    (
        "UPDATE shop.orders SET status = 'fraud_review' WHERE id = 'ord_NAME'",
        "may be holding it",
    ),
    (
        "INSERT INTO shop.payments (id, order_id, request, status, made) VALUES ('early_NAME', 'ord_NAME', 'NAME', 'failed', now() - interval '41 minutes')",
        "has the same key",
    ),
    (
        "INSERT INTO shop.payments (id, order_id, request, status) VALUES ('other_NAME', 'ord_NAME', 'other_NAME', 'pending')",
        "other_",
    ),
    (
        "INSERT INTO shop.orders VALUES ('later_NAME', 'NAME@EXAMPLE.com', 'paid');
         INSERT INTO shop.payments (id, order_id, request, status, made) VALUES ('later_NAME', 'later_NAME', 'later_NAME', 'paid', now())",
        "bought the same thing again",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_that_may_be_meant_or_outdated_is_left_to_a_person() {
    let mut shop = Shop::open().await;
    for (place, (change, refusal)) in OBSTACLES.iter().enumerate() {
        let name = format!("n{place}");
        shop.wrongly_failed(&name).await;
        shop.ground.run(&change.replace("NAME", &name)).await;
        assert_refused(&shop.plan_one(&name), refusal);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_reasons_and_other_purchases_are_no_obstacle() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    shop.ground.run(&attempt("earlier", "a", "failed")).await;
    let other_amount = "INSERT INTO shop.orders VALUES ('later', 'a@example.com', 'paid');
        INSERT INTO shop.payments (id, order_id, request, status, cents, made) VALUES ('later', 'later', 'later', 'paid', 900, now())";
    shop.ground.run(other_amount).await;
    for reason in [
        "context canceled",
        "unsupported response",
        "declined_by_api",
    ] {
        let change = format!("UPDATE shop.payments SET reason = '{reason}' WHERE id = 'pay_a'");
        shop.ground.run(&change).await;
        let planned = shop.plan_one("a");
        assert_eq!(of_steps(&planned, "step"), ["adopt"], "{planned}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledged_purchase_is_not_marked_as_paid() {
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
    assert_refused(&shop.plan_one("a"), "acknowledged");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_payment_is_never_reversed_and_a_partial_refund_ends_nothing() {
    let mut shop = Shop::open().await;
    shop.charged("a", "paid", "unpaid").await;
    shop.stripe.refund("a", super::PRICE);
    shop.charged("b", "pending", "unpaid").await;
    shop.stripe.refund("b", 100);
    for name in ["a", "b"] {
        let planned = shop.plan_one(name);
        assert!(planned["plan"].is_null(), "{planned}");
        assert_eq!(of_steps(&planned, "correction"), ["-"], "{planned}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finish_that_would_leave_something_out_is_named() {
    let event = r#"insert."shop.events" = { payment = "{payment}", topic = "payment.succeeded" }"#;
    let limited = event.replace("{ payment", r#"{ "@from" = ["open"], payment"#);
    for (finish, payment, refusal) in [
        (
            direct_writes().replace(FROM_FAILED, ""),
            "failed",
            "no row into shop.history",
        ),
        (
            direct_writes().replace(r#", body = { id = "{ref}" }"#, ""),
            "failed",
            "replaying the failure",
        ),
        (
            direct_writes().replace(event, &limited),
            "paid",
            "whether the row of shop.events is missing",
        ),
        (
            format!("{TURNED_ON}\nlate_worker = 'guarded'"),
            "failed",
            "a recoverer is never given one",
        ),
    ] {
        let mut shop = Box::pin(Shop::finishing_with(&finish)).await;
        shop.charged("a", payment, "unpaid").await;
        assert_refused(&shop.plan_one("a"), refusal);
    }
}
