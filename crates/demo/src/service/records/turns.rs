//! Assigns each expired record to one recoverer task (a sweeper) until that task stops.
//!
//! An assignment, or turn, is not a lease. It decides who looks a record up, not who may change it.
//! It stays with one task, because a lookup is proof only together with an earlier one.

use super::{RecordRepository, SqlResult};
use payments::ids::RecordId;

/// The SQL that creates the table that assigns each expired idempotency record to one recovery task.
pub(in crate::service) const TABLES: &str = "
CREATE TABLE sweep_turns (
  scope   text        NOT NULL,
  key     text        NOT NULL,
  sweeper text        NOT NULL,
  until   timestamptz NOT NULL,
  PRIMARY KEY (scope, key)
);";

/// The seconds after which the assignment of an idempotency record to a recovery task expires, unless it is renewed.
const RECOVERY_ASSIGNMENT_TTL_SECONDS: f64 = 30.0;
/// The maximum number of idempotency records that one recovery task claims in one pass, so that the work is shared.
const MAX_RECORDS_CLAIMED_PER_PASS: i64 = 10;

impl RecordRepository {
    /// Assigns to `recovery_worker` the unassigned idempotency records whose lease has expired. Returns all records
    /// that are assigned to that worker, oldest first.
    pub(in crate::service) async fn turns(
        &self,
        recovery_worker: &str,
    ) -> SqlResult<Vec<RecordId>> {
        let mut tx = self.pool.begin().await?;
        // SKIP LOCKED skips records that another task is claiming or that a client or an operator
        // is changing.
        sqlx::query(
            "INSERT INTO sweep_turns (scope, key, sweeper, until)
             SELECT d.scope, d.key, $1, clock_timestamp() + make_interval(secs => $2)
             FROM (SELECT k.scope, k.key FROM idempotency_keys k
                   WHERE k.status = 'processing' AND k.locked_until < clock_timestamp()
                     AND NOT EXISTS (SELECT 1 FROM sweep_turns t WHERE t.scope = k.scope AND t.key = k.key AND t.until >= clock_timestamp())
                   ORDER BY k.created_at, k.scope, k.key LIMIT $3 FOR UPDATE OF k SKIP LOCKED) d
             ON CONFLICT (scope, key) DO UPDATE SET sweeper = excluded.sweeper, until = excluded.until
             WHERE sweep_turns.until < clock_timestamp()",
        )
        .bind(recovery_worker)
        .bind(RECOVERY_ASSIGNMENT_TTL_SECONDS)
        .bind(MAX_RECORDS_CLAIMED_PER_PASS)
        .execute(&mut *tx)
        .await?;
        let found: Vec<(String, String)> = sqlx::query_as(
            "WITH mine AS (
               UPDATE sweep_turns t SET until = clock_timestamp() + make_interval(secs => $2)
               FROM idempotency_keys k
               WHERE t.sweeper = $1 AND k.scope = t.scope AND k.key = t.key AND k.status = 'processing' AND k.locked_until < clock_timestamp()
               RETURNING k.scope, k.key, k.created_at
             )
             SELECT scope, key FROM mine ORDER BY created_at, scope, key",
        )
        .bind(recovery_worker)
        .bind(RECOVERY_ASSIGNMENT_TTL_SECONDS)
        .fetch_all(&mut *tx)
        .await?;
        tx.commit().await?;
        Ok(found
            .into_iter()
            .map(|(scope, key)| RecordId::new(scope, key))
            .collect())
    }
}
