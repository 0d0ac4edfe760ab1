//! Calls to the provider. Each is recorded before it is sent, and is not sent if it is too late.

use std::time::Duration;

use sqlx::Row;

use super::{FencedUpdateResult, LeasedIdempotencyRecord, RecordRepository, SqlResult};
use crate::service::gateway::ProviderCallResult;

/// Why a charge was not sent. Nothing reached the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum NotSent {
    /// The lease has expired or belongs to another worker, or the retry request has expired.
    TooLate,
    /// The idempotency key may have expired at the provider, so sending it again could charge twice.
    KeyTooOld,
    /// The provider ignores idempotency keys and has already been sent this charge, so a retry could charge twice.
    AskedBefore,
}

impl NotSent {
    pub(in crate::service) fn why(self) -> &'static str {
        match self {
            Self::TooLate => "nothing was sent: the lease or the retry request had expired",
            Self::KeyTooOld => {
                "nothing was sent: the idempotency key may have expired at the provider"
            }
            Self::AskedBefore => {
                "nothing was sent: the provider ignores idempotency keys and was already \
                 called for this payment"
            }
        }
    }
}

impl RecordRepository {
    /// Stores the recovery point `provider_called` and logs the provider call, before the charge request is sent.
    pub(in crate::service) async fn about_to_charge(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> SqlResult<Result<i64, NotSent>> {
        let mut tx = self.pool.begin().await?;
        let ours = held.query_with_lease_params(
            "UPDATE idempotency_keys SET recovery_point = 'provider_called', updated_at = clock_timestamp()
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3
               AND least(locked_until, $4) > clock_timestamp()",
        );
        if FencedUpdateResult::from_rows_affected(
            &ours.bind(held.not_after).execute(&mut *tx).await?,
        ) == FencedUpdateResult::Overtaken
        {
            return Ok(Err(NotSent::TooLate));
        }
        // A record that was deleted and recreated looks younger than its key, so use the earliest
        // row of any table that has the key.
        let known: bool = sqlx::query_scalar(
            "SELECT CASE WHEN $3::float8 IS NULL
               THEN NOT EXISTS (SELECT 1 FROM provider_calls c WHERE c.scope = k.scope AND c.key = k.key AND c.purpose = 'charge')
               ELSE least(k.created_at,
                 (SELECT min(p.created_at) FROM payments p WHERE p.scope = k.scope AND p.key = k.key),
                 (SELECT min(r.at) FROM api_requests r WHERE r.scope = k.scope AND r.key = k.key),
                 (SELECT min(c.at) FROM provider_calls c WHERE c.scope = k.scope AND c.key = k.key),
                 (SELECT min(a.started_at) FROM payment_attempts a WHERE a.scope = k.scope AND a.key = k.key))
                 + make_interval(secs => $3::float8) > clock_timestamp() END
             FROM idempotency_keys k WHERE k.scope = $1 AND k.key = $2",
        )
        .bind(&held.scope)
        .bind(&held.key)
        .bind(self.key_life.map(|life| life.to_time_delta().as_seconds_f64()))
        .fetch_one(&mut *tx)
        .await?;
        if !known {
            return Ok(Err(if self.key_life.is_some() {
                NotSent::KeyTooOld
            } else {
                NotSent::AskedBefore
            }));
        }
        self.change_payment_status(&mut tx, held, "pending", None, None)
            .await?;
        let call = self.begin_call(&mut *tx, held, "charge").await?;
        tx.commit().await?;
        Ok(Ok(call))
    }

    /// Returns the time left to call the provider before the lease or the retry request expires, or `None` if the lease
    /// is lost. Callers check this right before sending, because the worker may have been suspended since it wrote
    /// `provider_called`.
    pub(in crate::service) async fn time_left(
        &self,
        held: &LeasedIdempotencyRecord,
    ) -> SqlResult<Option<Duration>> {
        let left = held.query_with_lease_params(
            "SELECT extract(epoch FROM least(locked_until, $4) - clock_timestamp())::float8 FROM idempotency_keys
             WHERE scope = $1 AND key = $2 AND status = 'processing' AND attempt = $3",
        );
        let row = left.bind(held.not_after).fetch_optional(&self.pool).await?;
        let seconds: Option<f64> = row.map(|row| row.try_get(0)).transpose()?;
        Ok(seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()))
    }

    pub(in crate::service) async fn call_ended(
        &self,
        call: i64,
        called: &ProviderCallResult,
    ) -> SqlResult<()> {
        self.close_call(
            call,
            called.outcome_label(),
            called.http_status(),
            called.charge_id(),
        )
        .await
    }

    pub(in crate::service) async fn close_call(
        &self,
        call: i64,
        outcome: &str,
        http: Option<i32>,
        provider_ref: Option<&str>,
    ) -> SqlResult<()> {
        let closed = sqlx::query(
            "UPDATE provider_calls SET finished_at = clock_timestamp(), outcome = $2, http_status = $3, provider_ref = $4 WHERE id = $1",
        );
        closed
            .bind(call)
            .bind(outcome)
            .bind(http)
            .bind(provider_ref)
            .execute(&self.pool)
            .await?;
        Ok(())
    }
}
