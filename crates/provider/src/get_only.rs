//! An HTTP client that can only send GET requests.
//!
//! The underlying client is private, so callers cannot use another method, send a body or follow a
//! redirect.

use std::fmt;
use std::time::Duration;

use reqwest::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::{Client, Url, redirect, retry};
use secrecy::{ExposeSecret as _, SecretString};

use super::{address, clock};
use payments::fault::step;

/// Limits on the time, size and rate of requests to a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The timeout of one request, including the connection.
    pub request: Duration,
    /// The timeout of a whole look-up with all its requests.
    pub whole: Duration,
    /// The maximum size of one body in bytes. A hundred expanded charges fill a megabyte.
    pub body: usize,
    /// The maximum number of pages of one list, for each record that it covers.
    pub pages: usize,
    /// The number of look-ups that may start within one second.
    pub per_second: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            request: Duration::from_secs(10),
            whole: Duration::from_mins(1),
            body: 4_194_304,
            pages: 50,
            per_second: 2,
        }
    }
}

/// A complete HTTP response with any status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    pub body: Vec<u8>,
    /// Whether the content type is HTML.
    pub html: bool,
    /// The number of seconds that the server asks us to wait.
    pub retry_after_s: Option<u64>,
    pub request_id: Option<String>,
}

/// The reason why no readable response arrived. It never holds an address, a header or a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoReply {
    /// The request could not be put together.
    #[error("the request was not sent, because the id would change its address")]
    NotSent,
    /// No server responded at the address, or its certificate was rejected.
    #[error("no connection to the provider")]
    NoConnection,
    #[error("timeout: the provider did not send a complete response in time")]
    TimedOut,
    /// The body ended early or was garbled.
    #[error("the response was cut off")]
    CutOff,
    /// The body exceeds the size limit.
    #[error("the response is larger than the size limit")]
    TooLarge,
}

/// A client for one provider that can GET and nothing else.
pub struct GetOnly {
    client: Client,
    base: Url,
    secret: Option<(HeaderName, SecretString)>,
    body_limit: usize,
}

impl fmt::Debug for GetOnly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GetOnly")
            .field("base", &self.base.as_str())
            .finish_non_exhaustive()
    }
}

impl GetOnly {
    /// Creates a client for `base` that sends `headers`, and `secret` in its own header. Returns
    /// `None` if TLS cannot be set up.
    pub fn new(
        base: Url,
        headers: HeaderMap,
        secret: Option<(HeaderName, SecretString)>,
        limits: Limits,
    ) -> Option<Self> {
        // This fails only if a default is already installed, which is fine.
        let _ = rustls::crypto::ring::default_provider().install_default();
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
            secret,
            body_limit: limits.body,
        })
    }

    /// Asks for `target`, a path with query below the base URL. `account` is the header that selects an account, and its value.
    pub async fn get(
        &self,
        target: &str,
        account: Option<(&HeaderName, &str)>,
    ) -> Result<Reply, NoReply> {
        let url = self.below_base(target)?;
        let mut request = self
            .client
            .get(url)
            .header(ACCEPT, HeaderValue::from_static("application/json"));
        if let Some((name, account)) = account {
            let value = HeaderValue::from_str(account).map_err(|_| NoReply::NotSent)?;
            request = request.header(name, value);
        }
        if let Some((name, secret)) = &self.secret {
            let mut value =
                HeaderValue::from_str(secret.expose_secret()).map_err(|_| NoReply::NotSent)?;
            value.set_sensitive(true);
            request = request.header(name, value);
        }
        let mut response = step("GET", "head", request.send())
            .await
            .map_err(|error| meaning(&error))?;
        let header = |name: HeaderName| {
            let value = response.headers().get(name)?;
            value.to_str().ok().map(str::to_owned)
        };
        let html =
            header(CONTENT_TYPE).is_some_and(|kind| kind.to_ascii_lowercase().contains("html"));
        let retry_after_s = header(RETRY_AFTER).and_then(|text| seconds_to_wait(&text));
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
        while let Some(chunk) = step("GET", "body", response.chunk())
            .await
            .map_err(|error| meaning(&error))?
        {
            if body.len().saturating_add(chunk.len()) > self.body_limit {
                return Err(NoReply::TooLarge);
            }
            body.extend_from_slice(&chunk);
        }
        Ok(Reply {
            status,
            body,
            html,
            retry_after_s,
            request_id,
        })
    }

    /// Removes our secret from a text. Some providers repeat it in their errors.
    pub fn without_secret(&self, text: &str) -> String {
        let bare = self
            .secret
            .as_ref()
            .and_then(|(_, secret)| secret.expose_secret().split_whitespace().last());
        bare.map_or_else(|| text.to_owned(), |bare| text.replace(bare, "<secret>"))
    }

    /// Returns the full URL, unless normalising it would change its path or origin.
    fn below_base(&self, target: &str) -> Result<Url, NoReply> {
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
            Err(NoReply::NotSent)
        }
    }
}

/// Classifies an error. The library's own messages are not used, because they contain addresses.
fn meaning(error: &reqwest::Error) -> NoReply {
    if error.is_timeout() {
        NoReply::TimedOut
    } else if error.is_connect() {
        NoReply::NoConnection
    } else if error.is_builder() {
        NoReply::NotSent
    } else {
        NoReply::CutOff
    }
}

/// `Retry-After` as seconds, whether it names seconds or a date; at most an hour.
fn seconds_to_wait(text: &str) -> Option<u64> {
    const LONGEST: u64 = 3_600;
    let text = text.trim();
    let seconds = text.parse::<u64>().ok().or_else(|| {
        let until = chrono::DateTime::parse_from_rfc2822(text).ok()?;
        let left = until.signed_duration_since(clock::now()).num_seconds();
        Some(u64::try_from(left).unwrap_or(0))
    })?;
    Some(seconds.min(LONGEST))
}
