//! Applies a webhook to a payment.
//!
//! It makes only valid transitions, and only with the lease, so it never overtakes a working pod or
//! an operator's hold. An event that contradicts the database changes nothing and stays visible as
//! not applied.

use axum::http::StatusCode;

use super::Event;
use crate::service::flow::Flow;
use crate::service::gateway::{Called, judge};
use crate::service::options::PROVIDER;

/// The result of applying an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum Applied {
    /// The payment is final now.
    Changed,
    /// The database already agrees, or the event is not final.
    Nothing,
    /// The event has to wait, or needs an operator. The value is the reason.
    Kept(&'static str),
}

/// The payment that a charge is about, and its record.
#[derive(Debug, Clone, sqlx::FromRow)]
struct Ours {
    scope: String,
    key: String,
    status: String,
    provider_ref: Option<String>,
    amount: i64,
    currency: String,
    /// The attempt of a record that is not done.
    attempt: Option<i32>,
    /// Whether somebody has the lease.
    held: bool,
}

impl Ours {
    /// Checks an event that reports the status `wanted`. Returns `None` if it may finish the
    /// payment.
    fn judge(&self, event: &Event, wanted: &str) -> Option<Applied> {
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

impl Flow {
    /// Applies an event (`charge.succeeded` …) if it may be applied now.
    pub(in crate::service) async fn apply(&self, event: &Event) -> Result<Applied, sqlx::Error> {
        let called = judge(event.data.object.clone(), StatusCode::OK);
        let wanted = match called {
            Called::Succeeded(_) => "succeeded",
            Called::Declined { .. } => "failed",
            Called::Open { .. } | Called::Absent | Called::TimedOut | Called::Broken { .. } => {
                return Ok(Applied::Nothing);
            }
        };
        let payment = match self.ours(event).await?.as_slice() {
            [] => return Ok(Applied::Kept("no payment matches the event")),
            [payment] => payment.clone(),
            [..] => return Ok(Applied::Kept("several payments match the event")),
        };
        if let Some(applied) = payment.judge(event, wanted) {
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
        let answer = self.conclude(&held, called).await?;
        if answer.code == StatusCode::SERVICE_UNAVAILABLE || answer.code == StatusCode::CONFLICT {
            return Ok(Applied::Kept("the payment could not be finished"));
        }
        Ok(Applied::Changed)
    }

    async fn ours(&self, event: &Event) -> Result<Vec<Ours>, sqlx::Error> {
        let charge = &event.data.object;
        let ours = sqlx::query_as(
            "SELECT p.scope, p.key, p.status, coalesce(p.provider_ref, k.provider_ref) AS provider_ref, p.amount, p.currency,
                    CASE WHEN k.status = 'processing' THEN k.attempt END AS attempt, coalesce(k.locked_until >= clock_timestamp(), false) AS held
             FROM payments p LEFT JOIN idempotency_keys k ON k.scope = p.scope AND k.key = p.key
             WHERE p.provider = $1 AND (p.provider_ref = $2 OR k.provider_ref = $2 OR p.id = $3)",
        );
        ours.bind(PROVIDER)
            .bind(&charge.id)
            .bind(&charge.reference)
            .fetch_all(&self.records.pool)
            .await
    }
}
