//! Asks a Prometheus server for the responses of the last hour, with one range query.

mod address;
mod series;

use std::time::Duration;

use payments::time::Instant;
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::{Client, redirect, retry};
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;

use crate::{HttpResponseCounts, RESPONSE_COUNT_WINDOW};

pub use address::{AddressError, PlainHttpPolicy, PrometheusServerUrl};

/// The maximum size of a Prometheus response that is read, in bytes. It is enough for an hour of about 5,000 series.
pub const MAX_BODY_BYTES: usize = 8 * 1024 * 1024;

/// Says whether the values of a Prometheus query are counters, or responses per second or per minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MetricValueKind {
    /// The values are Prometheus counters, which only grow until their process restarts.
    Counter,
    /// The values are responses per second, as returned by the PromQL function `rate`.
    PerSecond,
    /// Each value is the number of HTTP responses in one minute, as PromQL's `increase(...[1m])` returns it.
    PerMinute,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrometheusQuery {
    pub address: PrometheusServerUrl,
    pub expression: String,
    pub values: MetricValueKind,
    /// The Prometheus label that holds the HTTP status. If none is configured, the common label names are tried.
    pub status_label: Option<String>,
    pub key_in_use: crate::KeyInUseStatuses,
}

/// Whether an expression only selects series, such as `http_requests_total{job="payments"}`.
pub fn is_plain_series_selector(expression: &str) -> bool {
    let expression = expression.trim();
    let (name, labels) = expression.split_once('{').unwrap_or((expression, "}"));
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    name.trim_end().chars().all(is_name) && labels.ends_with('}')
}

/// The reason why Prometheus gives no counts. The message is written to follow the name of the server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    #[error("cannot be queried without the system's CA certificates. Install ca-certificates")]
    NoTls,
    #[error("needs a token, but the variable {0} is not set")]
    TokenMissing(String),
    #[error(
        "cannot be queried, because the token has characters that are not allowed in an HTTP \
     header"
    )]
    TokenUnusable,
    #[error("is unreachable, or its certificate was refused")]
    Unreachable,
    #[error("timed out. Narrow the query, or raise `timeout` in [responses]")]
    TimedOut,
    #[error("sent an incomplete response")]
    CutOff,
    #[error("sent more than 8 MiB. Select fewer series, or add them up with sum and rate")]
    TooLarge,
    #[error("responded with a redirect, which is not followed. Set `url` to the final address")]
    Redirected,
    #[error("refused access (HTTP {0}). Check the token that `token_env` names")]
    Denied(u16),
    #[error("rejected the query: {0}")]
    Rejected(String),
    #[error("did not send a query result (HTTP {0}). Check `url`, which must end before /api")]
    NotPrometheus(u16),
    #[error("may have sent only a part of the data: {0}")]
    Partial(String),
    #[error("has no series for the query in the last hour")]
    NoSeries,
    #[error("has no current sample for the query. Check that the service is being scraped")]
    NotCurrent,
    #[error("has only one sample for the query so far. Counts will be available within a minute")]
    TooYoung,
    #[error(
        "returned a series without an HTTP status such as 409 in its labels ({0}). Set \
         `status_label` to a label that holds whole status codes"
    )]
    NoStatus(String),
    #[error(
        "returned values that are not counts. If the query gives a rate, set `values` to \
         \"per_second\" or \"per_minute\""
    )]
    NotCounts,
}

#[derive(Deserialize)]
struct PrometheusApiResponse {
    data: Option<RangeQueryResult>,
    error: Option<String>,
    #[serde(default)]
    warnings: Vec<String>,
    /// Whether the response is incomplete. VictoriaMetrics sets this field when some of its storage nodes did not
    /// respond.
    #[serde(default, rename = "isPartial")]
    is_partial: bool,
}

#[derive(Deserialize)]
struct RangeQueryResult {
    result: Vec<series::Series>,
}

/// A client that sends one GET request to one address, and follows no redirect.
#[derive(Debug)]
pub struct PrometheusClient {
    client: Client,
    query: PrometheusQuery,
    token: Option<SecretString>,
}

impl PrometheusClient {
    pub fn new(
        query: PrometheusQuery,
        token: Option<SecretString>,
        timeout: Duration,
    ) -> Result<Self, QueryError> {
        let mut builder = Client::builder()
            .user_agent(concat!("unstuck/", env!("CARGO_PKG_VERSION")))
            .redirect(redirect::Policy::none())
            .retry(retry::never())
            .timeout(timeout);
        if query.address.is_loopback() {
            builder = builder.no_proxy();
        }
        if query.address.is_plain_http() {
            builder = builder.tls_certs_only(std::iter::empty());
        }
        Ok(Self {
            client: builder.build().map_err(|_| QueryError::NoTls)?,
            query,
            token,
        })
    }

    /// Queries Prometheus for the HTTP response counts of the hour that ends at `now`. `name` is the server's display
    /// name.
    pub async fn query_response_counts(
        &self,
        name: &str,
        now: Instant,
    ) -> Result<HttpResponseCounts, QueryError> {
        let (status, body) = self.send_range_query(now).await?;
        let envelope: PrometheusApiResponse =
            serde_json::from_slice(&body).map_err(|_| QueryError::NotPrometheus(status))?;
        if let Some(error) = envelope.error {
            return Err(QueryError::Rejected(self.sanitize_server_text(&error)));
        }
        // Prometheus 2 also lists its remarks about the query there, which say nothing about the data.
        let mut warnings = envelope.warnings.iter();
        if let Some(warning) = warnings.find(|warning| !warning.starts_with("PromQL info:")) {
            return Err(QueryError::Partial(self.sanitize_server_text(warning)));
        }
        if envelope.is_partial {
            return Err(QueryError::Partial(
                "the response is marked as partial".to_owned(),
            ));
        }
        let matrix = envelope.data.filter(|_| status == 200);
        let matrix = matrix.ok_or(QueryError::NotPrometheus(status))?;
        series::count_responses_in_series(&matrix.result, &self.query, name, now).map_err(|error| {
            if let QueryError::NoStatus(labels) = &error {
                QueryError::NoStatus(self.sanitize_server_text(labels))
            } else {
                error
            }
        })
    }

    async fn send_range_query(&self, now: Instant) -> Result<(u16, Vec<u8>), QueryError> {
        let mut request = self
            .client
            .get(self.query.address.range_query_url())
            .query(&[
                ("query", self.query.expression.clone()),
                (
                    "start",
                    RESPONSE_COUNT_WINDOW.before(now).timestamp().to_string(),
                ),
                ("end", now.timestamp().to_string()),
                ("step", series::QUERY_STEP_SECONDS.to_string()),
            ]);
        if let Some(token) = &self.token {
            let bearer = format!("Bearer {}", token.expose_secret());
            let mut value = HeaderValue::from_bytes(bearer.as_bytes())
                .map_err(|_| QueryError::TokenUnusable)?;
            value.set_sensitive(true);
            request = request.header(AUTHORIZATION, value);
        }
        let mut response = request
            .send()
            .await
            .map_err(|error| classify_transport_error(&error))?;
        let status = response.status().as_u16();
        match status {
            300..=399 => return Err(QueryError::Redirected),
            401 | 403 => return Err(QueryError::Denied(status)),
            _ => {}
        }
        let mut body = Vec::new();
        while let Some(chunk) = response
            .chunk()
            .await
            .map_err(|error| classify_transport_error(&error))?
        {
            if body.len().saturating_add(chunk.len()) > MAX_BODY_BYTES {
                return Err(QueryError::TooLarge);
            }
            body.extend_from_slice(&chunk);
        }
        Ok((status, body))
    }

    /// Prepares a message from the Prometheus server for display: shortens it, and redacts the access token in case the
    /// server echoes it.
    fn sanitize_server_text(&self, text: &str) -> String {
        let text = match &self.token {
            Some(token) => text.replace(token.expose_secret(), "<secret>"),
            None => text.to_owned(),
        };
        crate::line::truncate_field_value(&text)
    }
}

fn classify_transport_error(error: &reqwest::Error) -> QueryError {
    if error.is_timeout() {
        QueryError::TimedOut
    } else if error.is_connect() {
        QueryError::Unreachable
    } else {
        QueryError::CutOff
    }
}
