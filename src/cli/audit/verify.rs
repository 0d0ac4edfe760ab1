//! `unstuck audit verify`: checks that the audit log has not been altered.

use super::args::VerifyArgs;
use super::{DatabaseAuditLog, describe_unfinished_action};
use crate::cli::out::{CommandResult, ExitCode, Out};
use guard::chain::{HashChainVerification, SavedAuditHashSearchResult};
use payments::time::Instant;

/// Verifies the audit log's hash chain and the installed database functions, and prints the result.
pub(super) async fn run(
    args: &VerifyArgs,
    log: &DatabaseAuditLog,
    out: &mut Out<'_>,
) -> CommandResult {
    let (walked, at) = log.verify_hash_chain(args.head.clone(), out).await?;
    let code = print_verification_result(&walked, at, out);
    if let Ok(version) = log.store.schema_version().await
        && let Some(mismatch) = version.version_mismatch_message()
    {
        out.print_line(&format!(
            "{mismatch}. Until then, the schema's functions and privileges are not checked."
        ));
        return Ok(code);
    }
    // The rows can be trusted only if the functions that write them are unchanged.
    Ok(match log.store.installed_schema_differences().await {
        Ok(none) if none.is_empty() => code,
        Ok(found) => {
            for one in found {
                out.print_line(&format!("CHANGED: {one}"));
            }
            out.print_line(
                "Schema unstuck differs from what this version installs. For the fix, run \
             unstuck doctor.",
            );
            ExitCode::Finding
        }
        Err(why) => {
            out.print_error(&format!(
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

fn print_verification_result(
    walked: &HashChainVerification,
    at: Instant,
    out: &mut Out<'_>,
) -> ExitCode {
    if let Some(broken) = &walked.broken {
        out.print_line(&format!("BROKEN at {}: {broken}", broken.id));
        out.print_line(
            "The audit log rows before the broken row are intact. The rows after it were not \
         checked.",
        );
    }
    match walked.noted {
        SavedAuditHashSearchResult::NotAsked => {}
        SavedAuditHashSearchResult::Missing => out.print_line(&match walked.last {
            Some(last) => format!(
                "BROKEN: no row has the hash given with --head. Since that hash was saved, \
                 rows after {last} were removed or the log was rewritten."
            ),
            None => "BROKEN: no row has the hash given with --head, because the log is empty."
                .to_owned(),
        }),
        SavedAuditHashSearchResult::At(Some(row)) if walked.broken.is_none() => {
            out.print_line(&format!(
                "The hash given with --head belongs to {row}. No row up to that one was removed \
             or rewritten."
            ));
        }
        SavedAuditHashSearchResult::At(Some(row)) => out.print_line(&format!(
            "The hash given with --head belongs to {row}, which still exists."
        )),
        SavedAuditHashSearchResult::At(None) => out.print_line(
            "The hash given with --head is that of an empty log, so it proves nothing about \
         later rows.",
        ),
    }
    if walked.is_intact() {
        match walked.last {
            Some(last) => out.print_line(&format!(
                "intact: every row from au_1 to {last}, {} in all",
                walked.rows
            )),
            None => out.print_line("intact: the log is empty"),
        }
        out.print_line(&format!("head {}", walked.head));
        out.print_line(
            "The head is the log's latest hash. Save it outside this database, and pass it to \
         --head later to detect rows removed from the end.",
        );
    }
    for open in &walked.open {
        out.print_line(&format!(
            "open: {}. This action was started, but its outcome is unknown.",
            describe_unfinished_action(open, at)
        ));
    }
    if !walked.open.is_empty() {
        out.print_line("To find the outcome of the open actions, run unstuck audit read-back.");
    }
    if walked.is_intact() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    }
}
