//! `unstuck doctor`: checks the configuration, the database and the providers. Every problem comes
//! with its fix.

mod database;
mod features;
mod providers;
mod responses;
mod rules;

use super::out::{ExitCode, Out};
use super::rehearse::last_result::LastResult;
use crate::cli::connect;
use config::settings::{OPERATOR, Settings};
use console::world::Acting;
use engine::clock;
use guard::server::{KEY_STORE_FIX, UNMAPPED_KEY_STORE};
use mapping::own_rules::Replacement;
use pgconnect::Variable;
use rehearsal::summary::Standing;
use store::postgres::PgStore;
use store::record_checks::RecordProblems;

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

impl CheckState {
    /// The position of a problem in the output, or `None` if it is no problem.
    fn urgency(self) -> Option<u8> {
        match self {
            Self::Wrong => Some(0),
            Self::NotKnown => Some(1),
            Self::Warning => Some(2),
            Self::Good | Self::Off => None,
        }
    }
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

/// The checks that are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    Problems,
    Everything,
}

/// Runs every check. It prints the problems first, and then what was checked and for whom.
pub async fn run(
    settings: &Settings,
    detail: Detail,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> ExitCode {
    let mut findings = vec![configuration(settings), person(settings)];
    findings.extend(LastResult::of(settings, variable).map(|last| rehearsal(&last)));
    let always_shown = findings.len();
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
    let (problems, others): (Vec<_>, Vec<_>) = findings
        .iter()
        .enumerate()
        .partition(|(_, one)| one.standing.urgency().is_some());
    let mut shown: Vec<&Finding> = problems.into_iter().map(|(_, one)| one).collect();
    shown.sort_by_key(|one| one.standing.urgency());
    let is_shown = |(nth, one): &(usize, &Finding)| {
        *nth < always_shown || one.what.starts_with("actions:") || detail == Detail::Everything
    };
    let (listed, hidden): (Vec<_>, Vec<_>) = others.into_iter().partition(is_shown);
    shown.extend(listed.into_iter().map(|(_, one)| one));
    for finding in shown {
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
    if !hidden.is_empty() {
        let passed = hidden
            .iter()
            .filter(|(_, one)| one.standing == CheckState::Good)
            .count();
        out.line(&format!(
            "Other checks passed: {passed}. Features that are off: {}. To list them, add --verbose.",
            hidden.len() - passed
        ));
    }
    code(&findings)
}

/// No result of a rehearsal changes the exit code, so a configuration that passed before still does.
fn rehearsal(last: &LastResult) -> Finding {
    let what = format!("rehearsal: {}", last.text);
    if last.standing == Standing::Agreed {
        return Finding::good(what);
    }
    Finding {
        standing: CheckState::Warning,
        what,
        fix: Some("run unstuck rehearse".to_owned()),
    }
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
    findings.extend(facts.unmapped_key_stores.iter().map(|table| Finding {
        standing: CheckState::Warning,
        what: format!("table {table} {UNMAPPED_KEY_STORE}"),
        fix: Some(KEY_STORE_FIX.to_owned()),
    }));
    if facts.environment.is_some() {
        findings.push(database::installed(store.differences().await));
    }
    findings.extend(database::mapping(store.mapping_problems().await));
    let records = store.record_problems().await;
    findings.extend(database::mapping(records.map(RecordProblems::all)));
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
