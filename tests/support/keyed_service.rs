//! A service with idempotency records and no recoverer, whose own command goes on with a key.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use demo::sql;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, ConnectOptions as _, PgConnection};
use store::options::StoreOptions;

use super::cluster::{WatchedDatabase, fresh_database};
use super::command::{Place, Ran};
use super::http::{MockServer, Request, Response};
use super::stripe::{Stripe, intent, seconds_ago, with_fields};

pub const FENCED: &str = "fenced_send = true";
pub const RETRIED: &str = "retry_command = ['/bin/bash', 'retry', '{key}']";

/// The recovery points before and after the call.
pub const UNSENT: &str = "begun";
pub const SENT: &str = "calling";

const TABLES: &str = "
    CREATE TABLE orders (id text PRIMARY KEY, status text NOT NULL, total int, email text);
    CREATE TABLE requests (tenant text, key text, state text, stage text, leased_until timestamptz, code int, created_at timestamptz,
      PRIMARY KEY (tenant, key));
    CREATE TABLE payments (id text PRIMARY KEY, order_id text REFERENCES orders, tenant text, key text, cents int, currency text,
      status text, stripe_id text UNIQUE, created_at timestamptz NOT NULL);";

const MAPPING: &str = r#"
links = { order = "metadata.order_id", payment = "metadata.payment_id" }
requests_per_second = 1000
[environments.staging]
kind = "staging"
schema = "shop"
[policy]
plan_life = "1h"
not_found_gap = "1s"
[schemas.shop.tables.idempotency_keys]
from = "public.requests"
scope = "tenant"
key = "key"
status = "state"
in_progress = ["running"]
done = ["finished"]
lease_until = "leased_until"
recovery_point = "stage"
points = { not_sent = ["begun"], maybe_sent = ["calling"] }
provider_key = { template = "pay:{scope}:{key}" }
response_code = "code"
created_at = "created_at"
[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
record = { scope = "tenant", key = "key" }
order_id = "order_id"
amount = "cents"
amount_unit = "minor"
currency = "currency"
status = "status"
open = ["pending"]
unknown = ["timeout"]
succeeded = ["paid"]
failed = ["failed"]
provider_ref = "stripe_id"
created_at = "created_at"
[schemas.shop.tables.orders]
from = "public.orders"
id = "id"
status = "status"
total = "total"
email = "email"
paid = ["paid"]
cancelled = ["cancelled"]
[schemas.shop.finish.adopt]
idempotency_keys = { state = "finished", code = 201 }
payments = { status = "paid", stripe_id = "{ref}" }
orders = { status = "paid" }
[schemas.shop.finish.fail]
idempotency_keys = { state = "finished", code = 402 }
payments = { status = "failed" }
[schemas.shop.finish]
late_worker = "guarded"
"#;

/// Asks the service to go on with a key, and fails unless it answers 200.
const COMMAND: &str = r#"exec 3<>"/dev/tcp/127.0.0.1/${SERVICE##*:}"
printf 'GET /%s HTTP/1.0\r\n\r\n' "$1" >&3
read -r _ status _ <&3
[ "$status" = 200 ]
"#;

/// What goes wrong when the service goes on with a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    Declined,
    Crashes,
    ChargesTwice,
    /// The provider replays the 500 that it has stored for the key.
    GetsStoredError,
    /// The charge is a debit that takes days.
    StaysPending,
}

#[derive(Clone)]
struct Backend {
    stripe: Stripe,
    mishaps: Arc<Mutex<BTreeMap<String, Mishap>>>,
    admin: Arc<tokio::sync::Mutex<PgConnection>>,
}

impl Backend {
    async fn sql(&self, script: &str) {
        sql::execute_script(&mut *self.admin.lock().await, script)
            .await
            .unwrap();
    }

    fn charge(&self, id: &str, name: &str, order: &str, age: i64) {
        self.add_intent(id, name, order, age, "succeeded");
    }

    fn add_intent(&self, id: &str, name: &str, order: &str, age: i64, status: &str) {
        let metadata =
            json!({"payment_id": format!("pay_{name}"), "order_id": format!("ord_{order}")});
        let fields = json!({"created": seconds_ago(age), "metadata": metadata});
        self.stripe
            .add(with_fields(intent(id, 2_500, status), &fields));
    }

    async fn finish(&self, name: &str, status: &str, code: u16) {
        self.sql(&format!(
            "UPDATE payments SET status = '{status}', stripe_id = 'pi_{name}' WHERE id = 'pay_{name}';
             UPDATE orders SET status = 'paid' WHERE id IN (SELECT order_id FROM payments WHERE id = 'pay_{name}' AND status = 'paid');
             UPDATE requests SET state = 'finished', stage = 'over', code = {code} WHERE key = '{name}'"
        ))
        .await;
    }

    async fn retry(self, request: Request) -> Response {
        let name = request.path.trim_start_matches('/');
        let mishap = self.mishaps.lock().unwrap().get(name).copied();
        if mishap == Some(Mishap::Crashes) {
            return (500, json!({}));
        }
        if matches!(mishap, Some(Mishap::GetsStoredError | Mishap::StaysPending)) {
            let lease = "UPDATE requests SET stage = 'calling', leased_until = now()";
            self.sql(&format!("{lease} WHERE key = '{name}'")).await;
        }
        if mishap == Some(Mishap::GetsStoredError) {
            return (503, json!({}));
        }
        if mishap == Some(Mishap::StaysPending) {
            self.add_intent(name, name, name, 0, "processing");
            return (200, json!({}));
        }
        self.charge(name, name, name, 0);
        if mishap == Some(Mishap::ChargesTwice) {
            self.charge(&format!("{name}2"), name, name, 0);
        }
        if mishap == Some(Mishap::Declined) {
            self.stripe.decline(name);
            self.finish(name, "failed", 402).await;
            return (402, json!({}));
        }
        self.finish(name, "paid", 201).await;
        (200, json!({}))
    }
}

pub struct KeyedService {
    pub place: Place,
    backend: Backend,
    server: MockServer,
    approver_url: String,
    operator_url: String,
    database: WatchedDatabase,
}

impl KeyedService {
    /// Starts a service with three paid orders, and installs it with these further lines of `[finish]`.
    pub async fn start(finish: &str) -> Self {
        let mut database = fresh_database("uncharged").await;
        let backend = Backend {
            stripe: Stripe::start().await.with_page_size(100),
            mishaps: Arc::default(),
            admin: Arc::new(database.admin_options().connect().await.unwrap().into()),
        };
        let served = backend.clone();
        let server = MockServer::start_async(move |request| served.clone().retry(request)).await;
        let config = format!(
            "[providers.stripe]\nbase_url = '{}'{MAPPING}{finish}\n",
            backend.stripe.url()
        );
        backend.sql(TABLES).await;
        let staff = super::staging::install(&mut database, &config).await;
        backend
            .sql("SELECT unstuck.set_limit('absence_gap_s', 1)")
            .await;
        let place = Place::new()
            .with("UNSTUCK_DATABASE_URL", &staff.operator_url)
            .with("UNSTUCK_OPERATOR", "kim")
            .with("UNSTUCK_STRIPE_KEY", "rk_test_readOnly")
            .with("SERVICE", server.url())
            .file("unstuck.toml", &config)
            .file("retry", COMMAND);
        let service = Self {
            place,
            backend,
            server,
            approver_url: staff.approver_url,
            operator_url: staff.operator_url,
            database,
        };
        for name in ["old1", "old2", "old3"] {
            service.pay(name, name).await;
        }
        service
    }

    pub async fn sql(&self, script: &str) {
        self.backend.sql(script).await;
    }

    /// Installs the mapping after a test has changed it.
    pub fn install_again(&self) {
        let owner = self.database.admin_options().to_url_lossy();
        let installer = self.place.copy();
        let installer = installer.with("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str());
        let installed = installer.run(&["install", "--apply"]);
        assert_eq!(installed.code, 0, "{installed:?}");
    }

    pub fn approver(&self) -> Place {
        let machine = self.place.copy();
        machine
            .with("UNSTUCK_DATABASE_URL", &self.approver_url)
            .with("UNSTUCK_OPERATOR", "lee")
    }

    pub async fn connect_as_owner(&self) -> PgConnection {
        self.database.admin_options().connect().await.unwrap()
    }

    /// Returns the options of an operator's console, for the text of the mapping as `edit` returns it.
    pub fn store_options(&self, edit: fn(&str) -> String) -> StoreOptions {
        let config = format!(
            "[providers.stripe]\nbase_url = '{}'{MAPPING}",
            self.backend.stripe.url()
        );
        let mut options = StoreOptions::new(self.operator_url.parse().unwrap());
        options.mapping = Some(Arc::new(super::acting::described(&edit(&config))));
        options.policy.rules.retention_s = Some(86_400);
        options.policy.rules.retry_window_s = Some(900);
        options.poll_within = Duration::from_secs(20);
        options
    }

    pub async fn texts(&self, query: &str) -> Vec<String> {
        let mut admin = self.backend.admin.lock().await;
        sqlx::query_scalar(AssertSqlSafe(query))
            .fetch_all(&mut *admin)
            .await
            .unwrap()
    }

    /// Adds the key `name` of the order `ord_ORDER`, whose worker died 40 minutes ago.
    pub async fn strand_in(&self, order: &str, name: &str, point: &str) {
        self.sql(&format!(
            "INSERT INTO orders VALUES ('ord_{order}', 'pending', 2500, '{order}@example.com') ON CONFLICT DO NOTHING;
             INSERT INTO requests VALUES ('shop', '{name}', 'running', '{point}', now() - interval '39 min', NULL, now() - interval '40 min');
             INSERT INTO payments VALUES ('pay_{name}', 'ord_{order}', 'shop', '{name}', 2500, 'EUR', 'pending', NULL, now() - interval '40 min')"
        ))
        .await;
    }

    /// Strands each key in an order of its own.
    pub async fn strand(&self, names: &[&str], point: &str) {
        for name in names {
            self.strand_in(name, name, point).await;
        }
    }

    /// Charges a stranded key without recording that.
    pub fn charge(&self, order: &str, name: &str) {
        self.backend.charge(name, name, order, 2_398);
    }

    pub fn stripe(&self) -> &Stripe {
        &self.backend.stripe
    }

    /// Has a stranded key's row store an intent that nobody has tried to pay.
    pub async fn leave_unpaid(&self, name: &str) {
        self.backend
            .add_intent(name, name, name, 2_398, "requires_payment_method");
        self.sql(&format!(
            "UPDATE payments SET stripe_id = 'pi_{name}' WHERE id = 'pay_{name}'"
        ))
        .await;
    }

    pub async fn pay(&self, order: &str, name: &str) {
        self.strand_in(order, name, SENT).await;
        self.charge(order, name);
        self.backend.finish(name, "paid", 201).await;
    }

    pub fn set_mishap(&self, name: &str, mishap: Mishap) {
        self.backend
            .mishaps
            .lock()
            .unwrap()
            .insert(name.to_owned(), mishap);
    }

    /// Returns the keys for which the command has run since the last call.
    pub fn take_retried(&self) -> Vec<String> {
        let requests = self.server.take_requests();
        requests
            .iter()
            .map(|request| request.path.replace('/', ""))
            .collect()
    }

    pub fn json(&self, words: &[&str]) -> Value {
        let ran = self.place.run(&[words, &["--json"]].concat());
        ran.json()
    }

    pub fn plan(&self, step: &str) -> Value {
        self.json(&["resume", "--all", "--step", step, "--act"])
    }

    pub fn apply_command(&self, plan: &Value) -> Command {
        let id = plan["plan"].as_str().unwrap_or_else(|| panic!("{plan:#}"));
        self.place.command(&[
            "resume",
            "--apply",
            id,
            "--act",
            "--reason",
            "A deploy killed the workers",
            "--ticket",
            "INC-7",
        ])
    }

    pub fn apply(&self, plan: &Value) -> Ran {
        self.apply_command(plan).output().unwrap().into()
    }

    /// Asks for approval, which must run nothing, and gives it.
    pub fn approve(&self, plan: &Value) {
        let asked = self.apply(plan);
        assert!(
            asked.code == 1 && self.take_retried().is_empty(),
            "{asked:?}"
        );
        let id = plan["plan"].as_str().unwrap();
        let approved = self.approver().run(&["resume", "--approve", id, "--act"]);
        assert_eq!(approved.code, 0, "{asked:?} {approved:?}");
    }
}
