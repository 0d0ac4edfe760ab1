//! The provider's access log. Tests read it to prove that the console sends only GET requests.

use axum::extract::{Request, State};
use axum::http::header::USER_AGENT;
use axum::middleware::Next;
use axum::response::Response;

use super::ProviderControl;

/// The maximum number of requests in the provider's access log. The oldest are dropped first.
const MAX_ACCESS_LOG_ENTRIES: usize = 100_000;

/// One request in the provider's access log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessLogEntry {
    /// The HTTP method, such as `GET` or `POST`.
    pub method: String,
    pub path: String,
    /// The `User-Agent` header, or an empty string if there was none.
    pub client: String,
}

impl ProviderControl {
    /// Returns the logged requests, oldest first.
    pub fn access_log(&self) -> Vec<AccessLogEntry> {
        self.0.access.with_lock(|all| all.clone())
    }
}

/// Logs every request, including those with an unknown route or without a response.
pub(super) async fn log_request(
    State(desk): State<ProviderControl>,
    request: Request,
    next: Next,
) -> Response {
    let client = request
        .headers()
        .get(USER_AGENT)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let access = AccessLogEntry {
        method: request.method().to_string(),
        path: request.uri().to_string(),
        client: client.to_owned(),
    };
    desk.0
        .access
        .with_lock(|all| push_bounded(all, access, MAX_ACCESS_LOG_ENTRIES));
    next.run(request).await
}

/// Appends to a list, first dropping its older half if it is full.
pub(super) fn push_bounded<T>(all: &mut Vec<T>, one: T, most: usize) {
    if all.len() >= most {
        all.drain(..most / 2);
    }
    all.push(one);
}
