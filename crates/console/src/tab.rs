//! The interface of a screen. A screen keeps its own state, reads a [`World`] and returns an
//! [`Out`].

use std::any::Any;
use std::fmt::Debug;

use ratatui::layout::Rect;

use crate::keys::keymap::RowCommand;
use crate::list::{Cursor, Reading};
use crate::out::Out;
use crate::place::{Focus, ScreenId};
use crate::sheet::Sheet;
use crate::ui::{Canvas, Role};
use crate::world::World;
use guard::acknowledgement::Subject;
use payments::ids::RecordId;
use payments::time::Now;

#[derive(Debug, Clone, Copy)]
pub struct Name {
    pub id: ScreenId,
    /// Titles of its tab: in full, and for 80 columns.
    pub titles: [&'static str; 2],
    /// Its name on the command line.
    pub word: &'static str,
    /// Its line in the help.
    pub says: &'static str,
    /// The names of its queries, which `s` shows.
    pub queries: &'static [&'static str],
}

/// A screen. Its tab, digit, command and help line are derived from its [`Name`].
pub trait Screen: Any + Debug + Send {
    fn name(&self) -> Name;

    /// The titles of its tab, which may depend on the mapping.
    fn titles(&self, _: &World) -> [&'static str; 2] {
        self.name().titles
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now);

    /// The number on its tab.
    fn count(&self, _: &World) -> (String, Role) {
        (String::new(), Role::Normal)
    }

    /// Updates the screen from the latest poll.
    fn sync(&mut self, _: &World, _: Reading) {}

    /// Returns the list that the movement keys apply to.
    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        None
    }

    /// Handles a key. `None` passes it on to the console.
    fn on_command(&mut self, _: &World, _: RowCommand, _: Now) -> Option<Out> {
        None
    }

    fn focus(&mut self, _: &World, _: Focus) {}

    /// The record under the cursor: Enter opens it, and actions are about it.
    fn target(&self, _: &World) -> Option<RecordId> {
        None
    }

    /// The finding under the cursor, which `:acknowledge` is about.
    fn finding(&self, _: &World) -> Option<Subject> {
        None
    }

    /// Returns the text that `y` copies.
    fn copied(&self, world: &World) -> Option<String> {
        self.target(world).map(|id| id.to_string())
    }

    /// The rows that are shown, for `e`.
    fn sheet(&self, _: &World, _: Now) -> Option<Sheet> {
        None
    }
}
