//! The recording of a played tape, with the hidden parts cut out.

use std::time::{Duration, Instant};

use unstuck::shell::recording::{ConsoleRecording, RecordingEvent};

use super::Camera;

/// Cuts what was written to a terminal by the camera.
pub fn recording(
    size: (u16, u16),
    written: &[(Instant, Vec<u8>)],
    cuts: &[(Instant, Camera)],
) -> ConsoleRecording {
    let mut recording = ConsoleRecording {
        size,
        ..ConsoleRecording::default()
    };
    // A piece may end inside a character: its bytes wait for the rest.
    let mut open: Vec<u8> = Vec::new();
    for (at, bytes) in written {
        open.extend_from_slice(bytes);
        let whole = match std::str::from_utf8(&open) {
            Ok(_) => open.len(),
            Err(error) => error.valid_up_to(),
        };
        let rest = open.split_off(whole);
        let text = String::from_utf8(std::mem::replace(&mut open, rest))
            .expect("it was looked at just now");
        if !text.is_empty() {
            recording
                .pieces
                .push((shown_before(*at, cuts), RecordingEvent::Output(text)));
        }
    }
    recording
}

/// Everything a film writes to a terminal.
pub fn written(recording: &ConsoleRecording) -> String {
    let text = |(_, piece): &(Duration, RecordingEvent)| match piece {
        RecordingEvent::Output(text) => text.clone(),
        RecordingEvent::Resized(..) => String::new(),
    };
    recording.pieces.iter().map(text).collect()
}

/// How much film was shown before this moment.
fn shown_before(at: Instant, cuts: &[(Instant, Camera)]) -> Duration {
    let ends = cuts.iter().skip(1).map(|(end, _)| *end).chain([at]);
    let shown = cuts
        .iter()
        .zip(ends)
        .filter(|((_, camera), _)| *camera == Camera::Show);
    shown
        .map(|((from, _), to)| to.min(at).saturating_duration_since(*from))
        .sum()
}
