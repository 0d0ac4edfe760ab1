//! Handles one payment request, and chooses the response from the state of its idempotency record.

use std::sync::Arc;

use axum::http::StatusCode;
use serde_json::json;

use super::answer::Answer;
use super::flaw::Flaw;
use super::gateway::{Called, Charge, Gateway};
use super::options::ServiceOptions;
use super::records::{Guarded, Held, Intent, NotSent, Outcome, Records};
use super::stall::StallPoint;
use crate::clock;

/// What a worker (a pod, a job, the recoverer) needs to carry a payment through.
#[derive(Debug, Clone)]
pub(super) struct Flow {
    pub(super) records: Records,
    pub(super) gateway: Gateway,
    pub(super) options: Arc<ServiceOptions>,
}

impl Flow {
    pub(super) async fn answer(&self, intent: &Intent) -> Result<Answer, sqlx::Error> {
        if let Some(held) = self.records.claim(intent).await? {
            return self.fresh(held).await;
        }
        let Some(seen) = self.records.see(&intent.scope, &intent.key).await? else {
            // The record was deleted after the claim failed. Let the client retry.
            return Ok(Answer::in_progress(1));
        };
        let conduct = self.records.conduct;
        if seen.fingerprint != intent.fingerprint && !conduct.has(Flaw::NoFingerprint) {
            return Ok(Answer::mismatch());
        }
        if let Some((code, body)) = seen.done {
            return Ok(Answer::replay(code, body, seen.payment));
        }
        if let Some(left) = seen.lease_left {
            return Ok(Answer::in_progress(left));
        }
        match self
            .records
            .take(&intent.scope, &intent.key, seen.attempt)
            .await?
        {
            // Without a provider key to look the charge up by, the service charges again.
            Some(held) if conduct.has(Flaw::NoProviderKey) => self.charge(&held).await,
            Some(held) => self.recover(&held).await,
            None => Ok(Answer::in_progress(1)),
        }
    }

    async fn fresh(&self, held: Held) -> Result<Answer, sqlx::Error> {
        if self.records.conduct.serves_correctly() && self.records.order_is_paid(&held).await? {
            return self.fail(&held, "order_already_paid", None).await;
        }
        self.charge(&held).await
    }

    /// Sends the charge. If it may not be sent, responds with "in progress" or "outcome unknown".
    pub(super) async fn charge(&self, held: &Held) -> Result<Answer, sqlx::Error> {
        match self.charge_in_time(held).await? {
            Ok(answer) => Ok(answer),
            Err(NotSent::TooLate) => Ok(Answer::in_progress(1)),
            Err(why @ (NotSent::KeyTooOld | NotSent::AskedBefore)) => {
                self.unknown(held, why.why()).await
            }
        }
    }

    /// Sends the charge and stores its outcome. Every attempt uses the same provider key, and
    /// nothing is sent after the lease has expired.
    pub(super) async fn charge_in_time(
        &self,
        held: &Held,
    ) -> Result<Result<Answer, NotSent>, sqlx::Error> {
        match self.call(held).await? {
            Ok(called) => Ok(Ok(self.conclude(held, called).await?)),
            Err(why) => Ok(Err(why)),
        }
    }

    /// Sends the charge request and logs the call, without storing an outcome for the payment.
    pub(super) async fn call(&self, held: &Held) -> Result<Result<Called, NotSent>, sqlx::Error> {
        let call = match self.records.about_to_charge(held).await? {
            Ok(call) => call,
            Err(why) => return Ok(Err(why)),
        };
        self.options
            .stalls
            .pass(&held.order, StallPoint::BeforeCall)
            .await;
        // A worker that was suspended may have lost its lease, and another worker may be charging.
        let asked = clock::instant();
        let left = self.records.time_left(held).await?;
        if left.is_none_or(|left| asked.elapsed() >= left) {
            self.records.close_call(call, "error", None, None).await?;
            return Ok(Err(NotSent::TooLate));
        }
        let called = self.send(held).await;
        self.options
            .stalls
            .pass(&held.order, StallPoint::BeforeSaving)
            .await;
        self.records.call_ended(call, &called).await?;
        Ok(Ok(called))
    }

    pub(super) async fn send(&self, held: &Held) -> Called {
        self.gateway
            .charge(held, self.records.conduct.provider_key(&held.provider_key))
            .await
    }

    /// Updates the record according to the provider's response.
    pub(super) async fn conclude(
        &self,
        held: &Held,
        called: Called,
    ) -> Result<Answer, sqlx::Error> {
        match called {
            Called::Succeeded(charge)
                if charge.amount == held.amount && charge.currency == held.currency =>
            {
                if self.records.charged(held, &charge.id).await? == Guarded::Overtaken {
                    return Ok(Answer::in_progress(1));
                }
                self.options
                    .stalls
                    .pass(&held.order, StallPoint::BeforeFinish)
                    .await;
                self.succeed(held, charge).await
            }
            Called::Succeeded(_) => {
                self.unknown(held, "the provider's charge has a different amount")
                    .await
            }
            Called::Declined { code, charge } => self.fail(held, &code, charge).await,
            Called::Open { .. } => {
                self.unknown(held, "the provider's charge is not final yet")
                    .await
            }
            Called::Absent => {
                self.unknown(held, "the provider lists no charge for this payment")
                    .await
            }
            Called::TimedOut if self.records.conduct.has(Flaw::TimeoutAsFailed) => {
                self.fail(held, "provider_timeout", None).await
            }
            Called::TimedOut => {
                self.unknown(held, "the provider did not respond in time")
                    .await
            }
            Called::Broken { .. } => {
                self.unknown(held, "the provider responded with an error")
                    .await
            }
        }
    }

    async fn succeed(&self, held: &Held, charge: Charge) -> Result<Answer, sqlx::Error> {
        let body = json!({
            "payment_id": held.payment, "order_id": held.order, "status": "succeeded",
            "amount": held.amount, "currency": held.currency, "charge_id": charge.id,
        });
        let (code, provider_ref) = (StatusCode::CREATED, Some(charge.id));
        match self
            .finish(
                held,
                Outcome {
                    status: "succeeded",
                    reason: None,
                    provider_ref,
                    code,
                    body,
                },
            )
            .await
        {
            // The database refuses a second succeeded payment for the order, so an operator has to
            // decide.
            Err(sqlx::Error::Database(error)) if error.is_unique_violation() => {
                self.unknown(held, "the order has another succeeded payment")
                    .await
            }
            answered => answered,
        }
    }

    async fn fail(
        &self,
        held: &Held,
        why: &str,
        provider_ref: Option<String>,
    ) -> Result<Answer, sqlx::Error> {
        let body = json!({
            "error": {"code": why, "message": "the payment was declined"},
            "payment_id": held.payment, "order_id": held.order, "status": "failed",
        });
        let (code, reason) = (StatusCode::PAYMENT_REQUIRED, Some(why.to_owned()));
        self.finish(
            held,
            Outcome {
                status: "failed",
                reason,
                provider_ref,
                code,
                body,
            },
        )
        .await
    }

    /// Stores the outcome and returns it as the response, unless another worker took the record
    /// first.
    pub(super) async fn finish(
        &self,
        held: &Held,
        outcome: Outcome,
    ) -> Result<Answer, sqlx::Error> {
        Ok(match self.records.finish(held, &outcome).await? {
            Guarded::Changed => Answer::stored(outcome.code, outcome.body, &held.payment),
            Guarded::Overtaken => Answer::in_progress(1),
        })
    }

    pub(super) async fn unknown(&self, held: &Held, why: &str) -> Result<Answer, sqlx::Error> {
        self.records.unknown(held, why).await?;
        Ok(Answer::unknown(&held.payment))
    }
}
