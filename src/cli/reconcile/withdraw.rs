//! `unstuck reconcile --withdraw`: takes back a loaded report. Nothing is removed.

use std::path::Path;

use serde_json::json;

use crate::cli::args::ReconcileArgs;
use crate::cli::connect;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use console::data::WriteMode;
use settlement::report::file_sha256;
use store::comparing::settlement::{
    ReportLoadSession, ReportStorageError, ReportWithdrawalRequest,
};

pub(super) async fn run(
    report: &str,
    args: &ReconcileArgs,
    settings: &Settings,
    out: &mut Out<'_>,
) -> CommandResult {
    // A withdrawn report no longer stops a refunded payment from being marked as paid.
    if settings.acting == WriteMode::Off {
        return Err(Failure::problem_or_refusal(
            "Nothing was changed. Withdrawing a report needs --act.",
        ));
    }
    // A file that exists is identified by its content, because several loads may have its name.
    let hash = file_sha256(Path::new(report)).ok();
    let withdrawal = ReportWithdrawalRequest {
        report: hash.as_deref().unwrap_or(report),
        provider: args.name.as_deref(),
        reason: args.reason.as_deref().unwrap_or_default(),
        ticket: args.ticket.as_deref(),
    };
    let store =
        connect::build_store_for_command(settings).map_err(Failure::for_undetermined_result)?;
    let mut settling = ReportLoadSession::open(&store, settings.operator.clone())
        .await
        .map_err(Failure::for_undetermined_result)?;
    let withdrawn = settling.withdraw_report(withdrawal).await;
    settling.close().await;
    let withdrawn = withdrawn.map_err(|why| match why {
        ReportStorageError::Refused(why) => {
            Failure::problem_or_refusal(format!("Nothing was changed. {why}"))
        }
        ReportStorageError::Store(why) => Failure::for_undetermined_result(format!(
            "{why}. Run the command again to find out whether the report was withdrawn."
        )),
    })?;
    if args.json {
        out.print_json(&json!({"withdrawn": withdrawn.what, "log": withdrawn.log}));
    } else {
        out.print_line(&format!(
            "{} The audit log has it as {}.",
            withdrawn.what, withdrawn.log
        ));
    }
    Ok(ExitCode::Ok)
}
