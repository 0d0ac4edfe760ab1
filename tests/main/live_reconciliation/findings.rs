//! What is a finding, and when it ends.

use reconcile::LiveReconciliationStatus;
use serde_json::json;

use super::{HOUR, Shop, findings, found, update};
use crate::support::stripe::{Fault, seconds_ago};

const NONE: [&str; 0] = [];

#[tokio::test]
async fn charges_without_a_paid_row_are_found_back_to_the_start_of_the_window() {
    let mut shop = Shop::open().await;
    shop.row(10, "pi_10", "open", 3 * HOUR).await;
    shop.pay("10", Some(10), 3 * HOUR);
    shop.row(11, "", "failed", 70 * HOUR).await;
    shop.pay("11", Some(11), 70 * HOUR);
    // It has the amount and the minute of paid orders, and no id.
    shop.pay("stranger", None, 400);
    shop.pay("archived", None, 80 * HOUR);
    let mut reconciler = shop.reconciler();
    let expected = [
        "pi_10 not_recorded",
        "pi_11 not_recorded",
        "pi_stranger not_recorded",
    ];
    assert_eq!(found(&mut reconciler, 0).await, expected);

    shop.stripe.take_requests();
    shop.set(10, "state = 'paid'").await;
    assert_eq!(found(&mut reconciler, 0).await, expected[1..]);
    assert_eq!(
        shop.stripe.take_requests(),
        0,
        "the rows alone end a finding"
    );

    let next_week = 7 * 24 * 3_600;
    assert_eq!(found(&mut reconciler, next_week).await, expected[1..]);
    shop.stripe.refund("11", 500);
    assert_eq!(found(&mut reconciler, 2 * next_week).await, expected[2..]);
}

#[tokio::test]
async fn a_second_charge_is_a_double_only_while_both_hold_money() {
    let mut shop = Shop::open().await;
    // The first charge is older than the window.
    shop.sell(10, 100 * HOUR).await;
    shop.pay("10b", Some(10), HOUR);
    // Both charges have a paid row.
    shop.sell(11, 2 * HOUR).await;
    shop.row(11, "pi_11b", "paid", HOUR).await;
    shop.pay("11b", Some(11), HOUR);
    // The row stores no id.
    shop.row(12, "", "paid", 2 * HOUR).await;
    shop.pay("12", Some(12), 2 * HOUR);
    shop.pay("12b", Some(12), HOUR);
    shop.row(13, "", "paid", HOUR).await;
    shop.pay("13", Some(13), HOUR);
    // The card was only verified.
    shop.sell(14, HOUR).await;
    shop.pay("14b", Some(14), HOUR);
    let small = json!({"amount": 50, "amount_captured": 50, "amount_received": 50});
    shop.stripe.change_both("14b", &small);
    let mut reconciler = shop.reconciler();
    assert_eq!(
        found(&mut reconciler, 0).await,
        [
            "pi_10b charged_twice",
            "pi_11b charged_twice",
            "pi_12b charged_twice",
            "pi_14b not_recorded"
        ]
    );

    for name in ["10", "11b", "12b", "14b"] {
        shop.stripe
            .refund(name, if name == "14b" { 50 } else { 500 });
    }
    assert_eq!(
        found(&mut reconciler, 3_600).await,
        ["pi_10b other_charge", "pi_11b refunded"]
    );
}

#[tokio::test]
async fn writing_the_second_id_over_the_first_resolves_no_double_charge() {
    let mut shop = Shop::open().await;
    shop.sell(10, 2 * HOUR).await;
    shop.pay("10b", Some(10), HOUR);
    let mut reconciler = shop.reconciler();
    assert_eq!(found(&mut reconciler, 0).await, ["pi_10b charged_twice"]);
    shop.set(10, "intent = 'pi_10b'").await;
    assert_eq!(found(&mut reconciler, 0).await, ["pi_10 charged_twice"]);
}

#[tokio::test]
async fn paid_rows_are_compared_with_their_charges() {
    let mut shop = Shop::open().await;
    for order in 10..=18 {
        shop.sell(order, HOUR).await;
    }
    shop.stripe.decline("10");
    shop.set(11, "cents = 5").await;
    shop.set(12, "currency = 'USD'").await;
    shop.stripe.refund("13", 500);
    shop.stripe.change("ch_14", &json!({"disputed": true}));
    shop.set(15, "state = 'refunded'").await;
    // These three agree: our database has recorded the refunds.
    shop.stripe.refund("16", 500);
    shop.set(16, "state = 'refunded'").await;
    shop.stripe.refund("17", 200);
    let recorded =
        "INSERT INTO returns (pay, cents) SELECT id, 200 FROM pays WHERE cart = 'ord-17'";
    shop.ground.run(recorded).await;
    shop.stripe.refund("18", 200);
    shop.set(18, "cents = 300").await;
    // No list of charges shows an intent that was cancelled before any attempt.
    shop.row(20, "pi_20", "paid", HOUR).await;
    shop.start_checkout("20", Some(20), HOUR);
    shop.stripe.change("pi_20", &json!({"status": "canceled"}));
    shop.row(21, "pi_21", "paid", HOUR).await;
    shop.row(22, "DE-2209", "paid", HOUR).await;
    shop.set(22, "method = 'banktransfer'").await;
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        [
            "pi_10 not_charged",
            "pi_11 other_amount",
            "pi_12 other_amount",
            "pi_13 refunded",
            "pi_14 disputed",
            "pi_15 not_refunded",
            "pi_20 not_charged",
            "pi_21 unknown_id"
        ]
    );
}

#[tokio::test]
async fn a_refunded_row_is_compared_with_the_refunded_amount() {
    let mut shop = Shop::open().await;
    for order in [10, 11] {
        shop.sell(order, HOUR).await;
        shop.set(order, "state = 'refunded'").await;
        shop.stripe.refund(&order.to_string(), 200);
    }
    let recorded =
        "INSERT INTO returns (pay, cents) SELECT id, 200 FROM pays WHERE cart = 'ord-11'";
    shop.ground.run(recorded).await;
    let summary = update(&mut shop.reconciler(), 0).await.remove(0);
    assert_eq!(findings(&summary), ["pi_10 not_refunded"]);
    assert_eq!(summary.findings[0].money.as_ref().unwrap().minor, 300);
}

#[tokio::test]
async fn a_declined_attempt_before_the_successful_one_is_no_finding() {
    let mut shop = Shop::open().await;
    shop.sell(10, HOUR).await;
    let mut first = shop.stripe.object("ch_10");
    first["id"] = json!("ch_first");
    shop.stripe.add(first);
    let declined = json!({"status": "failed", "paid": false, "captured": false, "amount_captured": 0, "created": seconds_ago(2 * HOUR)});
    shop.stripe.change("ch_first", &declined);
    assert_eq!(found(&mut shop.reconciler(), 0).await, NONE);
}

#[tokio::test]
async fn what_happens_to_a_charge_after_it_has_left_the_window_is_found() {
    let mut shop = Shop::open().await;
    shop.sell(10, 71 * HOUR).await;
    shop.stripe.set_processing("10");
    shop.sell(11, 300 * HOUR).await;
    let mut reconciler = shop.reconciler();
    assert_eq!(found(&mut reconciler, 0).await, NONE);
    shop.stripe.decline("10");
    shop.stripe.refund("11", 500);
    assert_eq!(
        found(&mut reconciler, 10 * 3_600).await,
        ["pi_10 not_charged", "pi_11 refunded"]
    );
}

#[tokio::test]
async fn each_connected_account_is_listed() {
    let mut shop = Shop::open().await;
    shop.sell(10, HOUR).await;
    shop.set(10, "account = 'acct_1'").await;
    shop.pay("10b", Some(10), HOUR / 2);
    for name in ["10", "10b"] {
        shop.stripe.change_both(name, &json!({"account": "acct_1"}));
    }
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        ["pi_10b charged_twice"]
    );
}

#[tokio::test]
async fn a_provider_that_fails_ends_no_finding_and_moves_no_position() {
    let shop = Shop::open().await;
    shop.pay("lost", None, HOUR);
    let mut reconciler = shop.reconciler();
    let before = update(&mut reconciler, 0).await.remove(0);
    shop.stripe.set_fault(Some(Fault::Outage));
    let during = update(&mut reconciler, 600).await.remove(0);
    assert!(
        matches!(during.status, LiveReconciliationStatus::NotKnown { .. }),
        "{during:?}"
    );
    assert_eq!(findings(&during), ["pi_lost not_recorded"]);
    assert_eq!(during.compared, before.compared);
}

#[tokio::test]
async fn a_busy_window_is_compared_in_parts_and_later_rounds_list_only_the_newest() {
    let mut shop = Shop::open().await;
    let rows = "INSERT INTO pays (cart, intent, state, made)
        SELECT 'ord-' || g, 'pi_' || g, 'paid', now() - interval '100 s' * g FROM generate_series(10, 1210) g";
    shop.ground.run(rows).await;
    for order in 10..=1_210 {
        shop.pay(&order.to_string(), Some(order), 100 * i64::from(order) - 50);
    }
    shop.set(1_200, "state = 'failed'").await;
    shop.set(700, "cents = 600").await;
    let mut reconciler = shop.reconciler();
    let expected = ["pi_1200 not_recorded", "pi_700 other_amount"];
    assert_eq!(found(&mut reconciler, 0).await, expected);
    assert!(
        shop.stripe.take_requests() < 100,
        "rows are not read one by one"
    );

    assert_eq!(found(&mut reconciler, 300).await, expected);
    assert!(shop.stripe.take_requests() < 10);

    // The checksum of its period shows a row that changed after its charge was compared.
    shop.set(900, "state = 'failed'").await;
    assert!(
        found(&mut reconciler, 600)
            .await
            .contains(&"pi_900 not_recorded".to_owned())
    );
}

/// Stripe allows 500 reads for each payment: 100,000 a month, or 3,333 a day, for a shop with 200 payments a month.
#[tokio::test]
async fn a_check_every_minute_stays_far_inside_the_read_allowance() {
    let mut shop = Shop::open().await;
    for order in 10..25 {
        shop.sell(order, 4 * HOUR * i64::from(order - 9)).await;
        let cart = order + 100;
        shop.row(cart, &format!("pi_{cart}"), "open", HOUR).await;
        shop.start_checkout(&cart.to_string(), Some(cart), HOUR);
    }
    let mut reconciler = shop.reconciler();
    for minute in [0, 5] {
        assert_eq!(found(&mut reconciler, 60 * minute).await, NONE);
    }
    let first = shop.stripe.take_requests();
    for minute in 6..=65 {
        assert_eq!(found(&mut reconciler, 60 * minute).await, NONE);
    }
    let hourly = shop.stripe.take_requests();
    println!("{first} requests at first, then {hourly} an hour");
    assert!((12..=40).contains(&hourly), "{hourly} requests an hour");
    assert!(first + 24 * hourly < 3_333 / 3);
}

#[tokio::test]
async fn many_declined_attempts_on_one_order_do_not_stop_the_comparison() {
    let mut shop = Shop::open().await;
    shop.ground.run("INSERT INTO pays (cart, intent, state, made) SELECT 'ord-9', 'pi_try' || n, 'failed', now() - interval '2 h' FROM generate_series(1, 250) n").await;
    for attempt in 1..=250 {
        let name = format!("try{attempt}");
        shop.pay(&name, Some(9), 2 * HOUR);
        shop.stripe.decline(&name);
    }
    shop.row(10, "pi_10", "open", HOUR).await;
    shop.pay("10", Some(10), HOUR);
    assert_eq!(
        found(&mut shop.reconciler(), 0).await,
        ["pi_10 not_recorded"]
    );
}

#[tokio::test]
async fn a_double_charge_returns_when_its_refund_fails_after_the_window() {
    let mut shop = Shop::open().await;
    shop.sell(9, HOUR).await;
    shop.pay("again", Some(9), HOUR - 60);
    let mut reconciler = shop.reconciler();
    assert_eq!(found(&mut reconciler, 0).await, ["pi_again charged_twice"]);

    shop.stripe.refund("again", 500);
    let refunded = super::update(&mut reconciler, 600).await.remove(0);
    assert_eq!(
        (refunded.findings.len(), refunded.refunded_doubles.len()),
        (0, 1)
    );
    assert!(found(&mut reconciler, 5 * 86_400).await.is_empty());

    shop.stripe.change(
        "ch_again",
        &serde_json::json!({"amount_refunded": 0, "refunded": false, "refunds": null}),
    );
    assert_eq!(
        found(&mut reconciler, 6 * 86_400).await,
        ["pi_again charged_twice"]
    );
}
