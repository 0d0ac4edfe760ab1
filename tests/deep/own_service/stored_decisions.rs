//! A mapping without `[finish]`: no decision is planned, stored or taken while the mapped lease is live.

use sqlx::{ConnectOptions as _, PgConnection};

use super::schema::Schema;
use super::service::{Fate, Stop};
use super::shop::Shop;

const DECISIONS: &str = "SELECT coalesce(string_agg(action || ' ' || state, ', ' ORDER BY id), '') FROM unstuck.decision";

/// Both variants are tested, because a decision is bound to the attempt where there is one.
const SCHEMAS: [Schema; 2] = [Schema::WithoutAttempt, Schema::WithAttempt];

async fn open_without_finish(schema: Schema) -> Shop {
    let configuration = schema.configuration();
    let (mapping, _) = configuration
        .split_once("[schemas.service.finish]")
        .unwrap();
    Shop::with_configuration(schema, mapping).await
}

/// Stores an adopt for a payment whose worker died. Returns the recoverer's connection and the decision's id.
async fn store_adopt(shop: &mut Shop) -> (PgConnection, i64) {
    let operator = shop.operator("dana").await;
    shop.crash_after_charge().await;
    let before = shop.row_versions().await;
    let plan = operator.plan("adopt").await;
    operator
        .apply(&plan)
        .await
        .assert_result("waiting_for_service", 0);
    assert_eq!(shop.row_versions().await, before);

    let login = shop.create_login("recoverer", "unstuck_recoverer").await;
    let mut recoverer = login.connect().await.unwrap();
    let open = sqlx::query_scalar("SELECT id FROM unstuck.recoverer_open()");
    let decision = open.fetch_one(&mut recoverer).await.unwrap();
    (recoverer, decision)
}

async fn take(recoverer: &mut PgConnection, decision: i64) -> String {
    let take = sqlx::query_scalar("SELECT outcome FROM unstuck.recoverer_take($1, 'recoverer-1')");
    take.bind(decision).fetch_one(recoverer).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_planned_under_a_live_lease() {
    for schema in SCHEMAS {
        let mut shop = open_without_finish(schema).await;
        let operator = shop.operator("dana").await;
        let worker = shop.pay_until(Stop::AfterCharge).await;
        operator
            .propose()
            .await
            .assert_not_planned("refuse", "lease");

        assert_eq!(worker.end(Fate::Continue).await.code, 201);
        shop.assert_paid_once(1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_stored_when_the_lease_is_taken_between_plan_and_apply() {
    for schema in SCHEMAS {
        let mut shop = open_without_finish(schema).await;
        let operator = shop.operator("dana").await;
        shop.crash_after_charge().await;
        let plan = operator.plan("adopt").await;

        let retry = shop.pay_until(Stop::BeforeCharge).await;
        operator.apply(&plan).await.assert_result("skipped", 1);
        assert_eq!(shop.text(DECISIONS).await, "");

        assert_eq!(retry.end(Fate::Continue).await.code, 201);
        shop.assert_paid_once(2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_stored_when_the_lease_is_taken_between_intent_and_action() {
    for schema in SCHEMAS {
        let mut shop = open_without_finish(schema).await;
        let operator = shop.operator("dana").await;
        shop.crash_after_charge().await;
        let plan = operator.plan("adopt").await;

        // Without `[finish]` the action locks none of the service's rows. It does read the decisions before its checks.
        let (last_look, applying) = shop.apply_until_last_look(&operator, &plan).await;
        let mut blocker = shop.connect_as_admin().await;
        demo::sql::execute_script(&mut blocker, "BEGIN; LOCK TABLE unstuck.decision")
            .await
            .unwrap();
        last_look.send(()).unwrap();
        shop.wait_for_blocked_action("adopt").await;
        let retry = shop.pay_until(Stop::BeforeCharge).await;
        demo::sql::execute_script(&mut blocker, "COMMIT")
            .await
            .unwrap();

        applying.await.unwrap().assert_result("skipped", 1);
        assert_eq!(shop.logged("adopt").await, "intent, outcome conflict");
        assert_eq!(shop.text(DECISIONS).await, "");
        assert_eq!(retry.end(Fate::Continue).await.code, 201);
        shop.assert_paid_once(2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_is_not_taken_under_a_live_lease() {
    for schema in SCHEMAS {
        let mut shop = open_without_finish(schema).await;
        let (mut recoverer, decision) = store_adopt(&mut shop).await;

        let retry = shop.pay_until(Stop::BeforeCharge).await;
        assert_eq!(take(&mut recoverer, decision).await, "refused");
        assert_eq!(shop.text(DECISIONS).await, "adopt open");

        assert_eq!(retry.end(Fate::Continue).await.code, 201);
        let open = "SELECT count(*)::text FROM unstuck.recoverer_open()";
        assert_eq!(shop.text(open).await, "0", "the rows agree with it now");
        shop.assert_paid_once(2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_is_taken_once_when_the_lease_is_over() {
    let mut shop = open_without_finish(Schema::WithoutAttempt).await;
    let (mut recoverer, decision) = store_adopt(&mut shop).await;
    assert_eq!(take(&mut recoverer, decision).await, "taken");
    assert_eq!(take(&mut recoverer, decision).await, "refused");
    assert_eq!(shop.text(DECISIONS).await, "adopt taken");
}
