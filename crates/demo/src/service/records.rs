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

use super::flaw::ServiceBehaviour;
use payments::time::{Instant, Seconds};

pub(super) use calls::NotSent;
pub(super) use retry_request::{Ending, RetryRequest, Take};
pub(super) use turns::TABLES as RECOVERY_TURNS;

/// The last recovery point that an operation has stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, sqlx::Type)]
#[sqlx(type_name = "text", rename_all = "snake_case")]
pub(super) enum Reached {
    Created,
    ProviderCalled,
    Charged,
}

/// A record this worker holds the lease of.
#[derive(Debug, Clone, sqlx::FromRow)]
pub(super) struct Held {
    pub(super) scope: String,
    pub(super) key: String,
    pub(super) attempt: i32,
    #[sqlx(rename = "recovery_point")]
    pub(super) reached: Reached,
    #[sqlx(rename = "payment_id")]
    pub(super) payment: String,
    #[sqlx(rename = "order_id")]
    pub(super) order: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    /// The idempotency key for the provider. It is empty if the service sends none.
    pub(super) provider_key: String,
    pub(super) provider_ref: Option<String>,
    /// The time until which a retry request allows a charge. With `None`, only the lease and the
    /// key's age set a limit.
    pub(super) not_after: Option<Instant>,
}

impl Held {
    /// Builds a query with the record's scope bound to `$1`, its key to `$2` and the leased attempt
    /// to `$3`.
    fn query(&self, sql: &'static str) -> Query<'static, Postgres, PgArguments> {
        sqlx::query(sql)
            .bind(&self.scope)
            .bind(&self.key)
            .bind(self.attempt)
    }
}

/// The existing idempotency record of a key.
#[derive(Debug)]
pub(super) struct ExistingRecord {
    pub(super) fingerprint: String,
    pub(super) done: Option<(StatusCode, Value)>,
    /// The seconds left on the lease, or `None` if it has expired.
    pub(super) lease_left: Option<u64>,
    pub(super) attempt: i32,
    pub(super) payment: Option<String>,
}

/// An incoming payment request.
#[derive(Debug, Clone)]
pub(super) struct Intent {
    pub(super) scope: String,
    pub(super) key: String,
    pub(super) fingerprint: String,
    pub(super) payment: String,
    pub(super) order: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    pub(super) customer: Option<String>,
}

impl Intent {
    /// Returns the idempotency key for the provider, which is the same on every attempt.
    fn provider_key(&self) -> String {
        format!("pay:{}:{}", self.scope, self.key)
    }

    /// Builds the request's initial leased record. Services that store no record use it as a
    /// placeholder.
    fn held(&self, attempt: i32) -> Held {
        Held {
            scope: self.scope.clone(),
            key: self.key.clone(),
            attempt,
            reached: Reached::Created,
            payment: self.payment.clone(),
            order: self.order.clone(),
            amount: self.amount,
            currency: self.currency.clone(),
            provider_key: self.provider_key(),
            provider_ref: None,
            not_after: None,
        }
    }
}

/// The stored outcome of an operation.
#[derive(Debug)]
pub(super) struct Outcome {
    /// The payment's status.
    pub(super) status: &'static str,
    pub(super) reason: Option<String>,
    pub(super) provider_ref: Option<String>,
    pub(super) code: StatusCode,
    pub(super) body: Value,
}

/// Whether an update was applied, which requires that the worker still owns the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Guarded {
    Changed,
    /// Another worker took the lease meanwhile, or finished.
    Overtaken,
}

impl Guarded {
    fn by(done: &PgQueryResult) -> Self {
        if done.rows_affected() == 0 {
            Self::Overtaken
        } else {
            Self::Changed
        }
    }
}

/// The database access of one worker, which is a pod, a job or the recoverer.
#[derive(Debug, Clone)]
pub(super) struct Records {
    pub(super) pool: PgPool,
    pub(super) who: String,
    pub(super) lease_seconds: f64,
    /// How long a call to the provider may take.
    pub(super) timeout_ms: i32,
    pub(super) conduct: ServiceBehaviour,
    /// How long the provider key can be reused after its first use: its retention minus the margin.
    /// With `None`, the provider guarantees no retention, so a key is used only once.
    pub(super) key_life: Option<Seconds>,
}

type Sql<T> = Result<T, sqlx::Error>;

impl Records {
    /// Stores the provider's id of a successful charge. This is the first write to the record after
    /// the response.
    pub(super) async fn charged(&self, held: &Held, provider_ref: &str) -> Sql<Guarded> {
        let charged = held.query(
            "UPDATE idempotency_keys SET recovery_point = 'charged', provider_ref = $4, updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        Ok(Guarded::by(
            &charged.bind(provider_ref).execute(&self.pool).await?,
        ))
    }

    /// Marks the payment as UNKNOWN and leaves its record `processing`.
    pub(super) async fn unknown(&self, held: &Held, why: &str) -> Sql<()> {
        let mut tx = self.pool.begin().await?;
        let ours = held.query(
            "SELECT 1 FROM idempotency_keys WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3 FOR UPDATE",
        );
        if ours.fetch_optional(&mut *tx).await?.is_some() {
            self.move_payment(&mut tx, held, "unknown", Some(why), None)
                .await?;
        }
        self.end_attempt(&mut tx, held, why).await?;
        tx.commit().await
    }

    /// Finishes the record, the payment and the attempt, and writes the outbox event, in one
    /// transaction.
    pub(super) async fn finish(&self, held: &Held, outcome: &Outcome) -> Sql<Guarded> {
        let mut tx = self.pool.begin().await?;
        let done = held.query(
            "UPDATE idempotency_keys
             SET status = 'done', recovery_point = 'done', response_code = $4, response_body = $5,
                 provider_ref = coalesce($6, provider_ref), updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        let done = done
            .bind(i32::from(outcome.code.as_u16()))
            .bind(&outcome.body)
            .bind(&outcome.provider_ref);
        if Guarded::by(&done.execute(&mut *tx).await?) == Guarded::Overtaken {
            return Ok(Guarded::Overtaken);
        }
        self.move_payment(&mut tx, held, "pending", None, None)
            .await?;
        self.end_payment(&mut tx, held, outcome).await?;
        self.end_attempt(&mut tx, held, "done").await?;
        tx.commit().await?;
        Ok(Guarded::Changed)
    }
}
