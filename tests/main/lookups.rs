//! Lookups on a shop that has its own ids, metadata names and accounts: PostgreSQL, and the Stripe adapter over HTTP.

mod calibration;
mod declines;
mod lists;
mod objects;
mod ownership;

use std::sync::Arc;

use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::lookup::LookupPurpose;
use engine::lookup::ask_provider::{ProviderRole, ask_provider_about_payments};
use engine::service_store::ServiceStore;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::ids::{Operator, RecordId};
use payments::query::ProviderLookUpQuery;
use provider::HttpProvider;
use serde_json::{Value, json};

use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::Ground;
use crate::support::stripe::{Stripe, seconds_ago, with_fields};

const TABLES: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.orders (id integer PRIMARY KEY, code text NOT NULL);
    CREATE TABLE shop.payments (
      id integer PRIMARY KEY, order_id integer NOT NULL, token text NOT NULL, cents bigint NOT NULL, state text NOT NULL,
      psp_id text, seller text, made timestamptz NOT NULL);
    GRANT USAGE ON SCHEMA shop TO PUBLIC;
    GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC";

const MAPPING: &str = r#"
    [schemas.shop.tables.orders]
    from = "shop.orders"
    id = "id"
    code = "code"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    reference = "token"
    amount = "cents"
    amount_unit = "minor"
    currency = { value = "EUR" }
    status = "state"
    open = ["new"]
    succeeded = ["paid"]
    failed = ["declined"]
    provider = { value = "stripe" }
    provider_account = "seller"
    provider_ref = "psp_id"
    created_at = "made"
"#;

/// Everything costs EUR 49.00 here. Payment N is for order 100 + N, whose code is `CODE-N`, and has the token `token-N`.
struct Shop {
    ground: Ground,
    stripe: Stripe,
    store: Arc<ServiceStore>,
}

impl Shop {
    async fn open() -> Self {
        let built = ShopBuilder::new(TABLES, MAPPING).await;
        Self {
            store: built.store(),
            ground: built.ground,
            stripe: Stripe::start().await,
        }
    }

    async fn add_row(&mut self, number: i32, state: &str, stored: &str, minutes_ago: i64) {
        let rows = format!(
            "INSERT INTO shop.orders VALUES (100 + {number}, 'CODE-{number}');
             INSERT INTO shop.payments VALUES ({number}, 100 + {number}, 'token-{number}', 4900, '{state}', '{stored}', NULL,
               now() - interval '{minutes_ago} minutes')"
        );
        self.ground.run(&rows).await;
    }

    /// Adds an object of EUR 49.00 at the provider.
    fn add_object(&self, id: &str, minutes_ago: i64, fields: &Value) {
        let defaults = json!({
            "id": id, "created": seconds_ago(60 * minutes_ago), "livemode": false, "metadata": {},
            "currency": "eur", "amount": 4900, "amount_total": 4900, "amount_due": 4900, "status": "succeeded",
        });
        self.stripe.add(with_fields(defaults, fields));
    }

    /// Adds `pi_NAME` and its charge `ch_NAME`, which both get the fields.
    fn pay(&self, name: &str, minutes_ago: i64, fields: &Value) {
        self.pay_late(name, minutes_ago, minutes_ago, fields);
    }

    fn pay_late(&self, name: &str, made_ago: i64, paid_ago: i64, fields: &Value) {
        let (intent, charge) = (format!("pi_{name}"), format!("ch_{name}"));
        let of_intent = with_fields(json!({"latest_charge": charge}), fields);
        self.add_object(&intent, made_ago, &of_intent);
        let of_charge = with_fields(json!({"payment_intent": intent}), fields);
        self.add_object(&charge, paid_ago, &of_charge);
    }

    fn provider(&self) -> HttpProvider {
        self.stripe.adapter("stripe")
    }

    /// Looks a payment up, with a provider that has learned nothing yet.
    async fn look_up(&self, number: i32) -> Evidence {
        self.look_up_at(&Arc::new(self.provider()), number).await
    }

    async fn look_up_at(&self, provider: &Arc<HttpProvider>, number: i32) -> Evidence {
        let id = RecordId::new("payment", number.to_string());
        let facts = self
            .store
            .load_record_with_history(&id)
            .await
            .unwrap()
            .unwrap();
        let query =
            ProviderLookUpQuery::for_idempotency_record(&facts.detail, Operator::new("kim"));
        let setup =
            ProviderAccountSetup::in_memory(Arc::clone(provider), "shop", Arc::clone(&self.store));
        ask_provider_about_payments(
            &self.store,
            &ProviderAccountContext::new(setup),
            &[query],
            LookupPurpose::Proof,
            ProviderRole::Named,
        )
        .await
        .remove(0)
    }

    /// A machine with the real binary. `more` goes into `[providers.stripe]`.
    fn machine(&self, environment: &str, key: &str, more: &str) -> Place {
        let config = format!(
            "{environment}\nschema = 'shop'\n[providers.stripe]\nbase_url = '{}'\n{more}\n{MAPPING}",
            self.stripe.url()
        );
        Place::new()
            .with("UNSTUCK_DATABASE_URL", &self.ground.url())
            .with("UNSTUCK_STRIPE_KEY", key)
            .file("unstuck.toml", &config)
    }
}

/// Each charge as `REF CLASS`, with `?` after an unattributed one.
fn charges(evidence: &Evidence) -> Vec<String> {
    let line = |hit: &payments::evidence::ObservedCharge| {
        let warning = if hit.is_matched_only_by_amount_and_time() {
            "?"
        } else {
            ""
        };
        format!("{} {:?}{warning}", hit.provider_ref, hit.class)
    };
    evidence.charges().iter().map(line).collect()
}

#[track_caller]
fn absence(evidence: &Evidence) -> AbsenceCertainty {
    let LookupOutcome::NotFound { absence, .. } = &evidence.outcome else {
        panic!("{evidence:?}")
    };
    *absence
}
