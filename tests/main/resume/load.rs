//! What lists and plans cost a database that is large or slow.

use std::process::Stdio;
use std::time::Duration;

use payments::ids::RecordId;

use super::{Shop, apply_arguments, assert_results};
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

#[tokio::test(flavor = "multi_thread")]
async fn reading_a_record_does_not_scan_the_outcomes_of_other_records() {
    let mut shop = Shop::open().await;
    let store = shop.ground.store();
    let records = vec![RecordId::new("acme", "k-106"); 10];
    // The session plans its queries while the audit log is nearly empty, as at the start of a first incident.
    Box::pin(store.load_records_with_history(&records))
        .await
        .unwrap();
    shop.ground
        .run(
            "SELECT unstuck.append('outcome', call, 'done', NULL, unstuck.append('intent', call, NULL, NULL, NULL, NULL), NULL)
             FROM generate_series(1, 500) n, jsonb_build_object('action', 'adopt', 'scope', 'acme', 'key', 'other-' || n) call",
        )
        .await;
    let read = Box::pin(store.load_records_with_history(&records)).await;
    assert_eq!(read.unwrap().iter().flatten().count(), 10);

    drop(store);
    wait_for_count(&mut shop, OUR_SESSIONS, 0).await;
    let is_reported = "SELECT count(*) FROM pg_stat_user_indexes WHERE indexrelname = 'ix_action_log_record' AND idx_scan >= 20";
    wait_for_count(&mut shop, is_reported, 1).await;
    let outcomes_read =
        "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'uq_action_log_intent'";
    assert_eq!(shop.ground.number(outcomes_read).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_run_stops_its_batch_and_can_be_continued() {
    let mut shop = Shop::open().await;
    if shop.ground.major_version().await < 14 || !cfg!(target_os = "linux") {
        return;
    }
    // The first payment is written alone, and the batch of the other two hangs.
    shop.ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, provider_key, created_at)
             SELECT scope, 'k-' || n, fingerprint, status, 'provider_called', locked_until, 'O-' || n, provider, 'pay:acme:k-' || n, created_at + interval '1 s'
             FROM idempotency_keys, generate_series(201, 202) n WHERE key = 'k-106';
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, created_at)
             SELECT 'P-' || n, 'O-' || n, scope, 'k-' || n, provider, status, n, currency, created_at + interval '1 s'
             FROM payments, generate_series(201, 202) n WHERE key = 'k-106';
             CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(600); RETURN NEW; END';
             CREATE TRIGGER hang AFTER UPDATE ON payments FOR EACH ROW WHEN (NEW.id <> 'P-106') EXECUTE FUNCTION hang()",
        )
        .await;
    shop.provider.charge("ch_201", "k-201", 201);
    shop.provider.charge("ch_202", "k-202", 202);
    let plan = shop.plan(&["--all"]);
    let mut command = shop.place.command(&apply_arguments(&plan));
    let mut run = command.stdout(Stdio::null()).spawn().unwrap();
    let hanging = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";
    wait_for_count(&mut shop, hanging, 1).await;
    run.kill().unwrap();
    run.wait().unwrap();

    wait_for_count(&mut shop, OUR_SESSIONS, 0).await;
    let pending = "SELECT count(*) FROM payments WHERE id LIKE 'P-20_' AND status = 'pending'";
    assert_eq!(shop.ground.number(pending).await, 2);
    shop.ground.run("DROP TRIGGER hang ON payments").await;
    let report = |shop: &Shop| shop.place.run(&["report", "--json"]).output;
    let open_intents = "have no outcome in the audit log (2,";
    assert!(report(&shop).contains(open_intents), "{}", report(&shop));
    assert_results(
        &shop.apply(&plan),
        0,
        &["k-106 done", "k-201 done", "k-202 done"],
    );
    assert!(!report(&shop).contains("audit read-back"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_huge_key_spoils_only_its_own_record() {
    let mut shop = Shop::open().await;
    shop.ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, created_at)
             SELECT scope, repeat('k', 100000), fingerprint, status, recovery_point, locked_until, created_at
             FROM idempotency_keys WHERE key = 'k-106'",
        )
        .await;
    let listed = shop.place.run(&["list", "stuck", "--json"]).output;
    assert!(listed.contains("k-106") && listed.len() < 50_000);

    let report = shop.place.run(&["report", "--json"]);
    assert_eq!(report.code, 1, "{}", report.output);
    assert!(
        report
            .output
            .contains("Its key has 4000 characters or more")
    );
    assert!(report.output.contains("k-106"));
}
