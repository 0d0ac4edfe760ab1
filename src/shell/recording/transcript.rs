//! Recordings of version 1, which the first release wrote. They hold the console's events and no
//! screens, so they are shown as a transcript with one line for each thing that happened.

mod describe;

use std::time::Duration;

use serde_json::{Map, Value};

use super::{ConsoleRecording, RecordingEvent};
use payments::time::Instant;
use safetext::safe_text;

/// The size, in columns and rows, of the terminal on which a transcript is played. It leaves one row of an 80x24
/// terminal for the player's status line.
const TRANSCRIPT_TERMINAL_SIZE: (u16, u16) = (80, 23);

/// The shortest time between two lines during playback, so that none scrolls by unseen.
const MIN_DELAY_BETWEEN_LINES: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transcript {
    /// The transcript's lines in order of time, each with its time since the start.
    pub lines: Vec<(Duration, String)>,
    /// The number of the first line of the file that could not be parsed.
    pub broken_at: Option<usize>,
}

impl Transcript {
    /// Parses a version 1 recording up to its first damaged line. Returns `None` if the file is not of version 1.
    pub(crate) fn parse_version_1(text: &str) -> Option<Self> {
        let mut lines = (1..).zip(text.lines());
        let header: Value = serde_json::from_str(lines.next()?.1).ok()?;
        if header.get("format")? != "unstuck recording" || header.get("version")? != 1 {
            return None;
        }
        let start: Instant = header.get("started_at")?.as_str()?.parse().ok()?;
        let mut message = vec![(Duration::ZERO, describe::describe_recording_header(&header))];
        let mut narrator = describe::RecordedEventDescriber::default();
        let mut snapshot = Value::Null;
        let mut broken_at = None;
        for (number, line) in lines.filter(|(_, line)| !line.trim().is_empty()) {
            let Some((at, event)) = parse_event_line(line, &mut snapshot) else {
                broken_at = Some(number);
                break;
            };
            message.extend(
                narrator
                    .describe_event(&event)
                    .into_iter()
                    .map(|text| (at, text)),
            );
        }
        message.sort_by_key(|(at, _)| *at);
        let stamp = |(at, text): (Duration, String)| {
            let clock = payments::time::Seconds(at.as_secs())
                .after(start)
                .format("%H:%M:%SZ");
            (at, format!("{clock} {}", safe_text(&text)))
        };
        Some(Self {
            lines: message.into_iter().map(stamp).collect(),
            broken_at,
        })
    }

    /// Returns a recording in which the lines appear one after another.
    pub(crate) fn into_recording(self) -> ConsoleRecording {
        let mut earliest = Duration::ZERO;
        let piece = |(at, text): (Duration, String)| {
            let at = at.max(earliest);
            earliest = at.saturating_add(MIN_DELAY_BETWEEN_LINES);
            (at, RecordingEvent::Output(text + "\r\n"))
        };
        ConsoleRecording {
            size: TRANSCRIPT_TERMINAL_SIZE,
            pieces: self.lines.into_iter().map(piece).collect(),
            broken_at: self.broken_at,
        }
    }
}

/// Parses one line of a version 1 recording into its time and event. A database poll may hold only its differences from
/// the previous `snapshot`.
fn parse_event_line(line: &str, snapshot: &mut Value) -> Option<(Duration, Value)> {
    let mut line: Value = serde_json::from_str(line).ok()?;
    let at = Duration::from_millis(line.get("ms")?.as_u64()?);
    let is_patch = line.get("against").is_some_and(|base| base == "last");
    let mut event = line.get_mut("event")?.take();
    if let Some(polled) = event.pointer_mut("/polled/result/Ok") {
        if is_patch {
            apply_json_merge_patch(snapshot, polled.take());
            polled.clone_from(snapshot);
        } else {
            snapshot.clone_from(polled);
        }
    }
    Some((at, event))
}

/// Applies a JSON merge patch (RFC 7396). The key `@` patches the items of a list by their index.
fn apply_json_merge_patch(target: &mut Value, patch: Value) {
    let Value::Object(mut changes) = patch else {
        *target = patch;
        return;
    };
    if let (Value::Array(items), Some(Value::Object(patches))) = (&mut *target, changes.remove("@"))
    {
        for (index, patch) in patches {
            if let Some(item) = index
                .parse()
                .ok()
                .and_then(|index: usize| items.get_mut(index))
            {
                apply_json_merge_patch(item, patch);
            }
        }
        return;
    }
    let mut fields = if let Value::Object(fields) = target.take() {
        fields
    } else {
        Map::new()
    };
    for (name, change) in changes {
        apply_json_merge_patch(fields.entry(name).or_insert(Value::Null), change);
    }
    *target = Value::Object(fields);
}
