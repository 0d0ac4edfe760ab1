//! Typed and pasted text: a filter, a command, a customer's question, or a field of a dialog.

use super::command;
use crate::dialog::Dialog;
use crate::keys::field::Field;
use crate::keys::keymap::{AppCommand, Command, RowCommand, Scope};
use crate::model::{LineInput, Model, Typing};
use crate::out::{Open, Out};
use crate::place::Focus;
use crate::texts::NO_PASTING;
use payments::time::Now;

/// The maximum length of a filter or a command.
const LIMIT: usize = 200;

pub(super) fn open(model: &mut Model, typing: Typing, text: &str) -> Out {
    let mut field = Field::new(LIMIT);
    field.set(text);
    model.line = Some(LineInput { typing, field });
    Out::none()
}

/// Edits the field that has the focus, if there is one.
pub(super) fn edit(model: &mut Model, change: impl FnOnce(&mut Field)) {
    if let Some(mut line) = model.line.take() {
        change(&mut line.field);
        model.set_line(Some(line));
    } else if let Some(field) = model.dialog.as_mut().and_then(Dialog::field) {
        change(field);
    }
}

pub(super) fn paste(model: &mut Model, text: &str, now: Now) -> Out {
    let opens_box = model.is_browsing() && model.place.takes_search_text();
    let effects = if opens_box {
        model.apply(Open::FindBox.into(), now)
    } else {
        Vec::new()
    };
    match model.scopes(now).first() {
        Some(Scope::Phrase) => {
            return Out::caution(NO_PASTING, now);
        }
        Some(scope) if scope.takes_text() => edit(model, |field| field.paste(text)),
        _ => {
            return Out::caution(
                format!(
                    "Ignored pasted text of {} characters.",
                    text.chars().count()
                ),
                now,
            );
        }
    }
    Out::none().and(effects)
}

/// Returns the completions of the line. Tab selects the first.
pub fn completions(model: &Model, line: &LineInput) -> Vec<String> {
    let mut all: Vec<String> = match line.typing {
        Typing::Command(_) => command::words(model).map(str::to_owned).collect(),
        Typing::Filter(_) => model
            .world
            .setup
            .team
            .filters
            .keys()
            .map(|name| format!("@{name}"))
            .collect(),
        Typing::Find => Vec::new(),
    };
    all.retain(|word| word.starts_with(line.field.text()));
    all
}

pub(super) fn on_command(model: &mut Model, asked: Command, now: Now) -> Out {
    let Some(line) = model.line.clone() else {
        return Out::none();
    };
    if matches!(asked, Command::Row(RowCommand::Enter | RowCommand::Back)) {
        model.set_line(None);
    }
    let text = line.field.text().trim();
    match (asked, &line.typing) {
        (Command::Row(RowCommand::Enter), _) if text.is_empty() => {}
        (Command::Row(RowCommand::Enter), Typing::Command(_)) => {
            model.commands.push(text.to_owned());
            return command::run(model, text, now);
        }
        (Command::Row(RowCommand::Enter), Typing::Find) => {
            return model
                .screens
                .find_box()
                .map(|find| find.ask(text, model.world.db_now(now)))
                .unwrap_or_default();
        }
        (Command::Row(RowCommand::Back), Typing::Filter(before)) => {
            model.focus(model.place.screen(), Focus::Filter(before.clone()));
        }
        (Command::App(AppCommand::Complete), _)
            if let Some(word) = completions(model, &line).first() =>
        {
            edit(model, |field| field.set(&format!("{word} ")));
        }
        (
            Command::App(way @ (AppCommand::HistoryBack | AppCommand::HistoryForward)),
            Typing::Command(back),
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
            return open(model, Typing::Command(back), &earlier);
        }
        _ => {}
    }
    Out::none()
}
