//! What lists and plans cost a database that is large or slow.

use std::time::Duration;

use payments::ids::RecordId;

use super::Shop;
use crate::support::PATIENCE;

const OUR_SESSIONS: &str = "SELECT count(*) FROM pg_stat_activity \
    WHERE datname = current_database() AND application_name = 'unstuck'";

async fn wait_for_count(shop: &mut Shop, query: &'static str, wanted: i64) {
    let waiting = async {
        while shop.ground.number(query).await != wanted {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.expect(query);
}

#[tokio::test(flavor = "multi_thread")]
async fn open_payments_are_read_without_a_scan_for_each_record_or_rule() {
    let mut shop = Shop::open().await;
    shop.ground
        .run(
            "CREATE INDEX ON payments (scope, key);
             CREATE INDEX ON payments (order_id);
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref)
             SELECT 'old-' || n, 'old-' || n, 'acme', 'old-' || n, 'lab', 'succeeded', 100, 'EUR', 'ch_old_' || n
             FROM generate_series(1, 5000) n;
             ANALYZE payments",
        )
        .await;
    let store = shop.ground.store();
    let backlog = store.read_backlog().await.unwrap();
    assert_eq!(backlog.stuck.value().unwrap().records.len(), 2);
    let without_charge = vec![RecordId::new("acme", "k-102"); 10];
    let records = Box::pin(store.load_records_with_history(&without_charge)).await;
    assert_eq!(records.unwrap().iter().flatten().count(), 10);

    // A session reports its counts when it ends.
    drop(store);
    wait_for_count(&mut shop, OUR_SESSIONS, 0).await;
    let is_reported = "SELECT count(*) FROM pg_stat_user_tables WHERE relname = 'payments' AND seq_tup_read >= 5000";
    wait_for_count(&mut shop, is_reported, 1).await;
    let scans = "SELECT seq_tup_read / 5000 FROM pg_stat_user_tables WHERE relname = 'payments'";
    // One scan finds the open payments, and one their look-alikes.
    assert_eq!(shop.ground.number(scans).await, 2);
}
