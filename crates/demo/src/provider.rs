//! The demo's payment provider, which behaves like a real one over loopback HTTP.
//!
//! It is the demo's source of truth for charges, and knows nothing of our records. Latency, lost
//! responses, outages and the outcomes of single orders can be changed while it runs. Tests read
//! its access log to prove that a console sends only GET requests.
//!
//! | request | response |
//! |---|---|
//! | `POST /v1/charges`, `Idempotency-Key` | 201 the charge, 200 the same charge again, 402 declined, 409 the key is in flight, 400 the key was used for something else |
//! | `GET /v1/charges/{id}` | 200, or 404 with code `charge_not_found` |
//! | `GET /v1/charges?idempotency_key=&reference=&order_id=&limit=&starting_after=` | `{"data":[…],"has_more":…}`, oldest first, consistent |
//! | `POST /v1/refunds` `{"charge":…}` | 200 the charge with its refunded amount, also when repeated |
//! | `GET /v1/settlements?after=` | `{"data":[…]}`: the reports that were closed after the one of that name, with their lines |
//!
//! Subscribers also get a signed webhook for every change of a charge.

mod access;
mod api;
mod charge;
mod features;
mod hold;
mod ledger;
mod notice;
mod report;
mod response_mode;

use std::sync::Arc;

use super::locked::MutexWrapper;
use super::task::AbortOnDropTask;
use super::{LabError, clock, http, sign};

pub use access::AccessLogEntry;
pub use charge::{Charge, ChargeStatus};
pub use features::{ChargeLookupSupport, IdempotencySupport, ProviderFeatures, SettlementSchedule};
pub use notice::{WebhookDeliveryAttempt, WebhookDeliveryMode, WebhookSendOrder};
pub use response_mode::{
    ChargeResponseDelivery, DefaultProviderBehaviour, EndpointAvailability, MockChargeBehaviour,
};

/// Returns the `lab-signature` header for a webhook body that was signed `seconds_ago`.
pub fn webhook_signature(seconds_ago: i64, body: &[u8]) -> String {
    sign::webhook_signature_header(
        sign::WEBHOOK_SECRET,
        clock::now().timestamp() - seconds_ago,
        body,
    )
}

/// The state of the demo's provider, which its request handlers, incidents and tests share. The operations on each
/// field are in the file that defines the field's type.
#[derive(Debug)]
struct SharedProviderState {
    habits: ProviderFeatures,
    client: reqwest::Client,
    ledger: MutexWrapper<ledger::Ledger>,
    moods: MutexWrapper<response_mode::ProviderBehaviourSettings>,
    holds: hold::OrdersWithBlockedCharges,
    access: MutexWrapper<Vec<AccessLogEntry>>,
    notices: MutexWrapper<notice::WebhookState>,
    reports: MutexWrapper<report::SettlementState>,
}

/// The demo's running payment provider. Dropping it stops its server.
#[derive(Debug)]
pub struct DemoPaymentProvider {
    url: String,
    desk: ProviderControl,
    _server: AbortOnDropTask,
}

/// A handle with which incidents and tests control a running provider. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ProviderControl(Arc<SharedProviderState>);

impl DemoPaymentProvider {
    /// Listens on a free loopback port. The same `seed` gives the same charge ids.
    pub async fn start(seed: u64) -> Result<Self, LabError> {
        Self::start_with_features(ProviderFeatures::default(), seed).await
    }

    /// Starts a provider with the given features.
    pub async fn start_with_features(
        habits: ProviderFeatures,
        seed: u64,
    ) -> Result<Self, LabError> {
        let desk = ProviderControl(Arc::new(SharedProviderState {
            habits,
            client: http::loopback_http_client("labpay-webhooks/1.0")?,
            ledger: MutexWrapper::new(ledger::Ledger::new(seed)),
            moods: MutexWrapper::default(),
            holds: MutexWrapper::default(),
            access: MutexWrapper::default(),
            notices: MutexWrapper::default(),
            reports: MutexWrapper::default(),
        }));
        let (url, server) = http::serve_on_loopback(api::router(desk.clone())).await?;
        Ok(Self {
            url,
            desk,
            _server: server,
        })
    }

    /// Base URL, without a slash at the end.
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// Returns the handle with which incidents and tests control the provider.
    pub fn test_control_handle(&self) -> ProviderControl {
        self.desk.clone()
    }
}
