//! A Stripe account on loopback with two paid intents, `pi_paid` and `pi_stuck`, and their events.

use std::sync::{Arc, Mutex};

use axum::extract::{Query, State};
use axum::http::{StatusCode, Uri};
use axum::{Json, Router};
use engine::clock;
use serde_json::{Value, json};
use tokio::net::TcpListener;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Events {
    Readable,
    Forbidden,
}

struct Account {
    intents: Vec<Value>,
    events: Vec<Value>,
    access: Mutex<Events>,
}

pub struct Stripe {
    pub address: String,
    account: Arc<Account>,
}

impl Stripe {
    /// Each intent was paid an hour ago with EUR 25.00, and has this metadata.
    pub async fn start(paid: Value, stuck: Value) -> Self {
        let at = clock::now().0.timestamp() - 3_590;
        let intents = vec![intent("stuck", &stuck, at), intent("paid", &paid, at)];
        let mut events = Vec::new();
        for name in ["paid", "stuck"] {
            let event = |id: &str, kind: &str, object: Value, pending: u8| json!({ "id": format!("evt_{id}_{name}"), "type": kind, "created": at, "pending_webhooks": pending, "data": { "object": object } });
            let of_intent = json!({ "id": format!("pi_{name}") });
            let of_charge =
                json!({ "id": format!("ch_{name}"), "payment_intent": format!("pi_{name}") });
            events.push(event("intent", "payment_intent.succeeded", of_intent, 0));
            events.push(event(
                "charge",
                "charge.succeeded",
                of_charge,
                u8::from(name == "stuck"),
            ));
        }
        let account = Arc::new(Account {
            intents,
            events,
            access: Mutex::new(Events::Readable),
        });
        let app = Router::new()
            .fallback(axum::routing::get(respond))
            .with_state(Arc::clone(&account));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
        Self { address, account }
    }

    pub fn set_events(&self, access: Events) {
        *self.account.access.lock().unwrap() = access;
    }
}

fn intent(name: &str, metadata: &Value, at: i64) -> Value {
    let charge = json!({
        "id": format!("ch_{name}"), "payment_intent": format!("pi_{name}"), "status": "succeeded", "captured": true, "amount": 2500,
        "amount_captured": 2500, "amount_refunded": 0, "currency": "eur", "created": at, "livemode": false, "metadata": metadata,
        "disputed": false, "refunded": false, "refunds": { "data": [] },
    });
    json!({
        "id": format!("pi_{name}"), "status": "succeeded", "amount": 2500, "amount_received": 2500, "currency": "eur", "created": at,
        "livemode": false, "metadata": metadata, "latest_charge": charge,
    })
}

async fn respond(
    State(account): State<Arc<Account>>,
    Query(parameters): Query<Vec<(String, String)>>,
    uri: Uri,
) -> (StatusCode, Json<Value>) {
    let values = |name: &str| -> Vec<&str> {
        let named = parameters.iter().filter(|(key, _)| key == name);
        named.map(|(_, value)| value.as_str()).collect()
    };
    let bound = |name: &str| values(name).first().map(|at| at.parse::<i64>().unwrap());
    let in_time = |object: &&Value| {
        let at = object["created"].as_i64();
        bound("created[gte]") <= at && bound("created[lte]").is_none_or(|to| at <= Some(to))
    };
    let list = |data: Vec<&Value>| {
        (
            StatusCode::OK,
            Json(json!({ "data": data, "has_more": false })),
        )
    };
    let intents = account.intents.iter();
    match uri.path().trim_start_matches("/v1/") {
        "payment_intents" => list(intents.filter(in_time).collect()),
        "charges" => list(
            intents
                .map(|one| &one["latest_charge"])
                .filter(in_time)
                .collect(),
        ),
        "refunds" | "disputes" | "checkout/sessions" => list(Vec::new()),
        "payment_intents/search" => {
            let matches = |one: &&Value| {
                let mut entries = one["metadata"].as_object().unwrap().iter();
                entries.any(|(name, value)| {
                    values("query") == [format!("metadata[\"{name}\"]:{value}")]
                })
            };
            list(intents.filter(matches).collect())
        }
        "events" if *account.access.lock().unwrap() == Events::Forbidden => {
            (StatusCode::FORBIDDEN, Json(json!({ "error": {} })))
        }
        // Two pages, so that the paging is needed.
        "events" => {
            let is_wanted =
                |event: &&Value| values("types[]").contains(&event["type"].as_str().unwrap());
            let all: Vec<&Value> = account
                .events
                .iter()
                .filter(in_time)
                .filter(is_wanted)
                .collect();
            let last = all
                .iter()
                .position(|event| values("starting_after") == [event["id"].as_str().unwrap()]);
            let start = last.map_or(0, |last| last + 1);
            let size = all.len().div_ceil(2);
            let page: Vec<&&Value> = all.iter().skip(start).take(size).collect();
            (
                StatusCode::OK,
                Json(json!({ "data": page, "has_more": start + size < all.len() })),
            )
        }
        path => {
            let id = path.strip_prefix("payment_intents/");
            match intents.into_iter().find(|one| one["id"].as_str() == id) {
                Some(one) => (StatusCode::OK, Json(one.clone())),
                None => (
                    StatusCode::NOT_FOUND,
                    Json(json!({ "error": { "code": "resource_missing" } })),
                ),
            }
        }
    }
}
