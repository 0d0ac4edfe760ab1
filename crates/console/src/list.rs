//! A list whose rows do not move while someone is reading it.
//!
//! It tracks the order, the cursor and the number of new rows. The cursor is an id, not a position,
//! so it stays on the same record when new rows arrive.

use controls::keymap::Motion;

/// The state of an on-screen list: the order of its rows, which stays fixed while someone reads it, and a cursor that
/// points to a row by its id.
#[derive(Debug, Clone)]
pub struct ListState<Id> {
    order: Vec<Id>,
    cursor: Option<Id>,
    arrived: usize,
    gone: bool,
}

impl<Id> Default for ListState<Id> {
    fn default() -> Self {
        Self {
            order: Vec::new(),
            cursor: None,
            arrived: 0,
            gone: false,
        }
    }
}

/// Whether the rows of a list stay in place, because a person is reading it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeepRowsInPlace {
    /// Rows stay in place, and new rows are only counted.
    Yes,
    /// The row order is not frozen: new rows are added and the list is sorted.
    No,
}

impl<Id: Clone + PartialEq> ListState<Id> {
    /// Updates the list with the current rows, given in sorted order.
    pub(crate) fn sync_rows(&mut self, wanted: Vec<Id>, reading: KeepRowsInPlace) {
        let place = self.cursor_index();
        if reading == KeepRowsInPlace::No || self.order.is_empty() {
            self.arrived = 0;
            self.order = wanted;
        } else {
            self.order.retain(|id| wanted.contains(id));
            self.arrived = wanted.len().saturating_sub(self.order.len());
            if self.order.is_empty() {
                self.arrived = 0;
                self.order = wanted;
            }
        }
        let still = self
            .cursor
            .as_ref()
            .is_some_and(|id| self.order.contains(id));
        if !still {
            self.gone = self.cursor.is_some();
            let last = self.order.len().saturating_sub(1);
            self.cursor = self.order.get(place.unwrap_or(0).min(last)).cloned();
        }
    }

    /// Returns the ids of the rows, in display order.
    pub fn row_order(&self) -> &[Id] {
        &self.order
    }

    /// Returns the id under the cursor.
    pub fn cursor(&self) -> Option<&Id> {
        self.cursor.as_ref()
    }

    /// Returns the index of the cursor.
    pub(crate) fn cursor_index(&self) -> Option<usize> {
        let cursor = self.cursor.as_ref()?;
        self.order.iter().position(|id| id == cursor)
    }

    /// Returns the number of new rows that are not shown yet.
    pub fn hidden_new_row_count(&self) -> usize {
        self.arrived
    }

    /// Puts the cursor on the row with this id, if the list has it.
    pub fn select(&mut self, id: &Id) {
        if self.order.contains(id) {
            self.cursor = Some(id.clone());
        }
    }
}

/// The operations that move and track the cursor of an on-screen list, independent of the list's row type.
pub trait Cursor {
    /// Moves the cursor; `page` is how many rows are on screen.
    fn go(&mut self, motion: Motion, page: usize);
    /// Moves the cursor to the row at this position, if there is one.
    fn go_to(&mut self, index: usize);

    /// Returns true if the row under the cursor has been removed from the list. The call resets this flag, so each
    /// removal is reported once.
    fn take_gone(&mut self) -> bool;
}

impl<Id: Clone + PartialEq> Cursor for ListState<Id> {
    fn go_to(&mut self, index: usize) {
        if let Some(id) = self.order.get(index) {
            self.cursor = Some(id.clone());
        }
    }

    fn take_gone(&mut self) -> bool {
        std::mem::take(&mut self.gone)
    }

    fn go(&mut self, motion: Motion, page: usize) {
        let last = self.order.len().saturating_sub(1);
        let to = position_after_motion(self.cursor_index().unwrap_or(0), motion, page, last);
        self.cursor = self.order.get(to).cloned();
    }
}

/// Returns the position after a motion, between 0 and `last`.
pub(crate) fn position_after_motion(
    from: usize,
    motion: Motion,
    page: usize,
    last: usize,
) -> usize {
    let page = page.max(1);
    let half = (page / 2).max(1);
    match motion {
        Motion::Down => from.saturating_add(1),
        Motion::Up => from.saturating_sub(1),
        Motion::First => 0,
        Motion::Last => last,
        Motion::HalfDown => from.saturating_add(half),
        Motion::HalfUp => from.saturating_sub(half),
        Motion::PageDown => from.saturating_add(page),
        Motion::PageUp => from.saturating_sub(page),
    }
    .min(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frozen_list_keeps_row_order_and_counts_new_rows() {
        let mut list = ListState::default();
        list.sync_rows(vec![1, 2, 3], KeepRowsInPlace::Yes);
        list.select(&2);
        list.sync_rows((1..=53).rev().collect(), KeepRowsInPlace::Yes);
        assert_eq!(
            (list.row_order(), list.cursor(), list.hidden_new_row_count()),
            (&[1, 2, 3][..], Some(&2), 50)
        );
        list.sync_rows((1..=53).rev().collect(), KeepRowsInPlace::No);
        assert_eq!(
            (
                list.cursor(),
                list.cursor_index(),
                list.hidden_new_row_count()
            ),
            (Some(&2), Some(51), 0)
        );
    }

    #[test]
    fn removing_selected_row_selects_its_neighbour_and_is_reported_once() {
        let mut list = ListState::default();
        list.sync_rows(vec![1, 2, 3], KeepRowsInPlace::Yes);
        list.select(&2);
        list.sync_rows(vec![1, 3], KeepRowsInPlace::Yes);
        assert_eq!(list.cursor(), Some(&3));
        assert!(list.take_gone());
        assert!(!list.take_gone());
        list.sync_rows(vec![], KeepRowsInPlace::Yes);
        assert_eq!(list.cursor(), None);
    }

    #[test]
    fn cursor_motions_stay_within_list_bounds() {
        assert_eq!(position_after_motion(3, Motion::PageDown, 10, 5), 5);
        assert_eq!(position_after_motion(3, Motion::HalfUp, 10, 5), 0);
        assert_eq!(position_after_motion(0, Motion::Down, 0, 0), 0);
    }
}
