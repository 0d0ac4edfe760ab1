//! The provider's routes.

use std::time::Duration;

use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router, middleware};
use serde::Deserialize;
use serde_json::json;

use super::charge::{Charge, ChargeStatus};
use super::features::{Keys, Lookup};
use super::ledger::{Claim, RequestedCharge};
use super::response_mode::{Answer, Reach};
use super::{ProviderControl, access};

/// The default and the maximum page size.
const PAGE: usize = 10;
const LARGEST_PAGE: usize = 100;

pub(super) fn router(desk: ProviderControl) -> Router {
    Router::new()
        .route("/v1/charges", post(create).get(list))
        .route("/v1/charges/{id}", get(read))
        .route("/v1/refunds", post(refund))
        .route("/v1/settlements", get(reports))
        .fallback(|| async { no_such_route() })
        .layer(middleware::from_fn_with_state(desk.clone(), access::note))
        .with_state(desk)
}

async fn create(
    State(desk): State<ProviderControl>,
    headers: HeaderMap,
    Json(wanted): Json<RequestedCharge>,
) -> Response {
    let sent = headers
        .get("idempotency-key")
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned);
    let key = match desk.0.habits.keys {
        Keys::Honoured => sent,
        Keys::Ignored => None,
    };
    // Use a separate task, so that a client that disconnects does not cancel the charge.
    tokio::spawn(async move { charge(&desk, key.as_deref(), &wanted).await })
        .await
        .unwrap_or_else(|_| unavailable())
}

async fn charge(desk: &ProviderControl, key: Option<&str>, wanted: &RequestedCharge) -> Response {
    let mood = desk.mood();
    if let Some(refusal) = reach(mood.charging).await {
        return refusal;
    }
    let ledger = &desk.0.ledger;
    match ledger.with(|ledger| ledger.claim(key, wanted)) {
        Claim::Fresh => {}
        Claim::InFlight => {
            return error(
                StatusCode::CONFLICT,
                "idempotency_key_in_use",
                "a request with this key is in progress",
            );
        }
        Claim::Mismatch => {
            return error(
                StatusCode::BAD_REQUEST,
                "idempotency_error",
                "this key was used with different parameters",
            );
        }
        Claim::Made(charge) => return made(StatusCode::OK, &charge),
    }
    let fate = desk.fate(&wanted.order_id);
    if fate.answer == Answer::NeverArrived {
        ledger.with(|ledger| ledger.forget(key));
        return never().await;
    }
    desk.pass(&wanted.order_id).await;
    tokio::time::sleep(fate.latency.unwrap_or(mood.latency)).await;
    let charge = ledger.with(|ledger| ledger.make(key, wanted, &fate));
    desk.announce(&charge);
    match fate.answer {
        Answer::Sent => made(StatusCode::CREATED, &charge),
        Answer::Lost | Answer::NeverArrived => never().await,
    }
}

fn made(fresh: StatusCode, charge: &Charge) -> Response {
    match charge.status {
        ChargeStatus::Failed => {
            let code = charge.failure_code.as_deref().unwrap_or("card_declined");
            let body = json!({"error": {"code": code, "message": "the charge was declined", "charge": charge}});
            (StatusCode::PAYMENT_REQUIRED, Json(body)).into_response()
        }
        ChargeStatus::Succeeded
        | ChargeStatus::Pending
        | ChargeStatus::Authorised
        | ChargeStatus::Canceled => (fresh, Json(charge)).into_response(),
    }
}

async fn read(State(desk): State<ProviderControl>, Path(id): Path<String>) -> Response {
    if let Some(refusal) = reach(desk.mood().reading).await {
        return refusal;
    }
    or_no_charge(desk.matching(|charge| charge.id == id).pop())
}

fn or_no_charge(charge: Option<Charge>) -> Response {
    match charge {
        Some(charge) => Json(charge).into_response(),
        None => error(
            StatusCode::NOT_FOUND,
            "charge_not_found",
            "there is no charge with this id",
        ),
    }
}

#[derive(Debug, Deserialize)]
struct ListQuery {
    idempotency_key: Option<String>,
    reference: Option<String>,
    order_id: Option<String>,
    created_from: Option<i64>,
    created_to: Option<i64>,
    limit: Option<usize>,
    starting_after: Option<String>,
}

async fn list(State(desk): State<ProviderControl>, Query(query): Query<ListQuery>) -> Response {
    if desk.0.habits.lookup == Lookup::OwnIdOnly {
        return no_such_route();
    }
    if let Some(refusal) = reach(desk.mood().reading).await {
        return refusal;
    }
    let fits =
        |asked: Option<&String>, has: Option<&String>| asked.is_none_or(|asked| has == Some(asked));
    let matching = desk.matching(|charge| {
        fits(
            query.idempotency_key.as_ref(),
            charge.idempotency_key.as_ref(),
        ) && fits(query.reference.as_ref(), charge.reference.as_ref())
            && fits(query.order_id.as_ref(), Some(&charge.order_id))
            && query.created_from.is_none_or(|from| from <= charge.created)
            && query.created_to.is_none_or(|to| charge.created <= to)
    });
    let start = match &query.starting_after {
        None => Some(0),
        Some(last) => matching
            .iter()
            .position(|charge| charge.id == *last)
            .map(|position| position + 1),
    };
    let Some(rest) = start.and_then(|start| matching.get(start..)) else {
        return error(
            StatusCode::BAD_REQUEST,
            "no_such_cursor",
            "starting_after is not the id of an item in this list",
        );
    };
    let page = rest
        .len()
        .min(query.limit.unwrap_or(PAGE).clamp(1, LARGEST_PAGE));
    Json(json!({"data": rest.get(..page), "has_more": page < rest.len()})).into_response()
}

#[derive(Debug, Deserialize)]
struct RefundBody {
    charge: String,
}

async fn refund(State(desk): State<ProviderControl>, Json(body): Json<RefundBody>) -> Response {
    if let Some(refusal) = reach(desk.mood().charging).await {
        return refusal;
    }
    or_no_charge(desk.refund(&body.charge))
}

#[derive(Debug, Deserialize)]
struct ReportsQuery {
    after: Option<String>,
}

async fn reports(
    State(desk): State<ProviderControl>,
    Query(query): Query<ReportsQuery>,
) -> Response {
    if let Some(refusal) = reach(desk.mood().reading).await {
        return refusal;
    }
    Json(json!({"data": desk.reports(query.after.as_deref())})).into_response()
}

async fn reach(reach: Reach) -> Option<Response> {
    match reach {
        Reach::Up => None,
        Reach::Unavailable => Some(unavailable()),
        Reach::NoResponse => Some(never().await),
    }
}

/// Delays the response until every client has timed out.
async fn never() -> Response {
    tokio::time::sleep(Duration::from_hours(1)).await;
    unavailable()
}

fn unavailable() -> Response {
    error(
        StatusCode::SERVICE_UNAVAILABLE,
        "unavailable",
        "try again later",
    )
}

fn no_such_route() -> Response {
    error(
        StatusCode::NOT_FOUND,
        "no_such_route",
        "there is nothing at this path",
    )
}

fn error(status: StatusCode, code: &str, message: &str) -> Response {
    (
        status,
        Json(json!({"error": {"code": code, "message": message}})),
    )
        .into_response()
}
