//! The payment provider of a simulated shop. Each charge names its order's code, and its payment if
//! it has a row.

mod mollie;
mod razorpay;
mod stripe;

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::shop::{Attempt, Order, Provider, Shop, StoredId, Trace, Weather};
use crate::support::http::FULL_SPEED;
use crate::support::http::MockServer;
use crate::support::stripe::{Fault, Stripe, seconds_ago};

/// Lists have short pages, so that every lookup needs several.
const PAGE: usize = 5;

pub struct Gateway {
    provider: Provider,
    /// The Unix time from which the shop's ages count.
    opened_at: i64,
    server: Server,
    failure: Arc<Mutex<Option<Failure>>>,
}

/// A text, and the status of every request whose path contains it.
type Failure = (&'static str, u16);

enum Server {
    Stripe(Stripe),
    Other(MockServer, Arc<Mutex<Shop>>),
}

pub fn stored_id(shop: &Shop, attempt: &Attempt) -> String {
    let prefix = match (shop.provider, shop.stored_id) {
        (Provider::Stripe, StoredId::Payment | StoredId::Link) => "pi",
        (Provider::Stripe, StoredId::Checkout) => "cs",
        (Provider::Mollie, StoredId::Payment) => "tr",
        (Provider::Mollie, StoredId::Checkout) => "ord",
        (Provider::Mollie, StoredId::Link) => "pl",
        (Provider::Razorpay, _) => "pay",
    };
    format!("{prefix}_{}", attempt.name)
}

impl Gateway {
    pub async fn start(shop: &Shop) -> Self {
        let opened_at = seconds_ago(0);
        let failure = Arc::new(Mutex::new(None::<Failure>));
        let server = if shop.provider == Provider::Stripe {
            Server::Stripe(stripe::start(shop).await)
        } else {
            let shown = Arc::new(Mutex::new(shop.clone()));
            let served = Arc::clone(&shown);
            let failure = Arc::clone(&failure);
            let server = MockServer::start(move |request| {
                if let Some((part, status)) = *failure.lock().unwrap()
                    && request.path.contains(part)
                {
                    return (status, json!({"title": "Request failed"}));
                }
                let shop = served.lock().unwrap();
                match (shop.weather, shop.provider) {
                    (Weather::Outage, _) => (503, json!({"title": "Service Unavailable"})),
                    (_, Provider::Mollie) => mollie::respond(&shop, opened_at, request),
                    _ => razorpay::respond(&shop, opened_at, request),
                }
            });
            Server::Other(server.await, shown)
        };
        let gateway = Self {
            provider: shop.provider,
            opened_at,
            server,
            failure,
        };
        gateway.show(shop);
        gateway
    }

    /// Makes the provider show the shop's charges as they are now.
    pub fn show(&self, shop: &Shop) {
        match &self.server {
            Server::Stripe(account) => stripe::show(account, shop, self.opened_at),
            Server::Other(_, shown) => shown.lock().unwrap().clone_from(shop),
        }
    }

    pub fn stripe(&self) -> Option<&Stripe> {
        match &self.server {
            Server::Stripe(account) => Some(account),
            Server::Other(..) => None,
        }
    }

    pub fn fail(&self, failure: Option<Failure>) {
        *self.failure.lock().unwrap() = failure;
        if let Some(stripe) = self.stripe() {
            stripe.set_fault(failure.map(|failure| match failure {
                (part, 403) => Fault::Forbidden(part),
                (part, _) => Fault::Failing(part),
            }));
        }
    }

    pub fn variables(&self) -> [(&'static str, &'static str); 2] {
        let key = match self.provider {
            Provider::Stripe => "rk_test_1",
            Provider::Mollie | Provider::Razorpay => "test_1",
        };
        [("KEY", key), ("UNSTUCK_RAZORPAY_KEY_ID", "rzp_test_1")]
    }

    /// Returns the provider's section. It declares no link, so calibration has to learn them.
    pub fn section(&self) -> String {
        let name = format!("{:?}", self.provider).to_lowercase();
        let url = match &self.server {
            Server::Stripe(account) => account.url(),
            Server::Other(server, _) => server.url(),
        };
        format!("[providers.{name}]\nbase_url = '{url}'\nsecret_env = 'KEY'\n{FULL_SPEED}")
    }
}

fn metadata(order: &Order, attempt: &Attempt) -> Value {
    match attempt.trace {
        Trace::NoRow => json!({"order_number": order.code()}),
        Trace::Stored(_) | Trace::RowWithoutId => {
            json!({"order_number": order.code(), "payment_id": format!("row_{}", attempt.name)})
        }
    }
}

/// Returns the shop's charges, the newest first.
fn newest_first(shop: &Shop) -> Vec<(&Order, &Attempt)> {
    let mut attempts: Vec<_> = shop.attempts().collect();
    attempts.sort_by_key(|(_, attempt)| attempt.seconds_ago);
    attempts
}
