//! Leases: claiming a key through the unique constraint, reading an existing record, and taking
//! over an expired lease.

use axum::http::StatusCode;
use sqlx::{PgConnection, Row};

use super::facts::read_record_detail;
use super::{
    ExistingIdempotencyRecord, IncomingPayment, LeasedIdempotencyRecord, RecordRepository,
    SqlResult,
};
use crate::service::flaw::ServiceFlaw;
use crate::service::options::DEMO_PROVIDER_NAME;
use payments::record::RecordDetail;

impl RecordRepository {
    /// Claims the idempotency key by inserting its record. If the key exists, writes nothing and returns `None`.
    pub(in crate::service) async fn claim(
        &self,
        intent: &IncomingPayment,
    ) -> SqlResult<Option<LeasedIdempotencyRecord>> {
        let held = intent.initial_leased_record(1);
        let mut tx = self.pool.begin().await?;
        let won = sqlx::query(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, locked_by, order_id, provider, provider_key)
             VALUES ($1, $2, $3, 'processing', clock_timestamp() + make_interval(secs => $4), $5, $6, $7, $8)
             ON CONFLICT (scope, key) DO NOTHING",
        )
        .bind(&intent.scope)
        .bind(&intent.key)
        .bind(&intent.fingerprint)
        .bind(self.lease_seconds)
        .bind(&self.who)
        .bind(&intent.order)
        .bind(DEMO_PROVIDER_NAME)
        .bind(self.conduct.provider_idempotency_key(&held.provider_key))
        .execute(&mut *tx)
        .await?;
        if won.rows_affected() == 0 {
            return Ok(None);
        }
        self.insert_payment(&mut tx, intent).await?;
        self.log_payment_attempt_start(&mut tx, &held).await?;
        tx.commit().await?;
        Ok(Some(held))
    }

    pub(in crate::service) async fn see(
        &self,
        scope: &str,
        key: &str,
    ) -> SqlResult<Option<ExistingIdempotencyRecord>> {
        let row = sqlx::query(
            "SELECT k.fingerprint, k.status, k.response_code, k.response_body, k.attempt, p.id AS payment,
                    ceil(extract(epoch FROM k.locked_until - clock_timestamp()))::int8 AS lease_left
             FROM idempotency_keys k LEFT JOIN payments p ON p.scope = k.scope AND p.key = k.key
             WHERE k.scope = $1 AND k.key = $2 ORDER BY p.created_at LIMIT 1",
        );
        let Some(row) = row.bind(scope).bind(key).fetch_optional(&self.pool).await? else {
            return Ok(None);
        };
        let code: Option<i32> = row.try_get("response_code")?;
        let code = code
            .and_then(|code| u16::try_from(code).ok())
            .and_then(|code| StatusCode::from_u16(code).ok());
        let done = row.try_get::<String, _>("status")? == "done";
        let left: i64 = row.try_get("lease_left")?;
        Ok(Some(ExistingIdempotencyRecord {
            fingerprint: row.try_get("fingerprint")?,
            done: code.zip(row.try_get("response_body")?).filter(|_| done),
            lease_left: u64::try_from(left).ok().filter(|left| *left > 0),
            attempt: row.try_get("attempt")?,
            payment: row.try_get("payment")?,
        }))
    }

    /// Takes over an expired lease if the record's attempt counter is still `seen_attempt`, so only one worker can
    /// succeed.
    pub(in crate::service) async fn take(
        &self,
        scope: &str,
        key: &str,
        seen_attempt: i32,
    ) -> SqlResult<Option<LeasedIdempotencyRecord>> {
        if self.conduct.has_flaw(ServiceFlaw::NoLease) {
            return Ok(None);
        }
        let mut tx = self.pool.begin().await?;
        let held = self
            .take_over_lease_in_tx(&mut tx, scope, key, seen_attempt)
            .await?;
        tx.commit().await?;
        Ok(held)
    }

    /// Takes over an expired lease only if the idempotency record is unchanged since it was read to decide the recovery
    /// step.
    pub(in crate::service) async fn take_as_seen(
        &self,
        seen: &RecordDetail,
    ) -> SqlResult<Option<LeasedIdempotencyRecord>> {
        let id = &seen.record.id;
        let (scope, key) = (id.scope.as_str(), id.key.as_str());
        let Some(attempt) = seen
            .record
            .attempt
            .and_then(|attempt| i32::try_from(attempt.0).ok())
        else {
            return Ok(None);
        };
        let mut tx = self.pool.begin().await?;
        // Nobody else changes the record or its payment from here to the end of the transaction.
        let lock =
            sqlx::query("SELECT 1 FROM idempotency_keys WHERE scope = $1 AND key = $2 FOR UPDATE");
        lock.bind(scope).bind(key).fetch_optional(&mut *tx).await?;
        let same = read_record_detail(&mut tx, id)
            .await?
            .is_some_and(|now| now.record.version == seen.record.version);
        if !same {
            return Ok(None);
        }
        let held = self
            .take_over_lease_in_tx(&mut tx, scope, key, attempt)
            .await?;
        tx.commit().await?;
        Ok(held)
    }

    pub(super) async fn take_over_lease_in_tx(
        &self,
        tx: &mut PgConnection,
        scope: &str,
        key: &str,
        seen_attempt: i32,
    ) -> SqlResult<Option<LeasedIdempotencyRecord>> {
        let taken: Option<LeasedIdempotencyRecord> = sqlx::query_as(
            "UPDATE idempotency_keys k
             SET locked_until = clock_timestamp() + make_interval(secs => $4), locked_by = $5, attempt = k.attempt + 1, updated_at = clock_timestamp()
             FROM payments p
             WHERE k.scope = $1 AND k.key = $2 AND k.status = 'processing' AND k.attempt = $3 AND k.locked_until < clock_timestamp()
               AND p.scope = k.scope AND p.key = k.key AND p.status IN ('created', 'pending', 'unknown')
             RETURNING k.scope, k.key, k.attempt, k.recovery_point, k.order_id, coalesce(k.provider_key, '') AS provider_key, k.provider_ref,
                       p.id AS payment_id, p.amount, p.currency, NULL::timestamptz AS not_after",
        )
        .bind(scope)
        .bind(key)
        .bind(seen_attempt)
        .bind(self.lease_seconds)
        .bind(&self.who)
        .fetch_optional(&mut *tx)
        .await?;
        if let Some(held) = &taken {
            self.log_payment_attempt_start(tx, held).await?;
        }
        Ok(taken)
    }

    /// Releases an unused lease. The attempt counter is not decremented.
    pub(in crate::service) async fn release_lease(
        &self,
        held: &LeasedIdempotencyRecord,
        why: &str,
    ) -> SqlResult<()> {
        let mut tx = self.pool.begin().await?;
        let given = held.query_with_lease_params(
            "UPDATE idempotency_keys SET locked_until = least(locked_until, clock_timestamp()), updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        given.execute(&mut *tx).await?;
        self.log_payment_attempt_end(&mut tx, held, why).await?;
        tx.commit().await
    }

    /// Whether another payment of the order already succeeded.
    pub(in crate::service) async fn order_is_paid(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> SqlResult<bool> {
        let paid = sqlx::query_scalar(
            "SELECT EXISTS (SELECT 1 FROM payments WHERE order_id = $1 AND id <> $2 AND status = 'succeeded')",
        );
        paid.bind(&held.order)
            .bind(&held.payment)
            .fetch_one(&self.pool)
            .await
    }

    /// Finds another payment that already has this charge. A charge may belong to only one payment.
    pub(in crate::service) async fn owner_of(
        &self,
        held: &LeasedIdempotencyRecord,
        provider_ref: &str,
    ) -> SqlResult<Option<String>> {
        let owner = sqlx::query_scalar(
            "SELECT id FROM payments WHERE provider = $1 AND provider_ref = $2 AND id <> $3 LIMIT 1",
        );
        owner
            .bind(DEMO_PROVIDER_NAME)
            .bind(provider_ref)
            .bind(&held.payment)
            .fetch_optional(&self.pool)
            .await
    }
}
