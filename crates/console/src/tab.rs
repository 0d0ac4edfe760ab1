//! The interface of a screen. A screen keeps its own state, reads a [`ConsoleData`] and returns an
//! [`UiRequests`].

use std::any::Any;
use std::fmt::Debug;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::list::{Cursor, KeepRowsInPlace};
use crate::navigation::{ScreenFocusTarget, ScreenId};
use crate::requests::UiRequests;
use crate::sheet::ExportSheet;
use crate::ui::Canvas;
use crate::ui::widgets::tabs::TabSign;
use controls::keymap::RowCommand;
use guard::acknowledgement::FindingToAcknowledge;
use payments::ids::RecordId;
use payments::time::Now;

#[derive(Debug, Clone, Copy)]
pub struct ScreenInfo {
    pub id: ScreenId,
    pub title: &'static str,
    /// The screen's name on the command line.
    pub word: &'static str,
    /// The screen's description in the help.
    pub says: &'static str,
    /// The names of the screen's SQL queries, which the `s` key shows.
    pub queries: &'static [&'static str],
}

/// A screen. Its tab, digit, command and help line are derived from its [`ScreenInfo`].
pub trait Screen: Any + Debug + Send {
    fn name(&self) -> ScreenInfo;

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now);

    /// Says whether something is wrong on this screen.
    fn sign(&self, _: &ConsoleData) -> TabSign {
        TabSign::Calm
    }

    /// Returns the text that rows must match, or `None` if the screen has no filter.
    fn filter(&self) -> Option<&str> {
        None
    }

    /// Moves the cursor to the row that was clicked.
    fn select_row(&mut self, index: usize) {
        if let Some(cursor) = self.cursor() {
            cursor.go_to(index);
        }
    }

    /// Updates the screen from the latest poll of the database.
    fn sync(&mut self, _: &ConsoleData, _: KeepRowsInPlace) {}

    /// Returns the cursor of the screen's list, which the movement keys move, or `None` if there is no such list.
    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        None
    }

    /// Handles a key press on this screen. Returning `None` passes the key on to the console's general key handling.
    fn on_command(&mut self, _: &ConsoleData, _: RowCommand, _: Now) -> Option<UiRequests> {
        None
    }

    fn focus(&mut self, _: &ConsoleData, _: ScreenFocusTarget) {}

    /// Returns the id of the payment record under the cursor. Enter opens that record, and actions apply to it.
    fn target(&self, _: &ConsoleData) -> Option<RecordId> {
        None
    }

    /// Returns the rule violation or settlement break under the cursor, to which the `:acknowledge` command applies.
    fn finding(&self, _: &ConsoleData) -> Option<FindingToAcknowledge> {
        None
    }

    /// Returns the text that the `y` key copies to the clipboard.
    fn copied(&self, data: &ConsoleData) -> Option<String> {
        self.target(data).map(|id| id.to_string())
    }

    /// Returns the displayed rows as a sheet, which the `e` key exports.
    fn sheet(&self, _: &ConsoleData, _: Now) -> Option<ExportSheet> {
        None
    }
}
