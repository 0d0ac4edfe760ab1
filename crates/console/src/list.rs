//! A list whose rows do not move while someone is reading it.
//!
//! It tracks the order, the cursor and the number of new rows. The cursor is an id, not a position,
//! so it stays on the same record when new rows arrive.

use crate::keys::keymap::Motion;

/// A fixed row order with a cursor on one id.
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
pub enum FreezeRowOrder {
    /// Rows stay in place, and new rows are only counted.
    Yes,
    /// New rows are added and the list is sorted.
    No,
}

impl<Id: Clone + PartialEq> ListState<Id> {
    /// Updates the list with the current rows, given in sorted order.
    pub fn sync_rows(&mut self, wanted: Vec<Id>, reading: FreezeRowOrder) {
        let place = self.cursor_index();
        if reading == FreezeRowOrder::No || self.order.is_empty() {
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
    pub fn cursor_index(&self) -> Option<usize> {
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

/// The cursor operations of a list, independent of its row type.
pub trait Cursor {
    /// Moves the cursor; `page` is how many rows are on screen.
    fn go(&mut self, motion: Motion, page: usize);

    /// Returns true once after the row under the cursor has left the list.
    fn take_gone(&mut self) -> bool;
}

impl<Id: Clone + PartialEq> Cursor for ListState<Id> {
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
pub fn position_after_motion(from: usize, motion: Motion, page: usize, last: usize) -> usize {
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
    fn rows_keep_their_place_and_new_ones_are_announced() {
        let mut list = ListState::default();
        list.sync_rows(vec![1, 2, 3], FreezeRowOrder::Yes);
        list.select(&2);
        list.sync_rows((1..=53).rev().collect(), FreezeRowOrder::Yes);
        assert_eq!(
            (list.row_order(), list.cursor(), list.hidden_new_row_count()),
            (&[1, 2, 3][..], Some(&2), 50)
        );
        list.sync_rows((1..=53).rev().collect(), FreezeRowOrder::No);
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
    fn a_row_that_left_leaves_the_cursor_on_its_neighbour_and_says_so() {
        let mut list = ListState::default();
        list.sync_rows(vec![1, 2, 3], FreezeRowOrder::Yes);
        list.select(&2);
        list.sync_rows(vec![1, 3], FreezeRowOrder::Yes);
        assert_eq!(list.cursor(), Some(&3));
        assert!(list.take_gone());
        assert!(!list.take_gone());
        list.sync_rows(vec![], FreezeRowOrder::Yes);
        assert_eq!(list.cursor(), None);
    }

    #[test]
    fn motions_stay_inside() {
        assert_eq!(position_after_motion(3, Motion::PageDown, 10, 5), 5);
        assert_eq!(position_after_motion(3, Motion::HalfUp, 10, 5), 0);
        assert_eq!(position_after_motion(0, Motion::Down, 0, 0), 0);
    }
}
