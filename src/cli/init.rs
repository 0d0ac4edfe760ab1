//! `unstuck init`: finds the payments in a database nobody described, and writes the mapping into the configuration.
//!
//! It only reads the database. What a person wrote in the configuration stays.

mod ask;
mod commented;
mod json;
mod show;
mod write;

use std::path::PathBuf;

use super::args::{Common, InitArgs};
use super::config::{self, ConfigInputs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::settings::{Settings, connect};
use ask::Answers;
use guard::snapshot::Signal;
use payments::time::{age, words};
use store::address::Variable;
use store::discover::Discovery;

/// What is written at the top of a new configuration.
const NEW_FILE: &str =
    "## What the console knows of this database: written by unstuck init, yours to change.\n\n";

/// Looks, asks, writes, and says how many payments are open right now.
pub async fn run(
    args: &InitArgs,
    common: &Common,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let store = connect::store(settings)?;
    let mut found = store.discover().await?;
    if args.json {
        out.json(&json::document(&found.proposal));
        return Ok(ExitCode::Ok);
    }
    if found.proposal.payments.is_none() && found.proposal.records.is_none() {
        return Err(Failure::finding(nothing_found(&found)));
    }
    for line in show::lines(&found) {
        out.line(&line);
    }
    if !args.yes && !args.print {
        let mut answers = Answers {
            input: &mut std::io::BufReader::new(std::io::stdin()),
        };
        if let Some(table) = ask::payments_table(&mut found, &mut answers, out) {
            store.propose_mapping(&mut found, Some(&table)).await;
        }
        ask::all(&mut found, &mut answers, out);
    }
    found.keep_unnamed();
    let finish = store.propose_finish(&found).await;

    let file = config::find(common.config.as_deref(), &ConfigInputs::usual(variable));
    let before = file
        .as_deref()
        .filter(|file| file.exists())
        .map(config::text_of)
        .transpose()?;
    let place = file.unwrap_or_else(|| PathBuf::from("unstuck.toml"));
    let name = settings.mapping.as_ref().map_or_else(
        || schema_name(&found.database),
        |mapping| mapping.name.clone(),
    );
    let write::Merged {
        text,
        added,
        suggestions,
    } = write::add(
        before.as_deref().unwrap_or(""),
        &name,
        &found.proposal,
        &finish,
    )
    .map_err(|why| Failure::finding(format!("{}: nothing was changed: {why}", place.display())))?;
    let text = if before.is_none() {
        [NEW_FILE, &text].concat()
    } else {
        text
    };
    // What cannot be read back is not written.
    let config = config::read(&place, &text, &config::text_of)?;
    if args.print {
        out.block(&text);
        return Ok(ExitCode::Ok);
    }
    if let Err(why) = right_now(&Settings::resolve(common, config, variable)?, out).await {
        out.line(&format!(
            "What is open right now, and at what cost, is not known: {why}"
        ));
    }
    if !suggestions.is_empty() {
        out.line("Resume can also use these lines. They were not written; copy those that fit:");
        out.block(&suggestions);
    }
    if added.is_empty() {
        out.line(&format!(
            "{} describes this database already; nothing was changed.",
            place.display()
        ));
    } else {
        let failed =
            |why| Failure::finding(format!("{}: nothing was changed: {why}", place.display()));
        write::save(&place, &text).map_err(failed)?;
        if text.contains(&format!("# {}]", commented::finish_heading(&name))) {
            out.line(
                "Resume writes nothing to your tables until you turn on the commented-out lines.",
            );
        }
        out.line(&format!(
            "Added to {}. Start the console: unstuck",
            place.display()
        ));
    }
    Ok(ExitCode::Ok)
}

fn nothing_found(found: &Discovery) -> String {
    let tables = found.all;
    format!(
        "Nothing in {} looks like payments: {tables} tables and views may be read with this login. Is it the right \
         database, and may the login read its tables? GRANT SELECT ON … TO the login; or describe the tables in \
         unstuck.toml",
        found.database
    )
}

/// The name of a new schema: that of the database, as a heading can have it.
fn schema_name(database: &str) -> String {
    let plain = |c: char| {
        if c.is_ascii_alphanumeric() || c == '_' {
            c.to_ascii_lowercase()
        } else {
            '-'
        }
    };
    database.chars().map(plain).collect()
}

/// Says what is open, as the console will count it, and which indexes it misses.
async fn right_now(
    settings: &Settings,
    out: &mut Out<'_>,
) -> Result<(), Box<dyn std::error::Error>> {
    let store = connect::patient_store(settings)?;
    let snapshot = store.poll().await?;
    let limit = words(settings.policy.stuck_after);
    for (signal, what) in [
        (Signal::Unknown, "payments open"),
        (Signal::Stuck, "keys in progress"),
    ] {
        let Some(pulse) = snapshot.pulse_of(signal) else {
            continue;
        };
        let mut parts = vec![format!(
            "Right now: {} {what} for more than {limit}",
            pulse.count
        )];
        parts.extend(
            pulse
                .oldest
                .map(|oldest| format!("the oldest for {}", words(age(oldest, snapshot.db_now)))),
        );
        parts.extend((!pulse.money.is_empty()).then(|| pulse.money.to_string()));
        out.line(&format!("{}.", parts.join(", ")));
    }
    let failed = snapshot
        .pulse
        .unanswered()
        .map(|why| format!("What is open right now is not known: {why}"));
    let doubts = snapshot
        .doubts
        .iter()
        .map(|doubt| format!("{} {}", doubt.what, doubt.next));
    doubts
        .chain(failed)
        .chain(snapshot.remarks.clone())
        .for_each(|line| out.line(&line));
    for index in store.missing_indexes().await? {
        out.line(&format!("Missing index: {}", index.definition));
        out.line(&format!(
            "  {}; this poll took {} ms",
            index.why, snapshot.cost.millis
        ));
    }
    Ok(())
}
