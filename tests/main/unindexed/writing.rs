//! Resumes that share a transaction keep every check.

use serde_json::{Value, json};
use sqlx::Executor as _;

use super::service;
use crate::support::keyed_service::{KeyedService, SENT};

const KEYS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

const FURTHER_LOCKS: &str = include_str!("../../../crates/store/src/act/further_locks.sql");

async fn plan(service: &KeyedService) -> Value {
    service.strand(&KEYS, SENT).await;
    for key in KEYS {
        service.charge(key, key);
    }
    service.json(&["resume", "--all"])
}

/// Returns the keys that were marked as paid, grouped by the transaction that did it.
async fn paid_together(service: &KeyedService) -> Vec<String> {
    service
        .texts(
            "SELECT string_agg(key, '' ORDER BY key) FROM written GROUP BY transaction ORDER BY 1",
        )
        .await
}

/// Runs `sql` when the intent to resume `f` is logged, which is after the client's last check of its batch.
async fn before_the_batch(service: &KeyedService, sql: &str) {
    service
        .sql(&format!(
            "CREATE TABLE written (key text, transaction bigint DEFAULT txid_current());
             CREATE FUNCTION note() RETURNS trigger SECURITY DEFINER SET search_path = public LANGUAGE plpgsql AS
               $$BEGIN INSERT INTO written VALUES (NEW.key); RETURN NEW; END$$;
             CREATE TRIGGER note AFTER INSERT ON unstuck.action_log FOR EACH ROW
               WHEN (NEW.entry = 'outcome' AND NEW.action = 'adopt' AND NEW.result = 'done') EXECUTE FUNCTION note();
             CREATE FUNCTION interfere() RETURNS trigger SECURITY DEFINER SET search_path = public LANGUAGE plpgsql AS
               $$BEGIN {sql}; RETURN NEW; END$$;
             CREATE TRIGGER interfere AFTER INSERT ON unstuck.action_log FOR EACH ROW
               WHEN (NEW.entry = 'intent' AND NEW.action = 'adopt' AND NEW.key = 'f') EXECUTE FUNCTION interfere();
             REVOKE ALL ON FUNCTION note, interfere FROM PUBLIC"
        ))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_charge_a_locked_row_and_a_constraint_each_stop_only_their_payment() {
    let service = service().await;
    let plan = plan(&service).await;
    before_the_batch(
        &service,
        "UPDATE payments SET stripe_id = 'pi_c' WHERE key = 'h5'",
    )
    .await;
    service
        .sql("ALTER TABLE orders ADD CONSTRAINT frozen CHECK (id <> 'ord_e' OR status <> 'paid')")
        .await;
    let mut worker = service.connect_as_owner().await;
    worker
        .execute("BEGIN; SELECT FROM orders WHERE id = 'ord_d' FOR UPDATE")
        .await
        .unwrap();

    let ran = service.apply(&plan);
    assert_eq!(paid_together(&service).await, ["a", "bf"], "{ran:?}");
    let refusals = service
        .texts("SELECT detail FROM unstuck.action_log WHERE action = 'adopt' AND entry = 'outcome' AND result <> 'done' ORDER BY key")
        .await;
    let expected = [
        "already belongs to payment pay_h5",
        "lock",
        "constraint frozen",
    ];
    assert_eq!(refusals.len(), expected.len(), "{refusals:?}");
    for (refusal, reason) in refusals.iter().zip(expected) {
        assert!(refusal.contains(reason), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_calls_of_one_transaction_cannot_store_the_same_charge() {
    let service = service().await;
    let plan = plan(&service).await;
    // The lookup of `d` now says that its charge is that of `b` under another id.
    let alias = "ALTER TABLE unstuck.evidence DISABLE TRIGGER USER;
        UPDATE unstuck.evidence SET observed = jsonb_set(observed, '{0,aliases}', '[\"pi_b\"]') WHERE key = 'd'";
    before_the_batch(&service, alias).await;
    let ran = service.apply(&plan);
    assert_eq!(paid_together(&service).await, ["a", "bcef"], "{ran:?}");
    assert!(ran.output.contains("pay_b"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_constraint_that_fails_at_the_commit_stops_only_its_payment() {
    let service = service().await;
    let plan = plan(&service).await;
    before_the_batch(&service, "NULL").await;
    service
        .sql(
            "CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE check_violation; END';
             CREATE CONSTRAINT TRIGGER object AFTER UPDATE ON orders INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.id = 'ord_c') EXECUTE FUNCTION object()",
        )
        .await;
    let ran = service.apply(&plan);
    assert_eq!(paid_together(&service).await.concat(), "abdef", "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trigger_that_appears_during_the_run_gives_each_resume_its_own_transaction() {
    let service = service().await;
    let plan = plan(&service).await;
    // A session holds one such lock for its transaction, and one for each subtransaction that is open.
    service
        .sql(
            "CREATE TABLE depths (open bigint);
             CREATE FUNCTION measure() RETURNS trigger SECURITY DEFINER SET search_path = public LANGUAGE plpgsql AS
               $$BEGIN INSERT INTO depths SELECT count(*) - 1 FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'transactionid';
               RETURN NEW; END$$;
             REVOKE ALL ON FUNCTION measure FROM PUBLIC",
        )
        .await;
    let migration =
        "CREATE TRIGGER measure AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION measure()";
    before_the_batch(&service, migration).await;
    let ran = service.apply(&plan);
    assert_eq!(paid_together(&service).await, KEYS, "{ran:?}");

    let depth = service.texts("SELECT max(open)::text FROM depths").await;
    // A shared transaction takes one more for each resume, in which it locks the rows.
    let subtransactions = depth[0].parse::<usize>().unwrap() + 1;
    assert!(
        subtransactions * store::MAX_SHARED_RESUMES <= 64,
        "{depth:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_of_partitions_rules_foreign_keys_and_defaults_may_take_further_locks() {
    let service = KeyedService::start("").await;
    service
        .sql(
            "CREATE TABLE accounts (id int PRIMARY KEY);
             CREATE TABLE entries (order_id text REFERENCES orders, account int, number int, note int REFERENCES accounts) PARTITION BY LIST (account);
             CREATE TABLE some_entries PARTITION OF entries DEFAULT PARTITION BY LIST (number);
             CREATE TABLE few_entries PARTITION OF some_entries DEFAULT;
             CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
             CREATE FUNCTION next_number() RETURNS int LANGUAGE sql AS 'SELECT id FROM accounts FOR UPDATE'",
        )
        .await;
    let statements = json!([
        {"qualified": "orders", "privilege": "UPDATE", "columns": ["status"]},
        {"qualified": "entries", "privilege": "INSERT", "columns": ["order_id", "account"]},
    ]);
    let mut owner = service.connect_as_owner().await;
    for (migration, expected) in [
        ("SELECT 1", false),
        (
            "CREATE TRIGGER book AFTER UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION book()",
            false,
        ),
        (
            "ALTER TABLE entries ALTER number SET DEFAULT random() * 9",
            false,
        ),
        (
            "CREATE TRIGGER book AFTER INSERT ON few_entries FOR EACH ROW EXECUTE FUNCTION book()",
            true,
        ),
        (
            "CREATE TRIGGER book AFTER UPDATE ON orders EXECUTE FUNCTION book()",
            true,
        ),
        (
            "CREATE RULE book AS ON UPDATE TO orders DO ALSO UPDATE accounts SET id = id",
            true,
        ),
        (
            "ALTER TABLE entries ADD FOREIGN KEY (account) REFERENCES accounts",
            true,
        ),
        (
            "ALTER TABLE entries ALTER number SET DEFAULT next_number()",
            true,
        ),
    ] {
        owner.execute("BEGIN").await.unwrap();
        owner.execute(migration).await.unwrap();
        let query = sqlx::query_scalar(FURTHER_LOCKS).bind(&statements);
        let found: bool = query.fetch_one(&mut owner).await.unwrap();
        assert_eq!(found, expected, "{migration}");
        owner.execute("ROLLBACK").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_search_finds_the_other_holder_of_a_charge_and_the_repeated_order() {
    let service = service().await;
    service.strand(&["a", "b"], SENT).await;
    service.pay("again", "again").await;
    service
        .sql(
            "UPDATE payments SET stripe_id = 'pi_h5' WHERE key = 'a';
             UPDATE orders SET email = 'b@example.com' WHERE id = 'ord_again'",
        )
        .await;
    let store = engine::service_store::ServiceStore::new(service.store_options(str::to_owned));
    let ids = ["a", "b"].map(|key| payments::ids::RecordId::new("shop", key));
    let mut found = Vec::new();
    for record in store.load_records_with_history(&ids).await.unwrap() {
        let detail = record.unwrap().detail;
        let others = [
            detail.ref_owner,
            detail.rows.plan_facts.unwrap().repeated_by,
        ];
        found.push(others.map(|payment| payment.map_or_default(|id| id.to_string())));
    }
    assert_eq!(found, [["pay_h5", ""], ["", "pay_again"]]);
}
