//! The service's rows. They are written in small transactions, each of which leaves a recovery
//! point for another worker.
//!
//! Every update of a record checks `status = 'processing'` and the worker's attempt, so a slow
//! former owner changes nothing.

mod bare;
mod calls;
mod facts;
mod lease;
mod retry_request;
mod rows;
mod turns;

use axum::http::StatusCode;
use serde_json::Value;
use sqlx::postgres::{PgArguments, PgPool, PgQueryResult, Postgres};
use sqlx::query::Query;

use super::flaw::ServiceFlawSet;
use crate::service::columns::{from_row, text_column};
use payments::time::{Instant, Seconds};

pub(super) use calls::NotSent;
pub(super) use retry_request::{Ending, RetryRequest, Take};
pub(super) use turns::TABLES as RECOVERY_TURNS;

/// The last recovery point that was stored in a payment's idempotency record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Reached {
    Created,
    ProviderCalled,
    Charged,
}

text_column!(Reached);

/// An idempotency record whose lease this worker holds.
#[derive(Debug, Clone)]
pub(super) struct LeasedIdempotencyRecord {
    pub(super) scope: String,
    pub(super) key: String,
    pub(super) attempt: i32,
    pub(super) reached: Reached,
    pub(super) payment: String,
    pub(super) order: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    /// The idempotency key for the provider. It is empty if the service sends none.
    pub(super) provider_key: String,
    pub(super) provider_ref: Option<String>,
    /// The time until which an operator's retry request allows a charge. With `None`, only the lease and the age of the
    /// idempotency key set a limit.
    pub(super) not_after: Option<Instant>,
}

from_row!(LeasedIdempotencyRecord {
    scope,
    key,
    attempt,
    reached = "recovery_point",
    payment = "payment_id",
    order = "order_id",
    amount,
    currency,
    provider_key,
    provider_ref,
    not_after,
});

impl LeasedIdempotencyRecord {
    /// Builds a query with the record's scope bound to `$1`, its key to `$2` and the leased attempt
    /// to `$3`.
    fn query_with_lease_params(&self, sql: &'static str) -> Query<'static, Postgres, PgArguments> {
        sqlx::query(sql)
            .bind(&self.scope)
            .bind(&self.key)
            .bind(self.attempt)
    }
}

/// The existing idempotency record of a key.
#[derive(Debug)]
pub(super) struct ExistingIdempotencyRecord {
    pub(super) fingerprint: String,
    pub(super) done: Option<(StatusCode, Value)>,
    /// The seconds left on the lease, or `None` if it has expired.
    pub(super) lease_left: Option<u64>,
    pub(super) attempt: i32,
    pub(super) payment: Option<String>,
}

/// An incoming payment request.
#[derive(Debug, Clone)]
pub(super) struct IncomingPayment {
    pub(super) scope: String,
    pub(super) key: String,
    pub(super) fingerprint: String,
    pub(super) payment: String,
    pub(super) order: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    pub(super) customer: Option<String>,
}

impl IncomingPayment {
    /// Returns the idempotency key for the provider, which is the same on every attempt.
    fn provider_idempotency_key(&self) -> String {
        format!("pay:{}:{}", self.scope, self.key)
    }

    /// Builds the initial leased idempotency record of this payment request. Services that store no record use it as a
    /// placeholder.
    fn initial_leased_record(&self, attempt: i32) -> LeasedIdempotencyRecord {
        LeasedIdempotencyRecord {
            scope: self.scope.clone(),
            key: self.key.clone(),
            attempt,
            reached: Reached::Created,
            payment: self.payment.clone(),
            order: self.order.clone(),
            amount: self.amount,
            currency: self.currency.clone(),
            provider_key: self.provider_idempotency_key(),
            provider_ref: None,
            not_after: None,
        }
    }
}

/// The final status of a payment and the HTTP response that is stored with it.
#[derive(Debug)]
pub(super) struct StoredPaymentOutcome {
    /// The payment's status.
    pub(super) status: &'static str,
    pub(super) reason: Option<String>,
    pub(super) provider_ref: Option<String>,
    pub(super) code: StatusCode,
    pub(super) body: Value,
}

/// Whether a fenced update was applied, which requires that the worker still owns the idempotency record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FencedUpdateResult {
    Changed,
    /// The update was not applied, because another worker has taken over the lease or completed the idempotency record.
    Overtaken,
}

impl FencedUpdateResult {
    fn from_rows_affected(done: &PgQueryResult) -> Self {
        if done.rows_affected() == 0 {
            Self::Overtaken
        } else {
            Self::Changed
        }
    }
}

/// The database access of one worker, which is a pod, a job or the recoverer.
#[derive(Debug, Clone)]
pub(super) struct RecordRepository {
    pub(super) pool: PgPool,
    pub(super) who: String,
    pub(super) lease_seconds: f64,
    /// The timeout of one call to the provider, in milliseconds.
    pub(super) timeout_ms: i32,
    pub(super) conduct: ServiceFlawSet,
    /// How long the provider's idempotency key can be reused after its first use: its retention minus a safety margin.
    /// With `None`, the provider guarantees no retention, so a key is used only once.
    pub(super) key_life: Option<Seconds>,
}

type SqlResult<T> = Result<T, sqlx::Error>;

impl RecordRepository {
    /// Stores the provider's id of a successful charge. This is the first write to the idempotency record after the
    /// provider's response.
    pub(super) async fn store_charge_id(
        &self,
        held: &LeasedIdempotencyRecord,
        provider_ref: &str,
    ) -> SqlResult<FencedUpdateResult> {
        let charged = held.query_with_lease_params(
            "UPDATE idempotency_keys SET recovery_point = 'charged', provider_ref = $4, updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        Ok(FencedUpdateResult::from_rows_affected(
            &charged.bind(provider_ref).execute(&self.pool).await?,
        ))
    }

    /// Marks the payment as UNKNOWN and leaves its idempotency record `processing`.
    pub(super) async fn mark_payment_unknown(
        &self,
        held: &LeasedIdempotencyRecord,
        why: &str,
    ) -> SqlResult<()> {
        let mut tx = self.pool.begin().await?;
        let ours = held.query_with_lease_params(
            "SELECT 1 FROM idempotency_keys WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3 FOR UPDATE",
        );
        if ours.fetch_optional(&mut *tx).await?.is_some() {
            self.change_payment_status(&mut tx, held, "unknown", Some(why), None)
                .await?;
        }
        self.log_payment_attempt_end(&mut tx, held, why).await?;
        tx.commit().await
    }

    /// Completes the idempotency record, the payment and the attempt, and writes the outbox event, in one transaction.
    pub(super) async fn store_final_payment_outcome(
        &self,
        held: &LeasedIdempotencyRecord,
        outcome: &StoredPaymentOutcome,
    ) -> SqlResult<FencedUpdateResult> {
        let mut tx = self.pool.begin().await?;
        let done = held.query_with_lease_params(
            "UPDATE idempotency_keys
             SET status = 'done', recovery_point = 'done', response_code = $4, response_body = $5,
                 provider_ref = coalesce($6, provider_ref), locked_until = least(locked_until, clock_timestamp()),
                 updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        let done = done
            .bind(i32::from(outcome.code.as_u16()))
            .bind(&outcome.body)
            .bind(&outcome.provider_ref);
        if FencedUpdateResult::from_rows_affected(&done.execute(&mut *tx).await?)
            == FencedUpdateResult::Overtaken
        {
            return Ok(FencedUpdateResult::Overtaken);
        }
        self.change_payment_status(&mut tx, held, "pending", None, None)
            .await?;
        self.store_payment_outcome(&mut tx, held, outcome).await?;
        self.log_payment_attempt_end(&mut tx, held, "done").await?;
        tx.commit().await?;
        Ok(FencedUpdateResult::Changed)
    }
}
