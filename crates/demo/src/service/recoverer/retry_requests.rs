//! Serves operators' retry requests. Each is claimed at once and looked up again. It is charged
//! with the same key only if the recovery table allows it and the request has not expired.
//!
//! A request ends as `finished` or `refused`. After a crash or a call without a response it stays
//! claimed, and is followed up when the lease expires, possibly by the next recoverer that
//! connects.

use std::collections::HashMap;
use std::time::Duration;

use sqlx::postgres::PgListener;

use super::{
    PaymentRecoveryProgress, RecoveryAttemptResult, RecoveryWorker, RecoveryWorkerAction,
    explain_skipped_recovery,
};
use crate::service::records::{Ending, LeasedIdempotencyRecord, RetryRequest, Take};
use crate::service::stall::InjectedHangPoint;
use payments::recovery::{Decision, RecoveryStep};

/// The PostgreSQL notification channel on which operators' retry requests are announced.
const RETRY_NOTIFY_CHANNEL: &str = "unstuck_resume";
/// The interval for polling retry requests, because a notification is lost if its connection
/// breaks.
const RETRY_POLL_INTERVAL: Duration = Duration::from_secs(2);

impl RecoveryWorker {
    /// Serves retry requests until the task is stopped.
    pub(in crate::service) async fn serve_retry_requests(self) {
        let mut known = HashMap::new();
        loop {
            if let Err(error) = self.listen_for_retry_requests(&mut known).await {
                tracing::debug!(%error, "the recoverer could not handle retry requests");
            }
            tokio::time::sleep(RETRY_POLL_INTERVAL).await;
        }
    }

    async fn listen_for_retry_requests(
        &self,
        known: &mut HashMap<i64, PaymentRecoveryProgress>,
    ) -> Result<(), sqlx::Error> {
        if !self.flow.records.may_serve().await? {
            return Ok(());
        }
        let mut listener = PgListener::connect_with(&self.flow.records.pool).await?;
        listener.listen(RETRY_NOTIFY_CHANNEL).await?;
        loop {
            self.serve_open_retry_requests(known).await?;
            if let Ok(received) = tokio::time::timeout(RETRY_POLL_INTERVAL, listener.recv()).await {
                received?;
            }
        }
    }

    async fn serve_open_retry_requests(
        &self,
        known: &mut HashMap<i64, PaymentRecoveryProgress>,
    ) -> Result<(), sqlx::Error> {
        let unfinished = self.flow.records.unfinished().await?;
        known.retain(|id, _| unfinished.iter().any(|asked| asked.id == *id));
        for asked in &unfinished {
            let ended = self
                .follow_up_claimed_retry_request(asked, known.entry(asked.id).or_default())
                .await;
            log_retry_request_error(asked, ended);
        }
        for asked in &self.flow.records.waiting().await? {
            let ended = self.serve_retry_request(asked).await;
            log_retry_request_error(asked, ended);
        }
        Ok(())
    }

    async fn serve_retry_request(&self, asked: &RetryRequest) -> Result<(), sqlx::Error> {
        let records = &self.flow.records;
        let (before, held) = match records.claim_retry_request(asked).await? {
            Take::Taken(taken) => *taken,
            Take::Later => return Ok(()),
            Take::Refused(why) => {
                return self
                    .close_and_log_retry_request(asked, Ending::Refused, &why)
                    .await;
            }
        };
        let id = asked.record();
        self.log_service_event(&format!(
            "claimed retry request {}: {} {}",
            asked.id, id.scope, id.key
        ))
        .await?;
        self.flow
            .options
            .stalls
            .hang_if_requested(&held.order, InjectedHangPoint::BeforeLookUp)
            .await;
        // Decide from the operators' lookups and a new one, using the record as it was before the
        // lease.
        let mut evidence = records.looked_up(asked.id).await?;
        evidence.push(self.look_up_at_provider(&held).await?);
        let decision = self.decide_recovery_step(&before, &evidence).await?;
        self.execute_recovery_for_retry_request(asked, &held, &decision)
            .await
    }

    /// Carries out the recovery decision on a leased idempotency record, and closes the retry request if it has an
    /// outcome.
    async fn execute_recovery_for_retry_request(
        &self,
        asked: &RetryRequest,
        held: &LeasedIdempotencyRecord,
        decision: &Decision,
    ) -> Result<(), sqlx::Error> {
        let Some(deed) = RecoveryWorkerAction::from_recovery_step(&decision.step) else {
            return self
                .refuse_retry_request(asked, held, &explain_skipped_recovery(decision))
                .await;
        };
        match self.perform_recovery_action(held, &deed).await? {
            Err(not_sent) => self.refuse_retry_request(asked, held, not_sent.why()).await,
            Ok(answer) => match RecoveryAttemptResult::from_response(&answer) {
                RecoveryAttemptResult::Finished => {
                    let how = match &deed {
                        RecoveryWorkerAction::Adopt(charge) => {
                            format!(
                                "found the existing charge {} and charged nothing",
                                charge.provider_ref
                            )
                        }
                        RecoveryWorkerAction::Fail(_, reason) => {
                            format!(
                                "the provider had declined the charge ({reason}), so the \
                             recoverer charged nothing"
                            )
                        }
                        RecoveryWorkerAction::Charge => {
                            "sent one charge with the same key".to_owned()
                        }
                    };
                    let ending = self
                        .describe_final_outcome(&asked.record())
                        .await?
                        .unwrap_or_default();
                    self.close_and_log_retry_request(
                        asked,
                        Ending::Finished,
                        &format!("{how}: {ending}"),
                    )
                    .await
                }
                // The request stays open, and is followed up when the lease expires.
                RecoveryAttemptResult::Left(_) | RecoveryAttemptResult::Unknown => Ok(()),
            },
        }
    }

    /// Follows up a claimed retry request that is still open because its worker died or its provider call got no
    /// response.
    async fn follow_up_claimed_retry_request(
        &self,
        asked: &RetryRequest,
        memory: &mut PaymentRecoveryProgress,
    ) -> Result<(), sqlx::Error> {
        let records = &self.flow.records;
        if let Some(ending) = self.describe_final_outcome(&asked.record()).await? {
            return self
                .close_and_log_retry_request(
                    asked,
                    Ending::Finished,
                    &format!("found it done: {ending}"),
                )
                .await;
        }
        let now = records.now().await?;
        let Some(before) = records.facts(&asked.record()).await? else {
            return self
                .close_and_log_retry_request(
                    asked,
                    Ending::Refused,
                    "the idempotency record no longer exists",
                )
                .await;
        };
        if before.record.lease.is_live(now) || memory.again.is_some_and(|again| again > now) {
            return Ok(());
        }
        let Some(seen) = LeasedIdempotencyRecord::seen(&before) else {
            return self
                .close_and_log_retry_request(
                    asked,
                    Ending::Refused,
                    "the record has no payment or no provider key",
                )
                .await;
        };
        let decision = self
            .look_up_and_choose_recovery_step(&before, &seen, memory)
            .await?;
        // The approval covers a charge only if no other worker has taken the record since the
        // request was claimed.
        let same = before
            .record
            .attempt
            .is_some_and(|attempt| attempt.0 == asked.attempt.saturating_add(1));
        match &decision.step {
            RecoveryStep::LetRetry if now >= asked.not_after || !same => {
                self.close_and_log_retry_request(
                    asked,
                    Ending::Refused,
                    "nothing was charged, and the retry request is no longer valid. Request \
                     a new retry",
                )
                .await
            }
            RecoveryStep::Adopt { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::LetRetry => {
                let Some(mut held) = records.take_as_seen(&before).await? else {
                    return Ok(());
                };
                held.not_after = Some(asked.not_after);
                self.execute_recovery_for_retry_request(asked, &held, &decision)
                    .await
            }
            RecoveryStep::Wait { .. }
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::NothingToDo
                if now < asked.not_after =>
            {
                Ok(())
            }
            RecoveryStep::Wait { .. }
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::NothingToDo
            | RecoveryStep::Refuse(_)
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsNotCharged => {
                self.close_and_log_retry_request(
                    asked,
                    Ending::Refused,
                    &explain_skipped_recovery(&decision),
                )
                .await
            }
        }
    }

    /// Refuses the retry request and releases the lease, so that an operator need not wait for the lease to expire.
    async fn refuse_retry_request(
        &self,
        asked: &RetryRequest,
        held: &LeasedIdempotencyRecord,
        why: &str,
    ) -> Result<(), sqlx::Error> {
        self.flow.records.release_lease(held, why).await?;
        self.close_and_log_retry_request(asked, Ending::Refused, why)
            .await
    }

    async fn close_and_log_retry_request(
        &self,
        asked: &RetryRequest,
        how: Ending,
        detail: &str,
    ) -> Result<(), sqlx::Error> {
        // Log no event if another worker closed the request, or if the audit log is busy and
        // closing will be retried.
        if self
            .flow
            .records
            .close_retry_request(asked, how, detail)
            .await?
            != "done"
        {
            return Ok(());
        }
        self.log_service_event(&format!(
            "retry request {} {}: {detail}",
            asked.id,
            how.as_str()
        ))
        .await
    }
}

/// Logs the error of one retry request so that the others can proceed. The next poll tries the request again.
fn log_retry_request_error(asked: &RetryRequest, ended: Result<(), sqlx::Error>) {
    if let Err(error) = ended {
        tracing::debug!(%error, retry_request = asked.id, "a retry request could not be handled");
    }
}
