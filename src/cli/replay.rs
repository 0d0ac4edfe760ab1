//! `unstuck replay FILE`: plays a recording. It uses no database or provider, and offers no
//! actions.

use std::io::IsTerminal as _;
use std::path::Path;

use super::args::CommonArgs;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::recording::{self, ConsoleRecording, Recording, RecordingLoadError};
use crate::shell::replay;
use config::settings;
use console::ui::Appearance;
use pgconnect::EnvVarReader;

/// Plays a recording until the user quits. Reads no configuration and no database address.
pub async fn run(
    file: &Path,
    common: &CommonArgs,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let look = settings::resolve_theme_and_charset(&common.config_overrides(), None, variable)?;
    let recording = recording::load_recording(file).map_err(|refused| match refused {
        RecordingLoadError::Unreadable { .. } | RecordingLoadError::NoFile(_) => {
            Failure::with_not_known_exit_code(refused.to_string())
        }
        RecordingLoadError::NotARecording(_) | RecordingLoadError::TooLarge(_) => {
            Failure::problem_or_refusal(refused.to_string())
        }
    })?;
    let broken_at = match recording {
        Recording::Transcript(transcript) if !std::io::stdout().is_terminal() => {
            for (_, line) in &transcript.lines {
                out.print_line(line);
            }
            transcript.broken_at
        }
        Recording::Transcript(transcript) => {
            play_recording(transcript.into_recording(), &look).await?
        }
        Recording::ConsoleRecording(console_recording) => {
            play_recording(console_recording, &look).await?
        }
    };
    if let Some(line) = broken_at {
        out.print_line(&format!(
            "The recording is incomplete: line {line} cannot be read."
        ));
    }
    Ok(ExitCode::Ok)
}

/// Plays a recording, and returns the number of its first damaged line.
async fn play_recording(
    recording: ConsoleRecording,
    look: &Appearance,
) -> Result<Option<usize>, Failure> {
    let broken_at = recording.broken_at;
    let played = replay::play(recording, look).await;
    played.map_err(|error| {
        Failure::with_not_known_exit_code(format!("The terminal cannot be used: {error}"))
    })?;
    Ok(broken_at)
}
