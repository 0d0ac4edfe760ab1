//! A single-line text field with a cursor and a length limit. Its owner decides whether it accepts
//! pastes.

use tui_input::{Input, InputRequest};

use super::key::{Chord, Held, Key};

/// A single-line text field.
#[derive(Debug, Clone, Default)]
pub struct Field {
    input: Input,
    limit: usize,
}

impl Field {
    /// An empty field of at most `limit` characters.
    pub fn new(limit: usize) -> Self {
        Self {
            input: Input::default(),
            limit,
        }
    }

    pub fn text(&self) -> &str {
        self.input.value()
    }

    pub fn set(&mut self, text: &str) {
        self.input.reset();
        self.paste(text);
    }

    /// Handles a key. Returns true if it is an editing key.
    pub fn key(&mut self, chord: Chord) -> bool {
        let request = match (chord.key, chord.held) {
            (Key::Char(c), Held::Nothing) if self.text().chars().count() < self.limit => {
                InputRequest::InsertChar(c)
            }
            (Key::Char(_), Held::Nothing) => return true,
            (Key::Backspace, Held::Nothing) => InputRequest::DeletePrevChar,
            (Key::Delete, Held::Nothing) => InputRequest::DeleteNextChar,
            (Key::Left, Held::Nothing) => InputRequest::GoToPrevChar,
            (Key::Right, Held::Nothing) => InputRequest::GoToNextChar,
            (Key::Home, Held::Nothing) => InputRequest::GoToStart,
            (Key::End, Held::Nothing) => InputRequest::GoToEnd,
            (Key::Char('u'), Held::Ctrl) => InputRequest::DeleteLine,
            _ => return false,
        };
        self.input.handle(request);
        true
    }

    /// Inserts as much of the pasted text as fits. Control characters become spaces.
    pub fn paste(&mut self, text: &str) {
        let room = self.limit.saturating_sub(self.text().chars().count());
        for c in text.chars().take(room) {
            let c = if c.is_control() { ' ' } else { c };
            self.input.handle(InputRequest::InsertChar(c));
        }
    }

    /// The text with a cursor mark in it, for drawing.
    pub fn shown(&self) -> String {
        let at = self.input.cursor();
        let before: String = self.text().chars().take(at).collect();
        let after: String = self.text().chars().skip(at).collect();
        format!("{before}_{after}")
    }
}
