//! Tables whose partitions stand on two other servers, behind `postgres_fdw`.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use demo::cluster::Cluster;
use demo::sql;
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan_line::PlanLine;
use guard::server::QueryDisabledReason;
use mapping::named_query::NamedQuery;
use mapping::profile::{QueryProfile, SchemaInstallLevel};
use mapping::statement::Checked;
use monitor::snapshot::Signal;
use payments::ids::RecordId;
use payments::terms::ServiceRowWriteSupport;
use reconcile::rule::RuleState;
use serde_json::json;
use sqlx::{
    AssertSqlSafe, ConnectOptions as _, Executor as _, SqlSafeStr as _, Statement as _,
    TypeInfo as _,
};
use store::options::StoreOptions;
use store::schema::install;
use triage::search_term::SearchTerm;

use crate::support::acting::{act, arm, described, found_paid};
use crate::support::cluster::own;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables, demo, policy};

/// What `doctor` says when schema `unstuck` has not been changed.
const SCHEMA_IS_CURRENT: &str = "match what this version installs";

/// The line of `doctor` that appears when a query failed, or when no query is turned off.
const QUERIES_LINE: &str = "queries:";

/// Spreads every table over two new servers. The tables as they were stay in schema `whole`.
async fn spread(ground: &mut Ground) -> [Cluster; 2] {
    let shards = [own().await, own().await];
    let tables = "SELECT table_name::text, string_agg(column_name || ' ' || data_type, ', ' ORDER BY ordinal_position), \
        min(column_name::text) FILTER (WHERE column_name IN ('id', 'key', 'saga_id')) \
        FROM information_schema.columns WHERE table_schema = 'public' GROUP BY 1 HAVING bool_or(column_name IN ('id', 'key', 'saga_id'))";
    let tables: Vec<(String, String, String)> = sqlx::query_as(tables)
        .fetch_all(&mut ground.admin)
        .await
        .unwrap();
    ground
        .run("CREATE EXTENSION postgres_fdw; CREATE SCHEMA whole")
        .await;
    for (name, columns, by) in &tables {
        ground
            .run(&format!(
                "ALTER TABLE {name} SET SCHEMA whole; CREATE TABLE {name} ({columns}) PARTITION BY HASH ({by})"
            ))
            .await;
    }
    for (nth, shard) in shards.iter().enumerate() {
        let (host, port) = (
            shard.directory().unwrap().join("s").display().to_string(),
            shard.tcp_port_and_password().unwrap().0,
        );
        let server = format!(
            "CREATE SERVER shard{nth} FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '{host}', port '{port}', dbname 'postgres', use_remote_estimate 'true');
             CREATE USER MAPPING FOR PUBLIC SERVER shard{nth} OPTIONS (user 'postgres', password_required 'false')"
        );
        ground.run(&server).await;
        let mut there = shard.admin_options().connect().await.unwrap();
        for (name, columns, _) in &tables {
            sql::execute_script(
                &mut there,
                &format!("CREATE TABLE {name}_{nth} ({columns})"),
            )
            .await
            .unwrap();
            let part = format!(
                "PARTITION OF {name} FOR VALUES WITH (MODULUS 2, REMAINDER {nth}) SERVER shard{nth}"
            );
            ground
                .run(&format!("CREATE FOREIGN TABLE {name}_{nth} {part}"))
                .await;
        }
    }
    for (name, _, _) in &tables {
        ground
            .run(&format!("INSERT INTO {name} SELECT * FROM whole.{name}"))
            .await;
    }
    assert_eq!(
        ground
            .number("SELECT count(DISTINCT tableoid) FROM payments")
            .await,
        2
    );
    shards
}

/// The rows of a question over the tables of one schema, with parameters that find something.
async fn rows(ground: &mut Ground, schema: &str, checked: &Checked) -> Vec<String> {
    let now: DateTime<Utc> = sqlx::query_scalar("SELECT now()")
        .fetch_one(&mut ground.admin)
        .await
        .unwrap();
    let text = format!(
        "SELECT q::text AS {schema} FROM ({}) q WHERE q::text NOT LIKE '(xmin,%' ORDER BY 1",
        checked
            .sql()
            .replace("\"public\".", &format!("{schema}."))
            .replace("t.xmin::text", "'0'")
    );
    let statement = ground
        .admin
        .prepare(AssertSqlSafe(text).into_sql_str())
        .await
        .unwrap();
    let is = |part: &str| checked.source_file_name().contains(part);
    let mut times = [-30, 1].map(|days| now + TimeDelta::days(days)).into_iter();
    let mut query = statement.query_scalar();
    for (nth, kind) in statement
        .parameters()
        .unwrap()
        .unwrap_left()
        .iter()
        .enumerate()
    {
        query = match kind.name() {
            // This is the JSON of a charge without a row.
            "TEXT" if is("get_record.sql") && nth == 4 => query.bind(None::<&str>),
            "TEXT" if is("get_sampled_rows") => query.bind(None::<&str>),
            "TEXT" if is("get_paid") => query.bind("lab"),
            "TEXT" => query.bind(if nth == 0 && !is("get_find") {
                "acme"
            } else {
                "k-102"
            }),
            "TEXT[]" if is("get_plan_facts") || is("get_other_purchases") => {
                query.bind(vec![if nth == 0 { "acme" } else { "k-102" }])
            }
            "TEXT[]" if is("get_paid_checksums") => query.bind(vec!["2000-01-01T00:00:00Z"]),
            "TEXT[]" if is("get_payment_operations") => query.bind(vec!["P-102"]),
            "TEXT[]" => query.bind(vec!["pay:acme:k-102"]),
            "TIMESTAMPTZ" if is("get_key_owners") => query.bind(now),
            "TIMESTAMPTZ" => query.bind(times.next()),
            "JSONB" if is("rules") => query.bind(json!(policy().rules)),
            "JSONB" if is("get_sampled_rows") => {
                query.bind(json!([{"from": "2000-01-01T00:00:00Z", "to": now}]))
            }
            "JSONB" => query.bind(
                json!([{"n": 0, "refs": [], "payment": "P-102", "minor": 4200, "exponent": 2}]),
            ),
            // A small limit would choose among rows of the same time.
            _ if is("get_chargeless_rows") => query.bind(500_i64),
            _ => query.bind(if nth == 0 { 5_i64 } else { 500 }),
        };
    }
    query
        .fetch_all(&mut ground.admin)
        .await
        .unwrap_or_else(|why| panic!("{}: {why}", checked.source_file_name()))
}

#[tokio::test]
async fn every_query_and_rule_gives_the_rows_that_it_gives_on_one_server() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground.run(include_str!("../fixtures/others.sql")).await;
    for number in 1..=16 {
        let file = format!(
            "{}/tests/fixtures/violations/i{number:02}.sql",
            env!("CARGO_MANIFEST_DIR")
        );
        ground.run(&std::fs::read_to_string(file).unwrap()).await;
    }
    // Live reconciliation reads the open payments that store an id.
    ground
        .run("UPDATE payments SET provider_ref = 'ch_103' WHERE id = 'P-103'")
        .await;
    let _shards = spread(&mut ground).await;
    // A foreign table has no xmin, so the statements are compared without it.
    let profile = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::Current,
    );
    // These tables have neither orders nor refunds, so those queries read none of them.
    let unused = [
        NamedQuery::LaterStatuses,
        NamedQuery::BookedRefunds,
        NamedQuery::FindOrder,
    ];
    let queries = NamedQuery::all()
        .filter(|query| !unused.contains(query))
        // The holder of a row on another server cannot be seen.
        .filter(|query| *query != NamedQuery::RowLocks)
        .map(|query| profile.query_statement(query).unwrap());
    // One transaction has one now().
    ground.run("BEGIN; SET LOCAL jit = off").await;
    let mut empty = Vec::new();
    for checked in queries.chain(profile.rules.iter().map(|rule| &rule.checked)) {
        let whole = rows(&mut ground, "whole", checked).await;
        assert_eq!(
            rows(&mut ground, "public", checked).await,
            whole,
            "{}",
            checked.source_file_name()
        );
        if whole.is_empty() && !checked.sql().contains("unstuck.") {
            empty.push(checked.source_file_name());
        }
    }
    ground.run("COMMIT").await;
    assert!(empty.is_empty(), "nothing was compared: {empty:?}");
}

/// First screen, lists, rules, search, record, lookup, note and escalation. Returns the record of P-102.
async fn work_on(options: &StoreOptions) -> RecordId {
    let mut options = options.clone();
    // The unpublished event must not become overdue just because the machine is slow.
    options.policy.rules.outbox_limit_s = Some(3_600);
    let store = ServiceStore::new(options.clone());
    let snapshot = crate::support::store::audited(&store).await;
    assert_eq!(snapshot.failed_queries(), []);
    assert_eq!(
        snapshot
            .signal_count(Signal::Unknown)
            .unwrap()
            .money
            .to_string(),
        "EUR 42.00"
    );
    let asked = snapshot
        .rules
        .iter()
        .filter(|report| !matches!(report.state, RuleState::Off { .. }));
    assert_eq!(
        asked.clone().count(),
        if options.mapping.is_some() { 3 } else { 17 }
    );
    let broken = asked.filter(|report| !matches!(report.state, RuleState::Holds { .. }));
    let broken: Vec<_> = broken
        .map(|report| (report.rule.id.as_str(), report.violations().len()))
        .collect();
    assert_eq!(broken, [("I1", 1)]);
    let id = store
        .search_payments(&SearchTerm::Id("P-102".to_owned()))
        .await
        .unwrap()
        .remove(0)
        .id;
    assert!(
        snapshot
            .unknown
            .value()
            .unwrap()
            .iter()
            .any(|record| record.id == id)
    );
    assert_eq!(
        store
            .load_support_case(&id)
            .await
            .unwrap()
            .unwrap()
            .payments
            .unwrap()
            .len(),
        1
    );
    let facts = found_paid(&store, &id).await;
    assert!(
        facts.evidence.len() == 1 && !facts.timeline.value().unwrap().is_empty(),
        "{facts:?}"
    );
    for request in [RequestedAction::Note, RequestedAction::Escalate] {
        let outcome = act(&store, &id, request).await;
        std::assert_matches!(outcome, Outcome::Done { .. });
    }
    let later = ServiceStore::new(options.clone()).poll().await.unwrap();
    assert_eq!(
        later
            .signal_count(Signal::Escalated)
            .unwrap()
            .count
            .lower_bound(),
        1
    );
    id
}

fn doctor(ground: &Ground, configuration: &str) -> String {
    Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .file("unstuck.toml", configuration)
        .run(&["doctor", "--verbose"])
        .output
}

#[tokio::test]
async fn the_reference_tables_are_read_and_noted_and_no_payment_is_changed() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(include_str!("../fixtures/violations/i01.sql"))
        .await;
    let shards = spread(&mut ground).await;
    let owner = StoreOptions::new(ground.database.admin_options());
    let script = install::generate_install_script(None, &owner)
        .await
        .unwrap();
    install::execute_install_script(&owner, &script, &demo())
        .await
        .unwrap();
    ground
        .run(&format!("GRANT unstuck_operator TO {}", ground.login.name))
        .await;
    let options = ground.options();
    Box::pin(a_decision_is_stored(&mut ground, options)).await;
    let store = ground.store();
    let output = doctor(&ground, "");
    assert!(
        output.contains("--  off: finish.adopt, ") && output.contains("would not commit together"),
        "{output}"
    );
    assert!(
        output.contains("unstuck doctor on each") && !output.contains("CREATE INDEX"),
        "{output}"
    );

    // Half of the payments are no count, and our own server is not lost.
    store.poll().await.unwrap();
    shards[1].kill_with_sigkill().unwrap();
    let half = store.poll().await.unwrap();
    let why = half.signals.not_known_reason().unwrap();
    assert!(
        why.contains("part of the tables is unreachable") && why.contains("shard1"),
        "{why}"
    );
    shards[1].restart().await.unwrap();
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
}

const DESCRIBED: &str = r#"
    [schemas.shop.tables.payments]
    from = "public.payments"
    id = "id"
    order_id = "order_id"
    amount = "amount"
    currency = "currency"
    status = "status"
    unknown = ["unknown"]
    succeeded = ["succeeded"]
    failed = ["failed"]
    provider = "provider"
    provider_ref = "provider_ref"
    created_at = "created_at"
    updated_at = "updated_at"
"#;

const FINISH: &str = r#"
    [schemas.shop.finish]
    late_worker = "guarded"
    [schemas.shop.finish.adopt]
    payments = { status = "succeeded", provider_ref = "{ref}", updated_at = "{now}" }
"#;

#[tokio::test]
async fn over_a_mapping_people_decide_as_on_one_server() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(include_str!("../fixtures/violations/i01.sql"))
        .await;
    ground
        .run("UPDATE payments SET status = 'failed' WHERE status IN ('created', 'pending')")
        .await;
    let _shards = spread(&mut ground).await;
    let (mapping, owner) = (
        described(DESCRIBED),
        StoreOptions::new(ground.database.admin_options()),
    );
    install::execute_install_script(
        &owner,
        &install::generate_install_script(Some(&mapping), &owner)
            .await
            .unwrap(),
        &demo(),
    )
    .await
    .unwrap();
    ground
        .run(&format!("GRANT unstuck_operator TO {}", ground.login.name))
        .await;
    let mut options = ground.options();
    options.mapping = Some(Arc::new(mapping));
    let id = Box::pin(work_on(&options)).await;
    let outcome = act(&ServiceStore::new(options), &id, RequestedAction::Resume).await;
    std::assert_matches!(outcome, Outcome::Done { .. });
    assert_eq!(
        ground
            .text("SELECT payment_id FROM unstuck.recoverer_decisions()")
            .await,
        "P-102"
    );
    let output = doctor(&ground, DESCRIBED);
    assert!(
        output.contains("rows of public.payments are stored on other servers")
            && output.contains("finish.hold"),
        "{output}"
    );
    assert!(
        output.contains(SCHEMA_IS_CURRENT) && !output.contains(QUERIES_LINE),
        "{output}"
    );
}

/// Runs `unstuck install --apply`, and returns what it printed.
fn install_as_owner(ground: &Ground, configuration: &str) -> String {
    let owner = ground.database.admin_options().to_url_lossy().to_string();
    let place = Place::new()
        .with("UNSTUCK_INSTALL_DATABASE_URL", &owner)
        .file("unstuck.toml", configuration);
    let ran = place.run(&[
        "install",
        "--apply",
        "--environment",
        "demo",
        "--kind",
        "demo",
    ]);
    assert_eq!(ran.code, 0, "{ran:?}");
    ran.output
}

/// Installs on a PostgreSQL that poses as Citus. It is a server of its own, because the script changes a role. `citus.rs` has the
/// tests on a real one.
async fn as_on_citus(server: &Cluster, configuration: &str) -> Ground {
    let mut ground = Ground::on_cluster(server, Tables::Plain).await;
    ground
        .run(include_str!("../fixtures/violations/i01.sql"))
        .await;
    ground
        .run(&format!(
            "REVOKE SELECT ON ALL TABLES IN SCHEMA public FROM {}",
            ground.login.name
        ))
        .await;
    ground.pose_as_citus().await;
    let output = install_as_owner(&ground, configuration);
    let role = output
        .split_whitespace()
        .find(|word| word.starts_with("unstuck_operator"))
        .unwrap();
    ground
        .run(&format!("GRANT {role} TO {}", ground.login.name))
        .await;
    let may_write = "SELECT count(*) FROM pg_proc f, pg_class c WHERE f.pronamespace = 'unstuck'::regnamespace \
        AND c.relnamespace = 'public'::regnamespace AND c.relkind = 'r' AND has_any_column_privilege(f.proowner, c.oid, 'INSERT, UPDATE')";
    assert_eq!(ground.number(may_write).await, 0);
    ground
}

/// Resuming P-102 stores a decision and leaves its row alone, and nobody is advised to add `[finish]`.
async fn a_decision_is_stored(ground: &mut Ground, options: StoreOptions) {
    let id = Box::pin(work_on(&options)).await;
    let store = ServiceStore::new(options);
    let facts = store.load_record_with_history(&id).await.unwrap().unwrap();
    let (armed, lines) = arm(RequestedAction::Resume, &facts);
    let is_decision = |line: &PlanLine| matches!(line, PlanLine::Decided { .. });
    assert!(lines.iter().any(is_decision), "{lines:?}");
    assert_eq!(
        facts.detail.mapping.direct_writes,
        ServiceRowWriteSupport::Impossible
    );
    let outcome = store.execute_guarded_change(armed).await;
    std::assert_matches!(outcome, Outcome::Done { .. });
    let waiting = "SELECT payment_id FROM unstuck.recoverer_decisions()";
    assert_eq!(ground.text(waiting).await, "P-102");
    let status = "SELECT status FROM payments WHERE id = 'P-102'";
    assert_eq!(ground.text(status).await, "unknown");
}

fn doctor_says_that_writes_are_off(ground: &Ground, configuration: &str) {
    let output = doctor(ground, configuration);
    assert!(
        output.contains("Direct writes are off, because on Citus table ")
            && output.contains(" is not distributed"),
        "{output}"
    );
    assert!(
        output.contains(SCHEMA_IS_CURRENT) && !output.contains(QUERIES_LINE),
        "{output}"
    );
}

#[tokio::test]
async fn as_on_citus_a_decision_over_a_mapping_is_stored() {
    let server = own().await;
    let configuration = format!("{DESCRIBED}{FINISH}");
    let mut ground = as_on_citus(&server, &configuration).await;
    ground
        .run("UPDATE payments SET status = 'failed' WHERE status IN ('created', 'pending')")
        .await;
    let mut options = ground.options();
    options.mapping = Some(Arc::new(described(&configuration)));
    Box::pin(a_decision_is_stored(&mut ground, options)).await;
    doctor_says_that_writes_are_off(&ground, &configuration);
}

/// Lets every reading of a table fail with one of the errors of Citus. What is IMMUTABLE fails when it is planned.
async fn failing(ground: &mut Ground, table: &str, when: &str, raise: &str) {
    ground
        .run(&format!(
            "CREATE FUNCTION {table}_fails() RETURNS boolean {when} LANGUAGE plpgsql AS $$ BEGIN {raise}; RETURN true; END $$;
             ALTER TABLE {table} RENAME TO {table}_rows;
             CREATE VIEW {table} AS SELECT * FROM {table}_rows WHERE {table}_fails(); GRANT SELECT ON {table} TO PUBLIC"
        ))
        .await;
}

#[tokio::test]
async fn as_on_citus_the_reference_tables_are_read_and_what_it_refuses_is_off() {
    let server = own().await;
    let mut ground = as_on_citus(&server, "").await;
    let options = ground.options();
    Box::pin(a_decision_is_stored(&mut ground, options)).await;
    doctor_says_that_writes_are_off(&ground, "");

    let with_values = "ASSERT current_setting('plan_cache_mode') = 'force_custom_plan'";
    failing(&mut ground, "api_requests", "STABLE", with_values).await;
    assert_eq!(ground.store().poll().await.unwrap().failed_queries(), []);

    failing(
        &mut ground,
        "saga_steps",
        "IMMUTABLE",
        "RAISE feature_not_supported USING MESSAGE = 'complex joins'",
    )
    .await;
    let too_much = "RAISE internal_error USING MESSAGE = 'the intermediate result size exceeds citus.max_intermediate_result_size'";
    failing(&mut ground, "payment_attempts", "STABLE", too_much).await;
    let store = ground.store();
    store.connect().await.unwrap();
    let snapshot = store.poll().await.unwrap();
    let sagas = &snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "I13")
        .unwrap()
        .state;
    std::assert_matches!(
        sagas, RuleState::Off { why } if why.contains("support the statement: complex joins")
    );
    assert!(
        snapshot
            .stuck
            .not_known_reason()
            .unwrap()
            .contains("copy more than 16 MB")
    );
    assert_eq!(
        snapshot
            .signal_count(Signal::Stuck)
            .unwrap()
            .count
            .lower_bound(),
        2
    );
    assert!(doctor(&ground, "").contains("--  off: rule I13: "));

    failing(
        &mut ground,
        "payment_transitions",
        "IMMUTABLE",
        "RAISE internal_error USING MESSAGE = 'Distributed queries with outer joins are not supported'",
    )
    .await;
    let facts = ground.store().connect().await.unwrap();
    assert!(
        facts.off.iter().any(|off| off.query == "I6"
            && off.lack == QueryDisabledReason::Off
            && off.why.contains("Citus cannot run this query: Distributed")),
        "{facts:?}"
    );
}

#[tokio::test]
async fn as_on_citus_the_owner_of_the_functions_may_log_in_and_installing_again_works() {
    let server = own().await;
    let mut ground = as_on_citus(&server, "").await;
    let may_log_in = "SELECT string_agg(DISTINCT left(r.rolname, 13), ',') FROM pg_proc f JOIN pg_authid r ON r.oid = f.proowner \
        WHERE f.pronamespace = 'unstuck'::regnamespace AND r.rolcanlogin AND r.rolpassword IS NULL";
    assert_eq!(ground.text(may_log_in).await, "unstuck_books");
    install_as_owner(&ground, "");
    assert_eq!(
        ground.store().installed_schema_differences().await.unwrap(),
        [""; 0]
    );
}
