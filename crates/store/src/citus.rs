//! What is different on Citus. The console reads there, and keeps look-ups, notes and escalations.
//!
//! Written from the source of Citus 12. The tests run it on a PostgreSQL that poses as one.

use super::install::Script;
use super::library;
use super::mapping::{self, Mapping, with_entries};
use super::options::StoreOptions;
use super::profile::{Installed, Profile};
use super::question::Question;
use guard::store_error::StoreError;
use payments::rule::Severity;

/// The install script for Citus. The rights on the service's tables come last: after a statement that reached all shards
/// at once, Citus creates no function in the same transaction.
///
/// # Errors
/// With a mapping: no connection, or a table that is not there.
pub async fn script(
    mapping: Option<&Mapping>,
    options: &StoreOptions,
) -> Result<Script, StoreError> {
    let grants = match mapping {
        Some(mapping) => mapping::install::grants_to_readers(mapping, options).await?,
        None => library::install(&["readers"]),
    };
    Ok(Script {
        text: [
            library::install(&["citus_first", "roles", "log", "evidence", "citus", "rights"]),
            grants,
        ]
        .join("\n"),
    })
}

/// Puts every reference table behind a WITH entry of its own name, as a mapping's tables are.
///
/// Citus joins shards only by their distribution column. Where that fails, it copies WITH entries to one server and joins there.
pub(super) fn copy_when_needed(profile: &mut Profile) {
    let questions = profile.questions.values_mut().flatten();
    for checked in questions.chain(profile.rules.iter_mut().map(|file| &mut file.checked)) {
        let is_read = |table: &&String| checked.sql.contains(&format!(" {table} "));
        let entry = |table| format!("{table} AS NOT MATERIALIZED (SELECT * FROM {table})");
        let entries: Vec<String> = profile.tables.iter().filter(is_read).map(entry).collect();
        checked.sql = with_entries(&entries, &checked.sql).into();
    }
}

/// Turns off what Citus refuses to plan.
/// Signals, critical rules and what people wrote stay NOT KNOWN: without them nothing is OK.
pub(super) fn turn_off_refused(profile: &mut Profile) {
    let may_be_off =
        |question: Question| question != Question::Pulse && question.needs() == Installed::No;
    for (_, statement) in profile
        .questions
        .iter_mut()
        .filter(|(question, _)| may_be_off(**question))
    {
        if let Some(why) = statement.as_ref().err().and_then(refusal) {
            *statement = Err(StoreError::CannotAnswer { why });
        }
    }
    profile.rules.retain(|file| {
        let why = file
            .unfit
            .as_ref()
            .filter(|_| file.rule.severity != Severity::Critical)
            .and_then(refusal);
        why.map(|why| profile.rules_off.push((file.rule.clone(), why)))
            .is_none()
    });
}

fn refusal(error: &StoreError) -> Option<String> {
    let StoreError::Database { sqlstate, meaning } = error else {
        return None;
    };
    (sqlstate == "0A000").then(|| meaning.clone())
}
