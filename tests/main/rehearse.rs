//! `unstuck rehearse` on a service's own history, and an `init` that keeps only what passes it.

mod footprint;
mod gateways;
mod setup;

use std::ops::RangeInclusive;

use serde_json::Value;

use crate::support::cluster::WatchedDatabase;
use crate::support::command::Place;
use crate::support::generic_provider::Provider;
use crate::support::shop_builder::unmapped_shop;

/// Payments 1 to 6 are paid, 7 was declined, and 8 and 9 are stuck. Order 1 has been shipped since.
/// The library stores its response as base64, and its lease becomes the expiry.
const SHOP: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, details jsonb NOT NULL, status text NOT NULL, paid_on timestamptz);
    CREATE TABLE payments (id serial PRIMARY KEY, idempotency_key text NOT NULL, order_id int NOT NULL REFERENCES orders,
      amount_cents int NOT NULL, currency text NOT NULL, status text NOT NULL, charge_id text, card_last4 text NOT NULL,
      lock_version int NOT NULL DEFAULT 0, created_at timestamptz NOT NULL);
    CREATE TABLE idempotency_records (key text PRIMARY KEY, status text NOT NULL, response_code int, response_headers jsonb NOT NULL,
      response_body text NOT NULL, created_at timestamptz NOT NULL, expires_at timestamptz NOT NULL);
    CREATE TABLE outbox (id bigserial PRIMARY KEY, payment_id int NOT NULL, event_type text NOT NULL,
      created_at timestamptz NOT NULL DEFAULT now(), published_at timestamptz);
    INSERT INTO orders SELECT 100 + g, jsonb_build_object('order_number', 'W-' || 7000 + g),
      CASE WHEN g = 1 THEN 'shipped' WHEN g <= 6 THEN 'paid' ELSE 'awaiting_payment' END,
      CASE WHEN g <= 6 THEN now() - interval '2 hours' END FROM generate_series(1, 9) g;
    INSERT INTO payments SELECT g, 'request-' || g, 100 + g, 1000 + g, 'EUR',
      CASE WHEN g <= 6 THEN 'succeeded' WHEN g = 7 THEN 'failed' ELSE 'pending' END, CASE WHEN g <= 7 THEN 'gw-' || g END, '424' || g,
      (g <= 7)::int, now() - interval '2 hours' FROM generate_series(1, 9) g;
    INSERT INTO idempotency_records
    SELECT idempotency_key, 'completed', CASE status WHEN 'failed' THEN 402 ELSE 201 END, '{\"Content-Type\": \"application/json\"}',
      encode(convert_to(CASE status WHEN 'failed' THEN '{\"error\":\"card_declined\"}'
        ELSE format('{\"charge\":\"%s\",\"amount\":%s}', charge_id, amount_cents) END, 'UTF8'), 'base64'),
      created_at, created_at + interval '24 hours'
    FROM payments WHERE id <= 7;
    INSERT INTO idempotency_records
    SELECT idempotency_key, 'in_progress', NULL, '{}', '', created_at, created_at + interval '30 seconds' FROM payments WHERE id > 7;
    INSERT INTO outbox (payment_id, event_type, created_at, published_at) SELECT id, 'payment.succeeded', created_at, now() FROM payments WHERE id <= 6";

const MAPPING: &str = r#"
[environments.staging]
kind = "staging"

[schemas.shop.tables.idempotency_keys]
from = "idempotency_records"
key = "key"
status = "status"
in_progress = ["in_progress"]
done = ["completed"]
lease_until = "expires_at"
expires_at = "expires_at"
provider_key = { template = "pay:acme:{key}" }
response_code = "response_code"
response_body = "response_body"
created_at = "created_at"

[schemas.shop.tables.payments]
from = "payments"
id = "id"
record = { key = "idempotency_key" }
order_id = "order_id"
amount = "amount_cents"
currency = "currency"
status = "status"
open = ["pending"]
succeeded = ["succeeded"]
failed = ["failed"]
provider_ref = "charge_id"
created_at = "created_at"

[schemas.shop.tables.orders]
from = "orders"
id = "id"
status = "status"
paid = ["paid", "shipped"]

[schemas.shop.tables.outbox]
from = "outbox"
id = "id"
payment_id = "payment_id"
type = "event_type"
created_at = "created_at"
unsent = { where = "published_at IS NULL" }

[schemas.shop.finish]
worker_life = "5m"

[schemas.shop.finish.adopt]
payments = { status = "succeeded", charge_id = "{ref}", lock_version = { sql = "lock_version + 1" } }
orders = { status = "paid", paid_on = "{now}" }
insert.outbox = { payment_id = "{payment}", event_type = "payment.succeeded" }

[schemas.shop.finish.adopt.idempotency_keys]
status = "completed"
response_code = 201
response_headers = { Content-Type = "application/json" }
response_body = { sql = "encode(convert_to(jsonb_build_object('amount', {amount}, 'charge', {ref})::text, 'UTF8'), 'base64')" }
expires_at = { sql = "{now} + interval '24 hours'" }
"#;

struct Shop {
    database: WatchedDatabase,
    provider: Provider,
    place: Place,
}

impl Shop {
    async fn start(more_sql: &str) -> Self {
        Self::with_charges(&format!("{SHOP}; {more_sql}"), 1..=9, 7).await
    }

    /// The provider has a charge for each of `payments`, and has declined one of them.
    async fn with_charges(tables: &str, payments: RangeInclusive<i64>, declined: i64) -> Self {
        let (database, place) = unmapped_shop(tables).await;
        let provider = Provider::start().await;
        for id in payments {
            let (charge, key) = (format!("gw-{id}"), format!("request-{id}"));
            if id == declined {
                provider.decline(&charge, &key, 1000 + id);
            } else {
                provider.charge(&charge, &key, 1000 + id);
            }
        }
        let place = place.with("UNSTUCK_PROVIDER_KEY", "read_only");
        Self {
            database,
            provider,
            place,
        }
    }

    /// Writes the provider's section and this text as the configuration.
    fn configure(&self, text: &str) {
        let provider = format!(
            "[providers.acquirer]\nadapter = 'generic'\nbase_url = '{}'\nrequests_per_second = 1000\n\
             lookup_by_key = 'strong'\nkey_retention = '24h'\n",
            self.provider.address()
        );
        std::fs::write(self.place.path().join("unstuck.toml"), provider + text).unwrap();
    }
}

/// Returns the exit code and the JSON of a rehearsal.
#[track_caller]
fn rehearse(place: &Place) -> (i32, Value) {
    let ran = place.run(&["rehearse", "--json"]);
    let report = serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"));
    (ran.code, report)
}

/// The columns of a report's differences, with `lookup` for none.
fn columns(report: &Value) -> Vec<&str> {
    let differences = report["differences"].as_array().unwrap().iter();
    let mut columns: Vec<&str> = differences
        .map(|one| one["column"].as_str().unwrap_or("lookup"))
        .collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_configuration_agrees_and_each_mistake_names_its_column() {
    let shop = Shop::start("").await;
    shop.provider.refund("request-2");
    shop.configure(MAPPING);
    let (code, report) = rehearse(&shop.place);
    assert_eq!(
        (code, &report["tried"], &report["agreed"]),
        (0, &7.into(), &7.into()),
        "{report}"
    );

    for (right, wrong, expected) in [
        ("pay:acme:{key}", "pay:{key}", &["lookup"][..]),
        (
            "amount = \"amount_cents\"",
            "amount = \"lock_version\"",
            &["lookup", "response_body"],
        ),
        (
            "orders = { status = \"paid\", paid_on = \"{now}\" }",
            "",
            &["paid_on", "status"],
        ),
        (
            "status = \"paid\", paid_on",
            "status = \"awaiting_payment\", paid_on",
            &["status"],
        ),
        ("'24 hours'", "'1 hour'", &["expires_at"]),
        ("'charge', {ref}", "'id', {ref}", &["response_body"]),
        (
            "response_headers =",
            "# response_headers =",
            &["response_headers"],
        ),
        (
            ", lock_version = { sql = \"lock_version + 1\" }",
            "",
            &["lock_version"],
        ),
        ("\"payment.succeeded\"", "\"payment.paid\"", &["event_type"]),
        ("insert.outbox", "# insert.outbox", &["*"]),
        (
            "response_code = 201",
            "response_code = { sql = \"{ref}::int\" }",
            &["response_code"],
        ),
    ] {
        assert!(MAPPING.contains(right), "{right}");
        shop.configure(&MAPPING.replacen(right, wrong, 1));
        let (code, report) = rehearse(&shop.place);
        assert_eq!(
            (code, columns(&report)),
            (1, expected.to_vec()),
            "{wrong}: {report}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partial_captures_point_to_the_mapping_only_if_they_are_common() {
    let shop = Shop::start("").await;
    shop.configure(MAPPING);
    shop.provider.capture_part("gw-1", 500);
    let (code, report) = rehearse(&shop.place);
    assert_eq!((code, &report["agreed"]), (0, &6.into()), "{report}");
    let not_judged = report["not_judged"].to_string();
    assert!(not_judged.contains("1 payment disagreed"), "{report}");

    for id in 2..=5 {
        shop.provider.capture_part(&format!("gw-{id}"), 500);
    }
    let (code, report) = rehearse(&shop.place);
    assert_eq!(code, 1, "{report}");
    let fix = report["differences"][0]["fix"].as_str().unwrap();
    assert!(fix.contains("`amount_unit`"), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_example_shows_no_customer_data() {
    let emails = "ALTER TABLE payments ADD receipt_to text, ADD holder text;
        UPDATE payments SET receipt_to = 'buyer' || id || '@example.org', holder = 'Quixote ' || id WHERE status = 'succeeded'";
    let shop = Shop::start(emails).await;
    shop.configure(MAPPING);
    let ran = shop.place.run(&["rehearse"]);
    assert_eq!(columns(&rehearse(&shop.place).1), ["holder", "receipt_to"]);
    for data in ["example.org", "Quixote"] {
        assert!(!ran.output.contains(data), "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_an_answer_or_a_finished_payment_nothing_is_proven() {
    let shop = Shop::start("").await;
    shop.configure(MAPPING);
    shop.provider.go_down();
    let (code, report) = rehearse(&shop.place);
    assert_eq!((code, &report["tried"]), (3, &0.into()), "{report}");

    let young = Shop::start("UPDATE payments SET status = 'pending'").await;
    young.configure(MAPPING);
    let (code, report) = rehearse(&young.place);
    assert_eq!((code, &report["tried"]), (3, &0.into()), "{report}");
}
