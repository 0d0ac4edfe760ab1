//! Keys as the terminal sends them.

use crossterm::event::{Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use unstuck::shell::input::{TerminalInput, translate_terminal_event};

fn event(code: KeyCode, kind: KeyEventKind) -> Event {
    Event::Key(KeyEvent::new_with_kind(code, KeyModifiers::NONE, kind))
}

#[test]
fn releases_and_repeats_never_act() {
    std::assert_matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Release)),
        TerminalInput::Nothing
    );
    std::assert_matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Repeat)),
        TerminalInput::Nothing
    );
    std::assert_matches!(
        translate_terminal_event(event(KeyCode::Char('a'), KeyEventKind::Repeat)),
        TerminalInput::Nothing
    );
    std::assert_matches!(
        translate_terminal_event(event(KeyCode::Down, KeyEventKind::Repeat)),
        TerminalInput::Msg(_)
    );
    std::assert_matches!(
        translate_terminal_event(event(KeyCode::Enter, KeyEventKind::Press)),
        TerminalInput::Msg(_)
    );
}

#[test]
fn ctrl_z_suspends() {
    let event = Event::Key(KeyEvent::new(KeyCode::Char('z'), KeyModifiers::CONTROL));
    std::assert_matches!(translate_terminal_event(event), TerminalInput::Suspend);
}
