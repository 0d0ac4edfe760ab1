//! The lines of `unstuck doctor` about the database. These functions do no IO.

use std::collections::BTreeMap;

use super::{CheckState, Finding};
use config::settings::{Settings, SettingsError};
use guard::server::{DisabledReason, ServerFacts, revoke_from_public};
use mapping::Index;
use mapping::own_rules::Replacement;
use mapping::readiness::{Problem, Severity};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::environment::EnvironmentKind;
use payments::time::{self, Instant, Now, Seconds};

/// Reports that there is no usable database address.
pub fn no_store(error: &SettingsError, settings: &Settings) -> Finding {
    match error {
        why @ SettingsError::BadAddress(..) => Finding::wrong(
            format!("database: {why}"),
            format!("correct {}", settings.database_variable),
        ),
        SettingsError::NoDatabase(_)
        | SettingsError::NoSuchEnvironment { .. }
        | SettingsError::WhichEnvironment { .. }
        | SettingsError::Theme(_)
        | SettingsError::SameDatabase(..) => Finding::not_known(
            format!("database: {} is not set", settings.database_variable),
            format!(
                "set {} to an address such as postgres://unstuck_console@host/payments",
                settings.database_variable
            ),
        ),
    }
}

/// Reports that the server was unreachable or refused the connection.
pub fn no_connection(error: &StoreError, settings: &Settings) -> Finding {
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
    Finding::not_known(format!("database: {error}"), fix)
}

/// Reports the facts that were read on connecting.
pub fn facts(facts: &ServerFacts, settings: &Settings) -> Vec<Finding> {
    let mut findings = vec![
        Finding::good(format!(
            "database: {} on {}, as role {}",
            facts.database, facts.server, facts.role
        )),
        Finding::good(format!("mapping: {}", facts.profile)),
        environment(facts, settings),
        rights(facts),
    ];
    findings.push(match &facts.read_only {
        None => Finding::good("actions: possible, unless listed as off"),
        Some(why) => Finding::wrong(
            format!("actions: not possible. {why}"),
            fix_of_actions(facts),
        ),
    });
    findings.extend(panels(facts));
    findings
}

/// Returns how to enable actions. Excess privileges disable them only in a production database.
fn fix_of_actions(facts: &ServerFacts) -> String {
    let why = facts.read_only.as_deref().unwrap_or_default();
    if why.contains("is not an operator")
        || why.contains(&format!("GRANT {} TO", facts.operator_role))
    {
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
         console is read-only and look-ups are not stored"
    } else {
        "have an administrator run unstuck install --apply --environment NAME --kind KIND. \
         Until then the console is read-only"
    };
    fix.to_owned()
}

fn environment(facts: &ServerFacts, settings: &Settings) -> Finding {
    match (&facts.environment, &settings.environment) {
        (Some(theirs), Some(ours)) if theirs == ours => Finding::good(format!(
            "environment: the database and the configuration both say {ours} ({})",
            ours.kind.band()
        )),
        (Some(theirs), Some(ours)) => Finding::wrong(
            format!(
                "environment: the database says {theirs} ({}), but the configuration says \
                 {ours} ({})",
                theirs.kind.band(),
                ours.kind.band()
            ),
            "check that you are connected to the intended database, then correct the \
             configuration",
        ),
        (Some(theirs), None) => Finding::wrong(
            format!(
                "environment: the database says {theirs}, but the configuration names no \
             environment"
            ),
            format!("add [environments.{theirs}] with its kind to unstuck.toml"),
        ),
        (None, _) => Finding::not_known(
            "environment: no environment name could be read from the database",
            "have an administrator run unstuck install --apply --environment NAME --kind KIND",
        ),
    }
}

fn rights(facts: &ServerFacts) -> Finding {
    match &facts.excess_rights {
        Answer::Known { value, .. } if value.is_empty() => Finding::good(format!(
            "rights: role {} has only SELECT and EXECUTE privileges",
            facts.role
        )),
        Answer::Known { value, .. } => Finding::wrong(
            format!(
                "rights: role {} has more privileges than it needs: {}",
                facts.role,
                few(value)
            ),
            fix_of_rights(value, &facts.operator_role),
        ),
        Answer::NotKnown { why } | Answer::Off { why } => Finding::not_known(
            format!("rights: not known ({why})"),
            "allow the role to read pg_catalog",
        ),
    }
}

/// Returns how to lose the excess privileges. One that every role has cannot be avoided by
/// connecting as another, and PostgreSQL 14 gives every role CREATE on schema `public`.
fn fix_of_rights(excess: &[String], operator_role: &str) -> String {
    let revoke = |right: &String| {
        if let Some(statement) = revoke_from_public(right) {
            return Some(format!("have an administrator run: {statement}"));
        }
        let schema = right
            .strip_prefix("CREATE on schema ")?
            .strip_suffix(" (through PUBLIC)")?;
        Some(format!(
            "grant CREATE to the roles that create tables there, then have an administrator run: \
             REVOKE CREATE ON SCHEMA {schema} FROM PUBLIC"
        ))
    };
    let mut fixes: Vec<String> = excess.iter().filter_map(revoke).collect();
    if fixes.len() < excess.len() {
        let connect = format!(
            "connect as a role that is a member of {operator_role} and has no other privileges, \
             so that the console can never delete anything"
        );
        fixes.insert(0, connect);
    }
    fixes.join(". Also ")
}

/// Reports whether schema `unstuck` matches what this version installs.
pub fn installed(differences: Result<Vec<String>, StoreError>) -> Finding {
    match differences {
        Ok(none) if none.is_empty() => Finding::good(
            "schema unstuck: all functions, triggers, tables, privileges and limits match \
             what this version installs",
        ),
        Ok(found) => Finding::wrong(
            format!("schema unstuck: {}", few(&found)),
            "if you changed the mapping, run unstuck install --apply again. Otherwise find \
             out who changed the schema before anybody uses --act",
        ),
        Err(StoreError::CannotAnswer { why }) => {
            Finding::wrong("schema unstuck: installed by a different release", why)
        }
        Err(why) => Finding::not_known(
            format!("schema unstuck: could not be checked ({why})"),
            "allow the role to read pg_catalog",
        ),
    }
}

/// Reports the time zone, the expiry and the gaps of `[finish]`.
pub fn mapping(problems: Result<Vec<Problem>, StoreError>) -> Vec<Finding> {
    let finding = |problem: Problem| Finding {
        standing: match problem.severity {
            Severity::Warning => CheckState::Warning,
            Severity::Wrong | Severity::BlocksResumes => CheckState::Wrong,
        },
        what: problem.what,
        fix: Some(problem.fix),
    };
    match problems {
        Ok(problems) => problems.into_iter().map(finding).collect(),
        Err(why) => vec![Finding::not_known(
            format!("mapping: could not be checked against the rows ({why})"),
            "fix the error above, then run unstuck doctor again",
        )],
    }
}

/// Reports whether a file of `--queries` is used.
pub fn replacement(replacement: &Replacement) -> Finding {
    match replacement {
        Replacement::Used { file } => {
            Finding::good(format!("query files: {file} replaces the built-in one"))
        }
        Replacement::LeftOut { file, why } => Finding::wrong(
            format!("query files: {file} is not used: {why}"),
            "correct the file, or remove it from the folder of --queries",
        ),
    }
}

/// Lists the first five items and counts the rest.
fn few(all: &[String]) -> String {
    let shown: Vec<&str> = all.iter().take(5).map(String::as_str).collect();
    match all.len().saturating_sub(shown.len()) {
        0 => shown.join("; "),
        more => format!("{}; and {more} more", shown.join("; ")),
    }
}

/// Lists the features that are off or whose queries failed, with one line per reason.
fn panels(facts: &ServerFacts) -> Vec<Finding> {
    let mut by_reason: BTreeMap<(DisabledReason, &str), Vec<String>> = BTreeMap::new();
    for off in &facts.off {
        let names = by_reason.entry((off.lack, &off.why)).or_default();
        let name = super::features::describe(&off.query);
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if by_reason.is_empty() {
        return vec![Finding::good(
            "queries: all queries and rules can run on these tables",
        )];
    }
    let fix = "correct the mapping, the rule file or the table. Until then the features whose queries \
     failed show NOT KNOWN";
    let line = |((lack, why), names): ((DisabledReason, &str), Vec<String>)| match (
        lack,
        names.join(", "),
    ) {
        (DisabledReason::Off, names) => Finding {
            standing: CheckState::Off,
            what: format!("off: {names}: {why}"),
            fix: None,
        },
        (DisabledReason::Failed, names) => {
            Finding::not_known(format!("queries: failed for {names}: {why}"), fix)
        }
    };
    by_reason.into_iter().map(line).collect()
}

/// Checks the difference between the two clocks. Holds, leases and look-ups expire by the
/// database's clock.
pub fn clock(theirs: Instant, ours: Now, allowed: Seconds) -> Finding {
    let apart = time::age(theirs, ours.0).max(time::until(theirs, ours.0));
    if apart > allowed {
        Finding::wrong(
            format!(
                "clocks: this machine and the database are {} apart",
                time::format_duration(apart)
            ),
            "synchronise both clocks with NTP. A look-up is timestamped by this machine, but \
             the database checks its age by its own clock",
        )
    } else {
        Finding::good(format!(
            "clocks: this machine and the database are {} apart (up to {} is allowed)",
            time::format_duration(apart),
            time::format_duration(allowed)
        ))
    }
}

/// Lists the missing indexes, each with the statement that creates it.
pub fn indexes(missing: Result<Vec<Index>, StoreError>) -> Vec<Finding> {
    let wrong = |index: Index| {
        Finding::wrong(
            format!("indexes: an index is missing: {}", index.why),
            index.definition,
        )
    };
    match missing {
        Ok(none) if none.is_empty() => {
            vec![Finding::good("indexes: none is missing on this server")]
        }
        Ok(missing) => missing.into_iter().map(wrong).collect(),
        Err(why) => vec![Finding::not_known(
            format!("indexes: {why}"),
            "fix the error above, then run unstuck doctor again",
        )],
    }
}
