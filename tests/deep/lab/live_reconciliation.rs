//! Live reconciliation against the truth: what the provider took and our books do not show is found without a report, and an
//! ordinary day raises nothing. `UNSTUCK_SEED_COUNT` repeats each test on that many seeds.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use demo::incident;
use demo::traffic::TrafficRate;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use engine::account::ReconciliationPersistence;
use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::service_store::ServiceStore;
use futures_util::StreamExt as _;
use payments::finding::FindingKind;
use payments::ids::ProviderName;
use payments::policy::Policy;
use payments::query::TimeWindow;
use payments::time::Seconds;
use provider::{HttpProvider, ProviderRequestLimits};
use reconcile::{LiveReconciliationStatus, ReconciliationFinding};
use store::options::StoreOptions;

use crate::support::cluster::shared;
use crate::support::database_watch::LogGuard;
use crate::support::shop::{Shop, adapter_at};
use crate::support::team::setting;

fn seeds() -> Range<u64> {
    0..setting("UNSTUCK_SEED_COUNT", 1)
}

/// So many worlds run at once.
const WORLDS: usize = 3;

/// The console promises to show it within two minutes; a busy machine gets some more.
const LIMIT: Duration = Duration::from_mins(3);

/// Plays an incident and compares until `done`, or until `limit` is up.
async fn compared(
    name: &str,
    seed: u64,
    limit: Duration,
    done: impl Fn(&[ReconciliationFinding]) -> bool,
) -> Vec<ReconciliationFinding> {
    let traffic = TrafficRate::PerSecond(2);
    let options = DemoEnvironmentOptions {
        seed,
        traffic,
        ..DemoEnvironmentOptions::without_traffic(Some(
            incident::find_incident_by_name(name).unwrap(),
        ))
    };
    let demo = DemoEnvironment::start_on_cluster(shared().await, options)
        .await
        .unwrap();
    demo.wait_until_incident_set_up().await.unwrap();
    let store = ServiceStore::new(Shop::patient(StoreOptions::new(
        demo.operator_connect_options(),
    )));
    let adapter = provider::built_in_adapter("lab")
        .unwrap()
        .with_provider_name(ProviderName::new("labpay"))
        .with_base_address(demo.provider_url());
    let provider = HttpProvider::open(
        adapter,
        &|_| None,
        ProviderRequestLimits {
            per_second: 500,
            ..ProviderRequestLimits::default()
        },
    )
    .unwrap();
    let mut reconciler = Reconciler::new(
        ProviderAccountContext::new(ProviderAccountSetup {
            peers: Vec::new(),
            provider: Arc::new(provider),
            other_providers: Vec::new(),
            policy: Policy {
                compare_every: Seconds(0),
                ..Policy::default()
            },
            databases: vec![("demo".to_owned(), Arc::new(store))],
            persistence: ReconciliationPersistence::Memory,
            unselected_databases: Vec::new(),
        }),
        ReconciliationRunMode::Once,
    );
    let began = tokio::time::Instant::now();
    let found = loop {
        let summary = reconciler
            .reconcile_if_due_and_summarise(clock::now().0)
            .await
            .remove(0);
        assert!(
            !matches!(summary.status, LiveReconciliationStatus::NotKnown { .. }),
            "{summary:?}"
        );
        let found: Vec<_> = summary.open_findings().cloned().collect();
        if done(&found) || began.elapsed() > limit {
            break found;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    };
    demo.shutdown().await.unwrap();
    found
}

fn has(found: &[ReconciliationFinding], kind: FindingKind) -> bool {
    found.iter().any(|finding| finding.kind == kind)
}

async fn on_all_seeds(name: &'static str, done: fn(&[ReconciliationFinding]) -> bool) {
    // One guard for all: reading the log blocks the task, and other worlds' transactions would time out.
    let _log = LogGuard::over(shared().await);
    let worlds = seeds()
        .map(|seed| async move { (seed, Box::pin(compared(name, seed, LIMIT, done)).await) });
    let all: Vec<(u64, Vec<ReconciliationFinding>)> = futures_util::stream::iter(worlds)
        .buffer_unordered(WORLDS)
        .collect()
        .await;
    for (seed, found) in all {
        assert!(done(&found), "{name}, seed {seed}: {found:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_that_nobody_wrote_down_is_found() {
    on_all_seeds("orphan-charges", |found| {
        has(found, FindingKind::NotRecorded)
    })
    .await;
    on_all_seeds("lost-webhook", |found| has(found, FindingKind::NotRecorded)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_order_charged_twice_is_found() {
    on_all_seeds("timeout-as-failed", |found| {
        has(found, FindingKind::ChargedTwice)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ordinary_day_has_nothing_to_find() {
    let _log = LogGuard::over(shared().await);
    let day = |seed| async move {
        let found = Box::pin(compared("calm", seed, Duration::from_mins(1), |found| {
            !found.is_empty()
        }))
        .await;
        assert_eq!(found, [], "seed {seed}");
    };
    futures_util::stream::iter(seeds())
        .for_each_concurrent(WORLDS, day)
        .await;
}

#[tokio::test]
async fn a_charge_in_the_first_second_of_a_list_is_of_its_time() {
    let lab = demo::provider::DemoPaymentProvider::start(1).await.unwrap();
    lab.test_control_handle()
        .create_orphan_charge("ord_1", 100, "EUR");
    let (provider, now) = (adapter_at(&lab.url()), clock::now().0);
    let around = TimeWindow {
        from: Seconds(60).before(now),
        to: Seconds(60).after(now),
    };
    let made = provider
        .list_next_charge_pages(around.into())
        .await
        .unwrap()
        .charges[0]
        .created_at
        .unwrap();
    let from = made + chrono::TimeDelta::nanoseconds(1);
    assert_eq!(
        provider
            .list_next_charge_pages(TimeWindow { from, ..around }.into())
            .await
            .map(|listed| listed.charges.len()),
        Ok(1)
    );
}
