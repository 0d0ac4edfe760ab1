//! Typed and pasted text: a filter, a command, a customer's question, or a field of a dialog.

use super::command;
use crate::dialog::Dialog;
use crate::keys::field::TextInputField;
use crate::model::{LineInput, LineInputPurpose, Model};
use crate::navigation::ScreenFocusTarget;
use crate::requests::{DialogToOpen, UiRequests};
use crate::texts::PASTE_DISABLED_NOTICE;
use controls::keymap::{AppCommand, Command, KeyBindingScope, RowCommand};
use payments::time::Now;

/// The maximum length of a filter or a command.
const MAX_INPUT_LENGTH: usize = 200;

pub(super) fn open_input_line(
    model: &mut Model,
    typing: LineInputPurpose,
    text: &str,
) -> UiRequests {
    let mut field = TextInputField::new(MAX_INPUT_LENGTH);
    field.set_text(text);
    model.line = Some(LineInput { typing, field });
    UiRequests::none()
}

/// Edits the field that has the focus, if there is one.
pub(super) fn edit_focused_field(model: &mut Model, change: impl FnOnce(&mut TextInputField)) {
    if let Some(mut line) = model.line.take() {
        change(&mut line.field);
        model.set_input_line(Some(line));
    } else if let Some(field) = model.dialog.as_mut().and_then(Dialog::focused_field) {
        change(field);
    }
}

pub(super) fn handle_paste(model: &mut Model, text: &str, now: Now) -> UiRequests {
    let opens_box = model.has_no_dialog_or_prompt() && model.place.has_support_search_box();
    let effects = if opens_box {
        model.apply_ui_requests(DialogToOpen::FindBox.into(), now)
    } else {
        Vec::new()
    };
    if let Some(Dialog::Statement(dialog)) = &mut model.dialog
        && text.contains(['\n', '\r'])
    {
        return dialog.paste_column(text, now);
    }
    match model.active_key_scopes(now).first() {
        Some(KeyBindingScope::Phrase) => {
            return UiRequests::show_caution_notice(PASTE_DISABLED_NOTICE, now);
        }
        Some(scope) if scope.accepts_text_input() => {
            edit_focused_field(model, |field| field.paste(text));
        }
        _ => {
            return UiRequests::show_caution_notice(
                format!(
                    "Ignored pasted text of {} characters.",
                    text.chars().count()
                ),
                now,
            );
        }
    }
    UiRequests::none().with_effects(effects)
}

/// Returns the possible completions of the input line. The Tab key selects the first.
pub(crate) fn input_line_completions(model: &Model, line: &LineInput) -> Vec<String> {
    let mut all: Vec<String> = match line.typing {
        LineInputPurpose::Command(_) => command::command_names(model).map(str::to_owned).collect(),
        LineInputPurpose::Filter(_) => model
            .data
            .setup
            .team
            .filters
            .keys()
            .map(|name| format!("@{name}"))
            .collect(),
        LineInputPurpose::Find => Vec::new(),
    };
    all.retain(|word| word.starts_with(line.field.text()));
    all
}

pub(super) fn handle_input_line_command(model: &mut Model, asked: Command, now: Now) -> UiRequests {
    let Some(line) = model.line.clone() else {
        return UiRequests::none();
    };
    if matches!(asked, Command::Row(RowCommand::Enter | RowCommand::Back)) {
        model.set_input_line(None);
    }
    let text = line.field.text().trim();
    match (asked, &line.typing) {
        (Command::Row(RowCommand::Enter), _) if text.is_empty() => {}
        (Command::Row(RowCommand::Enter), LineInputPurpose::Command(_)) => {
            model.commands.push(text.to_owned());
            return command::run_prompt_command(model, text, now);
        }
        (Command::Row(RowCommand::Enter), LineInputPurpose::Find) => {
            return model.screens.ticket_screen_mut().map_or_default(|find| {
                find.start_search(text, model.data.database_time_for_ages(now))
            });
        }
        (Command::Row(RowCommand::Back), LineInputPurpose::Filter(before)) => {
            model.set_screen_focus(
                model.place.underlying_screen_id(),
                ScreenFocusTarget::Filter(before.clone()),
            );
        }
        (Command::App(AppCommand::Complete), _)
            if let Some(word) = input_line_completions(model, &line).first() =>
        {
            edit_focused_field(model, |field| field.set_text(&format!("{word} ")));
        }
        (
            Command::App(way @ (AppCommand::HistoryBack | AppCommand::HistoryForward)),
            LineInputPurpose::Command(back),
        ) => {
            let count = model.commands.len();
            let back = if way == AppCommand::HistoryBack {
                count.min(back + 1)
            } else {
                back.saturating_sub(1)
            };
            let earlier = model
                .commands
                .get(count - back)
                .cloned()
                .unwrap_or_default();
            return open_input_line(model, LineInputPurpose::Command(back), &earlier);
        }
        _ => {}
    }
    UiRequests::none()
}
