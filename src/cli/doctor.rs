//! `unstuck doctor`: checks the configuration, the database and the providers. Every problem comes
//! with its fix.

mod database;
mod features;
mod providers;
mod responses;
mod rules;

use super::out::{ExitCode, Out};
use crate::cli::connect;
use config::settings::{OPERATOR, Settings};
use console::world::Acting;
use engine::clock;
use mapping::own_rules::Replacement;
use pgconnect::Variable;
use store::postgres::PgStore;

/// The result of one check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckState {
    /// The check passed.
    Good,
    /// The feature is not available on these tables, which is not an error.
    Off,
    /// A risk that the configuration cannot remove. It does not change the exit code.
    Warning,
    /// The check failed, and the fix is known.
    Wrong,
    /// The check could not be completed.
    NotKnown,
}

/// One line of the output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub standing: CheckState,
    /// The subject of the check and its result.
    pub what: String,
    pub fix: Option<String>,
}

impl Finding {
    /// A check that passed.
    pub fn good(what: impl Into<String>) -> Self {
        Self {
            standing: CheckState::Good,
            what: what.into(),
            fix: None,
        }
    }

    pub fn wrong(what: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            standing: CheckState::Wrong,
            what: what.into(),
            fix: Some(fix.into()),
        }
    }

    /// A check that could not be completed, with advice on how to complete it.
    pub fn not_known(what: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            standing: CheckState::NotKnown,
            what: what.into(),
            fix: Some(fix.into()),
        }
    }
}

/// Runs every check and prints the results.
pub async fn run(settings: &Settings, variable: Variable<'_>, out: &mut Out<'_>) -> ExitCode {
    let mut findings = vec![configuration(settings), person(settings)];
    let store = match connect::patient_store(settings) {
        Ok(store) => {
            findings.extend(database(&store, settings).await);
            store.facts().map(|_| store)
        }
        Err(error) => {
            findings.push(database::no_store(&error, settings));
            None
        }
    };
    findings.extend(Box::pin(providers::findings(settings, store.as_ref(), variable)).await);
    if let Some(config) = &settings.responses {
        findings.extend(responses::findings(config, variable).await);
    }
    for finding in &findings {
        let sign = match finding.standing {
            CheckState::Good => "ok",
            CheckState::Off => "--",
            CheckState::Warning => " !",
            CheckState::Wrong => "!!",
            CheckState::NotKnown => " ?",
        };
        out.line(&format!("{sign}  {}", finding.what));
        if let Some(fix) = &finding.fix {
            out.line(&format!("      fix: {fix}"));
        }
    }
    code(&findings)
}

/// Returns the exit code. A failed check takes precedence over one that could not be completed.
fn code(findings: &[Finding]) -> ExitCode {
    let any = |standing| findings.iter().any(|finding| finding.standing == standing);
    if any(CheckState::Wrong) {
        ExitCode::Finding
    } else if any(CheckState::NotKnown) {
        ExitCode::NotKnown
    } else {
        ExitCode::Ok
    }
}

fn configuration(settings: &Settings) -> Finding {
    let file = settings.file.as_ref().map_or_else(
        || "no file found, so the defaults are used".to_owned(),
        |file| file.display().to_string(),
    );
    match &settings.environment {
        Some(place) => Finding::good(format!(
            "configuration: {file}; environment {place} ({})",
            place.kind.band()
        )),
        None => Finding::wrong(
            format!("configuration: {file}; no environment is configured"),
            "add [environments.NAME], as in unstuck.example.toml. The name must match the \
             one installed in the database",
        ),
    }
}

fn person(settings: &Settings) -> Finding {
    let acting = match settings.acting {
        Acting::On => "changes are allowed (--act)",
        Acting::Off => "look-ups only (no --act)",
    };
    if settings.operator.as_str() == "unnamed" {
        Finding::wrong(
            format!("operator: no name is set; {acting}"),
            format!("set {OPERATOR} to your name, which is stored with your holds and notes"),
        )
    } else {
        Finding::good(format!("operator: {}; {acting}", settings.operator))
    }
}

/// Connects and polls once, and returns the results of all database checks.
async fn database(store: &PgStore, settings: &Settings) -> Vec<Finding> {
    let mut facts = match store.connect().await {
        Ok(facts) => facts,
        Err(error) => return vec![database::no_connection(&error, settings)],
    };
    if settings.responses.is_some() {
        responses::drop_table_notes(&mut facts);
    }
    let mut findings = database::facts(&facts, settings);
    if facts.environment.is_some() {
        findings.push(database::installed(store.differences().await));
    }
    findings.extend(database::mapping(store.mapping_problems().await));
    let unanswered = |why: String| {
        Finding::not_known(
            why,
            "see the error above. A slow poll is often caused by a missing index",
        )
    };
    match store.poll().await {
        Ok(snapshot) => {
            findings.push(database::clock(
                snapshot.db_now,
                clock::now(),
                settings.policy.skew,
            ));
            if settings.responses.is_none() {
                findings.extend(responses::how_to_turn_on(&snapshot));
            }
            findings.extend(rules::findings(&settings.rules, &facts, &snapshot.rules));
            findings.extend(
                snapshot
                    .unanswered()
                    .first()
                    .map(|(_, why)| unanswered(format!("test poll: {why}"))),
            );
            findings.extend(
                snapshot
                    .warnings
                    .into_iter()
                    .map(|warning| Finding::not_known(warning.what, warning.next)),
            );
            let fix = "check each of these settings in the configuration file, then remove it from \
             not_confirmed";
            // A schema version mismatch is already reported on its own line.
            let version = store.schema_version().await.ok();
            let replacements = store.replacements().await.unwrap_or_default();
            let left_out: Vec<String> = replacements
                .iter()
                .filter_map(Replacement::warning)
                .collect();
            findings.extend(replacements.iter().map(database::replacement));
            let upgrade = version.and_then(store::version::SchemaVersion::mismatch);
            findings.extend(
                snapshot
                    .remarks
                    .into_iter()
                    .filter(|remark| Some(remark) != upgrade.as_ref() && !left_out.contains(remark))
                    .map(|guesses| Finding::not_known(guesses, fix)),
            );
        }
        Err(error) => findings.push(unanswered(format!("test poll: {error}"))),
    }
    let later = store.later_order_statuses().await.unwrap_or_default();
    findings.extend(later.iter().map(|status| {
        Finding::good(format!(
            "order status {status} follows payment and raises no alarm. Add it to `paid` in \
             the mapping's orders"
        ))
    }));
    findings.extend(database::indexes(store.missing_indexes().await));
    findings
}

#[cfg(test)]
mod tests;
