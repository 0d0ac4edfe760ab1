//! An incident leaves the rows and charges that it describes, and its seed determines them.

use demo::incident::ActualChargeOutcome;
use demo::provider::ChargeStatus;
use demo::world::DemoEnvironment;
use sqlx::{ConnectOptions, Row};

use crate::support::cluster::shared;
use crate::support::team::start_demo;

/// What a story left in the database and at the provider, without times.
async fn payment_rows(demo: &DemoEnvironment) -> Vec<String> {
    demo.wait_until_incident_set_up().await.unwrap();
    let mut connection = demo.admin_connect_options().connect().await.unwrap();
    let rows = sqlx::query(
        "SELECT concat_ws(' ', p.scope, p.key, p.order_id, k.status, k.recovery_point, k.attempt, k.provider_ref, p.status, p.amount, p.currency) AS line, p.order_id
         FROM payments p LEFT JOIN idempotency_keys k USING (scope, key) ORDER BY p.order_id, p.created_at",
    )
    .fetch_all(&mut connection)
    .await
    .unwrap();
    rows.iter()
        .map(|row| {
            let order: String = row.get("order_id");
            let charges: Vec<String> = demo
                .provider_control()
                .list_order_charges(&order)
                .iter()
                .map(|c| format!("{} {:?}", c.id, c.status))
                .collect();
            format!("{} | {}", row.get::<String, _>("line"), charges.join(", "))
        })
        .collect()
}

pub async fn oom_kill_leaves_records_stuck_that_the_provider_knows_about(demo: &DemoEnvironment) {
    let story = demo.wait_until_incident_set_up().await.unwrap();
    assert_eq!(story.records.len(), 6);
    let mut connection = demo.admin_connect_options().connect().await.unwrap();
    for stuck in &story.records {
        let row = sqlx::query(
            "SELECT k.recovery_point, k.attempt, p.status, p.amount FROM idempotency_keys k JOIN payments p USING (scope, key)
             WHERE k.scope = $1 AND k.key = $2 AND k.status = 'processing' AND k.locked_until < now()",
        )
        .bind(&stuck.scope)
        .bind(&stuck.key)
        .fetch_one(&mut connection)
        .await
        .unwrap();
        assert!(["provider_called", "charged"].contains(&row.get("recovery_point")));
        assert!(["pending", "unknown"].contains(&row.get("status")));
        assert_eq!(
            (row.get::<i32, _>("attempt"), row.get::<i64, _>("amount")),
            (1, stuck.amount)
        );
        let charges = demo.provider_control().list_order_charges(&stuck.order);
        match stuck.truth {
            ActualChargeOutcome::Charged => {
                assert!(charges.len() == 1 && charges[0].status == ChargeStatus::Succeeded);
            }
            ActualChargeOutcome::Declined => {
                assert!(charges.len() == 1 && charges[0].status == ChargeStatus::Failed);
            }
            ActualChargeOutcome::Absent => assert!(charges.is_empty()),
            ActualChargeOutcome::Open | ActualChargeOutcome::ChargedTwice => {
                panic!("nothing is open or doubled in this story")
            }
        }
    }
    let conflicts: i64 = sqlx::query_scalar("SELECT count(*) FROM api_requests WHERE status = 409")
        .fetch_one(&mut connection)
        .await
        .unwrap();
    assert_eq!(conflicts, 12);
    assert!(
        demo.provider_control()
            .access_log()
            .iter()
            .all(|access| access.client.starts_with("payment-service/"))
    );
}

pub async fn slow_provider_leaves_unknown_payments(demo: &DemoEnvironment) {
    let story = demo.wait_until_incident_set_up().await.unwrap();
    let mut connection = demo.admin_connect_options().connect().await.unwrap();
    let unknown: i64 = sqlx::query_scalar(
        "SELECT count(*) FROM payments p JOIN idempotency_keys k USING (scope, key)
         WHERE p.status = 'unknown' AND k.status = 'processing' AND k.recovery_point = 'provider_called'",
    )
    .fetch_one(&mut connection)
    .await
    .unwrap();
    assert_eq!(usize::try_from(unknown).unwrap(), story.records.len());
    let timeouts: i64 =
        sqlx::query_scalar("SELECT count(*) FROM provider_calls WHERE outcome = 'timeout'")
            .fetch_one(&mut connection)
            .await
            .unwrap();
    assert_eq!(usize::try_from(timeouts).unwrap(), story.records.len());
    for truth in [
        ActualChargeOutcome::Charged,
        ActualChargeOutcome::Declined,
        ActualChargeOutcome::Open,
        ActualChargeOutcome::Absent,
    ] {
        assert!(
            story.records.iter().any(|stuck| stuck.truth == truth),
            "{truth:?}"
        );
    }
}

/// Stages the incident a second time, while `demo` is still staging it, and compares the two.
pub async fn the_same_seed_gives_the_same_rows(demo: &DemoEnvironment) {
    let repeat = async {
        let options = demo.options().clone();
        let second = Box::pin(DemoEnvironment::start_on_cluster(shared().await, options))
            .await
            .unwrap();
        let rows = payment_rows(&second).await;
        second.shutdown().await.unwrap();
        rows
    };
    let (first, second) = tokio::join!(payment_rows(demo), repeat);
    assert_eq!(first, second);
    assert_eq!(
        first.is_empty(),
        demo.options().incident.unwrap().name == "calm"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_calm_day_without_traffic_has_no_payments() {
    Box::pin(the_same_seed_gives_the_same_rows(
        &start_demo("calm", 7).await,
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_seed_gives_other_payments() {
    let rows = async |seed| payment_rows(&start_demo("oom-kill", seed).await).await;
    let (one, other) = tokio::join!(rows(7), rows(8));
    assert!(one[0].contains("ord_88213"), "{one:#?}");
    assert!(one.iter().zip(&other).all(|(one, other)| one != other));
}
