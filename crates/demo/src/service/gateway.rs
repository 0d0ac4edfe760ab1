//! The service's provider client. It charges with our key, and looks charges up by key, reference
//! or id.
//!
//! A timeout, a connection reset or a 5xx response is an unknown outcome, never a failure.

mod sight;

use std::time::Duration;

use reqwest::{RequestBuilder, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::records::LeasedIdempotencyRecord;
use crate::{LabError, http};

/// A charge as the provider reports it. Amounts are in minor units.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Charge {
    pub(super) id: String,
    pub(super) status: String,
    pub(super) amount: i64,
    pub(super) currency: String,
    pub(super) failure_code: Option<String>,
    /// Our payment id.
    pub(super) reference: Option<String>,
    pub(super) idempotency_key: Option<String>,
    pub(super) order_id: Option<String>,
    pub(super) captured: Option<i64>,
    /// The amount refunded so far.
    pub(super) refunded: Option<i64>,
    pub(super) livemode: Option<bool>,
}

/// The result of a call to the provider.
#[derive(Debug, Clone)]
pub(super) enum ProviderCallResult {
    Succeeded(Box<Charge>),
    /// A final decline, with the charge's id if there is one.
    Declined {
        code: String,
        charge: Option<String>,
    },
    /// The charge has no final state yet: it is pending, only authorised, or still being processed under the same
    /// idempotency key.
    Open {
        http: StatusCode,
        charge: Option<String>,
    },
    /// The provider's strongly consistent list of charges has no such charge.
    Absent,
    /// The provider did not respond within the timeout.
    TimedOut,
    /// The call to the provider ended with a connection reset, a 5xx status or an invalid response.
    Broken {
        http: Option<StatusCode>,
    },
}

impl ProviderCallResult {
    /// Returns the value for `provider_calls.outcome`.
    pub(super) fn outcome_label(&self) -> &'static str {
        match self {
            Self::Succeeded(_) | Self::Open { .. } | Self::Absent => "ok",
            Self::Declined { .. } => "declined",
            Self::TimedOut => "timeout",
            Self::Broken { .. } => "error",
        }
    }

    pub(super) fn http_status(&self) -> Option<i32> {
        let status = match self {
            Self::Succeeded(_) | Self::Absent => Some(StatusCode::OK),
            Self::Declined { .. } => Some(StatusCode::PAYMENT_REQUIRED),
            Self::Open { http, .. } => Some(*http),
            Self::TimedOut => None,
            Self::Broken { http } => *http,
        };
        status.map(|status| i32::from(status.as_u16()))
    }

    pub(super) fn charge_id(&self) -> Option<&str> {
        match self {
            Self::Succeeded(charge) => Some(&charge.id),
            Self::Declined { charge, .. } | Self::Open { charge, .. } => charge.as_deref(),
            Self::Absent | Self::TimedOut | Self::Broken { .. } => None,
        }
    }
}

/// A provider client with the service's timeout.
#[derive(Debug, Clone)]
pub(super) struct ProviderGateway {
    pub(super) client: reqwest::Client,
    pub(super) base: String,
    timeout: Duration,
}

#[derive(Debug, Deserialize)]
struct ChargeListPage {
    data: Vec<Charge>,
    has_more: bool,
}

#[derive(Debug, Deserialize)]
struct DeclineResponse {
    error: DeclineDetails,
}

#[derive(Debug, Deserialize)]
struct DeclineDetails {
    code: String,
    charge: Option<Charge>,
}

impl ProviderGateway {
    pub(super) fn new(base: &str, who: &str, timeout: Duration) -> Result<Self, LabError> {
        Ok(Self {
            client: http::loopback_http_client(&format!("payment-service/{who}"))?,
            base: base.to_owned(),
            timeout,
        })
    }

    /// Requests a charge, with `provider_key` as its idempotency key if there is one.
    pub(super) async fn request_charge(
        &self,
        held: &LeasedIdempotencyRecord,
        provider_key: Option<&str>,
    ) -> ProviderCallResult {
        let request = self.client.post(format!("{}/v1/charges", self.base)).json(&json!({
            "order_id": held.order, "reference": held.payment, "amount": held.amount, "currency": held.currency,
        }));
        let request = match provider_key {
            Some(key) => request.header("idempotency-key", key),
            None => request,
        };
        let called = async {
            let answer = request.timeout(self.timeout).send().await?;
            let http = answer.status();
            Ok::<_, reqwest::Error>(match http {
                StatusCode::OK | StatusCode::CREATED => classify_charge(answer.json().await?, http),
                StatusCode::PAYMENT_REQUIRED => {
                    let DeclineResponse { error } = answer.json().await?;
                    ProviderCallResult::Declined {
                        code: error.code,
                        charge: error.charge.map(|charge| charge.id),
                    }
                }
                StatusCode::CONFLICT => ProviderCallResult::Open { http, charge: None },
                _ => ProviderCallResult::Broken { http: Some(http) },
            })
        };
        called
            .await
            .unwrap_or_else(|error| classify_transport_error(&error))
    }

    /// Looks a charge up by `field`, which is `idempotency_key` or `reference`.
    pub(super) async fn look_up_charge_by_field(
        &self,
        field: &str,
        value: &str,
    ) -> ProviderCallResult {
        match self.list_charges(field, value).await {
            // With several matching charges, leave the outcome open instead of picking one.
            Ok(ChargeListPage { data, .. }) if data.len() > 1 => ProviderCallResult::Open {
                http: StatusCode::OK,
                charge: None,
            },
            Ok(ChargeListPage { data, .. }) => data
                .into_iter()
                .next()
                .map_or(ProviderCallResult::Absent, |charge| {
                    classify_charge(charge, StatusCode::OK)
                }),
            Err(called) => called,
        }
    }

    /// Looks a charge up by its provider id.
    pub(super) async fn look_up_by_provider_id(&self, provider_ref: &str) -> ProviderCallResult {
        self.fetch_charge(provider_ref).await.map_or_else(
            |called| called,
            |charge| classify_charge(charge, StatusCode::OK),
        )
    }

    async fn fetch_charge(&self, provider_ref: &str) -> Result<Charge, ProviderCallResult> {
        self.fetch_json(
            self.client
                .get(format!("{}/v1/charges/{provider_ref}", self.base)),
        )
        .await
    }

    async fn list_charges(
        &self,
        field: &str,
        value: &str,
    ) -> Result<ChargeListPage, ProviderCallResult> {
        let list = self.client.get(format!("{}/v1/charges", self.base));
        self.fetch_json(list.query(&[(field, value), ("limit", "100")]))
            .await
    }

    /// Sends a request. Any response other than a 200 with a valid body is an error.
    async fn fetch_json<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
    ) -> Result<T, ProviderCallResult> {
        let answer = request
            .timeout(self.timeout)
            .send()
            .await
            .map_err(|error| classify_transport_error(&error))?;
        match answer.status() {
            StatusCode::OK => answer
                .json()
                .await
                .map_err(|error| classify_transport_error(&error)),
            other => Err(ProviderCallResult::Broken { http: Some(other) }),
        }
    }
}

/// Converts a charge's current status into the result of a provider call.
pub(super) fn classify_charge(charge: Charge, http: StatusCode) -> ProviderCallResult {
    match charge.status.as_str() {
        "succeeded" => ProviderCallResult::Succeeded(Box::new(charge)),
        "failed" => ProviderCallResult::Declined {
            code: charge.failure_code.unwrap_or_else(|| "declined".to_owned()),
            charge: Some(charge.id),
        },
        "canceled" => ProviderCallResult::Declined {
            code: "canceled".to_owned(),
            charge: Some(charge.id),
        },
        _ => ProviderCallResult::Open {
            http,
            charge: Some(charge.id),
        },
    }
}

fn classify_transport_error(error: &reqwest::Error) -> ProviderCallResult {
    if error.is_timeout() {
        ProviderCallResult::TimedOut
    } else {
        ProviderCallResult::Broken { http: None }
    }
}
