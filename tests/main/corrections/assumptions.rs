//! A step does not assume that an order waits, that a missing event was never sent, or that the customer still wants it.

use serde_json::json;

use super::{Shop, assert_refused, of_steps};
use crate::support::stripe::seconds_ago;

/// Lets the customer of the payment `name` pay the same amount for another order, `after` it.
async fn buy_again(shop: &mut Shop, name: &str, after: &str) {
    let again = format!(
        "INSERT INTO shop.orders VALUES ('{name} {after}', '{name}@EXAMPLE.com', 'paid');
        INSERT INTO shop.payments (id, order_id, request, status, made)
        SELECT '{name} {after}', '{name} {after}', '{name} {after}', 'paid', made + interval '{after}' FROM shop.payments WHERE id = 'pay_{name}'"
    );
    shop.ground.run(&again).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_a_listed_status_waits() {
    let mut shop = Shop::open().await;
    for (name, payment) in [("a", "failed"), ("b", "paid")] {
        shop.charged(name, payment, "reserved").await;
        shop.correct(&shop.plan_one(name));
        assert_eq!(
            shop.rows(name).await,
            format!("paid pi_{name} | paid | done 201 | payment.succeeded")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_payment_is_not_announced_again_where_events_are_pruned() {
    let mut shop = Shop::open().await;
    shop.charged("a", "paid", "unpaid").await;
    // One missing event shows that the table loses rows.
    shop.ground
        .run("DELETE FROM shop.events WHERE payment = 'pay_sale1'")
        .await;
    shop.correct(&shop.plan_one("a"));
    assert_eq!(shop.rows("a").await, "paid pi_a | paid | done 201 |");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_order_refuses_a_correction_and_sends_an_ordinary_step_to_an_approver() {
    let mut shop = Shop::open().await;
    for (name, payment) in [("a", "paid"), ("b", "pending")] {
        shop.charged(name, payment, "unpaid").await;
        buy_again(&mut shop, name, "10 minutes").await;
    }
    assert_refused(&shop.plan_one("a"), "bought the same thing again");
    shop.correct(&shop.plan_one("b"));
    assert_eq!(
        shop.ground
            .number("SELECT count(*) FROM unstuck.approval_use")
            .await,
        1
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_payment_is_not_corrected_if_only_the_provider_shows_that_its_customer_bought_again()
 {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    shop.wrongly_failed("b").await;
    shop.charged("again", "paid", "paid").await;
    let later = json!({"customer": "cus_ann", "created": seconds_ago(900)});
    shop.stripe.change_both("again", &later);
    shop.stripe
        .change_both("a", &json!({"customer": "cus_ann"}));
    shop.stripe
        .change_both("b", &json!({"customer": "cus_bob"}));
    assert_refused(&shop.plan_one("a"), "afterwards with pi_again");
    shop.correct(&shop.plan_one("b"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_daily_renewal_is_no_repeated_order() {
    let mut shop = Shop::open().await;
    for (name, payment) in [("a", "paid"), ("b", "pending")] {
        shop.charged(name, payment, "unpaid").await;
        buy_again(&mut shop, name, "-24 hours").await;
        buy_again(&mut shop, name, "23 hours").await;
        assert_eq!(of_steps(&shop.plan_one(name), "step"), ["adopt"]);
    }
    assert_eq!(shop.plan_one("b")["steps"][0]["needs_approval"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_with_a_date_does_the_order_of_a_paid_payment_wait_from_its_charge() {
    let careful =
        super::direct_writes().replace(r#"late_worker = "guarded""#, "worker_life = '5m'");

    let dated = super::TABLES.replace(
        "changed timestamptz DEFAULT now() - interval '39 minutes'",
        "changed date DEFAULT current_date",
    );
    let mut shop = Box::pin(Shop::with_tables(&dated, &careful)).await;
    shop.charged("a", "paid", "unpaid").await;
    shop.correct(&shop.plan_one("a"));
    assert_eq!(
        shop.rows("a").await,
        "paid pi_a | paid | done 201 | payment.succeeded"
    );

    let patient = careful.replace("'5m'", "'3h'");
    let mut shop = Box::pin(Shop::with_tables(&dated, &patient)).await;
    shop.charged("a", "paid", "unpaid").await;
    assert_eq!(of_steps(&shop.plan_one("a"), "step"), ["wait"]);

    // A timestamp in a wrong time zone lies in the future too.
    let mut shop = Box::pin(Shop::finishing_with(&careful)).await;
    shop.charged("a", "paid", "unpaid").await;
    let tonight =
        "UPDATE shop.payments SET changed = now() + interval '9 hours' WHERE id = 'pay_a'";
    shop.ground.run(tonight).await;
    assert_eq!(of_steps(&shop.plan_one("a"), "step"), ["nothing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_keeps_an_unpaid_order_open_beside_the_refund_of_its_second_charge() {
    let mut shop = Shop::open().await;
    shop.charged("a", "paid", "unpaid").await;
    let second = "INSERT INTO shop.payments (id, order_id, request, status, intent) VALUES ('pay_again', 'ord_a', 'again', 'paid', 'pi_again');
        INSERT INTO shop.requests (key, status, code) VALUES ('again', 'done', 201)";
    shop.ground.run(second).await;
    shop.charge_again("again", "a");
    let report = shop.operator.run(&["report", "--json"]).json();
    let count = |list: &str| report[list].as_array().unwrap().len();
    assert_eq!((count("open"), count("refunds_owed")), (1, 1), "{report}");
}
