//! The state of the Stripe mock.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Card, Fault, with_fields};
use crate::support::http::{Parameters, Response};

pub struct Account {
    /// Objects of every kind, which refer to each other by id.
    pub objects: Vec<Value>,
    /// The first form that each idempotency key was sent with, and its response.
    pub idempotency_keys: BTreeMap<String, (Parameters, Response)>,
    pub fault: Option<Fault>,
    pub card: Card,
    /// The most objects on one page, whatever limit is requested.
    pub page_size: usize,
    /// The seconds by which the search index lags. Lists do not lag.
    pub search_lag: i64,
}

impl Default for Account {
    fn default() -> Self {
        Self {
            objects: Vec::new(),
            idempotency_keys: BTreeMap::new(),
            fault: None,
            card: Card::Good,
            page_size: 100,
            search_lag: 60,
        }
    }
}

impl Account {
    /// Stores an object. An expanded `latest_charge` is stored separately, with defaults from its payment intent.
    pub fn add(&mut self, mut object: Value) {
        if object["latest_charge"].is_object() {
            let mut defaults = json!({"payment_intent": object["id"]});
            for field in ["account", "created", "currency", "livemode", "metadata"] {
                defaults[field] = object[field].clone();
            }
            let charge = with_fields(defaults, &object["latest_charge"]);
            object["latest_charge"] = charge["id"].clone();
            self.objects.push(charge);
        }
        self.objects.push(object);
    }

    pub fn find(&self, id: &str) -> Option<&Value> {
        self.objects.iter().find(|object| object["id"] == id)
    }

    pub fn find_mut(&mut self, id: &str) -> Option<&mut Value> {
        self.objects.iter_mut().find(|object| object["id"] == id)
    }

    pub fn with_prefix(&self, prefix: &'static str) -> impl Iterator<Item = &Value> {
        self.objects.iter().filter(move |object| {
            let id = object["id"].as_str().unwrap();
            // A payment without a card is a charge too.
            id.starts_with(prefix) || (prefix == "ch_" && id.starts_with("py_"))
        })
    }
}
