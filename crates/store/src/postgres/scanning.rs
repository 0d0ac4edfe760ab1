//! Keeps the result of the last scan, and says what the sizes and indexes of the tables mean for a read.

use std::sync::Arc;
use std::time::Duration;

use monitor::store_error::StoreError;
use payments::time::Instant;
use tokio::sync::watch;

use super::PgStore;
use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::poll::scan::Scan;
use crate::sql::reading::LONG_READ_TIMEOUT;
use crate::sql::working_set::WorkingSet;

impl PgStore {
    /// Has the tables scanned again as soon as the server has had a short pause.
    pub fn request_scan(&self) {
        lock_ignoring_poison(&self.shared_state).scans.request();
    }

    /// Returns a receiver that is notified when a scan has a result for the next poll.
    pub fn subscribe_to_scans(&self) -> watch::Receiver<()> {
        self.scan_results.subscribe()
    }

    /// Whether each search for charges reads a whole table, so that it pays to collect many of them first.
    pub fn scans_for_charges(&self) -> bool {
        self.cached_database_inspection()
            .is_some_and(|(_, bound)| bound.schema.scans_for_charges())
    }

    /// Whether reading all rows of the mapped tables may be costly. That is assumed until they have been inspected.
    pub fn may_have_large_table(&self) -> bool {
        self.cached_database_inspection()
            .is_none_or(|(_, bound)| bound.schema.has_large_table())
    }

    pub fn has_only_small_tables(&self) -> bool {
        self.cached_database_inspection()
            .is_some_and(|(_, bound)| bound.schema.has_only_small_tables())
    }

    /// Whether the recently changed rows are found by scans, for lack of an index.
    pub fn is_scanned(&self) -> bool {
        self.cached_database_inspection()
            .is_some_and(|(_, bound)| bound.is_scanned())
    }

    /// Returns the time up to which changed rows can be found after a poll at `polled_at`, or why none can.
    pub fn rows_seen_until(&self, polled_at: Instant) -> Result<Instant, String> {
        if !self.is_scanned() {
            return Ok(polled_at);
        }
        Ok(lock_ignoring_poison(&self.shared_state).scans.current()?.at)
    }

    pub(crate) fn working_set(&self) -> Option<Arc<WorkingSet>> {
        let scan = lock_ignoring_poison(&self.shared_state).scans.current();
        Some(Arc::clone(&scan.ok()?.keys))
    }

    /// Returns the time for a read that takes `usual` where the tables have their indexes.
    pub(crate) fn read_timeout(&self, usual: Duration) -> Duration {
        match self.cached_database_inspection() {
            Some((_, bound)) if bound.schema.has_unindexed_search() => usual.max(LONG_READ_TIMEOUT),
            Some(_) | None => usual,
        }
    }

    /// Waits for a transaction that runs `scan_tables`, and keeps its result.
    pub(crate) async fn keep_scan(&self, scanning: impl Future<Output = Result<Scan, StoreError>>) {
        // A request that arrives from now on may be about a change that this scan does not see.
        lock_ignoring_poison(&self.shared_state).scans.is_requested = false;
        let began = monotonic_now();
        let scan = scanning.await;
        let scans = &mut lock_ignoring_poison(&self.shared_state).scans;
        scans.record(scan, began, self.options.policy.stuck_after);
        self.scan_results.send_replace(());
    }
}
