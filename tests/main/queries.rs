//! Every shipped query against a real PostgreSQL: recognised, in contract, only reading, and every
//! invariant finding what was planted for it and nothing else.

use std::collections::BTreeMap;
use std::fs;

use engine::service_store::ServiceStore;
use mapping::named_query::NamedQuery;
use mapping::profile::{PreparedRule, QueryProfile, SchemaInstallLevel};
use sqlx::{
    AssertSqlSafe, Column as _, Executor as _, Row as _, SqlSafeStr as _, Statement as _,
    TypeInfo as _,
};
use store::options::StoreOptions;
use store::schema::install;

use crate::support::store::{Ground, Tables, demo, policy};

#[tokio::test]
async fn the_reference_profile_is_recognised_whole_and_an_operator_has_no_right_too_many() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("ALTER TABLE payments ADD idempotency_key text, ADD changed_at date")
        .await;
    let facts = ground.store().connect().await.unwrap();
    assert_eq!(facts.profile, "reference");
    assert_eq!(facts.off, Vec::new());
    assert_eq!(facts.read_only, None);
    assert_eq!(
        facts
            .environment
            .map(|environment| environment.name)
            .as_deref(),
        Some("demo")
    );
    assert_eq!(
        facts.excess_rights.value(),
        Some(&Vec::new()),
        "{:?}",
        facts.excess_rights
    );
    assert!(facts.server.starts_with("PostgreSQL 1"), "{}", facts.server);
}

#[tokio::test]
async fn installing_again_changes_nothing() {
    let mut ground = Ground::new(Tables::Installed).await;
    let before = ground
        .number("SELECT count(*) FROM unstuck.action_log")
        .await;
    let owner = StoreOptions::new(ground.database.admin_options());
    let script = install::install_script_for_schema(&mapping::built_in::reference_schema());
    install::execute_install_script(&owner, &script, &demo())
        .await
        .unwrap();
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.action_log")
            .await,
        before
    );
    let refused = install::execute_install_script(&ground.options(), &script, &demo()).await;
    assert!(refused.is_err(), "an operator installs nothing");
}

#[tokio::test]
async fn missing_indexes_are_named_with_the_statement_that_makes_them() {
    let mut ground = Ground::new(Tables::Plain).await;
    let store = ground.store();
    let missing = store.missing_indexes().await.unwrap();
    let index = missing
        .iter()
        .find(|index| index.definition.contains("ix_payments_order"))
        .unwrap();
    ground.run(&index.definition).await;
    assert_eq!(
        store.missing_indexes().await.unwrap().len(),
        missing.len() - 1
    );
}

#[tokio::test]
async fn a_superuser_is_told_so() {
    let ground = Ground::new(Tables::Installed).await;
    let options = StoreOptions::new(ground.database.admin_options());
    let facts = ServiceStore::new(options).connect().await.unwrap();
    let rights = facts.excess_rights.value().unwrap();
    assert!(
        rights.iter().any(|right| right.starts_with("SUPERUSER")),
        "{rights:?}"
    );
}

#[tokio::test]
async fn without_schema_unstuck_the_console_only_reads_and_says_what_to_do() {
    let ground = Ground::new(Tables::Plain).await;
    let store = ground.store();
    let facts = store.connect().await.unwrap();
    assert!(facts.read_only.unwrap().contains("unstuck install --print"));
    let off: Vec<&str> = facts.off.iter().map(|panel| panel.query.as_str()).collect();
    assert_eq!(
        off,
        [
            "get_evidence",
            "get_acknowledged",
            "get_live_state",
            "get_earlier_states",
            "get_accepted_rights",
            "get_open_items",
            "get_log",
            "get_log_page",
            "get_documents",
            "get_chain",
            "get_outcome",
            "get_applied",
            "get_statements",
            "get_pool",
            "get_contradictions",
            "get_actions",
            "get_environment",
            "get_handed_over",
            "get_reports",
            "get_reported_charges",
            "get_exported_charges",
            "get_breaks",
            "get_approvals",
            "get_record_approvals",
            "get_requests"
        ]
    );
    let snapshot = store.poll().await.unwrap();
    assert!(snapshot.stuck.value().is_some(), "{:?}", snapshot.stuck);
    assert!(
        snapshot
            .log
            .missing_value_reason()
            .unwrap()
            .contains("unstuck install --print")
    );
}

#[tokio::test]
async fn a_table_that_does_not_fit_turns_off_only_what_reads_it() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("ALTER TABLE service_events RENAME COLUMN what TO happened")
        .await;
    let store = ground.store();
    let facts = store.connect().await.unwrap();
    for off in &facts.off {
        assert!(off.why.contains("column t.what does not exist"), "{off:?}");
    }
    let changes = facts.off.iter().find(|off| off.query == "get_changes");
    let output = changes.expect("the panel of changes is off").why.clone();
    let snapshot = store.poll().await.unwrap();
    assert_eq!(
        snapshot.changes.missing_value_reason(),
        Some(output.as_str())
    );
    assert!(
        snapshot.signals.value().is_some()
            && snapshot.stuck.value().is_some()
            && snapshot.rates.value().is_some()
    );
}

#[tokio::test]
async fn a_database_that_is_nearly_the_reference_one_is_told_what_it_lacks() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run("ALTER TABLE payments RENAME COLUMN order_id TO order_number")
        .await;
    let error = ground.store().connect().await.unwrap_err().to_string();
    assert!(error.contains("lack payments.order_id"), "{error}");
}

/// Name and type of every column that a statement answers with.
async fn columns(ground: &mut Ground, sql: &str) -> String {
    let statement = ground
        .admin
        .prepare(AssertSqlSafe(sql.to_owned()).into_sql_str())
        .await;
    let statement = statement.unwrap_or_else(|error| panic!("{error}: {sql}"));
    let columns = statement
        .columns()
        .iter()
        .map(|column| format!("{} {}", column.name(), column.type_info().name()));
    columns.collect::<Vec<_>>().join(", ").to_lowercase()
}

/// What reads the rows goes by these names and types.
#[tokio::test]
async fn every_query_answers_with_the_same_columns_whatever_is_installed() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut answers = BTreeMap::new();
    for installed in [SchemaInstallLevel::Current, SchemaInstallLevel::No] {
        let reference = QueryProfile::for_schema(&mapping::built_in::reference_schema(), installed);
        for query in NamedQuery::all() {
            let Ok(checked) = reference.query_statement(query) else {
                continue;
            };
            let found = columns(&mut ground, checked.sql()).await;
            let known = answers
                .entry(query.as_str())
                .or_insert_with(|| found.clone());
            assert_eq!(*known, found, "{}", checked.source_file_name());
        }
        for file in &reference.rules {
            let found = columns(&mut ground, file.checked.sql()).await;
            assert_eq!(
                *answers.entry("rules").or_insert_with(|| found.clone()),
                found,
                "{}",
                file.rule.id
            );
        }
    }
    let answers: Vec<String> = answers
        .iter()
        .map(|(query, columns)| format!("{query}: {columns}"))
        .collect();
    insta::assert_snapshot!("answers", answers.join("\n"));
}

fn reference_rules() -> Vec<PreparedRule> {
    QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::No,
    )
    .rules
}

/// How many breaches every rule finds among all rows.
async fn audit(ground: &mut Ground, rules: &[PreparedRule]) -> BTreeMap<String, usize> {
    let policy = serde_json::to_value(&policy().rules).unwrap();
    let mut found = BTreeMap::new();
    for file in rules {
        let query = sqlx::query(AssertSqlSafe(file.checked.sql().to_owned()))
            .bind(chrono::DateTime::UNIX_EPOCH)
            .bind(chrono::DateTime::from_timestamp(32_503_680_000, 0));
        let query = if file.checked.parameter_count() > 2 {
            query.bind(policy.clone())
        } else {
            query
        };
        let rows = query
            .fetch_all(&mut ground.admin)
            .await
            .unwrap_or_else(|error| panic!("{}: {error}", file.rule.id));
        if !rows.is_empty() {
            found.insert(file.rule.id.clone(), rows.len());
        }
    }
    found
}

#[tokio::test]
async fn every_rule_finds_what_was_planted_for_it_and_nothing_else() {
    let mut ground = Ground::new(Tables::Plain).await;
    let rules = reference_rules();
    assert_eq!(rules.len(), 17);
    assert_eq!(
        audit(&mut ground, &rules).await,
        BTreeMap::new(),
        "clean.sql is clean"
    );
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/violations");
    for number in (1..=16).chain([20]) {
        let text = fs::read_to_string(format!("{folder}/i{number:02}.sql")).unwrap();
        let header: String = text
            .lines()
            .take_while(|line| line.starts_with("--"))
            .collect();
        let planted: usize = header
            .split("Breaches: ")
            .nth(1)
            .and_then(|rest| {
                rest.split(|c: char| !c.is_ascii_digit())
                    .next()?
                    .parse()
                    .ok()
            })
            .unwrap_or_else(|| panic!("i{number:02}.sql does not say how many breaches: {header}"));
        ground.run("BEGIN").await;
        ground.run(&text).await;
        let found = audit(&mut ground, &rules).await;
        ground.run("ROLLBACK").await;
        assert_eq!(
            found,
            BTreeMap::from([(format!("I{number}"), planted)]),
            "i{number:02}.sql"
        );
    }
}

/// Rules skip the keys whose rows meet in one stretch: wherever the past is cut, nothing may hide in the cut.
#[tokio::test]
async fn rules_find_the_same_however_the_past_is_cut() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(include_str!("../fixtures/violations/i03.sql"))
        .await;
    ground
        .run(include_str!("../fixtures/violations/i05.sql"))
        .await;
    // A second success of each key, minutes after the first.
    let second = "INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency) \
        SELECT 'again-' || id, order_id, scope, key, provider, status, amount, currency FROM payments WHERE status = 'succeeded'";
    ground.run(second).await;
    for file in reference_rules()
        .iter()
        .filter(|file| ["I3", "I5"].contains(&file.rule.id.as_str()))
    {
        let rule = file
            .checked
            .sql()
            .replace("$1", "(cut - $1::interval)")
            .replace("$2", "cut")
            .replace("$3", "$2");
        let all = format!(
            "SELECT array_agg(DISTINCT r::text) FROM generate_series(now(), now() - interval '1 day', -$1::interval) cut, LATERAL ({rule}) r"
        );
        let mut found: Vec<Vec<String>> = Vec::new();
        for length in ["2 days", "17 minutes", "41 seconds"] {
            let query = sqlx::query_scalar(AssertSqlSafe(all.clone()))
                .bind(length)
                .bind(serde_json::json!(policy().rules));
            found.push(query.fetch_one(&mut ground.admin).await.unwrap());
        }
        assert!(
            found[0].len() > 1 && found.iter().all(|cut| *cut == found[0]),
            "{}: {found:#?}",
            file.rule.id
        );
    }
}

/// The signals as one lookup per record finds them: slower, and plain to see that it is right.
const PULSE_BY_LOOKUP: &str = include_str!("../fixtures/pulse_by_lookup.sql");

#[tokio::test]
async fn the_signals_are_those_that_one_lookup_per_record_finds() {
    let mut ground = Ground::new(Tables::Installed).await;
    // Records with one payment, with none and with several of every status, in two currencies and without one.
    ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, created_at)
               SELECT 's' || n % 3, 'many-' || n, 'f', 'processing', now() - interval '1 hour', now() - interval '1 minute' * n
               FROM generate_series(1, 400) n;
             INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, created_at)
               SELECT 'many-' || n || '-' || m, 'o-' || n, 's' || n % 3, 'many-' || n, 'lab',
                 (ARRAY['created', 'pending', 'unknown', 'succeeded', 'failed'])[1 + (n * 7 + m) % 5], n * 100 + m,
                 (ARRAY['EUR', 'JPY'])[1 + (n + m) % 2], now() - interval '1 minute' * (n + m)
               FROM generate_series(1, 400) n CROSS JOIN LATERAL generate_series(1, n % 4) m",
        )
        .await;
    let reference = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::Current,
    );
    let fast = reference
        .query_statement(NamedQuery::Pulse)
        .unwrap()
        .sql()
        .to_owned();
    let mut found = Vec::new();
    for text in [PULSE_BY_LOOKUP.to_owned(), fast] {
        let rows = format!(
            "SELECT string_agg(concat_ws(' ', q.signal, q.currency, q.count, q.amount, q.largest, q.oldest), chr(10)) FROM ({text}) q \
             WHERE q.signal <> 'xmin'"
        );
        let query = sqlx::query(AssertSqlSafe(rows))
            .bind(5_i64)
            .bind(60_i64)
            .bind("null");
        found.push(
            ground
                .admin
                .fetch_one(query)
                .await
                .unwrap()
                .get::<String, _>(0),
        );
    }
    assert_eq!(found[0], found[1]);
    assert!(found[0].lines().count() > 10, "{}", found[0]);
}
