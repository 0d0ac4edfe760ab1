//! A whole demo has restricted logins, runs all its systems, and leaves nothing behind.

use demo::system::OptionalDemoFeature;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use sqlx::{ConnectOptions, Connection, PgConnection, Row};

use crate::support::cluster::{options, shared};

async fn admin(demo: &DemoEnvironment) -> PgConnection {
    demo.admin_connect_options().connect().await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_consoles_login_may_read_and_not_write() {
    let demo = DemoEnvironment::start_on_cluster(
        shared().await,
        DemoEnvironmentOptions::without_traffic(None),
    )
    .await
    .unwrap();
    demo.wait_until_incident_set_up().await.unwrap();
    // Under another name: what the console sends is watched, and these statements must not look like its.
    assert_eq!(
        demo.operator_connect_options().get_application_name(),
        Some("unstuck")
    );
    let other_name = demo
        .operator_connect_options()
        .application_name("not-the-console");
    let mut console = other_name.connect().await.unwrap();
    let row = sqlx::query(
        "SELECT session_user::text AS who, pg_has_role(session_user, 'unstuck_operator', 'member') AS operator,
                (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) AS super, (SELECT count(*) FROM payments) AS payments",
    )
    .fetch_one(&mut console)
    .await
    .unwrap();
    assert!(row.get::<String, _>("who").starts_with("console_"));
    assert_eq!(
        (row.get::<bool, _>("operator"), row.get::<bool, _>("super")),
        (true, false)
    );
    for write in [
        "UPDATE payments SET status = 'failed'",
        "TRUNCATE idempotency_keys",
        "CREATE TABLE mine (id int)",
    ] {
        assert!(
            sqlx::query(write).execute(&mut console).await.is_err(),
            "{write}"
        );
    }
    let mut by_url = demo
        .operator_database_url()
        .parse::<sqlx::postgres::PgConnectOptions>()
        .unwrap()
        .connect()
        .await
        .unwrap();
    let same: String = sqlx::query_scalar("SELECT session_user::text")
        .fetch_one(&mut by_url)
        .await
        .unwrap();
    assert_eq!(same, row.get::<String, _>("who"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_world_has_a_second_person_who_may_decide_and_not_act() {
    let demo = DemoEnvironment::start_on_cluster(
        shared().await,
        DemoEnvironmentOptions::without_traffic(None),
    )
    .await
    .unwrap();
    assert_eq!(
        demo.approver_connect_options().get_application_name(),
        Some("unstuck")
    );
    let mut approver = demo
        .approver_database_url()
        .parse::<sqlx::postgres::PgConnectOptions>()
        .unwrap()
        .connect()
        .await
        .unwrap();
    let row = sqlx::query(
        "SELECT session_user::text AS who, pg_has_role(session_user, 'unstuck_approver', 'member') AS approver,
                pg_has_role(session_user, 'unstuck_operator', 'member') AS operator",
    )
    .fetch_one(&mut approver)
    .await
    .unwrap();
    assert!(row.get::<String, _>("who").starts_with("approver_"));
    assert_eq!(
        (
            row.get::<bool, _>("approver"),
            row.get::<bool, _>("operator")
        ),
        (true, false)
    );
}

#[test]
fn the_consoles_adapter_promises_what_the_services_recoverer_goes_by() {
    let adapter = provider::built_in_adapter("lab").unwrap();
    assert_eq!(adapter.terms, demo::policy::demo_provider_guarantees());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_world_with_traffic_works_and_leaves_nothing_behind() {
    let demo = DemoEnvironment::start(DemoEnvironmentOptions {
        cluster: options(),
        ..DemoEnvironmentOptions::default()
    })
    .await
    .unwrap();
    let mut connection = admin(&demo).await;
    let busy = async {
        loop {
            let done: i64 =
                sqlx::query_scalar("SELECT count(*) FROM payments WHERE status = 'succeeded'")
                    .fetch_one(&mut connection)
                    .await
                    .unwrap();
            if done > 10 {
                return;
            }
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_mins(1), busy)
        .await
        .unwrap();
    connection.close().await.unwrap();
    let directory = demo.cluster().and_then(demo::cluster::Cluster::directory);
    let provider = demo.provider_url();
    demo.shutdown().await.unwrap();
    assert!(directory.is_none_or(|directory| !directory.exists()));
    assert!(
        reqwest::Client::builder()
            .no_proxy()
            .build()
            .unwrap()
            .get(provider)
            .send()
            .await
            .is_err()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_world_with_every_system_runs_and_breaks_no_rule() {
    let asked = DemoEnvironmentOptions {
        systems: OptionalDemoFeature::ALL.to_vec(),
        ..DemoEnvironmentOptions::default()
    };
    let demo = DemoEnvironment::start_on_cluster(shared().await, asked)
        .await
        .unwrap();
    let mut connection = admin(&demo).await;
    // Each of them has done its work at least once.
    let signs = [
        "SELECT count(*) > 3 FROM webhook_events WHERE applied_at IS NOT NULL",
        "SELECT count(*) > 1 FROM checkouts WHERE state = 'shipped'",
        "SELECT count(*) > 0 FROM settlement_lines",
        "SELECT count(*) > 0 FROM service_events WHERE who = 'reconcile'",
    ];
    for sign in signs {
        let look = async {
            while !sqlx::query_scalar::<_, bool>(sign)
                .fetch_one(&mut connection)
                .await
                .unwrap()
            {
                tokio::time::sleep(std::time::Duration::from_millis(200)).await;
            }
        };
        assert!(
            tokio::time::timeout(std::time::Duration::from_mins(2), look)
                .await
                .is_ok(),
            "{sign}"
        );
    }
    let differ = "SELECT count(*) FROM service_events WHERE who = 'reconcile' AND what <> 'settlement: all accounted for'";
    let differ: i64 = sqlx::query_scalar(differ)
        .fetch_one(&mut connection)
        .await
        .unwrap();
    assert_eq!(differ, 0, "an ordinary day");
    assert!(demo.carrier_control().is_some());
    demo.shutdown().await.unwrap();
}
