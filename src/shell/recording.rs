//! Recordings in the asciicast format, version 2: the output that a terminal was sent, with its
//! timing.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde_json::{Value, json};

mod transcript;
mod writer;

pub use transcript::Transcript;
pub use writer::{CannotRecord, RecordingFile, RecordingWriter};

/// The largest file that is read into memory.
pub const LARGEST: u64 = 256 * 1024 * 1024;

/// The contents of a recording.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct ConsoleRecording {
    /// Columns and rows at the start.
    pub size: (u16, u16),
    /// The events, each with its time since the start.
    pub pieces: Vec<(Duration, Piece)>,
    /// The number of the first line that could not be parsed.
    pub broken_at: Option<usize>,
}

/// One event of a recording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    /// The terminal was sent this text.
    Output(String),
    /// The terminal was resized to this many columns and rows.
    Resized(u16, u16),
}

/// Returns the header line of a recording.
pub fn header((width, height): (u16, u16)) -> String {
    let env = json!({ "TERM": "xterm-256color", "SHELL": "/bin/bash" });
    json!({ "version": 2, "width": width, "height": height, "title": "unstuck", "idle_time_limit": 3.0, "env": env })
        .to_string()
}

impl Piece {
    /// Formats this event as a line of the file.
    pub fn line(&self, at: Duration) -> String {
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

    fn read(line: &str) -> Option<(Duration, Option<Self>)> {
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
    pub fn text(&self) -> String {
        let lines = self.pieces.iter().map(|(at, piece)| piece.line(*at));
        [header(self.size)]
            .into_iter()
            .chain(lines)
            .map(|line| line + "\n")
            .collect()
    }

    /// Parses a file up to its first damaged line. Returns `None` if it is not a recording.
    pub fn read(text: &str) -> Option<Self> {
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
            let Some((at, piece)) = Piece::read(line) else {
                recording.broken_at = Some(number.saturating_add(1));
                break;
            };
            recording.pieces.extend(piece.map(|piece| (at, piece)));
        }
        Some(recording)
    }
}

/// The reason why a file cannot be played.
#[derive(Debug, thiserror::Error)]
pub enum CannotPlay {
    /// The file is missing, or may not be read.
    #[error("{path} cannot be read: {why}")]
    Unreadable {
        path: PathBuf,
        /// The operating system's error.
        why: io::Error,
    },
    /// A folder, a pipe, a device.
    #[error("{0} is not a regular file. To make a recording, run: unstuck --record FILE")]
    NoFile(PathBuf),
    /// The file is larger than 256 MB.
    #[error("{0} is larger than 256 MB. Play it with: asciinema play FILE")]
    TooLarge(PathBuf),
    /// Another kind of file.
    #[error(
        "{0} is not a recording (asciicast version 2). To make one, run: unstuck --record FILE"
    )]
    NotARecording(PathBuf),
}

/// A file that can be played.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recording {
    ConsoleRecording(ConsoleRecording),
    Transcript(Transcript),
}

/// Reads a recording of any version from a file.
pub fn load(path: &Path) -> Result<Recording, CannotPlay> {
    let unreadable = |why: io::Error| CannotPlay::Unreadable {
        path: path.to_owned(),
        why,
    };
    // Check the type first, because opening a pipe would block.
    let facts = fs::metadata(path).map_err(unreadable)?;
    if !facts.is_file() {
        return Err(CannotPlay::NoFile(path.to_owned()));
    }
    if facts.len() > LARGEST {
        return Err(CannotPlay::TooLarge(path.to_owned()));
    }
    let bytes = fs::read(path).map_err(unreadable)?;
    let text = String::from_utf8_lossy(&bytes);
    let text = text.trim_start_matches('\u{feff}');
    ConsoleRecording::read(text)
        .map(Recording::ConsoleRecording)
        .or_else(|| Transcript::read(text).map(Recording::Transcript))
        .ok_or_else(|| CannotPlay::NotARecording(path.to_owned()))
}
