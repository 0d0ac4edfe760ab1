//! Clients of the payment service. They retry with the same key, except for the flawed ones, and
//! some give up.

use std::time::Duration;

use serde_json::json;

use super::names::Purchase;
use super::service::ServiceBehaviour;
use super::system::SKU;
use super::{LabError, http};

/// How long a client waits for an answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of a client's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientResponse {
    /// A response, with its HTTP status and its `Retry-After` delay, if any.
    Answer {
        code: u16,
        retry_after: Option<Duration>,
    },
    /// The request got no response, because the connection failed or timed out.
    Nothing,
}

impl ClientResponse {
    pub(super) fn code(self) -> Option<u16> {
        match self {
            Self::Answer { code, .. } => Some(code),
            Self::Nothing => None,
        }
    }
}

/// Clients that know every pod's address. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Clients {
    http: reqwest::Client,
    pods: Vec<String>,
    conduct: ServiceBehaviour,
}

impl Clients {
    pub(super) fn new(pods: Vec<String>, conduct: ServiceBehaviour) -> Result<Self, LabError> {
        Ok(Self {
            http: http::client("checkout/3.1")?,
            pods,
            conduct,
        })
    }

    /// Sends one payment request to one pod.
    pub(super) async fn pay(&self, pod: usize, purchase: &Purchase) -> ClientResponse {
        let Some(url) = self.url(pod) else {
            return ClientResponse::Nothing;
        };
        let request = self
            .http
            .post(format!("{url}/payments"))
            .header("idempotency-key", &purchase.key)
            .header("x-scope", &purchase.scope)
            .timeout(RESPONSE_TIMEOUT)
            .json(&json!({
                "order_id": purchase.order, "amount": purchase.amount,
                "currency": purchase.currency, "customer_id": purchase.customer,
            }));
        client_response(request).await
    }

    /// Starts a checkout, or repeats the request for it. The idempotency key is the checkout's id.
    pub(super) async fn check_out(&self, pod: usize, purchase: &Purchase) -> ClientResponse {
        let Some(url) = self.url(pod) else {
            return ClientResponse::Nothing;
        };
        let request = self
            .http
            .put(format!("{url}/checkouts/{}", purchase.key))
            .header("x-scope", &purchase.scope)
            .timeout(RESPONSE_TIMEOUT)
            .json(&json!({
                "order_id": purchase.order, "sku": SKU, "quantity": 1, "amount": purchase.amount,
                "currency": purchase.currency, "customer_id": purchase.customer,
            }));
        client_response(request).await
    }

    /// Returns the idempotency key for attempt `nth`, counted from 0. `made` is the original key.
    pub(super) fn key(&self, made: &str, nth: usize) -> String {
        self.conduct.client_key(made, nth)
    }

    fn url(&self, pod: usize) -> Option<&String> {
        self.pods.get(pod % self.pods.len().max(1))
    }
}

async fn client_response(request: reqwest::RequestBuilder) -> ClientResponse {
    match request.send().await {
        Ok(answer) => {
            let seconds = answer
                .headers()
                .get(reqwest::header::RETRY_AFTER)
                .and_then(|value| value.to_str().ok());
            let retry_after = seconds
                .and_then(|text| text.parse().ok())
                .map(Duration::from_secs);
            ClientResponse::Answer {
                code: answer.status().as_u16(),
                retry_after,
            }
        }
        Err(_) => ClientResponse::Nothing,
    }
}

impl Clients {
    /// Sends the payment to each pod in turn, until the response is final or `tries` are used up. A
    /// client without flaws uses the same key each time.
    pub(super) async fn insist(
        &self,
        first_pod: usize,
        purchase: &Purchase,
        tries: usize,
    ) -> ClientResponse {
        let mut client_response = ClientResponse::Nothing;
        for attempt in 0..tries {
            let key = self.key(&purchase.key, attempt);
            client_response = self
                .pay(
                    first_pod + attempt,
                    &Purchase {
                        key,
                        ..purchase.clone()
                    },
                )
                .await;
            let pause = match client_response {
                ClientResponse::Answer {
                    code: 409 | 503,
                    retry_after,
                } => retry_after.unwrap_or(Duration::from_secs(1)),
                ClientResponse::Nothing | ClientResponse::Answer { code: 500, .. } => {
                    Duration::from_millis(500)
                }
                ClientResponse::Answer { .. } => return client_response,
            };
            tokio::time::sleep(pause.min(Duration::from_secs(3))).await;
        }
        client_response
    }
}
