//! A shop whose webhook handler records payments, a Stripe that delivers to it, and a stand-in for Stripe's CLI.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use demo::sql;
use serde_json::{Value, json};
use sqlx::{ConnectOptions as _, PgConnection};

use super::cluster::{WatchedDatabase, fresh_database};
use super::command::{Place, Ran};
use super::http::{MockServer, Parameters, Request, Response};
use super::stripe::{Stripe, intent, seconds_ago, with_fields};

pub const HOUR: i64 = 3_600;
pub const DAY: i64 = 24 * HOUR;
pub const RESEND: &str = "resend = 'we_shop'";
pub const IDEMPOTENT: &str = "resend = 'we_shop'\nidempotent_handler = true";
const SUCCEEDED: &str = "payment_intent.succeeded";

const TABLES: &str = "
    CREATE TABLE orders (id text PRIMARY KEY, status text NOT NULL);
    CREATE TABLE payments (id text PRIMARY KEY, order_id text REFERENCES orders, amount_cents int, currency text, status text,
      stripe_id text UNIQUE, created_at timestamptz NOT NULL);
    CREATE INDEX ON payments (order_id);
    CREATE TABLE ledger (id serial PRIMARY KEY, payment_id text REFERENCES payments, created_at timestamptz);";

const MAPPING: &str = r#"
links = { order = "metadata.order_id" }
[environments.staging]
kind = "staging"
schema = "shop"
[policy]
plan_life = "1h"
[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
order_id = "order_id"
order_paid = "once"
amount = "amount_cents"
amount_unit = "minor"
currency = "currency"
status = "status"
open = ["pending"]
succeeded = ["paid"]
failed = ["failed"]
provider_ref = "stripe_id"
created_at = "created_at"
[schemas.shop.tables.orders]
from = "public.orders"
id = "id"
status = "status"
paid = ["paid"]
cancelled = ["cancelled"]
[schemas.shop.finish]
"#;

/// Like the real CLI, it prefers `STRIPE_API_KEY` to its login, and exits with 0 whatever Stripe answers.
const STAND_IN_CLI: &str = r#"#!/bin/bash
[ "$2" = retrieve ] && echo "{\"id\": \"$3\"}" && exit
base=${*: -2:1} body="webhook_endpoint=${4#*=}"
exec 3<>"/dev/tcp/127.0.0.1/${base##*:}"
printf 'POST /v1/events/%s/retry HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s' \
  "$3" "${STRIPE_API_KEY:-rk_test_ownLogin}" "${#body}" "$body" >&3
while read -r line <&3; do :; done
echo "$line"
"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Row {
    Pending,
    /// The handler inserts the row.
    Missing,
}

#[derive(Default)]
pub struct Deliveries {
    /// Every event whose resend was asked for.
    pub sent: Vec<String>,
    /// The endpoint is down once this many were sent.
    pub down_after: Option<usize>,
    pub is_denied: bool,
    pub response_time: Duration,
    /// How long the next event waits in the queue of the handler.
    pub queue_time: Duration,
}

#[derive(Clone)]
struct Backend {
    stripe: Stripe,
    deliveries: Arc<Mutex<Deliveries>>,
    admin: Arc<tokio::sync::Mutex<PgConnection>>,
}

pub struct WebhookShop {
    pub stripe: Stripe,
    pub place: Place,
    pub deliveries: Arc<Mutex<Deliveries>>,
    pub api: MockServer,
    backend: Backend,
    approver_url: String,
    database: WatchedDatabase,
}

/// The charge `NAMEagain` pays the order of `NAME` a second time.
fn order_of(name: &str) -> String {
    format!("ord_{}", name.trim_end_matches("again"))
}

impl Backend {
    async fn sql(&self, script: &str) {
        sql::execute_script(&mut *self.admin.lock().await, script)
            .await
            .unwrap();
    }

    async fn handle(&self, name: &str, age: i64) {
        let order = order_of(name);
        self.sql(&format!(
            "INSERT INTO payments VALUES ('pay_{name}', '{order}', 2500, 'EUR', 'paid', 'pi_{name}', now() - interval '{age} s')
               ON CONFLICT (id) DO UPDATE SET status = 'paid';
             UPDATE orders SET status = 'paid' WHERE id = '{order}';
             INSERT INTO ledger VALUES (DEFAULT, 'pay_{name}', now() - interval '{age} s')"
        ))
        .await;
        self.stripe
            .change(&format!("evt_{name}"), &json!({"pending_webhooks": 0}));
    }

    async fn respond(self, request: Request) -> Response {
        let delay = self.deliveries.lock().unwrap().response_time;
        engine::clock::sleep_for(delay).await;
        if request.method == "GET" {
            return self.stripe.respond(&request);
        }
        assert_eq!(
            request.header("authorization"),
            Some("Bearer rk_test_ownLogin")
        );
        assert_eq!(
            Parameters::parse(&request.body).get("webhook_endpoint"),
            Some("we_shop")
        );
        let id = request.path.split('/').nth(3).unwrap().to_owned();
        let event = self.stripe.object(&id);
        let is_up = {
            let mut deliveries = self.deliveries.lock().unwrap();
            deliveries.sent.push(id.clone());
            if deliveries.is_denied {
                return (
                    403,
                    json!({"error": {"type": "invalid_request_error", "message": "This key may not resend."}}),
                );
            }
            deliveries
                .down_after
                .is_none_or(|count| deliveries.sent.len() <= count)
        };
        if is_up && event["type"] == SUCCEEDED {
            // Stripe's response does not wait for the handler.
            let queued = std::mem::take(&mut self.deliveries.lock().unwrap().queue_time);
            tokio::spawn(async move {
                engine::clock::sleep_for(queued).await;
                self.handle(id.trim_start_matches("evt_"), 0).await;
            });
        }
        (200, event)
    }
}

impl WebhookShop {
    /// Opens a shop with three paid orders, and installs it with these lines of `[finish]`.
    pub async fn open(finish: &str) -> Self {
        let mut database = fresh_database("webhooks").await;
        let backend = Backend {
            stripe: Stripe::start().await.with_page_size(100),
            deliveries: Arc::default(),
            admin: Arc::new(database.admin_options().connect().await.unwrap().into()),
        };
        let served = backend.clone();
        let api = MockServer::start_async(move |request| served.clone().respond(request)).await;
        let config = format!("{MAPPING}{finish}\n");
        backend.sql(TABLES).await;
        let provider = format!("[providers.stripe]\nbase_url = '{}'", api.url());
        let staff = super::staging::install(&mut database, &format!("{provider}{config}")).await;
        let place = Place::new();
        let path = place.path().display().to_string();
        let place = place
            .with("UNSTUCK_DATABASE_URL", &staff.operator_url)
            .with("UNSTUCK_OPERATOR", "kim")
            .with("STRIPE_API_KEY", "rk_test_readOnly")
            .with("PATH", &path)
            .file("stripe", STAND_IN_CLI);
        std::fs::set_permissions(
            place.path().join("stripe"),
            std::fs::Permissions::from_mode(0o755),
        )
        .unwrap();
        let shop = Self {
            stripe: backend.stripe.clone(),
            deliveries: Arc::clone(&backend.deliveries),
            approver_url: staff.approver_url,
            place,
            api,
            backend,
            database,
        };
        shop.configure(&config);
        // Roles belong to the whole server, where other tests have recoverers.
        shop.sql("REVOKE EXECUTE ON FUNCTION unstuck.recoverer_take FROM unstuck_recoverer")
            .await;
        shop.add_endpoint("we_shop", &[SUCCEEDED]);
        for (name, age) in [("old1", 6 * DAY), ("old2", DAY), ("old3", 5 * HOUR)] {
            shop.sell(name, age, Row::Pending).await;
            shop.backend.handle(name, age).await;
        }
        shop
    }

    /// Writes the provider's section and then `rest` as the configuration, and returns that.
    pub fn configure(&self, rest: &str) -> String {
        let text = format!(
            "[providers.stripe]\nbase_url = '{}'\nsecret_env = 'STRIPE_API_KEY'\n{rest}",
            self.api.url()
        );
        std::fs::write(self.place.path().join("unstuck.toml"), &text).unwrap();
        text
    }

    pub fn add_endpoint(&self, id: &str, types: &[&str]) {
        self.stripe.add(json!({
            "id": id, "created": 1, "status": "enabled", "enabled_events": types, "url": "https://shop.example/hook?token=secret",
        }));
    }

    pub async fn sql(&self, script: &str) {
        self.backend.sql(script).await;
    }

    /// Charges the order `ord_NAME`, and loses its event `evt_NAME`.
    pub async fn sell(&self, name: &str, age: i64, row: Row) {
        let (created, order) = (seconds_ago(age), order_of(name));
        let fields = json!({"created": created, "metadata": {"order_id": order}, "receipt_email": format!("{name}@example.com")});
        self.stripe
            .add(with_fields(intent(name, 2_500, "succeeded"), &fields));
        self.stripe.add(json!({
            "id": format!("evt_{name}"), "object": "event", "type": SUCCEEDED, "created": created + 2, "pending_webhooks": 1,
            "data": {"object": {"id": format!("pi_{name}")}},
        }));
        self.sql(&format!(
            "INSERT INTO orders VALUES ('{order}', 'pending') ON CONFLICT DO NOTHING"
        ))
        .await;
        if row == Row::Pending {
            self.sql(&format!(
                "INSERT INTO payments VALUES ('pay_{name}', '{order}', 2500, 'EUR', 'pending', 'pi_{name}', now() - interval '{age} s')"
            ))
            .await;
        }
    }

    /// Loses the webhooks of this many payments, one a second.
    pub async fn sell_many(&self, prefix: &str, count: i64) {
        for number in 0..count {
            self.sell(
                &format!("{prefix}{number}"),
                2 * HOUR - number,
                Row::Pending,
            )
            .await;
        }
    }

    /// Delivers an event as one of Stripe's own retries does.
    pub async fn deliver(&self, name: &str) {
        self.backend.handle(name, 0).await;
    }

    pub fn sent(&self) -> Vec<String> {
        self.deliveries.lock().unwrap().sent.clone()
    }

    /// Returns how often the handler has run since the shop opened.
    pub async fn handler_runs(&self) -> i64 {
        let count =
            sqlx::query_scalar("SELECT count(*) FROM ledger WHERE payment_id NOT LIKE 'pay_old%'");
        count
            .fetch_one(&mut *self.backend.admin.lock().await)
            .await
            .unwrap()
    }

    pub async fn status_of(&self, name: &str) -> String {
        let status = sqlx::query_scalar("SELECT status FROM payments WHERE id = 'pay_' || $1");
        let mut admin = self.backend.admin.lock().await;
        status.bind(name).fetch_one(&mut *admin).await.unwrap()
    }

    pub async fn expire_decisions(&self) {
        self.sql("UPDATE unstuck.decision SET not_after = now() - interval '1 second'")
            .await;
    }

    #[track_caller]
    pub fn json(&self, words: &[&str]) -> Value {
        let ran = self.place.run(&[words, &["--json"]].concat());
        ran.json()
    }

    #[track_caller]
    pub fn plan(&self) -> String {
        let planned = self.json(&["resume", "--all"]);
        planned["plan"]
            .as_str()
            .unwrap_or_else(|| panic!("{planned}"))
            .to_owned()
    }

    pub fn apply_command(&self, plan: &str) -> Command {
        self.place.command(&[
            "resume",
            "--apply",
            plan,
            "--act",
            "--reason",
            "The endpoint was down",
            "--ticket",
            "INC-1",
            "--json",
        ])
    }

    pub fn apply(&self, plan: &str) -> Ran {
        self.apply_command(plan).output().unwrap().into()
    }

    /// Applies a plan that must send nothing until it is approved.
    #[track_caller]
    pub fn apply_with_approver(&self, plan: &str) -> Ran {
        let before = self.sent();
        let asked = self.apply(plan);
        assert!(asked.output.contains("awaiting_approval"), "{asked:?}");
        self.approve(plan);
        assert_eq!(self.sent(), before);
        self.apply(plan)
    }

    #[track_caller]
    pub fn approve(&self, plan: &str) {
        let approved = self.approver().run(&["resume", "--approve", plan, "--act"]);
        assert_eq!(approved.code, 0, "{approved:?}");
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
}
