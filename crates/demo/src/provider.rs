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

use super::locked::Locked;
use super::task::Task;
use super::{LabError, clock, http, sign};

pub use access::Access;
pub use charge::{Charge, ChargeStatus};
pub use features::{Keys, Lookup, ProviderFeatures, Settles};
pub use notice::{Delivery, Notice, Sequence};
pub use response_mode::{Answer, ChargeScript, Reach, ResponseMode};

/// Returns the `lab-signature` header for a webhook body that was signed `seconds_ago`.
pub fn signature(seconds_ago: i64, body: &[u8]) -> String {
    sign::sign(sign::SECRET, clock::now().timestamp() - seconds_ago, body)
}

/// The state that handlers, incidents and tests share. The operations on each part are in the file
/// that defines its type.
#[derive(Debug)]
struct Shared {
    habits: ProviderFeatures,
    client: reqwest::Client,
    ledger: Locked<ledger::Ledger>,
    moods: Locked<response_mode::ResponseSettings>,
    holds: hold::Holds,
    access: Locked<Vec<Access>>,
    notices: Locked<notice::Notices>,
    reports: Locked<report::Reports>,
}

/// A running provider; dropping it closes it.
#[derive(Debug)]
pub struct LabProvider {
    url: String,
    desk: ProviderControl,
    _server: Task,
}

/// A handle with which incidents and tests control a running provider. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ProviderControl(Arc<Shared>);

impl LabProvider {
    /// Listens on a free loopback port. The same `seed` gives the same charge ids.
    pub async fn start(seed: u64) -> Result<Self, LabError> {
        Self::start_as(ProviderFeatures::default(), seed).await
    }

    /// Starts a provider with the given features.
    pub async fn start_as(habits: ProviderFeatures, seed: u64) -> Result<Self, LabError> {
        let desk = ProviderControl(Arc::new(Shared {
            habits,
            client: http::client("labpay-webhooks/1.0")?,
            ledger: Locked::new(ledger::Ledger::new(seed)),
            moods: Locked::default(),
            holds: Locked::default(),
            access: Locked::default(),
            notices: Locked::default(),
            reports: Locked::default(),
        }));
        let (url, server) = http::serve(api::router(desk.clone())).await?;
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

    /// The handle for scripts and tests.
    pub fn desk(&self) -> ProviderControl {
        self.desk.clone()
    }
}
