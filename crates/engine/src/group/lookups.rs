//! Reads many payments and looks them up, a batch at a time. Plans, approvals and reports all ask the provider through
//! this job, so they share its readings, its progress and its stop.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::time::Duration;

use guard::record_history::RecordWithHistory;
use guard::saved_plan::BulkTaskProgress;
use payments::balance::State;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use store::RecordUse;

use crate::act::executor::LookupStorage;
use crate::act::session::{OperatorSession, RecordLookupResult, RecordProcessingError};
use crate::clock;
use crate::lookup::LookupPurpose;
use crate::lookup::other_purchases;

/// The number of payments that are looked up together, and share the provider's lists.
pub(super) const LOOK_UP_BATCH_SIZE: usize = 500;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct LookupJob<'a> {
    session: &'a OperatorSession,
    pub storage: LookupStorage,
    pub purpose: LookupPurpose,
    pub at_once: usize,
    /// Whether the payer's other purchases are searched for, as the plan of a retry needs.
    pub searches_other_purchases: bool,
    /// Whether a payment that has got a record since is followed to it, as a report needs.
    pub follows_new_links: bool,
    /// The payments that a run has resumed. Its lookup is used again if it is fresh, and shows that nothing is left to do.
    pub may_be_settled: HashSet<RecordId>,
    /// The payments that are still to be looked up.
    ids: Vec<RecordId>,
}

/// A record as it was before its lookup, and the result of that lookup.
pub(crate) type LookedUp = Result<(RecordWithHistory, RecordLookupResult), RecordProcessingError>;

impl<'a> LookupJob<'a> {
    pub fn new(
        session: &'a OperatorSession,
        storage: LookupStorage,
        purpose: LookupPurpose,
    ) -> Self {
        Self {
            session,
            storage,
            purpose,
            at_once: LOOK_UP_BATCH_SIZE,
            searches_other_purchases: false,
            follows_new_links: false,
            may_be_settled: HashSet::new(),
            ids: Vec::new(),
        }
    }

    /// Goes on with these payments, after all earlier ones were looked up.
    pub fn queue(&mut self, ids: Vec<RecordId>) {
        if !ids.is_empty() {
            let progress = BulkTaskProgress::with_total(ids.len());
            self.session.progress.send_replace(progress);
        }
        self.ids = ids;
    }

    /// Returns the next batch in the order of its ids, or `None` if none were left. An error means that the record could
    /// not be read.
    pub async fn next_batch(&mut self) -> Option<Vec<(RecordId, LookedUp)>> {
        if self.ids.is_empty() {
            return None;
        }
        let (session, elapsed) = (self.session, clock::stopwatch());
        let ids: Vec<RecordId> = self.ids.drain(..self.at_once.min(self.ids.len())).collect();
        let purpose = self.purpose;
        let rows = if self.follows_new_links {
            Box::pin(session.read_back(&ids, RecordUse::Decision)).await
        } else {
            Box::pin(session.read_records(&ids)).await
        };
        let unsettled = rows
            .iter()
            .flatten()
            .filter(|row| self.settling_lookup(row).is_none());
        let records = unsettled.cloned().collect();
        let mut answers =
            Box::pin(session.look_up_at_providers(records, self.storage, purpose)).await;
        Box::pin(session.repeat_for_tied_payments(&mut answers, self.storage, purpose)).await;
        if self.searches_other_purchases {
            Box::pin(other_purchases::search_after(&session.store, &mut answers)).await;
        }
        (session.progress).send_modify(|all| all.record_completed_batch(ids.len(), elapsed()));
        let mut answers = answers.into_iter();
        let with_answer = |(id, read): (RecordId, Result<RecordWithHistory, _>)| match read {
            Ok(before) => {
                let answer = match self.settling_lookup(&before) {
                    Some(lookup) => Ok((before.clone(), lookup.clone())),
                    None => answers.next()?,
                };
                Some((id, Ok((before, answer))))
            }
            Err(why) => Some((id, Err(why))),
        };
        Some(ids.into_iter().zip(rows).filter_map(with_answer).collect())
    }

    fn settling_lookup<'r>(&self, record: &'r RecordWithHistory) -> Option<&'r Evidence> {
        if !self.may_be_settled.contains(&record.detail.record.id) {
            return None;
        }
        let lookup = record.newest_provider_look_up()?;
        let is_fresh = self
            .session
            .context
            .policy
            .evidence_freshness
            .after(lookup.started_at)
            > record.at;
        let is_clear = matches!(record.balance()?.state, State::Clear(_));
        (is_fresh && is_clear && lookup.statement().is_none()).then_some(lookup)
    }
}

impl OperatorSession {
    /// Runs `work`, and tells `watcher` several times a second how far its lookups have got. If that breaks, the work is
    /// dropped at once with its requests, so it must not be one that writes.
    pub async fn watch_lookups<T, Stop>(
        &self,
        work: impl Future<Output = T>,
        mut watcher: impl FnMut(BulkTaskProgress) -> ControlFlow<Stop>,
    ) -> ControlFlow<Stop, T> {
        let sent = || -> u64 {
            let accounts = self.providers.iter();
            accounts
                .map(|account| account.provider().requests_sent())
                .sum()
        };
        let (mut work, before) = (std::pin::pin!(work), sent());
        loop {
            if let Some(result) = clock::with_timeout(PROGRESS_INTERVAL, &mut work).await {
                return ControlFlow::Continue(result);
            }
            let progress = *self.progress.borrow();
            watcher(BulkTaskProgress {
                requests: sent() - before,
                ..progress
            })?;
        }
    }
}
