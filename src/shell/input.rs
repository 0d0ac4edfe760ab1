//! Translates terminal events into the console's messages. Key repeats count only for movement, and
//! key releases are ignored.

use std::time::Duration;

use crossterm::event::{
    self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers, MouseButton, MouseEvent,
    MouseEventKind,
};
use ratatui::layout::Position;
use tokio::sync::mpsc;

use console::keys::key::{Chord, Key, KeyModifier};
use console::keys::keymap::Motion;
use console::msg::Msg;

/// The meaning of one terminal event.
#[derive(Debug)]
pub enum TerminalInput {
    /// The event becomes a message for the console's model.
    Msg(Box<Msg>),
    /// Ctrl-z: in raw mode it is a key, not a signal.
    Suspend,
    /// The left mouse button was pressed here.
    Click(Position),
    Nothing,
}

/// Reads terminal events until the terminal closes. It uses its own thread, because a read from a
/// closed terminal never returns.
pub(crate) fn spawn_input_reader() -> mpsc::Receiver<TerminalInput> {
    let (sender, receiver) = mpsc::channel(1);
    std::thread::spawn(move || {
        while !sender.is_closed() {
            if event::poll(Duration::from_secs(2)).ok()? {
                sender
                    .blocking_send(translate_terminal_event(event::read().ok()?))
                    .ok()?;
            }
        }
        Some(())
    });
    receiver
}

pub fn translate_terminal_event(event: Event) -> TerminalInput {
    match event {
        Event::Key(key) => translate_key_event(key),
        Event::Paste(text) => TerminalInput::Msg(Box::new(Msg::Paste(text))),
        Event::FocusGained => TerminalInput::Msg(Box::new(Msg::Focus)),
        Event::Resize(columns, rows) => TerminalInput::Msg(Box::new(Msg::Resized(columns, rows))),
        Event::Mouse(mouse) => translate_mouse_event(mouse),
        Event::FocusLost => TerminalInput::Nothing,
    }
}

fn translate_mouse_event(event: MouseEvent) -> TerminalInput {
    match event.kind {
        MouseEventKind::Down(MouseButton::Left) => {
            TerminalInput::Click(Position::new(event.column, event.row))
        }
        MouseEventKind::ScrollDown => TerminalInput::Msg(Box::new(Msg::Scroll(Motion::Down))),
        MouseEventKind::ScrollUp => TerminalInput::Msg(Box::new(Msg::Scroll(Motion::Up))),
        MouseEventKind::Down(_)
        | MouseEventKind::Up(_)
        | MouseEventKind::Drag(_)
        | MouseEventKind::Moved
        | MouseEventKind::ScrollLeft
        | MouseEventKind::ScrollRight => TerminalInput::Nothing,
    }
}

fn translate_key_event(event: KeyEvent) -> TerminalInput {
    let Some(key) = translate_key_code(event.code) else {
        return TerminalInput::Nothing;
    };
    match event.kind {
        KeyEventKind::Press => {}
        KeyEventKind::Repeat if is_movement_key(key) => {}
        KeyEventKind::Repeat | KeyEventKind::Release => return TerminalInput::Nothing,
    }
    let held = if event.modifiers.intersects(
        KeyModifiers::ALT | KeyModifiers::META | KeyModifiers::SUPER | KeyModifiers::HYPER,
    ) {
        KeyModifier::Alt
    } else if event.modifiers.contains(KeyModifiers::CONTROL) {
        KeyModifier::Ctrl
    } else {
        KeyModifier::Nothing
    };
    if held == KeyModifier::Ctrl && key == Key::Char('z') {
        return TerminalInput::Suspend;
    }
    TerminalInput::Msg(Box::new(Msg::Key(Chord { key, held })))
}

fn translate_key_code(code: KeyCode) -> Option<Key> {
    let key = match code {
        KeyCode::Char(c) => Key::Char(c),
        KeyCode::Enter => Key::Enter,
        KeyCode::Esc => Key::Esc,
        KeyCode::Tab => Key::Tab,
        KeyCode::BackTab => Key::BackTab,
        KeyCode::Backspace => Key::Backspace,
        KeyCode::Delete => Key::Delete,
        KeyCode::Insert => Key::Insert,
        KeyCode::Up => Key::Up,
        KeyCode::Down => Key::Down,
        KeyCode::Left => Key::Left,
        KeyCode::Right => Key::Right,
        KeyCode::Home => Key::Home,
        KeyCode::End => Key::End,
        KeyCode::PageUp => Key::PageUp,
        KeyCode::PageDown => Key::PageDown,
        KeyCode::F(number) => Key::F(number),
        KeyCode::Null
        | KeyCode::CapsLock
        | KeyCode::ScrollLock
        | KeyCode::NumLock
        | KeyCode::PrintScreen
        | KeyCode::Pause
        | KeyCode::Menu
        | KeyCode::KeypadBegin
        | KeyCode::Media(_)
        | KeyCode::Modifier(_) => return None,
    };
    Some(key)
}

fn is_movement_key(key: Key) -> bool {
    matches!(
        key,
        Key::Up | Key::Down | Key::PageUp | Key::PageDown | Key::Char('j' | 'k')
    )
}
