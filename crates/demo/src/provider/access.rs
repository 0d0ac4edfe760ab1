//! The provider's access log. Tests read it to prove that the console sends only GET requests.

use axum::extract::{Request, State};
use axum::http::header::USER_AGENT;
use axum::middleware::Next;
use axum::response::Response;

use super::ProviderControl;

/// The maximum number of log entries. The oldest are dropped first.
const KEPT: usize = 100_000;

/// One request as it arrived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    /// `GET`, `POST` …
    pub method: String,
    pub path: String,
    /// The `User-Agent` header, or an empty string if there was none.
    pub client: String,
}

impl ProviderControl {
    /// Returns the logged requests, oldest first.
    pub fn access_log(&self) -> Vec<Access> {
        self.0.access.with(|all| all.clone())
    }
}

/// Logs every request, including those with an unknown route or without a response.
pub(super) async fn note(
    State(desk): State<ProviderControl>,
    request: Request,
    next: Next,
) -> Response {
    let client = request
        .headers()
        .get(USER_AGENT)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let access = Access {
        method: request.method().to_string(),
        path: request.uri().to_string(),
        client: client.to_owned(),
    };
    desk.0.access.with(|all| push(all, access, KEPT));
    next.run(request).await
}

/// Appends to a list, first dropping its older half if it is full.
pub(super) fn push<T>(all: &mut Vec<T>, one: T, most: usize) {
    if all.len() >= most {
        all.drain(..most / 2);
    }
    all.push(one);
}
