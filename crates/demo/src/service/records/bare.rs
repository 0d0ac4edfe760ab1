//! Rows of a payment that has no record, as flawed services write them.

use super::{
    IncomingPayment, LeasedIdempotencyRecord, RecordRepository, SqlResult, StoredPaymentOutcome,
};
use crate::service::flaw::ServiceFlaw;
use crate::service::options::DEMO_PROVIDER_NAME;

impl RecordRepository {
    /// Returns a copy of the payment request whose scope (tenant) is that of the idempotency record it will use. This
    /// is the request's own scope or, if the service has the bug of ignoring scopes, the first scope that used the key.
    pub(in crate::service) async fn placed(
        &self,
        intent: &IncomingPayment,
    ) -> SqlResult<IncomingPayment> {
        let mut placed = intent.clone();
        if self.conduct.has_flaw(ServiceFlaw::GlobalKey) {
            let first = sqlx::query_scalar(
                "SELECT scope FROM idempotency_keys WHERE key = $1 ORDER BY created_at, scope LIMIT 1",
            );
            placed.scope = first
                .bind(&intent.key)
                .fetch_optional(&self.pool)
                .await?
                .unwrap_or(placed.scope);
        }
        Ok(placed)
    }

    /// Inserts a pending payment row and the log row of its call to the provider, without an idempotency record.
    pub(in crate::service) async fn open_bare(
        &self,
        intent: &IncomingPayment,
    ) -> SqlResult<(LeasedIdempotencyRecord, i64)> {
        let held = intent.initial_leased_record(0);
        let mut tx = self.pool.begin().await?;
        self.insert_payment(&mut tx, intent).await?;
        self.change_payment_status(&mut tx, &held, "pending", None, None)
            .await?;
        let call = self.begin_call(&mut *tx, &held, "charge").await?;
        tx.commit().await?;
        Ok((held, call))
    }

    /// Stores the payment's outcome and its outbox event.
    pub(in crate::service) async fn close_bare(
        &self,
        held: &LeasedIdempotencyRecord,
        outcome: &StoredPaymentOutcome,
    ) -> SqlResult<()> {
        let mut tx = self.pool.begin().await?;
        self.store_payment_outcome(&mut tx, held, outcome).await?;
        tx.commit().await
    }

    /// Inserts the completed idempotency record after the charge. If several requests do so, the first one wins.
    pub(in crate::service) async fn store_done(
        &self,
        intent: &IncomingPayment,
        outcome: &StoredPaymentOutcome,
    ) -> SqlResult<()> {
        let provider_key = intent.provider_idempotency_key();
        sqlx::query(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, locked_by, order_id,
                                           provider, provider_key, provider_ref, response_code, response_body)
             VALUES ($1, $2, $3, 'done', 'done', clock_timestamp(), $4, $5, $6, $7, $8, $9, $10)
             ON CONFLICT (scope, key) DO NOTHING",
        )
        .bind(&intent.scope)
        .bind(&intent.key)
        .bind(&intent.fingerprint)
        .bind(&self.who)
        .bind(&intent.order)
        .bind(DEMO_PROVIDER_NAME)
        .bind(self.conduct.provider_idempotency_key(&provider_key))
        .bind(&outcome.provider_ref)
        .bind(i32::from(outcome.code.as_u16()))
        .bind(&outcome.body)
        .execute(&self.pool)
        .await?;
        Ok(())
    }
}
