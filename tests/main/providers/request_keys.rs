//! A service that sends Stripe an idempotency key and no metadata. Only Stripe's events tie a lost charge to its row.

use serde_json::{Value, json};

use super::{apply, assert_answer, open_shop, payment_rows, plan, triage};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::{ShopBuilder, unmapped_shop};
use crate::support::stripe::{Fault, Stripe, intent, seconds_ago, with_fields};

const HOUR: i64 = 3_600;
const OUTAGE: i64 = 3 * HOUR;

const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    provider = "provider"
    amount = "amount"
    amount_unit = "minor"
    currency = "currency"
    status = "status"
    open = ["pending"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider_ref = "charge"
    provider_key = "sent_key"
    created_at = "created_at"
"#;

/// Adds a payment intent without metadata, and the event of its creation.
fn add_charge(stripe: &Stripe, name: &str, key: &str, age: i64, status: &str) {
    let created = seconds_ago(age);
    let fields = json!({"created": created, "metadata": {}});
    stripe.add(with_fields(intent(name, 2_500, status), &fields));
    stripe.add(json!({
            "id": format!("evt_{name}"), "type": "payment_intent.created", "created": created, "pending_webhooks": 0,
            "data": {"object": {"id": format!("pi_{name}")}}, "request": {"idempotency_key": key},
        }));
}

struct Service {
    shop: ShopBuilder,
    stripe: Stripe,
    place: Place,
}

impl Service {
    /// Opens a service with one price, and three paid payments.
    async fn open() -> Self {
        let stripe = Stripe::start().await;
        let provider = format!(
            "[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}",
            stripe.url()
        );
        let tables = "ALTER TABLE shop.payments ADD sent_key text";
        let mut shop = Box::pin(open_shop(tables, MAPPING, &provider)).await;
        let place = shop.machine_of("kim", "unstuck_operator").await;
        let mut service = Self {
            shop,
            stripe,
            place,
        };
        for (name, age) in [("old1", 9 * HOUR), ("old2", 8 * HOUR), ("old3", 7 * HOUR)] {
            service.lose(name, age).await;
        }
        let record =
            "UPDATE shop.payments SET status = 'paid', charge = replace(id, 'pay_', 'pi_')";
        service.shop.ground.run(record).await;
        service
    }

    async fn add_row(&mut self, name: &str, key: &str, age: i64) {
        let row = format!(
            "INSERT INTO shop.payments VALUES
               ('pay_{name}', 'ord_{name}', 'stripe', 'pending', 2500, 'EUR', NULL, now() - interval '{age} s', '{key}')"
        );
        self.shop.ground.run(&row).await;
    }

    /// Makes a payment whose charge succeeded, and whose row never learned of it.
    async fn lose(&mut self, name: &str, age: i64) {
        let key = format!("key_{name}");
        self.add_row(name, &key, age).await;
        add_charge(&self.stripe, name, &key, age - 1, "succeeded");
    }

    /// Returns the payment that the finding of each charge names.
    fn payments_in_findings(&self) -> Vec<Value> {
        let checked = self.place.run(&["check", "--json"]).json();
        let findings = checked["live_reconciliation"][0]["findings"].as_array();
        let findings = findings.unwrap_or_else(|| panic!("{checked}"));
        findings
            .iter()
            .map(|finding| finding["payment"].clone())
            .collect()
    }

    #[track_caller]
    fn assert_untied(&self, name: &str) {
        let answer = triage(&self.place, &format!("ord_{name}"), "en");
        assert_eq!(answer["verdict"], "not_known", "{answer}");
        assert_eq!(plan(&self.place, &format!("pay_{name}")).0, "refuse");
        assert_eq!(self.payments_in_findings(), [Value::Null]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_ties_a_charge_for_tickets_findings_and_plans() {
    let mut service = Box::pin(Service::open()).await;
    service.lose("a", OUTAGE).await;
    service.lose("b", OUTAGE - 20).await;
    service.add_row("declined", "key_declined", 5 * HOUR).await;
    add_charge(
        &service.stripe,
        "declined",
        "key_declined",
        5 * HOUR,
        "canceled",
    );

    for question in ["ord_a", "pi_a"] {
        let answer = triage(&service.place, question, "en");
        assert_answer(&answer, "paid_not_recorded", "resume");
        assert_eq!(answer["order"], "ord_a", "{answer}");
    }
    assert_eq!(service.payments_in_findings(), ["pay_a", "pay_b"]);
    for (payment, expected) in [
        ("pay_a", "adopt"),
        ("pay_b", "adopt"),
        ("pay_declined", "fail"),
    ] {
        let (step, id) = plan(&service.place, payment);
        assert_eq!(step, expected, "{payment}");
        apply(&service.place, &id, "done");
    }
    let rows = payment_rows(&mut service.shop).await;
    assert!(
        rows.starts_with("pay_a paid pi_a, pay_b paid pi_b, pay_declined failed,"),
        "{rows}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_with_one_price_shares_its_requests_for_events() {
    let mut service = Box::pin(Service::open()).await;
    for number in 0..40 {
        service
            .lose(&format!("a{number}"), OUTAGE - 30 * number)
            .await;
    }
    service.stripe.take_requests();
    let planned = service.place.run(&["resume", "--all", "--json"]).json();
    let steps = planned["steps"].as_array().unwrap();
    let adopted = steps.iter().filter(|step| step["step"] == "adopt");
    assert_eq!(adopted.count(), 40, "{planned}");
    assert_eq!(
        service
            .stripe
            .take_requests_for_events("payment_intent.created"),
        1
    );
    apply(&service.place, planned["plan"].as_str().unwrap(), "done");
    let right = "SELECT count(*)::text FROM shop.payments WHERE status = 'paid' AND charge = replace(id, 'pay_', 'pi_')";
    assert_eq!(service.shop.ground.text(right).await, "43");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_two_rows_have_ties_nothing() {
    for age_of_other in [OUTAGE - 60, 10 * 24 * HOUR] {
        let mut service = Box::pin(Service::open()).await;
        service.lose("a", OUTAGE).await;
        service.add_row("other", "key_a", age_of_other).await;
        service.assert_untied("a");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_intent_from_outside_the_rows_attempts_is_not_tied() {
    for age_of_intent in [OUTAGE + 240, OUTAGE - 1_800] {
        let mut service = Box::pin(Service::open()).await;
        service.add_row("a", "key_a", OUTAGE).await;
        add_charge(&service.stripe, "a", "key_a", age_of_intent, "succeeded");
        service.assert_untied("a");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_key_does_not_show_that_a_charge_is_somebody_elses() {
    let mut service = Box::pin(Service::open()).await;
    service.add_row("a", "key_a", OUTAGE).await;
    add_charge(
        &service.stripe,
        "a",
        "made up by a library",
        OUTAGE,
        "succeeded",
    );
    service.assert_untied("a");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_key_that_may_not_read_events_leaves_the_charge_unattributed() {
    let mut service = Box::pin(Service::open()).await;
    service.lose("a", OUTAGE).await;
    service.stripe.set_fault(Some(Fault::Forbidden("/events")));
    service.assert_untied("a");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_intents_of_one_key_are_a_double_charge() {
    let mut service = Box::pin(Service::open()).await;
    service.lose("a", OUTAGE).await;
    add_charge(&service.stripe, "again", "key_a", OUTAGE - 60, "succeeded");
    let answer = triage(&service.place, "ord_a", "en");
    assert_eq!(answer["verdict"], "charged_twice", "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_is_mapped_on_the_records_leads_to_their_payments() {
    let stripe = Stripe::start().await;
    let provider = format!("[providers.stripe]\nbase_url = '{}'", stripe.url());
    let tables = "ALTER TABLE shop.payments ADD sent_key text;
        CREATE TABLE shop.keys (key text PRIMARY KEY, status text NOT NULL, created_at timestamptz NOT NULL)";
    let mapping = MAPPING.replace(
        "provider_key = \"sent_key\"",
        "record = { key = \"sent_key\" }",
    ) + r#"
        [schemas.shop.tables.idempotency_keys]
        from = "shop.keys"
        key = "key"
        status = "status"
        in_progress = ["started"]
        done = ["done"]
        provider_key = { template = "charge-{key}" }
        created_at = "created_at"
        [schemas.shop.finish]
        late_worker = "guarded"
        adopt.payments = { status = "paid", charge = "{ref}" }
        adopt.idempotency_keys = { status = "done" }
        "#;
    let mut shop = Box::pin(open_shop(tables, &mapping, &provider)).await;
    let place = shop.machine_of("kim", "unstuck_operator").await;
    let mut service = Service {
        shop,
        stripe,
        place,
    };
    service.add_row("a", "k1", OUTAGE).await;
    let record = "INSERT INTO shop.keys SELECT sent_key, 'started', created_at FROM shop.payments";
    service.shop.ground.run(record).await;
    add_charge(&service.stripe, "a", "charge-k1", OUTAGE - 1, "succeeded");
    let answer = triage(&service.place, "ord_a", "en");
    assert_eq!(answer["verdict"], "paid_not_recorded", "{answer}");
    assert_eq!(service.payments_in_findings(), ["pay_a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn init_learns_the_form_of_the_key_from_the_events() {
    let tables = "CREATE TABLE payments (id text PRIMARY KEY, idempotency_key text UNIQUE, amount_cents int, currency text,
          status text, provider_ref text, created_at timestamptz);
        INSERT INTO payments SELECT 'pay_' || n, 'client-key-' || n * 7919, 1000 + n, 'EUR', 'succeeded', 'pi_' || n, now() - n * interval '1 hour'
        FROM generate_series(1, 12) n";
    let (_database, place) = unmapped_shop(tables).await;
    let stripe = Stripe::start().await;
    for number in 1..=12 {
        let key = format!("shop:client-key-{}", number * 7_919);
        add_charge(
            &stripe,
            &number.to_string(),
            &key,
            number * HOUR - 1,
            "succeeded",
        );
        let amount = json!({"amount": 1000 + number, "amount_received": 1000 + number, "amount_captured": 1000 + number});
        stripe.change_both(&number.to_string(), &amount);
    }
    let config = format!("[providers.stripe]\nbase_url = '{}'\n", stripe.url());
    let place = place
        .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
        .file("unstuck.toml", &config);
    let ran = place.run(&["init", "--yes", "--finish"]);
    let written = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    let line = "\nprovider_key = { template = \"shop:{key}\" }";
    assert!(written.contains(line), "{written}{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_of_a_plain_charge_is_read_from_its_first_event() {
    let mut service = Box::pin(Service::open()).await;
    service.add_row("a", "key_a", OUTAGE).await;
    let created = seconds_ago(OUTAGE - 1);
    let fields = json!({"created": created, "currency": "eur", "livemode": false, "payment_intent": null, "metadata": {}});
    let charge = intent("a", 2_500, "succeeded")["latest_charge"].clone();
    service.stripe.add(with_fields(charge, &fields));
    for (later, kind, request) in [
        (
            0,
            "pending",
            json!({"id": "req_a", "idempotency_key": "key_a"}),
        ),
        (3, "succeeded", json!({"id": null, "idempotency_key": null})),
    ] {
        service.stripe.add(json!({
            "id": format!("evt_{kind}"), "type": format!("charge.{kind}"), "created": created + later, "pending_webhooks": 0,
            "data": {"object": {"id": "ch_a"}}, "request": request,
        }));
    }
    assert_eq!(plan(&service.place, "pay_a").0, "adopt");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uncaptured_hold_says_to_capture_or_release_it() {
    let mut service = Box::pin(Service::open()).await;
    service.add_row("a", "key_a", OUTAGE).await;
    add_charge(
        &service.stripe,
        "a",
        "key_a",
        OUTAGE - 1,
        "requires_capture",
    );
    let card = json!({"payment_method_details": {"type": "card", "card": {"capture_before": 4_102_444_800_i64}}});
    service.stripe.change("ch_a", &card);
    let planned = service
        .place
        .run(&["resume", "payment", "pay_a", "--json"])
        .json();
    let detail = planned["steps"][0]["detail"].as_str().unwrap();
    assert!(
        detail
            .contains("Capture or release it in your application before it expires on 2100-01-01")
            && !detail.contains("Plan again"),
        "{detail}"
    );
}
