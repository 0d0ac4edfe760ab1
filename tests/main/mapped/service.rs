//! A small payment service with tables of its own, a provider on loopback, and the real binary configured for both.

use std::sync::Arc;

use engine::service_store::ServiceStore;
use serde_json::Value;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;
use store::schema::install;

use super::opened;
use crate::support::acting::described;
use crate::support::command::{Place, Ran};
use crate::support::generic_provider::Provider;
use crate::support::http::FULL_SPEED;
use crate::support::store::{Ground, demo};

const TABLES: &str = "
    CREATE TABLE requests (
      tenant text, token text, phase text NOT NULL, busy_until timestamptz, code integer, made timestamptz NOT NULL,
      PRIMARY KEY (tenant, token));
    CREATE TABLE charges (
      id serial PRIMARY KEY, tenant text NOT NULL, token text NOT NULL, basket text NOT NULL, cents bigint NOT NULL,
      currency text NOT NULL, state text NOT NULL, psp_id text, made timestamptz NOT NULL);
    CREATE TABLE baskets (id text PRIMARY KEY, number text NOT NULL, is_paid boolean NOT NULL)";

/// The mapping has no `[finish]`.
pub const MAPPING: &str = r#"
    [schemas.till.tables.idempotency_keys]
    from = "shop.requests"
    scope = "tenant"
    key = "token"
    status = "phase"
    in_progress = ["running"]
    unknown = ["timed_out"]
    done = ["over"]
    lease_until = "busy_until"
    provider_key = { template = "pay:{scope}:{key}" }
    response_code = "code"
    created_at = "made"
    [schemas.till.tables.payments]
    from = "shop.charges"
    id = "id"
    record = { scope = "tenant", key = "token" }
    order_id = "basket"
    order_paid = "once"
    amount = "cents"
    amount_unit = "minor"
    currency = "currency"
    status = "state"
    open = ["new"]
    succeeded = ["paid"]
    failed = ["declined"]
    provider_ref = "psp_id"
    created_at = "made"
"#;

pub struct Service {
    pub ground: Ground,
    pub provider: Provider,
    pub place: Place,
    pub store: ServiceStore,
}

impl Service {
    pub async fn start() -> Self {
        Self::mapped_as(MAPPING).await
    }

    pub async fn mapped_as(text: &str) -> Self {
        Box::pin(Self::altered("", text)).await
    }

    /// Runs `changes` on the tables before schema `unstuck` is installed.
    pub async fn altered(changes: &str, text: &str) -> Self {
        let (mut ground, store) = Box::pin(opened(&format!("{TABLES}; {changes}"), text)).await;
        let role = Box::pin(store.connect()).await.unwrap().role;
        let mut mapping = described(text);
        mapping.set_default_provider("lab");
        let owner = StoreOptions::new(ground.database.admin_options());
        let script = Box::pin(install::generate_install_script(Some(&mapping), &owner))
            .await
            .unwrap();
        Box::pin(install::execute_install_script(&owner, &script, &demo()))
            .await
            .unwrap();
        let grant = format!(
            "GRANT unstuck_operator TO {}",
            demo::sql::quote_identifier(&role)
        );
        ground.run(&grant).await;
        let mut options = ground.options();
        options.mapping = Some(Arc::new(mapping));
        let provider = Provider::start().await;
        let config = format!(
            "[environments.demo]\nkind = 'demo'\nschema = 'till'\n[policy]\nplan_life = '1h'\n\
             [providers.lab]\nadapter = 'generic'\nbase_url = '{}'\n{FULL_SPEED}\nlookup_by_key = 'strong'\n{text}",
            provider.address()
        );
        let place = Place::new()
            .with("UNSTUCK_DATABASE_URL", &ground.url())
            .with("UNSTUCK_PROVIDER_KEY", "read_only")
            .file("unstuck.toml", &config);
        Self {
            ground,
            provider,
            place,
            store: ServiceStore::new(options),
        }
    }

    /// Replaces the mapping in the configuration, and runs `install` as the owner.
    pub fn install(&self, text: &str) -> Ran {
        let file = self.place.path().join("unstuck.toml");
        let config = std::fs::read_to_string(&file).unwrap();
        let (before_mapping, _) = config.split_once("[schemas.till").unwrap();
        std::fs::write(&file, format!("{before_mapping}{text}")).unwrap();
        let owner = self.ground.database.admin_options().to_url_lossy();
        let mut command = self.place.command(&["install", "--apply"]);
        command
            .env("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
            .output()
            .unwrap()
            .into()
    }

    /// Adds a request for EUR 25.00 whose worker died an hour ago.
    pub async fn crash(&mut self, key: &str, order: &str) {
        let rows = format!(
            "INSERT INTO shop.requests VALUES ('acme', '{key}', 'running', now() - interval '59 minutes', NULL, now() - interval '1 hour');
             INSERT INTO shop.charges (tenant, token, basket, cents, currency, state, made)
               VALUES ('acme', '{key}', '{order}', 2500, 'EUR', 'new', clock_timestamp() - interval '1 hour')"
        );
        self.ground.run(&rows).await;
    }

    /// Writes what the service writes when it records a charge.
    pub async fn record_as_paid(&mut self, key: &str, charge: &str) {
        let rows = format!(
            "UPDATE shop.requests SET phase = 'over', code = 201 WHERE token = '{key}';
             UPDATE shop.charges SET state = 'paid', psp_id = '{charge}' WHERE token = '{key}'"
        );
        self.ground.run(&rows).await;
    }

    /// Adds a payment that the provider and the tables agree on.
    pub async fn pay(&mut self, key: &str, order: &str, charge: &str) {
        self.crash(key, order).await;
        self.record_as_paid(key, charge).await;
        self.provider.charge_order(charge, key, order, 2500);
    }

    /// Runs a command with `--json`.
    #[track_caller]
    pub fn json(&self, words: &[&str]) -> Value {
        let ran: Ran = self.place.run(&[words, &["--json"]].concat());
        ran.json()
    }

    /// Plans and applies the resume of one request, and returns its step.
    #[track_caller]
    pub fn resume(&self, key: &str) -> Value {
        let planned = self.json(&["resume", "acme", key]);
        let plan = planned["plan"].as_str();
        let plan = plan.unwrap_or_else(|| panic!("{planned}"));
        let reason = "The provider's answer is final";
        let apply = [
            "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1",
        ];
        self.json(&apply)["steps"][0].clone()
    }
}
