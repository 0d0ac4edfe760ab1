//! An HTTP client whose callers can compose only GET requests.
//!
//! The underlying client is private, so callers cannot use another method, send a body or follow a
//! redirect. The logins and status queries that it also sends are fixed in [`super::fixed`].

mod login;
mod paced;
mod status;

use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, io};

use reqwest::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::{Client, RequestBuilder, Url, redirect, retry};

use super::breaker::CircuitBreaker;
use super::credentials::Credentials;
use super::fixed::LoginOrStatusPostRequest;
use super::rate_limit::ProviderRateLimiters;
use crate::adapter::address;
use crate::adapter::auth::{ProviderAuthScheme, SignedStatusQuery};
use crate::clock;
use failpoint::step;
pub use paced::{PacedRequest, WhenBusy};
use payments::time::{Instant, Seconds};

/// Limits on the time, size and rate of requests to a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProviderRequestLimits {
    /// The timeout of one request, including the connection.
    pub request: Duration,
    /// The timeout for one whole provider lookup, including all its HTTP requests.
    pub whole: Duration,
    /// The maximum size of one body in bytes. A hundred expanded charges fill a megabyte.
    pub body: usize,
    /// The maximum number of pages read from one charge list, for each payment that the list covers.
    pub pages: usize,
    /// The maximum number of requests per second, unless the provider's adapter declares its own limit.
    pub per_second: usize,
}

impl Default for ProviderRequestLimits {
    fn default() -> Self {
        Self {
            request: Duration::from_secs(10),
            whole: Duration::from_mins(1),
            body: 4_194_304,
            pages: 50,
            per_second: 10,
        }
    }
}

/// A complete HTTP response with any status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderHttpResponse {
    pub status: u16,
    pub body: Vec<u8>,
    /// Whether the content type is HTML.
    pub html: bool,
    /// The number of seconds that the server asks us to wait.
    pub retry_after_s: Option<u64>,
    pub request_id: Option<String>,
    /// The age of this response, if it is a cached one that was reused because the provider refused to answer the same
    /// query again.
    pub reused_after: Option<Seconds>,
}

/// The kind of HTTP request that a provider lookup sends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LookupRequestKind {
    /// A GET request, whose target is a path with its query string.
    #[default]
    Get,
    /// A signed status query. The target is our reference for the payment, and the time is when that payment was
    /// created.
    Status(SignedStatusQuery, Instant),
}

/// The reason why no readable response arrived. The value never holds an address, a header or a body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProviderRequestError {
    /// The request was not sent, because it could not be built.
    #[error("the request was not sent, because the id would change its address")]
    NotSent,
    #[error("no connection to the provider")]
    NoConnection,
    #[error(
        "the provider's certificate was rejected. Check this machine's clock, and if a proxy inspects the traffic, add \
         its root certificate to those of the system"
    )]
    CertificateRejected,
    #[error("timeout: the provider did not send a complete response in time")]
    TimedOut,
    /// The body ended early or was garbled.
    #[error("the response was cut off")]
    CutOff,
    /// The body exceeds the size limit.
    #[error("the response is larger than the size limit")]
    TooLarge,
    /// The login failed. The text has the status and the provider's code.
    #[error("the login failed with {0}")]
    Login(String),
    #[error("the response does not have the provider's signature")]
    BadSignature,
    #[error(
        "the provider refuses a repeated query about this payment (code 94); ask again in 5 minutes"
    )]
    Repeated,
}

/// An HTTP client for one provider that can send only GET requests, login requests and payment status queries.
pub struct ReadOnlyHttpClient {
    client: Client,
    base: Url,
    credentials: Credentials,
    tokens: login::BearerTokenCache,
    recent: status::VnPayResponseCache,
    body_limit: usize,
    pace: ProviderRateLimiters,
    breaker: CircuitBreaker,
    /// A search index can be down by itself, and most lookups can do without it.
    search_breaker: CircuitBreaker,
    sent: AtomicU64,
    last_message: Mutex<Option<String>>,
}

impl fmt::Debug for ReadOnlyHttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GetOnly")
            .field("base", &self.base.as_str())
            .finish_non_exhaustive()
    }
}

impl ReadOnlyHttpClient {
    /// Creates a client for `base` that sends `headers` with every request. Returns
    /// `None` if TLS cannot be set up.
    pub fn new(
        base: Url,
        headers: HeaderMap,
        credentials: Credentials,
        limits: ProviderRequestLimits,
        pace: ProviderRateLimiters,
    ) -> Option<Self> {
        let mut builder = Client::builder()
            .user_agent(concat!("unstuck/", env!("CARGO_PKG_VERSION")))
            .redirect(redirect::Policy::none())
            .retry(retry::never())
            .referer(false)
            .default_headers(headers)
            .connect_timeout(limits.request.min(Duration::from_secs(5)))
            .timeout(limits.request);
        if address::is_loopback(&base) {
            // This machine's own services are never behind a proxy, and plain HTTP needs no certificates.
            builder = builder.no_proxy();
            if base.scheme() == "http" {
                builder = builder.tls_certs_only(std::iter::empty());
            }
        } else {
            builder = builder.https_only(true);
        }
        Some(Self {
            client: builder.build().ok()?,
            base,
            credentials,
            tokens: login::BearerTokenCache::default(),
            recent: status::VnPayResponseCache::default(),
            body_limit: limits.body,
            pace,
            breaker: CircuitBreaker::default(),
            search_breaker: CircuitBreaker::default(),
            sent: AtomicU64::new(0),
            last_message: Mutex::default(),
        })
    }

    /// Returns the message of the provider's last error.
    pub fn last_message(&self) -> MutexGuard<'_, Option<String>> {
        (self.last_message.lock()).unwrap_or_else(PoisonError::into_inner)
    }

    pub fn requests_sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Sends a GET request for `target`, which is a path and query string relative to the base URL. `account` is the
    /// name and value of the header that selects a provider account.
    async fn get(
        &self,
        target: &str,
        account: Option<(&HeaderName, &str)>,
        headers: Option<&HeaderMap>,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        let url = self.url_under_base(target)?;
        let headers = headers.cloned().unwrap_or_default();
        let mut request = self.client.get(url).headers(headers);
        if let Some((name, account)) = account {
            let value = HeaderValue::from_bytes(account.as_bytes())
                .map_err(|_| ProviderRequestError::NotSent)?;
            request = request.header(name, value);
        }
        match self.credentials.scheme {
            ProviderAuthScheme::Login(login) => self.get_with_token(login, request).await,
            ProviderAuthScheme::Header
            | ProviderAuthScheme::Basic
            | ProviderAuthScheme::Signed(_) => {
                let request = request.headers(self.credentials.headers());
                self.send_and_read_response("GET", request).await
            }
        }
    }

    async fn send_login_or_status_query(
        &self,
        request: LoginOrStatusPostRequest<'_>,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        let request = request.build(&self.client, &self.base, &self.credentials);
        self.send_and_read_response("POST", request.ok_or(ProviderRequestError::NotSent)?)
            .await
    }

    /// Sends a request and reads its whole response. `method` serves only to name the fault injection point.
    async fn send_and_read_response(
        &self,
        method: &'static str,
        request: RequestBuilder,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        self.sent.fetch_add(1, Ordering::Relaxed);
        let request = request.header(ACCEPT, HeaderValue::from_static("application/json"));
        let mut response = step(method, "head", request.send())
            .await
            .map_err(|error| classify_transport_error(&error))?;
        let header = |name: HeaderName| {
            let value = response.headers().get(name)?;
            value.to_str().ok().map(str::to_owned)
        };
        let html =
            header(CONTENT_TYPE).is_some_and(|kind| kind.to_ascii_lowercase().contains("html"));
        let retry_after_s = header(RETRY_AFTER).and_then(|text| parse_retry_after(&text));
        let named = [
            "request-id",
            "x-request-id",
            "paypal-debug-id",
            "cko-request-id",
        ]
        .map(HeaderName::from_static);
        let request_id = named
            .into_iter()
            .find_map(header)
            .filter(|id| id.len() <= 64);
        let status = response.status().as_u16();
        let mut body = Vec::new();
        while let Some(chunk) = step(method, "body", response.chunk())
            .await
            .map_err(|error| classify_transport_error(&error))?
        {
            if body.len().saturating_add(chunk.len()) > self.body_limit {
                return Err(ProviderRequestError::TooLarge);
            }
            body.extend_from_slice(&chunk);
        }
        Ok(ProviderHttpResponse {
            status,
            body,
            html,
            retry_after_s,
            request_id,
            reused_after: None,
        })
    }

    /// Removes our credentials, tokens and signatures from a text. Some providers repeat them in their errors.
    pub fn redact_secrets(&self, text: &str) -> String {
        self.credentials
            .redact_secrets(&self.tokens.redact_tokens(text))
    }

    /// Returns the full URL, unless normalising it would change its path or origin.
    fn url_under_base(&self, target: &str) -> Result<Url, ProviderRequestError> {
        let base_path = self.base.path().trim_end_matches('/');
        let (path, query) = target
            .split_once('?')
            .map_or((target, None), |(path, query)| (path, Some(query)));
        let wanted = format!("{base_path}{path}");
        let mut url = self.base.clone();
        url.set_path(&wanted);
        url.set_query(query);
        if url.path() == wanted && url.origin() == self.base.origin() {
            Ok(url)
        } else {
            Err(ProviderRequestError::NotSent)
        }
    }
}

/// Classifies an error. The library's own messages are not used, because they contain addresses.
fn classify_transport_error(error: &reqwest::Error) -> ProviderRequestError {
    if error.is_timeout() {
        ProviderRequestError::TimedOut
    } else if is_certificate_error(error) {
        ProviderRequestError::CertificateRejected
    } else if error.is_connect() {
        ProviderRequestError::NoConnection
    } else if error.is_builder() {
        ProviderRequestError::NotSent
    } else {
        ProviderRequestError::CutOff
    }
}

fn is_certificate_error(error: &(dyn Error + 'static)) -> bool {
    if let Some(rustls::Error::InvalidCertificate(_)) = error.downcast_ref() {
        return true;
    }
    // The source of an IO error skips the error that it wraps.
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(wrapped) => is_certificate_error(wrapped),
        None => error.source().is_some_and(is_certificate_error),
    }
}

/// Parses a `Retry-After` header, which holds either seconds or a date, into a number of seconds. The result is capped
/// at one hour.
fn parse_retry_after(text: &str) -> Option<u64> {
    const MAX_RETRY_AFTER_SECONDS: u64 = 3_600;
    let text = text.trim();
    let seconds = text.parse::<u64>().ok().or_else(|| {
        let until = chrono::DateTime::parse_from_rfc2822(text).ok()?;
        let left = until.signed_duration_since(clock::now()).num_seconds();
        Some(u64::try_from(left).unwrap_or(0))
    })?;
    Some(seconds.min(MAX_RETRY_AFTER_SECONDS))
}
