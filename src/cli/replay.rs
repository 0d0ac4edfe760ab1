//! `unstuck replay FILE`: plays a recording. It uses no database or provider, and offers no
//! actions.

use std::io::IsTerminal as _;
use std::path::Path;

use super::args::Common;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::recording::{self, CannotPlay, ConsoleRecording, Recording};
use crate::shell::replay;
use config::settings;
use console::ui::Look;
use pgconnect::Variable;

/// Plays a recording until the user quits. Reads no configuration and no database address.
pub async fn run(
    file: &Path,
    common: &Common,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let look = settings::look(&common.overrides(), None, variable)?;
    let recording = recording::load(file).map_err(|refused| match refused {
        CannotPlay::Unreadable { .. } | CannotPlay::NoFile(_) => {
            Failure::not_known(refused.to_string())
        }
        CannotPlay::NotARecording(_) | CannotPlay::TooLarge(_) => {
            Failure::finding(refused.to_string())
        }
    })?;
    let broken_at = match recording {
        Recording::Transcript(transcript) if !std::io::stdout().is_terminal() => {
            for (_, line) in &transcript.lines {
                out.line(line);
            }
            transcript.broken_at
        }
        Recording::Transcript(transcript) => play(transcript.into_recording(), &look).await?,
        Recording::ConsoleRecording(console_recording) => play(console_recording, &look).await?,
    };
    if let Some(line) = broken_at {
        out.line(&format!(
            "The recording is incomplete: line {line} cannot be read."
        ));
    }
    Ok(ExitCode::Ok)
}

/// Plays a recording, and returns the number of its first damaged line.
async fn play(recording: ConsoleRecording, look: &Look) -> Result<Option<usize>, Failure> {
    let broken_at = recording.broken_at;
    let played = replay::play(recording, look).await;
    played.map_err(|error| Failure::not_known(format!("The terminal cannot be used: {error}")))?;
    Ok(broken_at)
}
