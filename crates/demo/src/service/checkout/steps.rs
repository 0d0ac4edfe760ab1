//! The three steps, and how the first is undone.

use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use sqlx::PgConnection;
use sqlx::postgres::PgPool;

use super::Checkout;
use crate::service::columns::text_column;
use crate::service::flow::PaymentFlow;
use crate::service::records::IncomingPayment;
use crate::service::request::truncated_sha256_hex;

/// One of the three steps of the demo's checkout saga.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(in crate::service) enum Step {
    /// Reserves the stock. This step can be undone.
    Reserve,
    /// Charges the customer. This is the pivot, after which nothing is undone.
    Capture,
    /// Ships the parcel. This step is retried until it succeeds.
    Ship,
}

text_column!(Step);

/// The result of one attempt at a step of the checkout saga.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::service) enum Ended {
    Done,
    /// The outcome is unknown or the failure is temporary, so the saga step is retried with the same idempotency key.
    Again,
    Refused(String),
}

impl Checkout {
    /// Returns the idempotency key of a saga step, which is the same on every attempt.
    fn saga_step_idempotency_key(&self, step: Step) -> String {
        format!("{}:{}", self.saga_id, <&str>::from(step))
    }

    /// Reserves the stock. Repeating the call has no effect.
    pub(in crate::service) async fn reserve(&self, pool: &PgPool) -> Result<Ended, sqlx::Error> {
        let mut tx = pool.begin().await?;
        if !self
            .record_stock_movement(
                &mut tx,
                &self.saga_step_idempotency_key(Step::Reserve),
                -self.basket.quantity,
            )
            .await?
        {
            return Ok(Ended::Done);
        }
        let taken = sqlx::query("UPDATE stock SET free = free - $2 WHERE sku = $1 AND free >= $2");
        let taken = taken
            .bind(&self.basket.sku)
            .bind(self.basket.quantity)
            .execute(&mut *tx)
            .await?;
        if taken.rows_affected() == 0 {
            return Ok(Ended::Refused("out_of_stock".to_owned()));
        }
        self.step(&mut *tx, Step::Reserve, "done").await?;
        tx.commit().await?;
        Ok(Ended::Done)
    }

    /// Releases the stock that this checkout reserved, at most once. The release is always refused once the payment has
    /// been captured.
    pub(in crate::service) async fn release(&self, pool: &PgPool) -> Result<Ended, sqlx::Error> {
        let mut tx = pool.begin().await?;
        let captured = sqlx::query_scalar(
            "SELECT EXISTS (SELECT 1 FROM saga_steps WHERE saga_id = $1 AND pivot AND status = 'done' FOR UPDATE)",
        );
        if captured.bind(&self.saga_id).fetch_one(&mut *tx).await? {
            return Ok(Ended::Refused("captured".to_owned()));
        }
        if self
            .record_stock_movement(
                &mut tx,
                &format!("{}:undo", self.saga_step_idempotency_key(Step::Reserve)),
                self.basket.quantity,
            )
            .await?
        {
            let back = sqlx::query("UPDATE stock SET free = free + $2 WHERE sku = $1");
            back.bind(&self.basket.sku)
                .bind(self.basket.quantity)
                .execute(&mut *tx)
                .await?;
        }
        self.step(&mut *tx, Step::Reserve, "compensated").await?;
        tx.commit().await?;
        Ok(Ended::Done)
    }

    /// Records a stock movement. Returns false if `step_key` already has one.
    async fn record_stock_movement(
        &self,
        tx: &mut PgConnection,
        step_key: &str,
        quantity: i32,
    ) -> Result<bool, sqlx::Error> {
        let first = sqlx::query(
            "INSERT INTO stock_moves (step_key, sku, quantity) VALUES ($1, $2, $3) ON CONFLICT (step_key) DO NOTHING",
        );
        let first = first
            .bind(step_key)
            .bind(&self.basket.sku)
            .bind(quantity)
            .execute(tx)
            .await?;
        Ok(first.rows_affected() == 1)
    }

    /// Charges the customer through the normal payment flow and its safeguards, using the saga step's idempotency key.
    pub(in crate::service) async fn capture(
        &self,
        flow: &PaymentFlow,
    ) -> Result<Ended, sqlx::Error> {
        let (key, basket) = (
            self.saga_step_idempotency_key(Step::Capture),
            self.basket.clone(),
        );
        let hashed = [
            "SAGA",
            &self.scope,
            &basket.order_id,
            &basket.amount.to_string(),
            &basket.currency,
        ];
        let intent = IncomingPayment {
            fingerprint: truncated_sha256_hex(&hashed, 32),
            payment: format!("pay_{}", truncated_sha256_hex(&[&self.scope, &key], 6)),
            scope: self.scope.clone(),
            key,
            order: basket.order_id,
            amount: basket.amount,
            currency: basket.currency,
            customer: basket.customer_id,
        };
        let answer = flow.handle_request(&intent).await?;
        Ok(match answer.code {
            StatusCode::CREATED => Ended::Done,
            StatusCode::PAYMENT_REQUIRED => {
                let why = answer.body.pointer("/error/code").and_then(Value::as_str);
                Ended::Refused(why.unwrap_or("declined").to_owned())
            }
            // After a 409 or a 503 the outcome is unknown, so nothing may be undone yet.
            _ => Ended::Again,
        })
    }

    /// Asks the carrier to ship the parcel, using the saga step's idempotency key.
    pub(in crate::service) async fn ship(&self, flow: &PaymentFlow) -> Result<Ended, sqlx::Error> {
        #[derive(Deserialize)]
        struct ShipmentResponse {
            id: String,
        }
        let Some(carrier) = &flow.options.carrier else {
            return Ok(Ended::Again);
        };
        let (key, order) = (
            self.saga_step_idempotency_key(Step::Ship),
            &self.basket.order_id,
        );
        let asked = flow
            .gateway
            .client
            .post(format!("{carrier}/v1/shipments"))
            .header("idempotency-key", &key);
        let asked = asked
            .timeout(std::time::Duration::from_secs(2))
            .json(&json!({"order_id": order}));
        let sent = asked
            .send()
            .await
            .and_then(reqwest::Response::error_for_status);
        let Ok(answer) = sent else {
            return Ok(Ended::Again);
        };
        let Ok(parcel) = answer.json::<ShipmentResponse>().await else {
            return Ok(Ended::Again);
        };
        let noted = sqlx::query(
            "INSERT INTO shipments (step_key, order_id, parcel) VALUES ($1, $2, $3) ON CONFLICT (step_key) DO NOTHING",
        );
        noted
            .bind(&key)
            .bind(order)
            .bind(&parcel.id)
            .execute(&flow.records.pool)
            .await?;
        Ok(Ended::Done)
    }
}
