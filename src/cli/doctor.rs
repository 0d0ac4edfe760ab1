//! `unstuck doctor`: checks the configuration, the database and the providers. Every problem comes
//! with its fix.

mod commands;
mod database;
mod features;
mod page;
mod providers;
mod readiness;
mod resend;
mod responses;
mod rules;

use std::sync::Arc;

use super::out::{ExitCode, Out};
use super::rehearse::last_result::LastRehearsalResult;
use crate::cli::connect;
use config::settings::{OPERATOR_VARIABLE, Settings};
use console::data::WriteMode;
use document::Extent;
use engine::clock;
use engine::service_store::ServiceStore;
use engine::watch::rule_checker::{RuleChecker, RunKind};
use guard::server::{UNMAPPED_KEY_TABLE_ADVICE, UNMAPPED_KEY_TABLE_MESSAGE};
use monitor::readiness::Readiness;
use monitor::readiness::comparison::Occasion;
use monitor::remark::Remark;
use pgconnect::EnvVarReader;
use rehearsal::summary::LastRehearsalStatus;
use store::inspect::record_checks::IdempotencyMappingProblems;

/// The outcome of one check of `unstuck doctor`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DoctorCheckOutcome {
    /// The check passed.
    Good,
    /// The server allows actions. This passed check is always shown, unless a resume would still be refused.
    ActionsAllowed,
    /// The checked feature is not available with this database's tables, which is not an error.
    Off,
    /// The check found a risk that no change to the configuration can remove. A warning does not change the exit code.
    Warning,
    /// The check failed, and the fix is known.
    Wrong,
    /// The check could not be completed.
    NotKnown,
}

/// The result of one check of `unstuck doctor`, which is one line of its output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoctorFinding {
    pub standing: DoctorCheckOutcome,
    /// The text that says what was checked and what was found.
    pub what: String,
    pub fix: Option<String>,
}

impl DoctorFinding {
    /// A check that passed.
    pub(crate) fn check_passed(what: impl Into<String>) -> Self {
        Self {
            standing: DoctorCheckOutcome::Good,
            what: what.into(),
            fix: None,
        }
    }

    pub(crate) fn check_failed(what: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            standing: DoctorCheckOutcome::Wrong,
            what: what.into(),
            fix: Some(fix.into()),
        }
    }

    /// A check that could not be completed, with advice on how to complete it.
    pub fn not_known(what: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            standing: DoctorCheckOutcome::NotKnown,
            what: what.into(),
            fix: Some(fix.into()),
        }
    }
}

/// Runs every check. It prints the problems first, and then what was checked and for whom.
pub async fn run(
    settings: &Settings,
    extent: Extent,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> ExitCode {
    let mut findings = vec![check_configuration(settings), check_operator_name(settings)];
    let mut always_shown = findings.len();
    findings.extend(database::warn_of_weak_transport(settings));
    out.show_activity("Checking the database");
    let store = match connect::build_store_for_doctor(settings) {
        Ok(store) => {
            findings.extend(check_database(&store, settings).await);
            store.cached_server_info().map(|_| Arc::new(store))
        }
        Err(error) => {
            findings.push(database::report_unusable_database_url(&error, settings));
            None
        }
    };
    let readiness = match &store {
        Some(store) => {
            connect::readiness_check(settings, store, variable)
                .advise(Occasion::Doctor)
                .await
        }
        None => Readiness::default(),
    };
    readiness::add_findings(&readiness, &mut findings);
    if let Some(last) = LastRehearsalResult::load_for_settings(settings, variable) {
        findings.insert(
            always_shown,
            check_last_rehearsal(&last.in_view_of(&readiness)),
        );
        always_shown += 1;
    }
    out.show_activity("Checking the providers");
    findings.extend(
        Box::pin(providers::check_providers(
            settings,
            store.as_deref(),
            variable,
        ))
        .await,
    );
    findings.extend(commands::check(settings));
    if let Some(config) = &settings.responses {
        findings.extend(responses::check_http_response_count_source(config, variable).await);
    }
    out.print(&page::build(&findings, always_shown, extent));
    exit_code(&findings)
}

/// Reports the result of the last `unstuck rehearse`. It is at worst a warning and never changes the exit code, so a
/// configuration that passed before still does.
fn check_last_rehearsal(last: &LastRehearsalResult) -> DoctorFinding {
    let what = format!("rehearsal: {}", last.text);
    if last.standing == LastRehearsalStatus::Agreed {
        return DoctorFinding::check_passed(what);
    }
    DoctorFinding {
        standing: DoctorCheckOutcome::Warning,
        what,
        fix: Some("run unstuck rehearse".to_owned()),
    }
}

/// Returns the exit code. A failed check takes precedence over one that could not be completed.
fn exit_code(findings: &[DoctorFinding]) -> ExitCode {
    let any = |standing| findings.iter().any(|finding| finding.standing == standing);
    if any(DoctorCheckOutcome::Wrong) {
        ExitCode::Finding
    } else if any(DoctorCheckOutcome::NotKnown) {
        ExitCode::NotKnown
    } else {
        ExitCode::Ok
    }
}

fn check_configuration(settings: &Settings) -> DoctorFinding {
    let file = settings.file.as_ref().map_or_else(
        || "no file found, so the defaults are used".to_owned(),
        |file| file.display().to_string(),
    );
    match &settings.environment {
        Some(place) => DoctorFinding::check_passed(format!(
            "configuration: {file}; environment {place} ({})",
            place.kind.banner_label()
        )),
        None => DoctorFinding::check_failed(
            format!("configuration: {file}; no environment is configured"),
            "add [environments.NAME], as in unstuck.example.toml. The name must match the \
             one installed in the database",
        ),
    }
}

fn check_operator_name(settings: &Settings) -> DoctorFinding {
    let acting = match settings.acting {
        WriteMode::On => "changes are allowed (--act)",
        WriteMode::Off => "lookups only (no --act)",
    };
    if settings.operator.as_str() == "unnamed" {
        DoctorFinding::check_failed(
            format!("operator: no name is set; {acting}"),
            format!(
                "set {OPERATOR_VARIABLE} to your name, which is stored with your holds and notes"
            ),
        )
    } else {
        DoctorFinding::check_passed(format!("operator: {}; {acting}", settings.operator))
    }
}

/// Connects and polls once, and returns the results of all database checks.
async fn check_database(store: &ServiceStore, settings: &Settings) -> Vec<DoctorFinding> {
    let mut facts = match store.connect().await {
        Ok(facts) => facts,
        Err(error) => return vec![database::report_connection_failure(&error, settings)],
    };
    if settings.responses.is_some() {
        responses::hide_disabled_response_table_queries(&mut facts);
    }
    let mut findings = database::check_database_server_setup(&facts, settings);
    findings.extend(facts.unmapped_key_stores.iter().map(|table| DoctorFinding {
        standing: DoctorCheckOutcome::Warning,
        what: format!("table {table} {UNMAPPED_KEY_TABLE_MESSAGE}"),
        fix: Some(UNMAPPED_KEY_TABLE_ADVICE.to_owned()),
    }));
    if facts.environment.is_some() {
        findings.push(database::check_installed_schema(
            store.installed_schema_differences().await,
        ));
    }
    findings.extend(database::report_mapping_problems(
        store.table_mapping_problems().await,
    ));
    let records = store.check_idempotency_mapping().await;
    findings.extend(database::report_mapping_problems(
        records.map(IdempotencyMappingProblems::into_problem_list),
    ));
    let unanswered = |why: String| {
        DoctorFinding::not_known(
            why,
            "see the error above. A slow poll is often caused by a missing index",
        )
    };
    match store.poll().await {
        Ok(mut snapshot) => {
            let checker = RuleChecker::default();
            if !settings.rules.own.is_empty() {
                Box::pin(checker.run(store, &snapshot, RunKind::Trial)).await;
                checker.add_to_snapshot(store, &mut snapshot);
            }
            findings.push(database::check_clock_skew(
                snapshot.db_now,
                clock::now(),
                settings.policy.skew,
            ));
            if settings.responses.is_none() {
                findings.extend(responses::advice_to_enable_409_and_422_rates(&snapshot));
            }
            findings.extend(rules::check_custom_rules(
                &settings.rules,
                &facts,
                &snapshot.rules,
            ));
            findings.extend(
                snapshot
                    .failed_queries()
                    .first()
                    .map(|(_, why)| unanswered(format!("test poll: {why}"))),
            );
            findings.extend(
                snapshot
                    .warnings
                    .into_iter()
                    .map(|warning| DoctorFinding::not_known(warning.what, warning.next)),
            );
            let fix = "check each of these settings in the configuration file, then remove it from \
             not_confirmed";
            // The schema version has a line of its own.
            findings.extend(
                snapshot
                    .remarks
                    .into_iter()
                    .filter(|remark| !matches!(remark, Remark::SchemaVersion(_)))
                    .map(|remark| DoctorFinding::not_known(remark.to_string(), fix)),
            );
        }
        Err(error) => findings.push(unanswered(format!("test poll: {error}"))),
    }
    let later = store
        .unmapped_paid_order_statuses()
        .await
        .unwrap_or_default();
    findings.extend(later.iter().map(|status| {
        DoctorFinding::check_passed(format!(
            "order status {status} follows payment and raises no alarm. Add it to `paid` in \
             the mapping's orders"
        ))
    }));
    findings.extend(database::report_missing_indexes(
        store.missing_indexes().await,
    ));
    findings
}

#[cfg(test)]
mod tests;
