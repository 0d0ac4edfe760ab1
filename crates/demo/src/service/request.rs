//! Code shared by all requests: their headers, ids derived from their content, and their row in
//! `api_requests`.

use std::time::Duration;

use axum::http::HeaderMap;
use sha2::{Digest, Sha256};

use super::answer::{ResponseIsReplay, ServiceResponse};
use super::flow::PaymentFlow;
use super::records::IncomingPayment;

/// Returns a header's value, unless it is missing, empty or not text.
pub(super) fn non_empty_header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .filter(|value| !value.is_empty())
}

/// Returns the first `bytes` bytes of the parts' SHA-256 in hex, for ids and fingerprints. The
/// parts are separated by newlines.
pub(super) fn truncated_sha256_hex(parts: &[&str], bytes: usize) -> String {
    hex::encode(
        Sha256::digest(parts.join("\n"))
            .get(..bytes)
            .unwrap_or_default(),
    )
}

/// A request as it is logged in `api_requests`. Only payment requests set the optional fields.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ApiRequestLogEntry<'a> {
    pub(super) method: &'a str,
    pub(super) route: &'a str,
    pub(super) scope: &'a str,
    pub(super) order: &'a str,
    pub(super) key: Option<&'a str>,
    pub(super) intent: Option<&'a IncomingPayment>,
    /// The scope (tenant) of the idempotency record that supplied the response to this request.
    pub(super) answered_scope: Option<&'a str>,
}

pub(super) async fn log_api_request(
    flow: &PaymentFlow,
    asked: &ApiRequestLogEntry<'_>,
    answer: &ServiceResponse,
    took: Duration,
) {
    let written = sqlx::query(
        "INSERT INTO api_requests (at, scope, key, method, route, order_id, amount, currency, fingerprint, status, replayed,
                                   answered_scope, answered_payment, pod, duration_ms)
         VALUES (clock_timestamp(), $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)",
    )
    .bind(asked.scope)
    .bind(asked.key)
    .bind(asked.method)
    .bind(asked.route)
    .bind(asked.order)
    .bind(asked.intent.map(|intent| intent.amount))
    .bind(asked.intent.map(|intent| &intent.currency))
    .bind(asked.intent.map(|intent| &intent.fingerprint))
    .bind(i32::from(answer.code.as_u16()))
    .bind(answer.replayed == ResponseIsReplay::Yes)
    .bind(answer.payment.as_ref().and(asked.answered_scope))
    .bind(asked.answered_scope.and(answer.payment.as_ref()))
    .bind(&flow.records.who)
    .bind(i32::try_from(took.as_millis()).unwrap_or(i32::MAX))
    .execute(&flow.records.pool)
    .await;
    if let Err(error) = written {
        tracing::debug!(%error, "a response was sent, but could not be stored in the table of requests");
    }
}
