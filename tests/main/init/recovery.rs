//! What `init` proposes for resume: the link, the lease and recovery points.

use std::io::Write as _;
use std::process::Stdio;

use super::finds;
use crate::support::command::{Place, Ran};
use crate::support::generic_provider::Provider;
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::unmapped_shop;

/// The payment row is written first and carries the key. Both rows and the response hold customers' data.
const TICKETS: &str = "
    CREATE TABLE idempotency_keys (merchant_id int, key text, state text NOT NULL DEFAULT 'running',
      recovery_point text NOT NULL DEFAULT 'started', locked_until timestamptz, locked_by text, http_status int, response jsonb,
      created_at timestamptz NOT NULL, finished_at timestamptz, PRIMARY KEY (merchant_id, key));
    CREATE TABLE payments (id serial PRIMARY KEY, merchant_id int NOT NULL, idempotency_key text NOT NULL, order_id text NOT NULL,
      amount numeric(10, 2) NOT NULL, currency text NOT NULL, email text NOT NULL, status text NOT NULL, psp_reference text,
      failure_reason text, card_last4 text, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    CREATE TABLE outbox (id uuid PRIMARY KEY, aggregate_id text NOT NULL, event_type text NOT NULL, payload jsonb NOT NULL,
      created_at timestamptz NOT NULL DEFAULT now(), published_at timestamptz);
    INSERT INTO payments (merchant_id, idempotency_key, order_id, amount, currency, email, status, created_at, updated_at)
    SELECT 7, 'req-' || g, 'T-' || 900 + g, 10.5 + g, 'EUR', 'buyer@example.org',
      CASE WHEN g <= 4 THEN 'paid' WHEN g = 5 THEN 'declined' ELSE 'pending' END, now() - interval '1 hour', now()
    FROM generate_series(1, 6) g;
    UPDATE payments SET psp_reference = 'psp_' || 40 + id WHERE id <= 5;
    UPDATE payments SET card_last4 = '4242' WHERE status = 'paid';
    UPDATE payments SET failure_reason = 'expired_card' WHERE status = 'declined';
    INSERT INTO idempotency_keys
    SELECT 7, idempotency_key, 'finished', 'finished', NULL, NULL, CASE status WHEN 'paid' THEN 201 ELSE 402 END,
      CASE status WHEN 'paid' THEN jsonb_build_object('payment', jsonb_build_object('id', id, 'charge', psp_reference),
          'order', order_id, 'cents', (amount * 100)::int, 'status', 'paid', 'live', false, 'email', email,
          'greeting', 'Thank you, Quixote', 'self', '/payments/' || id, 'seats', jsonb_build_object('row 12', 'A'))
        ELSE jsonb_build_object('error', jsonb_build_object('code', failure_reason, 'message', 'Your card was declined.')) END,
      created_at, now()
    FROM payments WHERE id <= 5;
    INSERT INTO idempotency_keys (merchant_id, key, recovery_point, locked_until, locked_by, created_at)
    VALUES (7, 'req-6', 'provider_called', now() - interval '59 minutes', 'pod-1', now() - interval '1 hour');
    INSERT INTO outbox SELECT gen_random_uuid(), id, 'payment.succeeded', jsonb_build_object('order_id', order_id), now(), now()
    FROM payments WHERE status = 'paid'";

/// The payment row is written last, and only the response names it. Every second order was paid twice.
const TOP_UPS: &str = "
    CREATE TABLE idempotent_requests (account_id text, key text, status text NOT NULL DEFAULT 'STARTED', response_code int,
      response_body jsonb, locked_at timestamptz, created_at timestamptz NOT NULL, PRIMARY KEY (account_id, key));
    CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, account_id text NOT NULL, order_id text NOT NULL,
      amount_cents bigint NOT NULL, currency text NOT NULL, status text NOT NULL, gateway_ref text, created_at timestamptz NOT NULL);
    INSERT INTO payments (account_id, order_id, amount_cents, currency, status, gateway_ref, created_at)
    SELECT 'acct-' || g * 2 / 3, 'top-' || g * 2 / 3, 500, 'USD', 'succeeded', 'gw-' || g, now() - interval '1 hour' FROM generate_series(1, 6) g;
    INSERT INTO idempotent_requests
    SELECT account_id, 'r' || id, 'REPLIED', 200, jsonb_build_object('paymentId', id, 'orderId', order_id), created_at, created_at
    FROM payments;
    INSERT INTO idempotent_requests VALUES ('acct-9', 'r9', 'ERRORED', NULL, NULL, now() - interval '1 hour', now() - interval '1 hour')";

pub(crate) fn configuration(place: &Place) -> String {
    std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap()
}

/// Runs `init --yes` and returns what it wrote.
pub(crate) fn init(place: &Place) -> String {
    let ran = place.run(&["init", "--yes"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    configuration(place)
}

/// Runs `init --yes --finish` where resuming stays off, and returns the file.
pub(crate) fn proposal(place: &Place) -> String {
    let ran = place.run(&["init", "--yes", "--finish"]);
    assert_eq!(ran.code, 1, "{ran:?}");
    configuration(place)
}

pub(crate) fn init_with_answers(place: &Place, answers: &[&str]) -> Ran {
    let mut command = place.command(&["init"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    writeln!(input, "{}", answers.join("\n")).unwrap();
    drop(input);
    child.wait_with_output().unwrap().into()
}

/// Accepts the comparison as it is, and then gives these answers.
pub(crate) fn accept_and_answer(place: &Place, answers: &[&str]) -> Ran {
    init_with_answers(place, &[&[""], answers].concat())
}

#[track_caller]
pub(crate) fn assert_has_lines(text: &str, expected: &str) {
    for line in expected
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
    {
        assert!(
            text.lines().any(|own| own == line),
            "no line\n{line}\nin\n{text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_link_and_the_lease_are_found_and_no_customer_data_is_copied() {
    let (_database, place) = unmapped_shop(TICKETS).await;
    let text = proposal(&place);
    assert_has_lines(
        &text,
        r#"
        record = { key = "idempotency_key", scope = "merchant_id" }
        scope = "merchant_id"
        lease_until = "locked_until"
        lease_holder = "locked_by"
        points = { maybe_sent = ["provider_called"], not_sent = ["started"] }
        # provider_key = { template = "{scope}:{key}" }"#,
    );
    for data in [
        "buyer@", "Quixote", "\"4242", "T-90", "psp_4", "req-", "row 12", "pod-1",
    ] {
        assert!(!text.contains(data), "{data} in {text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_payment_that_is_written_last_is_linked_through_the_response() {
    let (_database, place) = unmapped_shop(TOP_UPS).await;
    assert_has_lines(
        &proposal(&place),
        r#"
        record = { payment_id = "id" }
        payment_id = { sql = "response_body ->> 'paymentId'" }
        in_progress = ["STARTED"]
        done = ["REPLIED"]
        unknown = ["ERRORED"]
        lease = "15m""#,
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn orders_that_were_paid_twice_do_not_turn_the_rule_off() {
    let (_database, place) = unmapped_shop(TOP_UPS).await;
    assert!(!init(&place).contains("order_paid"));
    let check = place.run(&["check", "--audit", "--format", "prometheus"]);
    assert_has_lines(&check.output, "unstuck_rule_broken{rule=\"I1\"} 1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_is_asked_what_rows_cannot_tell() {
    let (_database, place) = unmapped_shop(TOP_UPS).await;
    let provider = Provider::start().await;
    let section = format!(
        "[providers.acquirer]\nadapter = 'generic'\nbase_url = '{}'\n{FULL_SPEED}\n",
        provider.address()
    );
    let place = place
        .with("UNSTUCK_PROVIDER_KEY", "read_only")
        .file("unstuck.toml", &section);
    let answers = [
        ("How often should", "several"),
        ("Set up resuming now?", "yes"),
        ("take a record over", "90"),
        ("with its unit", "90s"),
        ("provider timeout", "no"),
        ("Which idempotency key", "{charge}"),
        ("Write a form", "top:{key}"),
    ];
    let ran = super::conversation::converse(&place, &answers);
    assert_eq!(ran.code, 0, "{ran:?}");
    let text = configuration(&place);
    assert_has_lines(
        &text,
        r#"
        order_paid = "several"
        failed = ["ERRORED"]
        lease = "90s"
        provider_key = { template = "top:{key}" }"#,
    );
    assert_has_lines(&text, "not_confirmed = [\"payments.order_id\"]");
    for absent in ["# lease", "# provider_key", "unknown ="] {
        assert!(!text.contains(absent), "{absent} in {text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_again_changes_nothing() {
    let (_database, place) = unmapped_shop(TOP_UPS).await;
    let first = proposal(&place);
    assert_eq!(proposal(&place), first);
}

#[tokio::test]
async fn a_foreign_key_links_a_payment_to_the_id_of_its_record() {
    let tables = "
        CREATE TABLE idempotency_keys (id bigserial PRIMARY KEY, user_id bigint NOT NULL, idempotency_key text NOT NULL,
          recovery_point text NOT NULL CHECK (recovery_point IN ('started', 'order_created', 'finished')),
          response_code int, locked_at timestamptz, created_at timestamptz, UNIQUE (user_id, idempotency_key));
        CREATE TABLE payments (id bigserial PRIMARY KEY, origin bigint REFERENCES idempotency_keys, amount_cents int,
          currency text, status text, created_at timestamptz)";
    // No point is stored just before the call, so none proves that nothing was sent.
    let expected = "
        payments.record = id:origin
        keys.id = id
        keys.points = maybe_sent:started,order_created?";
    finds(tables, expected).await;
}

#[tokio::test]
async fn a_key_without_its_scope_is_no_link() {
    let tables = "
        CREATE TABLE idempotency_keys (tenant_id text, key text, response_code int, created_at timestamptz, PRIMARY KEY (tenant_id, key));
        CREATE TABLE payments (id bigserial PRIMARY KEY, idempotency_key text, amount_cents int, currency text, status text,
          created_at timestamptz)";
    finds(
        tables,
        "keys.from = public.idempotency_keys?\npayments.record = none",
    )
    .await;
}

#[tokio::test]
async fn a_number_that_equals_a_payment_id_by_chance_is_no_link() {
    let tables = "
        CREATE TABLE idempotency_keys (key text PRIMARY KEY, response_code int, response_body jsonb, created_at timestamptz);
        CREATE TABLE payments (id bigserial PRIMARY KEY, amount_cents int, currency text, status text, created_at timestamptz);
        INSERT INTO payments SELECT g, 100, 'EUR', 'paid', now() FROM generate_series(1, 9) g;
        INSERT INTO idempotency_keys SELECT 'k' || g, 201, jsonb_build_object('shipment_id', g), now() FROM generate_series(1, 9) g";
    finds(tables, "keys.from = none\npayments.record = none").await;
}
