//! The findings of an open console when somebody else resolves a payment.

use std::sync::Arc;
use std::time::Duration;

use engine::account::ProviderAccountContext;
use engine::live::{Reconciler, ReconciliationFeed, ReconciliationRunMode};
use engine::watch::observer::{Observer, SnapshotDetailLevel};
use engine::watch::sources::ExternalDataSources;

use super::{HOUR, Shop, findings, setup};

async fn poll_until_findings_are(observer: &Observer, expected: &[&str]) {
    let mut found = Vec::new();
    for _ in 0..300 {
        let snapshot = observer
            .take_snapshot(SnapshotDetailLevel::Latest)
            .await
            .unwrap();
        found = findings(&snapshot.live[0]);
        if found == expected {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("expected {expected:?}, found {found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_leaves_the_lists_is_rechecked_and_keeps_only_a_true_finding() {
    let mut shop = Shop::open().await;
    for order in [7, 8] {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
        shop.pay(&order.to_string(), Some(order), HOUR);
    }
    let store = shop.store();
    let databases = vec![("shop".to_owned(), Arc::clone(&store))];
    let account = ProviderAccountContext::new(setup(&shop.stripe, databases));
    let sources = ExternalDataSources {
        live: ReconciliationFeed {
            subscriptions: Reconciler::new(account, ReconciliationRunMode::Continuous).start(),
            left_out: Vec::new(),
        },
        ..ExternalDataSources::default()
    };
    let observer = Observer::new(Arc::clone(&store), sources);
    let writes = store.subscribe_to_write_notifications();
    poll_until_findings_are(&observer, &["pi_7 not_recorded", "pi_8 not_recorded"]).await;
    observer
        .take_snapshot(SnapshotDetailLevel::Latest)
        .await
        .unwrap();
    assert!(!writes.has_changed().unwrap());

    shop.set(7, "state = 'paid'").await;
    shop.set(8, "state = 'failed'").await;
    poll_until_findings_are(&observer, &["pi_8 not_recorded"]).await;
    assert!(writes.has_changed().unwrap());
}
