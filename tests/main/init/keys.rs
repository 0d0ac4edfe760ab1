//! Tables of keys on which a guess would lead to a wrong write, or hide stuck records.

use super::recovery::{assert_has_lines, init};
use crate::support::shop_builder::unmapped_shop;

/// A key is in use while it is locked, and that is its only time. Its reply has a status of its own.
const LOCKING: &str = r#"
    CREATE TABLE payments (id int PRIMARY KEY, amount_cents int NOT NULL, currency text NOT NULL, status text NOT NULL,
      created_at timestamptz NOT NULL);
    CREATE TABLE idempotency_keys (key text PRIMARY KEY, payment_id int REFERENCES payments, response_payload jsonb, locked_at timestamptz);
    INSERT INTO payments SELECT g, 100, 'EUR', CASE WHEN g <= 6 THEN 'captured' ELSE 'pending' END, now() - interval '2 hours'
    FROM generate_series(1, 8) g;
    INSERT INTO idempotency_keys
    SELECT 'k' || id, id, CASE WHEN id <= 6 THEN '{"status": "captured", "status_code": 200}'::jsonb END, CASE WHEN id > 6 THEN created_at END
    FROM payments"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_is_no_creation_time_and_a_stored_reply_no_state() {
    let (_database, place) = unmapped_shop(LOCKING).await;
    assert_has_lines(
        &init(&place),
        r#"locked_at = "locked_at"
        created_at = { sql = "(SELECT min(p.created_at) FROM public.payments p WHERE p.id = t.payment_id)" }
        in_progress = { where = "response_payload IS NULL" }"#,
    );
    let stuck = place.run(&["list", "stuck", "--json"]).json();
    assert_eq!(stuck["rows"].as_array().unwrap().len(), 2, "{stuck}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_without_a_time_or_a_link_leave_the_payments_mapped() {
    let tables = format!("{LOCKING}; ALTER TABLE idempotency_keys DROP payment_id");
    let (_database, place) = unmapped_shop(&tables).await;
    let text = init(&place);
    assert!(
        text.contains("tables.payments]") && !text.contains("tables.idempotency_keys]"),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_that_is_linked_only_at_the_finish_is_not_counted_beside_its_payment() {
    let unlinked = format!(
        "{LOCKING}; ALTER TABLE idempotency_keys ADD created_at timestamptz NOT NULL DEFAULT now() - interval '2 hours';
        UPDATE idempotency_keys SET payment_id = NULL WHERE response_payload IS NULL"
    );
    let without_payment =
        "INSERT INTO idempotency_keys (key, locked_at) VALUES ('k9', now() - interval '2 hours')";
    // The key of this payment has been purged, so it is none of the stuck ones.
    let old_payment =
        "INSERT INTO payments VALUES (9, 100, 'EUR', 'pending', now() - interval '9 days')";
    for (more, count) in [("", 2), (without_payment, 3), (old_payment, 3)] {
        let (_database, place) = unmapped_shop(&format!("{unlinked}; {more}")).await;
        assert_has_lines(&init(&place), r#"record = { payment_id = "id" }"#);
        let said = place.run(&["check"]).output;
        assert!(
            said.contains(&format!(": {count} payments stuck")),
            "{more}: {said}"
        );
    }
}
