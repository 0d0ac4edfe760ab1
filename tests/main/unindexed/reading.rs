//! A console that reads by key sees what one that reads the whole tables sees.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::service_store::ServiceStore;
use engine::watch::rule_checker::{RuleChecker, RunKind};
use monitor::checking::FirstRead;
use monitor::snapshot::{Signal, Snapshot};
use reconcile::rule::{RuleState, RuleViolation};
use sqlx::Executor as _;

use super::{HISTORY, service};
use crate::support::keyed_service::{KeyedService, SENT};
use crate::support::store::{audited, checked};

/// Views have no unique key, so nothing is read by key through them.
async fn whole_table_reader(service: &KeyedService) -> ServiceStore {
    service
        .sql(
            "CREATE VIEW all_requests AS TABLE requests; CREATE VIEW all_payments AS TABLE payments;
             CREATE VIEW all_orders AS TABLE orders; GRANT SELECT ON all_requests, all_payments, all_orders TO PUBLIC",
        )
        .await;
    let mut options = service.store_options(|mapping| mapping.replace("public.", "public.all_"));
    options.longest_page = 2_000;
    options.page = 2_000;
    ServiceStore::new(options)
}

/// Asks for a scan as the refresh key does, and returns the first snapshot that has it.
async fn scan(console: &ServiceStore) -> Snapshot {
    let asked_at = console.poll().await.unwrap().db_now;
    console.request_scan();
    for _ in 0..1_000 {
        console.run_next_background_task().await.unwrap();
        let snapshot = console.poll().await.unwrap();
        if snapshot.scanned_at > Some(asked_at) {
            return snapshot;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("no scan has succeeded");
}

fn open_rows(snapshot: &Snapshot) -> String {
    let counts = [Signal::Stuck, Signal::Unknown, Signal::Pending]
        .map(|signal| snapshot.signal_count(signal).unwrap());
    format!("{counts:?} {:?}", snapshot.at_risk)
}

fn listed(snapshot: &Snapshot) -> Vec<String> {
    let records = [&snapshot.stuck, &snapshot.unknown].map(|list| list.value().unwrap());
    records
        .into_iter()
        .flatten()
        .map(|record| format!("{} {:?} {:?}", record.id, record.payment, record.money))
        .collect()
}

fn names(violations: &[RuleViolation]) -> BTreeSet<String> {
    violations
        .iter()
        .map(|violation| format!("{:?} {:?}", violation.key, violation.payment))
        .collect()
}

/// Returns a change that leaves no time on an old row, or a new row whose time is long before its commit.
fn random_change(random: &mut fastrand::Rng) -> String {
    let old = format!("h{}", random.i64(1..=HISTORY));
    let new = format!("n{}", random.u64(..));
    let at = format!(
        "now() - interval '{}'",
        ["5 s", "20 min", "2 days", "30 days"][random.usize(..4)]
    );
    let status = ["pending", "timeout", "paid", "odd"][random.usize(..4)];
    match random.u8(..6) {
        0 => format!("UPDATE requests SET state = 'running' WHERE key = '{old}'"),
        1 => format!("UPDATE payments SET status = '{status}' WHERE key = '{old}'"),
        2 => format!("UPDATE payments SET stripe_id = 'pi_h1' WHERE key = '{old}'"),
        3 => "UPDATE payments SET status = 'failed' WHERE id = (SELECT min(id) FROM payments WHERE status IN ('pending', 'timeout'))".to_owned(),
        _ => format!(
            "INSERT INTO orders VALUES ('{new}', 'pending', 700, NULL);
             INSERT INTO requests VALUES ('shop', '{new}', 'running', '{SENT}', {at}, NULL, {at});
             INSERT INTO payments VALUES ('{new}', '{new}', 'shop', '{new}', 700, 'EUR', '{status}', NULL, {at})"
        ),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counts_are_right_after_the_next_scan_and_violations_after_an_audit() {
    let service = service().await;
    let whole = whole_table_reader(&service).await;
    let console = ServiceStore::new(service.store_options(str::to_owned));
    let mut late = service.connect_as_owner().await;
    for seed in 0..8 {
        let mut random = fastrand::Rng::with_seed(seed);
        late.execute("BEGIN").await.unwrap();
        for _ in 0..8 {
            demo::sql::execute_script(&mut late, &random_change(&mut random))
                .await
                .unwrap();
        }
        scan(&console).await;
        late.execute("COMMIT").await.unwrap();
        let (by_key, full) = (scan(&console).await, whole.poll().await.unwrap());
        assert_eq!(full.scanned_at, None);
        assert_eq!(open_rows(&by_key), open_rows(&full), "seed {seed}");
    }

    service
        .sql("UPDATE requests SET state = 'running' WHERE key = 'old1'")
        .await;
    let expected = audited(&whole).await.rules;
    let mut violated = Vec::new();
    for (report, expected) in audited(&console).await.rules.into_iter().zip(expected) {
        assert!(
            !matches!(report.state, RuleState::NotKnown { .. }),
            "{report:?}"
        );
        assert_eq!(
            names(report.violations()),
            names(expected.violations()),
            "{}",
            report.rule.id
        );
        if !report.violations().is_empty() {
            violated.push(report.rule.id);
        }
    }
    assert_eq!(violated, ["I3", "I4", "I16", "I17"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn polls_say_checking_until_the_scan_and_then_follow_its_rows() {
    let service = service().await;
    service
        .strand(&["a", "b'\"\\".replace('\'', "''").as_str()], SENT)
        .await;
    service
        .sql("UPDATE payments SET stripe_id = 'pi_h7' WHERE key = 'old1'")
        .await;
    let console = ServiceStore::new(service.store_options(str::to_owned));
    let first = console.poll().await.unwrap();
    assert!(first.checking.contains(&FirstRead::Scan) && first.signals.value().is_none());
    assert!(
        !first
            .rules
            .iter()
            .any(|report| matches!(report.state, RuleState::Holds { .. }))
    );

    let scanned = checked(&console).await;
    assert_eq!(scanned.stuck.value().unwrap().len(), 2);
    let shared_charge = scanned
        .rules
        .iter()
        .find(|report| report.rule.id == "I4")
        .unwrap();
    assert_eq!(
        shared_charge.violations().len(),
        1,
        "a new row is compared with all old ones"
    );

    service.strand(&["c", "d"], SENT).await;
    service
        .sql("UPDATE requests SET state = 'finished' WHERE key = 'a'")
        .await;
    assert_eq!(
        console.poll().await.unwrap().stuck.value().unwrap().len(),
        1
    );
    assert_eq!(scan(&console).await.stuck.value().unwrap().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_poll_cannot_afford_is_counted_with_the_scan() {
    let service = service().await;
    service.strand(&["a", "b"], SENT).await;
    service
        .sql(
            "UPDATE payments SET status = 'pending' WHERE key LIKE 'h1___';
             UPDATE requests SET state = 'running' WHERE key LIKE 'h_00_'",
        )
        .await;
    let full = whole_table_reader(&service).await.poll().await.unwrap();
    for change in ["SELECT 1", "DROP INDEX link"] {
        service.sql(change).await;
        let by_key = checked(&ServiceStore::new(service.store_options(str::to_owned))).await;
        assert_eq!(open_rows(&by_key), open_rows(&full), "{change}");
        assert_eq!(listed(&by_key), listed(&full), "{change}");
        for report in by_key.rules {
            assert!(
                !matches!(report.state, RuleState::NotKnown { .. }),
                "{report:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_scan_gives_way_to_a_migration_and_leaves_nothing_ok() {
    let service = service().await;
    service
        .sql(
            "CREATE TABLE brake (seconds int); GRANT SELECT ON brake TO PUBLIC;
             CREATE FUNCTION slowly(key text) RETURNS boolean STABLE COST 1 LANGUAGE plpgsql AS
               'BEGIN IF key = ''h9'' THEN PERFORM pg_sleep(seconds) FROM public.brake; END IF; RETURN true; END';
             ALTER TABLE payments ENABLE ROW LEVEL SECURITY; CREATE POLICY slow ON payments USING (slowly(key))",
        )
        .await;
    let console = Arc::new(ServiceStore::new(service.store_options(str::to_owned)));
    console.poll().await.unwrap();
    service.sql("INSERT INTO brake VALUES (600)").await;
    let background = Arc::clone(&console);
    let scanning = tokio::spawn(async move { background.run_next_background_task().await });
    let sleeping = "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()";
    while service.texts(sleeping).await.is_empty() {
        assert!(!scanning.is_finished());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    service
        .sql("ALTER TABLE payments ADD note text, DISABLE ROW LEVEL SECURITY")
        .await;
    scanning.await.unwrap().unwrap();

    let mut snapshot = console.poll().await.unwrap();
    let rules = RuleChecker::default();
    rules.run(&console, &snapshot, RunKind::Console).await;
    rules.add_to_snapshot(&console, &mut snapshot);
    let why = snapshot.signals.not_known_reason().unwrap();
    assert!(
        why.contains("another session waited to lock the table"),
        "{why}"
    );
    assert!(snapshot.checking.is_empty());
    assert!(
        !snapshot
            .rules
            .iter()
            .any(|report| matches!(report.state, RuleState::Holds { .. }))
    );
    assert!(scan(&console).await.signals.value().is_some());
}
