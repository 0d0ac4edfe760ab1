//! The one way to send a request: it waits for the rate limiters, and is repeated after a 429.

use std::time::Duration;

use reqwest::header::{HeaderMap, HeaderName};
use tokio::time::{Instant, sleep};

use super::super::adapter::LookUpConsistency;
use super::{LookUpRequestKind, ProviderHttpResponse, ReadOnlyHttpClient};
use payments::fault::step;

/// The number of times that a request is repeated after a 429.
const MAX_RATE_LIMIT_RETRIES: usize = 3;

/// The longest `Retry-After` delay, in seconds, that is waited for. An HTTP 429 response that asks for a longer pause
/// is reported instead of retried.
const MAX_RETRY_AFTER_SECONDS: u64 = 5;

/// Selects what happens when the provider responds with HTTP 429. The request rate is halved in either case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnRateLimit {
    /// A request that gets HTTP 429 fails without a retry, so that an operator who is waiting for one payment sees the
    /// error at once.
    Report,
    /// The rate-limited request is repeated after a short pause, so that one 429 does not waste the pages of a long
    /// list that were already read.
    Retry,
}

#[derive(Debug, Clone, Copy)]
pub struct PacedRequest<'a> {
    pub call: LookUpRequestKind,
    /// A path with its query string, or the reference that a status query is about.
    pub target: &'a str,
    /// The name and value of the header that selects a provider account.
    pub account: Option<(&'a HeaderName, &'a str)>,
    pub headers: Option<&'a HeaderMap>,
    pub consistency: Option<LookUpConsistency>,
    pub on_rate_limit: OnRateLimit,
}

impl ReadOnlyHttpClient {
    pub async fn send(&self, request: PacedRequest<'_>) -> Result<ProviderHttpResponse, String> {
        let narrower = self.pace.narrower_for(request.target, request.consistency);
        let mut retries = 0;
        loop {
            for limiter in [&self.pace.requests].into_iter().chain(&narrower) {
                if let Err(too_soon) = limiter.wait_for_turn().await {
                    return Err(format!(
                        "not sent, because the next request has to wait {} s",
                        too_soon.wait_s
                    ));
                }
            }
            let reply = match request.call {
                LookUpRequestKind::Get => {
                    self.get(request.target, request.account, request.headers)
                        .await
                }
                LookUpRequestKind::Status(query, created_at) => {
                    self.send_status_query(query, request.target, created_at)
                        .await
                }
            };
            let reply = reply.map_err(|why| why.to_string())?;
            if reply.status != 429 {
                return Ok(reply);
            }
            // The response does not say which of the provider's limits was reached.
            let is_search =
                request.consistency == Some(LookUpConsistency::Search) && narrower.is_some();
            let general = Some(&self.pace.requests).filter(|_| !is_search);
            for limiter in general.into_iter().chain(&narrower) {
                limiter.slow_down(Instant::now());
            }
            let pause = reply.retry_after_s.unwrap_or(1);
            if request.on_rate_limit == OnRateLimit::Report
                || retries == MAX_RATE_LIMIT_RETRIES
                || pause > MAX_RETRY_AFTER_SECONDS
            {
                return Ok(reply);
            }
            retries += 1;
            step("turn", "", sleep(Duration::from_secs(pause))).await;
        }
    }
}
