//! `unstuck audit read-back`: resolves the intents of a console that is no longer running.
//!
//! A console that was stopped between an intent and its outcome cannot resolve it any more, so
//! anybody may. An intent without an outcome gets the outcome "not done". If its change still
//! arrives afterwards, it has no effect.

use std::collections::BTreeSet;

use super::args::ReadBackArgs;
use super::{Log, unfinished};
use crate::cli::out::{CommandResult, ExitCode, Out};
use payments::ids::LogId;
use payments::time::{self, Seconds};

/// A more recent intent may belong to a running console, so it is skipped unless it is named.
const AT_WORK: Seconds = Seconds(60);

/// Resolves the open intents.
pub(super) async fn run(args: &ReadBackArgs, log: &Log, out: &mut Out<'_>) -> CommandResult {
    let (walked, at) = log.walk(None, out).await?;
    let mut named: BTreeSet<LogId> = args.intents.iter().copied().collect();
    let all = named.is_empty();
    let mut code = ExitCode::Ok;
    let mut asked = false;
    for one in walked.open {
        let message = unfinished(&one, at);
        let young = one.at.is_none_or(|began| time::age(began, at) < AT_WORK);
        if all && young {
            out.line(&format!(
                "Skipped: {message}. The console that started this action may still be working \
                 on it. To resolve it anyway, pass its id."
            ));
        }
        let wanted = if all { !young } else { named.remove(&one.id) };
        if !wanted {
            continue;
        }
        asked = true;
        let why = match log.store.read_back(one.id).await {
            Ok(Some(entry)) => {
                let detail = entry
                    .detail
                    .map(|detail| format!(" ({detail})"))
                    .unwrap_or_default();
                out.line(&format!(
                    "{message}: {}{detail}",
                    entry.result.as_deref().unwrap_or("not known")
                ));
                continue;
            }
            Ok(None) => "the audit log has no outcome for this action".to_owned(),
            Err(why) => why.to_string(),
        };
        out.error(&format!("NOT KNOWN: {message}: {why}"));
        code = ExitCode::NotKnown;
    }
    for missing in named {
        out.error(&format!(
            "{missing} is not an unfinished action. To list those, run unstuck audit verify."
        ));
        code = ExitCode::Finding;
    }
    if !asked && code == ExitCode::Ok {
        out.line("There are no unfinished actions to resolve.");
    }
    Ok(code)
}
