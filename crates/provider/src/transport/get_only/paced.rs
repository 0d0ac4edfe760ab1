//! The one way to send a request: it passes the circuit breaker and the rate limiters, and is repeated after a 429
//! or a server error.

use std::time::Duration;

use reqwest::header::{HeaderMap, HeaderName};
use tokio::time::{Instant, sleep};

use super::{LookupRequestKind, ProviderHttpResponse, ProviderRequestError, ReadOnlyHttpClient};
use crate::adapter::LookupConsistency;
use crate::transport::breaker::{CircuitBreaker, Outage, Unanswered};
use crate::transport::reply::outage_meaning;
use failpoint::step;

const MAX_RETRIES: usize = 3;

/// The longest `Retry-After` delay, in seconds, that is waited for. A response that asks for a longer pause
/// is reported instead of retried.
const MAX_RETRY_AFTER_SECONDS: u64 = 5;

/// Selects what happens after a 429 or a server error. A 429 halves the request rate in either case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhenBusy {
    /// The request fails, so that an operator who is waiting for one payment sees the error at once.
    Report,
    /// The request is repeated after a short pause, so that the pages of a long list that were already read are not
    /// wasted.
    Retry,
}

#[derive(Debug, Clone, Copy)]
pub struct PacedRequest<'a> {
    pub call: LookupRequestKind,
    /// A path with its query string, or the reference that a status query is about.
    pub target: &'a str,
    /// The name and value of the header that selects a provider account.
    pub account: Option<(&'a HeaderName, &'a str)>,
    pub headers: Option<&'a HeaderMap>,
    pub consistency: Option<LookupConsistency>,
    pub when_busy: WhenBusy,
}

impl<'a> PacedRequest<'a> {
    pub fn for_list(target: &'a str) -> Self {
        Self {
            call: LookupRequestKind::Get,
            target,
            account: None,
            headers: None,
            consistency: None,
            when_busy: WhenBusy::Retry,
        }
    }
}

impl ReadOnlyHttpClient {
    pub fn outage(&self) -> Option<Outage> {
        self.breaker
            .outage()
            .or_else(|| self.search_breaker.outage())
    }

    pub async fn send(
        &self,
        request: PacedRequest<'_>,
    ) -> Result<ProviderHttpResponse, Unanswered> {
        let narrower = self.pace.narrower_for(request.target, request.consistency);
        let is_search = request.consistency == Some(LookupConsistency::Search);
        // While other requests fail too, a search adds to their count. It is never their trial.
        let is_counting = self
            .breaker
            .outage()
            .is_some_and(|outage| !outage.stops_requests());
        let breaker = if is_search && !is_counting {
            &self.search_breaker
        } else {
            &self.breaker
        };
        let mut retries = 0;
        loop {
            self.breaker.check(Instant::now())?;
            breaker.check(Instant::now())?;
            for limiter in [&self.pace.requests].into_iter().chain(&narrower) {
                limiter.wait_for_turn().await.map_err(|too_soon| {
                    format!(
                        "not sent, because the next request has to wait {} s",
                        too_soon.wait_s
                    )
                })?;
            }
            let trial = breaker.admit().await?;
            let reply = self.send_once(request).await.map_err(|error| {
                if error.shows_outage() {
                    breaker.note_failure(error.to_string(), Instant::now());
                }
                Unanswered {
                    is_cut_off: matches!(error, ProviderRequestError::CutOff),
                    ..Unanswered::from(error.to_string())
                }
            })?;
            if reply.status == 429 {
                // The response does not say which of the provider's limits was reached.
                if !is_search || narrower.is_none() {
                    self.pace.requests.slow_down(Instant::now());
                }
                if let Some(limiter) = &narrower {
                    limiter.slow_down(Instant::now());
                }
            }
            let pause = reply.retry_after_s.unwrap_or(1);
            let is_repeated = matches!(reply.status, 429 | 500 | 502..=599)
                && request.when_busy == WhenBusy::Retry
                && retries < MAX_RETRIES
                && pause <= MAX_RETRY_AFTER_SECONDS
                && trial.is_none();
            // One busy second rejects a whole burst, so it is a failure only if waiting has not helped.
            if !is_repeated || retries > 0 {
                note_response(breaker, request, &reply);
            }
            if !is_repeated {
                if let (400.., Some(seconds)) = (reply.status, reply.retry_after_s) {
                    breaker.keep_quiet_until(Instant::now() + Duration::from_secs(seconds));
                }
                return Ok(reply);
            }
            retries += 1;
            step("turn", "", sleep(Duration::from_secs(pause))).await;
        }
    }

    async fn send_once(
        &self,
        request: PacedRequest<'_>,
    ) -> Result<ProviderHttpResponse, ProviderRequestError> {
        match request.call {
            LookupRequestKind::Get => {
                self.get(request.target, request.account, request.headers)
                    .await
            }
            LookupRequestKind::Status(query, created_at) => {
                self.send_status_query(query, request.target, created_at)
                    .await
            }
        }
    }
}

fn note_response(
    breaker: &CircuitBreaker,
    request: PacedRequest<'_>,
    reply: &ProviderHttpResponse,
) {
    let status = reply.status;
    match outage_meaning(status) {
        // A seller who has revoked our access says nothing about the other accounts.
        Some(_) if status == 401 && request.account.is_some() => {}
        Some(meaning) => breaker.note_failure(format!("{status}: {meaning}"), Instant::now()),
        None => breaker.note_answer(),
    }
}

impl ProviderRequestError {
    /// Whether a request about another payment would probably fail too.
    fn shows_outage(&self) -> bool {
        match self {
            Self::NoConnection
            | Self::CertificateRejected
            | Self::TimedOut
            | Self::CutOff
            | Self::Login(_) => true,
            Self::NotSent | Self::TooLarge | Self::BadSignature | Self::Repeated => false,
        }
    }
}
