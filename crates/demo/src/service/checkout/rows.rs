//! The rows of a saga: its own, and one per step that the console reads.

use std::time::Duration;

use sqlx::postgres::{PgPool, PgRow};
use sqlx::{FromRow, PgExecutor, Row as _};

use super::{CheckoutRequestBody, Step};
use crate::service::columns::text_column;
use crate::service::request::truncated_sha256_hex;

/// The state of a checkout saga, which reserves the stock, charges the customer and ships the parcel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(in crate::service) enum Saga {
    Running,
    /// The saga is being rolled back, because a step before the payment's capture failed permanently.
    Undoing,
    Shipped,
    Cancelled,
}

text_column!(Saga);

impl Saga {
    /// Returns the status text that customers see.
    pub(super) fn customer_status_text(self) -> &'static str {
        match self {
            Self::Running => "being prepared",
            Self::Undoing => "being cancelled",
            Self::Shipped => "shipped",
            Self::Cancelled => "cancelled",
        }
    }
}

#[derive(Debug, Clone)]
pub(in crate::service) struct Checkout {
    pub(super) id: String,
    pub(super) saga_id: String,
    pub(super) scope: String,
    pub(in crate::service) basket: CheckoutRequestBody,
    pub(in crate::service) state: Saga,
    pub(super) reason: Option<String>,
    pub(in crate::service) tries: i32,
}

impl FromRow<'_, PgRow> for Checkout {
    fn from_row(row: &PgRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.try_get("id")?,
            saga_id: row.try_get("saga_id")?,
            scope: row.try_get("scope")?,
            basket: CheckoutRequestBody::from_row(row)?,
            state: row.try_get("state")?,
            reason: row.try_get("reason")?,
            tries: row.try_get("tries")?,
        })
    }
}

impl Checkout {
    /// Inserts the saga and its steps unless they exist, and returns the saga.
    pub(super) async fn find_or_create(
        pool: &PgPool,
        scope: &str,
        id: &str,
        basket: &CheckoutRequestBody,
    ) -> Result<Self, sqlx::Error> {
        sqlx::query(
            "WITH made AS (
               INSERT INTO checkouts (saga_id, scope, id, order_id, customer_id, sku, quantity, amount, currency)
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9) ON CONFLICT DO NOTHING RETURNING saga_id, order_id
             )
             INSERT INTO saga_steps (saga_id, position, step, pivot, status, order_id)
             SELECT saga_id, position, step, step = 'capture', 'pending', order_id
             FROM made, (VALUES (1, 'reserve'), (2, 'capture'), (3, 'ship')) AS s(position, step)",
        )
        .bind(format!("saga_{}", truncated_sha256_hex(&[scope, id], 6)))
        .bind(scope)
        .bind(id)
        .bind(&basket.order_id)
        .bind(&basket.customer_id)
        .bind(&basket.sku)
        .bind(basket.quantity)
        .bind(basket.amount)
        .bind(&basket.currency)
        .execute(pool)
        .await?;
        Self::load_by_scope_and_id(pool, scope, id).await
    }

    pub(super) async fn load_by_scope_and_id(
        pool: &PgPool,
        scope: &str,
        id: &str,
    ) -> Result<Self, sqlx::Error> {
        let found = sqlx::query_as("SELECT * FROM checkouts WHERE scope = $1 AND id = $2");
        found.bind(scope).bind(id).fetch_one(pool).await
    }

    /// Takes the lease on the next checkout saga that is due to run, and returns it. Concurrent workers get different
    /// sagas.
    pub(in crate::service) async fn next(
        pool: &PgPool,
        lease: Duration,
    ) -> Result<Option<Self>, sqlx::Error> {
        let taken = sqlx::query_as(
            "UPDATE checkouts SET next_try_at = clock_timestamp() + make_interval(secs => $1), tries = tries + 1
             WHERE saga_id = (SELECT c.saga_id FROM checkouts c WHERE c.state IN ('running', 'undoing') AND c.next_try_at <= clock_timestamp()
                              ORDER BY c.next_try_at, c.saga_id LIMIT 1 FOR UPDATE SKIP LOCKED)
             RETURNING *",
        );
        taken.bind(lease.as_secs_f64()).fetch_optional(pool).await
    }

    /// Releases the saga's lease and schedules its next attempt after `pause`.
    pub(in crate::service) async fn wait(
        &self,
        pool: &PgPool,
        pause: Duration,
    ) -> Result<(), sqlx::Error> {
        let given = sqlx::query(
            "UPDATE checkouts SET next_try_at = clock_timestamp() + make_interval(secs => $2) WHERE saga_id = $1",
        );
        given
            .bind(&self.saga_id)
            .bind(pause.as_secs_f64())
            .execute(pool)
            .await
            .map(drop)
    }

    /// Sets the saga's state and resets its attempt counter.
    pub(in crate::service) async fn turn(
        &self,
        to: impl PgExecutor<'_>,
        state: Saga,
        reason: Option<&str>,
    ) -> Result<(), sqlx::Error> {
        let turned = sqlx::query(
            "UPDATE checkouts SET state = $2, reason = coalesce($3, reason), tries = 0 WHERE saga_id = $1",
        );
        turned
            .bind(&self.saga_id)
            .bind(state)
            .bind(reason)
            .execute(to)
            .await
            .map(drop)
    }

    /// Returns the saga's steps with their statuses, in order.
    pub(in crate::service) async fn steps(
        &self,
        pool: &PgPool,
    ) -> Result<Vec<(Step, String)>, sqlx::Error> {
        let steps = sqlx::query_as(
            "SELECT step, status FROM saga_steps WHERE saga_id = $1 ORDER BY position",
        );
        steps.bind(&self.saga_id).fetch_all(pool).await
    }

    /// Sets the status of a saga step. An unchanged status keeps its `updated_at`, because monitoring rule I13 measures
    /// the time since the last real change.
    pub(in crate::service) async fn step(
        &self,
        to: impl PgExecutor<'_>,
        step: Step,
        status: &str,
    ) -> Result<(), sqlx::Error> {
        let changed = sqlx::query(
            "UPDATE saga_steps SET status = $3, updated_at = clock_timestamp() WHERE saga_id = $1 AND step = $2 AND status <> $3",
        );
        changed
            .bind(&self.saga_id)
            .bind(step)
            .bind(status)
            .execute(to)
            .await
            .map(drop)
    }
}
