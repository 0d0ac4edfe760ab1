//! The service that inserts its payment last. Nothing in its tables prevents a second payment row.

use super::schema::Schema;
use super::service::{Fate, Stop};
use super::shop::Shop;

#[tokio::test(flavor = "multi_thread")]
async fn no_adopt_is_planned_while_the_old_worker_may_be_alive() {
    let mut shop = Shop::open(Schema::PaymentLast).await;
    let operator = shop.operator("dana").await;
    let old_worker = shop.pay_until(Stop::AfterCharge).await;
    // The lease lasts one minute, and `worker_life` five more.
    shop.pass_minutes(2).await;
    operator
        .propose()
        .await
        .assert_not_planned("wait", "worker");

    assert_eq!(old_worker.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_timeout_within_worker_life_is_adopted_afterwards() {
    let mut shop = Shop::open(Schema::PaymentLast).await;
    let operator = shop.operator("dana").await;
    let old_worker = shop.pay_until(Stop::AfterCharge).await;
    shop.pass_minutes(2).await;
    assert_eq!(old_worker.end(Fate::TimeOut).await.code, 503);
    operator
        .propose()
        .await
        .assert_not_planned("wait", "worker");

    shop.pass_minutes(5).await;
    let plan = operator.plan("adopt").await;
    operator.apply(&plan).await.assert_result("done", 0);
    shop.assert_paid_once(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wait_starts_again_when_a_retry_takes_the_lease() {
    let mut shop = Shop::open(Schema::PaymentLast).await;
    let operator = shop.operator("dana").await;
    shop.crash_after_charge().await;
    let retry = shop.pay_until(Stop::AfterCharge).await;
    shop.pass_minutes(2).await;
    operator
        .propose()
        .await
        .assert_not_planned("wait", "worker");

    assert_eq!(retry.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_operators_who_adopt_at_once_insert_one_payment() {
    let mut shop = Shop::open(Schema::PaymentLast).await;
    let dana = shop.operator("dana").await;
    let lee = shop.operator("lee").await;
    shop.crash_after_charge().await;
    let danas_plan = dana.plan("adopt").await;
    let lees_plan = lee.plan("adopt").await;

    let (last_look, applying) = shop.apply_until_last_look(&dana, &danas_plan).await;
    lee.apply(&lees_plan).await.assert_result("done", 0);
    last_look.send(()).unwrap();

    applying.await.unwrap().assert_result("skipped", 1);
    shop.assert_paid_once(1).await;
}
