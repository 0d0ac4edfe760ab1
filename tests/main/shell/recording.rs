//! Recordings as the console reads them.

use std::time::Duration;

use unstuck::shell::recording::{ConsoleRecording, RecordingEvent, asciicast_header_line};

#[test]
fn a_recording_is_read_as_it_was_written() {
    let piece = |ms, piece| (Duration::from_millis(ms), piece);
    let recording = ConsoleRecording {
        size: (80, 24),
        pieces: vec![
            piece(0, RecordingEvent::Output("\u{1b}[2Jhello".to_owned())),
            piece(1_500, RecordingEvent::Resized(100, 30)),
            piece(2_000, RecordingEvent::Output("\"quoted\"\r\n".to_owned())),
        ],
        broken_at: None,
    };
    assert_eq!(
        ConsoleRecording::parse_asciicast(&recording.to_asciicast()),
        Some(recording)
    );
}

#[test]
fn a_recording_is_read_as_far_as_it_goes() {
    let text = format!(
        "{}\n[0.1, \"o\", \"a\"]\n[0.2, \"m\", \"mark\"]\n[0.3, \"o\", \"b",
        asciicast_header_line((80, 24))
    );
    let recording = ConsoleRecording::parse_asciicast(&text).unwrap();
    assert_eq!((recording.pieces.len(), recording.broken_at), (1, Some(4)));
    for other in [
        "",
        "hello",
        "{}",
        "{\"version\": 3, \"width\": 80, \"height\": 24}",
        "{\"format\":\"unstuck recording\"}",
    ] {
        assert_eq!(ConsoleRecording::parse_asciicast(other), None, "{other}");
    }
    let odd = format!(
        "{}\n[-1.0, \"o\", \"a\"]\n",
        asciicast_header_line((80, 24))
    );
    assert_eq!(
        ConsoleRecording::parse_asciicast(&odd).unwrap().broken_at,
        Some(2)
    );
}
