//! Live reconciliation between a real database and a provider on loopback.

mod bad_items;
mod busy_shop;
mod catching_up;
mod check;
mod closing;
mod connected;
mod counting;
mod databases;
mod failed_calls;
mod failing_requests;
mod findings;
mod gateways;
mod one_screen;
mod one_story;
mod open_items;
mod recheck;
mod resuming;
mod reused_ids;
mod saved_state;
mod small_incident;
mod stored_items;
mod stripe_chain;

use std::sync::Arc;

use engine::account::ReconciliationPersistence;
use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::service_store::ServiceStore;
use payments::policy::Policy;
use payments::time::Seconds;
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};
use serde_json::{Value, json};

use crate::support::acting::described;
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::Ground;
use crate::support::stripe::{Stripe, intent, seconds_ago, with_fields};

const HOUR: i64 = 3_600;

const TABLES: &str = "CREATE TABLE pays (id serial PRIMARY KEY, cart text, intent text, state text, made timestamptz,
        cents bigint DEFAULT 500, currency text DEFAULT 'EUR', method text DEFAULT 'stripe', account text);
    CREATE TABLE returns (id serial PRIMARY KEY, pay integer, cents bigint, made timestamptz DEFAULT now());
    GRANT SELECT ON pays, returns TO PUBLIC";

const MAPPING: &str = r#"
[schemas.shop.tables.refunds]
from = "public.returns"
id = "id"
payment_id = "pay"
amount = "cents"
created_at = "made"

[schemas.shop.tables.payments]
from = "public.pays"
id = "id"
order_id = "cart"
order_paid = "once"
amount = "cents"
currency = "currency"
status = "state"
open = ["open"]
succeeded = ["paid"]
refunded = ["refunded"]
failed = ["failed"]
provider = "method"
provider_ref = "intent"
provider_account = "account"
created_at = "made"
"#;

struct Shop {
    ground: Ground,
    stripe: Stripe,
}

impl Shop {
    /// A shop with five orders of the last minutes that were paid properly. Calibration finds those.
    async fn open() -> Self {
        Self::on(start_stripe().await, 1).await
    }

    async fn empty(stripe: Stripe) -> Self {
        let ground = ShopBuilder::new(TABLES, MAPPING).await.ground;
        Self { ground, stripe }
    }

    async fn on(stripe: Stripe, first_order: u32) -> Self {
        let mut shop = Self::empty(stripe).await;
        for order in first_order..first_order + 5 {
            shop.sell(order, 400).await;
        }
        shop
    }

    async fn row(&mut self, order: u32, intent: &str, state: &str, ago: i64) {
        let values =
            format!("'ord-{order}', nullif('{intent}', ''), '{state}', now() - interval '{ago} s'");
        let insert = format!("INSERT INTO pays (cart, intent, state, made) VALUES ({values})");
        self.ground.run(&insert).await;
    }

    /// An order that is paid, with the charge `pi_ORDER` on its row.
    async fn sell(&mut self, order: u32, ago: i64) {
        self.row(order, &format!("pi_{order}"), "paid", ago).await;
        self.pay(&order.to_string(), Some(order), ago);
    }

    /// Adds `pi_NAME` and its successful charge `ch_NAME` at the provider only.
    fn pay(&self, name: &str, order: Option<u32>, ago: i64) {
        self.stripe.add(order_intent(name, "succeeded", order, ago));
    }

    /// Adds `pi_NAME`, which nobody has paid, at the provider only.
    fn start_checkout(&self, name: &str, order: Option<u32>, ago: i64) {
        self.stripe
            .add(order_intent(name, "requires_payment_method", order, ago));
    }

    async fn set(&mut self, order: u32, columns: &str) {
        let update = format!("UPDATE pays SET {columns} WHERE cart = 'ord-{order}'");
        self.ground.run(&update).await;
    }

    fn store(&self) -> Arc<ServiceStore> {
        let mut options = self.ground.options();
        options.mapping = Some(Arc::new(described(MAPPING)));
        Arc::new(ServiceStore::new(options))
    }

    fn reconciler(&self) -> Reconciler {
        reconciler(&self.stripe, vec![("shop".to_owned(), self.store())])
    }
}

/// Starts a provider whose search finds nothing, because no finding may depend on the search index.
async fn start_stripe() -> Stripe {
    Stripe::start().await.with_search_lag(365 * 24 * HOUR)
}

/// Builds a payment intent of EUR 5.00.
fn order_intent(name: &str, status: &str, order: Option<u32>, ago: i64) -> Value {
    let metadata = order.map_or(
        json!({}),
        |order| json!({"order_id": format!("ord-{order}")}),
    );
    let fields = json!({"created": seconds_ago(ago), "metadata": metadata});
    with_fields(intent(name, 500, status), &fields)
}

fn reconciler(stripe: &Stripe, databases: Vec<(String, Arc<ServiceStore>)>) -> Reconciler {
    once(setup(stripe, databases))
}

fn once(setup: ProviderAccountSetup) -> Reconciler {
    Reconciler::new(
        ProviderAccountContext::new(setup),
        ReconciliationRunMode::Once,
    )
}

fn setup(stripe: &Stripe, databases: Vec<(String, Arc<ServiceStore>)>) -> ProviderAccountSetup {
    ProviderAccountSetup {
        provider: Arc::new(stripe.adapter("stripe")),
        other_providers: Vec::new(),
        peers: Vec::new(),
        policy: Policy::default(),
        databases,
        persistence: ReconciliationPersistence::Memory,
        unselected_databases: Vec::new(),
    }
}

/// Updates the comparison as it would be so many seconds from now, until it has caught up.
async fn update(reconciler: &mut Reconciler, later: u64) -> Vec<LiveReconciliationSummary> {
    loop {
        let now = Seconds(later).after(clock::now().0);
        let summaries = reconciler.reconcile_if_due_and_summarise(now).await;
        if !matches!(
            summaries[0].status,
            LiveReconciliationStatus::CatchingUp | LiveReconciliationStatus::NotStarted
        ) {
            return summaries;
        }
    }
}

/// The findings of a complete comparison with one database.
async fn found(reconciler: &mut Reconciler, later: u64) -> Vec<String> {
    let summary = update(reconciler, later).await.remove(0);
    assert_eq!(summary.status, LiveReconciliationStatus::Compared);
    findings(&summary)
}

fn findings(summary: &LiveReconciliationSummary) -> Vec<String> {
    let all = summary.findings.iter();
    let mut all: Vec<String> = all
        .map(|one| format!("{} {}", one.charge, one.kind))
        .collect();
    all.sort();
    all
}
