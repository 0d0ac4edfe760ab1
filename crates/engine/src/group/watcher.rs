//! Splits a batch into smaller parts while a person watches its progress.

use guard::approval::ApprovalAction;
use guard::log::Outcome;

use crate::act::session::OperatorSession;

/// The number of payments that are sent to the database in one batch while an operator is watching the progress of a
/// bulk resume.
const PROGRESS_CHUNK_SIZE: usize = 10;

/// Reports the progress within one batch of payments through a callback, which is set only if a person is watching the
/// progress.
#[derive(Default)]
pub(super) struct BatchProgressReporter<'a>(Option<Box<dyn Fn(usize) + Send + Sync + 'a>>);

impl<'a> BatchProgressReporter<'a> {
    pub fn new(report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        Self(Some(Box::new(report)))
    }

    /// Returns how many of the `left` remaining payments to send in the next chunk: all of them, or only a few if
    /// progress is being reported.
    pub fn next_chunk_size(&self, left: usize) -> usize {
        self.0
            .as_ref()
            .map_or(left, |_| PROGRESS_CHUNK_SIZE.min(left))
    }

    /// Reports the number of payments of the current batch that have been sent.
    pub fn report_sent_count(&self, sent: usize) {
        if let Some(report) = &self.0 {
            report(sent);
        }
    }

    /// Stores, decides or withdraws requests for approval.
    pub async fn send_approval_actions(
        &self,
        session: &OperatorSession,
        mut actions: Vec<ApprovalAction>,
    ) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        while !actions.is_empty() {
            let some = actions
                .drain(..self.next_chunk_size(actions.len()))
                .collect();
            outcomes.extend(session.store.submit_approval_actions(some).await);
            self.report_sent_count(outcomes.len());
        }
        outcomes
    }
}
