//! In a shop that is too busy to be listed, a plan and its run search, and list only the newest charges.

use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::check::{ACKNOWLEDGE, run};
use super::resuming::{FINISH, WAITING_TRIGGER, plan};
use super::{HOUR, Shop};
use crate::support::command::Place;
use crate::support::stripe::{Fault, Stripe, seconds_ago};

const STUCK: Range<u32> = 100..141;

/// The other sales are only rows. Their number decides how the provider is read, and no test lists their time for a proof.
async fn after_a_crash() -> Shop {
    let mut shop = Shop::empty(Stripe::start().await).await;
    let sales = "INSERT INTO pays (id, cart, intent, state, made)
        SELECT n, 'ord-' || n, 'pi_' || n, 'paid', now() - interval '50 minutes' FROM generate_series(10001, 15100) n";
    shop.ground.run(sales).await;
    for order in 1..6 {
        shop.charge_row(order, &format!("pi_{order}"), "paid", 400)
            .await;
    }
    for order in STUCK {
        let stored = match order % 2 {
            0 => format!("pi_{order}"),
            _ => String::new(),
        };
        shop.charge_row(order, &stored, "open", HOUR - i64::from(order))
            .await;
    }
    shop
}

fn apply_words(plan: &Value) -> Vec<&str> {
    let id = plan["plan"].as_str().unwrap();
    [
        &["resume", "--apply", id, "--act", "--json"],
        &ACKNOWLEDGE[..],
    ]
    .concat()
}

/// Applies a plan, and returns the reason for each step that was not done. All of those have to be skipped.
fn apply(place: &Place, plan: &Value, code: i32) -> Vec<String> {
    let result: Value = serde_json::from_str(&run(place, &apply_words(plan), code).output).unwrap();
    let steps = result["steps"].as_array().unwrap().iter();
    steps
        .filter(|step| step["result"] != "done")
        .map(|step| {
            assert_eq!(step["result"], "skipped", "{step}");
            step["detail"].as_str().unwrap().to_owned()
        })
        .collect()
}

fn count_planned(plan: &Value) -> usize {
    let steps = plan["steps"].as_array().unwrap().iter();
    steps.filter(|step| step["planned"] == true).count()
}

impl Shop {
    /// Adds a payment with the number of its order, and a charge that names both.
    pub(super) async fn charge_row(&mut self, order: u32, stored: &str, state: &str, ago: i64) {
        self.row(order, stored, state, ago).await;
        self.set(order, &format!("id = {order} + 1000")).await;
        let name = order.to_string();
        self.pay(&name, Some(order), ago);
        let ids =
            json!({"order_id": format!("ord-{order}"), "payment_id": (order + 1_000).to_string()});
        self.stripe.change_both(&name, &json!({"metadata": ids}));
    }

    pub(super) async fn open_orders(&mut self) -> String {
        let open = "SELECT coalesce(string_agg(cart, ' ' ORDER BY cart), '') FROM pays WHERE state = 'open'";
        self.ground.text(open).await
    }

    fn dispute(&self, order: u32) {
        let (charge, intent) = (format!("ch_{order}"), format!("pi_{order}"));
        self.stripe.change(&charge, &json!({"disputed": true}));
        self.stripe.add(json!({
            "id": format!("dp_{order}"), "object": "dispute", "status": "needs_response", "amount": 500,
            "currency": "eur", "created": seconds_ago(0), "charge": charge, "payment_intent": intent,
        }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_takes_one_search_for_ten_payments_and_reads_none_by_its_id() {
    let mut shop = after_a_crash().await;
    let place = shop.operators_machine_with(FINISH).await;
    plan(&place, 0);
    assert_eq!(
        shop.stripe.take_requests_to("/v1/payment_intents/search"),
        5
    );
    let planned = plan(&place, 0);
    assert_eq!(count_planned(&planned), 41);
    // Besides the searches, there are the lists of new charges, refunds and disputes.
    let requests = shop.stripe.take_requests();
    assert!(requests <= 5 + 10, "{requests} requests");

    assert_eq!(apply(&place, &planned, 0), Vec::<String>::new());
    assert_eq!(shop.open_orders().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_run_leaves_out_a_second_charge_that_the_index_did_not_show() {
    let mut shop = after_a_crash().await;
    shop.stripe.clone().with_search_lag(HOUR / 2);
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);
    assert_eq!(count_planned(&planned), 41);
    // The first would have been the canary.
    shop.pay("again_100", Some(100), 0);
    shop.pay("again_131", Some(131), 0);

    let reasons = apply(&place, &planned, 1);
    assert_eq!(shop.open_orders().await, "ord-100 ord-131");
    assert_eq!(reasons.len(), 2, "{reasons:?}");
    assert!(reasons[0].contains("pi_again_100"), "{reasons:?}");
    assert!(reasons[1].contains("pi_again_131"), "{reasons:?}");

    assert_eq!(count_planned(&plan(&place, 1)), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_charge_in_the_index_is_no_part_of_the_plan() {
    let mut shop = after_a_crash().await;
    shop.pay("again", Some(121), HOUR / 4);
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 1);
    assert_eq!(count_planned(&planned), 40);
    apply(&place, &planned, 0);
    assert_eq!(shop.open_orders().await, "ord-121");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_run_leaves_out_what_was_refunded_or_disputed_after_the_plan() {
    let mut shop = after_a_crash().await;
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);
    shop.stripe.refund("103", 200);
    shop.dispute(104);
    shop.stripe.refund("125", 500);
    shop.dispute(126);

    assert_eq!(apply(&place, &planned, 1).len(), 4);
    assert_eq!(shop.open_orders().await, "ord-103 ord-104 ord-125 ord-126");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_sees_what_has_happened_while_its_canary_was_written() {
    let mut shop = after_a_crash().await;
    shop.start_checkout("declined", Some(133), HOUR / 2);
    shop.stripe
        .change("pi_declined", &json!({"status": "canceled"}));
    shop.ground.run(WAITING_TRIGGER).await;
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);

    shop.ground.run("SELECT pg_advisory_lock(7)").await;
    let mut apply = place.command(&apply_words(&planned));
    let applying = tokio::task::spawn_blocking(move || apply.output().unwrap());
    let waiting =
        "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted";
    // The canary waits for the lock.
    while shop.ground.number(waiting).await == 0 && !applying.is_finished() {
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    shop.stripe.refund("130", 500);
    shop.dispute(131);
    shop.pay("again", Some(132), 1);
    shop.stripe.change(
        "pi_declined",
        &json!({"status": "succeeded", "amount_received": 500}),
    );
    shop.ground.run("SELECT pg_advisory_unlock(7)").await;
    let output = applying.await.unwrap();

    let open = shop.open_orders().await;
    assert_eq!(open, "ord-130 ord-131 ord-132 ord-133", "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_while_the_newest_charges_cannot_be_listed() {
    let mut shop = after_a_crash().await;
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);

    shop.stripe.set_fault(Some(Fault::Forbidden("/v1/charges")));
    let reasons = apply(&place, &planned, 1);
    assert_eq!(reasons.len(), 41);
    for reason in &reasons {
        assert!(
            reason.contains("the charges could not be listed"),
            "{reason}"
        );
    }

    shop.stripe.set_fault(None);
    apply(&place, &planned, 0);
    assert_eq!(shop.open_orders().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_that_a_lagging_index_lacks_are_looked_up_one_by_one() {
    let mut shop = after_a_crash().await;
    for order in 200..203 {
        shop.charge_row(order, "", "open", HOUR / 3).await;
    }
    shop.stripe.clone().with_search_lag(HOUR / 2);
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);
    assert_eq!(count_planned(&planned), 44);

    apply(&place, &planned, 0);
    assert_eq!(shop.open_orders().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_finds_a_second_charge_that_a_lagging_index_lacks() {
    let mut shop = after_a_crash().await;
    shop.pay("again", Some(111), HOUR / 3);
    shop.stripe.clone().with_search_lag(HOUR / 2);
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 1);
    assert_eq!(count_planned(&planned), 40);

    apply(&place, &planned, 0);
    assert_eq!(shop.open_orders().await, "ord-111");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_canary_and_its_final_checks_do_not_list_the_orders_again() {
    const PAGES: u32 = 25;
    let mut shop = Shop::open().await;
    let sales = format!(
        "INSERT INTO pays (id, cart, intent, state, made)
         SELECT n, 'ord-' || n, 'pi_' || n, 'paid', now() - interval '1 second' * (n - 9000) FROM generate_series(10001, 10000 + {PAGES} * 100) n"
    );
    shop.ground.run(&sales).await;
    for order in 10_001..=10_000 + PAGES * 100 {
        shop.pay(&order.to_string(), Some(order), i64::from(order) - 9_000);
    }
    for order in 100..113 {
        let ago = HOUR - i64::from(order - 100) * 90;
        shop.charge_row(order, "", "open", ago).await;
    }
    shop.stripe.clone().with_search_lag(HOUR / 2);
    let place = shop.operators_machine_with(FINISH).await;
    let planned = plan(&place, 0);
    assert_eq!(count_planned(&planned), 13);

    shop.stripe.take_requests();
    apply(&place, &planned, 0);
    assert_eq!(shop.open_orders().await, "");
    let pages = shop.stripe.take_requests_to("/v1/charges");
    // The run reads the provider four times.
    assert!(pages < usize::try_from(2 * PAGES).unwrap(), "{pages} pages");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_lists_the_last_hour_or_says_up_to_when_it_holds() {
    let mut shop = after_a_crash().await;
    for order in [300, 301] {
        shop.sell(order, 5 * HOUR).await;
    }
    shop.pay("again", Some(301), HOUR / 3);
    shop.stripe.clone().with_search_lag(HOUR / 2);
    let ticket = |shop: &Shop, order, code| {
        let words = ["triage", order, "--lookup", "--json"];
        run(&shop.machine(""), &words, code).output
    };
    assert!(ticket(&shop, "ord-301", 1).contains("charged_twice"));
    assert!(ticket(&shop, "ord-300", 0).contains("would not be seen yet"));

    shop.ground.run("DELETE FROM pays WHERE id > 10000").await;
    assert!(!ticket(&shop, "ord-300", 0).contains("would not be seen yet"));

    shop.stripe.set_fault(Some(Fault::Forbidden("/v1/charges")));
    assert!(!ticket(&shop, "ord-300", 3).contains("charged_once"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_before_install_and_a_plan_of_one_payment_find_a_second_charge() {
    let mut shop = after_a_crash().await;
    shop.pay("again", Some(111), 5);
    shop.stripe.clone().with_search_lag(HOUR / 2);

    let before_install = plan(&shop.machine(FINISH), 1);
    let steps = before_install["steps"].as_array().unwrap().iter();
    let adopted = steps.filter(|step| step["step"] == "adopt");
    assert_eq!(adopted.count(), 40, "{before_install}");

    let place = shop.operators_machine_with(FINISH).await;
    let alone = run(&place, &["resume", "ord-111", "--json"], 1).output;
    assert!(alone.contains("pi_again"), "{alone}");
    assert_eq!(count_planned(&serde_json::from_str(&alone).unwrap()), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_reads_nothing_and_the_approver_and_the_run_find_second_charges() {
    let mut shop = after_a_crash().await;
    // A charge that names only its order needs an approver.
    shop.ground
        .run("UPDATE pays SET intent = NULL WHERE state = 'open'")
        .await;
    for order in STUCK {
        let ids = json!({"metadata": {"order_id": format!("ord-{order}")}});
        shop.stripe.change_both(&order.to_string(), &ids);
    }
    let place = shop.operators_machine_with(FINISH).await;
    let role = "SELECT replace(pg_get_userbyid(proowner)::text, 'definer', 'approver') FROM pg_proc WHERE proname = 'do_acknowledge'";
    let role = shop.ground.text(role).await;
    let login = shop
        .ground
        .database
        .create_login("lee", &[&role])
        .await
        .unwrap();
    let url = shop.ground.database.login_options(&login).to_url_lossy();
    let approver = (shop.machine(FINISH))
        .with("UNSTUCK_DATABASE_URL", url.as_str())
        .with("UNSTUCK_OPERATOR", "lee");

    let planned = plan(&place, 0);
    shop.stripe.take_requests();
    let asked = run(&place, &apply_words(&planned), 1).output;
    assert_eq!(asked.matches("awaiting_approval").count(), 41, "{asked}");
    assert_eq!(shop.stripe.take_requests(), 0);

    shop.pay("again_115", Some(115), 1);
    let id = planned["plan"].as_str().unwrap();
    let approved = run(&approver, &["resume", "--approve", id, "--act"], 1).output;
    assert!(approved.contains("40  approved"), "{approved}");
    assert!(shop.stripe.take_requests_to("/v1/payment_intents/search") > 0);

    shop.pay("again_116", Some(116), 1);
    run(&place, &apply_words(&planned), 1);
    assert_eq!(shop.open_orders().await, "ord-115 ord-116");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_that_stores_its_lookups_searches_too() {
    let mut shop = after_a_crash().await;
    let place = shop.operators_machine_with(FINISH).await;
    let planned = run(&place, &["resume", "--all", "--act", "--json"], 0).output;
    let planned: Value = serde_json::from_str(&planned).unwrap();
    let stored = "SELECT count(*) FROM unstuck.evidence";
    assert_eq!(shop.ground.number(stored).await, 41);

    shop.stripe.refund("125", 500);
    assert_eq!(apply(&place, &planned, 1).len(), 1);
    assert_eq!(shop.open_orders().await, "ord-125");
}
