//! `unstuck audit verify`: checks that the audit log has not been altered.

use super::args::VerifyArgs;
use super::{Log, unfinished};
use crate::cli::out::{CommandResult, ExitCode, Out};
use guard::chain::{Noted, Walked};
use payments::time::Instant;

/// Checks the log and the installed functions, and prints the result.
pub(super) async fn run(args: &VerifyArgs, log: &Log, out: &mut Out<'_>) -> CommandResult {
    let (walked, at) = log.walk(args.head.clone(), out).await?;
    let code = print(&walked, at, out);
    if let Ok(version) = log.store.schema_version().await
        && let Some(mismatch) = version.mismatch()
    {
        out.line(&format!(
            "{mismatch}. Until then, the schema's functions and privileges are not checked."
        ));
        return Ok(code);
    }
    // The rows can be trusted only if the functions that write them are unchanged.
    Ok(match log.store.differences().await {
        Ok(none) if none.is_empty() => code,
        Ok(found) => {
            for one in found {
                out.line(&format!("CHANGED: {one}"));
            }
            out.line(
                "Schema unstuck differs from what this version installs. For the fix, run \
             unstuck doctor.",
            );
            ExitCode::Finding
        }
        Err(why) => {
            out.error(&format!(
                "NOT KNOWN: functions, triggers and limits could not be checked for changes: \
                 {why}"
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
        out.line(
            "The audit log rows before the broken row are intact. The rows after it were not \
         checked.",
        );
    }
    match walked.noted {
        Noted::NotAsked => {}
        Noted::Missing => out.line(&match walked.last {
            Some(last) => format!(
                "BROKEN: no row has the hash given with --head. Since that hash was saved, \
                 rows after {last} were removed or the log was rewritten."
            ),
            None => "BROKEN: no row has the hash given with --head, because the log is empty."
                .to_owned(),
        }),
        Noted::At(Some(row)) if walked.broken.is_none() => {
            out.line(&format!(
                "The hash given with --head belongs to {row}. No row up to that one was removed \
             or rewritten."
            ));
        }
        Noted::At(Some(row)) => out.line(&format!(
            "The hash given with --head belongs to {row}, which still exists."
        )),
        Noted::At(None) => out.line(
            "The hash given with --head is that of an empty log, so it proves nothing about \
         later rows.",
        ),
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
        out.line(
            "The head is the log's latest hash. Save it outside this database, and pass it to \
         --head later to detect rows removed from the end.",
        );
    }
    for open in &walked.open {
        out.line(&format!(
            "open: {}. This action was started, but its outcome is unknown.",
            unfinished(open, at)
        ));
    }
    if !walked.open.is_empty() {
        out.line("To find the outcome of the open actions, run unstuck audit read-back.");
    }
    if walked.is_intact() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    }
}
