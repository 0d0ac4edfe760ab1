//! A Stripe account on loopback that holds any objects: retrieve, list by time or by payment intent, and search by metadata.

use std::sync::{Arc, Mutex};

use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::routing::get;
use axum::{Json, Router};
use engine::clock;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// Each route, and the prefix of the ids that it lists.
const ROUTES: [(&str, &str); 7] = [
    ("/v1/payment_intents", "pi_"),
    ("/v1/charges", "ch_"),
    ("/v1/checkout/sessions", "cs_"),
    ("/v1/invoices", "in_"),
    ("/v1/payouts", "po_"),
    ("/v1/refunds", "re_"),
    ("/v1/disputes", "dp_"),
];

#[derive(Default)]
struct Contents {
    objects: Vec<Value>,
    requests: Vec<String>,
    /// The key may not read the paths that contain this.
    forbidden: Option<&'static str>,
}

pub struct Account {
    pub address: String,
    contents: Arc<Mutex<Contents>>,
}

impl Account {
    pub async fn start() -> Self {
        let contents = Arc::default();
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(get(respond));
        let router = router.with_state(Arc::clone(&contents));
        tokio::spawn(async move { axum::serve(listener, router).await });
        Self { address, contents }
    }

    /// Adds an object of EUR 49.00 that was made so many minutes ago. `account` among its fields puts it on a connected account.
    pub fn add(&self, id: &str, minutes_ago: i64, fields: &Value) -> Value {
        let mut object = json!({
            "id": id, "created": clock::now().0.timestamp() - 60 * minutes_ago, "livemode": false, "metadata": {},
            "currency": "eur", "amount": 4900, "amount_total": 4900, "amount_due": 4900, "status": "succeeded",
        });
        for (name, value) in fields.as_object().unwrap() {
            object[name] = value.clone();
        }
        self.contents.lock().unwrap().objects.push(object.clone());
        object
    }

    /// Adds `pi_NAME` and its charge `ch_NAME`, which both get the fields.
    pub fn pay(&self, name: &str, minutes_ago: i64, fields: &Value) {
        self.pay_late(name, minutes_ago, minutes_ago, fields);
    }

    pub fn pay_late(&self, name: &str, made_ago: i64, paid_ago: i64, fields: &Value) {
        let mut of_charge = fields.clone();
        of_charge["payment_intent"] = json!(format!("pi_{name}"));
        let mut of_intent = fields.clone();
        of_intent["latest_charge"] = self.add(&format!("ch_{name}"), paid_ago, &of_charge);
        self.add(&format!("pi_{name}"), made_ago, &of_intent);
    }

    pub fn forbid(&self, path: &'static str) {
        self.contents.lock().unwrap().forbidden = Some(path);
    }

    /// The requests since the last call.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.contents.lock().unwrap().requests)
    }
}

async fn respond(
    State(contents): State<Arc<Mutex<Contents>>>,
    uri: Uri,
    Query(parameters): Query<Vec<(String, String)>>,
    headers: HeaderMap,
) -> (StatusCode, Json<Value>) {
    let mut contents = contents.lock().unwrap();
    contents.requests.push(uri.to_string());
    let error = |status, code: &str| (status, Json(json!({"error": {"code": code}})));
    let path = uri.path();
    let route = ROUTES.iter().find(|(route, _)| path.starts_with(route));
    let is_forbidden = contents.forbidden.is_some_and(|part| path.contains(part));
    let Some((route, prefix)) = route.filter(|_| !is_forbidden) else {
        return error(StatusCode::FORBIDDEN, "forbidden");
    };
    let account = headers.get("stripe-account").map(|id| id.to_str().unwrap());
    let mut objects = contents.objects.iter().filter(|one| {
        one["id"].as_str().unwrap().starts_with(prefix) && one["account"].as_str() == account
    });
    let id = path.trim_start_matches(route).trim_start_matches('/');
    if !["", "search"].contains(&id) {
        return match objects.find(|one| one["id"] == id) {
            Some(found) => (StatusCode::OK, Json(found.clone())),
            None => error(StatusCode::NOT_FOUND, "resource_missing"),
        };
    }
    let passes = |one: &Value, (name, value): &(String, String)| match name.as_str() {
        "created[gte]" => one["created"].as_i64() >= value.parse().ok(),
        "created[lte]" => one["created"].as_i64() <= value.parse().ok(),
        "payment_intent" | "charge" => one[name] == *value,
        "query" => {
            let parts: Vec<&str> = value.split('"').collect();
            one["metadata"][parts[1]] == parts[3]
        }
        _ => true,
    };
    let mut data: Vec<&Value> = objects
        .filter(|one| parameters.iter().all(|filter| passes(one, filter)))
        .collect();
    data.sort_by_key(|one| std::cmp::Reverse(one["created"].as_i64()));
    (
        StatusCode::OK,
        Json(json!({"data": data, "has_more": false})),
    )
}
