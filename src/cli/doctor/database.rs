//! The lines of `unstuck doctor` about the database. These functions do no IO.

use std::collections::BTreeMap;

use super::{DoctorCheckOutcome, DoctorFinding};
use config::settings::{Settings, SettingsError};
use guard::server::{DatabaseServerInfo, QueryDisabledReason, advice_to_drop_privileges};
use mapping::readiness::{MappingProblem, MappingProblemSeverity};
use mapping::{IndexNeed, MissingIndex};
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::EnvironmentKind;
use payments::time::{self, Instant, Now, Seconds};

/// Reports that there is no usable database address.
pub fn report_unusable_database_url(error: &SettingsError, settings: &Settings) -> DoctorFinding {
    match error {
        why @ SettingsError::BadAddress(..) => DoctorFinding::check_failed(
            format!("database: {why}"),
            format!("correct {}", settings.database_variable),
        ),
        SettingsError::NoDatabase(_)
        | SettingsError::NoSuchEnvironment { .. }
        | SettingsError::WhichEnvironment { .. }
        | SettingsError::Theme(_)
        | SettingsError::SameDatabase(..) => DoctorFinding::not_known(
            format!("database: {} is not set", settings.database_variable),
            format!(
                "set {} to an address such as postgres://unstuck_console@host/payments",
                settings.database_variable
            ),
        ),
    }
}

/// Warns of an `sslmode` with which somebody on the network could pose as the database.
pub fn warn_of_weak_transport(settings: &Settings) -> Option<DoctorFinding> {
    let warning = settings.database.as_ref().ok()?.transport_warning()?;
    let fix = "remove sslmode from the address, the service file and PGSSLMODE. If your host has \
        its own root certificate, add sslrootcert=FILE";
    Some(DoctorFinding {
        standing: DoctorCheckOutcome::Warning,
        what: format!("database: {warning}"),
        fix: Some(fix.to_owned()),
    })
}

/// Reports that the server was unreachable or refused the connection.
pub fn report_connection_failure(error: &StoreError, settings: &Settings) -> DoctorFinding {
    let variable = &settings.database_variable;
    let fix = match error {
        StoreError::Unreachable { .. } => {
            format!("check the server, the network and the address in {variable}")
        }
        StoreError::Denied { .. } => {
            "grant this database user the operator role that unstuck install names. It is \
             unstuck_operator, followed by the database's name if the server has several"
                .to_owned()
        }
        StoreError::TimedOut { .. } => {
            "try again. If the query still times out, find out which session holds locks on \
             the tables"
                .to_owned()
        }
        StoreError::WrongRule { file, .. } => format!("correct {file}"),
        StoreError::Contract { .. } => "run unstuck init to map your tables".to_owned(),
        StoreError::CannotAnswer { .. } => {
            "check that this is the payment service's database. If it is, run unstuck init"
                .to_owned()
        }
        StoreError::Database { .. } => {
            format!("check the user, password and database name in {variable}")
        }
    };
    DoctorFinding::not_known(format!("database: {error}"), fix)
}

/// Checks what was read from the database server on connecting: the role and its privileges, the table mapping, the
/// environment and the disabled features.
pub fn check_database_server_setup(
    facts: &DatabaseServerInfo,
    settings: &Settings,
) -> Vec<DoctorFinding> {
    let mut findings = vec![
        DoctorFinding::check_passed(format!(
            "database: {} on {}, as role {}",
            facts.database, facts.server, facts.role
        )),
        DoctorFinding::check_passed(format!("mapping: {}", facts.profile)),
        check_environment_matches(facts, settings),
        check_role_privileges(facts),
    ];
    findings.push(match &facts.read_only {
        None => DoctorFinding {
            standing: DoctorCheckOutcome::ActionsAllowed,
            what: "actions: possible, unless listed as off".to_owned(),
            fix: None,
        },
        Some(why) => DoctorFinding::check_failed(
            format!("actions: not possible. {why}"),
            advice_to_enable_actions(facts),
        ),
    });
    findings.extend(report_disabled_features(facts));
    findings
}

/// Returns advice on how to enable the console's write actions. Excess privileges disable them only in a production
/// database.
fn advice_to_enable_actions(facts: &DatabaseServerInfo) -> String {
    if facts.lacks_operator_role {
        return format!(
            "have an administrator run GRANT {} TO \"{}\". Until then the console is read-only",
            facts.operator_role, facts.role
        );
    }
    let production = facts
        .environment
        .as_ref()
        .is_some_and(|place| place.kind == EnvironmentKind::Production);
    let fix = if production
        && facts
            .excess_rights
            .value()
            .is_none_or(|rights| !rights.is_empty())
    {
        "fix the problem on the \"rights\" line above. Until then the \
         console is read-only and lookups are not stored"
    } else {
        "have an administrator run unstuck install --apply --environment NAME --kind KIND. \
         Until then the console is read-only"
    };
    fix.to_owned()
}

fn check_environment_matches(facts: &DatabaseServerInfo, settings: &Settings) -> DoctorFinding {
    match (&facts.environment, &settings.environment) {
        (Some(theirs), Some(ours)) if theirs == ours => DoctorFinding::check_passed(format!(
            "environment: the database and the configuration both say {ours} ({})",
            ours.kind.banner_label()
        )),
        (Some(theirs), Some(ours)) => DoctorFinding::check_failed(
            format!(
                "environment: the database says {theirs} ({}), but the configuration says \
                 {ours} ({})",
                theirs.kind.banner_label(),
                ours.kind.banner_label()
            ),
            "check that you are connected to the intended database, then correct the \
             configuration",
        ),
        (Some(theirs), None) => DoctorFinding::check_failed(
            format!(
                "environment: the database says {theirs}, but the configuration names no \
             environment"
            ),
            format!("add [environments.{theirs}] with its kind to unstuck.toml"),
        ),
        (None, _) => DoctorFinding::not_known(
            "environment: no environment name could be read from the database",
            "have an administrator run unstuck install --apply --environment NAME --kind KIND",
        ),
    }
}

fn check_role_privileges(facts: &DatabaseServerInfo) -> DoctorFinding {
    match &facts.excess_rights {
        DatabaseQueryOutcome::Known { value, .. } if value.is_empty() => {
            DoctorFinding::check_passed(format!(
                "rights: role {} has only SELECT and EXECUTE privileges",
                facts.role
            ))
        }
        DatabaseQueryOutcome::Known { value, .. } => DoctorFinding::check_failed(
            format!(
                "rights: role {} has more privileges than it needs: {}",
                facts.role,
                join_first_five_with_count(value)
            ),
            advice_to_drop_privileges(value, &facts.operator_role),
        ),
        DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
            DoctorFinding::not_known(
                format!("rights: not known ({why})"),
                "allow the role to read pg_catalog",
            )
        }
    }
}

/// Reports whether schema `unstuck` matches what this version installs.
pub fn check_installed_schema(differences: Result<Vec<String>, StoreError>) -> DoctorFinding {
    match differences {
        Ok(none) if none.is_empty() => DoctorFinding::check_passed(
            "schema unstuck: all functions, triggers, tables, privileges and limits match \
             what this version installs",
        ),
        Ok(found) => DoctorFinding::check_failed(
            format!("schema unstuck: {}", join_first_five_with_count(&found)),
            "if you changed the mapping, run unstuck install --apply again. Otherwise find \
             out who changed the schema before anybody uses --act",
        ),
        Err(StoreError::CannotAnswer { why }) => {
            DoctorFinding::check_failed("schema unstuck: installed by a different release", why)
        }
        Err(why) => DoctorFinding::not_known(
            format!("schema unstuck: could not be checked ({why})"),
            "allow the role to read pg_catalog",
        ),
    }
}

/// Converts the problems of the table mapping into findings of `unstuck doctor`. They concern the time zone, the expiry
/// of idempotency records, and omissions in the `[finish]` section.
pub fn report_mapping_problems(
    problems: Result<Vec<MappingProblem>, StoreError>,
) -> Vec<DoctorFinding> {
    let finding = |problem: MappingProblem| DoctorFinding {
        standing: match problem.severity {
            MappingProblemSeverity::Warning => DoctorCheckOutcome::Warning,
            MappingProblemSeverity::Wrong | MappingProblemSeverity::BlocksResumes => {
                DoctorCheckOutcome::Wrong
            }
        },
        what: problem.what,
        fix: Some(problem.fix),
    };
    match problems {
        Ok(problems) => problems.into_iter().map(finding).collect(),
        Err(why) => vec![DoctorFinding::not_known(
            format!("mapping: could not be checked against the rows ({why})"),
            "fix the error above, then run unstuck doctor again",
        )],
    }
}

/// Lists the first five items and counts the rest.
fn join_first_five_with_count(all: &[String]) -> String {
    let shown: Vec<&str> = all.iter().take(5).map(String::as_str).collect();
    match all.len().saturating_sub(shown.len()) {
        0 => shown.join("; "),
        more => format!("{}; and {more} more", shown.join("; ")),
    }
}

/// Lists the features that are off or whose queries failed, with one line per reason.
fn report_disabled_features(facts: &DatabaseServerInfo) -> Vec<DoctorFinding> {
    let mut by_reason: BTreeMap<(QueryDisabledReason, &str), Vec<String>> = BTreeMap::new();
    for off in &facts.off {
        let names = by_reason.entry((off.lack, &off.why)).or_default();
        let name = super::features::describe_feature(&off.query);
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if by_reason.is_empty() {
        return vec![DoctorFinding::check_passed(
            "queries: all queries and rules can run on these tables",
        )];
    }
    let fix = "correct the mapping, the rule file or the table. Until then the features whose queries \
     failed show NOT KNOWN";
    let line = |((lack, why), names): ((QueryDisabledReason, &str), Vec<String>)| match (
        lack,
        names.join(", "),
    ) {
        (QueryDisabledReason::Off, names) => DoctorFinding {
            standing: DoctorCheckOutcome::Off,
            what: format!("off: {names}: {why}"),
            fix: None,
        },
        (QueryDisabledReason::Failed, names) => {
            DoctorFinding::not_known(format!("queries: failed for {names}: {why}"), fix)
        }
    };
    by_reason.into_iter().map(line).collect()
}

/// Checks the difference between this machine's clock and the database's. Operators' holds, leases and provider
/// lookups expire by the database's clock.
pub fn check_clock_skew(theirs: Instant, ours: Now, allowed: Seconds) -> DoctorFinding {
    let apart = time::age(theirs, ours.0).max(time::time_until(theirs, ours.0));
    if apart > allowed {
        DoctorFinding::check_failed(
            format!(
                "clocks: this machine and the database are {} apart",
                time::format_duration(apart)
            ),
            "synchronise both clocks with NTP. A lookup is timestamped by this machine, but \
             the database checks its age by its own clock",
        )
    } else {
        DoctorFinding::check_passed(format!(
            "clocks: this machine and the database are {} apart (up to {} is allowed)",
            time::format_duration(apart),
            time::format_duration(allowed)
        ))
    }
}

fn index_finding(index: MissingIndex) -> DoctorFinding {
    let (standing, what) = match index.need {
        IndexNeed::Required => (DoctorCheckOutcome::Wrong, "an index is missing"),
        IndexNeed::Optional => (DoctorCheckOutcome::Warning, "an index would lower the load"),
    };
    DoctorFinding {
        standing,
        ..DoctorFinding::check_failed(format!("indexes: {what}: {}", index.why), index.definition)
    }
}

/// Lists the missing indexes, each with the statement that creates it.
pub fn report_missing_indexes(
    missing: Result<Vec<MissingIndex>, StoreError>,
) -> Vec<DoctorFinding> {
    match missing {
        Ok(none) if none.is_empty() => {
            vec![DoctorFinding::check_passed(
                "indexes: none is missing on this server",
            )]
        }
        Ok(missing) => missing.into_iter().map(index_finding).collect(),
        Err(why) => vec![DoctorFinding::not_known(
            format!("indexes: {why}"),
            "fix the error above, then run unstuck doctor again",
        )],
    }
}
