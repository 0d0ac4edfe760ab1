//! `unstuck audit dispute`: an approver marks a stored lookup as untrustworthy.
//!
//! Like every step of an approver, it is checked here and again by a database function. That
//! function also knows which database user stored the lookup.

use super::DatabaseAuditLog;
use super::args::DisputeLookupArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use console::data::WriteMode;
use guard::approval;
use guard::log::Outcome;
use payments::ids::RecordId;
use payments::policy::OperatorContext;

/// Marks a stored provider lookup as disputed, or returns why that is not possible.
pub(super) async fn run(
    args: &DisputeLookupArgs,
    log: &DatabaseAuditLog,
    settings: &Settings,
    out: &mut Out<'_>,
) -> CommandResult {
    if settings.environment.is_none() || settings.acting == WriteMode::Off {
        let why = "Nothing was changed. This command needs --act and an environment that is named \
             in the configuration.";
        return Err(Failure::problem_or_refusal(why));
    }
    let id = RecordId::new(args.scope.as_str(), args.key.as_str());
    let read = log
        .store
        .load_record_with_history(&id)
        .await
        .map_err(Failure::for_undetermined_result)?;
    let record_facts =
        read.ok_or_else(|| Failure::problem_or_refusal(format!("There is no record {id}.")))?;
    let context = OperatorContext {
        role: log.facts.role.clone(),
        ..settings.safety_check_context()
    };
    let consent = approval::mark_look_up_as_disputed(
        args.look_up,
        &record_facts,
        &args.reason,
        &args.ticket,
        &context,
    )
    .map_err(|refused| {
        Failure::problem_or_refusal(format!("{} {}", refused.why, refused.way_out))
    })?;
    match log.store.submit_approval_action(consent).await {
        Outcome::Done { detail, .. } => {
            out.print_line(&format!(
                "Done: {}",
                detail
                    .as_deref()
                    .unwrap_or("the lookup is marked as disputed")
            ));
            Ok(ExitCode::Ok)
        }
        Outcome::Refused { why } | Outcome::Conflict { why } => {
            Err(Failure::problem_or_refusal(why))
        }
        Outcome::Unknown { why, .. } => Err(Failure::for_undetermined_result(why)),
    }
}
