//! Corrections from the command line, with an operator and an approver who have logins of their own.

mod application;
mod assumptions;
mod database;
mod disclosure;
mod planning;
mod races;
mod refusals;
mod writes;

use serde_json::{Value, json};

use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::Ground;
use crate::support::stripe::{Stripe, intent, seconds_ago, with_fields};

const PRICE: i64 = 2_500;

const TABLES: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.orders (id text PRIMARY KEY, email text, status text NOT NULL, total bigint);
    CREATE TABLE shop.inbox (id text PRIMARY KEY, intent text, received timestamptz DEFAULT now(), applied timestamptz);
    CREATE TABLE shop.payments (
      id text PRIMARY KEY, order_id text NOT NULL REFERENCES shop.orders, request text NOT NULL, status text NOT NULL, intent text, reason text,
      cents bigint DEFAULT 2500, currency text DEFAULT 'EUR',
      made timestamptz DEFAULT now() - interval '40 minutes', changed timestamptz DEFAULT now() - interval '39 minutes');
    CREATE TABLE shop.requests (
      key text PRIMARY KEY, status text NOT NULL, code integer, body jsonb, locked_until timestamptz DEFAULT now() - interval '39 minutes',
      made timestamptz DEFAULT now() - interval '40 minutes');
    CREATE TABLE shop.events (id serial PRIMARY KEY, payment text NOT NULL, topic text NOT NULL);
    CREATE TABLE shop.history (id serial PRIMARY KEY, payment text NOT NULL, old text, new text NOT NULL, at timestamptz NOT NULL)";

const MAPPING: &str = r#"
    [schemas.shop.tables.orders]
    from = "shop.orders"
    id = "id"
    email = "email"
    status = "status"
    paid = ["paid"]
    waiting = ["reserved"]
    cancelled = ["cancelled"]
    total = "total"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    record = { key = "request" }
    order_id = "order_id"
    order_paid = "once"
    amount = "cents"
    currency = "currency"
    status = "status"
    open = ["pending"]
    succeeded = ["paid"]
    failed = ["failed"]
    failure_reason = "reason"
    provider_ref = "intent"
    created_at = "made"
    updated_at = "changed"
    [schemas.shop.tables.idempotency_keys]
    from = "shop.requests"
    key = "key"
    status = "status"
    in_progress = ["running"]
    done = ["done"]
    lease_until = "locked_until"
    response_code = "code"
    response_body = "body"
    created_at = "made"
    [schemas.shop.tables.transitions]
    from = "shop.history"
    id = "id"
    payment_id = "payment"
    from_status = "old"
    to_status = "new"
    at = "at"
    [schemas.shop.finish]
"#;

const TURNED_ON: &str = "corrections = true";
const FROM_FAILED: &str = r#"{ "@from" = ["failed"], payment = "{payment}", old = "failed", new = "paid", at = "{now}" },"#;

/// The `[finish]` with which the installed function writes every row.
fn direct_writes() -> String {
    format!(
        r#"{TURNED_ON}
        late_worker = "guarded"
        [schemas.shop.finish.adopt]
        payments = {{ status = "paid", intent = "{{ref}}", changed = "{{now}}" }}
        idempotency_keys = {{ status = "done", code = 201, body = {{ id = "{{ref}}" }} }}
        orders = {{ status = "paid" }}
        insert."shop.events" = {{ payment = "{{payment}}", topic = "payment.succeeded" }}
        insert.transitions = [
          {{ "@from" = ["open"], payment = "{{payment}}", old = "pending", new = "paid", at = "{{now}}" }},
          {FROM_FAILED}
        ]
        [schemas.shop.finish.fail]
        payments = {{ status = "failed", intent = "{{ref}}", reason = "{{reason}}", changed = "{{now}}" }}
        idempotency_keys = {{ status = "done", code = 402, body = {{ error = "{{reason}}" }} }}
        insert."shop.events" = {{ payment = "{{payment}}", topic = "payment.failed" }}
        "#
    )
}

/// Payment `pay_NAME` has the key `NAME`, the order `ord_NAME` and the intent `pi_NAME`.
struct Shop {
    ground: Ground,
    stripe: Stripe,
    operator: Place,
    approver: Place,
}

impl Shop {
    async fn open() -> Self {
        Box::pin(Self::finishing_with(&direct_writes())).await
    }

    /// Opens a shop that has made three ordinary sales.
    async fn finishing_with(finish: &str) -> Self {
        Box::pin(Self::with_tables(TABLES, finish)).await
    }

    async fn with_tables(tables: &str, finish: &str) -> Self {
        let stripe = Stripe::start().await;
        let config = format!(
            "[environments.demo]\nkind = 'demo'\nschema = 'shop'\n[policy]\nplan_life = '1h'\ncompare_every = '1s'\n{MAPPING}{finish}"
        );
        let links = "links = { order = 'metadata.order_id', payment = 'metadata.payment_id' }";
        let mut built = ShopBuilder::new(tables, &config)
            .await
            .with_stripe(&stripe, links);
        built.install().await;
        let mut shop = Self {
            operator: built.machine_of("kim", "unstuck_operator").await,
            approver: built.machine_of("lee", "unstuck_approver").await,
            ground: built.ground,
            stripe,
        };
        for name in ["sale1", "sale2", "sale3"] {
            shop.charged(name, "paid", "paid").await;
        }
        let announced = "INSERT INTO shop.events (payment, topic) SELECT id, 'payment.succeeded' FROM shop.payments";
        shop.ground.run(announced).await;
        shop
    }

    /// Adds an order with one payment, whose charge has succeeded. Only a paid row stores its id.
    async fn charged(&mut self, name: &str, payment: &str, order: &str) {
        let order = format!(
            "INSERT INTO shop.orders VALUES ('ord_{name}', '{name}@example.com', '{order}')"
        );
        self.ground.run(&order).await;
        self.ground.run(&attempt(name, name, payment)).await;
        self.stripe.add(intent(name, PRICE, "succeeded"));
    }

    /// Adds a payment whose timeout was booked as a decline.
    async fn wrongly_failed(&mut self, name: &str) {
        self.charged(name, "failed", "unpaid").await;
    }

    /// Adds an open payment that support has refunded.
    async fn refunded(&mut self, name: &str) {
        self.charged(name, "pending", "unpaid").await;
        self.stripe.refund(name, PRICE);
    }

    /// Adds the later charge `pi_NAME`, which names only the order of another payment.
    fn charge_again(&self, name: &str, order_of: &str) {
        let fields = json!({"created": seconds_ago(2_300), "metadata": {"order_id": format!("ord_{order_of}")}});
        self.stripe
            .add(with_fields(intent(name, PRICE, "succeeded"), &fields));
    }

    #[track_caller]
    fn plan_one(&self, name: &str) -> Value {
        let payment = format!("pay_{name}");
        self.operator
            .run(&["resume", "payment", &payment, "--json"])
            .json()
    }

    #[track_caller]
    fn plan_all(&self) -> Value {
        self.operator.run(&["resume", "--all", "--json"]).json()
    }

    #[track_caller]
    fn apply(&self, plan: &str) -> Value {
        self.operator.run(&apply_arguments(plan)).json()
    }

    /// Requests and gives the approval of a plan, and returns its id.
    #[track_caller]
    fn approved(&self, planned: &Value) -> String {
        let plan = id_of(planned);
        let asked = self.apply(&plan);
        let results = of_steps(&asked, "result");
        assert!(
            results.iter().all(|one| one == "awaiting_approval"),
            "{asked}"
        );
        let approved = self.approver.run(&["resume", "--approve", &plan, "--act"]);
        assert_eq!(approved.code, 0, "{approved:?}");
        plan
    }

    /// Carries out a plan of corrections.
    #[track_caller]
    fn correct(&self, planned: &Value) {
        let applied = self.apply(&self.approved(planned));
        let results = of_steps(&applied, "result");
        assert!(results.iter().all(|one| one == "done"), "{applied}");
    }

    /// Returns the payment's status and charge, its order's status, its record's response code, and its events.
    async fn rows(&mut self, name: &str) -> String {
        let rows = "SELECT concat_ws(' ', p.status, p.intent, '|', o.status, '|', r.status, r.code, '|',
              (SELECT string_agg(e.topic, ' ' ORDER BY e.id) FROM shop.events e WHERE e.payment = p.id))
            FROM shop.payments p JOIN shop.orders o ON o.id = p.order_id JOIN shop.requests r ON r.key = p.request WHERE p.id = 'pay_' || $1";
        let row = sqlx::query_scalar(rows).bind(name);
        row.fetch_one(&mut self.ground.admin).await.unwrap()
    }
}

/// Returns the statements with which the service writes a payment and its record.
fn attempt(name: &str, order_of: &str, status: &str) -> String {
    let (intent, reason, record) = match status {
        "paid" => (
            format!("'pi_{name}'"),
            "NULL",
            r#"'done', 201, '{"id": 1}'"#,
        ),
        "failed" => (
            "NULL".to_owned(),
            "'timeout'",
            r#"'done', 402, '{"error": 1}'"#,
        ),
        _ => ("NULL".to_owned(), "NULL", "'running', NULL, NULL"),
    };
    format!(
        "INSERT INTO shop.requests VALUES ('{name}', {record});
         INSERT INTO shop.payments VALUES ('pay_{name}', 'ord_{order_of}', '{name}', '{status}', {intent}, {reason})"
    )
}

fn apply_arguments(plan: &str) -> [&str; 9] {
    let reason = "The provider's answer is final";
    [
        "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
    ]
}

#[track_caller]
fn id_of(planned: &Value) -> String {
    let id = planned["plan"].as_str();
    id.unwrap_or_else(|| panic!("{planned}")).to_owned()
}

/// Returns one field of every step, in the order of their keys. There must be a step.
#[track_caller]
fn of_steps(printed: &Value, field: &str) -> Vec<String> {
    let mut steps = printed["steps"].as_array().unwrap().clone();
    assert!(!steps.is_empty(), "{printed}");
    steps.sort_by_key(|step| step["key"].to_string());
    let text = |step: &Value| step[field].as_str().unwrap_or("-").to_owned();
    steps.iter().map(text).collect()
}

#[track_caller]
fn assert_refused(planned: &Value, reason: &str) {
    assert_eq!(of_steps(planned, "step"), ["refuse"], "{planned}");
    assert!(of_steps(planned, "detail")[0].contains(reason), "{planned}");
    assert!(planned["plan"].is_null(), "{planned}");
}
