//! Recordings in the asciicast format, version 2: the output that a terminal was sent, with its
//! timing.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde_json::{Value, json};

mod transcript;
mod writer;

pub use transcript::Transcript;
pub use writer::{RecordingFile, RecordingStartError, RecordingWriter};

/// The size in bytes of the largest recording file that is read into memory.
pub const MAX_RECORDING_BYTES: u64 = 256 * 1024 * 1024;

/// The contents of a recording.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct ConsoleRecording {
    /// The terminal's columns and rows at the start of the recording.
    pub size: (u16, u16),
    /// The events, each with its time since the start.
    pub pieces: Vec<(Duration, RecordingEvent)>,
    /// The number of the first line that could not be parsed.
    pub broken_at: Option<usize>,
}

/// One event of a recording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordingEvent {
    /// The terminal was sent this text.
    Output(String),
    /// The terminal was resized to this many columns and rows.
    Resized(u16, u16),
}

/// Returns the header line of a recording.
pub fn asciicast_header_line((width, height): (u16, u16)) -> String {
    let env = json!({ "TERM": "xterm-256color", "SHELL": "/bin/bash" });
    json!({ "version": 2, "width": width, "height": height, "title": "unstuck", "idle_time_limit": 3.0, "env": env })
        .to_string()
}

impl RecordingEvent {
    /// Formats this event as a line of the file.
    pub(crate) fn to_asciicast_line(&self, at: Duration) -> String {
        let (kind, data) = match self {
            Self::Output(text) => ("o", text.clone()),
            Self::Resized(columns, rows) => ("r", format!("{columns}x{rows}")),
        };
        format!(
            "[{:.3}, \"{kind}\", {}]",
            at.as_secs_f64(),
            Value::from(data)
        )
    }

    fn parse_asciicast_line(line: &str) -> Option<(Duration, Option<Self>)> {
        let (at, kind, data): (f64, String, String) = serde_json::from_str(line).ok()?;
        let at = Duration::try_from_secs_f64(at).ok()?;
        Some(match kind.as_str() {
            "o" => (at, Some(Self::Output(data))),
            "r" => {
                let (columns, rows) = data.split_once('x')?;
                (
                    at,
                    Some(Self::Resized(columns.parse().ok()?, rows.parse().ok()?)),
                )
            }
            // Markers and keys of other recorders.
            _ => (at, None),
        })
    }
}

impl ConsoleRecording {
    pub fn to_asciicast(&self) -> String {
        let lines = self
            .pieces
            .iter()
            .map(|(at, piece)| piece.to_asciicast_line(*at));
        [asciicast_header_line(self.size)]
            .into_iter()
            .chain(lines)
            .map(|line| line + "\n")
            .collect()
    }

    /// Parses a file up to its first damaged line. Returns `None` if it is not a recording.
    pub fn parse_asciicast(text: &str) -> Option<Self> {
        let mut lines = text.lines().enumerate();
        let header: Value = serde_json::from_str(lines.next()?.1).ok()?;
        let cells = |name: &str| {
            header
                .get(name)?
                .as_u64()
                .and_then(|cells| u16::try_from(cells).ok())
        };
        if header.get("version")? != 2 {
            return None;
        }
        let mut recording = Self {
            size: (cells("width")?, cells("height")?),
            ..Self::default()
        };
        for (number, line) in lines.filter(|(_, line)| !line.trim().is_empty()) {
            let Some((at, piece)) = RecordingEvent::parse_asciicast_line(line) else {
                recording.broken_at = Some(number.saturating_add(1));
                break;
            };
            recording.pieces.extend(piece.map(|piece| (at, piece)));
        }
        Some(recording)
    }
}

/// The reason why a recording file cannot be played.
#[derive(Debug, thiserror::Error)]
pub enum RecordingLoadError {
    /// The file is missing, or may not be read.
    #[error("{path} cannot be read: {why}")]
    Unreadable {
        path: PathBuf,
        /// The operating system's error.
        why: io::Error,
    },
    /// The path is not a regular file, but a folder, a pipe or a device, for example.
    #[error("{0} is not a regular file. To make a recording, run: unstuck --record FILE")]
    NoFile(PathBuf),
    /// The file is larger than 256 MB.
    #[error("{0} is larger than 256 MB. Play it with: asciinema play FILE")]
    TooLarge(PathBuf),
    /// The file is not a recording.
    #[error(
        "{0} is not a recording (asciicast version 2). To make one, run: unstuck --record FILE"
    )]
    NotARecording(PathBuf),
}

/// A playable recording file, which holds either terminal output or a version 1 transcript.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recording {
    ConsoleRecording(ConsoleRecording),
    Transcript(Transcript),
}

/// Reads a recording of any version from a file.
pub(crate) fn load_recording(path: &Path) -> Result<Recording, RecordingLoadError> {
    let unreadable = |why: io::Error| RecordingLoadError::Unreadable {
        path: path.to_owned(),
        why,
    };
    // Check the type first, because opening a pipe would block.
    let facts = fs::metadata(path).map_err(unreadable)?;
    if !facts.is_file() {
        return Err(RecordingLoadError::NoFile(path.to_owned()));
    }
    if facts.len() > MAX_RECORDING_BYTES {
        return Err(RecordingLoadError::TooLarge(path.to_owned()));
    }
    let bytes = fs::read(path).map_err(unreadable)?;
    let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
    ConsoleRecording::parse_asciicast(&text)
        .map(Recording::ConsoleRecording)
        .or_else(|| Transcript::parse_version_1(&text).map(Recording::Transcript))
        .ok_or_else(|| RecordingLoadError::NotARecording(path.to_owned()))
}
