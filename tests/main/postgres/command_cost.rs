//! A command asks the server only for the work that it needs, and still checks everything before a write.

use engine::service_store::ServiceStore;
use futures_util::future::{join, join3};
use payments::environment::{Environment, EnvironmentKind};
use payments::ids::RecordId;
use reconcile::OpenItems;
use store::in_one_message;
use store::options::{AccessCheck, QueryCheck, StoreClientKind, StoreOptions};
use store::sql::reading::ReadOnlyConnection;

use crate::support::store::{Ground, Tables};

fn reader_options(ground: &Ground) -> StoreOptions {
    let mut options = ground.options();
    options.lifetime = StoreClientKind::Command;
    options.query_check = QueryCheck::OnUse;
    options.access_check = AccessCheck::OnUse;
    options
}

async fn read_record(store: &ServiceStore) {
    let id = RecordId::new("acme", "k-102");
    let record = store.load_record_with_history(&id).await.unwrap();
    assert_eq!(record.unwrap().detail.record.id, id);
}

async fn read_and_save(options: StoreOptions) -> Result<(), String> {
    let store = ServiceStore::new(options);
    read_record(&store).await;
    assert_eq!(store.cached_server_info(), None, "no privilege was read");

    let mut items = OpenItems::default();
    let now = store.database_time().await.unwrap();
    items.record("ch_1", now, Some(1), now);
    let saved = store.save_open_items("test", &items, None).await;
    saved.map_err(|why| why.to_string())
}

#[tokio::test]
async fn a_reader_s_access_is_inspected_at_its_first_write() {
    let mut ground = Ground::new(Tables::Installed).await;
    let stored = "SELECT count(*) FROM unstuck.live_item";
    let mut in_production = reader_options(&ground);
    in_production.environment = Some(Environment {
        name: "demo".to_owned(),
        kind: EnvironmentKind::Production,
    });
    let why = read_and_save(in_production.clone()).await.unwrap_err();
    assert!(why.contains("but the configuration says"), "{why}");

    let loosen = "UPDATE unstuck.environment SET kind = 'production'; GRANT DELETE ON payments TO unstuck_reader";
    ground.run(loosen).await;
    let why = read_and_save(in_production.clone()).await.unwrap_err();
    assert!(why.contains("DELETE on public.payments"), "{why}");
    assert_eq!(ground.number(stored).await, 0);

    let tighten = "REVOKE DELETE ON payments FROM unstuck_reader";
    ground.run(tighten).await;
    read_and_save(in_production).await.unwrap();
    assert_eq!(ground.number(stored).await, 1);
}

/// Reads a record four times, and returns how often the server has planned `get_record` for the given values.
async fn plans_for_four_reads(options: StoreOptions) -> i64 {
    const PLANS: &str = "SELECT max(s.custom_plans) AS plans FROM pg_catalog.pg_prepared_statements s \
        WHERE strpos(s.statement, 'row_facts') > 0 AND s.parameter_types::text = '{text,text,text,text,text}'";
    let time = options.read_within;
    let store = ServiceStore::new(options);
    for _ in 0..4 {
        read_record(&store).await;
    }
    let count = async |reading: &mut ReadOnlyConnection| reading.query_catalogue(PLANS, &[]).await;
    store
        .run_interactive_read(time, "counting", count)
        .await
        .unwrap()[0]
}

#[tokio::test]
async fn a_command_reuses_its_plans_only_on_tiny_tables() {
    let mut ground = Ground::new(Tables::Installed).await;
    assert_eq!(plans_for_four_reads(reader_options(&ground)).await, 1);
    assert_eq!(plans_for_four_reads(ground.options()).await, 4, "a console");

    let grow = "INSERT INTO idempotency_keys (scope, key, fingerprint, status, locked_until, created_at) \
        SELECT 's', n, 'f', 'processing', now(), now() FROM generate_series(1, 3000) n; ANALYZE idempotency_keys";
    ground.run(grow).await;
    assert_eq!(plans_for_four_reads(reader_options(&ground)).await, 4);
}

#[tokio::test]
async fn reads_of_one_message_share_a_transaction_and_fail_alone() {
    let mut ground = Ground::new(Tables::Installed).await;
    let store = ground.store();
    store.connect().await.unwrap();
    read_record(&store).await;
    let id = RecordId::new("acme", "k-102");
    let record = || Box::pin(store.load_record_with_history(&id));
    let (backlog, read) = in_one_message(join(store.read_backlog(), record())).await;
    let read = read.unwrap().unwrap();
    assert_eq!(backlog.unwrap().at, read.at);

    ground.run("BEGIN; LOCK unstuck.live_item").await;
    let saved = store.load_progress_and_items("key", "subject");
    let reads = join3(
        store.ensure_all_rows_visible(),
        saved,
        store.approval_requests(),
    );
    let (visible, saved, requests) = in_one_message(reads).await;
    let why = saved.unwrap_err().to_string();
    assert!(why.contains("lock"), "{why}");
    assert_eq!((visible, requests), (Ok(()), Ok(Vec::new())));
}
