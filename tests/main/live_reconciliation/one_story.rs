//! The console, the commands and the report give one number and one answer.

use std::fs;

use tokio::task::block_in_place;

use super::check::{ACKNOWLEDGE, run};
use super::one_screen::{in_terminal, shows};
use super::resuming::FINISH;
use super::{HOUR, Shop};
use crate::support::command::Place;
use crate::support::keyed_service::{FENCED, KeyedService, SENT};
use crate::support::keys::Key;
use crate::support::pty::Pty;

const RULES: &str = "[rules]\nfolder = '.'";

const NO_FAILURES: &str = "-- id: T1
-- sentence: No payment fails.
-- severity: caution
-- cadence: 5s
-- next: Ask the customer.
SELECT id::text AS payment_id, cents AS amount, currency, made AS at, 'it has failed' AS detail FROM public.pays WHERE state = 'failed'";

async fn strand(shop: &mut Shop, orders: std::ops::Range<u32>) {
    for order in orders {
        let ago = HOUR - i64::from(order);
        shop.row(order, &format!("pi_{order}"), "open", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
}

fn open_console(place: &Place) -> Pty {
    place.in_terminal(&["--poll", "1"]).size(160, 45).start()
}

fn written_reports(place: &Place) -> Vec<String> {
    let files = fs::read_dir(place.path()).unwrap();
    let paths = files.map(|file| file.unwrap().path());
    let reports = paths.filter(|path| path.extension().is_some_and(|ending| ending == "md"));
    reports
        .map(|path| fs::read_to_string(path).unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_view_counts_the_same_purchases() {
    let mut shop = Shop::open().await;
    strand(&mut shop, 100..160).await;
    // One order was charged twice, one double charge is refunded, and four checkouts were never paid.
    for order in [50, 51] {
        shop.sell(order, HOUR).await;
        shop.pay(&format!("{order}b"), Some(order), HOUR - 5);
    }
    shop.stripe.refund("51b", 500);
    shop.row(63, "", "open", HOUR).await;
    for order in 60..63 {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
        shop.start_checkout(&order.to_string(), Some(order), HOUR);
    }
    let place = shop.operators_machine_with(FINISH).await;

    let findings = in_terminal(&place, "findings", 24, 1);
    shows(&findings, "!! 61 purchases need attention");
    let plan = in_terminal(&place, "resume --all", 40, 1);
    shows(&plan, r"3  abandoned +EUR 15\.00 +unpaid, not at risk");
    shows(&plan, r"1  no charge found +EUR 5\.00 +unpaid, not at risk");
    shows(&plan, "In all, 61 purchases need attention");
    assert!(
        !plan.screen().contains("Afterwards"),
        "there are no records"
    );
    let list = in_terminal(&place, "list stuck", 80, 0);
    shows(
        &list,
        "^ *ord-100 .* charged but not recorded +mark as paid",
    );
    shows(&list, "^60 payments stuck");
    assert!(!list.screen().contains("ord-60"), "{}", list.screen());
    run(&place, &["list", "stuck"], 3);

    let report = run(&place, &["report"], 1).output;
    for words in [
        "61 purchases needed attention: 60 charged but not recorded; 1 charged twice. 1 other purchase had been",
        "Cause: 60 payments ",
        "NOT CLOSED: 61 purchases open",
    ] {
        assert!(report.contains(words), "{words}: {report}");
    }
    let mut console = open_console(&place);
    block_in_place(|| {
        console.wait_for(r"!! 61 purchases need attention.*\n.*60 payments stuck");
        console.press(Key::Char('e'));
        console.wait_for("What happened +61 purchases needed attention");
    });
    shows(&console, "Cause +60 payments ");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_stuck_attempts_of_one_order_are_one_purchase() {
    let service = KeyedService::start(FENCED).await;
    for (order, key) in [
        ("a", "a1"),
        ("a", "a2"),
        ("b", "b1"),
        ("b", "b2"),
        ("c", "c"),
    ] {
        service.strand_in(order, key, SENT).await;
    }
    service.charge("c", "c");
    let place = &service.place;

    shows(
        &in_terminal(place, "findings", 24, 1),
        "3 purchases need attention",
    );
    shows(
        &in_terminal(place, "resume --all", 40, 1),
        "In all, 3 purchases need attention",
    );
    let report = run(place, &["report"], 1).output;
    assert!(report.contains("3 purchases needed attention"), "{report}");
    let mut console = open_console(place);
    block_in_place(|| {
        console.wait_for("3 purchases need attention");
        console.wait_for("2 of these are orders' further attempts");
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn declined_checkouts_that_a_plan_marks_as_failed_do_not_join_the_count() {
    let mut shop = Shop::open().await;
    strand(&mut shop, 100..103).await;
    for order in 60..62 {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
        let cancelled = super::order_intent(&order.to_string(), "canceled", Some(order), HOUR);
        shop.stripe.add(cancelled);
    }
    let fail = "[schemas.shop.finish.fail]\npayments = { state = 'failed' }";
    let place = shop
        .operators_machine_with(&format!("last_send_after = '1m'\n{FINISH}\n{fail}"))
        .await;
    shows(
        &in_terminal(&place, "findings", 24, 1),
        "3 purchases need attention",
    );

    let plan = run(&place, &["resume", "--all", "--json"], 0).json();
    let apply = ["resume", "--apply", plan["plan"].as_str().unwrap(), "--act"];
    run(&place, &[&apply[..], &ACKNOWLEDGE].concat(), 0);
    let report = run(&place, &["report"], 0).output;
    for words in [
        "3 purchases needed attention",
        "2 other checkouts had been declined",
    ] {
        assert!(report.contains(words), "{words}: {report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_shows_the_summary_with_its_own_cause_before_it_writes_the_report() {
    let mut shop = Shop::open().await;
    strand(&mut shop, 100..103).await;
    let place = shop.machine("");
    let mut console = open_console(&place);
    let cause = regex::Regex::new(r"Cause +3 payments +(\S.*?) *│").unwrap();
    let screen = block_in_place(|| {
        console.wait_for("3 charged but not recorded");
        console.wait_for(cause.as_str());
        console.screen()
    });
    let cause = &cause.captures(&screen).unwrap()[1];

    shop.ground.run("UPDATE pays SET state = 'paid'").await;
    block_in_place(|| {
        console.wait_for("All clear");
        console.press(Key::Char('e'));
        console.wait_for("What happened +3 purchases needed attention: 3 paid");
        // Times of another day have their date, and then the line is wrapped.
        let wrapped = cause.replace(' ', "(?s:.+?)");
        shows(&console, &format!("Cause +3 payments {wrapped}"));
        shows(&console, r"Status +Closed\.");
        assert_eq!(written_reports(&place), [""; 0]);
        console.press(Key::Char('e'));
        console.wait_for(r"Closed\. Written to");
    });
    let reports = written_reports(&place).concat();
    assert!(
        reports.contains(&format!("Cause: 3 payments {cause}")),
        "{reports}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_summary_says_what_a_critical_rule_has_found_and_since_when() {
    let mut shop = Shop::open().await;
    let place = shop.operators_machine_with(RULES).await;
    let critical = NO_FAILURES.replace("severity: caution", "severity: critical");
    let place = place.file("no_failures.sql", &critical);
    shop.row(11, "", "failed", 60).await;
    let report = run(&place, &["report"], 1).output;
    assert!(
        report.contains("What happened: This alarm is still on: ")
            && report.contains("When: The oldest case of the alarm is from "),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_violation_is_in_the_summary_while_it_lasts_and_after_it_has_ended() {
    const NOTHING: &str = "No affected payment was found";
    let mut shop = Shop::open().await;
    let place = shop.operators_machine_with(RULES).await;
    let place = place.file("no_failures.sql", NO_FAILURES);
    assert!(run(&place, &["report"], 0).output.contains(NOTHING));

    shop.row(11, "", "failed", 60).await;
    let report = run(&place, &["report"], 1).output;
    assert!(
        report.contains("What happened: This alarm is still on: ")
            && report.contains("Status: NOT CLOSED: 1 other problem."),
        "{report}"
    );
    let mut console = open_console(&place);
    block_in_place(|| console.wait_for("oldest case"));

    run(
        &place,
        &[&["acknowledge", "6", "--act"], &ACKNOWLEDGE[..]].concat(),
        0,
    );
    let report = run(&place, &["report"], 0).output;
    assert!(report.contains("lists 1 acknowledged problem."), "{report}");
    block_in_place(|| {
        console.wait_gone("oldest case");
        console.press(Key::Char('e'));
        console.wait_for("This alarm has ended: ");
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_whose_order_was_paid_in_another_way_is_not_told_to_pay_again() {
    let mut shop = Shop::open().await;
    for order in 11..=13 {
        shop.row(order, &format!("pi_{order}"), "failed", HOUR)
            .await;
        let name = order.to_string();
        shop.stripe
            .add(super::order_intent(&name, "canceled", Some(order), HOUR));
    }
    let carts = "CREATE TABLE carts AS SELECT cart,
        CASE cart WHEN 'ord-11' THEN 'unpaid' WHEN 'ord-13' THEN 'cancelled' ELSE 'paid' END AS state FROM pays;
        GRANT SELECT ON carts TO PUBLIC";
    shop.ground.run(carts).await;
    let place = shop.machine(
        "[schemas.shop.tables.orders]\nfrom = 'public.carts'\nid = 'cart'\nstatus = 'state'\npaid = ['paid']",
    );
    let paid = run(&place, &["triage", "ord-12", "--lookup", "--json"], 3).json();
    assert_eq!(paid["verdict"], "not_known");
    assert!(!paid["customer_text"].to_string().contains("can pay again"));
    for (order, may_pay) in [("ord-11", true), ("ord-13", false)] {
        let ticket = run(&place, &["triage", order, "--lookup", "--json"], 0).json();
        let reply = ticket["customer_text"].as_str().unwrap();
        assert!(
            reply.contains(order) && reply.contains("no money was taken"),
            "{reply}"
        );
        assert!(reply.contains("is not paid"), "{reply}");
        assert_eq!(reply.contains("can pay again"), may_pay, "{reply}");
    }
}
