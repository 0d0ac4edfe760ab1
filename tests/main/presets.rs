//! The presets of `init`, each on its application's tables: from a login that only reads to a payment that the application records.

use std::process::Stdio;

use demo::sql;
use serde_json::{Value, json};
use sqlx::{ConnectOptions as _, PgConnection};

use crate::support::cluster::WatchedDatabase;
use crate::support::command::{Place, Ran};
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::{Fault, Stripe, intent, seconds_ago, with_fields};

/// Separates a fixture's tables from what the application writes when it records the stuck payment.
const STEP: &str = "-- The application's step:";

struct Application {
    name: &'static str,
    fixture: &'static str,
    /// The metadata of the paid and of the stuck charge.
    metadata: [Value; 2],
    paid_order: &'static str,
    stuck_payment: &'static str,
    /// A part of the step, with its ids.
    step: &'static str,
}

/// Starts a provider at which `pi_paid` and `pi_stuck` were paid an hour ago with EUR 25.00 each.
async fn start_stripe(application: &Application) -> Stripe {
    let stripe = Stripe::start().await.with_page_size(2);
    let created = seconds_ago(3_590);
    let [paid, stuck] = &application.metadata;
    for (name, metadata) in [("stuck", stuck), ("paid", paid)] {
        let fields = json!({"created": created, "metadata": metadata});
        stripe.add(with_fields(intent(name, 2_500, "succeeded"), &fields));
    }
    // The events of the other payments fill the first page.
    for name in ["other", "paid", "stuck"] {
        stripe.add(json!({
            "id": format!("evt_intent_{name}"), "type": "payment_intent.succeeded", "created": created,
            "pending_webhooks": 0, "data": {"object": {"id": format!("pi_{name}")}},
        }));
        stripe.add(json!({
            "id": format!("evt_charge_{name}"), "type": "charge.succeeded", "created": created,
            "pending_webhooks": u8::from(name == "stuck"),
            "data": {"object": {"id": format!("ch_{name}"), "payment_intent": format!("pi_{name}")}},
        }));
    }
    stripe
}

struct Shop {
    _database: WatchedDatabase,
    admin: PgConnection,
    stripe: Stripe,
    place: Place,
}

impl Shop {
    /// The provider is configured under a name of its own, which the preset has to use.
    async fn open(application: &Application, changes: &str) -> Self {
        let (tables, _) = application.fixture.split_once(STEP).unwrap();
        let (database, place) = unmapped_shop(&format!("{tables} {changes}")).await;
        let admin = database.admin_options().connect().await.unwrap();
        let stripe = start_stripe(application).await;
        let config = format!(
            "[providers.cards]\nadapter = 'stripe'\nbase_url = '{}'\n{FULL_SPEED}\n",
            stripe.url()
        );
        let place = place
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
            .file("unstuck.toml", &config);
        Self {
            _database: database,
            admin,
            stripe,
            place,
        }
    }

    fn config(&self) -> String {
        std::fs::read_to_string(self.place.path().join("unstuck.toml")).unwrap()
    }

    #[track_caller]
    fn init(&self, more: &[&str]) -> String {
        let ran = self.place.run(&[&["init", "--yes"], more].concat());
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.output
    }

    #[track_caller]
    fn json(&self, words: &[&str]) -> Value {
        let ran = self.place.run(&[words, &["--json"]].concat());
        serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"))
    }

    #[track_caller]
    fn step_text(&self, payment: &str) -> String {
        let planned = self.json(&["resume", "payment", payment]);
        let text = planned["steps"][0]["application_step"]["text"].as_str();
        text.unwrap_or_else(|| panic!("{planned}")).to_owned()
    }
}

async fn goes_from_init_to_a_recorded_payment(application: Application) {
    let mut shop = Shop::open(&application, "").await;
    let reported = shop.init(&[]);
    assert!(
        reported.contains(&format!("This is a {} database", application.name)),
        "{reported}"
    );
    assert!(
        reported.contains("cards found 1 of 1 recent paid payments"),
        "{reported}"
    );
    assert!(shop.init(&[]).contains("Nothing was changed"));

    let paid = shop.json(&["triage", application.paid_order, "--lookup"]);
    // In some fixtures, the stuck payment is the same customer's, and has the same amount.
    let verdict = paid["verdict"].as_str();
    assert!(
        matches!(verdict, Some("charged_once" | "two_orders")),
        "{paid}"
    );
    assert!(paid["charges"].to_string().contains("pi_paid"), "{paid}");
    let step = shop.step_text(application.stuck_payment);
    assert!(step.contains(application.step), "{step}");

    let watch = [
        "resume",
        "payment",
        application.stuck_payment,
        "--watch",
        "2m",
    ];
    let mut watching = shop
        .place
        .command(&watch)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output =
        std::io::BufRead::lines(std::io::BufReader::new(watching.stdout.take().unwrap()));
    assert!(output.any(|line| line.unwrap().starts_with("Waiting up to")));
    let (_, recorded) = application.fixture.split_once(STEP).unwrap();
    sql::execute_script(&mut shop.admin, recorded)
        .await
        .unwrap();
    let rest: String = output.map(Result::unwrap).collect();
    assert!(rest.contains("its order is paid"), "{rest}");
    assert!(watching.wait().unwrap().success());
}

fn pretix() -> Application {
    Application {
        name: "pretix",
        fixture: include_str!("../fixtures/presets/pretix.sql"),
        metadata: [
            json!({ "order": "1", "event": "1", "code": "AAAAA" }),
            json!({ "order": "2", "event": "1", "code": "BBBBB" }),
        ],
        paid_order: "AAAAA",
        stuck_payment: "12",
        step: "Send event evt_charge_stuck (charge.succeeded) again.",
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pretix_is_told_the_charge_event() {
    goes_from_init_to_a_recorded_payment(pretix()).await;
}

fn vendure() -> Application {
    Application {
        name: "Vendure",
        fixture: include_str!("../fixtures/presets/vendure.sql"),
        metadata: [
            json!({ "orderCode": "AAAAA" }),
            json!({ "orderCode": "BBBBB" }),
        ],
        paid_order: "AAAAA",
        stuck_payment: "BBBBB",
        step: "Send event evt_intent_stuck (payment_intent.succeeded) again.",
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vendure_has_no_payment_row_until_its_event_arrives() {
    goes_from_init_to_a_recorded_payment(vendure()).await;
}

fn saleor() -> Application {
    let id = |end: &str| json!({ "saleor_transaction_id": format!("VHJhbnNhY3Rpb25JdGVtOjAwMDAwMDAwLTAwMDAtNDAwMC04MDAwLTAwMDAwMDAwMDAx{end}") });
    Application {
        name: "Saleor",
        fixture: include_str!("../fixtures/presets/saleor.sql"),
        metadata: [id("MQ=="), id("Mg==")],
        paid_order: "1001",
        stuck_payment: "00000000-0000-4000-8000-000000000012",
        step: "MDAxMg==, the type CHARGE_SUCCESS, the pspReference pi_stuck and the amount 25.00.",
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn saleor_has_a_checkout_in_place_of_the_order() {
    goes_from_init_to_a_recorded_payment(saleor()).await;
}

fn medusa() -> Application {
    Application {
        name: "Medusa",
        fixture: include_str!("../fixtures/presets/medusa.sql"),
        metadata: [
            json!({ "session_id": "payses_11" }),
            json!({ "session_id": "payses_12" }),
        ],
        paid_order: "1001",
        stuck_payment: "payses_12",
        step: "evt_intent_stuck",
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn medusa_is_linked_by_its_payment_session() {
    goes_from_init_to_a_recorded_payment(medusa()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn solidus_is_linked_by_the_order_number() {
    let number = |number: &str| json!({ "solidus_order_number": number });
    goes_from_init_to_a_recorded_payment(Application {
        name: "Solidus",
        fixture: include_str!("../fixtures/presets/solidus.sql"),
        metadata: [number("R1001"), number("R1002")],
        paid_order: "R1001",
        stuck_payment: "12",
        step: "If order R1002 is not complete",
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_bill_is_told_its_own_requests() {
    let ids = |n: u8| json!({ "kbPaymentId": format!("payment-{n}"), "kbTransactionId": format!("transaction-1{n}") });
    goes_from_init_to_a_recorded_payment(Application {
        name: "Kill Bill",
        fixture: include_str!("../fixtures/presets/killbill.sql"),
        metadata: [ids(1), ids(2)],
        paid_order: "1001",
        stuck_payment: "transaction-12",
        step: "PUT /1.0/kb/admin/payments/payment-2/transactions/transaction-12",
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hyperswitch_is_told_to_sync() {
    goes_from_init_to_a_recorded_payment(Application {
        name: "Hyperswitch",
        fixture: include_str!("../fixtures/presets/hyperswitch.sql"),
        metadata: [
            json!({ "order_id": "pay_a_1" }),
            json!({ "order_id": "pay_b_1" }),
        ],
        paid_order: "A-1001",
        stuck_payment: "pay_b_1",
        step: "GET /payments/pay_b?force_sync=true, with an API key of merchant shop",
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_is_named_by_its_type_without_the_right_to_read_events() {
    let shop = Shop::open(&pretix(), "").await;
    shop.init(&[]);
    let answer = shop.json(&["triage", "BBBBB", "--lookup"]);
    assert!(
        answer["application_steps"]
            .to_string()
            .contains("evt_charge_stuck"),
        "{answer}"
    );

    shop.stripe.set_fault(Some(Fault::Forbidden("events")));
    let step = shop.step_text("12");
    assert!(
        step.starts_with("Send the charge.succeeded event of pi_stuck again."),
        "{step}"
    );
    assert!(step.contains("permission to read events"), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_declared_step_the_undelivered_event_is_suggested() {
    let shop = Shop::open(&pretix(), "").await;
    shop.init(&[]);
    let config = shop.config();
    let (before, rest) = config.split_once(".finish]").unwrap();
    let (before, _) = before.rsplit_once('[').unwrap();
    let (_, environment) = rest.split_once("[environments").unwrap();
    let without = format!("{before}[environments{environment}");
    std::fs::write(shop.place.path().join("unstuck.toml"), without).unwrap();
    let step = shop.step_text("12");
    let expected = "If your service records payments from webhooks, send event evt_charge_stuck";
    assert!(step.starts_with(expected), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn pretix_is_not_told_to_resend_an_event_that_it_would_ignore() {
    let lost = "UPDATE stripe_referencedstripeobject SET payment_id = NULL, reference = 'src_1' WHERE id = 3";
    let shop = Shop::open(&pretix(), lost).await;
    shop.init(&[]);
    let step = shop.step_text("12");
    assert!(
        step.contains("Confirm payment 1 of order BBBBB (event spring)"),
        "{step}"
    );
    assert!(!step.contains("evt_"), "{step}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preset_that_does_not_fit_or_is_ignored_leaves_the_general_path() {
    let misfits = [
        (
            "ALTER TABLE pretixbase_order RENAME testmode TO is_test",
            "has no pretixbase_order.testmode",
        ),
        (
            "ALTER TABLE pretixbase_order ALTER event_id TYPE text",
            "operator does not exist",
        ),
    ];
    for (change, why) in misfits {
        let shop = Shop::open(&pretix(), change).await;
        let Ran { output, .. } = shop.place.run(&["init", "--yes"]);
        assert!(
            output.contains("This looks like a pretix database") && output.contains(why),
            "{output}"
        );
        assert!(!shop.config().contains("From the preset"));
    }
    let shop = Shop::open(&pretix(), "").await;
    let ran = shop.place.run(&["init", "--yes", "--no-preset"]);
    assert!(ran.complained.contains("name the table"), "{ran:?}");
    assert!(!shop.config().contains("From the preset"));
}

/// Cancels the paid order, which each of `names` must find, and then records its refund.
async fn reports_a_cancelled_order_until_it_is_refunded(
    application: Application,
    names: &[&str],
    cancel: &str,
    refund: &str,
) {
    let mut shop = Shop::open(&application, cancel).await;
    shop.init(&[]);
    for name in names {
        let answer = shop.json(&["triage", name, "--lookup"]);
        assert_eq!(answer["order_code"], application.paid_order, "{answer}");
        assert_eq!(answer["verdict"], "paid_not_recorded", "{answer}");
    }
    let assert_violated = |shop: &Shop, value: u8| {
        let metrics = shop.place.run(&["check", "--format", "prometheus"]).output;
        let sample = format!("unstuck_rule_broken{{rule=\"I17\"}} {value}");
        assert!(metrics.lines().any(|line| line == sample), "{metrics}");
    };
    assert_violated(&shop, 1);
    sql::execute_script(&mut shop.admin, refund).await.unwrap();
    assert_violated(&shop, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn medusa_shows_cancelled_orders_and_refunds() {
    reports_a_cancelled_order_until_it_is_refunded(
        medusa(),
        &["1001", "order_1", "cart_1"],
        "UPDATE \"order\" SET status = 'canceled'; INSERT INTO refund VALUES ('ref_1', 'pay_1', 25, 'failed')",
        "INSERT INTO refund VALUES ('ref_2', 'pay_1', 20, 'succeeded')",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn saleor_shows_cancelled_orders_and_refunds() {
    reports_a_cancelled_order_until_it_is_refunded(
        saleor(),
        &["1001", "token-1001"],
        "UPDATE order_order SET status = 'canceled', checkout_token = 'token-' || number; UPDATE payment_payment SET id = 1001",
        "UPDATE payment_transactionitem SET charged_value = 5, refunded_value = 20 WHERE id = 11",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vendure_shows_cancelled_orders_and_refunds() {
    reports_a_cancelled_order_until_it_is_refunded(
        vendure(),
        &["AAAAA"],
        "UPDATE \"order\" SET state = 'Cancelled' WHERE code = 'AAAAA'",
        "INSERT INTO refund SELECT id, id, 'Settled', amount FROM payment WHERE state = 'Settled'",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preset_resends_its_event_where_one_endpoint_takes_it() {
    let application = pretix();
    let shop = Shop::open(&application, "").await;
    shop.stripe.add(json!({"id": "we_1", "created": 1, "status": "enabled", "enabled_events": ["charge.succeeded"]}));
    shop.init(&["--finish"]);
    assert!(
        shop.config().contains("\nresend = \"we_1\""),
        "{}",
        shop.config()
    );
    let planned = shop.json(&["resume", "payment", application.stuck_payment]);
    assert!(
        planned["steps"][0]["detail"]
            .to_string()
            .contains("may retry until"),
        "{planned}"
    );
}
