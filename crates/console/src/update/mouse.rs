//! The mouse selects and scrolls. It presses no key of a dialog, so it confirms nothing.

use super::keys::dispatch_command_to_screen;
use crate::model::{LineInputPurpose, Model};
use crate::navigation::{ConsolePage, ScreenFocusTarget, ScreenId};
use crate::requests::{NavigationRequest, UiRequests};
use crate::ui::regions::Target;
use controls::keymap::{Command, KeyBindingScope, Motion, RowCommand};
use payments::time::Now;

pub fn click(model: &mut Model, target: Target) -> UiRequests {
    let is_typing = model
        .line
        .as_ref()
        .is_some_and(|line| !matches!(line.typing, LineInputPurpose::Find));
    let ConsolePage::Screen(here) = model.place else {
        return UiRequests::none();
    };
    if model.dialog.is_some() || is_typing {
        return UiRequests::none();
    }
    model.set_input_line(None);
    match target {
        Target::Tab(digit) => {
            NavigationRequest::Into(ScreenId(digit), ScreenFocusTarget::Whole).into()
        }
        Target::Payment(id) => UiRequests::navigate_to(ConsolePage::Purchase(id, here)),
        Target::Row(index) => {
            if let Some(screen) = model.screens.get_mut(here) {
                screen.select_row(index);
            }
            UiRequests::none()
        }
    }
}

pub fn scroll(model: &mut Model, motion: Motion, now: Now) -> UiRequests {
    if !model
        .active_key_scopes(now)
        .contains(&KeyBindingScope::Moving)
    {
        return UiRequests::none();
    }
    let command = RowCommand::Move(motion);
    match &mut model.dialog {
        Some(dialog) => dialog.on_command(&model.data, Command::Row(command), now),
        None => dispatch_command_to_screen(model, command, now).unwrap_or_default(),
    }
}
