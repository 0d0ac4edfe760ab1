//! Custom keys for navigation, from `[keys]`. They work in addition to the built-in keys, and never
//! in a dialog.

use crate::key::{Chord, Key, all_key_chords};
use crate::keymap::{KEYMAP, KeyBindingScope};

/// The commands that can have a custom key, each with its built-in key.
#[rustfmt::skip]
const REBINDABLE_COMMANDS: [(&str, Key); 20] = [
    ("down", Key::Down), ("up", Key::Up), ("first", Key::Home), ("last", Key::End),
    ("page_down", Key::PageDown), ("page_up", Key::PageUp), ("open", Key::Enter), ("back", Key::Esc),
    ("filter", Key::Char('/')), ("sort", Key::Char('o')), ("next", Key::Char('J')), ("previous", Key::Char('K')),
    ("overview", Key::Char('1')), ("stuck", Key::Char('2')), ("unknown", Key::Char('3')), ("conflicts", Key::Char('4')),
    ("rules", Key::Char('5')), ("settlement", Key::Char('6')), ("ticket", Key::Char('7')), ("log", Key::Char('8')),
];

/// The key binding scopes that apply outside dialogs.
const KEY_SCOPES_OUTSIDE_DIALOGS: [KeyBindingScope; 6] = [
    KeyBindingScope::Global,
    KeyBindingScope::Moving,
    KeyBindingScope::List,
    KeyBindingScope::Find,
    KeyBindingScope::Purchase,
    KeyBindingScope::Lost,
];

#[derive(Debug, Clone, Copy)]
pub struct CustomKeyBinding {
    pub name: &'static str,
    pub chord: Chord,
    pub stands_for: Chord,
}

impl CustomKeyBinding {
    /// Parses `name = "key"`. A conflict with a built-in key or with one of `others` is an error
    /// that names both.
    pub fn parse(name: &str, key: &str, others: &[Self]) -> Result<Self, String> {
        let Some((name, shipped)) = REBINDABLE_COMMANDS
            .into_iter()
            .find(|(known, _)| *known == name)
        else {
            return Err(format!(
                "this name is not a command whose key can be changed (keys that act on \
                 payments are fixed); choose one of: {}",
                REBINDABLE_COMMANDS.map(|(name, _)| name).join(", ")
            ));
        };
        // A terminal sends Ctrl-i as Tab and Ctrl-m as Enter; Ctrl-z suspends.
        let mut usable = all_key_chords()
            .into_iter()
            .filter(|chord| !['i', 'm', 'z'].map(Chord::ctrl).contains(chord));
        let chord = usable.find(|chord| chord.to_string() == key);
        let chord = chord.ok_or(
            "this key cannot be used; write a key such as \"n\", \"Ctrl-n\", \"Left\" or \
             \"F2\"",
        )?;
        let mut bindings = KEYMAP
            .iter()
            .filter(|binding| KEY_SCOPES_OUTSIDE_DIALOGS.contains(&binding.scope));
        let taken = bindings
            .find(|binding| binding.chords.contains(&chord))
            .map(|binding| binding.says);
        match taken.or_else(|| {
            others
                .iter()
                .find(|other| other.chord == chord)
                .map(|other| other.name)
        }) {
            Some(other) => Err(format!(
                "{chord} cannot be used for \"{name}\" because it is already bound to \
                 \"{other}\"; choose another key"
            )),
            None => Ok(Self {
                name,
                chord,
                stands_for: shipped.into(),
            }),
        }
    }
}
