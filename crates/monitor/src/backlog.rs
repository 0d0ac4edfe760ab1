//! The full lists of stuck payments and of payments with an unknown outcome, for `list` and
//! `resume`.

use std::collections::BTreeSet;

use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Holder, RecordId};
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::time::{Instant, Seconds};

/// The maximum number of rows that are read for each list of unresolved payments.
pub const MAX_BACKLOG_ROWS: usize = 100_000;

/// An older stuck payment is not part of the present incident.
const MAX_INCIDENT_AGE: Seconds = Seconds(86_400);

/// An incident may have begun this long before its oldest stuck payment, and ended as long after its newest.
const INCIDENT_MARGIN: Seconds = Seconds(900);

/// The stuck records and the payments with an unknown outcome, read at the same moment. Each list
/// is sorted oldest first and has no duplicates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnresolvedPaymentBacklog {
    pub stuck: DatabaseQueryOutcome<UnresolvedRecordList>,
    pub unknown: DatabaseQueryOutcome<UnresolvedRecordList>,
    /// The records that appear in the newest rows of the audit log. Only these records can have
    /// been looked up at the provider recently.
    pub recently_logged: BTreeSet<RecordId>,
    /// The time at which the lists were read, by the database's clock.
    pub at: Instant,
}

impl UnresolvedPaymentBacklog {
    /// Returns the stuck records and then the open payments. An operation may be in both lists.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        let lists = self.stuck.value().into_iter().chain(self.unknown.value());
        lists.flat_map(|list| &list.records)
    }
}

/// A list of unresolved records, which may have been cut off at the row limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnresolvedRecordList {
    pub records: Vec<Record>,
    /// Whether the query stopped at [`MAX_BACKLOG_ROWS`].
    pub is_cut_off: bool,
}

impl UnresolvedRecordList {
    /// Builds the list from the queried rows, keeping each record only once.
    pub fn of_stuck(records: Vec<Record>) -> Self {
        Self::filtered(records, |_| true)
    }

    /// Builds the list from those unfinished payments whose outcome is unknown at the time `at`.
    pub fn of_unknown(records: Vec<Record>, stuck_after: Seconds, at: Instant) -> Self {
        Self::filtered(records, |record| {
            has_unknown_outcome(record, stuck_after, at)
        })
    }

    fn filtered(mut records: Vec<Record>, wanted: impl Fn(&Record) -> bool) -> Self {
        let is_cut_off = records.len() >= MAX_BACKLOG_ROWS;
        let mut seen = BTreeSet::new();
        records.retain(|record| wanted(record) && seen.insert(record.id.clone()));
        Self {
            records,
            is_cut_off,
        }
    }
}

/// Returns true if an unfinished payment has an unknown outcome, and is not merely recent or still
/// being processed.
pub fn has_unknown_outcome(record: &Record, stuck_after: Seconds, now: Instant) -> bool {
    let lease = &record.lease;
    let held_by_person = lease.holder.as_ref().is_some_and(Holder::is_operator);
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

/// Returns those of `records` that were made in the period of the `stuck` ones.
pub fn made_during_incident<'r>(
    records: &'r [Record],
    stuck: &[&Record],
    now: Instant,
) -> Vec<&'r Record> {
    let times = stuck.iter().map(|record| record.created_at);
    let recent = times.filter(|at| MAX_INCIDENT_AGE.after(*at) > now);
    let (Some(first), Some(last)) = (recent.clone().min(), recent.max()) else {
        return Vec::new();
    };
    let period = INCIDENT_MARGIN.before(first)..=INCIDENT_MARGIN.after(last);
    let during = records
        .iter()
        .filter(|record| period.contains(&record.created_at));
    during.collect()
}
