//! Handles one payment request, and chooses the response from the state of its idempotency record.

use std::sync::Arc;

use axum::http::StatusCode;
use serde_json::json;

use super::answer::ServiceResponse;
use super::flaw::ServiceFlaw;
use super::gateway::{Charge, ProviderCallResult, ProviderGateway};
use super::options::ServiceOptions;
use super::records::{
    FencedUpdateResult, IncomingPayment, LeasedIdempotencyRecord, NotSent, RecordRepository,
    StoredPaymentOutcome,
};
use super::stall::InjectedHangPoint;
use crate::clock;

/// The database access, provider client and options that a worker needs to process a payment. A worker is a pod, a
/// background job or the recovery worker.
#[derive(Debug, Clone)]
pub(super) struct PaymentFlow {
    pub(super) records: RecordRepository,
    pub(super) gateway: ProviderGateway,
    pub(super) options: Arc<ServiceOptions>,
}

impl PaymentFlow {
    pub(super) async fn handle_request(
        &self,
        intent: &IncomingPayment,
    ) -> Result<ServiceResponse, sqlx::Error> {
        if let Some(held) = self.records.claim(intent).await? {
            return self.process_new_payment(held).await;
        }
        let Some(seen) = self.records.see(&intent.scope, &intent.key).await? else {
            // The record was deleted after the claim failed. Let the client retry.
            return Ok(ServiceResponse::in_progress_conflict(1));
        };
        let conduct = self.records.conduct;
        if seen.fingerprint != intent.fingerprint && !conduct.has_flaw(ServiceFlaw::NoFingerprint) {
            return Ok(ServiceResponse::key_reuse_error());
        }
        if let Some((code, body)) = seen.done {
            return Ok(ServiceResponse::replay_stored_response(
                code,
                body,
                seen.payment,
            ));
        }
        if let Some(left) = seen.lease_left {
            return Ok(ServiceResponse::in_progress_conflict(left));
        }
        match self
            .records
            .take(&intent.scope, &intent.key, seen.attempt)
            .await?
        {
            // Without a provider key to look the charge up by, the service charges again.
            Some(held) if conduct.has_flaw(ServiceFlaw::NoProviderKey) => {
                self.charge_and_respond(&held).await
            }
            Some(held) => self.continue_from_recovery_point(&held).await,
            None => Ok(ServiceResponse::in_progress_conflict(1)),
        }
    }

    async fn process_new_payment(
        &self,
        held: LeasedIdempotencyRecord,
    ) -> Result<ServiceResponse, sqlx::Error> {
        if self.records.conduct.has_no_service_side_flaws()
            && self.records.order_is_paid(&held).await?
        {
            return self
                .store_decline_and_respond(&held, "order_already_paid", None)
                .await;
        }
        self.charge_and_respond(&held).await
    }

    /// Sends the charge. If it may not be sent, responds with "in progress" or "outcome unknown".
    pub(super) async fn charge_and_respond(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> Result<ServiceResponse, sqlx::Error> {
        match self.charge_before_lease_expires(held).await? {
            Ok(answer) => Ok(answer),
            Err(NotSent::TooLate) => Ok(ServiceResponse::in_progress_conflict(1)),
            Err(why @ (NotSent::KeyTooOld | NotSent::AskedBefore)) => {
                self.mark_outcome_unknown(held, why.why()).await
            }
        }
    }

    /// Sends the charge and stores its outcome. Every attempt uses the same provider key, and
    /// nothing is sent after the lease has expired.
    pub(super) async fn charge_before_lease_expires(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> Result<Result<ServiceResponse, NotSent>, sqlx::Error> {
        match self.log_and_send_charge(held).await? {
            Ok(called) => Ok(Ok(self.apply_provider_result(held, called).await?)),
            Err(why) => Ok(Err(why)),
        }
    }

    /// Sends the charge request and logs the call, without storing an outcome for the payment.
    pub(super) async fn log_and_send_charge(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> Result<Result<ProviderCallResult, NotSent>, sqlx::Error> {
        let call = match self.records.about_to_charge(held).await? {
            Ok(call) => call,
            Err(why) => return Ok(Err(why)),
        };
        self.options
            .stalls
            .hang_if_requested(&held.order, InjectedHangPoint::BeforeCall)
            .await;
        // A worker that was suspended may have lost its lease, and another worker may be charging.
        let asked = clock::monotonic_now();
        let left = self.records.time_left(held).await?;
        if left.is_none_or(|left| asked.elapsed() >= left) {
            self.records.close_call(call, "error", None, None).await?;
            return Ok(Err(NotSent::TooLate));
        }
        let called = self.send_charge_request(held).await;
        self.options
            .stalls
            .hang_if_requested(&held.order, InjectedHangPoint::BeforeSaving)
            .await;
        self.records.call_ended(call, &called).await?;
        Ok(Ok(called))
    }

    pub(super) async fn send_charge_request(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> ProviderCallResult {
        self.gateway
            .request_charge(
                held,
                self.records
                    .conduct
                    .provider_idempotency_key(&held.provider_key),
            )
            .await
    }

    /// Updates the idempotency record and its payment according to the provider's response.
    pub(super) async fn apply_provider_result(
        &self,
        held: &LeasedIdempotencyRecord,
        called: ProviderCallResult,
    ) -> Result<ServiceResponse, sqlx::Error> {
        match called {
            ProviderCallResult::Succeeded(charge)
                if charge.amount == held.amount && charge.currency == held.currency =>
            {
                if self.records.store_charge_id(held, &charge.id).await?
                    == FencedUpdateResult::Overtaken
                {
                    return Ok(ServiceResponse::in_progress_conflict(1));
                }
                self.options
                    .stalls
                    .hang_if_requested(&held.order, InjectedHangPoint::BeforeFinish)
                    .await;
                self.finish_as_succeeded(held, *charge).await
            }
            ProviderCallResult::Succeeded(_) => {
                self.mark_outcome_unknown(held, "the provider's charge has a different amount")
                    .await
            }
            ProviderCallResult::Declined { code, charge } => {
                self.store_decline_and_respond(held, &code, charge).await
            }
            ProviderCallResult::Open { .. } => {
                self.mark_outcome_unknown(held, "the provider's charge is not final yet")
                    .await
            }
            ProviderCallResult::Absent => {
                self.mark_outcome_unknown(held, "the provider lists no charge for this payment")
                    .await
            }
            ProviderCallResult::TimedOut
                if self.records.conduct.has_flaw(ServiceFlaw::TimeoutAsFailed) =>
            {
                self.store_decline_and_respond(held, "provider_timeout", None)
                    .await
            }
            ProviderCallResult::TimedOut => {
                self.mark_outcome_unknown(held, "the provider did not respond in time")
                    .await
            }
            ProviderCallResult::Broken { .. } => {
                self.mark_outcome_unknown(held, "the provider responded with an error")
                    .await
            }
        }
    }

    async fn finish_as_succeeded(
        &self,
        held: &LeasedIdempotencyRecord,
        charge: Charge,
    ) -> Result<ServiceResponse, sqlx::Error> {
        let body = json!({
            "payment_id": held.payment, "order_id": held.order, "status": "succeeded",
            "amount": held.amount, "currency": held.currency, "charge_id": charge.id,
        });
        let (code, provider_ref) = (StatusCode::CREATED, Some(charge.id));
        match self
            .store_outcome_and_respond(
                held,
                StoredPaymentOutcome {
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
                self.mark_outcome_unknown(held, "the order has another succeeded payment")
                    .await
            }
            answered => answered,
        }
    }

    async fn store_decline_and_respond(
        &self,
        held: &LeasedIdempotencyRecord,
        why: &str,
        provider_ref: Option<String>,
    ) -> Result<ServiceResponse, sqlx::Error> {
        let body = json!({
            "error": {"code": why, "message": "the payment was declined"},
            "payment_id": held.payment, "order_id": held.order, "status": "failed",
        });
        let (code, reason) = (StatusCode::PAYMENT_REQUIRED, Some(why.to_owned()));
        self.store_outcome_and_respond(
            held,
            StoredPaymentOutcome {
                status: "failed",
                reason,
                provider_ref,
                code,
                body,
            },
        )
        .await
    }

    /// Stores the payment's outcome and returns it as the response, unless another worker took over the idempotency
    /// record first.
    pub(super) async fn store_outcome_and_respond(
        &self,
        held: &LeasedIdempotencyRecord,
        outcome: StoredPaymentOutcome,
    ) -> Result<ServiceResponse, sqlx::Error> {
        Ok(
            match self
                .records
                .store_final_payment_outcome(held, &outcome)
                .await?
            {
                FencedUpdateResult::Changed => ServiceResponse::for_newly_stored_outcome(
                    outcome.code,
                    outcome.body,
                    &held.payment,
                ),
                FencedUpdateResult::Overtaken => ServiceResponse::in_progress_conflict(1),
            },
        )
    }

    pub(super) async fn mark_outcome_unknown(
        &self,
        held: &LeasedIdempotencyRecord,
        why: &str,
    ) -> Result<ServiceResponse, sqlx::Error> {
        self.records.mark_payment_unknown(held, why).await?;
        Ok(ServiceResponse::outcome_unknown_error(&held.payment))
    }
}
