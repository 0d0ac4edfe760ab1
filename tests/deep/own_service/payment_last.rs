//! The worker of a service that inserts its payment in the last transaction. No write after the lease checks anything,
//! so a worker that ran after an adopt would insert a second payment.

use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};

use super::service::{Died, Job, Response, Stop};
use crate::support::generic_provider::{Charge, ChargeStatus};

pub async fn work(job: &Job, database: &mut PgConnection) -> Result<Response, Died> {
    if take_lease(job, database).await? {
        let Some(charge) = job.charge().await? else {
            sqlx::query("UPDATE idempotency_records SET status = 'FAILED' WHERE user_id = $1::uuid AND key = $2")
                .bind(job.schema.scope())
                .bind(&job.key)
                .execute(database)
                .await
                .unwrap();
            return Ok(Response::error(503, "provider_timeout"));
        };
        resolve(job, database, &charge).await;
    }
    let (is_same_request, code, body): (bool, Option<i32>, Option<Value>) = sqlx::query_as(
        "SELECT request_hash = $3::char(64), response_code, response_body
         FROM idempotency_records WHERE user_id = $1::uuid AND key = $2",
    )
    .bind(job.schema.scope())
    .bind(&job.key)
    .bind(job.fingerprint())
    .fetch_one(database)
    .await
    .unwrap();
    Ok(Response::for_existing(is_same_request, code, body))
}

/// Inserts the record, or takes one that timed out or whose lease has ended.
async fn take_lease(job: &Job, database: &mut PgConnection) -> Result<bool, Died> {
    let mut transaction = database.begin().await.unwrap();
    let taken = sqlx::query(
        "INSERT INTO idempotency_records AS r (user_id, key, request_hash) VALUES ($1::uuid, $2, $3)
         ON CONFLICT (user_id, key) DO UPDATE SET status = 'STARTED', locked_at = now()
         WHERE r.request_hash = excluded.request_hash
           AND (r.status = 'FAILED' OR (r.status = 'STARTED' AND r.locked_at < now() - interval '60 seconds'))",
    )
    .bind(job.schema.scope())
    .bind(&job.key)
    .bind(job.fingerprint())
    .execute(&mut *transaction)
    .await
    .unwrap();
    let is_taken = taken.rows_affected() == 1;
    if is_taken {
        job.pass(Stop::TakingLease).await?;
    }
    transaction.commit().await.unwrap();
    Ok(is_taken)
}

async fn resolve(job: &Job, database: &mut PgConnection, charge: &Charge) {
    let is_paid = charge.status == ChargeStatus::Succeeded;
    let mut transaction = database.begin().await.unwrap();
    let payment: i64 = sqlx::query_scalar(
        "INSERT INTO payments (user_id, order_id, amount, currency, status, charge_id)
         VALUES ($1::uuid, $2, $3, 'EUR', $4, $5) RETURNING id",
    )
    .bind(job.schema.scope())
    .bind(&job.purchase.order)
    .bind(job.purchase.amount)
    .bind(if is_paid { "succeeded" } else { "failed" })
    .bind(&charge.id)
    .fetch_one(&mut *transaction)
    .await
    .unwrap();
    let (code, body) = if is_paid {
        (
            201,
            json!({ "payment_id": payment, "charge_id": charge.id }),
        )
    } else {
        (402, json!({ "error": charge.failure_code }))
    };
    sqlx::query(
        "UPDATE idempotency_records SET status = 'RESOLVED', response_code = $3, response_body = $4
         WHERE user_id = $1::uuid AND key = $2",
    )
    .bind(job.schema.scope())
    .bind(&job.key)
    .bind(code)
    .bind(body)
    .execute(&mut *transaction)
    .await
    .unwrap();
    transaction.commit().await.unwrap();
}
