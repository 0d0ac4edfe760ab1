//! The signals and the cause in an outage, on a service's own tables and with a user who may only read them.

use serde_json::Value;
use sqlx::{AssertSqlSafe, Executor as _};

use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

/// Payment n is n minutes old, and all 100 are paid.
const TABLES: &str = "
    CREATE TABLE tokens (token text PRIMARY KEY, state text, step text, made timestamptz);
    CREATE TABLE pays (id int PRIMARY KEY, cart int, token text UNIQUE, cents int, state text, made timestamptz);
    CREATE TABLE hits (id serial PRIMARY KEY, at timestamptz, code int, client text, token text);
    INSERT INTO pays SELECT n, n, 't' || n, 500, 'paid', now() - interval '1 minute' * n FROM generate_series(1, 100) n;
    INSERT INTO tokens SELECT token, 'done', 'done', made FROM pays;
    GRANT SELECT ON tokens, pays, hits TO PUBLIC";

const CONFIGURATION: &str = "
    [environments.demo]
    kind = 'demo'
    [schemas.shop.tables.idempotency_keys]
    from = 'tokens'
    key = 'token'
    status = 'state'
    in_progress = ['busy']
    done = ['done']
    recovery_point = 'step'
    created_at = 'made'
    [schemas.shop.tables.payments]
    from = 'pays'
    id = 'id'
    order_id = 'cart'
    record = { key = 'token' }
    amount = 'cents'
    currency = { value = 'EUR' }
    status = 'state'
    open = ['open']
    succeeded = ['paid']
    failed = ['failed']
    created_at = 'made'
    [schemas.shop.tables.api_requests]
    from = 'hits'
    id = 'id'
    at = 'at'
    status = 'code'
    scope = 'client'
    key = 'token'
";

const THREE_STUCK: &str = "
    UPDATE pays SET state = 'open' WHERE id IN (30, 31, 32);
    UPDATE tokens SET state = 'busy', step = 'provider_called' WHERE token IN ('t30', 't31');
    UPDATE tokens SET state = 'busy', step = 'created' WHERE token = 't32'";

async fn service_after(change: &str) -> (Ground, Place) {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(TABLES).await;
    ground.run(change).await;
    let place = Place::new()
        .file("unstuck.toml", CONFIGURATION)
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    (ground, place)
}

#[track_caller]
fn assert_prints(place: &Place, command: &[&str], code: i32, words: &str) {
    let ran = place.run(command);
    assert!(
        ran.code == code && ran.output.contains(words),
        "{words}: {ran:?}"
    );
}

fn has_alarm(place: &Place, key: &str) -> bool {
    let checked: Value = serde_json::from_str(&place.run(&["check", "--json"]).output).unwrap();
    let alarms = checked["alarms"].as_array().unwrap();
    alarms
        .iter()
        .any(|alarm| alarm["key"] == format!("demo/{key}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cause_is_a_lock_while_it_is_held_and_else_the_errors_or_the_facts() {
    let (mut ground, place) = service_after(THREE_STUCK).await;
    let mut worker = ground.other().await;
    worker
        .execute("SET application_name = 'billing'")
        .await
        .unwrap();
    let pid: i32 = sqlx::query_scalar("SELECT pg_backend_pid()")
        .fetch_one(&mut worker)
        .await
        .unwrap();
    for (statement, cause) in [
        (
            "UPDATE tokens SET step = 'charged' WHERE token = 't31'",
            "row locked",
        ),
        ("SELECT 1 FROM pays WHERE id = 30 FOR UPDATE", "row locked"),
        ("CREATE INDEX ON pays (cart)", "table pays is locked"),
    ] {
        worker
            .execute(AssertSqlSafe(format!("BEGIN; {statement}")))
            .await
            .unwrap();
        let cause = format!("{cause} by process {pid} of ");
        assert_prints(&place, &["check"], 2, &cause);
        assert_prints(&place, &["report"], 1, &cause);
        worker.execute("ROLLBACK").await.unwrap();
    }

    worker
        .execute("BEGIN; UPDATE pays SET cents = 1 WHERE id = 5")
        .await
        .unwrap();
    let facts = "2 at provider_called and 1 at created";
    assert_prints(&place, &["check"], 2, facts);
    assert_prints(&place, &["report"], 1, facts);

    ground.run("INSERT INTO hits (at, code) SELECT now() - interval '10 s' * n, CASE WHEN n > 150 THEN 502 ELSE 201 END
                FROM generate_series(240, 4, -1) n").await;
    assert_prints(
        &place,
        &["check"],
        2,
        "3 of them: the service responded with 5xx at that time",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_keys_are_told_from_expired_ones_without_a_retention() {
    let (mut ground, place) = service_after(THREE_STUCK).await;
    ground.run("DELETE FROM tokens WHERE state = 'busy'").await;
    assert!(has_alarm(&place, "I5"));
    ground
        .run("DELETE FROM tokens USING pays WHERE pays.token = tokens.token AND pays.id > 30")
        .await;
    assert!(!has_alarm(&place, "I5"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failing_payments_are_told_without_changing_the_exit_code() {
    let (_ground, place) =
        service_after("UPDATE pays SET state = 'failed' WHERE id <= 20 OR id = 40").await;
    let failing = "The last 20 finished payments all failed";
    assert_prints(&place, &["check"], 0, failing);
    assert_prints(
        &place,
        &["check", "--format", "prometheus"],
        0,
        "unstuck_payments_failed_in_a_row 20\n",
    );
    let mut console = place.console().start();
    console.wait_for(failing);
    assert!(!String::from_utf8_lossy(&console.transcript()).contains("clear"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_of_responses_is_judged_when_it_is_quiet_and_when_it_has_many_keys() {
    let quiet = "INSERT INTO hits (at, code) SELECT now() - interval '3 minutes' * n, 409 FROM generate_series(40, 1, -1) n";
    let (mut ground, place) = service_after(quiet).await;
    assert_prints(&place, &["check"], 1, "(409, 100.0% of the last ");
    ground.run("INSERT INTO hits (at, code, client, token)
                SELECT now() - interval '40 s', 422, CASE WHEN n <= 300 THEN 'zeta' ELSE 'c' || n END, n FROM generate_series(1, 500) n").await;
    assert_prints(&place, &["check"], 1, "Client zeta got 300 of the last 500");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_violation_that_an_audit_found_is_known_to_check_and_to_a_console() {
    let (_ground, place) = service_after(
        "UPDATE pays SET cart = 777, made = made - interval '400 days' WHERE id > 98",
    )
    .await;
    let violation = "paid more than once";
    assert!(!has_alarm(&place, "I1"));
    assert_prints(&place, &["check", "--audit"], 2, violation);
    assert!(has_alarm(&place, "I1"));

    let mut next = place.console().start();
    next.wait_for(violation);
    assert!(!String::from_utf8_lossy(&next.transcript()).contains("clear"));
}
