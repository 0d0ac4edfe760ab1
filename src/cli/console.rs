//! `unstuck` without a command: the console on a real database.

use std::io::IsTerminal as _;
use std::path::Path;

use super::check;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use crate::shell::recording::{CannotRecord, RecordingFile};
use crate::shell::{open, terminal};
use config::settings::Settings;
use console::world::Acting;
use console::world::team::Seat;
use engine::live::Cadence;
use pgconnect::Variable;

/// Opens the console and runs it until the user quits.
///
/// An unreachable database is shown on the screen. Only errors that cannot go away end the command,
/// before it takes over the terminal.
pub async fn run(
    all: &[Settings],
    seat: Seat,
    record: Option<&Path>,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    if all
        .iter()
        .any(|settings| settings.environment.is_none() && settings.acting == Acting::On)
    {
        return Err(Failure::not_known(
            "--act needs a named environment. Add [environments.NAME] with its kind to \
             unstuck.toml (see unstuck.example.toml). The name must match the one installed \
             in the database.",
        ));
    }
    if record.is_some() && all.len() > 1 {
        return Err(Failure::not_known(
            "--record works on one database at a time. Choose one with -e NAME.",
        ));
    }
    let (consoles, troubles) =
        connect::consoles(all, connect::store, Cadence::Continuous, variable);
    let mut consoles = consoles.into_iter().collect::<Result<Vec<_>, _>>()?;
    // The remaining providers can still be used.
    for why in &troubles {
        out.error(why);
    }
    if terminal::is_dumb()
        && seat == Seat::OnCall
        && record.is_none()
        && std::io::stdout().is_terminal()
    {
        return Ok(check::watch(consoles, out).await);
    }
    for console in &mut consoles {
        (console.setup.team.seat, console.setup.practice) = (seat, crate::demo::offered());
    }
    can_record(record)?;
    let opened = Box::pin(open::open(
        consoles,
        troubles.into_iter().next(),
        recording_file(record)?,
    ))
    .await;
    let way_out = if seat == Seat::Support {
        "Over SSH, connect with ssh -t."
    } else {
        "Without a terminal, use unstuck check."
    };
    let left = opened.map_err(|error| {
        Failure::not_known(format!("The terminal cannot be used: {error}. {way_out}"))
    })?;
    for summary in left.iter().filter_map(|model| model.last_summary.as_ref()) {
        out.error(&format!(
            "The run ended with {summary} For details, run unstuck audit export."
        ));
    }
    for (id, request, outcome) in left.into_iter().filter_map(|model| model.last_outcome) {
        out.error(&format!(
            "{} of {id}: {}. For details, run unstuck audit export.",
            request.title(),
            outcome.as_str()
        ));
    }
    Ok(ExitCode::Ok)
}

/// Checks that the console can be recorded to this file. It creates nothing, so a failed start
/// leaves no empty file.
pub(crate) fn can_record(file: Option<&Path>) -> Result<(), Failure> {
    let Some(file) = file else { return Ok(()) };
    RecordingFile::free(file).map_err(|why| not_recorded(&why))?;
    if std::io::stdout().is_terminal() {
        Ok(())
    } else {
        Err(Failure::not_known(
            "--record needs a terminal, because it records the console's screen.",
        ))
    }
}

/// Creates the file for `--record` at the start, so that a failure is not discovered after the
/// session.
pub(crate) fn recording_file(file: Option<&Path>) -> Result<Option<RecordingFile>, Failure> {
    file.map(RecordingFile::create)
        .transpose()
        .map_err(|why| not_recorded(&why))
}

fn not_recorded(why: &CannotRecord) -> Failure {
    let message = format!("--record: {why}");
    match why {
        CannotRecord::Exists(_) => Failure::finding(message),
        CannotRecord::Unwritable { .. } => Failure::not_known(message),
    }
}
