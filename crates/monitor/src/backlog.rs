//! Everything that is stuck or has an unknown outcome, beyond the first page that a poll reads.

use std::collections::BTreeSet;

use payments::answer::Answer;
use payments::ids::{Holder, RecordId};
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::time::{Instant, Seconds};

/// The most rows that are read for one list.
pub const MOST_ROWS: usize = 100_000;

/// Both lists as of one moment, oldest first, with each record at most once in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backlog {
    pub stuck: Answer<List>,
    pub unknown: Answer<List>,
    /// The records that the newest rows of the action log are about. Only they can have a fresh look-up.
    pub recently_logged: BTreeSet<RecordId>,
    /// The database's clock.
    pub at: Instant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct List {
    pub records: Vec<Record>,
    /// Whether the query stopped at [`MOST_ROWS`].
    pub is_cut_off: bool,
}

impl List {
    /// Keeps the first row of each record among the `rows` that are `wanted`.
    pub fn of(mut rows: Vec<Record>, wanted: impl Fn(&Record) -> bool) -> Self {
        let is_cut_off = rows.len() >= MOST_ROWS;
        let mut seen = BTreeSet::new();
        rows.retain(|record| wanted(record) && seen.insert(record.id.clone()));
        Self {
            records: rows,
            is_cut_off,
        }
    }
}

/// Whether an unfinished payment has an unknown outcome, as opposed to being young or in a worker's hands.
pub fn has_unknown_outcome(record: &Record, stuck_after: Seconds, now: Instant) -> bool {
    let lease = &record.lease;
    let held_by_person = lease.holder.as_ref().is_some_and(Holder::is_person);
    let worker_until = lease.until.filter(|_| !held_by_person);
    if worker_until.is_some_and(|until| until > now) {
        return false;
    }
    match record.payment_status {
        // A row without a payment is on the list because the record itself says that the outcome is unknown.
        None | Some(PaymentStatus::Unknown) => true,
        Some(_) => {
            let last_active = worker_until.unwrap_or(record.created_at);
            stuck_after.after(last_active.max(record.created_at)) < now
        }
    }
}
