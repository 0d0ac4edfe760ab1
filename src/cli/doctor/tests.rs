//! Tests of the output and the exit code of `unstuck doctor`.

use std::path::Path;

use super::*;
use crate::cli::args::CommonArgs;
use guard::server::{DatabaseServerInfo, DisabledQuery, QueryDisabledReason};
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::{Environment, EnvironmentKind};
use payments::time::{Now, Seconds};

fn settings_from_toml(text: &str) -> Settings {
    let config =
        config::parse_config(Path::new("unstuck.toml"), text, &|_| unreachable!()).unwrap();
    Settings::resolve(&CommonArgs::default().config_overrides(), config, &|name| {
        (name == "USER").then(|| "ada".to_owned())
    })
    .unwrap()
}

const PRODUCTION_CONFIG: &str = "[environments.prod]\nkind = \"production\"\n";

fn healthy_server_facts() -> DatabaseServerInfo {
    DatabaseServerInfo {
        unmapped_key_stores: Vec::new(),
        unattended: payments::terms::UnattendedSteps::default(),
        allows_corrections: false,
        resend_endpoint: None,
        has_code_for_rowless_charges: false,
        operator_role: "unstuck_operator".to_owned(),
        profile: "reference".into(),
        server: "PostgreSQL 15.18".into(),
        database: "payments".into(),
        role: "console".into(),
        environment: Some(Environment {
            name: "prod".into(),
            kind: EnvironmentKind::Production,
        }),
        excess_rights: DatabaseQueryOutcome::known(Vec::new(), clock::now().0),
        off: Vec::new(),
        sql: std::sync::Arc::default(),
        read_only: None,
        lacks_operator_role: false,
        closed: [].into(),
    }
}

#[track_caller]
fn state_of_matching_finding(findings: &[DoctorFinding], part: &str) -> DoctorCheckOutcome {
    let found: Vec<&DoctorFinding> = findings
        .iter()
        .filter(|finding| finding.what.contains(part))
        .collect();
    assert_eq!(found.len(), 1, "{part} in {findings:?}");
    let good = found[0].standing == DoctorCheckOutcome::Good;
    assert_eq!(
        found[0].fix.is_none(),
        good,
        "every problem has a fix: {:?}",
        found[0]
    );
    found[0].standing
}

#[test]
fn healthy_database_passes_all_checks() {
    let all = database::check_database_server_setup(
        &healthy_server_facts(),
        &settings_from_toml(PRODUCTION_CONFIG),
    );
    assert!(
        all.iter().all(|finding| matches!(
            finding.standing,
            DoctorCheckOutcome::Good | DoctorCheckOutcome::ActionsAllowed
        )),
        "{all:?}"
    );
    assert_eq!(exit_code(&all), ExitCode::Ok);
}

#[test]
fn each_problem_gets_its_own_finding() {
    let mut odd = healthy_server_facts();
    odd.excess_rights = DatabaseQueryOutcome::known(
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
            lack: QueryDisabledReason::Failed,
        })
        .into();
    let all = database::check_database_server_setup(&odd, &settings_from_toml(PRODUCTION_CONFIG));
    assert_eq!(
        state_of_matching_finding(&all, "and 4 more"),
        DoctorCheckOutcome::Wrong
    );
    assert_eq!(
        state_of_matching_finding(&all, "actions: not possible"),
        DoctorCheckOutcome::Wrong
    );
    assert_eq!(
        state_of_matching_finding(
            &all,
            "the database says prod (STAGING), but the configuration says prod (PROD)"
        ),
        DoctorCheckOutcome::Wrong
    );
    assert_eq!(
        state_of_matching_finding(&all, "failed for the audit log, stored lookups: no right"),
        DoctorCheckOutcome::NotKnown
    );
    assert_eq!(
        exit_code(&all),
        ExitCode::Finding,
        "a failed check takes precedence"
    );
    odd.excess_rights = DatabaseQueryOutcome::not_known("permission denied");
    odd.environment = None;
    let all = database::check_database_server_setup(&odd, &settings_from_toml(""));
    assert_eq!(
        state_of_matching_finding(&all, "rights: not known"),
        DoctorCheckOutcome::NotKnown
    );
    assert_eq!(
        state_of_matching_finding(&all, "no environment name"),
        DoctorCheckOutcome::NotKnown
    );
}

#[test]
fn inconclusive_check_gives_not_known_exit_code() {
    assert_eq!(
        exit_code(&[
            DoctorFinding::check_passed("a"),
            DoctorFinding::not_known("b", "c")
        ]),
        ExitCode::NotKnown
    );
}

#[test]
fn checks_clock_skew_and_indexes() {
    let here = clock::now();
    let apart = |seconds: u64| {
        database::check_clock_skew(Seconds(seconds).after(here.0), Now(here.0), Seconds(120))
            .standing
    };
    assert_eq!(
        (apart(5), apart(600)),
        (DoctorCheckOutcome::Good, DoctorCheckOutcome::Wrong)
    );
    assert_eq!(
        database::report_missing_indexes(Ok(Vec::new()))[0].standing,
        DoctorCheckOutcome::Good
    );
    assert_eq!(
        database::report_missing_indexes(Err(StoreError::Unreachable {
            why: "gone".to_owned()
        }))[0]
            .standing,
        DoctorCheckOutcome::NotKnown
    );
}

#[tokio::test]
async fn reports_provider_setup_problems() {
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let text = &format!(
        "[providers.stripe]\nbase_url = 'http://{closed}'\n[providers.lab]\n[providers.x]\nadapter = 'lab'\nbase_url = 'http://{closed}'\n"
    );
    let found = providers::check_providers(&settings_from_toml(text), None, &|name| {
        (name == "UNSTUCK_STRIPE_KEY").then(|| "sk_live_hunter2".to_owned())
    })
    .await;
    assert_eq!(
        state_of_matching_finding(&found, "begins with sk_live_"),
        DoctorCheckOutcome::Wrong
    );
    assert_eq!(
        state_of_matching_finding(&found, "lab has no address"),
        DoctorCheckOutcome::Wrong
    );
    assert_eq!(
        state_of_matching_finding(&found, "provider x: supports lookups"),
        DoctorCheckOutcome::Good
    );
    assert_eq!(
        state_of_matching_finding(&found, "provider x: cannot list by time"),
        DoctorCheckOutcome::Wrong
    );
    assert!(!format!("{found:?}").contains("hunter2"));
    assert_eq!(
        state_of_matching_finding(
            &providers::check_providers(&settings_from_toml(""), None, &|_| None).await,
            "none is configured"
        ),
        DoctorCheckOutcome::Wrong
    );
}
