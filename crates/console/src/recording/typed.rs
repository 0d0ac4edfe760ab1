//! Masks keyboard input for recordings. It keeps only what is needed to draw the same screen.

use crate::dialog::form::FieldName;
use crate::dialog::{Dialog, no_delete};
use crate::keys::field::Field;
use crate::keys::key::{Chord, Key};
use crate::keys::keymap;
use crate::model::{Model, Typing};
use crate::msg::Msg;
use crate::place::ScreenId;
use crate::screen::records::is_syntax;
use crate::update::command;
use crate::update::pending_tab::PendingTab;
use payments::ids::RecordId;
use payments::time::Now;

/// A character that is in no phrase, row or key binding. It replaces input that had no effect.
const WRONG: char = '\u{b7}';

/// The number of pasted characters that are kept.
const PASTED: usize = 4_096;

/// Returns the key for the masked console. It leads to the same screen without revealing typed
/// text.
pub(super) fn key(real: &Model, masked: &Model, chord: Chord, now: Now) -> Chord {
    let Some(letter) = chord.typed() else {
        return chord;
    };
    let kept = |keep: bool, else_letter: char| {
        if keep {
            chord
        } else {
            Chord::char(else_letter)
        }
    };
    match field(real) {
        // A first digit is kept if it may still open its tab.
        InField::Box if real.starts_search(chord, now) => {
            kept(PendingTab::of(real, chord, now).is_some(), 'x')
        }
        // An unbound letter may have been meant for another window.
        InField::None | InField::Box => kept(
            keymap::lookup(&real.scopes(now), real.shipped(chord)).is_some(),
            WRONG,
        ),
        InField::Ticket => chord,
        InField::Free => Chord::char(hidden(letter)),
        InField::Command(mut line) => {
            let hash = line.text().starts_with("approve ") && letter.is_ascii_hexdigit();
            line.key(chord);
            let mut words = command::words(real).chain(no_delete::COMMANDS.iter().copied());
            kept(
                hash || words.any(|word| word.starts_with(line.text())),
                hidden(letter),
            )
        }
        // Use the next letter of the masked phrase, because an id in it may be masked.
        InField::Phrase if phrase_letter(real) == Some(letter) => {
            Chord::char(phrase_letter(masked).unwrap_or(WRONG))
        }
        InField::Phrase => Chord::char(WRONG),
        InField::Rows(screen, mut filter) => {
            filter.key(chord);
            kept(
                is_syntax(&real.world, filter.text()) || leaves_any(real, screen, filter.text()),
                WRONG,
            )
        }
    }
}

/// Returns the pasted text for the masked console.
pub(super) fn paste(real: &Model, text: &str) -> String {
    let text: String = text.chars().take(PASTED).collect();
    match field(real) {
        InField::Ticket => text,
        InField::Free | InField::Box | InField::Command(_) => stand_in(&text),
        InField::Rows(screen, mut filter) => {
            filter.paste(&text);
            if leaves_any(real, screen, filter.text()) {
                text
            } else {
                nothing(&text)
            }
        }
        InField::None | InField::Phrase => nothing(&text),
    }
}

/// Whether any row of a list matches a filter.
fn leaves_any(real: &Model, screen: ScreenId, filter: &str) -> bool {
    real.screens
        .list(screen)
        .is_some_and(|list| list.leaves_any(&real.world, filter))
}

/// Returns a placeholder text of the same length.
fn nothing(text: &str) -> String {
    text.chars().map(|_| WRONG).collect()
}

/// Returns a masked text of the same shape.
pub(super) fn stand_in(text: &str) -> String {
    text.chars().map(hidden).collect()
}

fn hidden(letter: char) -> char {
    if letter.is_alphanumeric() {
        'x'
    } else if letter.is_ascii() && !letter.is_control() {
        letter
    } else {
        WRONG
    }
}

/// The field that receives a typed letter.
enum InField {
    /// No field has the focus, so the letter is a key binding.
    None,
    /// A filter. It is kept only while it matches rows, because those are visible anyway.
    Rows(ScreenId, Field),
    /// No field has the focus, but a paste goes into the find box.
    Box,
    /// Free text, such as a reason or an owner.
    Free,
    /// The ticket or incident. It must match a pattern, and the audit log shows it to everyone.
    Ticket,
    Phrase,
    /// The command line. The command is kept and its arguments are masked, except for a plan's
    /// hash.
    Command(Field),
}

fn field(model: &Model) -> InField {
    let focus = if let Some(Dialog::Acknowledge(dialog)) = &model.dialog {
        dialog.form.focus()
    } else {
        model.plan().and_then(|plan| plan.steps.focus())
    };
    match (&model.line, focus) {
        (Some(line), _) => match line.typing {
            Typing::Filter(_) => InField::Rows(model.place.screen(), line.field.clone()),
            Typing::Command(_) => InField::Command(line.field.clone()),
            Typing::Find => InField::Free,
        },
        (None, Some(FieldName::Reason | FieldName::Remark | FieldName::Owner)) => InField::Free,
        (None, Some(FieldName::Ticket | FieldName::Incident)) => InField::Ticket,
        (None, Some(FieldName::Phrase)) => InField::Phrase,
        (None, None) if model.is_browsing() && model.place.takes_search_text() => InField::Box,
        (None, None) => InField::None,
    }
}

/// Returns the next letter of the confirmation phrase.
fn phrase_letter(model: &Model) -> Option<char> {
    let plan = model.plan()?;
    plan.phrase()?
        .shown()
        .strip_prefix(plan.steps.form.text(FieldName::Phrase))?
        .chars()
        .next()
}

/// The record that Enter on the command line is about to open.
pub(super) fn opens(model: &Model, msg: &Msg) -> Option<RecordId> {
    let is_enter = matches!(msg, Msg::Key(chord) if *chord == Chord::plain(Key::Enter));
    let line = model
        .line
        .as_ref()
        .filter(|line| is_enter && matches!(line.typing, Typing::Command(_)))?;
    command::opened(line.field.text())
}
