//! Translates terminal events into the console's messages. Key repeats count only for movement, and
//! key releases are ignored.

use std::time::Duration;

use crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use tokio::sync::mpsc;

use console::keys::key::{Chord, Held, Key};
use console::msg::Msg;

/// The meaning of one terminal event.
#[derive(Debug)]
pub enum Input {
    /// A message for the model.
    Msg(Box<Msg>),
    /// Ctrl-z: in raw mode it is a key, not a signal.
    Suspend,
    Nothing,
}

/// Reads terminal events until the terminal closes. It uses its own thread, because a read from a
/// closed terminal never returns.
pub fn listen() -> mpsc::Receiver<Input> {
    let (sender, receiver) = mpsc::channel(1);
    std::thread::spawn(move || {
        while !sender.is_closed() {
            if event::poll(Duration::from_secs(2)).ok()? {
                sender.blocking_send(translate(event::read().ok()?)).ok()?;
            }
        }
        Some(())
    });
    receiver
}

pub fn translate(event: Event) -> Input {
    match event {
        Event::Key(key) => pressed(key),
        Event::Paste(text) => Input::Msg(Box::new(Msg::Paste(text))),
        Event::FocusGained => Input::Msg(Box::new(Msg::Focus)),
        Event::Resize(columns, rows) => Input::Msg(Box::new(Msg::Resized(columns, rows))),
        Event::FocusLost | Event::Mouse(_) => Input::Nothing,
    }
}

fn pressed(event: KeyEvent) -> Input {
    let Some(key) = key(event.code) else {
        return Input::Nothing;
    };
    match event.kind {
        KeyEventKind::Press => {}
        KeyEventKind::Repeat if is_movement(key) => {}
        KeyEventKind::Repeat | KeyEventKind::Release => return Input::Nothing,
    }
    let held = if event.modifiers.intersects(
        KeyModifiers::ALT | KeyModifiers::META | KeyModifiers::SUPER | KeyModifiers::HYPER,
    ) {
        Held::Alt
    } else if event.modifiers.contains(KeyModifiers::CONTROL) {
        Held::Ctrl
    } else {
        Held::Nothing
    };
    if held == Held::Ctrl && key == Key::Char('z') {
        return Input::Suspend;
    }
    Input::Msg(Box::new(Msg::Key(Chord { key, held })))
}

fn key(code: KeyCode) -> Option<Key> {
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

fn is_movement(key: Key) -> bool {
    matches!(
        key,
        Key::Up | Key::Down | Key::PageUp | Key::PageDown | Key::Char('j' | 'k')
    )
}
