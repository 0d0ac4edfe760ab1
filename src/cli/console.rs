//! `unstuck` without a command: the console on a real database.

pub mod offer;

use std::io::IsTerminal as _;
use std::path::Path;

use super::check;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use crate::shell::recording::{RecordingFile, RecordingStartError};
use crate::shell::{open, terminal};
use config::settings::Settings;
use console::data::WriteMode;
use controls::team::ConsoleUserRole;
use engine::live::ReconciliationRunMode;
use pgconnect::EnvVarReader;

/// Opens the console and runs it until the user quits.
///
/// An unreachable database is shown on the screen. Only errors that cannot go away end the command,
/// before it takes over the terminal.
pub async fn run(
    all: &[Settings],
    seat: ConsoleUserRole,
    record: Option<&Path>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if all
        .iter()
        .any(|settings| settings.environment.is_none() && settings.acting == WriteMode::On)
    {
        return Err(Failure::with_not_known_exit_code(
            "--act needs a named environment. Add [environments.NAME] with its kind to \
             unstuck.toml (see unstuck.example.toml). The name must match the one installed \
             in the database.",
        ));
    }
    if record.is_some() && all.len() > 1 {
        return Err(Failure::with_not_known_exit_code(
            "--record works on one database at a time. Choose one with -e NAME.",
        ));
    }
    let (consoles, troubles) = connect::build_consoles(
        all,
        connect::build_store,
        ReconciliationRunMode::Continuous,
        variable,
    );
    let mut consoles = consoles.into_iter().collect::<Result<Vec<_>, _>>()?;
    // The remaining providers can still be used.
    for why in &troubles {
        out.print_error(why);
    }
    if terminal::is_dumb_terminal()
        && seat == ConsoleUserRole::OnCall
        && record.is_none()
        && std::io::stdout().is_terminal()
    {
        return Ok(check::print_status_continuously(consoles, out).await);
    }
    for console in &mut consoles {
        (console.setup.team.seat, console.setup.practice) = (seat, crate::demo::available_drills());
    }
    check_recording_possible(record)?;
    let opened = Box::pin(open::run_consoles(
        consoles,
        troubles.into_iter().next(),
        None,
        create_recording_file(record)?,
    ))
    .await;
    let way_out = if seat == ConsoleUserRole::Support {
        "Over SSH, connect with ssh -t."
    } else {
        "Without a terminal, use unstuck check."
    };
    let left = opened.map_err(|error| {
        Failure::with_not_known_exit_code(format!(
            "The terminal cannot be used: {error}. {way_out}"
        ))
    })?;
    for summary in left.iter().filter_map(|model| model.last_summary.as_ref()) {
        out.print_error(&format!(
            "The run ended with {summary} For details, run unstuck audit export."
        ));
    }
    for (id, request, outcome) in left.into_iter().filter_map(|model| model.last_outcome) {
        out.print_error(&format!(
            "{} of {id}: {}. For details, run unstuck audit export.",
            request.title(),
            outcome.as_str()
        ));
    }
    Ok(ExitCode::Ok)
}

/// Checks that the console can be recorded to this file. It creates nothing, so a failed start
/// leaves no empty file.
pub(crate) fn check_recording_possible(file: Option<&Path>) -> Result<(), Failure> {
    let Some(file) = file else { return Ok(()) };
    RecordingFile::check_name_is_unused(file).map_err(|why| recording_failure(&why))?;
    if std::io::stdout().is_terminal() {
        Ok(())
    } else {
        Err(Failure::with_not_known_exit_code(
            "--record needs a terminal, because it records the console's screen.",
        ))
    }
}

/// Creates the file for `--record` at the start, so that a failure is not discovered after the
/// session.
pub(crate) fn create_recording_file(file: Option<&Path>) -> Result<Option<RecordingFile>, Failure> {
    file.map(RecordingFile::create)
        .transpose()
        .map_err(|why| recording_failure(&why))
}

fn recording_failure(why: &RecordingStartError) -> Failure {
    let message = format!("--record: {why}");
    match why {
        RecordingStartError::Exists(_) => Failure::problem_or_refusal(message),
        RecordingStartError::Unwritable { .. } => Failure::with_not_known_exit_code(message),
    }
}
