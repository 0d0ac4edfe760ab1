//! Polls: what they show, and what is left when something is in the way.

use std::collections::BTreeSet;
use std::time::Duration;

use demo::sql::quote_identifier;
use engine::service_store::ServiceStore;
use monitor::snapshot::{OperatorAttentionLevel, Signal, Snapshot};
use monitor::store_error::StoreError;
use payments::time::Seconds;
use pgconnect::ConnectionPoolingMode;
use reconcile::rule::{RuleCheckCoverage, RuleState};
use sqlx::Executor;
use store::options::{QueryCheck, StoreOptions};
use store::watch::background::BackgroundWorkOutcome;

use crate::support::cluster;
use crate::support::store::{Ground, Tables, audited, checked, require_server_timeouts};

fn count(snapshot: &Snapshot, signal: Signal) -> Option<u64> {
    snapshot
        .signal_count(signal)
        .map(|pulse| pulse.count.lower_bound())
}

/// Does everything that is due beside the polls.
async fn run_background_work(store: &ServiceStore) {
    while store.run_next_background_task().await.unwrap() != BackgroundWorkOutcome::Idle {}
}

fn state<'s>(snapshot: &'s Snapshot, id: &str) -> &'s RuleState {
    &snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == id)
        .unwrap()
        .state
}

const OURS: &str = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";
const CUT: &str = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";

#[tokio::test]
async fn a_poll_shows_the_clean_payment_rows_and_everything_is_known() {
    let ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    let snapshot = store.poll().await.unwrap();
    assert_eq!(
        count(&snapshot, Signal::Stuck),
        Some(2),
        "{:?}",
        snapshot.signals
    );
    assert_eq!(count(&snapshot, Signal::Unknown), Some(1));
    let keys: Vec<&str> = snapshot
        .stuck
        .value()
        .unwrap()
        .iter()
        .map(|record| record.id.key.as_str())
        .collect();
    assert_eq!(keys, ["k-102", "k-106"]);
    assert_eq!(snapshot.rates.missing_value_reason(), None);
    assert_eq!(snapshot.providers.missing_value_reason(), None);
    assert_eq!(snapshot.recoverer.missing_value_reason(), None);
    assert_eq!(snapshot.offenders.missing_value_reason(), None);
    assert_eq!(snapshot.changes.missing_value_reason(), None);
    assert_eq!(snapshot.log.missing_value_reason(), None);
    assert_eq!(snapshot.escalated.missing_value_reason(), None);
    assert_eq!(snapshot.rules.len(), 17);
    for report in &audited(&store).await.rules {
        let has_read_all = matches!(
            report.state,
            RuleState::Holds {
                reach: RuleCheckCoverage::All(_) | RuleCheckCoverage::Index(_),
                ..
            }
        );
        assert!(has_read_all, "{}: {:?}", report.rule.id, report.state);
    }
    assert!(snapshot.cost.queries > 3);
}

fn violated(snapshot: &Snapshot) -> Vec<&str> {
    let reports = snapshot.rules.iter();
    reports
        .filter(|report| !report.violations().is_empty())
        .map(|report| report.rule.id.as_str())
        .collect()
}

#[tokio::test]
async fn the_rules_begin_at_compare_back_and_only_an_audit_reads_older_finished_rows() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(include_str!("../../fixtures/violations/i01.sql"))
        .await;
    ground
        .run("UPDATE payments SET updated_at = now() - interval '50 minutes' WHERE id = 'P-900'")
        .await;
    assert_eq!(violated(&checked(&ground.store()).await), ["I1"]);

    let mut options = ground.options();
    options.policy.compare_back = Seconds(1);
    let short_window = ServiceStore::new(options);
    let before = checked(&short_window).await;
    assert!(
        matches!(
            state(&before, "I1"),
            RuleState::Holds {
                reach: RuleCheckCoverage::Since(_),
                ..
            }
        ),
        "{:?}",
        state(&before, "I1")
    );
    assert_eq!(violated(&audited(&short_window).await), ["I1"]);
}

#[tokio::test]
async fn a_login_without_access_to_the_schema_does_not_try_each_guarded_function() {
    let mut ground = Ground::new(Tables::Installed).await;
    let login = ground.database.create_login("reader", &[]).await.unwrap();
    let options = StoreOptions::new(ground.database.login_options(&login));
    let server = ServiceStore::new(options).connect().await.unwrap();
    assert!(server.read_only.is_some());
    if let Ok(log) = cluster::shared().await.statement_log_path() {
        let log = std::fs::read_to_string(log).unwrap();
        let database = format!("db={} ", ground.database.name());
        let lines = log.lines().filter(|line| line.contains(&database));
        let refusals = lines.filter(|line| line.contains("permission denied for schema unstuck"));
        assert!((1..8).contains(&refusals.count()));
    }
}

#[tokio::test]
async fn a_pooler_that_changes_servers_between_transactions_is_served_too() {
    let ground = Ground::new(Tables::Installed).await;
    let mut options = ground.options();
    options.pooling = ConnectionPoolingMode::Transaction;
    let store = ServiceStore::new(options);
    for _ in 0..3 {
        let snapshot = store.poll().await.unwrap();
        assert_eq!(count(&snapshot, Signal::Stuck), Some(2));
    }
    assert_eq!(store.connect().await.unwrap().off, Vec::new());
    if let Ok(log) = cluster::shared().await.statement_log_path() {
        let log = std::fs::read_to_string(log).unwrap();
        let database = format!("db={} app=unstuck", ground.database.name());
        let ours: Vec<&str> = log
            .lines()
            .filter(|line| line.contains(&database) && line.contains("console_"))
            .collect();
        let pid = |line: &str| {
            line.split("pid=")
                .nth(1)?
                .split(' ')
                .next()
                .map(str::to_owned)
        };
        let named: BTreeSet<String> = ours
            .iter()
            .filter(|line| line.contains("execute sqlx_s_"))
            .filter_map(|line| pid(line))
            .collect();
        assert!(
            !ours.is_empty() && named.is_empty(),
            "a statement with a name was run: {named:?}"
        );
    }
}

#[tokio::test]
async fn the_hour_of_requests_is_counted_once() {
    let mut ground = Ground::new(Tables::Plain).await;
    // A row of the fixture is nearly an hour old: a slow machine would count it or not.
    ground.run("DELETE FROM api_requests").await;
    ground
        .run(
            "INSERT INTO api_requests (at, scope, method, route, status)
             SELECT now() - interval '56 minutes' + interval '1 second' * n, 'acme', 'POST', '/payments', 201
             FROM generate_series(1, 3330) AS n ORDER BY n",
        )
        .await;
    let store = ground.store();
    for _ in 0..3 {
        store.poll().await.unwrap();
        run_background_work(&store).await;
    }
    let rates = store.poll().await.unwrap().rates;
    let rates = rates.value().unwrap();
    let since = rates.known_since.unwrap();
    let shown: u64 = rates
        .iter()
        .filter(|(minute, _)| *minute >= since)
        .map(|(_, counts)| counts.requests)
        .sum();
    let query = "SELECT count(*) FROM api_requests WHERE date_trunc('minute', at) >= $1 AND at < now() - interval '10 seconds'";
    let settled: i64 = sqlx::query_scalar(query)
        .bind(since)
        .fetch_one(&mut ground.admin)
        .await
        .unwrap();
    let all: i64 = sqlx::query_scalar(
        "SELECT count(*) FROM api_requests WHERE date_trunc('minute', at) >= $1",
    )
    .bind(since)
    .fetch_one(&mut ground.admin)
    .await
    .unwrap();
    let shown = i64::try_from(shown).unwrap();
    assert!(
        settled > 3000 && (settled..=all).contains(&shown),
        "{settled} <= {shown} <= {all}"
    );
}

#[tokio::test]
#[ignore = "needs an installed PostgreSQL"]
async fn a_locked_table_makes_its_panels_not_known_and_leaves_the_others() {
    require_server_timeouts().await;
    let ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    store.poll().await.unwrap();
    let mut locker = ground.other().await;
    locker
        .execute("BEGIN; LOCK TABLE payments IN ACCESS EXCLUSIVE MODE")
        .await
        .unwrap();
    let snapshot = store.poll().await.unwrap();
    let why = snapshot.stuck.missing_value_reason().unwrap();
    assert!(why.contains("holds a lock on the table"), "{why}");
    assert!(
        snapshot.signals.missing_value_reason().is_some()
            && snapshot.unknown.missing_value_reason().is_some()
    );
    assert_eq!(
        snapshot.rates.missing_value_reason(),
        None,
        "api_requests is not locked"
    );
    locker.execute("ROLLBACK").await.unwrap();
    let snapshot = store.poll().await.unwrap();
    assert_eq!(count(&snapshot, Signal::Stuck), Some(2));
}

#[tokio::test]
#[ignore = "needs an installed PostgreSQL"]
async fn a_store_that_connects_while_a_table_is_locked_looks_again() {
    require_server_timeouts().await;
    let ground = Ground::new(Tables::Installed).await;
    let mut locker = ground.other().await;
    locker
        .execute("BEGIN; LOCK TABLE outbox IN ACCESS EXCLUSIVE MODE")
        .await
        .unwrap();
    let store = ground.store();
    let off = store.connect().await.unwrap().off;
    assert!(
        off.iter().any(|panel| panel.query == "get_pulse"),
        "{off:?}"
    );
    assert!(
        off.iter().all(|panel| panel.why.contains("lock")),
        "{off:?}"
    );
    locker.execute("ROLLBACK").await.unwrap();
    assert_eq!(store.connect().await.unwrap().off, Vec::new());
}

#[tokio::test]
#[ignore = "needs an installed PostgreSQL"]
async fn an_audit_that_does_not_finish_is_not_known() {
    require_server_timeouts().await;
    let ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    store.connect().await.unwrap();
    store.poll().await.unwrap();
    let mut locker = ground.other().await;
    locker
        .execute("BEGIN; LOCK TABLE saga_steps IN ACCESS EXCLUSIVE MODE")
        .await
        .unwrap();
    let snapshot = audited(&store).await;
    let RuleState::NotKnown { why } = state(&snapshot, "I13") else {
        panic!("{:?}", state(&snapshot, "I13"))
    };
    assert!(why.contains("holds a lock on the table"), "{why}");
    std::assert_matches!(state(&snapshot, "I1"), RuleState::Holds { .. });
}

#[tokio::test]
async fn cut_connections_come_back_by_themselves() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    store.poll().await.unwrap();
    assert!(ground.number(OURS).await > 0);
    assert!(ground.number(CUT).await > 0);
    let lost = store.poll().await;
    std::assert_matches!(lost, Err(StoreError::Unreachable { .. }));
    let back = store.poll().await.unwrap();
    assert_eq!(count(&back, Signal::Stuck), Some(2));
}

#[tokio::test]
async fn absurd_values_hide_nothing_else_and_never_panic() {
    let mut ground = Ground::new(Tables::Plain).await;
    let store = ground.store();
    ground
        .run("UPDATE idempotency_keys SET created_at = 'infinity' WHERE key = 'k-102'")
        .await;
    for odd in ["infinity", "290000-01-01", "4713-01-01 BC", "-infinity"] {
        ground
            .run(&format!(
                "UPDATE idempotency_keys SET created_at = '{odd}', locked_until = '-infinity' WHERE key = 'k-102'"
            ))
            .await;
        let snapshot = store.poll().await.unwrap();
        assert_eq!(snapshot.stuck.missing_value_reason(), None, "{odd}");
        assert_eq!(count(&snapshot, Signal::Stuck), Some(2), "{odd}");
    }
    ground
        .run(
            "ALTER TABLE payments DROP CONSTRAINT payments_status_check;
             ALTER TABLE idempotency_keys DROP CONSTRAINT idempotency_keys_recovery_point_check;
             UPDATE payments SET status = 'settling', currency = E'\\u202eRUE', amount = 9223372036854775807 WHERE key = 'k-102';
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency)
               SELECT 'p-huge-' || n, 'o-huge', 's', 'k-huge', 'lab', 'unknown', 9223372036854775807, 'EUR' FROM generate_series(1, 2) n;
             UPDATE idempotency_keys SET recovery_point = 'half way', locked_by = E'pod\\n\\u001b[2J' WHERE key = 'k-102'",
        )
        .await;
    let snapshot = store.poll().await.unwrap();
    assert!(
        count(&snapshot, Signal::Unknown).is_some_and(|n| n >= 2),
        "a sum beyond any money hides no count"
    );
    let stuck = snapshot.stuck;
    let record = stuck
        .value()
        .unwrap()
        .iter()
        .find(|record| record.id.key.as_str() == "k-102")
        .unwrap();
    assert_eq!(
        record.recovery_point.as_ref().unwrap().to_string(),
        "half way"
    );
    assert_eq!(
        record.payment_status.as_ref().unwrap().to_string(),
        "settling"
    );
}

#[tokio::test]
async fn a_right_that_was_taken_away_is_named_and_only_its_panels_are_off() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("REVOKE SELECT ON outbox FROM unstuck_reader")
        .await;
    let store = ground.store();
    let facts = store.connect().await.unwrap();
    let pulse = facts
        .off
        .iter()
        .find(|panel| panel.query == "get_pulse")
        .unwrap();
    assert!(
        pulse.why.contains("permission denied for table outbox"),
        "{pulse:?}"
    );
    assert!(
        pulse
            .why
            .contains(&format!("GRANT SELECT ON outbox TO {}", ground.login.name)),
        "{pulse:?}"
    );
    let snapshot = store.poll().await.unwrap();
    assert!(snapshot.signals.missing_value_reason().is_some());
    assert!(snapshot.stuck.value().is_some());
}

#[tokio::test]
async fn a_query_that_is_checked_on_use_fails_with_the_same_reason() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("REVOKE SELECT ON outbox FROM unstuck_reader")
        .await;
    let mut reasons = Vec::new();
    for query_check in [
        QueryCheck::OnConnecting,
        QueryCheck::RulesOnConnecting,
        QueryCheck::OnUse,
    ] {
        let mut options = ground.options();
        options.query_check = query_check;
        let store = ServiceStore::new(options);
        let off = store.connect().await.unwrap().off;
        let is_listed = off.iter().any(|panel| panel.query == "get_pulse");
        assert_eq!(is_listed, query_check == QueryCheck::OnConnecting);
        let snapshot = store.poll().await.unwrap();
        assert!(snapshot.stuck.value().is_some());
        reasons.push(snapshot.signals.missing_value_reason().unwrap().to_owned());
    }
    assert_eq!(reasons[0], reasons[1]);
    assert_eq!(reasons[0], reasons[2]);
}

#[tokio::test]
async fn a_column_that_goes_while_the_console_runs_is_named_and_its_return_is_seen() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut options = ground.options();
    options.look_again = Duration::ZERO;
    let store = ServiceStore::new(options);
    assert!(store.poll().await.unwrap().changes.value().is_some());
    ground
        .run("ALTER TABLE webhook_events RENAME COLUMN received_at TO came_at")
        .await;
    store.poll().await.unwrap();
    let snapshot = store.poll().await.unwrap();
    let why = snapshot.signals.missing_value_reason().unwrap_or_default();
    assert!(why.contains("get_pulse"), "{why}");
    assert!(
        snapshot.stuck.value().is_some(),
        "only its own panel is off"
    );
    ground
        .run("ALTER TABLE webhook_events RENAME COLUMN came_at TO received_at")
        .await;
    run_background_work(&store).await;
    assert!(store.poll().await.unwrap().signals.value().is_some());
}

#[tokio::test]
async fn a_right_that_is_granted_while_the_console_runs_shows_by_itself() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("REVOKE SELECT ON outbox FROM unstuck_reader")
        .await;
    let mut options = ground.options();
    options.look_again = Duration::ZERO;
    let store = ServiceStore::new(options);
    store.connect().await.unwrap();
    assert_eq!(count(&store.poll().await.unwrap(), Signal::Stuck), None);
    ground.run("GRANT SELECT ON outbox TO unstuck_reader").await;
    run_background_work(&store).await;
    assert_eq!(count(&store.poll().await.unwrap(), Signal::Stuck), Some(2));
}

#[tokio::test]
async fn more_stuck_records_than_are_counted_never_look_like_fewer() {
    let mut ground = Ground::new(Tables::Plain).await;
    let many = "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, created_at) \
        SELECT 's', n, 'f', 'processing', now() - interval '1 hour', now() - interval '1 hour' FROM generate_series(1, 21000) n";
    ground.run(many).await;
    // The server would otherwise learn the table's size at some moment of its own, and with it how the rows are found.
    ground.run("ANALYZE").await;
    let mut options = ground.options();
    options.poll_within = Duration::from_mins(1);
    let stuck = async |store: &ServiceStore| {
        let snapshot = store.poll().await.unwrap();
        let pulse = snapshot.signal_count(Signal::Stuck);
        pulse.map(|pulse| pulse.count.to_string())
    };

    let unindexed = ServiceStore::new(options.clone());
    assert_eq!(stuck(&unindexed).await, None, "the scan is still to come");
    unindexed.run_next_background_task().await.unwrap();
    assert_eq!(stuck(&unindexed).await.unwrap(), "more than 20,000");

    let indexes = include_str!("../../../queries/reference/indexes.sql");
    ground.run(&indexes.replace("CONCURRENTLY", "")).await;
    // Nearly all rows are open, so the planner would not use an index of its own accord.
    let login = quote_identifier(&ground.login.name);
    ground
        .run(&format!("ALTER ROLE {login} SET enable_seqscan = off"))
        .await;
    let indexed = ServiceStore::new(options);
    assert_eq!(stuck(&indexed).await.unwrap(), "more than 20,000");
}

#[tokio::test]
async fn a_distant_database_reads_its_past_on_the_connection_of_its_polls() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run(include_str!("../../fixtures/violations/i01.sql"))
        .await;
    let store = ground.store();
    store.poll().await.unwrap();
    // It was open on the screen for the look around and a first piece, which took a second connection.
    store
        .run_next_background_task()
        .await
        .and(store.run_next_background_task().await)
        .unwrap();
    store.set_user_attention_level(OperatorAttentionLevel::Distant);
    assert_eq!(checked(&store).await.rules[0].violations().len(), 1);
    let open = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";
    // The server lists a closed connection for a moment.
    let one = async { while ground.number(open).await != 1 {} };
    tokio::time::timeout(Duration::from_mins(1), one)
        .await
        .expect("one connection");
}

#[tokio::test]
async fn an_idle_console_sees_each_change_of_the_counts_in_its_next_poll() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut options = ground.options();
    options.poll_within = Duration::from_mins(1);
    let idle = ServiceStore::new(options.clone());
    idle.set_user_attention_level(OperatorAttentionLevel::Unattended);
    let watched = ServiceStore::new(options);
    let counts = async |store: &ServiceStore| {
        let snapshot = store.poll().await.unwrap();
        let mut signals = snapshot.signals.value().unwrap().clone();
        signals.retain(|one| one.signal != Signal::Xmin);
        (signals, snapshot.stuck.value().unwrap().len())
    };
    counts(&idle).await;
    for change in [
        "UPDATE payments SET amount = 4300 WHERE id = 'P-102'",
        "UPDATE payments SET status = 'unknown' WHERE id = 'P-106'",
        "UPDATE idempotency_keys SET locked_until = now() + interval '1 h' WHERE key = 'k-106'",
        "UPDATE payments SET status = 'failed' WHERE id = 'P-102'",
        "UPDATE outbox SET published_at = NULL, created_at = now() - interval '1 h'",
        "UPDATE webhook_events SET applied_at = NULL, received_at = now() - interval '1 h'",
    ] {
        let before = counts(&idle).await;
        ground.run(change).await;
        let after = counts(&idle).await;
        assert_ne!(after, before, "{change}");
        assert_eq!(after, counts(&watched).await, "{change}");
    }
}
