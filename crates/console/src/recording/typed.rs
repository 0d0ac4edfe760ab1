//! Masks keyboard input for recordings. It keeps only what is needed to draw the same screen.

use crate::dialog::form::FieldName;
use crate::dialog::{Dialog, no_delete};
use crate::keys::field::TextInputField;
use crate::model::{LineInputPurpose, Model};
use crate::msg::Msg;
use crate::navigation::ScreenId;
use crate::screen::records::filter_ends_in_keyword_prefix;
use crate::update::command;
use crate::update::pending_tab::PendingTabSwitch;
use controls::key::{Chord, Key};
use controls::keymap;
use payments::ids::RecordId;
use payments::time::Now;

/// The character that replaces keyboard input without any effect in a recording. It occurs in no confirmation phrase,
/// row or key binding.
const PLACEHOLDER_CHAR: char = '\u{b7}';

/// The maximum number of pasted characters that a recording keeps.
const MAX_PASTED_CHARS: usize = 4_096;

/// Returns the key press to send to the masked copy of the console that is being recorded. The masked key leads to the
/// same screen as the real one without revealing typed text.
pub(super) fn mask_key_press(real: &Model, masked: &Model, chord: Chord, now: Now) -> Chord {
    let Some(letter) = chord.typed_char() else {
        return chord;
    };
    let kept = |keep: bool, else_letter: char| {
        if keep {
            chord
        } else {
            Chord::from_char(else_letter)
        }
    };
    match current_input_target(real) {
        // A first digit is kept if it may still open its tab.
        InputTarget::Box if real.key_starts_ticket_search(chord, now) => kept(
            PendingTabSwitch::from_digit_key(real, chord, now).is_some(),
            'x',
        ),
        // An unbound letter may have been meant for another window.
        InputTarget::None | InputTarget::Box => kept(
            keymap::command_for_key(
                &real.active_key_scopes(now),
                real.translate_custom_key(chord),
            )
            .is_some(),
            PLACEHOLDER_CHAR,
        ),
        InputTarget::Ticket => chord,
        InputTarget::Free => Chord::from_char(masked_char(letter)),
        InputTarget::Command(mut line) => {
            let hash = line.text().starts_with("approve ") && letter.is_ascii_hexdigit();
            line.handle_key(chord);
            let mut words =
                command::command_names(real).chain(no_delete::DELETE_COMMANDS.iter().copied());
            kept(
                hash || words.any(|word| word.starts_with(line.text())),
                masked_char(letter),
            )
        }
        // Use the next letter of the masked phrase, because an id in it may be masked.
        InputTarget::Phrase if next_confirmation_phrase_char(real) == Some(letter) => {
            Chord::from_char(next_confirmation_phrase_char(masked).unwrap_or(PLACEHOLDER_CHAR))
        }
        InputTarget::Phrase => Chord::from_char(PLACEHOLDER_CHAR),
        InputTarget::Rows(screen, mut filter) => {
            filter.handle_key(chord);
            kept(
                filter_ends_in_keyword_prefix(&real.data, filter.text())
                    || filter_matches_any_row(real, screen, filter.text()),
                PLACEHOLDER_CHAR,
            )
        }
    }
}

/// Returns pasted text as it is passed to the copy of the console that draws the recording: masked, unless it is a
/// ticket id or a filter that matches rows.
pub(super) fn mask_pasted_text(real: &Model, text: &str) -> String {
    let text: String = text.chars().take(MAX_PASTED_CHARS).collect();
    match current_input_target(real) {
        InputTarget::Ticket => text,
        InputTarget::Free | InputTarget::Box | InputTarget::Command(_) => masked_text(&text),
        InputTarget::Rows(screen, mut filter) => {
            filter.paste(&text);
            if filter_matches_any_row(real, screen, filter.text()) {
                text
            } else {
                placeholder_text(&text)
            }
        }
        InputTarget::None | InputTarget::Phrase => placeholder_text(&text),
    }
}

/// Whether any row of a list matches a filter.
fn filter_matches_any_row(real: &Model, screen: ScreenId, filter: &str) -> bool {
    real.screens
        .record_list(screen)
        .is_some_and(|list| list.filter_matches_any_row(&real.data, filter))
}

/// Returns a placeholder text of the same length.
fn placeholder_text(text: &str) -> String {
    text.chars().map(|_| PLACEHOLDER_CHAR).collect()
}

/// Returns the text with every letter and digit replaced by `x`, so that only its shape remains.
pub(super) fn masked_text(text: &str) -> String {
    text.chars().map(masked_char).collect()
}

fn masked_char(letter: char) -> char {
    if letter.is_alphanumeric() {
        'x'
    } else if letter.is_ascii() && !letter.is_control() {
        letter
    } else {
        PLACEHOLDER_CHAR
    }
}

/// The field that receives a typed letter.
enum InputTarget {
    /// No input field has the focus, so a typed letter is treated as a keyboard shortcut.
    None,
    /// The filter field of a list. The filter text is recorded unmasked only while it matches rows, because those rows
    /// are visible anyway.
    Rows(ScreenId, TextInputField),
    /// No field has the keyboard focus, but pasted text goes into the search box.
    Box,
    /// Free text, such as a reason or an owner.
    Free,
    /// The field for a ticket or incident id. Its text must match a pattern, and the audit log shows it to everyone.
    Ticket,
    Phrase,
    /// The letter goes to the console's `:` prompt. A recording keeps the command and masks its arguments, except for a
    /// plan's hash.
    Command(TextInputField),
}

fn current_input_target(model: &Model) -> InputTarget {
    if matches!(model.dialog, Some(Dialog::Statement(_))) {
        return InputTarget::Free;
    }
    let focus = if let Some(Dialog::Acknowledge(dialog)) = &model.dialog {
        dialog.form.focused_field_name()
    } else {
        model
            .plan_dialog_if_open()
            .and_then(|plan| plan.steps.focused_field_name())
    };
    match (&model.line, focus) {
        (Some(line), _) => match line.typing {
            LineInputPurpose::Filter(_) => {
                InputTarget::Rows(model.place.underlying_screen_id(), line.field.clone())
            }
            LineInputPurpose::Command(_) => InputTarget::Command(line.field.clone()),
            LineInputPurpose::Find => InputTarget::Free,
        },
        (None, Some(FieldName::Reason | FieldName::Remark | FieldName::Owner)) => InputTarget::Free,
        (None, Some(FieldName::Ticket | FieldName::Incident)) => InputTarget::Ticket,
        (None, Some(FieldName::Phrase)) => InputTarget::Phrase,
        (None, None) if model.has_no_dialog_or_prompt() && model.place.has_support_search_box() => {
            InputTarget::Box
        }
        (None, None) => InputTarget::None,
    }
}

/// Returns the next letter of the confirmation phrase.
fn next_confirmation_phrase_char(model: &Model) -> Option<char> {
    let plan = model.plan_dialog_if_open()?;
    plan.confirmation_phrase()?
        .display_text()
        .strip_prefix(plan.steps.form.field_text(FieldName::Phrase))?
        .chars()
        .next()
}

/// The record that Enter on the command line is about to open.
pub(super) fn record_opened_by_command(model: &Model, msg: &Msg) -> Option<RecordId> {
    let is_enter = matches!(msg, Msg::Key(chord) if *chord == Chord::without_modifier(Key::Enter));
    let line = model
        .line
        .as_ref()
        .filter(|line| is_enter && matches!(line.typing, LineInputPurpose::Command(_)))?;
    command::parse_open_command(line.field.text())
}
