//! What the rules report when `[policy.rules]` is empty, and where they begin.

use std::path::Path;
use std::sync::Arc;

use engine::item_storage::LocalState;
use engine::service_store::ServiceStore;
use engine::watch::observer::{Observer, SnapshotDetailLevel};
use engine::watch::open_violations::ViolationMemory;
use engine::watch::sources::ExternalDataSources;
use monitor::snapshot::Snapshot;
use payments::policy::RuleParameters;
use store::options::StoreOptions;

use super::opened;
use crate::support::acting::described;
use crate::support::store::{Ground, checked};

const TABLES: &str = "
    CREATE TABLE pays (id int PRIMARY KEY, cart int, word text, token text, made timestamptz, changed timestamptz);
    CREATE TABLE requests (token text PRIMARY KEY, state text, code int, made timestamptz);
    CREATE TABLE events (id serial PRIMARY KEY, pay int, topic text, made timestamptz, sent timestamptz)";

const MAPPING: &str = r#"
    [schemas.shop.tables]
    payments = { from = "shop.pays", id = "id", order_id = "cart", status = "word", open = ["new"], succeeded = ["ok"],
        failed = ["no"], record = { key = "token" }, created_at = "made", updated_at = "changed" }
    idempotency_keys = { from = "shop.requests", key = "token", status = "state", in_progress = ["busy"], done = ["done"],
        response_code = "code", created_at = "made" }
    outbox = { from = "shop.events", id = "id", payment_id = "pay", type = "topic", succeeded = ["paid"],
        created_at = "made", unsent = { where = "sent IS NULL" } }
"#;

/// Returns the SQL for a payment whose request got 201. Its times are in minutes before now.
fn answered_with_201(id: u32, word: &str, made: u32, changed: u32) -> String {
    format!(
        "INSERT INTO shop.pays VALUES ({id}, {id}, '{word}', 'k{id}', now() - interval '{made} min', now() - interval '{changed} min');
         INSERT INTO shop.requests VALUES ('k{id}', 'done', 201, now() - interval '{made} min');"
    )
}

fn options(ground: &Ground, mapping: &str) -> StoreOptions {
    let mut options = ground.options();
    options.mapping = Some(Arc::new(described(mapping)));
    options.policy.rules = RuleParameters::default();
    options
}

/// Names each violation by its rule, and by its payment or else its key.
fn violations(snapshot: &Snapshot) -> Vec<String> {
    let mut all = Vec::new();
    for report in &snapshot.rules {
        for violation in report.violations() {
            let name = guard::acknowledgement::violation_name(violation).unwrap();
            all.push(format!("{} {name}", report.rule.id));
        }
    }
    all
}

/// Returns the violations of a `check` that goes on from the earlier ones with this state folder.
async fn check_with_memory(state: &Path, options: StoreOptions) -> Vec<String> {
    let local = LocalState {
        directory: Some(state.to_owned()),
        configuration: None,
    };
    let store = Arc::new(ServiceStore::new(options));
    let sources = ExternalDataSources {
        violations: Some(ViolationMemory::new(&local, "shop", Arc::clone(&store))),
        ..ExternalDataSources::default()
    };
    let observer = Observer::new(store, sources);
    let snapshot = Box::pin(observer.take_snapshot(SnapshotDetailLevel::Complete));
    violations(&snapshot.await.unwrap())
}

#[tokio::test]
async fn a_success_response_for_a_failed_payment_is_reported_and_a_payment_link_is_not() {
    let (mut ground, _) = opened(TABLES, MAPPING).await;
    let declined = answered_with_201(1, "no", 30, 30);
    let link_still_open = answered_with_201(2, "new", 2, 2);
    let link_that_expired = answered_with_201(3, "no", 90, 30);
    ground
        .run(&[declined, link_still_open, link_that_expired].concat())
        .await;
    for retention in [None, Some(86_400)] {
        let mut options = options(&ground, MAPPING);
        options.policy.rules.retention_s = retention;
        let store = ServiceStore::new(options);
        assert_eq!(violations(&checked(&store).await), ["I3 k1"]);
    }
}

#[tokio::test]
async fn a_missing_event_is_reported_only_if_the_outbox_keeps_its_events() {
    let (mut ground, _) = opened(TABLES, MAPPING).await;
    ground.run(&answered_with_201(1, "ok", 60, 60)).await;
    ground.run(&answered_with_201(2, "ok", 30, 30)).await;
    let store = ServiceStore::new(options(&ground, MAPPING));
    assert_eq!(violations(&checked(&store).await), [""; 0]);
    ground
        .run("INSERT INTO shop.events (pay, topic, made, sent) VALUES (1, 'paid', now() - interval '1 h', now())")
        .await;
    assert_eq!(violations(&checked(&store).await), ["I10 2"]);
    ground.run("UPDATE shop.events SET sent = NULL").await;
    assert_eq!(violations(&checked(&store).await), ["I10 1"]);
}

#[tokio::test]
async fn a_rule_that_has_changed_begins_again_and_an_open_row_is_judged_at_any_age() {
    // The catalogue has no size of a view, so its rows are read in periods, as those of a large table are.
    let tables = format!("{TABLES}; CREATE VIEW all_pays AS TABLE pays");
    let mapping = MAPPING.replace("shop.pays", "shop.all_pays");
    let (mut ground, _) = opened(&tables, &mapping).await;
    let state = tempfile::tempdir().unwrap();
    let check = async |options| check_with_memory(state.path(), options).await;
    ground.run(&answered_with_201(1, "no", 2_000, 2_000)).await;
    ground.run(&answered_with_201(2, "no", 9_000, 9_000)).await;
    ground
        .run(&answered_with_201(3, "odd", 900_000, 900_000))
        .await;
    assert_eq!(check(options(&ground, &mapping)).await, ["I3 k1", "I16 3"]);

    // This row lies before the stored position, so only a rule that begins again can find it.
    ground.run(&answered_with_201(4, "no", 3_500, 3_500)).await;
    assert_eq!(check(options(&ground, &mapping)).await, ["I3 k1", "I16 3"]);
    let mut changed = options(&ground, &mapping);
    changed.policy.rules.retention_s = Some(3 * 86_400);
    let mut found = check(changed).await;
    found.sort();
    assert_eq!(found, ["I16 3", "I3 k1", "I3 k4"]);
}

#[tokio::test]
async fn a_row_with_only_a_date_is_judged_on_that_day_and_its_violation_stays_open() {
    let view =
        "CREATE VIEW days AS SELECT id, cart, word, token, made::date, changed::date FROM pays";
    let mapping = MAPPING
        .replace("shop.pays", "shop.days")
        .replace("order_id = ", "order_paid = 'once', order_id = ");
    let (mut ground, _) = opened(&format!("{TABLES}; {view}"), &mapping).await;
    let state = tempfile::tempdir().unwrap();
    ground.run(&answered_with_201(1, "ok", 0, 0)).await;
    let first = check_with_memory(state.path(), options(&ground, &mapping)).await;
    assert_eq!(first, [""; 0]);

    let again = answered_with_201(2, "ok", 0, 0) + "UPDATE shop.pays SET cart = 1";
    ground.run(&again).await;
    for _ in 0..2 {
        let found = check_with_memory(state.path(), options(&ground, &mapping)).await;
        assert_eq!(found, ["I1 2"]);
    }
}
