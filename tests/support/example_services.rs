//! The services that the configurations in `examples/` describe, each after a deploy has killed its workers.

use std::fmt::Write as _;

use demo::sql::execute_script;
use serde_json::json;
use sqlx::{ConnectOptions as _, PgConnection};

use super::acting::described;
use super::cluster::{WatchedDatabase, fresh_database};
use super::command::Place;
use super::generic_provider::{ChargeRequest, ChargeStatus, Provider};
use super::obedient::{ObedientOperator, Outside, obey_commands, service_rows};
use super::simulator::staff::Staff;
use super::stripe::seconds_ago;

/// The statements have the placeholders `{n}`, `{at}` and `{amount}`. Request `n` has the key `k-{n}` in the scope
/// `acme`, the order `o-{n}` and the charge `ch_{n}`.
pub struct Example {
    pub name: &'static str,
    tables: &'static str,
    /// What the service writes before it calls the provider.
    begin: &'static str,
    /// What it writes after a charge.
    finish: &'static str,
    provider_key: &'static str,
}

const RECOVERY_POINT: Example = Example {
    name: "recovery-point",
    tables: "
        CREATE TABLE idempotency_keys (scope text, key text, fingerprint text, status text NOT NULL, recovery_point text NOT NULL,
          locked_until timestamptz NOT NULL, created_at timestamptz NOT NULL, attempt int NOT NULL DEFAULT 1, provider_ref text,
          response_code int, response_body jsonb, PRIMARY KEY (scope, key));
        CREATE TABLE payments (id bigint PRIMARY KEY, scope text, idempotency_key text, order_id text, amount bigint, currency text,
          status text NOT NULL, created_at timestamptz NOT NULL, provider_ref text)",
    begin: "
        INSERT INTO idempotency_keys VALUES ('acme', 'k-{n}', 'f{n}', 'processing', 'provider_called', {at} + interval '30 s', {at});
        INSERT INTO payments VALUES ({n}, 'acme', 'k-{n}', 'o-{n}', {amount}, 'EUR', 'pending', {at})",
    finish: "
        UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', provider_ref = 'ch_{n}', response_code = 201,
          response_body = '{}' WHERE key = 'k-{n}';
        UPDATE payments SET status = 'succeeded', provider_ref = 'ch_{n}' WHERE id = {n}",
    provider_key: "pay:acme:k-{n}",
};

pub const EXAMPLES: [Example; 10] = [
    RECOVERY_POINT,
    Example {
        name: "ledger",
        tables: include_str!("../../examples/ledger/schema.sql"),
        begin: "
            INSERT INTO accounts (owner) VALUES ('c-{n}');
            INSERT INTO payments VALUES ({n}, 'c-{n}', 'k-{n}', {amount}, 'EUR', 'pending', NULL, {at})",
        finish: "
            UPDATE payments SET status = 'succeeded', charge_id = 'ch_{n}' WHERE id = {n};
            INSERT INTO entries (payment_id) VALUES ({n});
            INSERT INTO lines SELECT lastval(), id, CASE owner WHEN 'bank' THEN -{amount} ELSE {amount} END
              FROM accounts WHERE owner IN ('bank', 'c-{n}');
            UPDATE accounts SET cents = {amount} WHERE owner = 'c-{n}'",
        provider_key: "k-{n}",
    },
    Example {
        name: "with-attempt",
        ..RECOVERY_POINT
    },
    Example {
        name: "tenant-keys",
        tables: "
            CREATE TABLE idempotency_keys (tenant_id text, key text, request_hash text, status text NOT NULL, locked_until timestamptz NOT NULL,
              created_at timestamptz NOT NULL, response_code int, response_body jsonb, PRIMARY KEY (tenant_id, key));
            CREATE TABLE payment_attempts (id bigint PRIMARY KEY, tenant_id text, idempotency_key text, order_id text, amount bigint,
              currency text, status text NOT NULL, created_at timestamptz NOT NULL, charge_id text)",
        begin: "
            INSERT INTO idempotency_keys VALUES ('acme', 'k-{n}', 'f{n}', 'in_progress', {at} + interval '30 s', {at});
            INSERT INTO payment_attempts VALUES ({n}, 'acme', 'k-{n}', 'o-{n}', {amount}, 'EUR', 'PENDING', {at})",
        finish: "
            UPDATE idempotency_keys SET status = 'done', response_code = 201, response_body = '{}' WHERE key = 'k-{n}';
            UPDATE payment_attempts SET status = 'SUCCEEDED', charge_id = 'ch_{n}' WHERE id = {n}",
        provider_key: "acme:k-{n}",
    },
    Example {
        name: "started-resolved",
        tables: "
            CREATE TABLE idempotency_records (user_id text, key text, request_hash text, status text NOT NULL, locked_at timestamptz NOT NULL,
              created_at timestamptz NOT NULL, response_code int, response_body jsonb, PRIMARY KEY (user_id, key));
            CREATE TABLE payments (id bigserial PRIMARY KEY, user_id text NOT NULL, order_id text NOT NULL, amount bigint NOT NULL,
              currency text NOT NULL, status text NOT NULL, charge_id text, created_at timestamptz NOT NULL DEFAULT now())",
        begin: "INSERT INTO idempotency_records VALUES ('acme', 'k-{n}', 'f{n}', 'STARTED', {at}, {at})",
        finish: "
            UPDATE idempotency_records SET status = 'RESOLVED', response_code = 201, response_body = '{}' WHERE key = 'k-{n}';
            INSERT INTO payments VALUES (DEFAULT, 'acme', 'o-{n}', {amount}, 'EUR', 'succeeded', 'ch_{n}', {at})",
        provider_key: "acme:k-{n}",
    },
    Example {
        name: "payment-at-finish",
        tables: "
            CREATE TABLE idempotency_keys (scope text, key text, fingerprint text, status text NOT NULL, recovery_point text NOT NULL,
              locked_until timestamptz NOT NULL, created_at timestamptz NOT NULL, provider_ref text, response_code int, response_body jsonb,
              PRIMARY KEY (scope, key));
            CREATE TABLE payments (id bigserial PRIMARY KEY, order_id text NOT NULL, amount bigint NOT NULL, currency text NOT NULL,
              status text NOT NULL, provider_ref text, created_at timestamptz NOT NULL DEFAULT now())",
        begin: "INSERT INTO idempotency_keys VALUES ('acme', 'k-{n}', 'f{n}', 'processing', 'provider_called', {at} + interval '30 s', {at})",
        finish: "
            UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', provider_ref = 'ch_{n}', response_code = 201,
              response_body = '{}' WHERE key = 'k-{n}';
            INSERT INTO payments VALUES (DEFAULT, 'o-{n}', {amount}, 'EUR', 'succeeded', 'ch_{n}', {at})",
        provider_key: "pay:acme:k-{n}",
    },
    Example {
        name: "one-table",
        tables: "
            CREATE TABLE charges (id bigint PRIMARY KEY, tenant text NOT NULL, idempotency_key text NOT NULL, order_id text, amount bigint,
              currency text, status text NOT NULL, locked_until timestamptz, created_at timestamptz NOT NULL, charge_id text, response_code int,
              response_body jsonb, UNIQUE (tenant, idempotency_key))",
        begin: "INSERT INTO charges VALUES ({n}, 'acme', 'k-{n}', 'o-{n}', {amount}, 'EUR', 'pending', {at} + interval '30 s', {at})",
        finish: "UPDATE charges SET status = 'succeeded', charge_id = 'ch_{n}', response_code = 201, response_body = '{}' WHERE id = {n}",
        provider_key: "pay:acme:k-{n}",
    },
    Example {
        name: "key-on-payment",
        tables: "
            CREATE TABLE charges (id bigint PRIMARY KEY, idempotency_key text NOT NULL UNIQUE, order_id text, amount bigint, currency text,
              status text NOT NULL, created_at timestamptz NOT NULL, charge_id text)",
        begin: "INSERT INTO charges VALUES ({n}, 'k-{n}', 'o-{n}', {amount}, 'EUR', 'pending', {at})",
        finish: "UPDATE charges SET status = 'succeeded', charge_id = 'ch_{n}' WHERE id = {n}",
        provider_key: "k-{n}",
    },
    Example {
        name: "drf-idempotency",
        tables: "
            CREATE TABLE drf_idempotency_idempotencyrecord (key text PRIMARY KEY, fingerprint text, status text NOT NULL,
              expires_at timestamptz NOT NULL, created_at timestamptz NOT NULL, response_status_code int, response_headers jsonb,
              response_body text, completed_at timestamptz);
            CREATE TABLE shop_payment (id bigint PRIMARY KEY, idempotency_key text, order_id text, amount bigint, currency text,
              status text NOT NULL, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL, stripe_payment_intent_id text)",
        begin: "
            INSERT INTO drf_idempotency_idempotencyrecord VALUES ('k-{n}', 'f{n}', 'in_progress', {at} + interval '30 s', {at});
            INSERT INTO shop_payment VALUES ({n}, 'k-{n}', 'o-{n}', {amount}, 'EUR', 'pending', {at}, {at})",
        finish: "
            UPDATE drf_idempotency_idempotencyrecord SET status = 'completed', response_status_code = 201, response_body = 'e30=',
              completed_at = {at}, expires_at = {at} + interval '1 day' WHERE key = 'k-{n}';
            UPDATE shop_payment SET status = 'succeeded', stripe_payment_intent_id = 'ch_{n}' WHERE id = {n}",
        provider_key: "payment-{n}",
    },
    Example {
        name: "steadykey",
        tables: "
            CREATE TABLE steadykey_entries (key text PRIMARY KEY, value text NOT NULL, expires_at timestamptz);
            CREATE TABLE payments (id bigint PRIMARY KEY, idempotency_key text, order_id text, amount bigint, currency text,
              status text NOT NULL, created_at timestamptz NOT NULL, stripe_id text)",
        begin: "
            INSERT INTO steadykey_entries VALUES ('idempotency:k-{n}',
              json_build_object('status', 'pending', 'payloadHash', 'f{n}', 'createdAt', {at})::text, {at} + interval '30 s');
            INSERT INTO payments VALUES ({n}, 'k-{n}', 'o-{n}', {amount}, 'EUR', 'pending', {at})",
        finish: r#"
            UPDATE steadykey_entries SET expires_at = {at} + interval '1 day',
              value = (value::jsonb || '{"status": "completed", "result": {"status": 201, "body": "{}"}}')::text WHERE key = 'idempotency:k-{n}';
            UPDATE payments SET status = 'succeeded', stripe_id = 'ch_{n}' WHERE id = {n}"#,
        provider_key: "payment-{n}",
    },
];

#[derive(Clone, Copy)]
enum Fate {
    Finished,
    DiedAfter(ChargeStatus),
    /// The worker died before the call, so long ago that the provider has forgotten the key.
    DiedBefore,
}

const FATES: [Fate; 8] = [
    Fate::Finished,
    Fate::Finished,
    Fate::Finished,
    Fate::DiedAfter(ChargeStatus::Succeeded),
    Fate::DiedAfter(ChargeStatus::Succeeded),
    Fate::DiedAfter(ChargeStatus::Declined),
    Fate::DiedBefore,
    Fate::DiedBefore,
];

const POLICY: &str = "[policy]\nnot_found_gap = '2s'\nlast_send_after = '1m'\ncompare_every = '1s'";
const LIMITS: &str =
    "SELECT unstuck.set_limit('absence_gap_s', 1), unstuck.set_limit('last_send_after_s', 60)";

struct Service {
    database: WatchedDatabase,
    staff: Staff,
    _provider: Provider,
}

async fn connect_as_owner(database: &WatchedDatabase) -> PgConnection {
    database.admin_options().connect().await.unwrap()
}

impl Example {
    /// Ends the incident at the console and, in a twin, with the commands. Panics unless the rows are then the same.
    pub async fn end_incident(&self) {
        let twin = Box::pin(self.start()).await;
        let mut owner = connect_as_owner(&twin.database).await;
        let before = service_rows(&mut owner).await;
        obey_commands(&twin.staff.operator, &twin.staff.approver);
        let rows = service_rows(&mut owner).await;
        assert_ne!(rows, before, "the commands end nothing in {}", self.name);

        let service = Box::pin(self.start()).await;
        let (staff, owner) = (&service.staff, connect_as_owner(&service.database).await);
        let mut operator = ObedientOperator::sit_down(&staff.operator, owner);
        operator
            .obey_until_rows_are(&rows, &staff.approver, async || Outside::NothingToDo)
            .await;
        operator.obey_until_closed(&staff.approver).await;
    }

    async fn start(&self) -> Service {
        let provider = Provider::start().await;
        let mut database = fresh_database("an example service").await;
        let mut owner = connect_as_owner(&database).await;
        let script = self.play_requests(&provider);
        execute_script(&mut owner, &script).await.unwrap();
        let path = format!(
            "{}/examples/{}/unstuck.toml",
            env!("CARGO_MANIFEST_DIR"),
            self.name
        );
        let configuration = format!("{}\n{POLICY}\n", std::fs::read_to_string(path).unwrap())
            .replace("staging", "demo")
            .replace("PROVIDER_URL", provider.address())
            .replace("ACCESS_LOG", "access.log");
        let mut mapping = described(&configuration);
        mapping.set_default_provider("acquirer");
        let request =
            json!({"time": seconds_ago(0), "method": "POST", "path": "/payments", "status": 201});
        let machine = |url: &str| {
            Place::new()
                .with("UNSTUCK_DATABASE_URL", url)
                .with("UNSTUCK_PROVIDER_KEY", "test_1")
                .file("unstuck.toml", &configuration)
                .file("access.log", &format!("{request}\n"))
        };
        let staff = Staff::install(&mut database, &mapping, machine).await;
        execute_script(&mut owner, LIMITS).await.unwrap();
        Service {
            database,
            staff,
            _provider: provider,
        }
    }

    /// Adds the charges to the provider, and returns the statements that the service has run.
    fn play_requests(&self, provider: &Provider) -> String {
        let mut script = format!("{};", self.tables);
        for (number, fate) in (1..).zip(FATES) {
            let (minutes_ago, charged) = match fate {
                Fate::Finished => (90 - number, Some(ChargeStatus::Succeeded)),
                Fate::DiedAfter(status) => (50 - number, Some(status)),
                Fate::DiedBefore => (27 * 60 - number, None),
            };
            let amount = 1_000 + number;
            let fill = |text: &str| {
                text.replace("{n}", &number.to_string())
                    .replace("{amount}", &amount.to_string())
                    .replace("{at}", &format!("(now() - interval '{minutes_ago} min')"))
            };
            write!(script, "{};", fill(self.begin)).unwrap();
            if matches!(fate, Fate::Finished) {
                write!(script, "{};", fill(self.finish)).unwrap();
            }
            if let Some(status) = charged {
                let request = ChargeRequest {
                    idempotency_key: fill(self.provider_key),
                    amount,
                    order_id: Some(fill("o-{n}")),
                };
                provider.add(&fill("ch_{n}"), request, status, minutes_ago);
            }
        }
        script
    }
}

pub fn example(name: &str) -> &'static Example {
    let examples: &'static [Example] = &EXAMPLES;
    let found = examples.iter().find(|example| example.name == name);
    found.unwrap_or_else(|| panic!("no service is written for examples/{name}"))
}
