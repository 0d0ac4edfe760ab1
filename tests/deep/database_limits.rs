//! The database runs into a lock, its connection limit or a full disk, and no query outlives its console.

use std::time::Duration;

use demo::cluster::{Cluster, ClusterOptions};
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::Outcome;
use monitor::snapshot::Signal;
use payments::ids::RecordId;
use sqlx::{ConnectOptions as _, Executor as _};
use store::watch::background::BackgroundWorkOutcome;
use triage::search_term::SearchTerm;

use crate::support::acting::act;
use crate::support::cluster;
use crate::support::store::{Ground, Tables};

/// Waits until the server counts so many.
async fn until(ground: &mut Ground, count: &'static str, wanted: i64) {
    let waiting = async {
        while ground.number(count).await != wanted {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), waiting)
        .await
        .expect(count);
}

#[tokio::test]
async fn a_lock_is_reported_with_who_holds_it_and_since_when() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    let mut report = ground
        .database
        .admin_options()
        .application_name("report")
        .connect()
        .await
        .unwrap();
    report
        .execute("BEGIN; SELECT count(*) FROM payments")
        .await
        .unwrap();
    let me = "SELECT 'payments: process ' || pg_backend_pid() || ' of ' || user || ' (report), in a transaction for '";
    let holder: String = sqlx::query_scalar(me).fetch_one(&mut report).await.unwrap();
    // A migration waits for the report, and everybody else for the migration.
    let mut migration = ground
        .database
        .admin_options()
        .application_name("migration")
        .connect()
        .await
        .unwrap();
    let waiting = tokio::spawn(async move {
        migration
            .execute("BEGIN; LOCK payments")
            .await
            .map(|_| migration)
    });
    let queued = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'relation'";
    until(&mut ground, queued, 1).await;
    let why = async || {
        store
            .poll()
            .await
            .unwrap()
            .signals
            .not_known_reason()
            .map(str::to_owned)
    };
    let output = why().await.unwrap();
    assert!(
        output.contains(&holder) && output.contains("waits for it and keeps others out"),
        "{output}"
    );
    report.execute("COMMIT").await.unwrap();
    let mut migration = waiting.await.unwrap().unwrap();
    let output = why().await.unwrap();
    assert!(
        output.contains("(migration), in a transaction for") && !output.contains("waits"),
        "{output}"
    );
    migration.execute("COMMIT").await.unwrap();
    assert_eq!(why().await, None);
}

#[tokio::test]
async fn with_no_connection_left_an_open_console_reads_on_and_sends_nothing() {
    let mut options: ClusterOptions = cluster::options();
    options
        .settings
        .push(("max_connections".to_owned(), "12".to_owned()));
    let cluster = Cluster::start(options).await.unwrap();
    let mut ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let (store, id) = (ground.store(), RecordId::new("acme", "k-102"));
    store.poll().await.unwrap();
    let mut crowd = Vec::new();
    while let Ok(one) = ground
        .database
        .admin_options()
        .application_name("crowd")
        .connect()
        .await
    {
        crowd.push(one);
    }
    assert!(
        ground
            .store()
            .poll()
            .await
            .unwrap_err()
            .to_string()
            .contains("No connection is free")
    );
    while store.run_next_background_task().await.unwrap() != BackgroundWorkOutcome::Idle {}
    let outcome = act(&store, &id, RequestedAction::Note).await;
    let says =
        |why: &str| why.contains("No connection is free") && why.contains("Nothing was sent");
    std::assert_matches!(&outcome, Outcome::Refused { why } if says(why));
    assert_eq!(
        store
            .poll()
            .await
            .unwrap()
            .signal_count(Signal::Stuck)
            .unwrap()
            .count
            .lower_bound(),
        2
    );
    drop(crowd);
    until(
        &mut ground,
        "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'crowd'",
        0,
    )
    .await;
    std::assert_matches!(
        act(&store, &id, RequestedAction::Note).await,
        Outcome::Done { .. }
    );
}

#[tokio::test]
async fn a_full_disk_of_the_server_refuses_the_action_and_leaves_no_intent_open() {
    let cluster = cluster::own().await;
    let mut ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let (store, id) = (ground.store(), RecordId::new("acme", "k-102"));
    let notes =
        ground.text("SELECT current_setting('data_directory') || '/' || pg_relation_filepath('unstuck.note')").await;
    let aside = format!("{notes}.aside");
    std::fs::rename(&notes, &aside).unwrap();
    std::os::unix::fs::symlink("/dev/full", &notes).unwrap();
    let outcome = act(&store, &id, RequestedAction::Note).await;
    let says = |why: &str| {
        why.contains("the server's disk is full") && why.contains("Nothing was changed")
    };
    std::assert_matches!(&outcome, Outcome::Refused { why } if says(why));
    let log =
        "SELECT string_agg(entry, ' ' ORDER BY id) FROM unstuck.action_log WHERE scope = 'acme'";
    assert_eq!(ground.text(log).await, "intent outcome");
    std::fs::rename(&aside, &notes).unwrap();
    // The server process of the first store still has `/dev/full` open.
    std::assert_matches!(
        act(&ground.store(), &id, RequestedAction::Note).await,
        Outcome::Done { .. }
    );
    assert_eq!(
        ground
            .text("SELECT bool_and(intact AND follows)::text FROM unstuck.log_check")
            .await,
        "true"
    );
}

#[tokio::test]
async fn nothing_runs_on_when_the_console_has_gone() {
    let mut ground = Ground::new(Tables::Plain).await;
    let slow = "ALTER TABLE payments RENAME TO quick; CREATE VIEW payments AS SELECT * FROM quick WHERE (SELECT pg_sleep(3600)) IS NULL";
    ground
        .run(&format!("{slow}; GRANT SELECT ON payments TO PUBLIC"))
        .await;
    let mut options = ground.options();
    options.read_within = Duration::from_hours(1);
    let console = tokio::spawn(async move {
        ServiceStore::new(options)
            .search_payments(&SearchTerm::Id("P-102".to_owned()))
            .await
    });
    let running = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";
    until(&mut ground, running, 1).await;
    console.abort();
    until(&mut ground, running, 0).await;
}
