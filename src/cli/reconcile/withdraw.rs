//! `unstuck reconcile --withdraw`: takes back a loaded report. Nothing is removed.

use std::path::Path;

use serde_json::json;

use crate::cli::args::ReconcileArgs;
use crate::cli::connect;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use console::world::Acting;
use settlement::report::fingerprint;
use store::settlement::{NotSettled, Settling, Withdrawal};

pub(super) async fn run(
    report: &str,
    args: &ReconcileArgs,
    settings: &Settings,
    out: &mut Out<'_>,
) -> CommandResult {
    // A withdrawn report no longer stops a refunded payment from being marked as paid.
    if settings.acting == Acting::Off {
        return Err(Failure::finding(
            "Nothing was changed. Withdrawing a report needs --act.",
        ));
    }
    // A file that exists is identified by its content, because several loads may have its name.
    let hash = fingerprint(Path::new(report)).ok();
    let withdrawal = Withdrawal {
        report: hash.as_deref().unwrap_or(report),
        provider: args.name.as_deref(),
        reason: args.reason.as_deref().unwrap_or_default(),
        ticket: args.ticket.as_deref(),
    };
    let store = connect::patient_store(settings).map_err(Failure::no_answer)?;
    let mut settling = Settling::open(&store, settings.operator.clone())
        .await
        .map_err(Failure::no_answer)?;
    let withdrawn = settling.withdraw(withdrawal).await;
    settling.close().await;
    let withdrawn = withdrawn.map_err(|why| match why {
        NotSettled::Refused(why) => Failure::finding(format!("Nothing was changed. {why}")),
        NotSettled::Store(why) => Failure::no_answer(format!(
            "{why}. Run the command again to find out whether the report was withdrawn."
        )),
    })?;
    if args.json {
        out.json(&json!({"withdrawn": withdrawn.what, "log": withdrawn.log}));
    } else {
        out.line(&format!(
            "{} The audit log has it as {}.",
            withdrawn.what, withdrawn.log
        ));
    }
    Ok(ExitCode::Ok)
}
