//! A mock of the generic adapter's API. A service can send it charges, and a test can add or change them at any moment.
//!
//! It replays a successful charge for its key. It does not remember a decline, so the same key can succeed later.

use std::sync::{Arc, Mutex, MutexGuard};

use chrono::{DateTime, TimeDelta, Utc};
use engine::clock;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::barrier::{Barrier, Stopped};
use super::http::{MockServer, Parameters, Request, Response};

#[derive(Debug, Serialize, Deserialize)]
pub struct ChargeRequest {
    pub idempotency_key: String,
    pub amount: i64,
    pub order_id: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeStatus {
    Succeeded,
    Declined,
    Refunded,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Charge {
    pub id: String,
    pub status: ChargeStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_code: Option<String>,
    pub amount: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    captured_amount: Option<i64>,
    idempotency_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    order_id: Option<String>,
    currency: String,
    live: bool,
    /// The charges that a test adds have no time.
    #[serde(skip_serializing_if = "Option::is_none")]
    created_at: Option<DateTime<Utc>>,
}

impl Charge {
    fn succeeded(id: &str, idempotency_key: String, amount: i64) -> Self {
        Self {
            id: id.to_owned(),
            status: ChargeStatus::Succeeded,
            failure_code: None,
            amount,
            captured_amount: None,
            idempotency_key,
            order_id: None,
            currency: "EUR".to_owned(),
            live: false,
            created_at: None,
        }
    }

    fn declined(self) -> Self {
        Self {
            status: ChargeStatus::Declined,
            failure_code: Some("card_declined".to_owned()),
            ..self
        }
    }
}

/// The scope of most records in the fixtures.
const SCOPE: &str = "acme";

fn provider_key(scope: &str, key: &str) -> String {
    format!("pay:{scope}:{key}")
}

#[derive(Default)]
struct Account {
    charges: Vec<Charge>,
    /// The key of every request to charge, including those that were replayed.
    requests: Vec<String>,
    declines_next: bool,
    is_live: bool,
    is_down: bool,
    /// A provider key, and the number of its lookups until every charge is refunded.
    refund_after: Option<(String, usize)>,
    /// Lookups of this key pass the barrier.
    watched_key: Option<String>,
}

#[derive(Default)]
struct Shared {
    account: Mutex<Account>,
    look_ups: Barrier<()>,
}

pub struct Provider {
    server: MockServer,
    shared: Arc<Shared>,
}

impl Provider {
    pub async fn start() -> Self {
        let shared = Arc::new(Shared::default());
        let served = Arc::clone(&shared);
        let server =
            MockServer::start_async(move |request| respond(Arc::clone(&served), request)).await;
        Self { server, shared }
    }

    pub fn address(&self) -> &str {
        self.server.url()
    }

    fn account(&self) -> MutexGuard<'_, Account> {
        self.shared.account.lock().unwrap()
    }

    pub fn charge(&self, id: &str, key: &str, amount: i64) {
        self.charge_in_scope(id, SCOPE, key, amount);
    }

    pub fn charge_in_scope(&self, id: &str, scope: &str, key: &str, amount: i64) {
        let charge = Charge::succeeded(id, provider_key(scope, key), amount);
        self.account().charges.push(charge);
    }

    /// Adds a charge that names its order.
    pub fn charge_order(&self, id: &str, key: &str, order: &str, amount: i64) {
        self.account().charges.push(Charge {
            order_id: Some(order.to_owned()),
            ..Charge::succeeded(id, provider_key(SCOPE, key), amount)
        });
    }

    pub fn decline(&self, id: &str, key: &str, amount: i64) {
        let charge = Charge::succeeded(id, provider_key(SCOPE, key), amount);
        self.account().charges.push(charge.declined());
    }

    /// Adds the charge that a service's request made so many minutes ago.
    pub fn add(&self, id: &str, request: ChargeRequest, status: ChargeStatus, minutes_ago: i64) {
        let charge = Charge {
            order_id: request.order_id,
            created_at: Some(clock::now().0 - TimeDelta::minutes(minutes_ago)),
            ..Charge::succeeded(id, request.idempotency_key, request.amount)
        };
        self.account().charges.push(match status {
            ChargeStatus::Declined => charge.declined(),
            ChargeStatus::Succeeded | ChargeStatus::Refunded => Charge { status, ..charge },
        });
    }

    /// Refunds every charge after this many more lookups by the key.
    pub fn refund_after(&self, key: &str, look_ups: usize) {
        self.account().refund_after = Some((provider_key(SCOPE, key), look_ups));
    }

    pub fn go_down(&self) {
        self.account().is_down = true;
    }

    pub fn go_live(&self) {
        self.account().is_live = true;
    }

    pub fn decline_next(&self) {
        self.account().declines_next = true;
    }

    /// Holds back the response to the next lookup of this key.
    pub fn stop_look_up(&self, key: &str) -> impl Future<Output = Stopped<()>> + use<> {
        self.account().watched_key = Some(key.to_owned());
        self.shared.look_ups.close()
    }

    /// Returns the ids of all charges of this amount that took money, whatever their key.
    pub fn successful_charges(&self, amount: i64) -> Vec<String> {
        let account = self.account();
        let charges = account.charges.iter();
        charges
            .filter(|charge| charge.amount == amount && charge.status == ChargeStatus::Succeeded)
            .map(|charge| charge.id.clone())
            .collect()
    }

    pub fn refund(&self, key: &str) {
        let charges = &mut self.account().charges;
        let charge = charges
            .iter_mut()
            .find(|charge| charge.idempotency_key.ends_with(key));
        charge.unwrap().status = ChargeStatus::Refunded;
    }

    pub fn capture_part(&self, id: &str, amount: i64) {
        let charges = &mut self.account().charges;
        let charge = charges.iter_mut().find(|charge| charge.id == id);
        charge.unwrap().captured_amount = Some(amount);
    }

    pub fn count_requests(&self, key: &str) -> usize {
        let account = self.account();
        account.requests.iter().filter(|sent| *sent == key).count()
    }

    pub fn backdate(&self, minutes: i64) {
        for charge in &mut self.account().charges {
            charge.created_at = charge.created_at.map(|at| at - TimeDelta::minutes(minutes));
        }
    }
}

async fn respond(shared: Arc<Shared>, request: Request) -> Response {
    let (response, is_watched) = {
        let mut account = shared.account.lock().unwrap();
        let key = request.query.get("idempotency_key");
        let is_watched = key.is_some() && key == account.watched_key.as_deref();
        (account.respond(&request), is_watched)
    };
    if is_watched {
        shared.look_ups.pass().await;
    }
    response
}

impl Account {
    fn respond(&mut self, request: &Request) -> Response {
        if self.is_down {
            return (503, json!({}));
        }
        let segments: Vec<&str> = request.path.split('/').skip(1).collect();
        match (request.method.as_str(), segments.as_slice()) {
            ("POST", ["payments"]) => {
                let charge = self.create_charge(serde_json::from_str(&request.body).unwrap());
                (200, json!(charge))
            }
            ("GET", ["payments"]) => {
                let found = self.list_charges(&request.query);
                self.count_look_up(&request.query);
                (200, json!({ "data": found, "next_cursor": null }))
            }
            ("GET", ["payments", id]) => {
                match self.charges.iter().find(|charge| charge.id == *id) {
                    Some(charge) => (200, json!(charge)),
                    None => (404, json!({ "error": { "code": "not_found" } })),
                }
            }
            _ => (404, json!({})),
        }
    }

    fn create_charge(&mut self, request: ChargeRequest) -> Charge {
        self.requests.push(request.idempotency_key.clone());
        let earlier = self.charges.iter().find(|charge| {
            charge.idempotency_key == request.idempotency_key
                && charge.status == ChargeStatus::Succeeded
        });
        if let Some(charge) = earlier {
            return charge.clone();
        }
        let id = format!("ch_{}", self.charges.len() + 1);
        let mut charge = Charge {
            order_id: request.order_id,
            live: self.is_live,
            created_at: Some(clock::now().0),
            ..Charge::succeeded(&id, request.idempotency_key, request.amount)
        };
        if std::mem::take(&mut self.declines_next) {
            charge = charge.declined();
        }
        self.charges.push(charge.clone());
        charge
    }

    fn list_charges(&self, query: &Parameters) -> Vec<Value> {
        let matches = |charge: &Value| {
            query
                .pairs()
                .all(|(name, value)| name == "limit" || charge[name] == value)
        };
        self.charges
            .iter()
            .map(|charge| json!(charge))
            .filter(matches)
            .collect()
    }

    fn count_look_up(&mut self, query: &Parameters) {
        if let Some((key, left)) = &mut self.refund_after
            && query.get("idempotency_key") == Some(key.as_str())
        {
            *left = left.saturating_sub(1);
            if *left == 0 {
                for charge in &mut self.charges {
                    charge.status = ChargeStatus::Refunded;
                }
            }
        }
    }
}
