//! Applies a webhook to a payment.
//!
//! It makes only valid transitions, and only with the lease, so it never overtakes a working pod or
//! an operator's hold. An event that contradicts the database changes nothing and stays visible as
//! not applied.

use axum::http::StatusCode;

use super::IncomingWebhookEvent;
use crate::service::columns::from_row;
use crate::service::flow::PaymentFlow;
use crate::service::gateway::{ProviderCallResult, classify_charge};
use crate::service::options::DEMO_PROVIDER_NAME;

/// The result of applying a webhook event to a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum Applied {
    /// The webhook event gave the payment its final status.
    Changed,
    /// Nothing was changed, because the database already agrees with the webhook event, or the event's status is not
    /// final.
    Nothing,
    /// The webhook event was not applied, because it has to wait or needs an operator. The value is the reason.
    Kept(&'static str),
}

/// The payment that a webhook's charge belongs to, with the state of its idempotency record.
#[derive(Debug, Clone)]
struct PaymentMatchingWebhook {
    scope: String,
    key: String,
    status: String,
    provider_ref: Option<String>,
    amount: i64,
    currency: String,
    /// The attempt number of the idempotency record, or `None` if the record is done or missing.
    attempt: Option<i32>,
    /// Whether a worker or an operator holds the lease on the idempotency record.
    held: bool,
}

from_row!(PaymentMatchingWebhook {
    scope,
    key,
    status,
    provider_ref,
    amount,
    currency,
    attempt,
    held,
});

impl PaymentMatchingWebhook {
    /// Returns why a webhook event that reports the status `wanted` is skipped, or `None` if it may give the payment
    /// that final status.
    fn reason_to_skip_event(&self, event: &IncomingWebhookEvent, wanted: &str) -> Option<Applied> {
        let charge = &event.data.object;
        let refunded = charge.refunded > Some(0) || event.kind == "charge.refunded";
        let is_final = ["succeeded", "failed"].contains(&self.status.as_str());
        let why = if self
            .provider_ref
            .as_ref()
            .is_some_and(|known| *known != charge.id)
        {
            "the payment stores a different charge"
        } else if (self.amount, &self.currency) != (charge.amount, &charge.currency) {
            "the amount differs"
        } else if self.status == wanted {
            return Some(Applied::Nothing);
        } else if is_final {
            "the event contradicts the payment's final status"
        } else if refunded {
            "the charge was refunded before the payment was final"
        } else if self.attempt.is_none() {
            "the payment's record is not in progress"
        } else if self.held {
            "another worker or an operator holds the lease"
        } else {
            return None;
        };
        Some(Applied::Kept(why))
    }
}

impl PaymentFlow {
    /// Applies a webhook event, such as `charge.succeeded`, to its payment if that is allowed now.
    pub(in crate::service) async fn apply(
        &self,
        event: &IncomingWebhookEvent,
    ) -> Result<Applied, sqlx::Error> {
        let called = classify_charge(event.data.object.clone(), StatusCode::OK);
        let wanted = match called {
            ProviderCallResult::Succeeded(_) => "succeeded",
            ProviderCallResult::Declined { .. } => "failed",
            ProviderCallResult::Open { .. }
            | ProviderCallResult::Absent
            | ProviderCallResult::TimedOut
            | ProviderCallResult::Broken { .. } => {
                return Ok(Applied::Nothing);
            }
        };
        let payment = match self.find_payments_for_webhook(event).await?.as_slice() {
            [] => return Ok(Applied::Kept("no payment matches the event")),
            [payment] => payment.clone(),
            [..] => return Ok(Applied::Kept("several payments match the event")),
        };
        if let Some(applied) = payment.reason_to_skip_event(event, wanted) {
            return Ok(applied);
        }
        let attempt = payment.attempt.unwrap_or_default();
        let Some(held) = self
            .records
            .take(&payment.scope, &payment.key, attempt)
            .await?
        else {
            return Ok(Applied::Kept(
                "another worker or an operator took the record first",
            ));
        };
        let answer = self.apply_provider_result(&held, called).await?;
        if answer.code == StatusCode::SERVICE_UNAVAILABLE || answer.code == StatusCode::CONFLICT {
            return Ok(Applied::Kept("the payment could not be finished"));
        }
        Ok(Applied::Changed)
    }

    async fn find_payments_for_webhook(
        &self,
        event: &IncomingWebhookEvent,
    ) -> Result<Vec<PaymentMatchingWebhook>, sqlx::Error> {
        let charge = &event.data.object;
        let ours = sqlx::query_as(
            "SELECT p.scope, p.key, p.status, coalesce(p.provider_ref, k.provider_ref) AS provider_ref, p.amount, p.currency,
                    CASE WHEN k.status = 'processing' THEN k.attempt END AS attempt, coalesce(k.locked_until >= clock_timestamp(), false) AS held
             FROM payments p LEFT JOIN idempotency_keys k ON k.scope = p.scope AND k.key = p.key
             WHERE p.provider = $1 AND (p.provider_ref = $2 OR k.provider_ref = $2 OR p.id = $3)",
        );
        ours.bind(DEMO_PROVIDER_NAME)
            .bind(&charge.id)
            .bind(&charge.reference)
            .fetch_all(&self.records.pool)
            .await
    }
}
