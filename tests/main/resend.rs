//! Missed webhooks: the cause, the warning in every plan, and `[finish] resend`.

use serde_json::json;

use crate::support::command::Ran;
use crate::support::obedient::ObedientOperator;
use crate::support::stripe::{Fault, seconds_ago};
use crate::support::webhook_shop::{DAY, HOUR, IDEMPOTENT, RESEND, Row, WebhookShop};

#[track_caller]
fn assert_step(shop: &WebhookShop, name: &str, step: &str, words: &str) {
    let planned = shop.json(&["resume", "payment", &format!("pay_{name}")]);
    let first = &planned["steps"][0];
    assert_eq!(first["step"], step, "{planned}");
    assert!(first.to_string().contains(words), "{first}");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_plan_resends_each_event_once_and_lists_those_that_must_not_arrive() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 12).await;
    shop.sell("refunded", HOUR, Row::Pending).await;
    shop.stripe.refund("refunded", 2_500);
    shop.sell("cancelled", HOUR, Row::Pending).await;
    shop.sql("UPDATE orders SET status = 'cancelled' WHERE id = 'ord_cancelled'")
        .await;

    let text = shop.place.run(&["resume", "--all"]).output;
    for words in [
        "resends 12 events to we_shop",
        "(refunded): evt_refunded",
        "(cancelled): evt_cancelled",
    ] {
        assert!(text.contains(words), "{text}");
    }
    let plan = shop.plan();
    assert!(shop.sent().is_empty());
    for _ in 0..2 {
        let ran = shop.apply(&plan);
        assert_eq!(
            (ran.code, shop.sent().len(), shop.handler_runs().await),
            (0, 12, 12),
            "{ran:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_counts_two_open_payments_of_one_order_as_one_double_charge() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 12).await;
    shop.sql("UPDATE payments SET order_id = 'ord_a0' WHERE id = 'pay_a1'")
        .await;
    shop.stripe
        .change("pi_a1", &json!({"metadata": {"order_id": "ord_a0"}}));

    let line = shop.place.run(&["check"]).output;
    assert!(line.contains(" 1 charged twice"), "{line}");
    let plan = shop.place.run(&["resume", "--all"]).output;
    let words = plan.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains(" 1 charged twice EUR 25.00"), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_counts_each_purchase_without_a_row_that_it_leaves_out_once() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 12).await;
    for name in ["b", "bagain", "foreign"] {
        shop.sell(name, HOUR, Row::Missing).await;
    }
    shop.stripe
        .change("evt_foreign", &json!({"pending_webhooks": 0}));

    let line = shop.place.run(&["check"]).output;
    assert!(line.contains(" 1 charged twice"), "{line}");
    let plan = shop.place.run(&["resume", "--all"]).output;
    let words = plan.split_whitespace().collect::<Vec<_>>().join(" ");
    for state in ["charged but not recorded", "charged twice"] {
        assert!(words.contains(&format!(" 1 {state} EUR 25.00")), "{plan}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_subscribed_events_of_a_payment_are_sent_oldest_first() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.stripe.change(
        "we_shop",
        &json!({"enabled_events": ["payment_intent.succeeded", "charge.succeeded"]}),
    );
    for (id, kind) in [
        ("evt_charge", "charge.succeeded"),
        ("evt_invoice", "invoice.paid"),
    ] {
        let object = json!({"id": "other", "payment_intent": "pi_a"});
        shop.stripe.add(json!({"id": id, "type": kind, "created": seconds_ago(HOUR + 20), "pending_webhooks": 1, "data": {"object": object}}));
    }
    assert_eq!(shop.apply(&shop.plan()).code, 0);
    assert_eq!(shop.sent(), ["evt_charge", "evt_a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_that_is_not_idempotent_gets_nothing_that_could_arrive_twice() {
    let shop = WebhookShop::open(RESEND).await;
    for (name, age) in [
        ("young", 3 * DAY - HOUR),
        ("over", 4 * DAY),
        ("delivered", 5 * DAY),
        ("ancient", 31 * DAY),
    ] {
        shop.sell(name, age, Row::Pending).await;
    }
    shop.stripe
        .change("evt_delivered", &json!({"pending_webhooks": 0}));
    assert_step(&shop, "young", "wait", "may retry until");
    assert_step(&shop, "delivered", "refuse", "part of its work");
    assert_step(&shop, "ancient", "refuse", "older than 30 days");

    let ran = shop.apply_with_approver(&shop.plan());
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(shop.sent(), ["evt_over"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delivered_event_is_resent_only_by_name_and_with_an_approver() {
    let shop = WebhookShop::open(RESEND).await;
    for (name, age) in [
        ("young", HOUR),
        ("delivered", 2 * HOUR),
        ("meanwhile", 4 * DAY),
    ] {
        shop.sell(name, age, Row::Pending).await;
    }
    let delivered = json!({"pending_webhooks": 0});
    shop.stripe.change("evt_delivered", &delivered);
    assert_step(&shop, "delivered", "refuse", "--step resend");

    let planned = shop.json(&["resume", "--all", "--step", "resend"]);
    let plan = planned["plan"].as_str().unwrap();
    shop.apply(plan);
    let review = shop.place.run(&["resume", "--approve", plan]).output;
    assert!(
        review
            .matches("applies to 1 of the payments. Stripe shows no failed")
            .count()
            == 1,
        "{review}"
    );
    assert!(shop.sent().is_empty());

    // The approver is told nothing of a delivery after the plan, so it does not cover that one.
    shop.approve(plan);
    shop.stripe.change("evt_meanwhile", &delivered);
    let ran = shop.apply(plan);
    assert_eq!(shop.sent(), ["evt_delivered"], "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_obstacle_is_named_with_its_way_on() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 2).await;
    shop.stripe
        .change("we_shop", &json!({"status": "disabled"}));
    assert_step(&shop, "a0", "refuse", "we_shop is disabled");
    for command in ["check", "doctor"] {
        let ran = shop.place.run(&[command]);
        assert!(ran.output.contains("we_shop is disabled"), "{ran:?}");
    }
    shop.stripe.change("we_shop", &json!({"status": "enabled"}));
    shop.stripe.set_fault(Some(Fault::Forbidden("events")));
    assert_step(&shop, "a0", "refuse", "may not read events");
    shop.stripe.set_fault(None);

    let plan = shop.plan();
    let [cli, away] = ["stripe", "away"].map(|name| shop.place.path().join(name));
    std::fs::rename(&cli, &away).unwrap();
    for ran in [shop.apply(&plan), shop.place.run(&["doctor"])] {
        assert!(
            ran.code != 0
                && ran.output.contains("CLI was not found")
                && !ran.output.contains("token="),
            "{ran:?}"
        );
    }
    std::fs::rename(&away, &cli).unwrap();

    shop.deliveries.lock().unwrap().is_denied = true;
    let denied = shop.apply(&plan);
    assert_eq!((denied.code, shop.sent().len()), (1, 1), "{denied:?}");
    assert!(denied.output.contains("stripe login"), "{denied:?}");
    shop.deliveries.lock().unwrap().is_denied = false;
    assert_eq!(
        (shop.apply(&shop.plan()).code, shop.handler_runs().await),
        (0, 2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_events_of_unrecorded_charges_are_a_cause() {
    let shop = WebhookShop::open(RESEND).await;
    shop.stripe
        .change("evt_old3", &json!({"pending_webhooks": 1}));
    let healthy = shop.place.run(&["check"]);
    assert_eq!(healthy.code, 0, "{healthy:?}");
    for request in shop.api.take_requests() {
        assert!(
            request.query.get("delivery_success").is_none(),
            "{request:?}"
        );
    }

    let shop = WebhookShop::open(RESEND).await;
    shop.stripe
        .change("evt_old3", &json!({"pending_webhooks": 1}));
    shop.sell_many("a", 3).await;
    let line = shop.place.run(&["check"]).output;
    assert!(
        line.contains("Stripe has not delivered 3 events since")
            && line.contains("may retry until"),
        "{line}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_without_a_row_is_resent_with_an_approver() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("b", 4 * DAY, Row::Missing).await;
    for name in ["a", "foreign", "refunded"] {
        shop.sell(name, HOUR, Row::Missing).await;
    }
    shop.stripe
        .change("evt_foreign", &json!({"pending_webhooks": 0}));
    shop.stripe.refund("refunded", 2_500);
    let text = shop.place.run(&["resume", "--all"]).output;
    assert!(text.contains("(refunded): evt_refunded"), "{text}");

    let ran = shop.apply_with_approver(&shop.plan());
    assert_eq!(ran.code, 0, "{ran:?}");
    let mut sent = shop.sent();
    sent.sort();
    assert_eq!(sent, ["evt_a", "evt_b"]);
    let again = shop.json(&["resume", "charge", "pi_a"]);
    assert_eq!(again["steps"][0]["step"], "nothing", "{again}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_resend_a_charge_without_a_row_is_listed_and_found_by_a_ticket() {
    let shop = WebhookShop::open("step = 'Confirm {ref}.'").await;
    shop.sell("a", HOUR, Row::Missing).await;
    for question in ["ord_a", "A@example.com"] {
        let answer = shop.json(&["triage", question, "--lookup"]);
        assert_eq!(answer["verdict"], "paid_not_recorded", "{answer}");
    }
    let ran = shop.place.run(&["resume", "--all"]);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(
        ran.output
            .contains("pi_a  EUR 25.00  order ord_a  a@example.com"),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_by_hand_lists_all_its_events() {
    let shop = WebhookShop::open("event = 'payment_intent.succeeded'").await;
    shop.sell_many("a", 30).await;
    let text = shop.place.run(&["resume", "--all"]).output;
    for number in 0..30 {
        assert!(text.contains(&format!("evt_a{number} ")), "{text}");
    }
    let lists = shop
        .api
        .take_requests()
        .into_iter()
        .filter(|request| request.path == "/v1/events");
    assert_eq!(lists.count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn row_writes_and_commands_need_an_approver_before_a_late_retry_unless_the_last_write_is_guarded()
 {
    let writes = "adopt = { payments = { status = 'paid' }, orders = { status = 'paid' } }";
    for (finish, warns) in [
        (format!("worker_life = '1m'\n{writes}"), true),
        (format!("late_worker = 'guarded'\n{writes}"), false),
        ("command = ['true']".to_owned(), true),
    ] {
        let shop = WebhookShop::open(&finish).await;
        shop.sell("a", HOUR, Row::Pending).await;
        let step = &shop.json(&["resume", "--all"])["steps"][0];
        assert_eq!(step["step"], "adopt", "{step}");
        let warning = step["warning"].to_string();
        assert_eq!(
            warning.contains("not delivered evt_a"),
            warns,
            "{finish}: {step}"
        );
        assert_eq!(step["needs_approval"], warns, "{finish}: {step}");

        shop.stripe.change("evt_a", &json!({"pending_webhooks": 0}));
        let step = &shop.json(&["resume", "--all"])["steps"][0];
        assert_eq!(step["needs_approval"], false, "{finish}: {step}");

        // The delivery of a thin event cannot be seen, so it may still be on its way.
        shop.stripe.add(json!({
            "id": "ed_thin", "created": 1, "status": "enabled", "event_payload": "thin", "enabled_events": ["v1.payment_intent.succeeded"],
        }));
        let step = &shop.json(&["resume", "--all"])["steps"][0];
        assert_eq!(step["needs_approval"], warns, "{finish}: {step}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_failing_endpoint_of_an_app_is_no_reason_to_run_the_handler_again() {
    let shop = WebhookShop::open(RESEND).await;
    shop.sell("a", 4 * DAY, Row::Pending).await;
    for event in ["evt_old1", "evt_old2", "evt_old3"] {
        shop.stripe.change(event, &json!({"pending_webhooks": 1}));
    }
    assert_step(&shop, "a", "refuse", "--step resend");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rehearsal_finds_each_event_and_sends_none() {
    let shop = WebhookShop::open(RESEND).await;
    let ran = shop.place.run(&["rehearse", "--json"]);
    assert!(
        ran.code == 0 && ran.output.contains("found for 3 of 3"),
        "{ran:?}"
    );
    shop.stripe
        .change("we_shop", &json!({"enabled_events": ["invoice.paid"]}));
    assert_eq!(shop.place.run(&["rehearse"]).code, 1);
    assert!(shop.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn init_chooses_the_only_endpoint_and_never_declares_its_handler_idempotent() {
    let shop = WebhookShop::open(RESEND).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.add_endpoint("we_contacts", &["customer.created"]);
    let init = || {
        shop.configure("");
        let ran = shop.place.run(&["init", "--yes", "--finish"]);
        (
            std::fs::read_to_string(shop.place.path().join("unstuck.toml")).unwrap(),
            ran,
        )
    };
    let (text, ran) = init();
    assert!(
        text.contains("\nresend = \"we_shop\"") && !text.contains("\nidempotent_handler"),
        "{ran:?}"
    );
    assert!(text.contains("\nresend_at_once = 1\n"), "{text}");
    shop.add_endpoint("we_books", &["*"]);
    let (text, ran) = init();
    assert!(!text.contains("\nresend") && ran.code == 1, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_order_needs_an_approver() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.sql("UPDATE orders SET status = 'expired' WHERE id = 'ord_a'")
        .await;
    assert_step(&shop, "a", "adopt", "\"needs_approval\":true");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_longer_window_is_compared_at_once() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", 10 * DAY, Row::Missing).await;
    shop.sell("older", 12 * DAY, Row::Pending).await;
    shop.sql("UPDATE payments SET status = 'paid'; UPDATE orders SET status = 'paid' WHERE id = 'ord_older'").await;
    let ran = shop.place.run(&["resume", "--all"]);
    assert!(ran.output.contains("raise compare_back"), "{ran:?}");

    let file = shop.place.path().join("unstuck.toml");
    let longer = std::fs::read_to_string(&file)
        .unwrap()
        .replace("[policy]", "[policy]\ncompare_back = '30d'");
    std::fs::write(file, longer).unwrap();
    assert_eq!(shop.json(&["resume", "--all"])["steps"][0]["key"], "pi_a");
}

#[tokio::test(flavor = "multi_thread")]
async fn init_dates_an_open_payment_by_its_order_if_it_has_only_a_time_of_payment() {
    let shop = WebhookShop::open(RESEND).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.sql(
        "ALTER TABLE orders ADD created_at timestamptz;
         UPDATE orders o SET created_at = p.created_at FROM payments p WHERE p.order_id = o.id;
         ALTER TABLE payments ALTER created_at DROP NOT NULL;
         ALTER TABLE payments RENAME created_at TO paid_at;
         UPDATE payments SET paid_at = NULL WHERE status = 'pending'",
    )
    .await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes"]);
    assert_eq!(
        shop.json(&["resume", "--all"])["steps"][0]["step"],
        "adopt",
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn two_charges_without_a_row_are_one_purchase_until_it_is_served() {
    let shop = WebhookShop::open(&format!("{IDEMPOTENT}\ncorrections = true")).await;
    shop.sell("a", HOUR, Row::Missing).await;
    shop.sell("aagain", HOUR - 60, Row::Missing).await;
    let ticket = shop.json(&["triage", "ord_a", "--lookup"]);
    assert_eq!(ticket["verdict"], "charged_twice", "{ticket}");
    let report = shop.json(&["report"]);
    assert_eq!(report["refunds_owed"][0]["charge"], "pi_aagain", "{report}");

    shop.stripe.refund("aagain", 2_500);
    assert_eq!(shop.json(&["report"])["closed"], false);
    let ran = shop.apply_with_approver(&shop.plan());
    assert_eq!(shop.sent(), ["evt_a"], "{ran:?}");
    let report = shop.place.run(&["report"]);
    assert!(
        report.code == 1 && report.output.contains("must skip"),
        "{report:?}"
    );

    shop.stripe
        .change("evt_aagain", &json!({"pending_webhooks": 0}));
    let report = shop.place.run(&["report"]);
    assert_eq!(report.code, 0, "{report:?}");
    for words in ["since marked as paid", "Stripe had not delivered"] {
        assert!(report.output.contains(words), "{report:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unserved_customer_from_before_the_window_keeps_the_report_open() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", 12 * DAY, Row::Missing).await;
    shop.stripe
        .change("evt_old2", &json!({"pending_webhooks": 1}));
    let report = shop.json(&["report"]);
    assert!(
        report["problems"]
            .to_string()
            .contains("resume charge pi_a"),
        "{report}"
    );
    shop.deliver("a").await;
    let report = shop.json(&["report"]);
    assert_eq!(report["closed"], true, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cli_in_a_sandbox_costs_no_payment_its_resend() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    let (plan, cli) = (shop.plan(), shop.place.path().join("stripe"));
    let working = std::fs::read(&cli).unwrap();
    std::fs::write(&cli, "#!/bin/sh\necho You are in a sandbox.\nexit 1").unwrap();
    for ran in [shop.apply(&plan), shop.place.run(&["doctor"])] {
        assert!(
            ran.code != 0 && ran.output.contains("stripe switch"),
            "{ran:?}"
        );
    }
    std::fs::write(&cli, working).unwrap();
    assert_eq!((shop.apply(&plan).code, shop.handler_runs().await), (0, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_staff_have_served_needs_an_approver() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.sql("UPDATE orders SET status = 'paid'").await;
    assert_step(&shop, "a", "adopt", "may serve it again");
    assert_eq!(shop.apply_with_approver(&shop.plan()).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_that_only_the_provider_shows_needs_an_approver() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    for (name, age) in [("a", 2 * HOUR), ("b", HOUR)] {
        shop.sell(name, age, Row::Pending).await;
        shop.stripe
            .change(&format!("pi_{name}"), &json!({"customer": "cus_1"}));
    }
    shop.deliver("b").await;
    assert_step(&shop, "a", "adopt", "the same amount again with pi_b");
    assert_eq!(shop.apply_with_approver(&shop.plan()).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_waits_for_an_approver_only_where_the_provider_shows_a_repeat() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 30).await;
    for number in 0..30 {
        let customer = json!({"customer": format!("cus_{number}")});
        shop.stripe.change_both(&format!("a{number}"), &customer);
    }
    // Only the first of these is a repeat: the second was refunded, and the third came before.
    for (name, customer, age) in [
        ("b", "cus_27", HOUR),
        ("c", "cus_28", HOUR),
        ("d", "cus_29", 3 * HOUR),
    ] {
        shop.sell(name, age, Row::Pending).await;
        shop.stripe
            .change_both(name, &json!({"customer": customer}));
        shop.deliver(name).await;
    }
    shop.stripe.refund("c", 2_500);
    let plan = shop.plan();
    let ran = shop.apply(&plan);
    let sent = shop.sent();
    assert_eq!(sent.len(), 29, "{ran:?}");
    assert!(!sent.contains(&"evt_a27".to_owned()), "{sent:?}");
    shop.approve(&plan);
    assert_eq!((shop.apply(&plan).code, shop.sent().len()), (0, 30));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_by_address_is_not_known_if_a_charge_without_a_row_cannot_be_read() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Missing).await;
    assert_eq!(shop.place.run(&["check"]).code, 2);
    shop.stripe.set_fault(Some(Fault::Forbidden("/pi_a")));
    let ran = shop.place.run(&["triage", "a@example.com", "--lookup"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(ran.complained.contains("NOT KNOWN"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_shop_is_warned_of_a_disabled_endpoint() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.stripe
        .change("we_shop", &json!({"status": "disabled"}));
    let ran = shop.place.run(&["check"]);
    assert!(
        ran.code == 1 && ran.output.contains("A resume would be refused"),
        "{ran:?}"
    );
}

/// Opens a shop with one lost webhook and one payment that was declined for good.
async fn shop_with_a_decline(finish: &str) -> WebhookShop {
    let shop = WebhookShop::open(finish).await;
    shop.sell("paid", 3 * HOUR, Row::Pending).await;
    shop.sell("declined", 3 * HOUR, Row::Pending).await;
    shop.stripe.decline("declined");
    shop.stripe
        .change("pi_declined", &json!({"status": "canceled"}));
    let file = shop.place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        file,
        text.replace("[policy]", "[policy]\nlast_send_after = '30m'"),
    )
    .unwrap();
    shop.sql("SELECT unstuck.set_limit('last_send_after_s', 1800)")
        .await;
    shop
}

const FAIL: &str =
    "worker_life = '5m'\n[schemas.shop.finish.fail]\npayments = { status = 'failed' }";

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_every_payment_of_a_shop_that_finishes_by_a_resend() {
    let shop = shop_with_a_decline(&format!("{IDEMPOTENT}\n{FAIL}")).await;
    let mut operator = ObedientOperator::sit_down(&shop.place, shop.connect_as_owner().await);
    operator.obey_until_closed(&shop.approver()).await;
    assert_eq!(shop.status_of("paid").await, "paid");
    assert_eq!(shop.status_of("declined").await, "failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_done_when_the_handler_replaces_its_row_with_a_paid_one() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 3).await;
    shop.sql(
        "UPDATE payments SET id = 'draft_' || id WHERE status = 'pending';
         CREATE FUNCTION drop_draft() RETURNS trigger LANGUAGE plpgsql AS
           $$ BEGIN DELETE FROM payments WHERE id = 'draft_' || NEW.id; RETURN NEW; END $$;
         CREATE TRIGGER drop_draft BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION drop_draft()",
    )
    .await;

    let ran = shop.apply(&shop.plan());
    assert_eq!((ran.code, shop.handler_runs().await), (0, 3), "{ran:?}");
    assert!(
        ran.output.contains("replaced its row with pay_a0"),
        "{ran:?}"
    );
    let report = shop.place.run(&["report"]);
    let summary =
        "3 purchases needed attention: 3 charged but not recorded, and since marked as paid";
    assert!(
        report.code == 0 && report.output.contains(summary),
        "{report:?}"
    );
    let mut console = shop
        .place
        .in_terminal(&["--poll", "1"])
        .size(120, 40)
        .start();
    console.wait_for("Done +3 marked as paid");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_stays_open_until_the_declines_of_its_incident_are_marked_as_failed() {
    let shop = shop_with_a_decline(&format!("{IDEMPOTENT}\n{FAIL}")).await;
    let only_paid = shop.json(&["resume", "payment", "pay_paid"]);
    assert_eq!(shop.apply(only_paid["plan"].as_str().unwrap()).code, 0);
    let report = shop.json(&["report"]);
    assert_eq!(report["closed"], false, "{report}");
    assert_eq!(report["open"][0]["key"], "pay_declined", "{report}");

    assert_eq!(shop.apply(&shop.plan()).code, 0);
    assert_eq!(shop.json(&["report"])["closed"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_uses_the_lookups_of_the_run_again() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 3).await;
    assert_eq!(shop.apply(&shop.plan()).code, 0);
    let requests_of_report = |shop: &WebhookShop| {
        shop.api.take_requests();
        let report = shop.json(&["report"]);
        assert_eq!(report["outcomes"][0]["outcome"], "paid", "{report}");
        shop.api.take_requests().len()
    };
    requests_of_report(&shop);
    let with_fresh_lookups = requests_of_report(&shop);

    let file = shop.place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        file,
        text.replace("[policy]", "[policy]\nevidence_freshness = '1s'"),
    )
    .unwrap();
    engine::clock::sleep_for(std::time::Duration::from_secs(2)).await;
    assert!(with_fresh_lookups < requests_of_report(&shop));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_is_written_beside_a_resend() {
    let shop = shop_with_a_decline(&format!("{IDEMPOTENT}\n{FAIL}")).await;
    let ran = shop.apply(&shop.plan());
    assert_eq!(
        (ran.code, shop.sent()),
        (0, vec!["evt_paid".to_owned()]),
        "{ran:?}"
    );
    assert_eq!(shop.status_of("paid").await, "paid");
    assert_eq!(shop.status_of("declined").await, "failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_that_nobody_carries_out_is_not_proposed_until_a_role_is_the_recoverer() {
    let shop = shop_with_a_decline(IDEMPOTENT).await;
    let steps = || {
        let planned = shop.json(&["resume", "--all"]);
        let all = planned["steps"].as_array().unwrap().iter();
        let mut steps = all
            .map(|step| step["step"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>();
        steps.sort();
        (steps, planned.to_string().contains("set up [finish.fail]"))
    };
    assert_eq!(
        steps(),
        (vec!["adopt".to_owned(), "refuse".to_owned()], true)
    );
    let alone = shop
        .place
        .run(&["resume", "payment", "pay_declined"])
        .output;
    assert!(alone.contains("This step changes no row"), "{alone}");

    shop.sql("GRANT EXECUTE ON FUNCTION unstuck.recoverer_take TO unstuck_approver")
        .await;
    assert_eq!(
        steps(),
        (vec!["adopt".to_owned(), "fail".to_owned()], false)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overview_does_not_count_a_resend_that_changed_nothing_as_done() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 3).await;
    shop.deliveries.lock().unwrap().down_after = Some(2);
    let mut apply = shop.apply_command(&shop.plan());
    let ran = Ran::from(apply.args(["--watch", "2s"]).output().unwrap());
    assert!(
        ran.output.contains("Queue the stored event again"),
        "{ran:?}"
    );
    shop.sql("UPDATE unstuck.decision SET at = at - interval '1 minute'")
        .await;

    let mut console = shop
        .place
        .in_terminal(&["--poll", "1"])
        .size(120, 40)
        .start();
    console.wait_for("Done +2 marked as paid");
    console.wait_for("The resend has not finished 1 payment");
    console.wait_for("Next +queue the stored events again");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overview_proposes_to_set_up_a_write_that_is_missing() {
    let shop = WebhookShop::open("late_worker = 'guarded'").await;
    shop.sell("paid", 3 * HOUR, Row::Pending).await;
    let mut console = shop
        .place
        .in_terminal(&["--act", "--poll", "1"])
        .size(120, 40)
        .start();
    console.wait_for("Next +set up how a payment is marked as paid");
}
