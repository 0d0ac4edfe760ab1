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
use super::features::{ChargeLookupSupport, IdempotencySupport};
use super::ledger::{IdempotencyKeyClaim, RequestedCharge};
use super::response_mode::{ChargeResponseDelivery, EndpointAvailability};
use super::{ProviderControl, access};

/// The page size of the demo provider's lists when a request names none. `MAX_PAGE_SIZE` is the largest size that a
/// request may name.
const DEFAULT_PAGE_SIZE: usize = 10;
const MAX_PAGE_SIZE: usize = 100;

pub(super) fn router(desk: ProviderControl) -> Router {
    Router::new()
        .route(
            "/v1/charges",
            post(handle_create_charge).get(handle_list_charges),
        )
        .route("/v1/charges/{id}", get(handle_get_charge))
        .route("/v1/refunds", post(handle_refund))
        .route("/v1/settlements", get(handle_list_settlements))
        .fallback(|| async { unknown_route_response() })
        .layer(middleware::from_fn_with_state(
            desk.clone(),
            access::log_request,
        ))
        .with_state(desk)
}

async fn handle_create_charge(
    State(desk): State<ProviderControl>,
    headers: HeaderMap,
    Json(wanted): Json<RequestedCharge>,
) -> Response {
    let sent = headers
        .get("idempotency-key")
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned);
    let key = match desk.0.habits.keys {
        IdempotencySupport::Honoured => sent,
        IdempotencySupport::Ignored => None,
    };
    // Use a separate task, so that a client that disconnects does not cancel the charge.
    tokio::spawn(async move { process_charge_request(&desk, key.as_deref(), &wanted).await })
        .await
        .unwrap_or_else(|_| unavailable_response())
}

async fn process_charge_request(
    desk: &ProviderControl,
    key: Option<&str>,
    wanted: &RequestedCharge,
) -> Response {
    let mood = desk.default_behaviour();
    if let Some(refusal) = simulated_outage_response(mood.charging).await {
        return refusal;
    }
    let ledger = &desk.0.ledger;
    match ledger.with_lock(|ledger| ledger.claim_idempotency_key(key, wanted)) {
        IdempotencyKeyClaim::Fresh => {}
        IdempotencyKeyClaim::InFlight => {
            return error_response(
                StatusCode::CONFLICT,
                "idempotency_key_in_use",
                "a request with this key is in progress",
            );
        }
        IdempotencyKeyClaim::Mismatch => {
            return error_response(
                StatusCode::BAD_REQUEST,
                "idempotency_error",
                "this key was used with different parameters",
            );
        }
        IdempotencyKeyClaim::Made(charge) => {
            return charge_creation_response(StatusCode::OK, &charge);
        }
    }
    let fate = desk.charge_behaviour_for_order(&wanted.order_id);
    if fate.answer == ChargeResponseDelivery::NeverArrived {
        ledger.with_lock(|ledger| ledger.release_idempotency_key(key));
        return hang_until_client_timeout().await;
    }
    desk.wait_until_order_unblocked(&wanted.order_id).await;
    tokio::time::sleep(fate.latency.unwrap_or(mood.latency)).await;
    let charge = ledger.with_lock(|ledger| ledger.create_charge(key, wanted, &fate));
    desk.emit_charge_webhook(&charge);
    match fate.answer {
        ChargeResponseDelivery::Sent => charge_creation_response(StatusCode::CREATED, &charge),
        ChargeResponseDelivery::Lost | ChargeResponseDelivery::NeverArrived => {
            hang_until_client_timeout().await
        }
    }
}

fn charge_creation_response(fresh: StatusCode, charge: &Charge) -> Response {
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

async fn handle_get_charge(
    State(desk): State<ProviderControl>,
    Path(id): Path<String>,
) -> Response {
    if let Some(refusal) = simulated_outage_response(desk.default_behaviour().reading).await {
        return refusal;
    }
    charge_or_not_found(desk.filter_charges(|charge| charge.id == id).pop())
}

fn charge_or_not_found(charge: Option<Charge>) -> Response {
    match charge {
        Some(charge) => Json(charge).into_response(),
        None => error_response(
            StatusCode::NOT_FOUND,
            "charge_not_found",
            "there is no charge with this id",
        ),
    }
}

#[derive(Debug, Deserialize)]
struct ChargeListQueryParams {
    idempotency_key: Option<String>,
    reference: Option<String>,
    order_id: Option<String>,
    created_from: Option<i64>,
    created_to: Option<i64>,
    limit: Option<usize>,
    starting_after: Option<String>,
}

async fn handle_list_charges(
    State(desk): State<ProviderControl>,
    Query(query): Query<ChargeListQueryParams>,
) -> Response {
    if desk.0.habits.lookup == ChargeLookupSupport::OwnIdOnly {
        return unknown_route_response();
    }
    if let Some(refusal) = simulated_outage_response(desk.default_behaviour().reading).await {
        return refusal;
    }
    let fits =
        |asked: Option<&String>, has: Option<&String>| asked.is_none_or(|asked| has == Some(asked));
    let matching = desk.filter_charges(|charge| {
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
        return error_response(
            StatusCode::BAD_REQUEST,
            "no_such_cursor",
            "starting_after is not the id of an item in this list",
        );
    };
    let page = rest.len().min(
        query
            .limit
            .unwrap_or(DEFAULT_PAGE_SIZE)
            .clamp(1, MAX_PAGE_SIZE),
    );
    Json(json!({"data": rest.get(..page), "has_more": page < rest.len()})).into_response()
}

#[derive(Debug, Deserialize)]
struct RefundBody {
    charge: String,
}

async fn handle_refund(
    State(desk): State<ProviderControl>,
    Json(body): Json<RefundBody>,
) -> Response {
    if let Some(refusal) = simulated_outage_response(desk.default_behaviour().charging).await {
        return refusal;
    }
    charge_or_not_found(desk.refund(&body.charge))
}

#[derive(Debug, Deserialize)]
struct SettlementReportQueryParams {
    after: Option<String>,
}

async fn handle_list_settlements(
    State(desk): State<ProviderControl>,
    Query(query): Query<SettlementReportQueryParams>,
) -> Response {
    if let Some(refusal) = simulated_outage_response(desk.default_behaviour().reading).await {
        return refusal;
    }
    Json(json!({"data": desk.settlement_reports(query.after.as_deref())})).into_response()
}

async fn simulated_outage_response(reach: EndpointAvailability) -> Option<Response> {
    match reach {
        EndpointAvailability::Up => None,
        EndpointAvailability::Unavailable => Some(unavailable_response()),
        EndpointAvailability::NoResponse => Some(hang_until_client_timeout().await),
    }
}

/// Delays the HTTP response until every client has timed out.
async fn hang_until_client_timeout() -> Response {
    tokio::time::sleep(Duration::from_hours(1)).await;
    unavailable_response()
}

fn unavailable_response() -> Response {
    error_response(
        StatusCode::SERVICE_UNAVAILABLE,
        "unavailable",
        "try again later",
    )
}

fn unknown_route_response() -> Response {
    error_response(
        StatusCode::NOT_FOUND,
        "no_such_route",
        "there is nothing at this path",
    )
}

fn error_response(status: StatusCode, code: &str, message: &str) -> Response {
    (
        status,
        Json(json!({"error": {"code": code, "message": message}})),
    )
        .into_response()
}
