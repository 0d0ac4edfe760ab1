//! Divides a read into batches, so that an item which the database cannot read stops only itself.
//!
//! A batch that fails is made smaller until one item remains. That item is left out, and the batches grow again.

use std::ops::Range;

use monitor::store_error::StoreError;

/// After this many items have failed by themselves, the fault is taken to concern the others too.
pub const MAX_BAD_ITEMS: usize = 10;

/// The same for timeouts, each of which takes long.
const MAX_SLOW_ITEMS: usize = 2;

/// A batch that times out is divided into this many parts, because halving it would take many more timeouts.
const PARTS_AFTER_TIMEOUT: usize = 5;

/// What the caller has to do about a batch that has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Go on with the next batch, which is a smaller part of the failed one.
    Divide,
    /// The batch was a single item. Name it, and go on with the next batch.
    LeaveOut,
    GiveUp,
}

#[derive(Debug)]
pub(crate) struct Batches {
    unread: Range<usize>,
    size: usize,
    largest: usize,
    bad_items: usize,
    slow_items: usize,
}

impl Batches {
    pub fn new(items: usize, largest: usize) -> Self {
        Self {
            unread: 0..items,
            size: largest,
            largest,
            bad_items: 0,
            slow_items: 0,
        }
    }

    /// Returns the positions of the items to read now, or `None` at the end.
    pub fn current(&self) -> Option<Range<usize>> {
        let end = self.unread.start + self.size.min(self.unread.len());
        (end > self.unread.start).then_some(self.unread.start..end)
    }

    pub fn note_success(&mut self) {
        self.unread.start += self.size.min(self.unread.len());
        self.size = self.size.saturating_mul(2).min(self.largest);
    }

    pub fn note_failure(&mut self, error: &StoreError) -> Remedy {
        let (parts, failed, limit) = if matches!(error, StoreError::TimedOut { .. }) {
            (PARTS_AFTER_TIMEOUT, &mut self.slow_items, MAX_SLOW_ITEMS)
        } else if error.may_concern_one_row() {
            (2, &mut self.bad_items, MAX_BAD_ITEMS)
        } else {
            return Remedy::GiveUp;
        };
        let length = self.size.min(self.unread.len());
        if length > 1 {
            self.size = length.div_ceil(parts);
            return Remedy::Divide;
        }
        if *failed == limit {
            return Remedy::GiveUp;
        }
        *failed += 1;
        self.unread.start += 1;
        Remedy::LeaveOut
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Default)]
    struct Run {
        read: Vec<usize>,
        left_out: Vec<usize>,
        queries: usize,
    }

    fn run(sqlstate: &str, is_bad: impl Fn(usize) -> bool) -> Run {
        let error = StoreError::Database {
            sqlstate: sqlstate.to_owned(),
            meaning: String::new(),
        };
        let mut batches = Batches::new(1_000, 600);
        let mut run = Run::default();
        while let Some(batch) = batches.current() {
            run.queries += 1;
            if !batch.clone().any(&is_bad) {
                run.read.extend(batch);
                batches.note_success();
                continue;
            }
            match batches.note_failure(&error) {
                Remedy::Divide => {}
                Remedy::LeaveOut => run.left_out.extend(batch),
                Remedy::GiveUp => break,
            }
        }
        run
    }

    #[test]
    fn only_the_bad_items_are_left_out() {
        let bad = [0, 417, 999];
        let run = run("22P02", |item| bad.contains(&item));
        assert_eq!(run.left_out, bad);
        assert!((0..1_000).filter(|item| !bad.contains(item)).eq(run.read));
        assert!(run.queries < 100, "{}", run.queries);
    }

    #[test]
    fn a_fault_of_every_item_costs_few_queries() {
        let bad_values = run("22P02", |_| true);
        assert_eq!(bad_values.left_out.len(), MAX_BAD_ITEMS);
        assert!(bad_values.queries < 25, "{bad_values:?}");
        assert_eq!(run("42P01", |_| true).queries, 1);
    }
}
