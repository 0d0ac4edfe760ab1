//! Remembers for a minute when a shop was too busy to be listed, so that the batches of a plan count its sales once.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, Seconds};

const KEPT_FOR: Seconds = Seconds(60);

/// This only decides how the provider is read. It proves nothing.
pub(crate) struct BusyTimes {
    pub periods: Vec<TimeWindow>,
    /// The time from which the hour by which a search may lag has few enough sales to be listed, if they were counted.
    pub backlog_start: Option<Instant>,
    pub counted_at: Instant,
}

impl BusyTimes {
    pub fn include(&self, payment: &ProviderLookUpQuery) -> bool {
        let is_busy = |at| self.periods.iter().any(|period| period.includes(at));
        payment
            .window
            .is_some_and(|attempts| is_busy(attempts.from))
    }
}

/// The newest count of each database, by its index.
#[derive(Default)]
pub(crate) struct RecentBusyTimes(Mutex<BTreeMap<usize, BusyTimes>>);

impl RecentBusyTimes {
    /// Removes the count. The caller keeps it again only if the search has found charges.
    pub fn take(&self, database: usize, now: Instant) -> Option<BusyTimes> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let busy = all.remove(&database)?;
        (now < KEPT_FOR.after(busy.counted_at)).then_some(busy)
    }

    pub fn keep(&self, database: usize, busy: BusyTimes) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(database, busy);
    }
}
