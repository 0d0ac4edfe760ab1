//! `unstuck audit read-back`: what came of intents whose console is gone.
//!
//! A console that was ended between an intent and its outcome cannot read it back any more. Anybody may: an intent
//! without an outcome gets the outcome "not done", and from then on its change, should it still be on its way, does nothing.

use std::collections::BTreeSet;

use super::args::ReadBackArgs;
use super::{Log, unfinished};
use crate::cli::out::{CommandResult, ExitCode, Out};
use payments::ids::LogId;
use payments::time::{self, Seconds};

/// A younger intent may belong to a console that is at work: it is left alone unless it is named.
const AT_WORK: Seconds = Seconds(60);

/// Reads back what was left open.
pub(super) async fn run(args: &ReadBackArgs, log: &Log, out: &mut Out<'_>) -> CommandResult {
    let (walked, at) = log.walk(None, out).await?;
    let mut named: BTreeSet<LogId> = args.intents.iter().copied().collect();
    let all = named.is_empty();
    let mut code = ExitCode::Ok;
    let mut asked = false;
    for one in walked.open {
        let told = unfinished(&one, at);
        let young = one.at.is_none_or(|began| time::age(began, at) < AT_WORK);
        if all && young {
            out.line(&format!(
                "left alone: {told}. Its console may be at work; name it to read it back"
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
                    "{told}: {}{detail}",
                    entry.result.as_deref().unwrap_or("not known")
                ));
                continue;
            }
            Ok(None) => "the log has no outcome of it".to_owned(),
            Err(why) => why.to_string(),
        };
        out.error(&format!("NOT KNOWN: {told}: {why}"));
        code = ExitCode::NotKnown;
    }
    for missing in named {
        out.error(&format!("{missing} is no intent that is open"));
        code = ExitCode::Finding;
    }
    if !asked && code == ExitCode::Ok {
        out.line("nothing to read back");
    }
    Ok(code)
}
