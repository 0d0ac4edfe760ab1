//! The edges of the console: keys as the terminal sends them, files it writes, films it reads.

use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use console::effect::ExportFile;
use crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use unstuck::shell::export::write_files_to_folder;
use unstuck::shell::input::{TerminalInput, translate_terminal_event};
use unstuck::shell::recording::{ConsoleRecording, RecordingEvent, asciicast_header_line};

fn file(name: &str) -> ExportFile {
    ExportFile {
        name: name.to_owned(),
        text: "words".to_owned(),
    }
}

#[test]
fn what_is_there_is_never_touched() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.md"), "mine").expect("a file");
    std::os::unix::fs::symlink("/nowhere", folder.path().join("a-2.md")).expect("a link");
    let output = write_files_to_folder(folder.path(), &[file("a.md"), file("b.csv")]);
    assert!(output.contains("a-3.md, b.csv"), "{output}");
    assert_eq!(
        std::fs::read_to_string(folder.path().join("a.md")).expect("a file"),
        "mine"
    );
    let mode = std::fs::metadata(folder.path().join("a-3.md"))
        .expect("a file")
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_name_with_a_folder_in_it_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    for name in ["../a.md", "/tmp/a.md", "b/c.md", ".."] {
        let output = write_files_to_folder(folder.path(), &[file(name)]);
        assert!(output.starts_with("Nothing was written"), "{output}");
    }
}

fn event(code: KeyCode, kind: KeyEventKind) -> Event {
    Event::Key(KeyEvent::new_with_kind(code, KeyModifiers::NONE, kind))
}

#[test]
fn releases_and_repeats_never_act() {
    assert!(matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Release)),
        TerminalInput::Nothing
    ));
    assert!(matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Repeat)),
        TerminalInput::Nothing
    ));
    assert!(matches!(
        translate_terminal_event(event(KeyCode::Char('a'), KeyEventKind::Repeat)),
        TerminalInput::Nothing
    ));
    assert!(matches!(
        translate_terminal_event(event(KeyCode::Down, KeyEventKind::Repeat)),
        TerminalInput::Msg(_)
    ));
    assert!(matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Press)),
        TerminalInput::Msg(_)
    ));
}

#[test]
fn ctrl_z_suspends() {
    let event = Event::Key(KeyEvent::new(KeyCode::Char('z'), KeyModifiers::CONTROL));
    assert!(matches!(
        translate_terminal_event(event),
        TerminalInput::Suspend
    ));
}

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
