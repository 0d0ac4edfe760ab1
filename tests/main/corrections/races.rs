//! The customer pays again, or the order is cancelled, while an approved correction already waits for its locks.

use std::process::Stdio;
use std::time::Duration;

use super::refusals::OBSTACLES;
use super::{Shop, apply_arguments, attempt, of_steps};
use crate::support::command::Ran;
use crate::support::{PATIENCE, now};

const WAITING: &str = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";

/// Applies the correction of a payment while the service holds the lock of its order. The service commits `change` once the
/// correction waits for that lock. Returns why the step was skipped.
async fn race(shop: &mut Shop, name: &str, change: &str) -> String {
    let plan = shop.approved(&shop.plan_one(name));
    let mut worker = shop.ground.other().await;
    let lock = format!("BEGIN; SELECT 1 FROM shop.orders WHERE id = 'ord_{name}' FOR UPDATE");
    demo::sql::execute_script(&mut worker, &lock).await.unwrap();
    let mut applying = shop.operator.command(&apply_arguments(&plan));
    let applying = applying.stdout(Stdio::piped()).stderr(Stdio::piped());
    let applying = applying.spawn().unwrap();
    let deadline = now() + PATIENCE;
    while shop.ground.number(WAITING).await == 0 {
        assert!(
            now() < deadline,
            "the correction never waited for the order"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    demo::sql::execute_script(&mut worker, &format!("{change}; COMMIT"))
        .await
        .unwrap();
    let applied = Ran::from(applying.wait_with_output().unwrap()).json();
    assert_eq!(of_steps(&applied, "result"), ["skipped"], "{applied}");
    of_steps(&applied, "detail").concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_obstacle_that_appears_under_the_lock_keeps_a_failed_payment_failed() {
    let mut shop = Shop::open().await;
    for (place, (change, refusal)) in OBSTACLES.iter().enumerate() {
        let name = format!("n{place}");
        shop.wrongly_failed(&name).await;
        let why = race(&mut shop, &name, &change.replace("NAME", &name)).await;
        assert!(
            why.contains(refusal) || why.contains("changed after the plan"),
            "{why}"
        );
        let rows = shop.rows(&name).await;
        assert!(
            rows.starts_with("failed |") && rows.ends_with("done 402 |"),
            "{rows}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_customer_pays_again_under_the_lock() {
    for (name, status) in [("a", "failed"), ("b", "paid")] {
        let mut shop = Shop::open().await;
        shop.charged(name, status, "unpaid").await;
        let before = shop.rows(name).await;
        let other = format!("other_{name}");
        let why = race(&mut shop, name, &attempt(&other, name, "paid")).await;
        assert!(why.contains(&other), "{why}");
        assert_eq!(shop.rows(name).await, before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_order_is_cancelled_under_the_lock() {
    let mut shop = Shop::open().await;
    shop.charged("a", "paid", "unpaid").await;
    let cancel = "UPDATE shop.orders SET status = 'cancelled' WHERE id = 'ord_a'";
    race(&mut shop, "a", cancel).await;
    assert_eq!(shop.rows("a").await, "paid pi_a | cancelled | done 201 |");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_webhook_marks_the_payment_as_paid_before_its_reversal() {
    let mut shop = Shop::open().await;
    shop.refunded("a").await;
    let webhook = "UPDATE shop.payments SET status = 'paid', intent = 'pi_a' WHERE id = 'pay_a'";
    race(&mut shop, "a", webhook).await;
    assert_eq!(shop.rows("a").await, "paid pi_a | unpaid | running |");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_after_the_approval_stops_the_correction() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    let plan = shop.approved(&shop.plan_one("a"));
    shop.stripe.refund("a", super::PRICE);
    assert_eq!(of_steps(&shop.apply(&plan), "result"), ["skipped"]);
    assert_eq!(shop.rows("a").await, "failed | unpaid | done 402 |");
}
