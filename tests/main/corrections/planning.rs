//! When corrections are planned.

use serde_json::json;

use super::{PRICE, Shop, TURNED_ON, attempt, direct_writes, id_of, of_steps};
use crate::support::stripe::{intent, with_fields};

async fn with_every_kind(finish: &str) -> Shop {
    let mut shop = Box::pin(Shop::finishing_with(finish)).await;
    shop.wrongly_failed("a").await;
    shop.charged("b", "paid", "unpaid").await;
    shop.refunded("c").await;
    shop.charged("d", "pending", "unpaid").await;
    shop.charge_again("again", "d");
    shop.stripe.refund("again", PRICE);
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn all_plans_corrections_only_when_no_other_step_is_left() {
    let mut shop = with_every_kind(&direct_writes()).await;
    shop.charged("e", "pending", "unpaid").await;
    let first = shop.plan_all();
    assert_eq!(of_steps(&first, "key"), ["e"], "{first}");
    assert_eq!(of_steps(&shop.apply(&id_of(&first)), "result"), ["done"]);

    let second = shop.plan_all();
    let kinds = [
        "failed_row",
        "waiting_order",
        "refunded_row",
        "refunded_double",
    ];
    assert_eq!(of_steps(&second, "correction"), kinds, "{second}");
    shop.correct(&second);
    assert_eq!(shop.plan_all()["steps"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reversal_and_a_correction_share_one_plan_because_both_wait_for_an_approver() {
    let mut shop = Box::pin(Shop::open()).await;
    shop.refunded("c").await;
    shop.charged("e", "paid", "paid").await;
    shop.ground.run(&attempt("f", "e", "pending")).await;
    let ids = json!({"metadata": {"payment_id": "pay_f", "order_id": "ord_e"}});
    shop.stripe
        .add(with_fields(intent("f", PRICE, "succeeded"), &ids));
    shop.stripe.refund("f", PRICE);
    let plan = shop.plan_all();
    assert_eq!(of_steps(&plan, "key"), ["c", "f"], "{plan}");
    assert_eq!(of_steps(&plan, "step"), ["reverse"; 2], "{plan}");
    shop.correct(&plan);
    assert_eq!(shop.plan_all()["steps"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn while_they_are_off_a_named_payment_shows_its_correction_and_nothing_is_planned() {
    let shop = with_every_kind(&direct_writes().replace(TURNED_ON, "")).await;
    let all = shop.plan_all();
    assert_eq!(of_steps(&all, "key"), ["c", "d"], "{all}");
    assert_eq!(of_steps(&all, "step"), ["refuse"; 2]);
    assert!(all["plan"].is_null(), "{all}");
    for (name, step) in [
        ("a", "adopt"),
        ("b", "adopt"),
        ("c", "reverse"),
        ("d", "adopt"),
    ] {
        let planned = shop.plan_one(name);
        assert_eq!(of_steps(&planned, "step"), [step], "{planned}");
        assert!(planned["plan"].is_null(), "{planned}");
        assert!(
            planned["why_no_plan"].to_string().contains(TURNED_ON),
            "{planned}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declined_attempt_beside_a_paid_one_is_no_double_charge() {
    let mut shop = Box::pin(Shop::finishing_with(
        &direct_writes().replace(TURNED_ON, ""),
    ))
    .await;
    shop.charged("a", "pending", "unpaid").await;
    shop.ground.run(&attempt("first", "a", "failed")).await;
    let declined = json!({
        "metadata": {"payment_id": "pay_first", "order_id": "ord_a"},
        "last_payment_error": {"type": "card_error", "code": "card_declined"},
    });
    let first = intent("first", PRICE, "requires_payment_method");
    shop.stripe.add(with_fields(first, &declined));

    let planned = shop.plan_all();
    assert_eq!(of_steps(&planned, "step"), ["adopt"], "{planned}");
    let applied = shop.apply(&id_of(&planned));
    assert_eq!(of_steps(&applied, "result"), ["done"], "{applied}");
    assert!(shop.rows("a").await.starts_with("paid pi_a | paid"));
}
