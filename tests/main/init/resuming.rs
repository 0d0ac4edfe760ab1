//! What `init` asks and turns on after "Set up resuming now?".

use serde_json::Value;

use super::conversation::{TURN_ON, set_up_resuming};
use super::dashboard::summary_line;
use super::recovery::{accept_and_answer, assert_has_lines, configuration, init_with_answers};
use super::shapes::Shop;
use crate::support::cluster::WatchedDatabase;
use crate::support::command::Place;
use crate::support::generic_provider::Provider;
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::Fault;

/// The tables of `examples/started-resolved`, with recovery points. Requests 1 to 6 were paid, 7 was declined, and 8 and 9
/// are stuck. Only the response of a paid request names its payment.
const STARTED_RESOLVED: &str = "
    CREATE TABLE idempotency_records (user_id text NOT NULL, key text NOT NULL, status text NOT NULL DEFAULT 'STARTED',
      recovery_point text NOT NULL DEFAULT 'created', locked_at timestamptz NOT NULL, response_code int, response_body jsonb,
      created_at timestamptz NOT NULL, PRIMARY KEY (user_id, key));
    CREATE TABLE payments (id bigserial PRIMARY KEY, user_id text NOT NULL, order_id text NOT NULL, amount bigint NOT NULL,
      currency text NOT NULL, status text NOT NULL, charge_id text, created_at timestamptz NOT NULL);
    INSERT INTO payments (user_id, order_id, amount, currency, status, charge_id, created_at)
    SELECT 'acme', 'o-' || g, 1000 + g, 'EUR', CASE g WHEN 7 THEN 'failed' ELSE 'succeeded' END, 'gw-' || g, now() - interval '2 hours'
    FROM generate_series(1, 7) g;
    INSERT INTO idempotency_records
    SELECT user_id, 'request-' || id, 'RESOLVED', 'done', created_at, CASE id WHEN 7 THEN 402 ELSE 201 END,
      CASE id WHEN 7 THEN '{\"error\": \"card_declined\"}' ELSE jsonb_build_object('payment_id', id, 'charge_id', charge_id) END, created_at
    FROM payments;
    INSERT INTO idempotency_records
    SELECT 'acme', 'request-' || g, 'STARTED', CASE g WHEN 8 THEN 'provider_called' ELSE 'created' END, at, NULL, NULL, at
    FROM generate_series(8, 9) g, LATERAL (SELECT now() - interval '2 hours') t (at)";

struct Service {
    _database: WatchedDatabase,
    provider: Provider,
    place: Place,
}

async fn started_resolved() -> Service {
    let (database, place) = unmapped_shop(STARTED_RESOLVED).await;
    let provider = Provider::start().await;
    for id in 1..=6 {
        let (charge, key) = (format!("gw-{id}"), format!("request-{id}"));
        provider.charge_order(&charge, &key, &format!("o-{id}"), 1000 + id);
    }
    provider.decline("gw-7", "request-7", 1007);
    let section = format!(
        "[providers.acquirer]\nadapter = 'generic'\nbase_url = '{}'\nrequests_per_second = 1000\n\
         lookup_by_key = 'strong'\nkey_retention = '24h'\n",
        provider.address()
    );
    Service {
        _database: database,
        provider,
        place: place
            .with("UNSTUCK_PROVIDER_KEY", "read_only")
            .file("unstuck.toml", &section),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_decline_is_learned_although_its_record_names_no_payment() {
    let Service { place, .. } = &started_resolved().await;
    let ran = place.run(&["init", "--yes", "--finish"]);
    assert_eq!(
        summary_line(&ran, "resume"),
        "ok resume 7 of 7 rehearsed payments end as in your service"
    );
    let text = configuration(place);
    assert_has_lines(
        &text,
        r#"
        idempotency_keys = { status = "RESOLVED", recovery_point = "done", response_code = 402, response_body = { error = "{reason}" } }
        payments = { user_id = "{scope}", status = "failed", charge_id = "{ref}" }"#,
    );
    for answered_only in ["retry_command", "fenced_send", "guarded", "corrections"] {
        assert!(!text.contains(answered_only), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_says_how_records_without_a_charge_end() {
    let Service { place, .. } = &started_resolved().await;
    let ran = set_up_resuming(
        place,
        &[
            ("take a record over", "60s"),
            TURN_ON,
            ("How long can a worker", "5m"),
            ("Allow corrections", "yes"),
            ("Which command", "bin/resume {ref}"),
            ("Which command", "cd /app && bin/resume {key}"),
            ("without a shell", "bin/resume {scope} '{key}'"),
            ("be marked as not charged", "yes"),
        ],
    );
    let text = configuration(place);
    assert_has_lines(
        &text,
        r#"
        lease = "60s"
        worker_life = "5m"
        retry_command = ["bin/resume", "{scope}", "{key}"]
        fenced_send = true"#,
    );
    assert!(!text.contains("idempotency_keys.points"), "{text}");
    assert!(ran.output.contains("unstuck install --apply"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_provider_that_does_not_answer_is_not_blamed_on_the_rows() {
    let service = started_resolved().await;
    service.provider.go_down();
    let ran = service.place.run(&["init", "--yes", "--finish"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(summary_line(&ran, "resume").contains("no payment could be looked up"));
    assert!(summary_line(&ran, "stuck records").starts_with("ok"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_person_calls_a_decline_at_stripe_final() {
    let records = "CREATE TABLE idempotency_keys (key text PRIMARY KEY, response_code int, created_at timestamptz NOT NULL);
        ALTER TABLE payments ADD idempotency_key text; UPDATE payments SET idempotency_key = 'request-' || id;
        INSERT INTO idempotency_keys SELECT idempotency_key, CASE WHEN id <= 6 THEN 201 END, created_at FROM payments";
    let shop = Shop::start(records).await;
    shop.place.run(&["init", "--yes"]);
    assert!(!configuration(&shop.place).contains("confirms"));
    set_up_resuming(&shop.place, &[("Is a decline final?", "yes")]);
    assert_has_lines(&configuration(&shop.place), "confirms = \"server\"");
    let ran = set_up_resuming(&shop.place, &[]);
    assert!(!ran.output.contains("Is a decline final?"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_that_is_paid_once_it_stores_its_charge_is_finished() {
    let shop = Shop::start(
        "ALTER TABLE payments DROP status, ADD order_id int; UPDATE payments SET order_id = 500 + id;
        UPDATE payments SET stripe_id = NULL WHERE id > 6",
    )
    .await;
    shop.init_with_finish(0);
    assert_has_lines(
        &configuration(&shop.place),
        r#"payments = { stripe_id = "{ref}", updated_at = "{now}" }"#,
    );
    let plan = shop.place.run(&["resume", "payment", "7", "--json"]).json();
    assert_eq!(plan["steps"][0]["step"], "adopt", "{plan}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_finish_that_fails_its_rehearsal_is_not_offered_for_installing() {
    let shop = Shop::start("").await;
    assert!(shop.init_with_finish(0).output.contains("unstuck install"));
    shop.edit("{ status = \"succeeded\"", "{ status = \"pending\"");
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(summary_line(&ran, "resume").starts_with("!! resume 0 of 6"));
    assert!(!ran.output.contains("unstuck install"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_planned_from_payments_without_a_paid_state() {
    let shop = Shop::start("").await;
    shop.place.run(&["init", "--yes"]);
    let step = || -> Value {
        let plan = shop.place.run(&["resume", "payment", "7", "--json"]).json();
        plan["steps"][0].clone()
    };
    assert_eq!(step()["step"], "adopt");
    shop.edit("succeeded = [\"succeeded\"]\n", "");
    let refused = step();
    assert_eq!(refused["step"], "refuse");
    assert!(refused.to_string().contains("`succeeded`"), "{refused}");
    assert!(
        shop.init_with_finish(1)
            .complained
            .contains("which payments are paid")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_person_declares_that_there_are_no_connected_accounts() {
    const QUESTION: &str = "may not list connected accounts";
    let shop = Shop::start("").await;
    shop.stripe.set_fault(Some(Fault::Forbidden("/accounts")));
    shop.place.run(&["init", "--yes"]);
    assert!(!configuration(&shop.place).contains("connected_accounts"));
    let ran = init_with_answers(&shop.place, &["no", ""]);
    assert!(ran.output.contains(QUESTION), "{ran:?}");
    assert_has_lines(&configuration(&shop.place), "connected_accounts = \"none\"");
    let ran = accept_and_answer(&shop.place, &[]);
    assert!(!ran.output.contains(QUESTION), "{ran:?}");
}
