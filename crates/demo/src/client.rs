//! Clients of the payment service. They retry with the same key, except for the flawed ones, and
//! some give up.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::locked::MutexWrapper;
use super::names::Purchase;
use super::service::ServiceFlawSet;
use super::system::DEMO_PRODUCT_SKU;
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
    /// The client's request got no response, because the connection failed or timed out.
    Nothing,
}

impl ClientResponse {
    pub(super) fn http_status(self) -> Option<u16> {
        match self {
            Self::Answer { code, .. } => Some(code),
            Self::Nothing => None,
        }
    }
}

/// The demo's simulated clients of the payment service, which know every pod's address. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct SimulatedClients {
    http: reqwest::Client,
    pods: Vec<String>,
    conduct: Arc<MutexWrapper<ServiceFlawSet>>,
}

impl SimulatedClients {
    pub(super) fn new(pods: Vec<String>, conduct: ServiceFlawSet) -> Result<Self, LabError> {
        Ok(Self {
            http: http::loopback_http_client("checkout/3.1")?,
            pods,
            conduct: Arc::new(MutexWrapper::new(conduct)),
        })
    }

    /// Makes these clients and all their clones behave correctly from now on.
    pub(super) fn remove_flaws(&self) {
        self.conduct
            .with_lock(|conduct| *conduct = ServiceFlawSet::CORRECT);
    }

    /// Sends one payment request to one pod.
    pub(super) async fn send_payment(&self, pod: usize, purchase: &Purchase) -> ClientResponse {
        let Some(url) = self.pod_url(pod) else {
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
        send_client_request(request).await
    }

    /// Starts a checkout, or repeats the request for it. The idempotency key is the checkout's id.
    pub(super) async fn send_checkout(&self, pod: usize, purchase: &Purchase) -> ClientResponse {
        let Some(url) = self.pod_url(pod) else {
            return ClientResponse::Nothing;
        };
        let request = self
            .http
            .put(format!("{url}/checkouts/{}", purchase.key))
            .header("x-scope", &purchase.scope)
            .timeout(RESPONSE_TIMEOUT)
            .json(&json!({
                "order_id": purchase.order, "sku": DEMO_PRODUCT_SKU, "quantity": 1, "amount": purchase.amount,
                "currency": purchase.currency, "customer_id": purchase.customer,
            }));
        send_client_request(request).await
    }

    /// Returns the idempotency key for attempt `nth`, counted from 0. `made` is the original key.
    pub(super) fn key_for_attempt(&self, made: &str, nth: usize) -> String {
        self.conduct
            .with_lock(|conduct| conduct.client_key_for_attempt(made, nth))
    }

    fn pod_url(&self, pod: usize) -> Option<&String> {
        self.pods.get(pod % self.pods.len().max(1))
    }
}

async fn send_client_request(request: reqwest::RequestBuilder) -> ClientResponse {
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

impl SimulatedClients {
    /// Sends the payment to each pod in turn, until the response is final or `tries` are used up. A correct client uses
    /// the same idempotency key each time.
    pub(super) async fn pay_with_retries(
        &self,
        first_pod: usize,
        purchase: &Purchase,
        tries: usize,
    ) -> ClientResponse {
        let mut client_response = ClientResponse::Nothing;
        for attempt in 0..tries {
            let key = self.key_for_attempt(&purchase.key, attempt);
            client_response = self
                .send_payment(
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
