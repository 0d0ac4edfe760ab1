//! Dialogs, which are shown over a screen one at a time. A dialog reads a [`ConsoleData`] and returns an
//! [`UiRequests`].

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "a step ignores the keys that it does not handle"
)]

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::keys::field::TextInputField;
use crate::requests::UiRequests;
use crate::ui::Canvas;
use controls::keymap::{Command, KeyBindingScope};
use payments::time::Now;

pub mod acknowledge;
pub mod batches;
pub mod form;
pub mod menu;
pub mod no_delete;
pub mod plan;
pub mod reader;
pub mod refunds;
pub mod report;
pub mod resume;
pub mod review;
pub mod simple_action;
pub mod statement;
pub mod steps;

#[derive(Debug)]
pub enum Dialog {
    /// The action menu for one record or for the marked records.
    Menu(menu::ActionMenu),
    /// The steps that confirm and run an action on one or several records.
    Plan(Box<plan::PlanDialog>),
    /// The dialog that asks for a reason and a ticket to acknowledge a reconciliation finding.
    Acknowledge(Box<acknowledge::AcknowledgeDialog>),
    /// The dialog that explains to the operator why the console cannot delete anything.
    NoDelete(no_delete::DeleteRefusalDialog),
    /// A read-only page, such as the help.
    Reader(reader::ReadOnlyPage),
    Refunds(Box<refunds::RefundDialog>),
    Report(report::ReportDialog),
    Statement(Box<statement::StatementDialog>),
}

impl Dialog {
    /// Returns the scope of the key bindings that apply in this dialog.
    pub(crate) fn key_binding_scope(&self) -> KeyBindingScope {
        match self {
            Self::Menu(menu) if menu.id.is_none() => KeyBindingScope::Marked,
            Self::Menu(_) => KeyBindingScope::Menu,
            Self::Plan(plan) => plan.key_binding_scope(),
            Self::Acknowledge(_) => KeyBindingScope::Acknowledge,
            Self::NoDelete(_) => KeyBindingScope::NoDelete,
            Self::Reader(reader) => reader.key_binding_scope(),
            Self::Refunds(_) => KeyBindingScope::Refunds,
            Self::Report(_) => KeyBindingScope::Report,
            Self::Statement(_) => KeyBindingScope::Statement,
        }
    }

    /// Returns the text field that has the focus.
    pub(crate) fn focused_field(&mut self) -> Option<&mut TextInputField> {
        match self {
            Self::Plan(plan) => plan.steps.focused_field(),
            Self::Acknowledge(dialog) => dialog.focused_field(),
            Self::Statement(dialog) => dialog.focused_field(),
            Self::Reader(reader) => reader.focused_search_field(),
            Self::Menu(_) | Self::NoDelete(_) | Self::Refunds(_) | Self::Report(_) => None,
        }
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        match self {
            Self::Menu(menu) => menu.on_command(data, command, now),
            Self::Plan(plan) => plan.on_command(data, command, now),
            Self::Acknowledge(dialog) => dialog.on_command(data, command, now),
            Self::NoDelete(card) => card.on_command(data, command, now),
            Self::Reader(reader) => reader.handle_key_command(data, command),
            Self::Refunds(list) => list.on_command(data, command),
            Self::Report(report) => report.on_command(command),
            Self::Statement(dialog) => dialog.on_command(command, now),
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        match self {
            Self::Menu(menu) => menu.draw_menu(data, canvas, area, now),
            Self::Plan(plan) => plan.draw(data, canvas, area, now),
            Self::Acknowledge(dialog) => dialog.draw(data, canvas, area),
            Self::NoDelete(card) => card.draw(data, canvas, area),
            Self::Reader(reader) => reader.draw(canvas, area),
            Self::Refunds(list) => list.draw(data, canvas, area),
            Self::Report(report) => report.draw(data, canvas, area),
            Self::Statement(dialog) => dialog.draw(data, canvas, area),
        }
    }
}
