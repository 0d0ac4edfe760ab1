//! Plays a recording, with pausing, stepping and seeking.

use ratatui::Terminal;
use ratatui::backend::TestBackend;

use super::*;
use console::ui::Theme;
use payments::text::glyphs::Charset;

fn recording() -> ConsoleRecording {
    let piece = |ms, text: &str| (Duration::from_millis(ms), Piece::Output(text.to_owned()));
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

fn shown(player: &Player, width: u16, height: u16) -> String {
    let look = Look::new(Theme::mono(), Charset::Ascii);
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| player.view(frame, &look)).unwrap();
    terminal.backend().to_string()
}

fn press(player: &mut Player, key: char) {
    player.key(Chord::char(key));
}

#[test]
fn it_plays_at_its_speed_to_its_end_and_again() {
    let mut player = Player::new(recording());
    player.advance(Duration::from_millis(500));
    assert!(shown(&player, 80, 24).contains("age 1s"));
    press(&mut player, '>');
    player.advance(Duration::from_millis(300));
    assert!(shown(&player, 80, 24).contains("age 2s"), "twice as fast");
    player.advance(Duration::from_mins(1));
    let end = shown(&player, 80, 24);
    assert!(end.contains("CRITICAL") && end.contains("END"), "{end}");
    press(&mut player, 'p');
    player.advance(Duration::ZERO);
    assert!(shown(&player, 80, 24).contains("age 1s"));
}

#[test]
fn a_step_is_one_frame_and_a_change_is_other_words() {
    let mut player = Player::new(recording());
    press(&mut player, 'n');
    let first = shown(&player, 80, 24);
    assert!(
        first.contains("age 1s") && first.contains("PAUSED"),
        "{first}"
    );
    press(&mut player, 'c');
    assert!(
        shown(&player, 80, 24).contains("CRITICAL"),
        "an age that grows is no change"
    );
    press(&mut player, 'q');
    assert_eq!(player.playing, Playing::Left);
}

#[test]
fn a_hostile_recording_draws_letters_and_nothing_else() {
    let text = "\u{1b}]52;c;aGFja2Vk\u{7}\u{1b}]0;title\u{7}\u{1b}[?1049h\u{202e}x\u{1b}[999999;999999Hy\u{1b}[99999999@";
    let pieces = vec![
        (Duration::ZERO, Piece::Output(text.to_owned())),
        (Duration::ZERO, Piece::Resized(65_535, 0)),
    ];
    let mut player = Player::new(ConsoleRecording {
        size: (65_535, 65_535),
        pieces,
        broken_at: None,
    });
    press(&mut player, 'n');
    for size in [(80, 24), (1, 1), (20, 3)] {
        let shown = shown(&player, size.0, size.1);
        assert!(!shown.contains(['\u{1b}', '\u{202e}', '\u{7}']), "{shown}");
    }
    press(&mut player, 'n');
    assert!(shown(&player, 80, 24).contains("recorded at 500x1: make the window larger"));
}
