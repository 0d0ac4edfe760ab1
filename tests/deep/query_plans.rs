//! What the server plans on large tables: the first screen reads partial indexes, and no poll reads a table whole.

use std::sync::Arc;

use demo::sql;
use engine::service_store::ServiceStore;
use mapping::IndexNeed;
use mapping::named_query::NamedQuery;
use mapping::profile::{QueryProfile, SchemaInstallLevel};
use regex::Regex;
use sqlx::{AssertSqlSafe, PgConnection};
use store::options::StoreOptions;

use super::schemas::{Described, shapes};
use crate::support::acting::described;
use crate::support::store::{Ground, Tables};

async fn plan(admin: &mut PgConnection, statement: &str, given: &str) -> String {
    sql::execute_script(
        admin,
        &format!("SET random_page_cost = 1.1; PREPARE asked AS {statement}"),
    )
    .await
    .unwrap();
    let explain = sqlx::query_scalar(AssertSqlSafe(format!("EXPLAIN EXECUTE asked({given})")))
        .persistent(false);
    let lines: Vec<String> = explain.fetch_all(&mut *admin).await.unwrap();
    sql::execute_script(admin, "DEALLOCATE asked")
        .await
        .unwrap();
    let whole = lines
        .iter()
        .any(|line| line.contains("Seq Scan on") && !line.contains("Seq Scan on pg_"));
    assert!(!whole, "{statement}\n{}", lines.join("\n"));
    lines.join("\n")
}

#[tokio::test]
async fn every_shape_uses_the_indexes_that_init_names() {
    for (name, shape) in shapes() {
        let mut shop = Described::new(&shape, 30_000, 5).await;
        let named: Vec<&str> = shop
            .output
            .lines()
            .filter_map(|line| line.strip_prefix("Missing index: "))
            .collect();
        let doctor = shop.place.run(&["doctor", "--verbose"]).output;
        for statement in named {
            assert!(doctor.contains(statement), "{name}: {doctor}");
            sql::execute_script(&mut shop.admin, statement)
                .await
                .unwrap();
        }
        let mut options = StoreOptions::new(shop.database.admin_options());
        let text = std::fs::read_to_string(shop.place.path().join("unstuck.toml")).unwrap();
        options.mapping = Some(Arc::new(described(&text)));
        // The optional indexes are named only where a scan is slow. The plans below keep the usual costs.
        let slow_scans = "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET seq_page_cost = 100', current_database()); END $$";
        sql::execute_script(&mut shop.admin, slow_scans)
            .await
            .unwrap();
        let before = ServiceStore::new(options.clone());
        for index in before.missing_indexes().await.unwrap() {
            assert_eq!(index.need, IndexNeed::Optional, "{name}: {index:?}");
            sql::execute_script(&mut shop.admin, &index.definition)
                .await
                .unwrap();
        }
        let store = ServiceStore::new(options);
        assert_eq!(store.missing_indexes().await.unwrap(), [], "{name}");
        let partial = sqlx::query_scalar(
            "SELECT c.relname::text FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE i.indpred IS NOT NULL",
        );
        let partial: Vec<String> = partial.fetch_all(&mut shop.admin).await.unwrap();
        assert_eq!(
            partial.len(),
            shape.lines().nth(1).unwrap().matches(" 5 ").count(),
            "{name}: one for each alarm"
        );
        for (file, statement) in store.connect().await.unwrap().sql.as_ref().clone() {
            let (given, least) = match file
                .trim_start_matches("questions/")
                .trim_end_matches(".sql")
            {
                // With a null in place of the last value, the planner drops the branch that counts abandoned payments.
                "get_pulse" => (r#"600, 60, '{"methods": []}'"#, partial.len()),
                "get_stuck" => ("600, 200", 1),
                "get_unknown" => ("200, 600, 'null'", 1),
                _ if file.starts_with("rules") && statement.contains("$3") => {
                    ("now() - interval '10 seconds', now(), '{}'", 0)
                }
                _ if file.starts_with("rules") => ("now() - interval '10 seconds', now()", 0),
                _ => continue,
            };
            let plan = plan(&mut shop.admin, &statement, given).await;
            let uses = |index: &&String| plan.replace('"', "").contains(&format!(" {index} "));
            assert!(
                partial.iter().filter(uses).count() >= least,
                "{name}, {file}: {plan}"
            );
        }
    }
}

#[tokio::test]
async fn the_plans_that_are_kept_for_the_reference_tables_use_their_indexes() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(include_str!("../fixtures/a_day.sql")).await;
    ground
        .run(&include_str!("../../queries/reference/indexes.sql").replace("CONCURRENTLY", ""))
        .await;
    ground
        .run("ANALYZE; SET plan_cache_mode = force_generic_plan")
        .await;
    let profile = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::No,
    );
    let queries = [
        (
            NamedQuery::Pulse,
            "ix_payments_open ix_keys_processing ix_outbox_waiting ix_webhooks_waiting",
        ),
        (NamedQuery::Stuck, "ix_keys_processing"),
        (NamedQuery::Unknown, "ix_payments_open"),
        (NamedQuery::Providers, "ix_calls_at ix_payments_open"),
        (NamedQuery::Offenders, "ix_requests_refused"),
        (NamedQuery::Rates, "api_requests_pkey"),
    ];
    let queries =
        queries.map(|(query, indexes)| (profile.query_statement(query).unwrap(), indexes));
    for (checked, indexes) in queries
        .into_iter()
        .chain(profile.rules.iter().map(|rule| (&rule.checked, "ix_")))
    {
        let plan = plan(
            &mut ground.admin,
            checked.sql(),
            &vec!["NULL"; checked.parameter_count().into()].join(", "),
        )
        .await;
        assert!(
            indexes.split(' ').all(|index| plan.contains(index)),
            "{}: {plan}",
            checked.source_file_name()
        );
    }
}

const A_BUSY_DAY: &str = "INSERT INTO payments (id, order_id, scope, key, customer_id, provider, status, amount, currency, created_at, updated_at)
    SELECT n, n, 'shop', n, n, 'stripe', 'succeeded', 500, 'EUR', at, at
    FROM generate_series(100000, 1, -1) n, LATERAL (SELECT now() - n * interval '400 ms' AS at) t";

#[tokio::test]
async fn a_step_of_the_comparison_reads_only_the_newest_payments_of_a_busy_shop() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(A_BUSY_DAY).await;
    ground
        .run("CREATE INDEX by_time ON payments (created_at); ANALYZE")
        .await;
    let profile = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::No,
    );
    let query = profile.query_statement(NamedQuery::PaidRows).unwrap();
    let given = "now() - interval '3 days', now(), 2500";
    let plan = plan(&mut ground.admin, query.sql(), given).await;
    assert!(plan.contains("Index Scan Backward using by_time"), "{plan}");
}

#[tokio::test]
async fn the_look_alike_rule_reads_only_the_newest_payments_of_a_busy_shop() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(A_BUSY_DAY).await;
    ground
        .run(
            "CREATE INDEX ON payments USING brin (created_at) WITH (pages_per_range = 16); ANALYZE",
        )
        .await;
    let profile = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::No,
    );
    let rule = profile.rules.iter().find(|one| one.rule.id == "I20");
    let prepare = format!("PREPARE asked AS {}", rule.unwrap().checked.sql());
    ground.run(&prepare).await;
    let explain =
        sqlx::query_scalar("EXPLAIN (ANALYZE, TIMING OFF) EXECUTE asked(now(), now(), '{}')");
    let lines: Vec<String> = explain.fetch_all(&mut ground.admin).await.unwrap();
    let plan = lines.join("\n");
    let counts = Regex::new(r"actual rows=(\d+)").unwrap();
    let most = (counts.captures_iter(&plan)).map(|found| found[1].parse::<u32>().unwrap());
    assert!((20_000..30_000).contains(&most.max().unwrap()), "{plan}");
}

#[tokio::test]
async fn the_rule_about_keys_does_not_read_an_unindexed_table_for_each_new_payment() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(A_BUSY_DAY).await;
    // The statistics do not know the newest rows, so the planner expects hardly any.
    let newest = "ALTER TABLE payments SET (autovacuum_enabled = off); ANALYZE;
        UPDATE payments SET created_at = now() + interval '1 hour' WHERE length(id) = 2";
    ground.run(newest).await;
    // The table is then too large to be hashed, as a million rows are with the default.
    ground.run("SET work_mem = '64kB'").await;
    let profile = QueryProfile::for_schema(
        &mapping::built_in::reference_schema(),
        SchemaInstallLevel::No,
    );
    let rule = profile.rules.iter().find(|file| file.rule.id == "I9");
    let prepare = format!(
        "SET max_parallel_workers_per_gather = 0; PREPARE asked AS {}",
        rule.unwrap().checked.sql()
    );
    ground.run(&prepare).await;
    let explain = sqlx::query_scalar(
        r#"EXPLAIN (ANALYZE, TIMING OFF) EXECUTE asked(now(), now() + interval '2 hours', '{"retry_window_s": 900}')"#,
    );
    let lines: Vec<String> = explain.fetch_all(&mut ground.admin).await.unwrap();
    let plan = lines.join("\n");
    let scans = Regex::new(r"Seq Scan on payments .* loops=(\d+)").unwrap();
    let loops = scans
        .captures_iter(&plan)
        .map(|found| found[1].parse::<u32>().unwrap());
    assert_eq!(loops.max(), Some(1), "{plan}");
}
