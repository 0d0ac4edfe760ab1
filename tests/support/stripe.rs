//! A mock of Stripe's API, with objects that a test can change at any moment.
//!
//! The product and the payment service get different addresses, so the sender of every request is known.

mod account;
mod read;
mod write;

use std::sync::{Arc, Mutex, MutexGuard};

use ::provider::{HttpProvider, ProviderRequestLimits};
use engine::clock;
use payments::ids::ProviderName;
use serde_json::{Value, json};

use super::http::{MockServer, Request, Response};
use account::Account;

/// A reason for which read requests fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Outage,
    /// The API key may not read the paths that contain this text.
    Forbidden(&'static str),
    /// The paths that contain this text get a server error.
    Failing(&'static str),
    /// The API key may read nothing of this connected account.
    NoAccess(&'static str),
    /// Search is not available in the account's country.
    NoSearch,
    /// The account's API version is older than `latest_charge`.
    OldVersion,
}

/// The card with which the service's payments are made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Card {
    Good,
    Declined,
}

#[derive(Clone)]
pub struct Stripe {
    account: Arc<Mutex<Account>>,
    /// Each request of the product locks this before it reads the account.
    turn: Arc<Mutex<()>>,
    for_product: MockServer,
    for_service: MockServer,
}

impl Stripe {
    pub async fn start() -> Self {
        let account = Arc::new(Mutex::new(Account::default()));
        let turn = Arc::new(Mutex::new(()));
        let (shared, shared_turn) = (Arc::clone(&account), Arc::clone(&turn));
        let for_product = MockServer::start(move |request| {
            let _turn = shared_turn.lock().unwrap();
            read::respond(&shared.lock().unwrap(), request)
        })
        .await;
        let shared = Arc::clone(&account);
        let for_service =
            MockServer::start(move |request| write::respond(&mut shared.lock().unwrap(), request))
                .await;
        Self {
            account,
            turn,
            for_product,
            for_service,
        }
    }

    /// Makes the product's requests wait until the returned lock is dropped, so that they see several changes as one.
    pub fn hold_requests(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().unwrap()
    }

    /// Shortens the pages, so that even a few objects need paging.
    pub fn with_page_size(self, objects: usize) -> Self {
        self.account().page_size = objects;
        self
    }

    /// Sets the age at which an object appears in search results.
    pub fn with_search_lag(self, seconds: i64) -> Self {
        self.account().search_lag = seconds;
        self
    }

    /// Returns the product's address, which only accepts GET.
    pub fn url(&self) -> &str {
        self.for_product.url()
    }

    /// Returns the payment service's address, which also accepts payments.
    pub fn service_url(&self) -> &str {
        self.for_service.url()
    }

    /// Opens the built-in adapter on this mock, under the given provider name.
    pub fn adapter(&self, name: &str) -> HttpProvider {
        self.configured(name, "")
    }

    /// The same, with lines of `[providers.NAME]`.
    pub fn configured(&self, name: &str, settings: &str) -> HttpProvider {
        let mut adapter = ::provider::built_in_adapter("stripe")
            .unwrap()
            .with_provider_name(ProviderName::new(name));
        tomlfile::read(settings, |section: ::provider::ProviderSection, at| {
            section.apply(&mut adapter, at);
        })
        .unwrap();
        let variable = |name: &str| (name == "UNSTUCK_STRIPE_KEY").then(|| "rk_test_1".to_owned());
        let limits = ProviderRequestLimits {
            per_second: 500,
            ..ProviderRequestLimits::default()
        };
        HttpProvider::open(adapter.with_base_address(self.url()), &variable, limits).unwrap()
    }

    pub fn set_fault(&self, fault: Option<Fault>) {
        self.account().fault = fault;
    }

    pub fn set_card(&self, card: Card) {
        self.account().card = card;
    }

    /// Adds an object, whose kind follows from the prefix of its id. The field `account` puts it on a connected account.
    pub fn add(&self, object: Value) {
        self.account().add(object);
    }

    /// Adds a connected account to the platform's list.
    pub fn connect(&self, account: &str) {
        self.add(json!({"id": account, "object": "account", "created": 0}));
    }

    /// Replaces all objects.
    pub fn set_objects(&self, objects: Vec<Value>) {
        let mut account = self.account();
        account.objects.clear();
        for object in objects {
            account.add(object);
        }
    }

    pub fn object(&self, id: &str) -> Value {
        self.account().find(id).expect(id).clone()
    }

    pub fn intents_of(&self, order: &str) -> Vec<Value> {
        let account = self.account();
        let intents = account.with_prefix("pi_");
        intents
            .filter(|intent| intent["metadata"]["order_id"] == order)
            .cloned()
            .collect()
    }

    pub fn change(&self, id: &str, fields: &Value) {
        let mut account = self.account();
        let object = account.find_mut(id).expect(id);
        *object = with_fields(object.take(), fields);
    }

    /// Changes both `pi_NAME` and its charge `ch_NAME`.
    pub fn change_both(&self, name: &str, fields: &Value) {
        self.change(&format!("pi_{name}"), fields);
        self.change(&format!("ch_{name}"), fields);
    }

    /// Adds a successful refund to `ch_NAME`.
    pub fn refund(&self, name: &str, amount: i64) {
        let mut account = self.account();
        let charge = account.find_mut(&format!("ch_{name}")).expect(name);
        let total = charge["amount_refunded"].as_i64().unwrap() + amount;
        let refund = json!({
            "id": format!("re_{name}_{total}"), "object": "refund", "status": "succeeded", "amount": amount,
            "currency": charge["currency"], "created": seconds_ago(0), "charge": charge["id"],
            "payment_intent": charge["payment_intent"], "account": charge["account"],
        });
        charge["amount_refunded"] = json!(total);
        charge["refunded"] = json!(charge["amount"] == total);
        charge["refunds"]["data"]
            .as_array_mut()
            .unwrap()
            .push(refund.clone());
        account.add(refund);
    }

    /// Turns the payment `pi_NAME` into a direct debit that is still in progress.
    pub fn set_processing(&self, name: &str) {
        let intent = json!({"status": "processing", "amount_received": 0});
        self.change(&format!("pi_{name}"), &intent);
        let charge = json!({"status": "pending", "paid": false});
        self.change(&format!("ch_{name}"), &charge);
    }

    /// Turns the payment `pi_NAME` into a declined attempt.
    pub fn decline(&self, name: &str) {
        let intent = json!({"status": "requires_payment_method", "amount_received": 0});
        self.change(&format!("pi_{name}"), &intent);
        let charge =
            json!({"status": "failed", "paid": false, "captured": false, "amount_captured": 0});
        self.change(&format!("ch_{name}"), &charge);
    }

    /// Returns the number of the product's requests since the last call, and asserts that all were GET.
    #[track_caller]
    pub fn take_requests(&self) -> usize {
        let requests = self.for_product.take_requests();
        for request in &requests {
            assert_eq!(request.method, "GET", "{request:?}");
        }
        requests.len()
    }

    /// Returns how many of the product's requests since the last call had this path.
    pub fn take_requests_to(&self, path: &str) -> usize {
        let requests = self.for_product.take_requests();
        requests
            .iter()
            .filter(|request| request.path == path)
            .count()
    }

    /// Returns how many of the product's requests since the last call were made on a connected account.
    pub fn take_requests_on_connected_accounts(&self) -> usize {
        let requests = self.for_product.take_requests();
        let is_connected = |request: &&Request| request.header("stripe-account").is_some();
        requests.iter().filter(is_connected).count()
    }

    /// Returns how many of the product's requests since the last call listed the events of this type.
    pub fn take_requests_for_events(&self, kind: &str) -> usize {
        let requests = self.for_product.take_requests();
        let lists_kind =
            |request: &&Request| request.query.values("types[]").any(|asked| asked == kind);
        requests.iter().filter(lists_kind).count()
    }

    /// Returns the service's requests other than GET since the last call.
    pub fn take_service_writes(&self) -> Vec<Request> {
        let mut requests = self.for_service.take_requests();
        requests.retain(|request| request.method != "GET");
        requests
    }

    /// Answers a request of the product that another server has received.
    pub fn respond(&self, request: &Request) -> Response {
        read::respond(&self.account(), request)
    }

    fn account(&self) -> MutexGuard<'_, Account> {
        self.account.lock().unwrap()
    }
}

/// Builds `pi_NAME`, a payment intent of 40 minutes ago for payment `pay_NAME` of order `ord_NAME`.
/// If it is paid or authorised, `latest_charge` holds its charge `ch_NAME`.
pub fn intent(name: &str, amount: i64, status: &str) -> Value {
    let received = if status == "succeeded" { amount } else { 0 };
    let charge = json!({
        "id": format!("ch_{name}"), "object": "charge", "status": "succeeded", "paid": true, "captured": received > 0,
        "amount": amount, "amount_captured": received, "amount_refunded": 0, "refunded": false, "disputed": false,
        "refunds": {"object": "list", "data": [], "has_more": false},
    });
    json!({
        "id": format!("pi_{name}"), "object": "payment_intent", "amount": amount, "amount_received": received,
        "currency": "eur", "created": seconds_ago(2_398), "livemode": false, "status": status,
        "last_payment_error": null,
        "metadata": {"payment_id": format!("pay_{name}"), "order_id": format!("ord_{name}"), "idempotency_key": format!("pay:shop:k_{name}")},
        "latest_charge": if ["succeeded", "requires_capture"].contains(&status) { charge } else { Value::Null },
    })
}

/// Adds or replaces top-level fields of an object.
pub fn with_fields(mut object: Value, fields: &Value) -> Value {
    for (name, value) in fields.as_object().unwrap() {
        object[name] = value.clone();
    }
    object
}

/// Returns a Unix time for the field `created`.
pub fn seconds_ago(seconds: i64) -> i64 {
    clock::now().0.timestamp() - seconds
}

fn error(status: u16, code: Option<&str>, message: &str) -> Response {
    (status, json!({"error": {"code": code, "message": message}}))
}

fn not_found() -> Response {
    error(404, Some("resource_missing"), "No such object")
}
