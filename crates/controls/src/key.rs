//! Key presses and their printed names, independent of any terminal library.
//!
//! The terminal loop translates key presses and repeats of movement keys into a [`Chord`]. It
//! ignores key releases.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Key {
    /// A character as typed, with Shift already applied.
    Char(char),
    Enter,
    Esc,
    Tab,
    BackTab,
    /// Deletes text before the cursor, in fields only.
    Backspace,
    /// The Delete key, which opens the dialog that explains why nothing can be deleted.
    Delete,
    /// The Insert key, which has no binding.
    Insert,
    Up,
    Down,
    Left,
    Right,
    Home,
    End,
    PageUp,
    PageDown,
    /// A function key. No command is available only through a function key.
    F(u8),
}

/// The modifier that is held down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum KeyModifier {
    Nothing,
    Ctrl,
    /// The Alt key is held, alone or with other modifiers. No key binding uses Alt.
    Alt,
}

/// A key with its modifier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Chord {
    pub key: Key,
    pub held: KeyModifier,
}

impl Chord {
    pub const fn without_modifier(key: Key) -> Self {
        Self {
            key,
            held: KeyModifier::Nothing,
        }
    }

    pub const fn from_char(c: char) -> Self {
        Self::without_modifier(Key::Char(c))
    }

    /// Returns the key combination of Ctrl and the character `c`.
    pub const fn ctrl(c: char) -> Self {
        Self {
            key: Key::Char(c),
            held: KeyModifier::Ctrl,
        }
    }

    /// Returns the character that this key types into a field.
    pub fn typed_char(self) -> Option<char> {
        match (self.key, self.held) {
            (Key::Char(c), KeyModifier::Nothing) => Some(c),
            _ => None,
        }
    }
}

impl From<Key> for Chord {
    fn from(key: Key) -> Self {
        Self::without_modifier(key)
    }
}

impl fmt::Display for Chord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.held {
            KeyModifier::Nothing => {}
            KeyModifier::Ctrl => f.write_str("Ctrl-")?,
            KeyModifier::Alt => f.write_str("Alt-")?,
        }
        match self.key {
            Key::Char(' ') => f.write_str("Space"),
            Key::Char(c) => write!(f, "{c}"),
            Key::F(n) => write!(f, "F{n}"),
            Key::BackTab => f.write_str("Shift-Tab"),
            Key::Delete => f.write_str("Del"),
            Key::PageUp => f.write_str("PgUp"),
            Key::PageDown => f.write_str("PgDn"),
            Key::Enter
            | Key::Esc
            | Key::Tab
            | Key::Backspace
            | Key::Insert
            | Key::Up
            | Key::Down
            | Key::Left
            | Key::Right
            | Key::Home
            | Key::End => write!(f, "{:?}", self.key),
        }
    }
}

/// Returns every key: printable characters, Ctrl with a letter, and the named keys.
pub fn all_key_chords() -> Vec<Chord> {
    let named = [
        Key::Enter,
        Key::Esc,
        Key::Tab,
        Key::BackTab,
        Key::Backspace,
        Key::Delete,
        Key::Insert,
        Key::Up,
        Key::Down,
        Key::Left,
        Key::Right,
        Key::Home,
        Key::End,
        Key::PageUp,
        Key::PageDown,
    ];
    let typed = (' '..='~').map(Chord::from_char);
    let ctrl = ('a'..='z').map(Chord::ctrl);
    typed
        .chain(ctrl)
        .chain(
            named
                .into_iter()
                .chain((1..=12).map(Key::F))
                .map(Chord::without_modifier),
        )
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels() {
        let labels: Vec<_> = [
            Chord::from_char('a'),
            Chord::ctrl('k'),
            Key::Delete.into(),
            Key::BackTab.into(),
            Chord::from_char(' '),
        ]
        .iter()
        .map(Chord::to_string)
        .collect();
        assert_eq!(labels, ["a", "Ctrl-k", "Del", "Shift-Tab", "Space"]);
    }
}
