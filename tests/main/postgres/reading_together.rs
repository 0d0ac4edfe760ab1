//! A batch of records is read with little work, and gives what each record would give alone.

use engine::service_store::ServiceStore;
use guard::record_history::RecordWithHistory;
use payments::ids::RecordId;
use store::sql::reading::ReadOnlyConnection;

use crate::support::PATIENCE;
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::{Ground, Tables};

/// Returns how often the statements that read a record's own rows have run.
async fn count_readings(store: &ServiceStore) -> i64 {
    const RUNS: &str = "SELECT sum(s.custom_plans + s.generic_plans)::bigint AS runs FROM pg_catalog.pg_prepared_statements s \
        WHERE strpos(s.statement, 'row_facts') > 0 AND s.parameter_types[5] IS NOT NULL";
    let count = async |reading: &mut ReadOnlyConnection| reading.query_catalogue(RUNS, &[]).await;
    let counting = store.run_interactive_read(PATIENCE, "counting", count);
    counting.await.unwrap()[0]
}

async fn read_together(store: &ServiceStore, ids: &[RecordId]) -> Vec<Option<RecordWithHistory>> {
    let reading = Box::pin(store.load_records_with_history(ids));
    reading.await.unwrap()
}

#[tokio::test]
async fn records_of_several_scopes_are_the_same_together_as_alone() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run(
            "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, created_at)
             SELECT 'other', key, 'f', 'processing', now() - interval '1 hour', now() - interval '2 hours' FROM idempotency_keys WHERE scope = 'acme';
             SELECT unstuck.append('event', jsonb_build_object('action', 'note', 'scope', scope, 'key', key), 'done', scope || key, NULL, NULL)
             FROM idempotency_keys",
        )
        .await;
    let mut ids = Vec::new();
    for key in ["k-106", "k-101", "missing", "k-102", "k-101"] {
        ids.extend([RecordId::new("other", key), RecordId::new("acme", key)]);
    }
    let store = ground.store();
    let together = read_together(&store, &ids).await;
    assert_eq!(together.iter().flatten().count(), 8);
    let readings = count_readings(&store).await;
    assert_eq!(readings, 1);

    let content = |record: RecordWithHistory| {
        let timeline = record.timeline.value().cloned().unwrap();
        (record.detail, timeline)
    };
    for (id, together) in ids.iter().zip(together) {
        let alone = store.load_record_with_history(id).await.unwrap();
        assert_eq!(together.map(content), alone.map(content), "{id}");
    }
}

const TABLES: &str = "
    CREATE TABLE sales (id bigint PRIMARY KEY, cart text, state text, cents bigint, made timestamptz, note text, charge text);
    CREATE TABLE steps (id serial PRIMARY KEY, sale bigint, state text, at text);
    CREATE INDEX ON steps (sale);
    INSERT INTO sales SELECT n, 'cart-' || n, 'open', n * 100, now() - interval '1 hour', '$2' FROM generate_series(1, 4) n;
    INSERT INTO steps (sale, state, at) SELECT n, 'open', CASE n WHEN 3 THEN '0' ELSE '1' END FROM generate_series(1, 4) n";

/// The amount needs a text that looks like a parameter, and the time of the third sale's step cannot be computed.
const MAPPING: &str = r#"
[schemas.shop.tables.payments]
from = "public.sales"
id = "id"
order_id = "cart"
amount = { sql = "CASE WHEN note = '$2' THEN cents END" }
currency = { value = "EUR" }
provider_ref = "charge"
created_at = "made"
status = "state"
open = ["open"]
succeeded = ["paid"]

[schemas.shop.tables.transitions]
from = "public.steps"
id = "id"
payment_id = "sale"
from_status = { value = "created" }
to_status = "state"
at = { sql = "to_timestamp(1 / at::integer)" }
"#;

#[tokio::test]
async fn a_mapping_keeps_its_texts_and_a_bad_row_spoils_only_its_own_timeline() {
    let mut shop = ShopBuilder::new(TABLES, MAPPING).await;
    let grant = "GRANT SELECT ON sales, steps TO PUBLIC";
    shop.ground.run(grant).await;
    let store = shop.store();
    let ids = ["1", "2", "3", "4"].map(|id| RecordId::new("payment", id));
    let records = read_together(&store, &ids).await;
    assert_eq!(count_readings(&store).await, 1);

    let summary = |record: &RecordWithHistory| {
        let money = record.detail.record.money.as_ref().unwrap();
        (money.to_string(), record.timeline.value().is_some())
    };
    let summaries: Vec<_> = records.iter().flatten().map(summary).collect();
    let expected = [(1, true), (2, true), (3, false), (4, true)];
    assert_eq!(
        summaries,
        expected.map(|(euros, is_known)| (format!("EUR {euros}.00"), is_known))
    );
}

#[tokio::test]
async fn a_scan_for_an_order_converts_its_id_only_once() {
    let tables = TABLES
        .replace("cart text", "cart bigint")
        .replace("'cart-' || n", "n");
    let mut shop = ShopBuilder::new(&tables, MAPPING).await;
    let grant = "GRANT SELECT ON sales, steps TO PUBLIC";
    shop.ground.run(grant).await;
    let server = shop.store().get_or_load_server_info().await.unwrap();
    let timeline = &server.sql["questions/get_timeline.sql"];
    let prepare = format!("PREPARE timeline (text, text, bigint, text) AS {timeline}");
    shop.ground.run(&prepare).await;

    let explain = sqlx::query_scalar("EXPLAIN EXECUTE timeline ('payment', '1', 10, NULL)");
    let plan: Vec<String> = explain.fetch_all(&mut shop.ground.admin).await.unwrap();
    let filter = plan.iter().find(|line| line.contains("cart = ")).unwrap();
    assert!(!filter.contains('~'), "{filter}");
}
