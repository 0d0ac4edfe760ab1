//! Keeps the findings in step with the lists of open payments when somebody else resolves a payment.
//!
//! A console polls the lists every few seconds, but rechecks its findings only about once a minute. Without an earlier
//! recheck, it would show a payment that another console has just resumed as charged and not recorded.

use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::service_store::ServiceStore;
use monitor::report::is_resume_attempt;
use monitor::snapshot::Snapshot;
use payments::ids::{LogId, RecordId};

use super::ReconciliationFeed;
use crate::clock;

/// The longest time that a poll waits for a recheck. A finding that is still true never goes away, so the wait needs
/// a limit.
const MAX_RECHECK_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct OpenPaymentsWithFindings(Mutex<Remembered>);

/// What the previous snapshot showed.
#[derive(Debug, Default)]
struct Remembered {
    /// The payments that had a finding, and were listed as stuck or unknown.
    listed: HashSet<RecordId>,
    /// The other payments that had a finding. Only the audit log shows that one of them was corrected.
    unlisted: HashSet<RecordId>,
    newest_entry: Option<LogId>,
}

impl OpenPaymentsWithFindings {
    /// Has the findings compared with the payment rows again, if one of the remembered payments is no longer listed or
    /// has been corrected.
    pub async fn recheck_if_any_closed(
        &self,
        polled: &Snapshot,
        store: &ServiceStore,
        feed: &ReconciliationFeed,
    ) {
        let listed = stuck_and_unknown_ids(polled);
        let before = std::mem::take(&mut *self.locked_ids());
        let mut closed = before.listed;
        closed.retain(|id| !listed.contains(id));
        let log = polled.log.value().into_iter().flatten();
        let resumed =
            log.filter(|one| Some(one.id) > before.newest_entry && is_resume_attempt(one));
        let resumed = resumed.filter_map(|one| one.target.clone());
        closed.extend(resumed.filter(|id| before.unlisted.contains(id)));
        if !closed.is_empty() {
            store.report_write_by_others();
            clock::with_timeout(MAX_RECHECK_WAIT, feed.wait_until_no_finding_for(&closed)).await;
        }
    }

    /// Remembers the payments of this snapshot that have a finding.
    pub fn remember_from_snapshot(&self, snapshot: &Snapshot) {
        let listed = stuck_and_unknown_ids(snapshot);
        let findings = snapshot.open_findings();
        let ids = findings.filter_map(|finding| finding.record.clone());
        let (listed, unlisted) = ids.partition(|id| listed.contains(id));
        *self.locked_ids() = Remembered {
            listed,
            unlisted,
            newest_entry: (snapshot.log.value().and_then(|log| log.first())).map(|one| one.id),
        };
    }

    fn locked_ids(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn stuck_and_unknown_ids(snapshot: &Snapshot) -> HashSet<&RecordId> {
    let lists = [snapshot.stuck.value(), snapshot.unknown.value()];
    let records = lists.into_iter().flatten().flatten();
    records.map(|record| &record.id).collect()
}
