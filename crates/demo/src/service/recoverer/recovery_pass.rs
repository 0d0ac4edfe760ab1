//! The recoverer's periodic pass over expired leases. It looks a record up and decides first, and
//! takes the lease only if it can finish the record.
//!
//! Other records stay unchanged for an operator. Taking the lease would count as an attempt, and
//! the proof that nothing was charged would have to start again.

use std::collections::HashMap;
use std::time::Duration;

use axum::http::StatusCode;

use super::{Deed, Memory, NAME, Worker, left};
use crate::service::answer::Answer;
use crate::service::records::Held;
use payments::ids::RecordId;

const EVERY: Duration = Duration::from_secs(5);

/// The result of one attempt to recover a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovered {
    /// This recoverer finished the record.
    Finished,
    /// The record was left as it is, and why.
    Left(String),
    /// The charge was sent and its outcome is not known: a look-up follows when the lease is over.
    Unknown,
}

impl Worker {
    /// Runs the periodic pass until the task is stopped. Each concurrent task needs its own
    /// `recovery_worker` name.
    pub(in crate::service) async fn recovery_pass(self, recovery_worker: String) {
        let mut known = HashMap::new();
        loop {
            tokio::time::sleep(EVERY).await;
            if let Err(error) = self.run_recovery_pass(&recovery_worker, &mut known).await {
                tracing::debug!(%error, "a run of the recoverer failed");
            }
        }
    }

    async fn run_recovery_pass(
        &self,
        recovery_worker: &str,
        known: &mut HashMap<RecordId, Memory>,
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
            match self.recover_with(id, memory).await? {
                Recovered::Finished => finished = finished.saturating_add(1),
                Recovered::Unknown => {}
                Recovered::Left(why) if why == memory.why => {}
                Recovered::Left(why) => {
                    self.note(&format!("skipped {} {}: {why}", id.scope, id.key))
                        .await?;
                    memory.why = why;
                }
            }
        }
        let what = format!("finished {finished} of {} expired records", expired.len());
        self.flow
            .records
            .event(NAME, &what, NAME, Some(EVERY))
            .await
    }

    /// Tries to recover one record now, as the periodic pass would.
    pub(in crate::service) async fn recover(
        &self,
        id: &RecordId,
    ) -> Result<Recovered, sqlx::Error> {
        self.recover_with(id, &mut Memory::default()).await
    }

    async fn recover_with(
        &self,
        id: &RecordId,
        memory: &mut Memory,
    ) -> Result<Recovered, sqlx::Error> {
        let records = &self.flow.records;
        let Some(before) = records.facts(id).await? else {
            return Ok(Recovered::Left("there is no such record".to_owned()));
        };
        let Some(seen) = Held::seen(&before) else {
            return Ok(Recovered::Left(
                "the record has no payment or no provider key".to_owned(),
            ));
        };
        if before.record.lease.is_live(records.now().await?) {
            return Ok(Recovered::Left(
                "another worker or an operator holds the lease".to_owned(),
            ));
        }
        let decision = self.judge(&before, &seen, memory).await?;
        let Some(deed) = Deed::from_step(&decision.step) else {
            return Ok(Recovered::Left(left(&decision)));
        };
        let Some(held) = records.take_as_seen(&before).await? else {
            return Ok(Recovered::Left(
                "another worker or an operator took the record first".to_owned(),
            ));
        };
        memory.looked_up.clear();
        match self.carry_out(&held, &deed).await? {
            Ok(answer) => Ok(Recovered::by(&answer)),
            Err(not_sent) => {
                records.release_lease(&held, not_sent.why()).await?;
                Ok(Recovered::Left(not_sent.why().to_owned()))
            }
        }
    }
}

impl Recovered {
    /// Derives the result from the response that a client would have received.
    pub(super) fn by(answer: &Answer) -> Self {
        match answer.code {
            StatusCode::CREATED | StatusCode::PAYMENT_REQUIRED => Self::Finished,
            StatusCode::SERVICE_UNAVAILABLE => Self::Unknown,
            _ => Self::Left("another worker or an operator took the record first".to_owned()),
        }
    }
}
