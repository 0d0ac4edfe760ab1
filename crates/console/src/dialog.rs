//! Dialogs, which are shown over a screen one at a time. A dialog reads a [`World`] and returns an
//! [`Out`].

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "a step ignores the keys that it does not handle"
)]

use ratatui::layout::Rect;

use crate::keys::field::Field;
use crate::keys::keymap::{Command, Scope};
use crate::out::Out;
use crate::ui::Canvas;
use crate::world::World;
use payments::time::Now;

pub mod acknowledge;
pub mod form;
pub mod group;
pub mod menu;
pub mod no_delete;
pub mod one;
pub mod plan;
pub mod reader;
mod second;
mod setup_notes;
pub mod steps;

#[derive(Debug)]
pub enum Dialog {
    /// The action menu for one record or for the marked records.
    Menu(menu::Menu),
    /// The steps that confirm and run an action on one or several records.
    Plan(Box<plan::PlanDialog>),
    /// The reason and the ticket with which a finding is acknowledged.
    Acknowledge(Box<acknowledge::AcknowledgeDialog>),
    /// The card that explains why nothing can be deleted.
    NoDelete(no_delete::Card),
    /// A read-only page, such as the help.
    Reader(reader::Reader),
}

impl Dialog {
    /// Returns the scope of the key bindings that apply in this dialog.
    pub fn scope(&self) -> Scope {
        match self {
            Self::Menu(menu) if menu.id.is_none() => Scope::Marked,
            Self::Menu(_) => Scope::Menu,
            Self::Plan(plan) => plan.scope(),
            Self::Acknowledge(_) => Scope::Acknowledge,
            Self::NoDelete(_) => Scope::NoDelete,
            Self::Reader(reader) => reader.scope(),
        }
    }

    /// Returns the text field that has the focus.
    pub fn field(&mut self) -> Option<&mut Field> {
        match self {
            Self::Plan(plan) => plan.steps.field(),
            Self::Acknowledge(dialog) => dialog.field(),
            Self::Reader(reader) => reader.field(),
            Self::Menu(_) | Self::NoDelete(_) => None,
        }
    }

    pub fn on_command(&mut self, world: &World, command: Command, now: Now) -> Out {
        match self {
            Self::Menu(menu) => menu.on_command(world, command),
            Self::Plan(plan) => plan.on_command(world, command, now),
            Self::Acknowledge(dialog) => dialog.on_command(world, command, now),
            Self::NoDelete(card) => card.on_command(world, command, now),
            Self::Reader(reader) => reader.on_command(world, command),
        }
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        match self {
            Self::Menu(menu) => menu.view(world, canvas, area, now),
            Self::Plan(plan) => plan.view(world, canvas, area, now),
            Self::Acknowledge(dialog) => dialog.view(world, canvas, area),
            Self::NoDelete(card) => card.view(world, canvas, area),
            Self::Reader(reader) => reader.view(canvas, area),
        }
    }
}
