//! What the doctor says about the database: pure sentences over what was learned.

use std::collections::BTreeMap;

use super::{CheckState, Finding};
use crate::cli::settings::{Settings, SettingsError};
use guard::snapshot::{Lack, ServerFacts};
use guard::store_error::StoreError;
use payments::answer::Answer;
use payments::environment::EnvironmentKind;
use payments::time::{self, Instant, Now, Seconds};
use store::indexes::Index;

/// Nothing could be tried.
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

/// The server could not be reached, or would not have us.
pub fn no_connection(error: &StoreError, settings: &Settings) -> Finding {
    let variable = &settings.database_variable;
    let fix = match error {
        StoreError::Unreachable { .. } => {
            format!("check the server, the network and the address in {variable}")
        }
        StoreError::Denied { .. } => {
            "grant the role unstuck_operator (see: unstuck install --print)".to_owned()
        }
        StoreError::TimedOut { .. } => {
            "try again; if it stays so, ask who holds the locks".to_owned()
        }
        StoreError::WrongRule { file, .. } => format!("correct {file}"),
        StoreError::Contract { .. } => "describe your tables: unstuck init".to_owned(),
        StoreError::CannotAnswer { .. } => {
            "is this the payment service's database? If it is: unstuck init".to_owned()
        }
        StoreError::Database { .. } => format!("check user, password and database in {variable}"),
    };
    Finding::not_known(format!("database: {error}"), fix)
}

/// What was learned on connecting.
pub fn facts(facts: &ServerFacts, settings: &Settings) -> Vec<Finding> {
    let mut findings = vec![
        Finding::good(format!(
            "database: {} on {}, as role {}",
            facts.database, facts.server, facts.role
        )),
        Finding::good(format!("profile: {}", facts.profile)),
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

/// What brings the actions back. Rights are the reason only where the database says it is production.
fn fix_of_actions(facts: &ServerFacts) -> &'static str {
    let production = facts
        .environment
        .as_ref()
        .is_some_and(|place| place.kind == EnvironmentKind::Production);
    if production
        && facts
            .excess_rights
            .value()
            .is_none_or(|rights| !rights.is_empty())
    {
        "see rights, above; until then the console reads, and look-ups are not stored"
    } else {
        "an administrator runs: unstuck install --apply --environment NAME --kind KIND; until then the console reads"
    }
}

fn environment(facts: &ServerFacts, settings: &Settings) -> Finding {
    match (&facts.environment, &settings.environment) {
        (Some(theirs), Some(ours)) if theirs == ours => Finding::good(format!(
            "environment: both sides say {ours} ({})",
            ours.kind.band()
        )),
        (Some(theirs), Some(ours)) => Finding::wrong(
            format!(
                "environment: the database says {theirs} ({}), the configuration {ours} ({})",
                theirs.kind.band(),
                ours.kind.band()
            ),
            "make sure that you are where you think you are; then correct the configuration",
        ),
        (Some(theirs), None) => Finding::wrong(
            format!("environment: the database says {theirs}, the configuration names none"),
            format!("write [environments.{theirs}] with its kind into unstuck.toml"),
        ),
        (None, _) => Finding::not_known(
            "environment: the database does not say what it is",
            "an administrator names it: unstuck install --apply --environment NAME --kind KIND",
        ),
    }
}

fn rights(facts: &ServerFacts) -> Finding {
    match &facts.excess_rights {
        Answer::Known { value, .. } if value.is_empty() => Finding::good(format!(
            "rights: role {} may SELECT and EXECUTE, nothing else",
            facts.role
        )),
        Answer::Known { value, .. } => Finding::wrong(
            format!(
                "rights: role {} may do more than it needs: {}",
                facts.role,
                few(value)
            ),
            "connect as a role that is only a member of unstuck_operator: then the console cannot remove anything, \
             whatever happens",
        ),
        Answer::NotKnown { why } | Answer::Off { why } => Finding::not_known(
            format!("rights: not known ({why})"),
            "let the role read pg_catalog",
        ),
    }
}

/// Whether schema `unstuck` is what this version installs.
pub fn installed(differences: Result<Vec<String>, StoreError>) -> Finding {
    match differences {
        Ok(none) if none.is_empty() => Finding::good(
            "schema unstuck: every function, trigger, table, right and limit is as this version installs it",
        ),
        Ok(found) => Finding::wrong(
            format!("schema unstuck: {}", few(&found)),
            "if you changed the mapping, install it again: unstuck install --apply; \
             otherwise find out who changed it before anybody acts",
        ),
        Err(StoreError::CannotAnswer { why }) => {
            Finding::wrong("schema unstuck: it is not of this release", why)
        }
        Err(why) => Finding::not_known(
            format!("schema unstuck: not compared ({why})"),
            "let the role read pg_catalog",
        ),
    }
}

/// The first few, and how many more.
fn few(all: &[String]) -> String {
    let shown: Vec<&str> = all.iter().take(5).map(String::as_str).collect();
    match all.len().saturating_sub(shown.len()) {
        0 => shown.join("; "),
        more => format!("{}; and {more} more", shown.join("; ")),
    }
}

/// Questions with the same reason stand in one line.
fn panels(facts: &ServerFacts) -> Vec<Finding> {
    let mut by_reason: BTreeMap<(Lack, &str), Vec<&str>> = BTreeMap::new();
    for off in &facts.off {
        by_reason
            .entry((off.lack, &off.why))
            .or_default()
            .push(&off.question);
    }
    if by_reason.is_empty() {
        return vec![Finding::good(
            "contract: every question and every invariant can be asked",
        )];
    }
    let fix = "the panels say NOT KNOWN; correct the file or the schema, or live without them";
    let line = |((lack, why), names): ((Lack, &str), Vec<&str>)| match (lack, names.join(", ")) {
        (Lack::Off, names) => Finding {
            standing: CheckState::Off,
            what: format!("off: {names}: {why}"),
            fix: None,
        },
        (Lack::Failed, names) => {
            Finding::not_known(format!("contract: {names} not asked: {why}"), fix)
        }
    };
    by_reason.into_iter().map(line).collect()
}

/// The difference of the two clocks: holds, leases and evidence are judged by the database's.
pub fn clock(theirs: Instant, ours: Now, allowed: Seconds) -> Finding {
    let apart = time::age(theirs, ours.0).max(time::until(theirs, ours.0));
    if apart > allowed {
        Finding::wrong(
            format!(
                "clocks: this machine and the database are {} apart",
                time::words(apart)
            ),
            "set both by NTP: a look-up is dated here and judged there",
        )
    } else {
        Finding::good(format!(
            "clocks: {} apart, {} allowed",
            time::words(apart),
            time::words(allowed)
        ))
    }
}

/// Missing indexes, each with the statement that makes it.
pub fn indexes(missing: Result<Vec<Index>, StoreError>) -> Vec<Finding> {
    let wrong = |index: Index| {
        Finding::wrong(
            format!("indexes: one is missing: {}", index.why),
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
            "read the reason above",
        )],
    }
}
