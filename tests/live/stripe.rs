//! A Stripe account on loopback that only reads, and counts its requests.

use std::sync::{Arc, Mutex, MutexGuard};

use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::{Json, Router};
use engine::clock;
use serde_json::{Value, json};

#[derive(Default)]
pub struct Account {
    /// Every object, with the connected account that holds it under `account`.
    pub objects: Vec<Value>,
    pub requests: Vec<String>,
    pub is_down: bool,
}

#[derive(Clone)]
pub struct Stripe {
    pub url: String,
    account: Arc<Mutex<Account>>,
}

pub fn seconds_ago(seconds: i64) -> i64 {
    clock::now().0.timestamp() - seconds
}

fn merge(object: &mut Value, fields: &Value) {
    for (name, value) in fields.as_object().unwrap() {
        object[name] = value.clone();
    }
}

impl Stripe {
    pub async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stripe = Self {
            url: format!("http://{}", listener.local_addr().unwrap()),
            account: Arc::default(),
        };
        let routes = Router::new()
            .fallback(axum::routing::get(respond))
            .with_state(stripe.clone());
        tokio::spawn(axum::serve(listener, routes).into_future());
        stripe
    }

    pub fn account(&self) -> MutexGuard<'_, Account> {
        self.account.lock().unwrap()
    }

    /// Returns the number of requests since this was last asked.
    pub fn take_requests(&self) -> usize {
        std::mem::take(&mut self.account().requests).len()
    }

    /// Adds the payment intent `pi_NAME` of EUR 5.00, which nobody has paid.
    pub fn intent(&self, name: &str, order: Option<u32>, ago: i64) {
        let metadata = order.map_or(
            json!({}),
            |order| json!({"order_id": format!("ord-{order}")}),
        );
        self.account().objects.push(json!({
            "id": format!("pi_{name}"), "object": "payment_intent", "status": "requires_payment_method", "amount": 500,
            "amount_received": 0, "currency": "eur", "created": seconds_ago(ago), "livemode": false, "metadata": metadata,
            "latest_charge": null,
        }));
    }

    /// Adds `pi_NAME` with its successful charge `ch_NAME`.
    pub fn pay(&self, name: &str, order: Option<u32>, ago: i64) {
        self.intent(name, order, ago);
        let objects = &mut self.account().objects;
        let intent = objects.last_mut().unwrap();
        let paid = json!({"status": "succeeded", "amount_received": 500, "latest_charge": format!("ch_{name}")});
        merge(intent, &paid);
        let charge = json!({
            "id": format!("ch_{name}"), "object": "charge", "status": "succeeded", "paid": true, "captured": true, "amount": 500,
            "amount_captured": 500, "amount_refunded": 0, "refunded": false, "disputed": false, "currency": "eur",
            "created": intent["created"], "livemode": false, "metadata": intent["metadata"], "payment_intent": intent["id"],
            "refunds": {"object": "list", "data": [], "has_more": false},
        });
        objects.push(charge);
    }

    pub fn change(&self, id: &str, fields: &Value) {
        let objects = &mut self.account().objects;
        merge(
            objects.iter_mut().find(|one| one["id"] == id).unwrap(),
            fields,
        );
    }

    /// Changes both the intent and its charge.
    pub fn change_both(&self, name: &str, fields: &Value) {
        self.change(&format!("pi_{name}"), fields);
        self.change(&format!("ch_{name}"), fields);
    }

    pub fn refund(&self, name: &str, amount: i64) {
        let refund = json!({
            "id": format!("re_{name}_{amount}"), "object": "refund", "status": "succeeded", "amount": amount, "currency": "eur",
            "created": seconds_ago(0), "charge": format!("ch_{name}"), "payment_intent": format!("pi_{name}"),
        });
        let refunds = json!({"object": "list", "data": [refund], "has_more": false});
        let fields =
            json!({"amount_refunded": amount, "refunded": amount == 500, "refunds": refunds});
        self.change(&format!("ch_{name}"), &fields);
        self.account().objects.push(refund);
    }

    /// Makes a payment a direct debit that is still under way.
    pub fn process(&self, name: &str) {
        let intent = json!({"status": "processing", "amount_received": 0});
        self.change(&format!("pi_{name}"), &intent);
        self.change(
            &format!("ch_{name}"),
            &json!({"status": "pending", "paid": false}),
        );
    }

    pub fn decline(&self, name: &str) {
        let intent = json!({"status": "requires_payment_method", "amount_received": 0});
        self.change(&format!("pi_{name}"), &intent);
        let charge =
            json!({"status": "failed", "paid": false, "captured": false, "amount_captured": 0});
        self.change(&format!("ch_{name}"), &charge);
    }
}

async fn respond(
    State(stripe): State<Stripe>,
    Query(query): Query<Vec<(String, String)>>,
    uri: Uri,
    headers: HeaderMap,
) -> (StatusCode, Json<Value>) {
    let mut account = stripe.account();
    account.requests.push(uri.to_string());
    if account.is_down {
        let error = json!({"error": {"message": "down"}});
        return (StatusCode::SERVICE_UNAVAILABLE, Json(error));
    }
    let path = uri.path().trim_start_matches("/v1/");
    let path = path.replace("checkout/sessions", "checkout.sessions");
    let (kind, id) = path.split_once('/').unwrap_or((&path, ""));
    let connected = headers.get("Stripe-Account").map(|id| id.to_str().unwrap());
    let of_kind = |one: &&Value| {
        one["object"] == kind.trim_end_matches('s') && one["account"].as_str() == connected
    };
    let mut found: Vec<&Value> = account.objects.iter().filter(of_kind).collect();
    let parameter = |name: &str| {
        let pair = query.iter().find(|(key, _)| key == name);
        pair.map(|(_, value)| value.as_str())
    };
    let expanded = |one: &Value| {
        let mut one = one.clone();
        for (_, path) in query.iter().filter(|(key, _)| key.starts_with("expand")) {
            let fields: Vec<&str> = path.trim_start_matches("data.").split('.').collect();
            expand(&mut one, &fields, &account.objects);
        }
        one
    };
    if !["", "search"].contains(&id) {
        let missing = json!({"error": {"code": "resource_missing", "message": "No such object"}});
        return match found.iter().find(|one| one["id"] == id) {
            Some(one) => (StatusCode::OK, Json(expanded(one))),
            None => (StatusCode::NOT_FOUND, Json(missing)),
        };
    }
    let bound = |name, default| parameter(name).map_or(default, |text| text.parse().unwrap());
    let times = bound("created[gte]", 0)..=bound("created[lte]", i64::MAX);
    found.retain(|one| id.is_empty() && times.contains(&one["created"].as_i64().unwrap()));
    for field in ["payment_intent", "charge"] {
        found.retain(|one| parameter(field).is_none_or(|wanted| one[field] == wanted));
    }
    found.sort_by_key(|one| -one["created"].as_i64().unwrap());
    if let Some(last) = parameter("starting_after") {
        found.drain(..=found.iter().position(|one| one["id"] == last).unwrap());
    }
    let limit = usize::try_from(bound("limit", 10)).unwrap();
    let page: Vec<Value> = found.iter().take(limit).map(|one| expanded(one)).collect();
    let list = json!({"object": "list", "data": page, "has_more": found.len() > limit});
    (StatusCode::OK, Json(list))
}

fn expand(object: &mut Value, fields: &[&str], all: &[Value]) {
    let Some((field, rest)) = fields.split_first() else {
        return;
    };
    let Some(value) = object.get_mut(field) else {
        return;
    };
    if let Some(named) = all.iter().find(|one| one["id"] == *value) {
        *value = named.clone();
    }
    expand(value, rest, all);
}
