//! The team's command that follows a stored decision.

use super::{Armed, GuardedCallArguments};
use crate::plan_line::PlanLine;
use payments::application::{ResendCommand, ResumeCommand};
use payments::resume::{NamedStep, ResumeKind};

/// The team's external command, after it has passed the safety checks. Only an [`Armed`] creates one, and the database
/// lets the command start once per resume decision.
#[derive(Debug)]
pub struct PendingExternalCommand {
    line: ResumeCommand,
    arguments: GuardedCallArguments,
}

impl PendingExternalCommand {
    pub fn command_line(&self) -> &ResumeCommand {
        &self.line
    }

    /// Returns the arguments of the database call that stored the resume decision.
    pub fn database_command(&self) -> &GuardedCallArguments {
        &self.arguments
    }
}

impl Armed {
    /// Returns the team's external command, which runs once the database has stored the resume decision.
    pub fn pending_external_command(&self) -> Option<PendingExternalCommand> {
        Some(PendingExternalCommand {
            line: self.arguments.command.clone()?,
            arguments: self.arguments.clone(),
        })
    }
}

/// Returns the team's external command that these plan lines will run.
pub fn planned_external_command(promises: &[PlanLine]) -> Option<&ResumeCommand> {
    promises.iter().find_map(|promise| {
        let PlanLine::RunCommand { command, .. } = promise else {
            return None;
        };
        Some(command)
    })
}

/// Returns the events that these plan lines will have Stripe send again.
pub fn planned_resend(promises: &[PlanLine]) -> Option<&ResendCommand> {
    match planned_external_command(promises)? {
        ResumeCommand::Resend(resend) => Some(resend),
        ResumeCommand::Team(_) => None,
    }
}

/// Whether these plan lines repeat a delivery to a handler that is not declared idempotent.
pub(crate) fn redelivers(promises: &[PlanLine]) -> bool {
    planned_resend(promises).is_some_and(|resend| !resend.redelivery.is_refused())
}

/// Returns the step that the author of a stored plan has asked for by name.
pub(crate) fn named_step(kind: ResumeKind, promises: &[PlanLine]) -> Option<NamedStep> {
    if redelivers(promises) {
        return Some(NamedStep::Resend);
    }
    kind.uncharged().map(NamedStep::Uncharged)
}

/// The prefix that marks the team's external command among the inputs of a plan's hash.
pub(crate) const COMMAND_HASH_PREFIX: &str = "command: ";

/// Returns the input of the plan's hash that covers the team's external command, so that approval and `--apply` are
/// bound to that command.
pub(crate) fn plan_hash_part_for_external_command(promises: &[PlanLine]) -> Option<String> {
    let command = planned_external_command(promises)?;
    let redelivery = if redelivers(promises) {
        " (delivered before)"
    } else {
        ""
    };
    Some(format!(
        "{COMMAND_HASH_PREFIX}{} {command}{redelivery}",
        command.timeout().0
    ))
}
