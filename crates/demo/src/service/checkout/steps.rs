//! The three steps, and how the first is undone.

use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use sqlx::PgConnection;
use sqlx::postgres::PgPool;

use super::Checkout;
use crate::service::flow::Flow;
use crate::service::records::Intent;
use crate::service::request::digest;

/// A step of a checkout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, sqlx::Type, strum::IntoStaticStr)]
#[sqlx(type_name = "text", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(in crate::service) enum Step {
    /// Goods are put aside. Can be undone.
    Reserve,
    /// The money is taken: the pivot.
    Capture,
    /// The parcel goes out. Tried until it succeeds.
    Ship,
}

/// How a step ended this time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::service) enum Ended {
    Done,
    /// Not known, or not now: the same step again later, under the same key.
    Again,
    Refused(String),
}

impl Checkout {
    /// The key a step is called under, on every attempt.
    fn step_key(&self, step: Step) -> String {
        format!("{}:{}", self.saga_id, <&str>::from(step))
    }

    /// Puts the goods aside, once.
    pub(in crate::service) async fn reserve(&self, pool: &PgPool) -> Result<Ended, sqlx::Error> {
        let mut tx = pool.begin().await?;
        if !self
            .move_stock(
                &mut tx,
                &self.step_key(Step::Reserve),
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

    /// Puts the goods back, once. Refuses past the pivot, whoever asks.
    pub(in crate::service) async fn release(&self, pool: &PgPool) -> Result<Ended, sqlx::Error> {
        let mut tx = pool.begin().await?;
        let captured = sqlx::query_scalar(
            "SELECT EXISTS (SELECT 1 FROM saga_steps WHERE saga_id = $1 AND pivot AND status = 'done' FOR UPDATE)",
        );
        if captured.bind(&self.saga_id).fetch_one(&mut *tx).await? {
            return Ok(Ended::Refused("captured".to_owned()));
        }
        if self
            .move_stock(
                &mut tx,
                &format!("{}:undo", self.step_key(Step::Reserve)),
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

    /// Whether this step key moves goods for the first time.
    async fn move_stock(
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

    /// Takes the money, through the front door: a payment under the step's key, with all that protects one.
    pub(in crate::service) async fn capture(&self, flow: &Flow) -> Result<Ended, sqlx::Error> {
        let (key, basket) = (self.step_key(Step::Capture), self.basket.clone());
        let hashed = [
            "SAGA",
            &self.scope,
            &basket.order_id,
            &basket.amount.to_string(),
            &basket.currency,
        ];
        let intent = Intent {
            fingerprint: digest(&hashed, 32),
            payment: format!("pay_{}", digest(&[&self.scope, &key], 6)),
            scope: self.scope.clone(),
            key,
            order: basket.order_id,
            amount: basket.amount,
            currency: basket.currency,
            customer: basket.customer_id,
        };
        let answer = flow.answer(&intent).await?;
        Ok(match answer.code {
            StatusCode::CREATED => Ended::Done,
            StatusCode::PAYMENT_REQUIRED => {
                let why = answer.body.pointer("/error/code").and_then(Value::as_str);
                Ended::Refused(why.unwrap_or("declined").to_owned())
            }
            // 409, 503: not known. Nothing is undone on a guess.
            _ => Ended::Again,
        })
    }

    /// Sends the parcel, under the step's key.
    pub(in crate::service) async fn ship(&self, flow: &Flow) -> Result<Ended, sqlx::Error> {
        #[derive(Deserialize)]
        struct Parcel {
            id: String,
        }
        let Some(carrier) = &flow.options.carrier else {
            return Ok(Ended::Again);
        };
        let (key, order) = (self.step_key(Step::Ship), &self.basket.order_id);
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
        let Ok(parcel) = answer.json::<Parcel>().await else {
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
