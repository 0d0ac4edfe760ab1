//! `POST /payments`, and the routing of all other requests.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::{Json, Router};
use chrono::SecondsFormat;
use serde::Deserialize;

use super::answer::ServiceResponse;
use super::flaw::{ServiceFlaw, ServiceFlawSet};
use super::flow::PaymentFlow;
use super::records::IncomingPayment;
use super::request::{ApiRequestLogEntry, log_api_request, non_empty_header, truncated_sha256_hex};
use super::{checkout, naive, webhook};
use crate::clock;

/// The body of a payment request.
#[derive(Debug, Clone, Deserialize)]
struct PaymentBody {
    order_id: String,
    /// The amount in minor units.
    amount: i64,
    currency: String,
    customer_id: Option<String>,
}

pub(super) fn router(flow: PaymentFlow) -> Router {
    let payments = Router::new().route("/payments", post(handle_payment_request));
    payments
        .merge(checkout::router())
        .merge(webhook::router())
        .with_state(Arc::new(flow))
}

async fn handle_payment_request(
    State(flow): State<Arc<PaymentFlow>>,
    headers: HeaderMap,
    Json(body): Json<PaymentBody>,
) -> ServiceResponse {
    let started = clock::monotonic_now();
    let sent_key = non_empty_header(&headers, "idempotency-key");
    let asked = non_empty_header(&headers, "x-scope")
        .and_then(|scope| build_payment_request(scope, sent_key, body, flow.records.conduct));
    let Some(asked) = asked else {
        return ServiceResponse::error(
            StatusCode::BAD_REQUEST,
            "key_missing",
            "Idempotency-Key and X-Scope are required",
        );
    };
    let sent_key = sent_key.map(str::to_owned);
    // Use a separate task, so that a client that disconnects does not interrupt the payment.
    let work = tokio::spawn(async move {
        let client_response = async {
            let placed = flow.records.placed(&asked).await?;
            let answer = naive::handle_payment_with_injected_bugs(&flow, &placed).await?;
            Ok::<_, sqlx::Error>((answer, placed.scope))
        };
        let (answer, scope) = client_response
            .await
            .unwrap_or_else(|error| (ServiceResponse::internal_error(&error), asked.scope.clone()));
        let noted = ApiRequestLogEntry {
            method: "POST",
            route: "/payments",
            scope: &asked.scope,
            order: &asked.order,
            key: sent_key.as_deref(),
            intent: Some(&asked),
            answered_scope: Some(&scope),
        };
        log_api_request(&flow, &noted, &answer, started.elapsed()).await;
        answer
    });
    work.await.unwrap_or_else(|_| {
        ServiceResponse::error(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "the service was stopped",
        )
    })
}

/// Builds the payment request. Returns `None` if an idempotency key is required but missing.
fn build_payment_request(
    scope: &str,
    sent_key: Option<&str>,
    body: PaymentBody,
    conduct: ServiceFlawSet,
) -> Option<IncomingPayment> {
    let amount = body.amount.to_string();
    let time = conduct
        .has_flaw(ServiceFlaw::TightFingerprint)
        .then(|| clock::now().to_rfc3339_opts(SecondsFormat::Nanos, true));
    let hashed = [
        "POST",
        "/payments",
        if conduct.has_flaw(ServiceFlaw::GlobalKey) {
            ""
        } else {
            scope
        },
        &body.order_id,
        &amount,
        &body.currency,
        body.customer_id.as_deref().unwrap_or_default(),
        time.as_deref().unwrap_or_default(),
    ];
    let payment = if conduct.has_no_service_side_flaws() {
        format!("pay_{}", truncated_sha256_hex(&[scope, sent_key?], 6))
    } else {
        // A flawed service may process a key twice, so it cannot derive payment ids from keys.
        format!("pay_{:012x}", fastrand::u64(..1 << 48))
    };
    Some(IncomingPayment {
        scope: scope.to_owned(),
        // Without a key, the payment id links the payment's rows.
        key: if conduct.has_flaw(ServiceFlaw::NoKey) {
            payment.clone()
        } else {
            sent_key?.to_owned()
        },
        fingerprint: truncated_sha256_hex(&hashed, 32),
        payment,
        order: body.order_id,
        amount: body.amount,
        currency: body.currency,
        customer: body.customer_id,
    })
}
