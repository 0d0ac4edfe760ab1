//! Checkouts: a saga over three parties, with a pivot step.
//!
//! The steps are reserve → **capture** → ship. If a step fails before the capture, the earlier ones
//! are undone. After the capture nothing is undone: a carrier outage delays the parcel and causes
//! no refund. Every attempt of a step uses the same key, `saga:step`.

mod rows;
mod steps;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::put;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;

use super::answer::Answer;
use super::flow::Flow;
use super::request::{self, Asked, header};
use crate::clock;

pub(super) use rows::{Checkout, Saga};
pub(super) use steps::{Ended, Step};

/// The tables for checkouts, stock and shipments.
pub(super) const TABLES: &str = "
CREATE TABLE checkouts (
  saga_id     text        PRIMARY KEY,
  scope       text        NOT NULL,
  id          text        NOT NULL,
  order_id    text        NOT NULL,
  customer_id text,
  sku         text        NOT NULL,
  quantity    integer     NOT NULL CHECK (quantity > 0),
  amount      bigint      NOT NULL,
  currency    text        NOT NULL,
  state       text        NOT NULL DEFAULT 'running' CHECK (state IN ('running', 'undoing', 'shipped', 'cancelled')),
  reason      text,
  tries       integer     NOT NULL DEFAULT 0,
  next_try_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  UNIQUE (scope, id)
);
CREATE TABLE stock (
  sku  text    PRIMARY KEY,
  free integer NOT NULL CHECK (free >= 0)
);
CREATE TABLE stock_moves (
  step_key text    PRIMARY KEY,
  sku      text    NOT NULL,
  quantity integer NOT NULL
);
CREATE TABLE shipments (
  step_key text PRIMARY KEY,
  order_id text NOT NULL,
  parcel   text NOT NULL
);";

/// The body of a checkout request.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, sqlx::FromRow)]
pub(super) struct Basket {
    pub(super) order_id: String,
    sku: String,
    quantity: i32,
    /// The amount in minor units.
    amount: i64,
    currency: String,
    customer_id: Option<String>,
}

pub(super) fn router() -> Router<Arc<Flow>> {
    Router::new().route("/checkouts/{id}", put(begin).get(status))
}

async fn begin(
    State(flow): State<Arc<Flow>>,
    Path(id): Path<String>,
    headers: HeaderMap,
    Json(basket): Json<Basket>,
) -> Answer {
    let started = clock::instant();
    let Some(scope) = header(&headers, "x-scope") else {
        return no_scope();
    };
    if basket.quantity <= 0 || basket.amount <= 0 {
        return Answer::error(
            StatusCode::UNPROCESSABLE_ENTITY,
            "not_a_checkout",
            "quantity and amount must be above zero",
        );
    }
    let answer = match Checkout::begin(&flow.records.pool, scope, &id, &basket).await {
        Ok(checkout) if checkout.basket == basket => {
            client_response(StatusCode::ACCEPTED, &checkout)
        }
        Ok(_) => Answer::error(
            StatusCode::CONFLICT,
            "checkout_differs",
            "a checkout with this id already exists with different details",
        ),
        Err(error) => Answer::internal(&error),
    };
    let seen = Asked {
        method: "PUT",
        route: "/checkouts",
        scope,
        order: &basket.order_id,
        ..Asked::default()
    };
    request::note(&flow, &seen, &answer, started.elapsed()).await;
    answer
}

async fn status(
    State(flow): State<Arc<Flow>>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Answer {
    let Some(scope) = header(&headers, "x-scope") else {
        return no_scope();
    };
    match Checkout::find(&flow.records.pool, scope, &id).await {
        Ok(checkout) => client_response(StatusCode::OK, &checkout),
        Err(sqlx::Error::RowNotFound) => Answer::error(
            StatusCode::NOT_FOUND,
            "no_such_checkout",
            "there is no checkout with this id",
        ),
        Err(error) => Answer::internal(&error),
    }
}

fn no_scope() -> Answer {
    Answer::error(
        StatusCode::BAD_REQUEST,
        "scope_missing",
        "X-Scope is required",
    )
}

fn client_response(code: StatusCode, checkout: &Checkout) -> Answer {
    let body = json!({
        "checkout_id": checkout.id, "saga_id": checkout.saga_id, "order_id": checkout.basket.order_id,
        "status": checkout.state.for_customers(), "reason": checkout.reason,
    });
    Answer::new(code, body)
}

/// The delay before the next attempt. It grows each time, up to a limit.
pub(super) fn backoff(tries: i32) -> Duration {
    const FIRST: Duration = Duration::from_millis(250);
    const LONGEST: Duration = Duration::from_secs(5);
    let doubled = u32::try_from(tries.clamp(0, 16)).unwrap_or(16);
    FIRST
        .saturating_mul(2_u32.saturating_pow(doubled))
        .min(LONGEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_grows_to_its_limit() {
        assert_eq!(backoff(0), Duration::from_millis(250));
        assert_eq!(backoff(2), Duration::from_secs(1));
        assert_eq!(backoff(i32::MAX), Duration::from_secs(5));
        assert_eq!(backoff(-1), Duration::from_millis(250));
    }
}
