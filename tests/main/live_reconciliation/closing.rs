//! A report is closed only when `check` has no alarm about money, and each such alarm can be ended.

use serde_json::Value;

use super::check::{ACKNOWLEDGE, check, run};
use super::{HOUR, Shop};
use crate::support::command::Place;
use crate::support::stripe::Fault;

const NO_FAILURES: &str = "-- id: T1
-- sentence: No payment fails.
-- severity: critical
-- cadence: 30s
-- next: Ask the customer.
SELECT id::text AS payment_id, cents AS amount, currency, made AS at, 'it has failed' AS detail FROM public.pays WHERE state = 'failed'";

#[track_caller]
fn report(place: &Place, code: i32) -> Value {
    serde_json::from_str(&run(place, &["report", "--json"], code).output).unwrap()
}

#[track_caller]
fn acknowledge(place: &Place, id: &str) {
    run(
        place,
        &[&["acknowledge", id, "--act"], &ACKNOWLEDGE[..]].concat(),
        0,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_given_period_sets_old_money_aside_and_the_first_lines_say_so() {
    let mut shop = Shop::open().await;
    for (order, state, ago) in [(11, "open", 26 * HOUR), (12, "failed", 50 * HOUR)] {
        shop.row(order, "", state, ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    let place = shop.operators_machine().await;
    assert_eq!(report(&place, 1)["open"].as_array().unwrap().len(), 2);
    run(&place, &["report", "--until", "1h"], 1);
    let recent = run(&place, &["report", "--since", "2h"], 0).output;
    assert!(
        recent.contains(
            "Status: Closed for this period only. The period that you gave leaves out 2 open items."
        ),
        "{recent}"
    );

    acknowledge(&place, "pi_11");
    run(&place, &["report", "--ticket", "INC-7"], 1);
    acknowledge(&place, "pi_12");
    check(&place, 0);
    report(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_that_fails_keeps_the_report_open() {
    let shop = Shop::open().await;
    let place = shop.machine("");
    report(&place, 0);
    shop.stripe.set_fault(Some(Fault::Outage));
    assert!(
        report(&place, 1)["problems"]
            .to_string()
            .contains("not compared")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_payment_without_its_order_is_acknowledged_by_its_own_id() {
    let mut shop = Shop::open().await;
    shop.sell(11, HOUR).await;
    shop.ground.run("CREATE TABLE carts AS SELECT cart, CASE cart WHEN 'ord-11' THEN 'unpaid' ELSE 'paid' END AS state FROM pays; GRANT SELECT ON carts TO PUBLIC").await;
    let orders = "[schemas.shop.tables.orders]\nfrom = 'public.carts'\nid = 'cart'\nstatus = 'state'\npaid = ['paid']";
    let place = shop.operators_machine_with(orders).await;
    assert!(check(&place, 2)["alarms"].to_string().contains("shop/I17"));
    report(&place, 1);
    acknowledge(&place, "6");
    check(&place, 0);
    report(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_critical_rule_keeps_the_report_open_until_its_row_is_acknowledged() {
    let mut shop = Shop::open().await;
    shop.row(11, "", "failed", HOUR).await;
    let place = shop
        .operators_machine_with("[rules]\nfolder = '.'")
        .await
        .file("no_failures.sql", NO_FAILURES);
    let problems = report(&place, 1)["problems"].to_string();
    assert!(problems.contains("unstuck acknowledge 6"), "{problems}");
    acknowledge(&place, "6");
    check(&place, 0);
    report(&place, 0);
    shop.set(11, "cents = 900").await;
    report(&place, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn refunded_double_charges_are_in_the_report_although_no_check_saw_them() {
    let mut shop = Shop::open().await;
    for order in 11..=14 {
        shop.sell(order, 3 * HOUR).await;
    }
    for (order, name) in [(11, "rowless"), (12, "failed"), (13, "refunded")] {
        shop.pay(name, Some(order), 2 * HOUR);
        shop.stripe.refund(name, 500);
    }
    shop.row(12, "pi_failed", "failed", 2 * HOUR).await;
    shop.row(13, "pi_refunded", "refunded", 2 * HOUR).await;
    // Order 14 was simply returned.
    shop.stripe.refund("14", 500);
    shop.ground.run("INSERT INTO returns (pay, cents) SELECT id, 500 FROM pays WHERE intent IN ('pi_refunded', 'pi_14')").await;
    let place = shop.machine("");
    let text = run(&place, &["report", "--customers", "mail.csv"], 0).output;
    assert!(
        text.contains(
            "3 purchases had been charged twice, and the extra charge was already refunded."
        ),
        "{text}"
    );
    let mailing = std::fs::read_to_string(place.path().join("mail.csv")).unwrap();
    assert_eq!(mailing.matches("EUR 5.00").count(), 3, "{mailing}");
    assert!(!mailing.contains("ord-14"), "{mailing}");
}

#[tokio::test(flavor = "multi_thread")]
async fn renewals_are_not_known_until_one_has_a_row_or_the_team_leaves_them_out() {
    let mut shop = Shop::open().await;
    shop.pay("renewal", None, HOUR);
    let invoice = |id: &str| serde_json::json!({ "invoice": id });
    shop.stripe.change_both("renewal", &invoice("in_new"));
    let line = r#"compare_except = { renewal = "true" }"#;
    let said = check(&shop.machine(""), 3);
    assert!(said["line"].as_str().unwrap().contains(line), "{said}");
    check(&shop.machine(line), 0);

    shop.sell(11, 20 * 24 * HOUR).await;
    shop.stripe.change_both("11", &invoice("in_old"));
    check(&shop.machine(""), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn money_that_is_held_for_an_unpaid_order_without_a_row_is_a_warning() {
    let mut shop = Shop::open().await;
    shop.stripe.add(super::order_intent(
        "held",
        "requires_capture",
        Some(11),
        HOUR,
    ));
    let carts = "CREATE TABLE carts AS SELECT cart, 'paid' AS state FROM pays UNION SELECT 'ord-11', 'unpaid'; GRANT SELECT ON carts TO PUBLIC";
    shop.ground.run(carts).await;
    let orders = "[schemas.shop.tables.orders]\nfrom = 'public.carts'\nid = 'cart'\nstatus = 'state'\npaid = ['paid']";
    assert!(
        check(&shop.machine(orders), 1)["alarms"]
            .to_string()
            .contains("shop/P6")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_consoles_report_runs_a_rule_that_is_not_due() {
    let mut shop = Shop::open().await;
    let rule = NO_FAILURES.replace("30s", "300s");
    let place = shop
        .machine("[rules]\nfolder = '.'")
        .file("no_failures.sql", &rule);
    let mut console = place.console().size(120, 40).start();
    console.wait_for("compared");
    shop.row(11, "", "failed", 10).await;
    console.press(crate::support::keys::Key::Char('e'));
    console.wait_for("Rule T1");
}
