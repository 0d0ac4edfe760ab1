//! Tests of the output and the exit code of `unstuck doctor`.

use std::path::Path;

use super::*;
use crate::cli::args::Common;
use guard::server::{DisabledQuery, DisabledReason, ServerFacts};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::environment::{Environment, EnvironmentKind};
use payments::time::{Now, Seconds};

fn settings(text: &str) -> Settings {
    let config = config::read(Path::new("unstuck.toml"), text, &|_| unreachable!()).unwrap();
    Settings::resolve(&Common::default().overrides(), config, &|name| {
        (name == "USER").then(|| "ada".to_owned())
    })
    .unwrap()
}

const PROD: &str = "[environments.prod]\nkind = \"production\"\n";

fn facts() -> ServerFacts {
    ServerFacts {
        unmapped_key_stores: Vec::new(),
        operator_role: "unstuck_operator".to_owned(),
        profile: "reference".into(),
        server: "PostgreSQL 15.18".into(),
        database: "payments".into(),
        role: "console".into(),
        environment: Some(Environment {
            name: "prod".into(),
            kind: EnvironmentKind::Production,
        }),
        excess_rights: Answer::known(Vec::new(), clock::now().0),
        off: Vec::new(),
        sql: std::sync::Arc::default(),
        read_only: None,
        closed: [].into(),
    }
}

#[track_caller]
fn one(findings: &[Finding], part: &str) -> CheckState {
    let found: Vec<&Finding> = findings
        .iter()
        .filter(|finding| finding.what.contains(part))
        .collect();
    assert_eq!(found.len(), 1, "{part} in {findings:?}");
    let good = found[0].standing == CheckState::Good;
    assert_eq!(
        found[0].fix.is_none(),
        good,
        "every problem has a fix: {:?}",
        found[0]
    );
    found[0].standing
}

#[test]
fn a_healthy_place_is_all_ok() {
    let all = database::facts(&facts(), &settings(PROD));
    assert!(
        all.iter()
            .all(|finding| finding.standing == CheckState::Good),
        "{all:?}"
    );
    assert_eq!(code(&all), ExitCode::Ok);
}

#[test]
fn rights_environments_and_panels_are_told_apart() {
    let mut odd = facts();
    odd.excess_rights = Answer::known(
        (0..9).map(|n| format!("INSERT on t{n}")).collect(),
        clock::now().0,
    );
    odd.read_only = Some(
        "Schema unstuck is not installed in this database. See: unstuck install --print".into(),
    );
    odd.environment = Some(Environment {
        name: "prod".into(),
        kind: EnvironmentKind::Staging,
    });
    odd.off = ["get_log", "get_evidence"]
        .map(|query| DisabledQuery {
            query: query.into(),
            why: "no right".into(),
            lack: DisabledReason::Failed,
        })
        .into();
    let all = database::facts(&odd, &settings(PROD));
    assert_eq!(one(&all, "and 4 more"), CheckState::Wrong);
    assert_eq!(one(&all, "actions: not possible"), CheckState::Wrong);
    assert_eq!(
        one(
            &all,
            "the database says prod (STAGING), but the configuration says prod (PROD)"
        ),
        CheckState::Wrong
    );
    assert_eq!(
        one(&all, "failed for the audit log, stored look-ups: no right"),
        CheckState::NotKnown
    );
    assert_eq!(
        code(&all),
        ExitCode::Finding,
        "a failed check takes precedence"
    );
    odd.excess_rights = Answer::not_known("permission denied");
    odd.environment = None;
    let all = database::facts(&odd, &settings(""));
    assert_eq!(one(&all, "rights: not known"), CheckState::NotKnown);
    assert_eq!(one(&all, "no environment name"), CheckState::NotKnown);
}

#[test]
fn what_could_not_be_determined_is_not_ok() {
    assert_eq!(
        code(&[Finding::good("a"), Finding::not_known("b", "c")]),
        ExitCode::NotKnown
    );
}

#[test]
fn clocks_and_indexes_have_their_fix() {
    let here = clock::now();
    let apart = |seconds: u64| {
        database::clock(Seconds(seconds).after(here.0), Now(here.0), Seconds(120)).standing
    };
    assert_eq!(
        (apart(5), apart(600)),
        (CheckState::Good, CheckState::Wrong)
    );
    assert_eq!(
        database::indexes(Ok(Vec::new()))[0].standing,
        CheckState::Good
    );
    assert_eq!(
        database::indexes(Err(StoreError::Unreachable {
            why: "gone".to_owned()
        }))[0]
            .standing,
        CheckState::NotKnown
    );
}

#[tokio::test]
async fn providers_are_opened_and_their_secrets_missed() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let text = &format!(
        "[providers.stripe]\nbase_url = 'http://{closed}'\n[providers.lab]\n[providers.x]\nadapter = 'lab'\nbase_url = 'http://{closed}'\n"
    );
    let found = providers::findings(&settings(text), None, &|name| {
        (name == "UNSTUCK_STRIPE_KEY").then(|| "sk_live_hunter2".to_owned())
    })
    .await;
    assert_eq!(one(&found, "begins with sk_live_"), CheckState::Wrong);
    assert_eq!(one(&found, "lab has no address"), CheckState::Wrong);
    assert_eq!(
        one(&found, "provider x: supports look-ups"),
        CheckState::Good
    );
    assert_eq!(
        one(&found, "provider x: cannot list by time"),
        CheckState::Wrong
    );
    assert!(!format!("{found:?}").contains("hunter2"));
    assert_eq!(
        one(
            &providers::findings(&settings(""), None, &|_| None).await,
            "none is configured"
        ),
        CheckState::Wrong
    );
}
