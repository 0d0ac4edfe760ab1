//! Serves operators' retry requests. Each is claimed at once and looked up again. It is charged
//! with the same key only if the recovery table allows it and the request has not expired.
//!
//! A request ends as `finished` or `refused`. After a crash or a call without a response it stays
//! claimed, and is followed up when the lease expires, possibly by the next recoverer that
//! connects.

use std::collections::HashMap;
use std::time::Duration;

use sqlx::postgres::PgListener;

use super::{Deed, Memory, Recovered, Worker, left};
use crate::service::records::{Ending, Held, RetryRequest, Take};
use crate::service::stall::StallPoint;
use payments::recovery::{Decision, Step};

/// The channel on which retry requests are announced.
const CHANNEL: &str = "unstuck_resume";
/// The interval for polling retry requests, because a notification is lost if its connection
/// breaks.
const EVERY: Duration = Duration::from_secs(2);

impl Worker {
    /// Serves retry requests until the task is stopped.
    pub(in crate::service) async fn serve_retry_requests(self) {
        let mut known = HashMap::new();
        loop {
            if let Err(error) = self.listen(&mut known).await {
                tracing::debug!(%error, "the recoverer could not handle retry requests");
            }
            tokio::time::sleep(EVERY).await;
        }
    }

    async fn listen(&self, known: &mut HashMap<i64, Memory>) -> Result<(), sqlx::Error> {
        if !self.flow.records.may_serve().await? {
            return Ok(());
        }
        let mut listener = PgListener::connect_with(&self.flow.records.pool).await?;
        listener.listen(CHANNEL).await?;
        loop {
            self.serve_all(known).await?;
            if let Ok(received) = tokio::time::timeout(EVERY, listener.recv()).await {
                received?;
            }
        }
    }

    async fn serve_all(&self, known: &mut HashMap<i64, Memory>) -> Result<(), sqlx::Error> {
        let unfinished = self.flow.records.unfinished().await?;
        known.retain(|id, _| unfinished.iter().any(|asked| asked.id == *id));
        for asked in &unfinished {
            let ended = self
                .follow_up(asked, known.entry(asked.id).or_default())
                .await;
            skipped(asked, ended);
        }
        for asked in &self.flow.records.waiting().await? {
            let ended = self.serve(asked).await;
            skipped(asked, ended);
        }
        Ok(())
    }

    async fn serve(&self, asked: &RetryRequest) -> Result<(), sqlx::Error> {
        let records = &self.flow.records;
        let (before, held) = match records.claim_retry_request(asked).await? {
            Take::Taken(taken) => *taken,
            Take::Later => return Ok(()),
            Take::Refused(why) => return self.end(asked, Ending::Refused, &why).await,
        };
        let id = asked.record();
        self.note(&format!(
            "claimed retry request {}: {} {}",
            asked.id, id.scope, id.key
        ))
        .await?;
        self.flow
            .options
            .stalls
            .pass(&held.order, StallPoint::BeforeLookUp)
            .await;
        // Decide from the operators' look-ups and a new one, using the record as it was before the
        // lease.
        let mut evidence = records.looked_up(asked.id).await?;
        evidence.push(self.look_up(&held).await?);
        let decision = self.decide(&before, &evidence).await?;
        self.go(asked, &held, &decision).await
    }

    /// Carries out the decision on a leased record, and closes the retry request if it has an
    /// outcome.
    async fn go(
        &self,
        asked: &RetryRequest,
        held: &Held,
        decision: &Decision,
    ) -> Result<(), sqlx::Error> {
        let Some(deed) = Deed::from_step(&decision.step) else {
            return self.refuse(asked, held, &left(decision)).await;
        };
        match self.carry_out(held, &deed).await? {
            Err(not_sent) => self.refuse(asked, held, not_sent.why()).await,
            Ok(answer) => match Recovered::by(&answer) {
                Recovered::Finished => {
                    let how = match &deed {
                        Deed::Adopt(charge) => {
                            format!(
                                "found the existing charge {} and charged nothing",
                                charge.provider_ref
                            )
                        }
                        Deed::Fail(_, reason) => {
                            format!(
                                "the provider had declined the charge ({reason}), so the \
                             recoverer charged nothing"
                            )
                        }
                        Deed::Charge => "sent one charge with the same key".to_owned(),
                    };
                    let ending = self.ending(&asked.record()).await?.unwrap_or_default();
                    self.end(asked, Ending::Finished, &format!("{how}: {ending}"))
                        .await
                }
                // The request stays open, and is followed up when the lease expires.
                Recovered::Left(_) | Recovered::Unknown => Ok(()),
            },
        }
    }

    /// Follows up a claimed request that is still open because its worker died or its call got no
    /// response.
    async fn follow_up(
        &self,
        asked: &RetryRequest,
        memory: &mut Memory,
    ) -> Result<(), sqlx::Error> {
        let records = &self.flow.records;
        if let Some(ending) = self.ending(&asked.record()).await? {
            return self
                .end(asked, Ending::Finished, &format!("found it done: {ending}"))
                .await;
        }
        let now = records.now().await?;
        let Some(before) = records.facts(&asked.record()).await? else {
            return self
                .end(
                    asked,
                    Ending::Refused,
                    "the idempotency record no longer exists",
                )
                .await;
        };
        if before.record.lease.is_live(now) || memory.again.is_some_and(|again| again > now) {
            return Ok(());
        }
        let Some(seen) = Held::seen(&before) else {
            return self
                .end(
                    asked,
                    Ending::Refused,
                    "the record has no payment or no provider key",
                )
                .await;
        };
        let decision = self.judge(&before, &seen, memory).await?;
        // The approval covers a charge only if no other worker has taken the record since the
        // request was claimed.
        let same = before
            .record
            .attempt
            .is_some_and(|attempt| attempt.0 == asked.attempt.saturating_add(1));
        match &decision.step {
            Step::LetRetry if now >= asked.not_after || !same => {
                self.end(
                    asked,
                    Ending::Refused,
                    "nothing was charged, and the retry request is no longer valid. Request \
                     a new retry",
                )
                .await
            }
            Step::Adopt { .. } | Step::FinishAsFailed { .. } | Step::LetRetry => {
                let Some(mut held) = records.take_as_seen(&before).await? else {
                    return Ok(());
                };
                held.not_after = Some(asked.not_after);
                self.go(asked, &held, &decision).await
            }
            Step::Wait { .. } | Step::LookUpFirst { .. } | Step::NothingToDo
                if now < asked.not_after =>
            {
                Ok(())
            }
            Step::Wait { .. }
            | Step::LookUpFirst { .. }
            | Step::NothingToDo
            | Step::Refuse(_)
            | Step::FinishAsReversed { .. }
            | Step::FinishAsNotCharged => self.end(asked, Ending::Refused, &left(&decision)).await,
        }
    }

    /// Refuses the request and releases the lease, so that an operator need not wait for it to
    /// expire.
    async fn refuse(
        &self,
        asked: &RetryRequest,
        held: &Held,
        why: &str,
    ) -> Result<(), sqlx::Error> {
        self.flow.records.release_lease(held, why).await?;
        self.end(asked, Ending::Refused, why).await
    }

    async fn end(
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
        self.note(&format!(
            "retry request {} {}: {detail}",
            asked.id,
            how.as_str()
        ))
        .await
    }
}

/// Logs the error of one request so that the others can proceed. The next round tries it again.
fn skipped(asked: &RetryRequest, ended: Result<(), sqlx::Error>) {
    if let Err(error) = ended {
        tracing::debug!(%error, retry_request = asked.id, "a retry request could not be handled");
    }
}
