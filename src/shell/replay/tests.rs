//! Plays a recording, with pausing, stepping and seeking.

use ratatui::Terminal;
use ratatui::backend::TestBackend;

use super::*;
use console::ui::Theme;
use safetext::glyphs::Charset;

fn sample_recording() -> ConsoleRecording {
    let piece = |ms, text: &str| {
        (
            Duration::from_millis(ms),
            RecordingEvent::Output(text.to_owned()),
        )
    };
    let pieces = vec![
        piece(0, "\u{1b}[2J\u{1b}[Hage 1s"),
        piece(1_000, "\u{1b}[Hage 2s"),
        piece(9_000, "\u{1b}[HCRITICAL"),
    ];
    ConsoleRecording {
        size: (40, 5),
        pieces,
        broken_at: None,
    }
}

fn render_to_text(player: &RecordingPlayer, width: u16, height: u16) -> String {
    let look = Appearance::new(Theme::monochrome(), Charset::Ascii);
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| player.view(frame, &look)).unwrap();
    terminal.backend().to_string()
}

fn press_key(player: &mut RecordingPlayer, key: char) {
    player.handle_key(Chord::from_char(key));
}

#[test]
fn plays_at_chosen_speed_and_restarts() {
    let mut player = RecordingPlayer::new(sample_recording());
    player.advance(Duration::from_millis(500));
    assert!(render_to_text(&player, 80, 24).contains("age 1s"));
    press_key(&mut player, '>');
    player.advance(Duration::from_millis(300));
    assert!(
        render_to_text(&player, 80, 24).contains("age 2s"),
        "twice as fast"
    );
    player.advance(Duration::from_mins(1));
    let end = render_to_text(&player, 80, 24);
    assert!(end.contains("CRITICAL") && end.contains("END"), "{end}");
    press_key(&mut player, 'p');
    player.advance(Duration::ZERO);
    assert!(render_to_text(&player, 80, 24).contains("age 1s"));
}

#[test]
fn steps_by_frame_and_by_text_change() {
    let mut player = RecordingPlayer::new(sample_recording());
    press_key(&mut player, 'n');
    let first = render_to_text(&player, 80, 24);
    assert!(
        first.contains("age 1s") && first.contains("PAUSED"),
        "{first}"
    );
    press_key(&mut player, 'c');
    assert!(
        render_to_text(&player, 80, 24).contains("CRITICAL"),
        "an age that grows is no change"
    );
    press_key(&mut player, 'q');
    assert_eq!(player.playing, PlaybackState::Left);
}

#[test]
fn replay_does_not_emit_control_sequences_from_malicious_recording() {
    let text = "\u{1b}]52;c;aGFja2Vk\u{7}\u{1b}]0;title\u{7}\u{1b}[?1049h\u{202e}x\u{1b}[999999;999999Hy\u{1b}[99999999@";
    let pieces = vec![
        (Duration::ZERO, RecordingEvent::Output(text.to_owned())),
        (Duration::ZERO, RecordingEvent::Resized(65_535, 0)),
    ];
    let mut player = RecordingPlayer::new(ConsoleRecording {
        size: (65_535, 65_535),
        pieces,
        broken_at: None,
    });
    press_key(&mut player, 'n');
    for size in [(80, 24), (1, 1), (20, 3)] {
        let shown = render_to_text(&player, size.0, size.1);
        assert!(!shown.contains(['\u{1b}', '\u{202e}', '\u{7}']), "{shown}");
    }
    press_key(&mut player, 'n');
    assert!(render_to_text(&player, 80, 24).contains("recorded at 500x1: make the window larger"));
}
