//! The service of `tests/fixtures/tenants.sql` with a Stripe account, and an operator who uses the real binary.

use demo::sql;
use serde_json::{Value, json};
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions as _, PgConnection};

use super::command::{Place, Ran};
use super::http::FULL_SPEED;
use super::stripe::{Stripe, intent, seconds_ago, with_fields};

pub const TABLES: &str = include_str!("../fixtures/tenants.sql");

/// One checkout. `number` is the id of its payment, and 500 less than that of its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sale {
    pub tenant: i64,
    pub number: i64,
}

impl Sale {
    pub fn key(self) -> String {
        format!("key-{}-{}", self.tenant, self.number)
    }

    /// The name of its payment intent without the prefix `pi_`.
    pub fn intent_name(self) -> String {
        format!("3Nx{}t{}", self.number, self.tenant)
    }

    fn amount(self) -> i64 {
        1_000 + 7 * self.number
    }

    fn order(self) -> i64 {
        self.number + 500
    }

    fn order_condition(self) -> String {
        format!("tenant_id = {} AND id = {}", self.tenant, self.order())
    }

    pub fn row_condition(self) -> String {
        format!("tenant_id = {} AND id = {}", self.tenant, self.number)
    }
}

pub struct TenantShop {
    pub stripe: Stripe,
    pub place: Place,
    owner: PgConnectOptions,
    operator: String,
    admin: PgConnection,
}

impl TenantShop {
    /// Opens the shop on a database that has its tables. Three tenants have each sold twelve orders.
    pub async fn open(owner: PgConnectOptions, operator: &PgConnectOptions) -> Self {
        let stripe = Stripe::start().await;
        let settings = format!(
            "[environments.staging]\nkind = \"staging\"\n\n[providers.stripe]\nbase_url = \"{}\"\n{FULL_SPEED}\n",
            stripe.url()
        );
        let place = Place::new()
            .with("UNSTUCK_DATABASE_URL", operator.to_url_lossy().as_str())
            .with(
                "UNSTUCK_INSTALL_DATABASE_URL",
                owner.to_url_lossy().as_str(),
            )
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
            .file("unstuck.toml", &settings);
        let mut shop = Self {
            stripe,
            place,
            admin: owner.connect().await.unwrap(),
            owner,
            operator: operator.get_username().to_owned(),
        };
        for number in 1..=12 {
            for tenant in 1..=3 {
                let sale = Sale { tenant, number };
                let age = 20_000 - 600 * number - 170 * tenant;
                shop.charge(sale, age).await;
                shop.finish(sale, age - 3).await;
            }
        }
        shop.run_sql(
            "UPDATE outbox SET published_at = created_at WHERE payment_id < 12 OR tenant_id < 3",
        )
        .await;
        shop
    }

    pub async fn reconnect(&mut self) {
        self.admin = self.owner.connect().await.unwrap();
    }

    pub async fn run_sql(&mut self, script: &str) {
        sql::execute_script(&mut self.admin, script)
            .await
            .unwrap_or_else(|error| panic!("{script}: {error}"));
    }

    /// Returns the one value of a query as text.
    pub async fn value(&mut self, query: &str) -> String {
        sqlx::query_scalar(AssertSqlSafe(format!(
            "SELECT coalesce(({query})::text, 'NULL')"
        )))
        .fetch_one(&mut self.admin)
        .await
        .unwrap_or_else(|error| panic!("{query}: {error}"))
    }

    /// Runs a checkout of so many seconds ago up to its charge. A worker that dies now leaves the payment stuck.
    pub async fn charge(&mut self, sale: Sale, age: i64) {
        let Sale { tenant, number } = sale;
        let (key, name, amount) = (sale.key(), sale.intent_name(), sale.amount());
        let order = sale.order();
        let at = format!("to_timestamp({})", seconds_ago(age));
        self.run_sql(&format!(
            "INSERT INTO orders VALUES ({tenant}, {order}, {amount}, 'EUR', '{name}@example.com', 'pending', {at}, {at});
             INSERT INTO idempotency_keys VALUES ({tenant}, '{key}', 'processing', {at} + interval '30 seconds', NULL, NULL, {at}, {at});
             INSERT INTO payments VALUES ({tenant}, {number}, {order}, '{key}', {amount}, 'EUR', 'pending', 'pi_{name}', NULL, {at}, {at})"
        ))
        .await;
        let fields = json!({
            "created": seconds_ago(age - 1),
            "metadata": {"order_id": order.to_string(), "payment_id": number.to_string()},
        });
        self.stripe
            .add(with_fields(intent(&name, amount, "succeeded"), &fields));
    }

    /// Records a charge as the service does.
    pub async fn finish(&mut self, sale: Sale, age: i64) {
        let (tenant, number, key, row) =
            (sale.tenant, sale.number, sale.key(), sale.row_condition());
        let at = format!("to_timestamp({})", seconds_ago(age));
        let (order, body) = (sale.order_condition(), Self::response_to(sale));
        self.run_sql(&format!(
            "UPDATE payments SET status = 'succeeded', updated_at = {at} WHERE {row};
             UPDATE orders SET status = 'paid', updated_at = {at} WHERE {order};
             UPDATE idempotency_keys SET status = 'done', locked_until = NULL, response_code = 201, response_body = '{body}', updated_at = {at}
             WHERE tenant_id = {tenant} AND key = '{key}';
             INSERT INTO outbox (tenant_id, event_type, payment_id, created_at) VALUES ({tenant}, 'payment.succeeded', {number}, {at})"
        ))
        .await;
    }

    pub fn response_to(sale: Sale) -> Value {
        json!({"charge": format!("pi_{}", sale.intent_name()), "status": "succeeded"})
    }

    /// Returns what the service replays to a retry of this checkout, or `None` if it would not replay a success.
    pub async fn retry(&mut self, sale: Sale) -> Option<Value> {
        let query = format!(
            "SELECT response_body FROM idempotency_keys WHERE tenant_id = {} AND key = '{}' AND status = 'done' AND response_code = 201",
            sale.tenant,
            sale.key()
        );
        serde_json::from_str(&self.value(&query).await).ok()
    }

    /// Returns the status of the payment and of the order, and the number of events.
    pub async fn state_of(&mut self, sale: Sale) -> String {
        let (row, order) = (sale.row_condition(), sale.order_condition());
        let query = format!(
            "SELECT concat_ws(' ', (SELECT status FROM payments WHERE {row}), (SELECT status FROM orders WHERE {order}),
               (SELECT count(*) FROM outbox WHERE tenant_id = {} AND payment_id = {}))",
            sale.tenant, sale.number
        );
        self.value(&query).await
    }

    #[track_caller]
    pub fn run(&self, words: &[&str], code: i32) -> Ran {
        let ran = tokio::task::block_in_place(|| self.place.run(words));
        assert_eq!(
            ran.code, code,
            "{words:?}\n{}{}",
            ran.output, ran.complained
        );
        ran
    }

    /// Lets `init` write the mapping and `[finish]`, and installs them.
    pub async fn set_up(&mut self) {
        let learned = self.run(&["init", "--yes", "--finish"], 0);
        assert!(
            self.settings().contains("\n[schemas.") && self.settings().contains("finish.adopt]"),
            "{}",
            learned.output
        );
        self.install(&[]);
        let role = "SELECT replace(proowner::regrole::text, 'definer', 'operator') FROM pg_proc WHERE proname = 'do_adopt'";
        let grant = format!("GRANT {} TO \"{}\"", self.value(role).await, self.operator);
        self.run_sql(&grant).await;
    }

    pub fn install(&self, flags: &[&str]) -> Ran {
        let words = ["install", "--apply", "--kind", "staging", "-e", "staging"];
        self.run(&[&words, flags].concat(), 0)
    }

    pub fn settings(&self) -> String {
        std::fs::read_to_string(self.place.path().join("unstuck.toml")).unwrap()
    }

    /// Returns the output of `resume --all --json`.
    pub fn plan_all(&self) -> Value {
        let ran = tokio::task::block_in_place(|| self.place.run(&["resume", "--all", "--json"]));
        ran.json()
    }

    pub fn apply_arguments(plan: &Value) -> [&str; 9] {
        let id = plan["plan"].as_str().unwrap_or_else(|| panic!("{plan:#}"));
        let reason = "captured at the provider";
        [
            "resume", "--apply", id, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
        ]
    }
}
