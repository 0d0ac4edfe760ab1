//! `unstuck audit read-back`: resolves the intents of a console that is no longer running.
//!
//! A console that was stopped between an intent and its outcome cannot resolve it any more, so
//! anybody may. An intent without an outcome gets the outcome "not done". If its change still
//! arrives afterwards, it has no effect.

use std::collections::BTreeSet;

use super::args::ResolveUnfinishedActionsArgs;
use super::{DatabaseAuditLog, describe_unfinished_action};
use crate::cli::out::{CommandResult, ExitCode, Out};
use payments::ids::LogId;
use payments::time::{self, Seconds};

/// An unfinished action that is younger than this may belong to a running console, so it is skipped unless its id is
/// given.
const MIN_ABANDONED_ACTION_AGE: Seconds = Seconds(60);

/// Resolves the actions that were logged as started and have no logged outcome.
pub(super) async fn run(
    args: &ResolveUnfinishedActionsArgs,
    log: &DatabaseAuditLog,
    out: &mut Out<'_>,
) -> CommandResult {
    let (walked, at) = log.verify_hash_chain(None, out).await?;
    let mut named: BTreeSet<LogId> = args.intents.iter().copied().collect();
    let all = named.is_empty();
    let mut code = ExitCode::Ok;
    let mut asked = false;
    for one in walked.open {
        let message = describe_unfinished_action(&one, at);
        let young = one
            .at
            .is_none_or(|began| time::age(began, at) < MIN_ABANDONED_ACTION_AGE);
        if all && young {
            out.print_line(&format!(
                "Skipped: {message}. The console that started this action may still be working \
                 on it. To resolve it anyway, pass its id."
            ));
        }
        let wanted = if all { !young } else { named.remove(&one.id) };
        if !wanted {
            continue;
        }
        asked = true;
        let why = match log.store.resolve_unknown_outcome(one.id).await {
            Ok(Some(entry)) => {
                let detail = entry.detail.map_or_default(|detail| format!(" ({detail})"));
                out.print_line(&format!(
                    "{message}: {}{detail}",
                    entry.result.as_deref().unwrap_or("not known")
                ));
                continue;
            }
            Ok(None) => "the audit log has no outcome for this action".to_owned(),
            Err(why) => why.to_string(),
        };
        out.print_error(&format!("NOT KNOWN: {message}: {why}"));
        code = ExitCode::NotKnown;
    }
    for missing in named {
        out.print_error(&format!(
            "{missing} is not an unfinished action. To list those, run unstuck audit verify."
        ));
        code = ExitCode::Finding;
    }
    if !asked && code == ExitCode::Ok {
        out.print_line("There are no unfinished actions to resolve.");
    }
    Ok(code)
}
