//! Sends several requests in one round trip, and keeps their results until they are asked for.

use std::collections::VecDeque;
use std::time::Duration;

use monitor::store_error::StoreError;
use sqlx::Row as _;
use sqlx::postgres::PgRow;

use super::request::{
    PrefetchRequests, StatementExecutionMode, StatementRequest, TransactionAfterPrefetch,
};
use super::script::{BatchStatementKind, RequestBatchBuilder};
use super::{LONG_READ_TIMEOUT, ReadOnlyConnection, ReadTransactionState, time_until_deadline};
use crate::sql::batch::StatementBatchResponse;
use crate::sql::error::is_connection_lost;

/// The result of a statement that was sent before its rows were needed.
pub(super) struct PrefetchedResult {
    pub request: StatementRequest,
    pub rows: Result<Vec<PgRow>, StoreError>,
    /// The time that the server spent on the prefetched statement.
    pub took: Duration,
}

/// How far the server got through a batch of statements before it failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StatementBatchFailureStage {
    /// No statement ran, because the server rejected the whole batch. It does so for a syntax error in any statement.
    Nothing,
    /// The batch failed while starting its transaction, before the first requested statement.
    Start,
    Request,
}

impl ReadOnlyConnection {
    /// Has a request prefetched with the next message, if there is one before it is asked for.
    pub(crate) fn send_with_next(&mut self, request: StatementRequest) {
        self.deferred = Some(request);
    }

    /// Sends requests together. Asking for one of them afterwards costs no round trip.
    ///
    /// This is only an optimisation: a request that could not be sent here is sent when it is asked
    /// for.
    pub(crate) async fn prefetch(
        &mut self,
        PrefetchRequests { requests, then, .. }: PrefetchRequests,
    ) {
        let is_batchable = |request: &StatementRequest| request.checked.is_batchable();
        let then = if requests.iter().all(is_batchable) {
            then
        } else {
            TransactionAfterPrefetch::Continue
        };
        let deferred = self.deferred.take().filter(|own| !requests.contains(own));
        let mut waiting: VecDeque<StatementRequest> =
            (deferred.into_iter().chain(requests).filter(is_batchable)).collect();
        while !waiting.is_empty()
            && self.lost.is_none()
            && !time_until_deadline(self.deadline).is_zero()
        {
            // A long read is watched by its process, which a pooler names only once the transaction has begun.
            if self.allowed >= LONG_READ_TIMEOUT
                && self.watch.pid().is_none()
                && self.ensure_transaction_open().await.is_err()
            {
                return;
            }
            self.send_next_batch(&mut waiting, then).await;
        }
    }

    /// Sends the first statements of the queue `waiting` in one message, and removes those that returned a result or
    /// failed. It begins a transaction if none is open.
    pub(super) async fn send_next_batch(
        &mut self,
        waiting: &mut VecDeque<StatementRequest>,
        then: TransactionAfterPrefetch,
    ) {
        let settings = (self.transaction == ReadTransactionState::None)
            .then(|| self.transaction_settings_request());
        let left = time_until_deadline(self.deadline);
        let mut script =
            RequestBatchBuilder::new(&mut self.prepared, settings.as_ref(), self.limit, left);
        let mut count = 0;
        for request in waiting.iter() {
            script.add_request(&request.by_key(self.working_set.as_deref()));
            count += 1;
            if script.is_full() {
                break;
            }
        }
        if count == waiting.len() && then == TransactionAfterPrefetch::Commit {
            script.add_commit();
        }
        let (batch, parts) = script.finish();
        let what = waiting
            .front()
            .map_or("reading", |first| first.checked.source_file_name());
        let what = what.to_owned();
        let sending = batch.send(&mut self.session.connection, "ask", &what);
        let (StatementBatchResponse { results, error }, warning) =
            self.warnings.during(&what, sending).await;
        let earlier = self.fetched.len();
        let reached = self.store_batch_results(&parts, results, waiting);
        if warning.is_some() {
            // Each request is sent again when it is asked for, which shows the one that the warning is about.
            self.fetched.truncate(earlier);
        }
        let Some(error) = error else { return };
        match (reached, waiting.pop_front()) {
            // Sending each request alone shows which of them the server refuses.
            (StatementBatchFailureStage::Nothing, Some(_))
                if count > 1 && !is_connection_lost(&error) =>
            {
                waiting.clear();
                self.roll_back(&what).await;
            }
            (
                StatementBatchFailureStage::Nothing | StatementBatchFailureStage::Request,
                Some(request),
            ) => {
                let rows = Err(self
                    .roll_back_and_explain_error(&error, &request.checked)
                    .await);
                let took = Duration::ZERO;
                self.fetched.push_back(PrefetchedResult {
                    request,
                    rows,
                    took,
                });
                // A login without access would fail each of these, at several round trips each, and only the first matters.
                waiting.retain(|request| request.wanted != StatementExecutionMode::Validity);
            }
            (StatementBatchFailureStage::Request, None) if !is_connection_lost(&error) => {
                self.roll_back(&what).await;
            }
            (StatementBatchFailureStage::Start, _) | (_, None) => {
                drop(self.mark_connection_lost(&error, &what));
            }
        }
    }

    fn store_batch_results(
        &mut self,
        parts: &[BatchStatementKind],
        results: Vec<Vec<PgRow>>,
        waiting: &mut VecDeque<StatementRequest>,
    ) -> StatementBatchFailureStage {
        let mut reached = StatementBatchFailureStage::Nothing;
        let mut timed: Option<Duration> = None;
        for (part, rows) in parts.iter().zip(results) {
            self.prepared.record_completed_statement(part);
            match part {
                BatchStatementKind::Begin => {
                    self.transaction = ReadTransactionState::Open;
                    reached = StatementBatchFailureStage::Start;
                }
                BatchStatementKind::Settings => {
                    if let Err(error) = self.remember_backend_pid_and_server_time(rows.first()) {
                        self.mark_connection_lost(&error, "reading");
                    }
                }
                BatchStatementKind::Timer => {
                    let spent = rows
                        .first()
                        .and_then(|row| row.try_get::<i64, _>("spent").ok());
                    let spent = Duration::from_micros(spent.unwrap_or(0).max(0).unsigned_abs());
                    if let (Some(before), Some(last)) =
                        (timed.replace(spent), self.fetched.back_mut())
                    {
                        last.took = spent.saturating_sub(before);
                    }
                    reached = StatementBatchFailureStage::Request;
                }
                BatchStatementKind::Result => {
                    self.asked = self.asked.saturating_add(1);
                    self.fetched
                        .extend(waiting.pop_front().map(|request| PrefetchedResult {
                            request,
                            rows: Ok(rows),
                            took: Duration::ZERO,
                        }));
                }
                BatchStatementKind::Commit => self.note_end_of_transaction(),
                BatchStatementKind::Prepare(..) | BatchStatementKind::Deallocate(_) => {}
            }
        }
        reached
    }

    /// Removes and returns the result of a statement, if it was prefetched.
    pub(super) fn take_prefetched_result(
        &mut self,
        request: &StatementRequest,
    ) -> Option<Result<Vec<PgRow>, StoreError>> {
        let position = self
            .fetched
            .iter()
            .position(|one| one.request == *request)?;
        let fetched = self.fetched.remove(position)?;
        self.spent = self.spent.saturating_add(fetched.took);
        Some(fetched.rows)
    }
}
