//! A payment provider in Stripe's shape: payment intents, with the fields and words of its public API reference.
//!
//! It has two addresses. The payment service is given one, the console the other, so that nobody has to believe a name
//! to know who sent what.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ::provider::{HttpProvider, Limits};
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Response, StatusCode};
use engine::clock;
use payments::ids::ProviderName;
use reqwest::Url;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// Seconds by which its search index lags behind.
const LAG: i64 = 60;
/// Most intents on one page, whatever the limit: a list is read to its end, or it proves nothing.
const PAGE: usize = 2;

/// What is odd about an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Account {
    Usual,
    /// Search is not available in its country.
    NoSearch,
    /// Its version of the API is older than `latest_charge`.
    OldVersion,
}

/// What becomes of the next intents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Card {
    Good,
    Declined,
}

/// One request, as `POST /v1/payment_intents`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    pub method: String,
    pub path: String,
    pub key: Option<String>,
}

#[derive(Debug)]
struct State {
    /// The oldest first.
    intents: Vec<Value>,
    /// What each idempotency key was sent with, and the answer.
    answers: Vec<(String, String, (u16, Value))>,
    account: Account,
    card: Card,
}

/// One of its addresses.
#[derive(Debug)]
struct Door {
    url: String,
    sent: Arc<Mutex<Vec<Sent>>>,
}

/// The provider. Its addresses end with the test's runtime.
pub struct Stripe {
    state: Arc<Mutex<State>>,
    service: Door,
    console: Door,
}

fn locked<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Stripe {
    pub async fn start() -> Self {
        let state = State {
            intents: Vec::new(),
            answers: Vec::new(),
            account: Account::Usual,
            card: Card::Good,
        };
        let state = Arc::new(Mutex::new(state));
        Self {
            service: Door::open(&state).await,
            console: Door::open(&state).await,
            state,
        }
    }

    /// Where the payment service sends its charges.
    pub fn service_url(&self) -> &str {
        &self.service.url
    }

    /// Where a console asks.
    pub fn console_url(&self) -> &str {
        &self.console.url
    }

    /// The shipped adapter, which reads a restricted key from its environment, under the name our books have for it.
    pub fn adapter(&self, name: &str) -> HttpProvider {
        let adapter = ::provider::built_in("stripe")
            .expect("the adapter")
            .named(ProviderName::new(name));
        let variable =
            |asked: &str| (asked == "UNSTUCK_STRIPE_KEY").then(|| "rk_test_1".to_owned());
        let limits = Limits {
            per_second: 500,
            ..Limits::default()
        };
        HttpProvider::open(adapter.at(self.console_url()), &variable, limits).expect("an adapter")
    }

    /// Everything it knows, in place of what it knew.
    pub fn holds(&self, intents: Vec<Value>, account: Account) {
        let mut state = locked(&self.state);
        (state.intents, state.account) = (intents, account);
    }

    pub fn next_card(&self, card: Card) {
        locked(&self.state).card = card;
    }

    pub fn intents_of(&self, order: &str) -> Vec<Value> {
        let state = locked(&self.state);
        state
            .intents
            .iter()
            .filter(|one| one["metadata"]["order_id"] == order)
            .cloned()
            .collect()
    }

    /// What the service sent to change something.
    pub fn posted(&self) -> Vec<Sent> {
        locked(&self.service.sent)
            .iter()
            .filter(|sent| sent.method != "GET")
            .cloned()
            .collect()
    }

    /// Looks at what consoles sent. How many requests that were.
    #[track_caller]
    pub fn only_read_by_consoles(&self) -> usize {
        let sent = locked(&self.console.sent);
        let more: Vec<&Sent> = sent.iter().filter(|sent| sent.method != "GET").collect();
        assert!(more.is_empty(), "a console sent more than GET: {more:?}");
        sent.len()
    }
}

impl Door {
    async fn open(state: &Arc<Mutex<State>>) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let sent = Arc::new(Mutex::new(Vec::new()));
        let (log, state) = (Arc::clone(&sent), Arc::clone(state));
        let router = Router::new().fallback(move |request: Request| {
            answer(Arc::clone(&state), Arc::clone(&log), request)
        });
        tokio::spawn(async move { axum::serve(listener, router).await });
        Self { url, sent }
    }
}

async fn answer(
    state: Arc<Mutex<State>>,
    log: Arc<Mutex<Vec<Sent>>>,
    request: Request,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, 64 * 1024).await.expect("a body");
    let key = head
        .headers
        .get("idempotency-key")
        .map(|key| key.to_str().expect("a key").to_owned());
    let (method, path) = (head.method.to_string(), head.uri.path().to_owned());
    locked(&log).push(Sent {
        method: method.clone(),
        path: path.clone(),
        key: key.clone(),
    });
    let (query, form) = (
        Fields::from_text(head.uri.query().unwrap_or_default()),
        Fields::from_text(&String::from_utf8_lossy(&body)),
    );
    let mut state = locked(&state);
    let steps: Vec<&str> = path
        .trim_start_matches("/v1/payment_intents")
        .split('/')
        .filter(|step| !step.is_empty())
        .collect();
    let (status, json) = match (method.as_str(), steps.as_slice()) {
        ("POST", []) => state.create(&form, &key.expect("an idempotency key")),
        ("POST", [id, "cancel"]) => state.cancel(id),
        ("GET", _) if state.account == Account::OldVersion && query.expands() => error(
            400,
            None,
            "This property cannot be expanded (latest_charge).",
        ),
        ("GET", ["v1", "charges"]) => state.list_charges(&query),
        ("GET", ["v1", "charges", id]) => match state.charges().find(|one| one["id"] == *id) {
            Some(found) => (200, found),
            None => error(404, Some("resource_missing"), "No such charge"),
        },
        ("GET", ["v1", "refunds" | "disputes"] | ["v1", "checkout", "sessions"]) => {
            (200, query.page("list", &[], None))
        }
        ("GET", ["search"]) => state.search(&query),
        ("GET", []) => state.list(&query),
        ("GET", [id]) => match state.intents.iter().find(|one| one["id"] == *id) {
            Some(found) => (200, query.shown(found)),
            None => error(404, Some("resource_missing"), "No such payment_intent"),
        },
        _ => error(405, None, "Method not allowed"),
    };
    let response = Response::builder().status(StatusCode::from_u16(status).expect("a status"));
    response
        .header("content-type", "application/json")
        .body(Body::from(json.to_string()))
        .expect("an answer")
}

fn error(status: u16, code: Option<&str>, message: &str) -> (u16, Value) {
    (
        status,
        json!({"error": {"code": code, "message": message, "type": "invalid_request_error"}}),
    )
}

/// The fields of a query or a form.
struct Fields(Vec<(String, String)>);

impl Fields {
    fn from_text(text: &str) -> Self {
        let url = Url::parse(&format!("http://fields/?{text}")).expect("fields");
        Self(url.query_pairs().into_owned().collect())
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
    }

    fn expands(&self) -> bool {
        self.0
            .iter()
            .any(|(name, value)| name == "expand[]" && value.contains("latest_charge"))
    }

    /// An intent as it is told: a charge that nobody asked to be expanded is its id.
    fn shown(&self, intent: &Value) -> Value {
        let mut shown = intent.clone();
        if !self.expands() && shown["latest_charge"].is_object() {
            shown["latest_charge"] = shown["latest_charge"]["id"].clone();
        }
        shown
    }

    /// The page after the one that ended with intent `after`.
    fn page(&self, object: &str, all: &[&Value], after: Option<&str>) -> Value {
        let from = after
            .and_then(|last| all.iter().position(|one| one["id"] == last))
            .map_or(0, |last| last + 1);
        let limit = self
            .get("limit")
            .map_or(10, |limit| limit.parse().expect("a limit"))
            .min(PAGE);
        let page: Vec<Value> = all[from..]
            .iter()
            .take(limit)
            .map(|one| self.shown(one))
            .collect();
        let has_more = from + page.len() < all.len();
        let next_page = page
            .last()
            .filter(|_| has_more)
            .map(|last| last["id"].clone());
        match object {
            "list" => {
                json!({"object": object, "has_more": has_more, "url": "/v1/payment_intents", "data": page})
            }
            _ => {
                json!({"object": object, "has_more": has_more, "next_page": next_page, "data": page})
            }
        }
    }
}

impl State {
    /// A second request with the same key gets the answer of the first.
    fn create(&mut self, form: &Fields, key: &str) -> (u16, Value) {
        let asked = format!("{:?}", form.0);
        if let Some((_, before, answer)) = self.answers.iter().find(|(known, ..)| known == key) {
            return if *before == asked {
                answer.clone()
            } else {
                error(
                    400,
                    None,
                    "Keys for idempotent requests can only be used with the same parameters",
                )
            };
        }
        let amount: i64 = form
            .get("amount")
            .expect("an amount")
            .parse()
            .expect("a number");
        let metadata: serde_json::Map<String, Value> =
            ["payment_id", "order_id", "idempotency_key"]
                .into_iter()
                .filter_map(|name| {
                    Some((
                        name.to_owned(),
                        json!(form.get(&format!("metadata[{name}]"))?),
                    ))
                })
                .collect();
        let name = format!("new{}", self.intents.len());
        let mut intent = intent(&name, amount, "succeeded");
        intent["created"] = json!(clock::now().0.timestamp());
        intent["currency"] = json!(form.get("currency").expect("a currency"));
        intent["metadata"] = Value::Object(metadata);
        let answer = match self.card {
            Card::Good => (200, Fields(vec![]).shown(&intent)),
            Card::Declined => {
                intent["status"] = json!("requires_payment_method");
                (intent["amount_received"], intent["latest_charge"]) = (json!(0), Value::Null);
                let why = json!({"type": "card_error", "code": "card_declined", "decline_code": "insufficient_funds", "message": "Your card has insufficient funds."});
                intent["last_payment_error"] = why.clone();
                let mut told = why;
                told["payment_intent"] = intent.clone();
                (402, json!({"error": told}))
            }
        };
        self.intents.push(intent);
        self.answers.push((key.to_owned(), asked, answer.clone()));
        answer
    }

    /// An intent that took money is refunded, never cancelled.
    fn cancel(&mut self, id: &str) -> (u16, Value) {
        let Some(intent) = self.intents.iter_mut().find(|one| one["id"] == id) else {
            return error(404, Some("resource_missing"), "No such payment_intent");
        };
        if intent["amount_received"] != 0 {
            return error(
                400,
                Some("payment_intent_unexpected_state"),
                "You cannot cancel this PaymentIntent",
            );
        }
        intent["status"] = json!("canceled");
        (200, intent.clone())
    }

    fn search(&self, query: &Fields) -> (u16, Value) {
        if self.account == Account::NoSearch {
            return error(400, None, "Search is not available for your account.");
        }
        let asked = query.get("query").expect("a query");
        let (field, value) = asked
            .trim_start_matches("metadata[\"")
            .split_once("\"]:")
            .expect("a field and a value");
        let indexed = clock::now().0.timestamp() - LAG;
        let found = |one: &&Value| {
            one["metadata"][field] == value.trim_matches('"')
                && one["created"].as_i64().expect("a time") <= indexed
        };
        let all: Vec<&Value> = self.intents.iter().rev().filter(found).collect();
        (200, query.page("search_result", &all, query.get("page")))
    }

    /// The charges of the intents, the oldest first.
    fn charges(&self) -> impl Iterator<Item = Value> {
        let charged = self
            .intents
            .iter()
            .filter(|one| one["latest_charge"].is_object());
        charged.map(|intent| {
            let mut charge = intent["latest_charge"].clone();
            for field in ["amount", "currency", "created", "livemode", "metadata"] {
                charge[field] = intent[field].clone();
            }
            charge["amount_captured"] = intent["amount_received"].clone();
            charge["payment_intent"] = intent["id"].clone();
            charge
        })
    }

    fn list(&self, query: &Fields) -> (u16, Value) {
        Self::by_time(&self.intents, query)
    }

    fn list_charges(&self, query: &Fields) -> (u16, Value) {
        Self::by_time(&self.charges().collect::<Vec<_>>(), query)
    }

    /// Consistent at once, the newest first.
    fn by_time(objects: &[Value], query: &Fields) -> (u16, Value) {
        let bound = |name: &str, none: i64| {
            query
                .get(name)
                .map_or(none, |at| at.parse().expect("a time"))
        };
        let time = bound("created[gte]", i64::MIN)..=bound("created[lte]", i64::MAX);
        let all: Vec<&Value> = objects
            .iter()
            .rev()
            .filter(|one| time.contains(&one["created"].as_i64().expect("a time")))
            .collect();
        (200, query.page("list", &all, query.get("starting_after")))
    }
}

/// A payment intent of 40 minutes ago, made by payment `pay_NAME` of order `ord_NAME`.
pub fn intent(name: &str, amount: i64, status: &str) -> Value {
    let received = if status == "succeeded" { amount } else { 0 };
    let charge = json!({
        "id": format!("ch_{name}"), "amount": amount, "amount_captured": received, "amount_refunded": 0,
        "captured": received > 0, "disputed": false, "status": "succeeded", "refunds": {"object": "list", "data": []},
    });
    json!({
        "id": format!("pi_{name}"), "object": "payment_intent", "amount": amount, "amount_received": received,
        "currency": "eur", "created": clock::now().0.timestamp() - 2_398, "livemode": false, "status": status,
        "last_payment_error": null,
        "metadata": {"payment_id": format!("pay_{name}"), "order_id": format!("ord_{name}"), "idempotency_key": format!("pay:shop:k_{name}")},
        "latest_charge": if ["succeeded", "requires_capture"].contains(&status) { charge } else { Value::Null },
    })
}
