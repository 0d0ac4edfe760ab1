//! A table that could show a problem is mapped if values prove it, and is never dropped silently.

use super::conversation::{REVIEW, converse};
use super::recovery::{assert_has_lines, configuration, init};
use super::shapes::{ORDERS, Shop, charge};

/// Every payment is paid, and no other charge exists.
async fn healthy(tables: &str) -> Shop {
    Shop::start(&format!("UPDATE payments SET status = 'succeeded' WHERE id = 7; DELETE FROM payments WHERE id = 8; {tables}")).await
}

const UPLOADS: &str = "
    CREATE TABLE calls (token text PRIMARY KEY, request_hash text, response_body jsonb, created_at timestamptz NOT NULL);
    INSERT INTO calls SELECT md5(id::text), md5('h' || id), '{\"upload\": true}', created_at FROM payments";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_without_a_link_keep_check_from_ok_until_they_are_declined() {
    let shop = healthy(UPLOADS).await;
    let text = init(&shop.place);
    assert!(!text.contains("tables.idempotency_keys]"), "{text}");
    let ran = shop.place.run(&["check"]);
    assert!(
        ran.code == 3 && ran.output.contains("public.calls"),
        "{ran:?}"
    );
    assert_eq!(init(&shop.place), text);
    shop.edit(
        "undecided_tables = { idempotency_keys = [\"public.calls\"] }",
        "",
    );
    assert!(!init(&shop.place).contains("undecided_tables"));
    let ran = shop.place.run(&["check"]);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_incident_raises_its_alarm_beside_an_undecided_table() {
    let shop = Shop::start(UPLOADS).await;
    assert_has_lines(
        &init(&shop.place),
        "undecided_tables = { idempotency_keys = [\"public.calls\"] }",
    );
    let ran = shop.place.run(&["check"]);
    assert_eq!(ran.code, 2, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_link_is_the_column_that_has_the_keys_and_not_the_one_that_is_called_so() {
    let keys = "ALTER TABLE payments ADD idempotency_key text, ADD origin text;
        UPDATE payments SET idempotency_key = md5('other' || id), origin = md5(id::text)";
    let shop = healthy(&format!("{UPLOADS}; {keys}")).await;
    let text = init(&shop.place);
    assert_has_lines(
        &text,
        "from = \"public.calls\"\nrecord = { key = \"origin\" }",
    );
    assert!(!text.contains("undecided_tables"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_may_share_only_its_order_with_the_payment() {
    let records = "CREATE TABLE checkouts (request_key text PRIMARY KEY, order_id int NOT NULL, response jsonb, created_at timestamptz NOT NULL);
        INSERT INTO checkouts SELECT md5(id::text), order_id, CASE WHEN id <> 7 THEN '{}'::jsonb END, created_at FROM payments";
    let shop = Shop::start(&format!("{ORDERS}; {records}")).await;
    assert_has_lines(&init(&shop.place), "record = { order_id = \"order_id\" }");
    let stuck = shop.place.run(&["list", "stuck", "--json"]).json();
    assert_eq!(stuck["rows"].as_array().unwrap().len(), 1, "{stuck}");
    assert_eq!(stuck["rows"][0]["payment"], "7", "{stuck}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_stuck_rows_have_is_not_lost_in_a_crash() {
    let records = "CREATE TABLE idempotency_keys (key text PRIMARY KEY, payment_id int REFERENCES payments, response jsonb, created_at timestamptz NOT NULL);
        INSERT INTO idempotency_keys SELECT md5(id::text), id, CASE WHEN id <= 6 THEN '{}'::jsonb END, created_at FROM payments;
        INSERT INTO idempotency_keys SELECT md5('early' || g), NULL, NULL, now() - interval '40 minutes' FROM generate_series(1, 30) g";
    let shop = Shop::start(records).await;
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    assert!(
        !format!("{ran:?}").contains("only when it finishes"),
        "{ran:?}"
    );
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offer_that_was_made_long_ago_is_no_proven_order() {
    let offers = "CREATE TABLE lessons (id int PRIMARY KEY, price numeric(9, 2), created_at timestamptz);
        INSERT INTO lessons SELECT 500 + id, amount, created_at - interval '30 days' FROM payments;
        ALTER TABLE payments ADD lesson_id int REFERENCES lessons; UPDATE payments SET lesson_id = 500 + id";
    let shop = healthy(offers).await;
    let text = init(&shop.place);
    assert_has_lines(
        &text,
        "undecided_tables = { orders = [\"public.lessons\"] }",
    );
    assert!(!text.contains("\norder_id ="), "{text}");
    let ticket = shop
        .place
        .run(&["triage", "pi_S1", "--lookup", "--json"])
        .json();
    assert_eq!(
        [&ticket["verdict"], &ticket["next"]],
        ["charged_once", "hand_over"],
        "{ticket}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refunds_that_are_not_mapped_keep_check_from_ok_until_they_are_declined() {
    let table = "CREATE TABLE refunds (id int PRIMARY KEY, payment_id int REFERENCES payments, status text);
        INSERT INTO refunds VALUES (1, 1, 'failed')";
    let negative_row =
        "INSERT INTO payments SELECT 9, status, -5, currency, 're_S2', created_at, updated_at
        FROM payments WHERE id = 2";
    for (books, name) in [(table, "refunds"), (negative_row, "payments")] {
        let shop = healthy(books).await;
        let mut charges: Vec<_> = (1..=7).map(charge).collect();
        charges[0]["latest_charge"]["amount_refunded"] = 500.into();
        shop.stripe.set_objects(charges);
        let listed = format!("undecided_tables = {{ refunds = [\"public.{name}\"] }}");
        assert_has_lines(&init(&shop.place), &listed);
        assert_eq!(shop.place.run(&["check"]).code, 3);
        for (id, next) in [("pi_S1", "hand_over"), ("pi_S3", "tell_customer")] {
            let ticket = shop.place.run(&["triage", id, "--lookup", "--json"]).json();
            assert_eq!(ticket["next"], next, "{ticket}");
        }
        converse(&shop.place, &[(REVIEW, ""), ("Go without them", "yes")]);
        let ran = shop.place.run(&["check"]);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_of_refunds_is_undecided_before_the_first_refund() {
    let table = "CREATE TABLE refunds (id int PRIMARY KEY, payment_id int REFERENCES payments)";
    let shop = healthy(table).await;
    assert_has_lines(
        &init(&shop.place),
        "undecided_tables = { refunds = [\"public.refunds\"] }",
    );
    assert_eq!(shop.place.run(&["check"]).code, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_in_the_row_of_an_order_is_not_dropped_silently() {
    let lock = "ALTER TABLE orders ADD payment_lock_taken_at timestamptz";
    let shop = Shop::start(&format!("{ORDERS}; {lock}")).await;
    assert_has_lines(
        &init(&shop.place),
        "undecided_tables = { idempotency_keys = [\"public.orders\"] }",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_events_are_undecided_only_where_no_provider_can_be_asked() {
    let events = "CREATE TABLE psp_notifications AS SELECT id, stripe_id AS charge FROM payments";
    let shop = healthy(events).await;
    assert!(!init(&shop.place).contains("undecided_tables"));
    std::fs::remove_file(shop.place.path().join("unstuck.toml")).unwrap();
    assert_has_lines(
        &init(&shop.place),
        "undecided_tables = { webhook_events = [\"public.psp_notifications\"] }",
    );
    assert_eq!(shop.place.run(&["check"]).code, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_records_of_one_kind_of_request_are_linked_once_a_person_names_it() {
    let records = "CREATE TABLE idempotency_keys (key text PRIMARY KEY, operation text, payment_id int REFERENCES payments,
          response jsonb, created_at timestamptz NOT NULL);
        INSERT INTO idempotency_keys SELECT md5(kind || id), kind, id, '{}', created_at
        FROM payments, unnest('{authorise,capture}'::text[]) kind";
    let shop = healthy(records).await;
    converse(
        &shop.place,
        &[
            (REVIEW, "8"),
            ("Which table holds the idempotency records", "1"),
            ("Which records belong to requests", "operation = 'capture'"),
        ],
    );
    assert_has_lines(
        &configuration(&shop.place),
        "record = { payment_id = \"id\" }",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_with_a_placeholder_for_its_response_code_is_stuck() {
    let records = "CREATE TABLE idempotency_keys (key text PRIMARY KEY, payment_id int REFERENCES payments, status_code int NOT NULL,
          response jsonb NOT NULL, created_at timestamptz NOT NULL);
        INSERT INTO idempotency_keys SELECT md5(id::text), id, CASE id WHEN 7 THEN 0 ELSE 201 END, '{}', created_at FROM payments";
    let shop = Shop::start(records).await;
    init(&shop.place);
    let stuck = shop.place.run(&["list", "stuck", "--json"]).json();
    assert_eq!(stuck["rows"][0]["payment"], "7", "{stuck}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_counter_is_drafted_although_abandoned_checkouts_have_its_last_value() {
    let shop = Shop::start(
        "ALTER TABLE payments ADD version int;
        UPDATE payments SET version = CASE id WHEN 7 THEN 2 ELSE 3 END",
    )
    .await;
    let ran = shop.place.run(&["init", "--yes", "--finish"]);
    let text = configuration(&shop.place);
    assert!(
        ran.code == 0 && text.contains("version + 1"),
        "{ran:?} {text}"
    );
}
