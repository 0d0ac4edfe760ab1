//! The recoverer's periodic pass over expired leases. It looks a record up and decides first, and
//! takes the lease only if it can finish the record.
//!
//! Other records stay unchanged for an operator. Taking the lease would count as an attempt, and
//! the proof that nothing was charged would have to start again.

use std::collections::HashMap;
use std::time::Duration;

use axum::http::StatusCode;

use super::{
    PaymentRecoveryProgress, RECOVERY_WORKER_NAME, RecoveryWorker, RecoveryWorkerAction,
    explain_skipped_recovery,
};
use crate::service::answer::ServiceResponse;
use crate::service::records::LeasedIdempotencyRecord;
use payments::ids::RecordId;

const RECOVERY_PASS_INTERVAL: Duration = Duration::from_secs(5);

/// The result of one attempt to recover a stuck payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryAttemptResult {
    /// This recovery worker completed the idempotency record.
    Finished,
    /// The idempotency record was left unchanged. The value is the reason.
    Left(String),
    /// The charge was sent and its outcome is not known. A provider lookup follows when the lease has expired.
    Unknown,
}

impl RecoveryWorker {
    /// Runs the periodic recovery pass over expired leases until the task is stopped. Each concurrent task needs its
    /// own `recovery_worker` name.
    pub(in crate::service) async fn recovery_pass(self, recovery_worker: String) {
        let mut known = HashMap::new();
        loop {
            tokio::time::sleep(RECOVERY_PASS_INTERVAL).await;
            if let Err(error) = self.run_recovery_pass(&recovery_worker, &mut known).await {
                tracing::debug!(%error, "a run of the recoverer failed");
            }
        }
    }

    async fn run_recovery_pass(
        &self,
        recovery_worker: &str,
        known: &mut HashMap<RecordId, PaymentRecoveryProgress>,
    ) -> Result<(), sqlx::Error> {
        let expired = self.flow.records.turns(recovery_worker).await?;
        known.retain(|id, _| expired.contains(id));
        // Skip records with a retry request, because taking their lease here would change their
        // attempt.
        let waiting = if self.flow.records.may_serve().await? {
            self.flow.records.waiting().await?
        } else {
            Vec::new()
        };
        let mut finished = 0_usize;
        for id in expired
            .iter()
            .filter(|id| !waiting.iter().any(|asked| asked.record() == **id))
        {
            let memory = known.entry(id.clone()).or_default();
            let now = self.flow.records.now().await?;
            if memory.again.is_some_and(|again| again > now) {
                continue;
            }
            match self.try_recover_record(id, memory).await? {
                RecoveryAttemptResult::Finished => finished = finished.saturating_add(1),
                RecoveryAttemptResult::Unknown => {}
                RecoveryAttemptResult::Left(why) if why == memory.why => {}
                RecoveryAttemptResult::Left(why) => {
                    self.log_service_event(&format!("skipped {} {}: {why}", id.scope, id.key))
                        .await?;
                    memory.why = why;
                }
            }
        }
        let what = format!("finished {finished} of {} expired records", expired.len());
        self.flow
            .records
            .event(
                RECOVERY_WORKER_NAME,
                &what,
                RECOVERY_WORKER_NAME,
                Some(RECOVERY_PASS_INTERVAL),
            )
            .await
    }

    /// Tries to recover one stuck payment now, as the periodic recovery pass would.
    pub(in crate::service) async fn recover(
        &self,
        id: &RecordId,
    ) -> Result<RecoveryAttemptResult, sqlx::Error> {
        self.try_recover_record(id, &mut PaymentRecoveryProgress::default())
            .await
    }

    async fn try_recover_record(
        &self,
        id: &RecordId,
        memory: &mut PaymentRecoveryProgress,
    ) -> Result<RecoveryAttemptResult, sqlx::Error> {
        let records = &self.flow.records;
        let Some(before) = records.facts(id).await? else {
            return Ok(RecoveryAttemptResult::Left(
                "there is no such record".to_owned(),
            ));
        };
        let Some(seen) = LeasedIdempotencyRecord::seen(&before) else {
            return Ok(RecoveryAttemptResult::Left(
                "the record has no payment or no provider key".to_owned(),
            ));
        };
        if before.record.lease.is_live(records.now().await?) {
            return Ok(RecoveryAttemptResult::Left(
                "another worker or an operator holds the lease".to_owned(),
            ));
        }
        let decision = self
            .look_up_and_choose_recovery_step(&before, &seen, memory)
            .await?;
        let Some(deed) = RecoveryWorkerAction::from_recovery_step(&decision.step) else {
            return Ok(RecoveryAttemptResult::Left(explain_skipped_recovery(
                &decision,
            )));
        };
        let Some(held) = records.take_as_seen(&before).await? else {
            return Ok(RecoveryAttemptResult::Left(
                "another worker or an operator took the record first".to_owned(),
            ));
        };
        memory.looked_up.clear();
        match self.perform_recovery_action(&held, &deed).await? {
            Ok(answer) => Ok(RecoveryAttemptResult::from_response(&answer)),
            Err(not_sent) => {
                records.release_lease(&held, not_sent.why()).await?;
                Ok(RecoveryAttemptResult::Left(not_sent.why().to_owned()))
            }
        }
    }
}

impl RecoveryAttemptResult {
    /// Derives the result of a recovery attempt from the HTTP response that a client would have received.
    pub(super) fn from_response(answer: &ServiceResponse) -> Self {
        match answer.code {
            StatusCode::CREATED | StatusCode::PAYMENT_REQUIRED => Self::Finished,
            StatusCode::SERVICE_UNAVAILABLE => Self::Unknown,
            _ => Self::Left("another worker or an operator took the record first".to_owned()),
        }
    }
}
