//! A single-line text field with a cursor and a length limit. Its owner decides whether it accepts
//! pastes.

use tui_input::{Input, InputRequest};

use controls::key::{Chord, Key, KeyModifier};

/// A single-line text field.
#[derive(Debug, Clone, Default)]
pub struct TextInputField {
    input: Input,
    limit: usize,
    origin: TextOrigin,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum TextOrigin {
    #[default]
    Typed,
    /// The text was prefilled and not edited since, so typing replaces it.
    Suggested,
}

impl TextInputField {
    /// An empty field of at most `limit` characters.
    pub fn new(limit: usize) -> Self {
        Self {
            input: Input::default(),
            limit,
            origin: TextOrigin::Typed,
        }
    }

    pub fn text(&self) -> &str {
        self.input.value()
    }

    pub(crate) fn set_text(&mut self, text: &str) {
        self.input.reset();
        self.paste(text);
    }

    /// Prefills the field, unless something was typed into it.
    pub fn suggest(&mut self, text: &str) {
        if self.text().is_empty() || self.is_suggestion() {
            self.set_text(text);
            self.origin = TextOrigin::Suggested;
        }
    }

    pub(crate) fn is_suggestion(&self) -> bool {
        self.origin == TextOrigin::Suggested && !self.text().is_empty()
    }

    fn drop_suggestion(&mut self) {
        if std::mem::take(&mut self.origin) == TextOrigin::Suggested {
            self.input.reset();
        }
    }

    /// Handles a key. Returns true if it is an editing key.
    pub fn handle_key(&mut self, chord: Chord) -> bool {
        if chord.typed_char().is_some() {
            self.drop_suggestion();
        }
        let request = match (chord.key, chord.held) {
            (Key::Char(c), KeyModifier::Nothing) if self.text().chars().count() < self.limit => {
                InputRequest::InsertChar(c)
            }
            (Key::Char(_), KeyModifier::Nothing) => return true,
            (Key::Backspace, KeyModifier::Nothing) => InputRequest::DeletePrevChar,
            (Key::Delete, KeyModifier::Nothing) => InputRequest::DeleteNextChar,
            (Key::Left, KeyModifier::Nothing) => InputRequest::GoToPrevChar,
            (Key::Right, KeyModifier::Nothing) => InputRequest::GoToNextChar,
            (Key::Home, KeyModifier::Nothing) => InputRequest::GoToStart,
            (Key::End, KeyModifier::Nothing) => InputRequest::GoToEnd,
            (Key::Char('u'), KeyModifier::Ctrl) => InputRequest::DeleteLine,
            _ => return false,
        };
        self.input.handle(request);
        self.origin = TextOrigin::Typed;
        true
    }

    /// Inserts as much of the pasted text as fits. Control characters become spaces.
    pub fn paste(&mut self, text: &str) {
        self.drop_suggestion();
        let room = self.limit.saturating_sub(self.text().chars().count());
        for c in text.chars().take(room) {
            let c = if c.is_control() { ' ' } else { c };
            self.input.handle(InputRequest::InsertChar(c));
        }
    }

    /// The text with a cursor mark in it, for drawing.
    pub(crate) fn text_with_cursor(&self) -> String {
        let at = self.input.cursor();
        let before: String = self.text().chars().take(at).collect();
        let after: String = self.text().chars().skip(at).collect();
        format!("{before}_{after}")
    }
}
