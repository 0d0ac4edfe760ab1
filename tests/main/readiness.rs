//! After a migration or a deploy, `check` warns if a resume would fail or leave something out, and only then.

mod catalogue;
mod deploys;
mod installing;
mod rules;

use demo::sql;
use serde_json::Value;
use sqlx::ConnectOptions as _;

use crate::support::cluster::WatchedDatabase;
use crate::support::command::{Place, Ran};
use crate::support::shop_builder::unmapped_database;

/// Payments 1 and 2 are open, and not yet overdue.
const TABLES: &str = "
    REVOKE CREATE ON SCHEMA public FROM PUBLIC;
    CREATE TYPE payment_status AS ENUM ('open', 'succeeded', 'failed');
    CREATE TABLE orders (id int PRIMARY KEY, status text NOT NULL);
    CREATE TABLE payments (id int PRIMARY KEY, order_id int NOT NULL REFERENCES orders, amount int NOT NULL, currency text NOT NULL,
      status payment_status NOT NULL, charge text, paid_at timestamptz, created_at timestamptz NOT NULL);
    CREATE TABLE outbox (id bigserial PRIMARY KEY, topic text NOT NULL, order_id int NOT NULL, created_at timestamptz NOT NULL);
    CREATE TABLE tickets (order_id int NOT NULL REFERENCES orders, created_at timestamptz NOT NULL);
    CREATE TABLE history (payment_id int);
    INSERT INTO orders VALUES (1, 'pending'), (2, 'pending');
    INSERT INTO payments SELECT id, id, 900 + id, 'EUR', 'open', NULL, NULL, now() FROM orders";

const CONFIGURATION: &str = r#"
[environments.prod]
kind = "production"

[policy]
stuck_after = "1h"

[schemas.shop]
ignored_tables = []

[schemas.shop.tables.orders]
from = "public.orders"
id = "id"
status = "status"
paid = ["paid"]

[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
order_id = "order_id"
amount = "amount"
currency = "currency"
status = "status"
open = ["open"]
succeeded = ["succeeded"]
failed = ["failed"]
provider_ref = "charge"
created_at = "created_at"

[schemas.shop.finish]
worker_life = "10m"

[schemas.shop.finish.adopt]
payments = { status = "succeeded", charge = "{ref}", paid_at = "{now}" }
orders = { status = "paid" }
insert.outbox = { topic = "order.paid", order_id = "{order}", created_at = "{now}" }
"#;

/// What the service inserts when it finishes the payment `$id` at `$now`.
const EVENT: &str =
    "INSERT INTO outbox (topic, order_id, created_at) VALUES ('order.paid', $id, $now)";

struct Shop {
    database: WatchedDatabase,
    /// The monitor, whose state directory is not the owner's.
    monitor: Place,
    owner: Place,
    login: String,
    last_id: u32,
}

impl Shop {
    async fn new(inserts: &str) -> Self {
        let (database, reader) = unmapped_database(TABLES).await;
        let mut shop = Self {
            monitor: Place::new().with("UNSTUCK_DATABASE_URL", reader.to_url_lossy().as_str()),
            owner: Place::new().with(
                "UNSTUCK_INSTALL_DATABASE_URL",
                database.admin_options().to_url_lossy().as_str(),
            ),
            login: sql::quote_identifier(reader.get_username()),
            last_id: 100,
            database,
        };
        shop.configure(CONFIGURATION);
        shop.sell(inserts).await;
        shop
    }

    async fn installed() -> Self {
        let shop = Self::new(EVENT).await;
        assert_eq!(shop.install().complained, "");
        shop
    }

    fn configure(&self, text: &str) {
        for place in [&self.monitor, &self.owner] {
            std::fs::write(place.path().join("unstuck.toml"), text).unwrap();
        }
    }

    fn install(&self) -> Ran {
        let ran = self.owner.run(&[
            "install",
            "--apply",
            "--environment",
            "prod",
            "--kind",
            "production",
        ]);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran
    }

    async fn make_monitor_an_operator(&self) {
        self.run(&format!(
            "DO $$ BEGIN EXECUTE (SELECT format('GRANT %s TO {}', replace(proowner::regrole::text, 'definer', 'operator'))
               FROM pg_proc WHERE proname = 'do_intent'); END $$",
            self.login
        )).await;
    }

    async fn run(&self, script: &str) {
        let mut admin = self.database.admin_options().connect().await.unwrap();
        sql::execute_script(&mut admin, script).await.unwrap();
    }

    /// Finishes ten payments of some hours ago, each in its own transaction.
    async fn sell(&mut self, inserts: &str) {
        let finish = format!(
            "BEGIN; INSERT INTO orders VALUES ($id, 'paid');
             INSERT INTO payments VALUES ($id, $id, 1000 + $id, 'EUR', 'succeeded', 'ch_$id', $now, $now - interval '20 seconds');
             {inserts}; COMMIT;"
        ).replace("$now", "(now() - interval '20 hours' + $id * interval '5 minutes')");
        let script: String = (1..=10)
            .map(|nth| finish.replace("$id", &(self.last_id + nth).to_string()))
            .collect();
        self.last_id += 10;
        self.run(&script).await;
    }

    /// Runs `check`, which has to raise only this warning, and returns the warning's next step.
    #[track_caller]
    fn warns(&self, alarm: &str, words: &str) -> String {
        let ran = self.monitor.run(&["check", "--json"]);
        let result: Value = serde_json::from_str(&ran.output).unwrap();
        let alarms = result["alarms"].as_array().unwrap();
        assert_eq!((ran.code, alarms.len()), (1, 1), "{words}: {ran:?}");
        assert_eq!(alarms[0]["key"], format!("prod/{alarm}"), "{ran:?}");
        assert!(
            result["line"].as_str().unwrap().contains(words),
            "{words}: {ran:?}"
        );
        alarms[0]["next"].as_str().unwrap().to_owned()
    }

    #[track_caller]
    fn is_quiet(&self) -> String {
        let ran = self.monitor.run(&["check"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.output
    }
}
