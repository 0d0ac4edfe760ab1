//! Writes to single rows, each of which runs inside the transaction of a larger step.

use std::time::Duration;

use sqlx::{PgConnection, PgExecutor};

use super::{
    IncomingPayment, LeasedIdempotencyRecord, RecordRepository, SqlResult, StoredPaymentOutcome,
};
use crate::service::options::DEMO_PROVIDER_NAME;

impl RecordRepository {
    pub(super) async fn insert_payment(
        &self,
        tx: &mut PgConnection,
        intent: &IncomingPayment,
    ) -> SqlResult<()> {
        sqlx::query(
            "WITH made AS (
               INSERT INTO payments (id, order_id, scope, key, customer_id, provider, status, amount, currency)
               VALUES ($1, $2, $3, $4, $5, $6, 'created', $7, $8) RETURNING id
             )
             INSERT INTO payment_transitions (payment_id, to_status, at, actor) SELECT id, 'created', clock_timestamp(), $9 FROM made",
        )
        .bind(&intent.payment)
        .bind(&intent.order)
        .bind(&intent.scope)
        .bind(&intent.key)
        .bind(&intent.customer)
        .bind(DEMO_PROVIDER_NAME)
        .bind(intent.amount)
        .bind(&intent.currency)
        .bind(&self.who)
        .execute(tx)
        .await?;
        Ok(())
    }

    /// Changes a payment's status and logs the transition, unless it already has that status. Only
    /// a `created` payment can become `pending`.
    pub(super) async fn change_payment_status(
        &self,
        tx: &mut PgConnection,
        held: &LeasedIdempotencyRecord,
        to: &str,
        reason: Option<&str>,
        provider_ref: Option<&str>,
    ) -> SqlResult<()> {
        sqlx::query(
            "WITH old AS (
               SELECT id, status FROM payments WHERE id = $1 AND status <> $2 AND ($2 <> 'pending' OR status = 'created') FOR UPDATE
             ), moved AS (
               UPDATE payments p SET status = $2, failure_reason = CASE WHEN $2 = 'failed' THEN $3 ELSE failure_reason END,
                      provider_ref = coalesce($4, provider_ref), updated_at = clock_timestamp()
               FROM old WHERE p.id = old.id
             )
             INSERT INTO payment_transitions (payment_id, from_status, to_status, at, actor, reason)
             SELECT id, status, $2, clock_timestamp(), $5, $3 FROM old",
        )
        .bind(&held.payment)
        .bind(to)
        .bind(reason)
        .bind(provider_ref)
        .bind(&self.who)
        .execute(tx)
        .await?;
        Ok(())
    }

    /// Stores the payment's outcome and its outbox event.
    pub(super) async fn store_payment_outcome(
        &self,
        tx: &mut PgConnection,
        held: &LeasedIdempotencyRecord,
        outcome: &StoredPaymentOutcome,
    ) -> SqlResult<()> {
        let StoredPaymentOutcome {
            status,
            reason,
            provider_ref,
            body,
            ..
        } = outcome;
        self.change_payment_status(tx, held, status, reason.as_deref(), provider_ref.as_deref())
            .await?;
        let event = sqlx::query(
            "INSERT INTO outbox (payment_id, type, payload) VALUES ($1, 'payment.' || $2, $3)",
        );
        event
            .bind(&held.payment)
            .bind(status)
            .bind(body)
            .execute(tx)
            .await?;
        Ok(())
    }

    pub(super) async fn log_payment_attempt_start(
        &self,
        tx: &mut PgConnection,
        held: &LeasedIdempotencyRecord,
    ) -> SqlResult<()> {
        let begun = held.query_with_lease_params(
            "INSERT INTO payment_attempts (scope, key, attempt, worker, lease_until)
             VALUES ($1, $2, $3, $4, clock_timestamp() + make_interval(secs => $5))",
        );
        begun
            .bind(&self.who)
            .bind(self.lease_seconds)
            .execute(tx)
            .await?;
        Ok(())
    }

    pub(super) async fn log_payment_attempt_end(
        &self,
        tx: &mut PgConnection,
        held: &LeasedIdempotencyRecord,
        outcome: &str,
    ) -> SqlResult<()> {
        let ended = held.query_with_lease_params(
            "UPDATE payment_attempts SET finished_at = clock_timestamp(), outcome = $4 WHERE scope = $1 AND key = $2 AND attempt = $3",
        );
        ended.bind(outcome).execute(tx).await?;
        Ok(())
    }

    /// Logs a call to the provider before it is sent. `purpose` is `charge` or `lookup`.
    pub(in crate::service) async fn begin_call(
        &self,
        tx: impl PgExecutor<'_>,
        held: &LeasedIdempotencyRecord,
        purpose: &str,
    ) -> SqlResult<i64> {
        sqlx::query_scalar(
            "INSERT INTO provider_calls (at, scope, key, payment_id, provider, purpose, provider_key, timeout_ms, pod)
             VALUES (clock_timestamp(), $1, $2, $3, $4, $5, $6, $7, $8) RETURNING id",
        )
        .bind(&held.scope)
        .bind(&held.key)
        .bind(&held.payment)
        .bind(DEMO_PROVIDER_NAME)
        .bind(purpose)
        .bind(self.conduct.provider_idempotency_key(&held.provider_key))
        .bind(self.timeout_ms)
        .bind(&self.who)
        .fetch_one(tx)
        .await
    }

    /// Inserts a row into `service_events`, with the time at which the event will next occur if that is known.
    pub(in crate::service) async fn event(
        &self,
        kind: &str,
        what: &str,
        who: &str,
        next: Option<Duration>,
    ) -> SqlResult<()> {
        let noted = sqlx::query(
            "INSERT INTO service_events (at, kind, what, who, next_at)
             VALUES (clock_timestamp(), $1, $2, $3, clock_timestamp() + make_interval(secs => $4))",
        );
        let next = next.map(|next| next.as_secs_f64());
        noted
            .bind(kind)
            .bind(what)
            .bind(who)
            .bind(next)
            .execute(&self.pool)
            .await?;
        Ok(())
    }
}
