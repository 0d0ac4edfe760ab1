//! `unstuck audit verify`: is the log what was written?

use super::args::VerifyArgs;
use super::{Log, unfinished};
use crate::cli::out::{CommandResult, ExitCode, Out};
use guard::chain::{Noted, Walked};
use payments::time::Instant;

/// Walks the log and says what was found.
pub(super) async fn run(args: &VerifyArgs, log: &Log, out: &mut Out<'_>) -> CommandResult {
    let (walked, at) = log.walk(args.head.clone(), out).await?;
    let code = print(&walked, at, out);
    if let Ok(version) = log.store.schema_version().await
        && let Some(mismatch) = version.mismatch()
    {
        out.line(&format!(
            "{mismatch}. Until then its functions and rights are not compared."
        ));
        return Ok(code);
    }
    // Rows are only as good as the functions that write them.
    Ok(match log.store.differences().await {
        Ok(none) if none.is_empty() => code,
        Ok(found) => {
            for one in found {
                out.line(&format!("CHANGED: {one}"));
            }
            out.line("schema unstuck is not what this version installs: see unstuck doctor");
            ExitCode::Finding
        }
        Err(why) => {
            out.error(&format!(
                "NOT KNOWN: whether functions, triggers and limits were changed: {why}"
            ));
            if code == ExitCode::Ok {
                ExitCode::NotKnown
            } else {
                code
            }
        }
    })
}

fn print(walked: &Walked, at: Instant, out: &mut Out<'_>) -> ExitCode {
    if let Some(broken) = &walked.broken {
        out.line(&format!("BROKEN at {}: {broken}", broken.id));
        out.line("the rows before it are intact, the rows after it were not judged");
    }
    match walked.noted {
        Noted::NotAsked => {}
        Noted::Missing => out.line(&match walked.last {
            Some(last) => format!(
                "BROKEN: no row has the noted head. Rows after {last} were cut off, or the log was written anew, since it was noted"
            ),
            None => "BROKEN: no row has the noted head: there is no row".to_owned(),
        }),
        Noted::At(Some(row)) if walked.broken.is_none() => {
            out.line(&format!("the noted head is that of {row}: nothing up to it was cut off or rewritten"));
        }
        Noted::At(Some(row)) => out.line(&format!("the noted head is that of {row}, which is still there")),
        Noted::At(None) => out.line("the noted head is that of an empty log: it says nothing about later rows"),
    }
    if walked.is_intact() {
        match walked.last {
            Some(last) => out.line(&format!(
                "intact: every row from au_1 to {last}, {} in all",
                walked.rows
            )),
            None => out.line("intact: the log is empty"),
        }
        out.line(&format!("head {}", walked.head));
        out.line("note the head outside this database; with --head it finds a tail that is cut off later");
    }
    for open in &walked.open {
        out.line(&format!(
            "open: {}. Unknown until read back",
            unfinished(open, at)
        ));
    }
    if !walked.open.is_empty() {
        out.line("unstuck audit read-back asks what came of them");
    }
    if walked.is_intact() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    }
}
