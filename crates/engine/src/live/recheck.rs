//! Keeps the findings in step with the lists of open payments when somebody else resolves a payment.
//!
//! A console polls the lists every few seconds, but rechecks its findings only about once a minute. Without an earlier
//! recheck, it would show a payment that another console has just resumed as charged and not recorded.

use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use store::postgres::PgStore;

use super::ReconciliationFeed;
use crate::clock;

/// The longest time that a poll waits for a recheck. A finding that is still true never goes away, so the wait needs
/// a limit.
const MAX_RECHECK_WAIT: Duration = Duration::from_secs(1);

/// The payments that had a finding in the previous snapshot, and were listed there as stuck or unknown.
#[derive(Debug, Default)]
pub(crate) struct OpenPaymentsWithFindings(Mutex<HashSet<RecordId>>);

impl OpenPaymentsWithFindings {
    /// Has the findings compared with the payment rows again, if one of the remembered payments is no longer listed.
    pub async fn recheck_if_any_closed(
        &self,
        polled: &Snapshot,
        store: &PgStore,
        feed: &ReconciliationFeed,
    ) {
        let listed = stuck_and_unknown_ids(polled);
        let mut closed = std::mem::take(&mut *self.locked_ids());
        closed.retain(|id| !listed.contains(id));
        if !closed.is_empty() {
            store.report_write_by_others();
            clock::with_timeout(MAX_RECHECK_WAIT, feed.wait_until_no_finding_for(&closed)).await;
        }
    }

    /// Remembers the stuck and unknown payments of this snapshot that have a finding.
    pub fn remember_from_snapshot(&self, snapshot: &Snapshot) {
        let listed = stuck_and_unknown_ids(snapshot);
        let findings = snapshot.live.iter().flat_map(|one| &one.findings);
        *self.locked_ids() = findings
            .filter_map(|finding| finding.record.as_ref())
            .filter(|id| listed.contains(id))
            .cloned()
            .collect();
    }

    fn locked_ids(&self) -> MutexGuard<'_, HashSet<RecordId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn stuck_and_unknown_ids(snapshot: &Snapshot) -> HashSet<&RecordId> {
    let lists = [snapshot.stuck.value(), snapshot.unknown.value()];
    let records = lists.into_iter().flatten().flatten();
    records.map(|record| &record.id).collect()
}
