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

use super::answer::ServiceResponse;
use super::flow::PaymentFlow;
use super::request::{self, ApiRequestLogEntry, non_empty_header};
use crate::clock;
use crate::service::columns::from_row;

pub(super) use rows::{Checkout, Saga};
pub(super) use steps::{Ended, Step};

/// The tables for checkouts, stock and shipments.
pub(super) const CHECKOUT_TABLES_SQL: &str = "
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
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct CheckoutRequestBody {
    pub(super) order_id: String,
    sku: String,
    quantity: i32,
    /// The amount in minor units.
    amount: i64,
    currency: String,
    customer_id: Option<String>,
}

from_row!(CheckoutRequestBody {
    order_id,
    sku,
    quantity,
    amount,
    currency,
    customer_id
});

pub(super) fn router() -> Router<Arc<PaymentFlow>> {
    Router::new().route(
        "/checkouts/{id}",
        put(handle_start_checkout).get(handle_get_checkout),
    )
}

async fn handle_start_checkout(
    State(flow): State<Arc<PaymentFlow>>,
    Path(id): Path<String>,
    headers: HeaderMap,
    Json(basket): Json<CheckoutRequestBody>,
) -> ServiceResponse {
    let started = clock::monotonic_now();
    let Some(scope) = non_empty_header(&headers, "x-scope") else {
        return missing_scope_response();
    };
    if basket.quantity <= 0 || basket.amount <= 0 {
        return ServiceResponse::error(
            StatusCode::UNPROCESSABLE_ENTITY,
            "not_a_checkout",
            "quantity and amount must be above zero",
        );
    }
    let answer = match Checkout::find_or_create(&flow.records.pool, scope, &id, &basket).await {
        Ok(checkout) if checkout.basket == basket => {
            checkout_response(StatusCode::ACCEPTED, &checkout)
        }
        Ok(_) => ServiceResponse::error(
            StatusCode::CONFLICT,
            "checkout_differs",
            "a checkout with this id already exists with different details",
        ),
        Err(error) => ServiceResponse::internal_error(&error),
    };
    let seen = ApiRequestLogEntry {
        method: "PUT",
        route: "/checkouts",
        scope,
        order: &basket.order_id,
        ..ApiRequestLogEntry::default()
    };
    request::log_api_request(&flow, &seen, &answer, started.elapsed()).await;
    answer
}

async fn handle_get_checkout(
    State(flow): State<Arc<PaymentFlow>>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> ServiceResponse {
    let Some(scope) = non_empty_header(&headers, "x-scope") else {
        return missing_scope_response();
    };
    match Checkout::load_by_scope_and_id(&flow.records.pool, scope, &id).await {
        Ok(checkout) => checkout_response(StatusCode::OK, &checkout),
        Err(sqlx::Error::RowNotFound) => ServiceResponse::error(
            StatusCode::NOT_FOUND,
            "no_such_checkout",
            "there is no checkout with this id",
        ),
        Err(error) => ServiceResponse::internal_error(&error),
    }
}

fn missing_scope_response() -> ServiceResponse {
    ServiceResponse::error(
        StatusCode::BAD_REQUEST,
        "scope_missing",
        "X-Scope is required",
    )
}

fn checkout_response(code: StatusCode, checkout: &Checkout) -> ServiceResponse {
    let body = json!({
        "checkout_id": checkout.id, "saga_id": checkout.saga_id, "order_id": checkout.basket.order_id,
        "status": checkout.state.customer_status_text(), "reason": checkout.reason,
    });
    ServiceResponse::new(code, body)
}

/// Returns the delay before the next attempt at a checkout step. It grows with each attempt, up to a limit.
pub(super) fn checkout_retry_backoff(tries: i32) -> Duration {
    const INITIAL_BACKOFF: Duration = Duration::from_millis(250);
    const MAX_BACKOFF: Duration = Duration::from_secs(5);
    let doubled = u32::try_from(tries.clamp(0, 16)).unwrap_or(16);
    INITIAL_BACKOFF
        .saturating_mul(2_u32.saturating_pow(doubled))
        .min(MAX_BACKOFF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_backoff_grows_up_to_its_maximum() {
        assert_eq!(checkout_retry_backoff(0), Duration::from_millis(250));
        assert_eq!(checkout_retry_backoff(2), Duration::from_secs(1));
        assert_eq!(checkout_retry_backoff(i32::MAX), Duration::from_secs(5));
        assert_eq!(checkout_retry_backoff(-1), Duration::from_millis(250));
    }
}
