//! A recoverer that serves retry requests on the demo's tables in `queries/reference`. Put your own code behind `Yours`.
//! `docs/guides/recoverer.md` explains the steps, and `tests/deep/lab/contract.rs` runs this file.

use sqlx::PgPool;

/// The result of a lookup by your key and your reference, in a list that cannot miss a charge.
pub enum Seen {
    /// The id of the one charge that belongs to this payment and has its amount.
    Charged(String),
    /// The reason of a final decline.
    Declined(String),
    Absent,
    /// Any other result, such as no response, a pending charge, several charges or another amount.
    NotCertain(String),
}

/// Your service's own code. Every write must have `WHERE status = 'processing' AND attempt = $n`.
pub trait Yours {
    async fn look_up(&self, scope: &str, key: &str) -> Seen;
    /// Charges with the provider key that the record already has. Returns `NotCertain` if there is no response.
    async fn charge(&self, scope: &str, key: &str) -> Seen;
    /// Writes the payment, record, transitions and outbox in one transaction. Returns false if the lease was lost.
    async fn finish(&self, scope: &str, key: &str, attempt: i64, how: &Seen) -> bool;
}

/// Serves the open retry requests as the worker `me`. Run it when `unstuck_resume` is notified, and every few seconds.
pub async fn serve(
    db: &PgPool,
    me: &str,
    lease_s: f64,
    yours: &impl Yours,
) -> Result<(), sqlx::Error> {
    let waiting = "SELECT id, scope, key, attempt FROM unstuck.recoverer_waiting()";
    for (id, scope, key, attempt) in sqlx::query_as::<_, (i64, String, String, i64)>(waiting)
        .fetch_all(db)
        .await?
    {
        // Claim the request and take the lease in one transaction, so that neither happens alone.
        let mut tx = db.begin().await?;
        let take = sqlx::query_as("SELECT outcome, why FROM unstuck.recoverer_take($1, $2)")
            .bind(id)
            .bind(me);
        let (outcome, why): (String, Option<String>) = take.fetch_one(&mut *tx).await?;
        let lease = "UPDATE idempotency_keys SET attempt = attempt + 1, locked_by = $4, locked_until = clock_timestamp() + make_interval(secs => $5)
            WHERE scope = $1 AND key = $2 AND attempt = $3 AND status = 'processing' AND locked_until < clock_timestamp()";
        let lease = sqlx::query(lease)
            .bind(&scope)
            .bind(&key)
            .bind(attempt)
            .bind(me)
            .bind(lease_s);
        match outcome.as_str() {
            "taken" if lease.execute(&mut *tx).await?.rows_affected() == 1 => tx.commit().await?,
            "taken" => continue,
            "conflict" => {
                tx.commit().await?;
                continue;
            }
            _ => {
                tx.commit().await?;
                close(db, id, me, "refused", &why.unwrap_or_default()).await?;
                continue;
            }
        }
        let mut seen = yours.look_up(&scope, &key).await;
        if matches!(seen, Seen::Absent) {
            // The request rests on proof that nothing was charged, and your lookup agrees. Check the time right before
            // you send, because a worker that was paused past its lease or past not_after must send nothing.
            let in_time = "SELECT count(*) FROM idempotency_keys k, unstuck.recoverer_unfinished() u
                WHERE u.id = $1 AND k.scope = u.scope AND k.key = u.key AND k.status = 'processing' AND k.attempt = u.attempt + 1
                AND least(k.locked_until, u.not_after) > clock_timestamp()";
            if sqlx::query_scalar::<_, i64>(in_time)
                .bind(id)
                .fetch_one(db)
                .await?
                == 0
            {
                close(db, id, me, "refused", "too late: nothing was sent").await?;
                continue;
            }
            seen = yours.charge(&scope, &key).await;
            // Without a response, leave the request open. Your ordinary recovery looks it up when the lease has expired.
            if matches!(seen, Seen::NotCertain(_) | Seen::Absent) {
                continue;
            }
        }
        if let Seen::NotCertain(why) = &seen {
            close(db, id, me, "refused", why).await?;
        } else if yours.finish(&scope, &key, attempt + 1, &seen).await {
            close(db, id, me, "finished", "see the payment").await?;
        }
    }
    // Close the requests that were claimed earlier, for example before a restart, if their record is done.
    let done = "SELECT u.id, u.worker FROM unstuck.recoverer_unfinished() u JOIN idempotency_keys k USING (scope, key) WHERE k.status = 'done'";
    for (id, worker) in sqlx::query_as::<_, (i64, String)>(done)
        .fetch_all(db)
        .await?
    {
        close(db, id, &worker, "finished", "found it done").await?;
    }
    Ok(())
}

async fn close(
    db: &PgPool,
    id: i64,
    worker: &str,
    how: &str,
    detail: &str,
) -> Result<(), sqlx::Error> {
    let close = sqlx::query("SELECT outcome FROM unstuck.recoverer_close($1, $2, $3, $4)")
        .bind(id)
        .bind(worker);
    close.bind(how).bind(detail).execute(db).await.map(drop)
}
