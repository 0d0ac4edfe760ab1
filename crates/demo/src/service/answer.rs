//! The service's responses to clients.

use axum::Json;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

/// A response, with the details that are logged in `api_requests`.
#[derive(Debug, Clone)]
pub(super) struct ServiceResponse {
    pub(super) code: StatusCode,
    pub(super) body: Value,
    pub(super) replayed: ResponseIsReplay,
    /// The `Retry-After` delay in seconds.
    pub(super) retry_after: Option<u64>,
    /// The id of the payment that the response refers to.
    pub(super) payment: Option<String>,
}

/// Whether the response is a replay of a stored one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResponseIsReplay {
    No,
    Yes,
}

impl ServiceResponse {
    /// Builds a response that refers to no payment.
    pub(super) fn new(code: StatusCode, body: Value) -> Self {
        Self {
            code,
            body,
            replayed: ResponseIsReplay::No,
            retry_after: None,
            payment: None,
        }
    }

    pub(super) fn error(code: StatusCode, word: &str, message: &str) -> Self {
        Self::new(code, json!({"error": {"code": word, "message": message}}))
    }

    /// Builds the response for an outcome that this request has just stored.
    pub(super) fn for_newly_stored_outcome(code: StatusCode, body: Value, payment: &str) -> Self {
        Self {
            payment: Some(payment.to_owned()),
            ..Self::new(code, body)
        }
    }

    pub(super) fn replay_stored_response(
        code: StatusCode,
        body: Value,
        payment: Option<String>,
    ) -> Self {
        Self {
            replayed: ResponseIsReplay::Yes,
            payment,
            ..Self::new(code, body)
        }
    }

    pub(super) fn in_progress_conflict(retry_after: u64) -> Self {
        let answer = Self::error(
            StatusCode::CONFLICT,
            "in_progress",
            "a request with this key is still in progress",
        );
        Self {
            retry_after: Some(retry_after.max(1)),
            ..answer
        }
    }

    pub(super) fn key_reuse_error() -> Self {
        Self::error(
            StatusCode::UNPROCESSABLE_ENTITY,
            "key_reused",
            "this key was used for a different request",
        )
    }

    pub(super) fn outcome_unknown_error(payment: &str) -> Self {
        let why = "the outcome of the charge is not known yet; retry with the same key";
        let answer = Self::error(StatusCode::SERVICE_UNAVAILABLE, "outcome_unknown", why);
        Self {
            retry_after: Some(2),
            payment: Some(payment.to_owned()),
            ..answer
        }
    }

    /// Builds a 500 response, after which the client may retry.
    pub(super) fn internal_error(error: &sqlx::Error) -> Self {
        tracing::debug!(%error, "a request failed with an internal error");
        Self::error(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "the service had an internal error",
        )
    }
}

impl IntoResponse for ServiceResponse {
    fn into_response(self) -> Response {
        let mut response = (self.code, Json(self.body)).into_response();
        let headers = response.headers_mut();
        if let Some(seconds) = self.retry_after {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if self.replayed == ResponseIsReplay::Yes {
            headers.insert(
                HeaderName::from_static("idempotent-replayed"),
                HeaderValue::from_static("true"),
            );
        }
        response
    }
}
