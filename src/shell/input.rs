//! Translates terminal events into the console's messages. Key repeats count only for movement, and
//! key releases are ignored.

use std::time::Duration;

use crossterm::event::{
    self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers, MouseButton, MouseEvent,
    MouseEventKind,
};
use ratatui::layout::Position;
use tokio::sync::mpsc;

use console::msg::Msg;
use controls::key::{Chord, Key, KeyModifier};
use controls::keymap::Motion;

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
        let mut answer = LateAnswer::Outside;
        while !sender.is_closed() {
            if !event::poll(Duration::from_secs(2)).ok()? {
                continue;
            }
            let event = event::read().ok()?;
            if !answer.takes(&event) {
                sender.blocking_send(translate_terminal_event(event)).ok()?;
            }
        }
        Some(())
    });
    receiver
}

/// Keeps the terminal's answer about its background from being taken for keys, if it comes after the console has
/// stopped waiting. It reads `ESC ] 11;rgb:2b2b/2b2b/2b2b`, and ends with BEL or `ESC \`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LateAnswer {
    Outside,
    Inside,
}

impl LateAnswer {
    fn takes(&mut self, event: &Event) -> bool {
        let Event::Key(KeyEvent {
            code: KeyCode::Char(typed),
            modifiers,
            ..
        }) = *event
        else {
            return false;
        };
        let was_inside = *self == Self::Inside;
        let begins = typed == ']' && modifiers == KeyModifiers::ALT;
        let ends = (typed == 'g' && modifiers == KeyModifiers::CONTROL)
            || (typed == '\\' && modifiers == KeyModifiers::ALT);
        let goes_on = was_inside && !ends && (typed.is_ascii_hexdigit() || ";rg:/".contains(typed));
        *self = if begins || goes_on {
            Self::Inside
        } else {
            Self::Outside
        };
        begins || goes_on || (was_inside && ends)
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_answer_about_the_background_presses_no_key() {
        let key = |typed, held| Event::Key(KeyEvent::new(KeyCode::Char(typed), held));
        let plain = |typed| key(typed, KeyModifiers::NONE);
        for end in [
            key('g', KeyModifiers::CONTROL),
            key('\\', KeyModifiers::ALT),
        ] {
            let mut events = vec![plain('2'), key(']', KeyModifiers::ALT)];
            events.extend("11;rgb:2b2b/fefe/0a0a".chars().map(plain));
            events.extend([end, plain('1'), plain('e')]);
            let mut answer = LateAnswer::Outside;
            events.retain(|event| !answer.takes(event));
            assert_eq!(events, ['2', '1', 'e'].map(plain));
        }
    }
}
