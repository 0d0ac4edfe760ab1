//! The demo's shipping carrier: a separate service on loopback HTTP, which can be down for hours.
//!
//! `POST /v1/shipments` takes an `Idempotency-Key`. It returns 201 for a new parcel, 200 for a
//! repeated request, and 503 while the carrier is down.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;

use super::locked::MutexWrapper;
use super::provider::EndpointAvailability;
use super::task::AbortOnDropTask;
use super::{LabError, http};

/// The demo's running shipping carrier. Dropping it stops its server.
#[derive(Debug)]
pub struct ShippingCarrier {
    url: String,
    desk: CarrierControl,
    _server: AbortOnDropTask,
}

/// A handle with which incidents and tests control a running carrier. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct CarrierControl(Arc<MutexWrapper<CarrierState>>);

#[derive(Debug, Default)]
struct CarrierState {
    reach: EndpointAvailability,
    parcels: BTreeMap<String, Parcel>,
    asked: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parcel {
    /// The carrier's shipment id, `shp_…`.
    pub id: String,
    pub order: String,
}

impl ShippingCarrier {
    /// Listens on a free loopback port.
    pub async fn start() -> Result<Self, LabError> {
        let desk = CarrierControl::default();
        let router = Router::new()
            .route("/v1/shipments", post(handle_shipment_request))
            .with_state(desk.clone());
        let (url, server) = http::serve_on_loopback(router).await?;
        Ok(Self {
            url,
            desk,
            _server: server,
        })
    }

    /// Base URL, without a slash at the end.
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// Returns the handle with which the demo's incidents and tests control the shipping carrier.
    pub fn test_control_handle(&self) -> CarrierControl {
        self.desk.clone()
    }
}

impl CarrierControl {
    /// Sets whether the shipping carrier responds to later requests.
    pub fn set_availability(&self, reach: EndpointAvailability) {
        self.0.with_lock(|state| state.reach = reach);
    }

    /// Returns the parcels of an order. More than one means that the order was shipped twice.
    pub fn parcels_of_order(&self, order: &str) -> Vec<Parcel> {
        self.0.with_lock(|state| {
            state
                .parcels
                .values()
                .filter(|parcel| parcel.order == order)
                .cloned()
                .collect()
        })
    }

    /// Counts the shipment requests, including those that were not served.
    pub fn shipment_request_count(&self) -> usize {
        self.0.with_lock(|state| state.asked)
    }
}

#[derive(Debug, Deserialize)]
struct ShipmentRequestBody {
    order_id: String,
}

async fn handle_shipment_request(
    State(desk): State<CarrierControl>,
    headers: HeaderMap,
    Json(body): Json<ShipmentRequestBody>,
) -> Response {
    let Some(key) = headers
        .get("idempotency-key")
        .and_then(|value| value.to_str().ok())
    else {
        return (
            StatusCode::BAD_REQUEST,
            Json(json!({"error": "Idempotency-Key is required"})),
        )
            .into_response();
    };
    let reach = desk.0.with_lock(|state| {
        state.asked += 1;
        state.reach
    });
    match reach {
        EndpointAvailability::Up => {}
        EndpointAvailability::Unavailable => {
            return (
                StatusCode::SERVICE_UNAVAILABLE,
                Json(json!({"error": "closed"})),
            )
                .into_response();
        }
        EndpointAvailability::NoResponse => std::future::pending::<()>().await,
    }
    let (code, parcel) = desk.0.with_lock(|state| {
        if let Some(parcel) = state.parcels.get(key) {
            return (StatusCode::OK, parcel.clone());
        }
        let parcel = Parcel {
            id: format!("shp_{:04}", state.parcels.len() + 1),
            order: body.order_id.clone(),
        };
        state.parcels.insert(key.to_owned(), parcel.clone());
        (StatusCode::CREATED, parcel)
    });
    (
        code,
        Json(json!({"id": parcel.id, "order_id": parcel.order})),
    )
        .into_response()
}
