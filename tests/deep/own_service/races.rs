//! An operator's resume against a live worker, where the installed function writes the rows.

use super::schema::Schema;
use super::service::{Fate, Stop};
use super::shop::{AMOUNT, Shop};

/// Runs a race as one test for each of the named schemas.
macro_rules! on_schemas {
    ($race:ident: $($name:ident = $schema:ident),+) => {
        mod $race {
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $name() {
                    super::$race(super::Schema::$schema).await;
                }
            )+
        }
    };
}

on_schemas!(lease_taken_between_plan_and_apply:
    without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt, nullable_lock = NullableLock, payment_last = PaymentLast);

async fn lease_taken_between_plan_and_apply(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    shop.crash_after_charge().await;
    let plan = operator.plan("adopt").await;

    let retry = shop.pay_until(Stop::BeforeCharge).await;
    let before = shop.row_versions().await;
    operator.apply(&plan).await.assert_result("skipped", 1);
    assert_eq!(shop.row_versions().await, before);

    assert_eq!(retry.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(2).await;
}

on_schemas!(lease_taken_between_intent_and_action:
    without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt, nullable_lock = NullableLock, payment_last = PaymentLast);

/// The retry's lease is uncommitted until the action waits for the row, so only the check under the lock can see it.
async fn lease_taken_between_intent_and_action(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    shop.crash_after_charge().await;
    let plan = operator.plan("adopt").await;
    let before = shop.payments().await;

    let (last_look, applying) = shop.apply_until_last_look(&operator, &plan).await;
    let retry = shop.pay_until(Stop::TakingLease).await;
    last_look.send(()).unwrap();
    shop.wait_for_blocked_action("adopt").await;
    let retry = shop.service.advance(retry, Stop::BeforeCharge).await;

    applying.await.unwrap().assert_result("skipped", 1);
    assert_eq!(shop.logged("adopt").await, "intent, outcome conflict");
    assert_eq!(shop.payments().await, before);
    assert_eq!(retry.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(2).await;
}

on_schemas!(late_success_after_an_adopt: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

async fn late_success_after_an_adopt(schema: Schema) {
    assert_eq!(
        wake_old_worker_after_an_adopt(schema, Fate::Continue).await,
        201
    );
}

on_schemas!(late_timeout_after_an_adopt: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

async fn late_timeout_after_an_adopt(schema: Schema) {
    assert_eq!(
        wake_old_worker_after_an_adopt(schema, Fate::TimeOut).await,
        503
    );
}

/// Returns the status code that the old worker's client gets.
async fn wake_old_worker_after_an_adopt(schema: Schema, fate: Fate) -> u16 {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    let old_worker = shop.pay_until(Stop::AfterCharge).await;
    shop.pass_minutes(30).await;
    let plan = operator.plan("adopt").await;
    operator.apply(&plan).await.assert_result("done", 0);

    let adopted = shop.row_versions().await;
    let response = old_worker.end(fate).await;
    assert_eq!(shop.row_versions().await, adopted);
    shop.assert_paid_once(1).await;
    response.code
}

on_schemas!(late_success_during_the_last_look_of_an_adopt: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

/// The old worker finishes under its expired lease, so neither the lease nor the attempt changes.
async fn late_success_during_the_last_look_of_an_adopt(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    let old_worker = shop.pay_until(Stop::AfterCharge).await;
    shop.pass_minutes(30).await;
    let plan = operator.plan("adopt").await;

    let (last_look, applying) = shop.apply_until_last_look(&operator, &plan).await;
    assert_eq!(old_worker.end(Fate::Continue).await.code, 201);
    let finished = shop.row_versions().await;
    last_look.send(()).unwrap();

    applying.await.unwrap().assert_result("skipped", 1);
    assert_eq!(shop.row_versions().await, finished);
    shop.assert_paid_once(1).await;
}

on_schemas!(late_success_while_a_fail_is_planned: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

/// A worker that slept through its lease charges after the plan was made. It writes nothing yet, so only the provider
/// shows that the plan is wrong.
async fn late_success_while_a_fail_is_planned(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    shop.provider.decline_next();
    shop.crash_after_charge().await;
    let sleeper = shop.pay_until(Stop::BeforeCharge).await;
    shop.pass_minutes(6).await;
    // The lease is over, but a call that was made under it may not have settled.
    operator
        .propose()
        .await
        .assert_not_planned("wait", "may not show that charge until");
    shop.pass_minutes(30).await;
    let plan = operator.plan("fail").await;

    let before = shop.row_versions().await;
    let sleeper = shop.service.advance(sleeper, Stop::AfterCharge).await;
    operator.apply(&plan).await.assert_result("skipped", 1);
    assert_eq!(shop.row_versions().await, before);

    assert_eq!(sleeper.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(2).await;
}

on_schemas!(retry_charges_after_the_last_look_of_a_fail: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

/// The last look still shows only the decline, so only the rows show that the plan is wrong.
async fn retry_charges_after_the_last_look_of_a_fail(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    shop.provider.decline_next();
    shop.crash_after_charge().await;
    let plan = operator.plan("fail").await;

    let (last_look, applying) = shop.apply_until_last_look(&operator, &plan).await;
    // The retry releases its lease after the timeout, so no live lease is in the way either.
    let retry = shop.pay_until(Stop::AfterCharge).await;
    assert_eq!(retry.end(Fate::TimeOut).await.code, 503);
    last_look.send(()).unwrap();

    applying.await.unwrap().assert_result("skipped", 1);
    assert_eq!(shop.logged("fail").await, "intent, outcome conflict");
    assert_eq!(shop.payments().await, "unknown");
    let plan = operator.plan("adopt").await;
    operator.apply(&plan).await.assert_result("done", 0);
    shop.assert_paid_once(2).await;
}

on_schemas!(an_undisturbed_fail_stores_the_decline: without_attempt = WithoutAttempt, own_sql = OwnSql, with_attempt = WithAttempt);

/// This shows that the races, and nothing else, stop the two plans above.
async fn an_undisturbed_fail_stores_the_decline(schema: Schema) {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    shop.provider.decline_next();
    shop.crash_after_charge().await;
    let plan = operator.plan("fail").await;
    operator.apply(&plan).await.assert_result("done", 0);

    assert_eq!(shop.pay().await.code, 402);
    assert_eq!(shop.payments().await, "failed ch_4");
    assert!(shop.provider.successful_charges(AMOUNT).is_empty());
}

/// Returns a shop whose payment was charged and timed out, which left `locked_at` NULL.
async fn open_with_freed_lock() -> Shop {
    let mut shop = Shop::open(Schema::NullableLock).await;
    shop.pay_until(Stop::AfterCharge)
        .await
        .end(Fate::TimeOut)
        .await;
    shop.pass_minutes(30).await;
    shop
}

/// Lets a retry set `locked_at`, time out, and set it back to NULL.
async fn take_and_free_lock(shop: &mut Shop) {
    let before = shop.row_values().await;
    let retry = shop.pay_until(Stop::AfterCharge).await;
    assert_ne!(shop.row_values().await, before);
    assert_eq!(retry.end(Fate::TimeOut).await.code, 503);
    assert_eq!(shop.row_values().await, before, "only xmin may differ");
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_at_goes_null_set_null_between_plan_and_apply() {
    let mut shop = open_with_freed_lock().await;
    let operator = shop.operator("dana").await;
    let plan = operator.plan("adopt").await;

    take_and_free_lock(&mut shop).await;
    let before = shop.row_versions().await;
    operator.apply(&plan).await.assert_result("skipped", 1);
    assert_eq!(shop.row_versions().await, before);

    let plan = operator.plan("adopt").await;
    operator.apply(&plan).await.assert_result("done", 0);
    shop.assert_paid_once(2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_at_goes_null_set_null_after_the_last_look() {
    let mut shop = open_with_freed_lock().await;
    let operator = shop.operator("dana").await;
    let plan = operator.plan("adopt").await;

    let (last_look, applying) = shop.apply_until_last_look(&operator, &plan).await;
    take_and_free_lock(&mut shop).await;
    let before = shop.row_versions().await;
    last_look.send(()).unwrap();

    applying.await.unwrap().assert_result("skipped", 1);
    assert_eq!(shop.logged("adopt").await, "intent, outcome conflict");
    assert_eq!(shop.row_versions().await, before);
    assert_eq!(shop.pay().await.code, 201);
    shop.assert_paid_once(3).await;
}

/// A NULL does not say when the last call was made, so a successful one may still be on its way.
#[tokio::test(flavor = "multi_thread")]
async fn no_fail_is_planned_right_after_a_retry_has_freed_its_lock() {
    let mut shop = Shop::open(Schema::NullableLock).await;
    let operator = shop.operator("dana").await;
    shop.provider.decline_next();
    shop.crash_after_charge().await;
    let sleeper = shop.pay_until(Stop::BeforeCharge).await;
    shop.pass_minutes(6).await;
    shop.pay_until(Stop::BeforeCharge)
        .await
        .end(Fate::TimeOut)
        .await;

    operator
        .propose()
        .await
        .assert_not_planned("refuse", "may have been sent again");
    assert_eq!(sleeper.end(Fate::Continue).await.code, 201);
    shop.assert_paid_once(2).await;
}
