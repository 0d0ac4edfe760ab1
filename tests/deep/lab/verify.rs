//! Every result of `unstuck lab verify` is reproduced, and a wrong expectation is detected.

use std::net::TcpListener;

use demo::service::ServiceFlawSet;
use demo::verify::{
    ALL_SCENARIOS, ComparisonScenario, CorrectAndFlawedDatabases, NaiveOrCorrectService,
    ScenarioExpectation, ScenarioResult,
};

use crate::support::closed_port::with_closed_port;
use crate::support::cluster::shared;
use crate::support::command::Place;

fn row(name: &str) -> &'static ComparisonScenario {
    ALL_SCENARIOS
        .iter()
        .copied()
        .find(|row| row.name.starts_with(name))
        .unwrap_or_else(|| panic!("there is no row {name}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_cell_of_the_table_is_as_the_seeds_measured_it() {
    let bench = CorrectAndFlawedDatabases::create_databases(shared().await)
        .await
        .unwrap();
    let mut seen = Vec::new();
    for row in ALL_SCENARIOS {
        for which in [NaiveOrCorrectService::Naive, NaiveOrCorrectService::Correct] {
            match bench.run_scenario(row, which).await {
                ScenarioResult::NotInTable => {}
                ScenarioResult::AsExpected(facts) => seen.push((row.name, which, facts)),
                other @ (ScenarioResult::Differs(_) | ScenarioResult::NotRun(_)) => {
                    panic!("{} {which:?}: {other:?}", row.name)
                }
            }
        }
    }
    assert_eq!(seen.len(), 11, "{seen:#?}");
    bench.remove_databases().await.unwrap();
}

/// A table that is always "as expected" measures nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_service_of_another_conduct_is_found_out() {
    let bench = CorrectAndFlawedDatabases::create_databases(shared().await)
        .await
        .unwrap();
    for (name, conduct) in [
        ("20 concurrent", ServiceFlawSet::NAIVE_IDEMPOTENCY),
        ("same key", ServiceFlawSet::NAIVE_IDEMPOTENCY),
        ("provider slower", ServiceFlawSet::NAIVE_IDEMPOTENCY),
        ("stuck record", ServiceFlawSet::NAIVE_WITH_KEY_DELETING_CRON),
        ("two pods", ServiceFlawSet::NAIVE_IDEMPOTENCY),
        ("pod killed", ServiceFlawSet::NAIVE_IDEMPOTENCY),
    ] {
        let seen = bench
            .run_scenario_without_assertions(row(name), conduct)
            .await
            .unwrap();
        let expected = row(name)
            .expected_results_for_service(NaiveOrCorrectService::Correct)
            .expect("has a correct column")
            .expected;
        assert!(!seen.0.iter().eq(expected), "{name}: {seen:?}");
    }
    // And the other way round: the naive column is not what every service does.
    for name in [
        "20 concurrent",
        "same key",
        "provider slower",
        "stuck record",
    ] {
        let seen = bench
            .run_scenario_without_assertions(row(name), ServiceFlawSet::CORRECT)
            .await
            .unwrap();
        let expected = row(name)
            .expected_results_for_service(NaiveOrCorrectService::Naive)
            .expect("has a naive column")
            .expected;
        assert!(!seen.0.iter().eq(expected), "{name}: {seen:?}");
    }
    bench.remove_databases().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_that_differs_says_what_was_seen() {
    let bench = CorrectAndFlawedDatabases::create_databases(shared().await)
        .await
        .unwrap();
    let measured = row("same key");
    let hoped = ComparisonScenario {
        name: measured.name,
        what: measured.what,
        provider_timeout: measured.provider_timeout,
        naive: Some(ScenarioExpectation {
            conduct: ServiceFlawSet::NAIVE_IDEMPOTENCY,
            expected: &["200, then 422", "1 charge"],
        }),
        correct: None,
        script: measured.script,
    };
    let ScenarioResult::Differs(seen) = bench
        .run_scenario(&hoped, NaiveOrCorrectService::Naive)
        .await
    else {
        panic!("it is not so")
    };
    assert_eq!(seen.0, ["200, then 200 with amount 100", "1 charge"]);
    assert_eq!(
        bench
            .run_scenario(&hoped, NaiveOrCorrectService::Correct)
            .await,
        ScenarioResult::NotInTable
    );
    bench.remove_databases().await.unwrap();
}

/// A place from which a server can be started.
fn place() -> Place {
    [
        "PATH",
        "TMPDIR",
        "UNSTUCK_LAB_SERVER_URL",
        "UNSTUCK_POSTGRES_BIN",
    ]
    .iter()
    .fold(Place::new(), |place, name| match std::env::var(name) {
        Ok(value) => place.with(name, &value),
        Err(_) => place,
    })
}

#[test]
fn the_command_prints_both_columns_and_leaves_the_consoles_database_alone() {
    let canary = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    canary.set_nonblocking(true).unwrap();
    let port = canary.local_addr().unwrap().port();
    let production = format!("postgres://somebody@127.0.0.1:{port}/production");
    let ran = place()
        .with("UNSTUCK_DATABASE_URL", &production)
        .run(&["lab", "verify"]);
    assert_eq!((ran.code, ran.complained.as_str()), (0, ""), "{ran:?}");
    let lines: Vec<&str> = ran.output.lines().collect();
    assert!(
        lines[0].starts_with("This experiment"),
        "what runs is said first"
    );
    assert_eq!(lines.last(), Some(&"11 runs, all as expected."));
    for row in ALL_SCENARIOS {
        assert_eq!(
            lines.iter().filter(|line| **line == row.name).count(),
            1,
            "{}",
            row.name
        );
    }
    assert!(
        lines
            .iter()
            .all(|line| line.chars().count() <= 80 && line.is_ascii()),
        "{}",
        ran.output
    );
    assert_eq!(
        canary.accept().unwrap_err().kind(),
        std::io::ErrorKind::WouldBlock,
        "somebody connected"
    );
}

#[test]
fn without_a_server_the_command_does_not_know() {
    for words in [vec!["lab", "verify"], vec!["lab", "verify", "--json"]] {
        let nowhere = Place::new().with(
            "UNSTUCK_LAB_SERVER_URL",
            &with_closed_port("postgres://lab@127.0.0.1:PORT/postgres"),
        );
        let ran = nowhere.run(&words);
        assert_eq!(ran.code, 3, "{ran:?}");
        assert!(ran.complained.starts_with("NOT KNOWN: "), "{ran:?}");
    }
    assert_eq!(Place::new().run(&["lab"]).code, 3);
}

#[test]
fn a_named_server_is_refused_if_a_variable_would_lead_elsewhere() {
    let server = with_closed_port("postgres://lab@127.0.0.1:PORT/postgres");
    let ran = Place::new()
        .with("UNSTUCK_LAB_SERVER_URL", &server)
        .with("PGHOSTADDR", "127.0.0.2")
        .run(&["lab", "verify"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(ran.complained.contains("PGHOSTADDR"), "{ran:?}");
}
