//! What is saved of the state between runs.
//!
//! A new database address, mapping, provider address, link or key discards the progress, which only costs a new listing
//! of the window. The open items outlast all of these.

use super::{
    ChargeItems, LiveReconciliationSettings, RECONCILIATION_START_TOLERANCE, ReconciliationState,
};
use crate::tracked::Custody;
use payments::time::Instant;

impl ReconciliationState {
    /// The format version of the saved state. Of an earlier version only the findings are read, and a later one is ignored.
    pub const FORMAT_VERSION: u32 = 3;

    /// Returns a sort key by which a newer copy of the state compares greater than an older one.
    pub fn revision(&self) -> (Option<Instant>, Option<Instant>) {
        (self.round_at, self.added_at)
    }

    /// Whether an earlier run has left a position from which this one continues.
    pub fn has_position(&self) -> bool {
        self.compared_to.or(self.items.compared_to).is_some()
    }

    /// Returns the time up to which the last run has compared the charges.
    pub fn last_compared_to(&self) -> Option<Instant> {
        let newest = self.covered.newest_interval();
        newest.map(|interval| interval.to)
    }

    pub fn has_paid_rows_before_window(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> bool {
        let archive = self.archive(scope, now);
        archive
            .oldest_paid
            .is_some_and(|oldest| oldest < archive.window_from)
    }

    /// Splits the state into its progress, which may be thrown away, and its open items.
    pub fn into_progress_and_items(mut self) -> (Self, ChargeItems) {
        self.tracked
            .retain(|_, one| one.custody == Custody::Progress);
        self.open_items = self.items.open().count();
        let items = std::mem::take(&mut self.items);
        (self, items)
    }

    /// Takes over the stored items, and those copies of the progress that are usable and newer than ours.
    pub fn restore(
        &mut self,
        copies: Vec<Self>,
        items: &ChargeItems,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        for stored in copies {
            // Progress that has lost its items would pass over the periods in which they were found.
            if stored.open_items <= items.count_open_since(stored.round_at) {
                self.restore_progress(stored, scope, now);
            }
        }
        self.adopt_items(items, scope);
        self.evidence.share_charges_with(&self.tracked);
    }

    fn restore_progress(&mut self, stored: Self, scope: &LiveReconciliationSettings, now: Instant) {
        let is_newer = self.revision() < stored.revision()
            && stored.round_at.max(stored.added_at)
                <= Some(RECONCILIATION_START_TOLERANCE.after(now));
        if stored.version > Self::FORMAT_VERSION || !is_newer {
            return;
        }
        if stored.version == Self::FORMAT_VERSION && stored.settings == scope.settings {
            let earlier = std::mem::replace(self, stored);
            self.adopt_items(&earlier.items, scope);
        } else if self.round_at.is_none() {
            // Under other settings the coverage does not count, but a pause must still be compared.
            self.compared_to = stored.compared_to;
            for (id, charge) in stored.tracked {
                self.tracked.entry(id).or_insert(charge);
            }
        }
    }
}
