//! Polls while servers freeze, die or do not stop, and connections are cut in the middle.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use demo::cluster::{Cluster, ClusterOptions, PostgresBinarySearch};
use engine::service_store::ServiceStore;
use monitor::snapshot::{Signal, Snapshot};
use monitor::store_error::StoreError;
use triage::search_term::SearchTerm;

use crate::support::cluster;
use crate::support::store::{Ground, Tables};

fn count(snapshot: &Snapshot, signal: Signal) -> Option<u64> {
    snapshot
        .signal_count(signal)
        .map(|pulse| pulse.count.lower_bound())
}

const CUT: &str = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";

#[tokio::test]
#[cfg_attr(
    not(all(
        feature = "bundled-postgres",
        target_arch = "x86_64",
        target_os = "linux",
        target_env = "gnu"
    )),
    ignore = "needs the bundled PostgreSQL"
)]
async fn a_statement_the_server_does_not_stop_is_cancelled_from_another_connection() {
    // Only the bundled server has no time-outs of its own: there our own deadline has to do it.
    let bundled = ClusterOptions {
        programs: PostgresBinarySearch::Hidden,
        server_url: None,
        ..cluster::options()
    };
    let cluster = Cluster::start(bundled).await.unwrap();
    let mut ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    let mut options = ground.options();
    options.read_within = Duration::from_millis(300);
    let store = ServiceStore::new(options);
    store.connect().await.unwrap();
    // Nobody ends the lock, and this server has no time-out for it.
    let mut other = ground.other().await;
    sqlx::raw_sql("BEGIN; LOCK TABLE payments")
        .execute(&mut other)
        .await
        .unwrap();
    let found = store.search_payments(&SearchTerm::Id("x".to_owned())).await;
    std::assert_matches!(found, Err(StoreError::TimedOut { .. }));
    let busy = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'unstuck' AND state = 'active'";
    let cancelled = async {
        while ground.number(busy).await > 0 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(crate::support::PATIENCE, cancelled)
        .await
        .expect("the statement is cancelled");
}

#[tokio::test]
async fn connections_cut_in_the_middle_of_polls_never_show_half_a_snapshot() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = Arc::new(ground.store());
    store.poll().await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let polling = {
        let (store, stop) = (Arc::clone(&store), Arc::clone(&stop));
        tokio::spawn(async move {
            let (mut good, mut lost) = (0, 0);
            while !stop.load(Ordering::Relaxed) {
                match store.poll().await {
                    Ok(snapshot) => {
                        assert!(snapshot.stuck.value().is_some(), "{:?}", snapshot.stuck);
                        good += 1;
                    }
                    Err(StoreError::Unreachable { .. }) => lost += 1,
                    Err(other) => panic!("{other:?}"),
                }
            }
            (good, lost)
        })
    };
    for _ in 0..25 {
        ground.number(CUT).await;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    stop.store(true, Ordering::Relaxed);
    let (good, lost) = polling.await.unwrap();
    assert!(lost > 0, "{good} good polls, none was hit");
    assert_eq!(
        count(
            &store.poll().await.or(store.poll().await).unwrap(),
            Signal::Stuck
        ),
        Some(2)
    );
}

#[tokio::test]
async fn a_frozen_server_costs_a_poll_its_time_and_no_more() {
    let cluster = cluster::own().await;
    let ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    let mut options = ground.options();
    options.poll_within = Duration::from_millis(500);
    options.connect_within = Duration::from_secs(2);
    let store = ServiceStore::new(options);
    for _ in 0..20 {
        if store.poll().await.is_ok() {
            break;
        }
    }
    cluster.freeze_server().await.unwrap();
    let frozen = store.poll().await;
    std::assert_matches!(frozen, Err(StoreError::TimedOut { .. }));
    let still = store.poll().await;
    std::assert_matches!(still, Err(StoreError::Unreachable { .. }));
    cluster.unfreeze_server().unwrap();
    let mut back = store.poll().await;
    for _ in 0..20 {
        if back.is_ok() {
            break;
        }
        back = store.poll().await;
    }
    assert_eq!(count(&back.unwrap(), Signal::Stuck), Some(2));
}

#[tokio::test]
async fn a_server_killed_and_restarted_is_found_again() {
    let cluster = cluster::own().await;
    let ground = Ground::on_cluster(&cluster, Tables::Plain).await;
    let store = ground.store();
    store.poll().await.unwrap();
    cluster.kill_with_sigkill().unwrap();
    std::assert_matches!(store.poll().await, Err(StoreError::Unreachable { .. }));
    std::assert_matches!(store.poll().await, Err(StoreError::Unreachable { .. }));
    cluster.restart().await.unwrap();
    assert_eq!(count(&store.poll().await.unwrap(), Signal::Stuck), Some(2));
}
