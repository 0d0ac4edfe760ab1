//! The worker of a service that has recovery points and inserts its payment before it calls the provider.

use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};

use super::schema::Schema;
use super::service::{Died, Job, Response, Stop};
use crate::support::generic_provider::ChargeStatus;

pub async fn work(job: &Job, database: &mut PgConnection) -> Result<Response, Died> {
    let Some(attempt) = take_lease(job, database).await? else {
        return Ok(replay(job, database).await);
    };
    let mut worker = Worker {
        job,
        database,
        attempt,
    };
    if !worker
        .write("recovery_point = 'provider_called'", None)
        .await
    {
        return Ok(replay(job, worker.database).await);
    }
    let Some(charge) = job.charge().await? else {
        let release = if job.schema == Schema::NullableLock {
            "locked_at = NULL"
        } else {
            "locked_until = now()"
        };
        worker.write(release, Some("status = 'unknown'")).await;
        return Ok(Response::error(503, "provider_timeout"));
    };
    let reference = format!("provider_ref = {}", demo::sql::quote_literal(&charge.id));
    let (status, code, body) = match charge.status {
        ChargeStatus::Succeeded => {
            worker
                .write(&format!("recovery_point = 'charged', {reference}"), None)
                .await;
            (
                "succeeded",
                201,
                json!({ "id": charge.id, "amount": charge.amount }),
            )
        }
        ChargeStatus::Declined | ChargeStatus::Refunded => {
            ("failed", 402, json!({ "error": charge.failure_code }))
        }
    };
    let body = demo::sql::quote_literal(&body.to_string());
    let record = format!(
        "status = 'done', recovery_point = 'done', {reference}, response_code = {code}, response_body = {body}"
    );
    worker
        .write(&record, Some(&format!("status = '{status}', {reference}")))
        .await;
    Ok(replay(job, worker.database).await)
}

/// Returns the SQL expression for a record's attempt, which is constant where none is counted.
fn attempt_sql(schema: Schema) -> &'static str {
    if schema == Schema::WithAttempt {
        "attempt"
    } else {
        "0"
    }
}

/// Inserts the record and its payment, or takes over a lease that has ended. Returns the attempt.
async fn take_lease(job: &Job, database: &mut PgConnection) -> Result<Option<i32>, Died> {
    let column = job.schema.lease_column();
    // The lease is long, so that it never ends by itself on a slow machine.
    let (value, is_free) = if job.schema == Schema::NullableLock {
        (
            "now()",
            "(k.locked_at IS NULL OR k.locked_at < now() - interval '5 minutes')",
        )
    } else {
        ("now() + interval '5 minutes'", "k.locked_until < now()")
    };
    let raise = if job.schema == Schema::WithAttempt {
        ", attempt = k.attempt + 1"
    } else {
        ""
    };
    let take = format!(
        "INSERT INTO idempotency_keys AS k (scope, key, fingerprint, status, {column})
         VALUES ($1, $2, $3, 'processing', {value})
         ON CONFLICT (scope, key) DO UPDATE SET {column} = {value}{raise}
         WHERE k.status = 'processing' AND k.fingerprint = $3 AND {is_free}
         RETURNING {}",
        attempt_sql(job.schema)
    );
    let mut transaction = database.begin().await.unwrap();
    let attempt = sqlx::query_scalar(AssertSqlSafe(take))
        .bind(job.schema.scope())
        .bind(&job.key)
        .bind(job.fingerprint())
        .fetch_optional(&mut *transaction)
        .await
        .unwrap();
    if attempt.is_some() {
        sqlx::query(
            "INSERT INTO payments (scope, idempotency_key, order_id, amount, currency, status)
             VALUES ($1, $2, $3, $4, 'EUR', 'pending') ON CONFLICT (scope, idempotency_key) DO NOTHING",
        )
        .bind(job.schema.scope())
        .bind(&job.key)
        .bind(&job.purchase.order)
        .bind(job.purchase.amount)
        .execute(&mut *transaction)
        .await
        .unwrap();
        job.pass(Stop::TakingLease).await?;
    }
    transaction.commit().await.unwrap();
    Ok(attempt)
}

async fn replay(job: &Job, database: &mut PgConnection) -> Response {
    let (is_same_request, code, body): (bool, Option<i32>, Option<Value>) = sqlx::query_as(
        "SELECT fingerprint = $3, response_code, response_body FROM idempotency_keys WHERE scope = $1 AND key = $2",
    )
    .bind(job.schema.scope())
    .bind(&job.key)
    .bind(job.fingerprint())
    .fetch_one(database)
    .await
    .unwrap();
    Response::for_existing(is_same_request, code, body)
}

struct Worker<'a> {
    job: &'a Job,
    database: &'a mut PgConnection,
    attempt: i32,
}

impl Worker<'_> {
    /// Sets columns of the record and of its payment in one transaction. Returns false, and writes nothing, if the
    /// record is done or has another attempt. This check is what `late_worker = "guarded"` declares.
    async fn write(&mut self, record: &str, payment: Option<&str>) -> bool {
        let job = self.job;
        let update = format!(
            "UPDATE idempotency_keys SET {record} WHERE scope = $1 AND key = $2 AND status = 'processing' AND {} = $3",
            attempt_sql(job.schema)
        );
        let mut transaction = self.database.begin().await.unwrap();
        let updated = sqlx::query(AssertSqlSafe(update))
            .bind(job.schema.scope())
            .bind(&job.key)
            .bind(self.attempt)
            .execute(&mut *transaction)
            .await
            .unwrap();
        let is_written = updated.rows_affected() == 1;
        if let Some(payment) = payment.filter(|_| is_written) {
            let update =
                format!("UPDATE payments SET {payment} WHERE scope = $1 AND idempotency_key = $2");
            sqlx::query(AssertSqlSafe(update))
                .bind(job.schema.scope())
                .bind(&job.key)
                .execute(&mut *transaction)
                .await
                .unwrap();
        }
        transaction.commit().await.unwrap();
        is_written
    }
}
