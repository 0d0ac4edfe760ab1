//! `unstuck audit dispute`: an approver marks a stored look-up as untrustworthy.
//!
//! Like every step of an approver, it is checked here and again by a database function. That
//! function also knows which database user stored the look-up.

use super::Log;
use super::args::DisputeArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use console::world::Acting;
use guard::approval;
use guard::log::Outcome;
use payments::ids::RecordId;
use payments::policy::Context;

/// Marks the look-up as disputed, or returns why it cannot.
pub(super) async fn run(
    args: &DisputeArgs,
    log: &Log,
    settings: &Settings,
    out: &mut Out<'_>,
) -> CommandResult {
    if settings.environment.is_none() || settings.acting == Acting::Off {
        let why = "Nothing was changed. This command needs --act and an environment that is named \
             in the configuration.";
        return Err(Failure::finding(why));
    }
    let id = RecordId::new(args.scope.as_str(), args.key.as_str());
    let read = log
        .store
        .record_facts(&id)
        .await
        .map_err(Failure::no_answer)?;
    let record_facts = read.ok_or_else(|| Failure::finding(format!("There is no record {id}.")))?;
    let context = Context {
        role: log.facts.role.clone(),
        ..settings.context()
    };
    let consent = approval::dispute(
        args.look_up,
        &record_facts,
        &args.reason,
        &args.ticket,
        &context,
    )
    .map_err(|refused| Failure::finding(format!("{} {}", refused.why, refused.way_out)))?;
    match log.store.consent(consent).await {
        Outcome::Done { detail, .. } => {
            out.line(&format!(
                "Done: {}",
                detail
                    .as_deref()
                    .unwrap_or("the look-up is marked as disputed")
            ));
            Ok(ExitCode::Ok)
        }
        Outcome::Refused { why } | Outcome::Conflict { why } => Err(Failure::finding(why)),
        Outcome::Unknown { why, .. } => Err(Failure::no_answer(why)),
    }
}
