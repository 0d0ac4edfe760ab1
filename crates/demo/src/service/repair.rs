//! The service's writes for payments that have lost their idempotency record. No console can finish such a payment.

use super::BackgroundJobRunner;
use crate::LabError;
use crate::provider::Charge;

/// Gives each pending payment without a record one whose lease has expired. The request's fingerprint is lost.
const RESTORE_RECORDS_SQL: &str = "
    INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, created_at)
    SELECT scope, key, 'restored', 'processing', 'provider_called', clock_timestamp(), order_id, provider, created_at
    FROM payments WHERE status = 'pending'
    ON CONFLICT (scope, key) DO NOTHING";

/// Closes the pending payment $1, whose charge $2 was refunded, unless it still has a record in progress.
const BOOK_REFUND_SQL: &str = "
    WITH closed AS (
      UPDATE payments p SET status = 'failed', failure_reason = 'refunded', provider_ref = $2, updated_at = clock_timestamp()
      WHERE p.id = $1 AND p.status = 'pending'
        AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.scope = p.scope AND k.key = p.key AND k.status = 'processing')
      RETURNING p.id
    )
    INSERT INTO payment_transitions (payment_id, from_status, to_status, at, actor, reason)
    SELECT id, 'pending', 'failed', clock_timestamp(), $3, 'refunded' FROM closed";

impl BackgroundJobRunner {
    pub(crate) async fn restore_deleted_records(&self) -> Result<(), LabError> {
        let pool = &self.idempotency_record_repository().pool;
        sqlx::query(RESTORE_RECORDS_SQL).execute(pool).await?;
        Ok(())
    }

    /// Books the refund of a charge. The tables have no status for the refund of a payment that is already final.
    pub(crate) async fn book_refund(&self, charge: &Charge) -> Result<(), LabError> {
        let records = self.idempotency_record_repository();
        sqlx::query(BOOK_REFUND_SQL)
            .bind(&charge.reference)
            .bind(&charge.id)
            .bind(&records.who)
            .execute(&records.pool)
            .await?;
        Ok(())
    }
}
