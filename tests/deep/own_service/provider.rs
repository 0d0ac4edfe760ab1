//! A provider with the generic adapter's API, which takes charges and counts them.
//!
//! It replays a successful charge for its key. It does not remember a decline, so the same key can succeed later.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::barrier::{Barrier, Stopped};
use super::wall_clock;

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
    pub failure_code: Option<String>,
    pub amount: i64,
    idempotency_key: String,
    order_id: Option<String>,
    currency: String,
    live: bool,
    created_at: DateTime<Utc>,
}

#[derive(Default)]
struct Account {
    charges: Vec<Charge>,
    /// The key of every request to charge, including those that were replayed.
    requests: Vec<String>,
    declines_next: bool,
    is_live: bool,
    /// Look-ups of this key pass the barrier.
    watched_key: Option<String>,
}

#[derive(Default)]
struct Shared {
    account: Mutex<Account>,
    look_ups: Barrier<()>,
}

pub struct Provider {
    pub url: String,
    shared: Arc<Shared>,
}

impl Provider {
    pub async fn start() -> Self {
        let shared = Arc::new(Shared::default());
        let app = Router::new()
            .route("/payments", get(list_charges).post(create_charge))
            .route("/payments/{id}", get(get_charge))
            .with_state(Arc::clone(&shared));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
        Self { url, shared }
    }

    pub fn go_live(&self) {
        self.shared.account.lock().unwrap().is_live = true;
    }

    pub fn decline_next(&self) {
        self.shared.account.lock().unwrap().declines_next = true;
    }

    /// Holds back the response to the next look-up of this key.
    pub fn stop_look_up(&self, key: &str) -> impl Future<Output = Stopped<()>> + use<> {
        self.shared.account.lock().unwrap().watched_key = Some(key.to_owned());
        self.shared.look_ups.close()
    }

    /// Returns the ids of all charges of this amount that took money, whatever their key.
    pub fn successful_charges(&self, amount: i64) -> Vec<String> {
        let account = self.shared.account.lock().unwrap();
        let charges = account.charges.iter();
        charges
            .filter(|charge| charge.amount == amount && charge.status == ChargeStatus::Succeeded)
            .map(|charge| charge.id.clone())
            .collect()
    }

    pub fn refund(&self, key: &str) {
        let charges = &mut self.shared.account.lock().unwrap().charges;
        let charge = charges
            .iter_mut()
            .find(|charge| charge.idempotency_key.ends_with(key));
        charge.unwrap().status = ChargeStatus::Refunded;
    }

    pub fn count_requests(&self, key: &str) -> usize {
        let account = self.shared.account.lock().unwrap();
        account.requests.iter().filter(|sent| *sent == key).count()
    }

    pub fn backdate(&self, minutes: i64) {
        for charge in &mut self.shared.account.lock().unwrap().charges {
            charge.created_at -= TimeDelta::minutes(minutes);
        }
    }
}

async fn create_charge(
    State(shared): State<Arc<Shared>>,
    Json(request): Json<ChargeRequest>,
) -> Json<Charge> {
    let mut account = shared.account.lock().unwrap();
    account.requests.push(request.idempotency_key.clone());
    let earlier = account.charges.iter().find(|charge| {
        charge.idempotency_key == request.idempotency_key
            && charge.status == ChargeStatus::Succeeded
    });
    if let Some(charge) = earlier {
        return Json(charge.clone());
    }
    let declines = std::mem::take(&mut account.declines_next);
    let charge = Charge {
        id: format!("ch_{}", account.charges.len() + 1),
        status: if declines {
            ChargeStatus::Declined
        } else {
            ChargeStatus::Succeeded
        },
        failure_code: declines.then(|| "card_declined".to_owned()),
        amount: request.amount,
        idempotency_key: request.idempotency_key,
        order_id: request.order_id,
        currency: "EUR".to_owned(),
        live: account.is_live,
        created_at: wall_clock(),
    };
    account.charges.push(charge.clone());
    Json(charge)
}

async fn list_charges(
    State(shared): State<Arc<Shared>>,
    Query(mut filters): Query<BTreeMap<String, String>>,
) -> Json<Value> {
    filters.remove("limit");
    let (found, is_watched) = {
        let account = shared.account.lock().unwrap();
        let found: Vec<Value> = account
            .charges
            .iter()
            .map(|charge| json!(charge))
            .filter(|charge| filters.iter().all(|(name, value)| charge[name] == *value))
            .collect();
        let key = filters.get("idempotency_key");
        (found, key.is_some() && key == account.watched_key.as_ref())
    };
    if is_watched {
        shared.look_ups.pass().await;
    }
    Json(json!({ "data": found, "next_cursor": null }))
}

async fn get_charge(
    State(shared): State<Arc<Shared>>,
    Path(id): Path<String>,
) -> (StatusCode, Json<Value>) {
    let account = shared.account.lock().unwrap();
    match account.charges.iter().find(|charge| charge.id == id) {
        Some(charge) => (StatusCode::OK, Json(json!(charge))),
        None => (
            StatusCode::NOT_FOUND,
            Json(json!({ "error": { "code": "not_found" } })),
        ),
    }
}
