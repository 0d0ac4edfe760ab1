//! Splits a batch into smaller parts while a person watches its progress.

use guard::approval::ApprovalAction;
use guard::log::Outcome;

use crate::session::Session;

/// The number of payments that share their round trips while somebody watches the progress.
const WATCHED_AT_ONCE: usize = 10;

/// Reports the progress within a batch, if somebody watches it.
#[derive(Default)]
pub(super) struct Watcher<'a>(Option<Box<dyn Fn(usize) + Send + Sync + 'a>>);

impl<'a> Watcher<'a> {
    pub fn new(report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        Self(Some(Box::new(report)))
    }

    /// Returns how many of the payments that are left are sent together.
    pub fn next_count(&self, left: usize) -> usize {
        self.0.as_ref().map_or(left, |_| WATCHED_AT_ONCE.min(left))
    }

    /// Reports the number of payments of the current batch that have been sent.
    pub fn report(&self, sent: usize) {
        if let Some(report) = &self.0 {
            report(sent);
        }
    }

    /// Stores, decides or withdraws requests for approval.
    pub async fn consent(
        &self,
        session: &Session,
        mut actions: Vec<ApprovalAction>,
    ) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        while !actions.is_empty() {
            let some = actions.drain(..self.next_count(actions.len())).collect();
            outcomes.extend(session.store.consent_to_many(some).await);
            self.report(outcomes.len());
        }
        outcomes
    }
}
