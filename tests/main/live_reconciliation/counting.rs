//! Every row is judged, and each purchase is counted once however many rows it has.

use serde_json::{Value, json};

use super::check::{ACKNOWLEDGE, check, run};
use super::resuming::{FINISH, plan};
use super::{HOUR, MAPPING, Shop, TABLES, found};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::ShopBuilder;
use crate::support::stripe::Stripe;

const NONE: [&str; 0] = [];

const REQUESTS: &str = "CREATE TABLE requests (key text PRIMARY KEY, state text, pay integer,
        made timestamptz DEFAULT now() - interval '3 h');
    GRANT SELECT ON requests TO PUBLIC";

/// Continues the mapping of the payments.
const RECORDS: &str = r#"record = { payment_id = "id" }
[schemas.shop.tables.idempotency_keys]
from = "public.requests"
key = "key"
payment_id = "pay"
created_at = "made"
status = "state"
done = ["done"]
failed = ["failed"]
"#;

impl Shop {
    pub(super) fn machine_for(&self, mapping: &str) -> Place {
        let configuration = format!(
            "[environments.shop]\nkind = 'staging'\n[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}\n{mapping}",
            self.stripe.url()
        );
        self.machine("").file("unstuck.toml", &configuration)
    }

    async fn record(&mut self, key: &str, state: &str, order: u32) {
        let pay = format!("(SELECT min(id) FROM pays WHERE cart = 'ord-{order}')");
        let insert = format!("INSERT INTO requests VALUES ('{key}', '{state}', {pay})");
        self.ground.run(&insert).await;
    }
}

#[track_caller]
fn assert_headline(answer: &Value, start: &str, minor: i64) {
    let line = answer["line"].as_str().unwrap();
    assert!(line.starts_with(start), "{line}");
    assert_eq!(answer["at_risk"]["money"][0]["minor"], minor, "{line}");
}

fn output(place: &Place, words: &[&str]) -> String {
    tokio::task::block_in_place(|| place.run(words)).output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_neither_done_nor_failed_is_stuck_and_cannot_be_resumed() {
    let mut shop = Shop::open().await;
    shop.ground.run(REQUESTS).await;
    shop.record("a", "done", 1).await;
    shop.record("b", "failed", 99).await;
    let place = shop.machine_for(&format!("{MAPPING}{RECORDS}"));
    check(&place, 0);
    for (order, status) in [(10, "started"), (11, "processing")] {
        shop.row(order, "", "open", 3 * HOUR).await;
        shop.pay(&order.to_string(), Some(order), 3 * HOUR);
        shop.record(status, status, order).await;
    }
    let place = shop.machine_for(&format!("{MAPPING}{RECORDS}"));
    assert_headline(&check(&place, 2), "CRITICAL: 2 payments stuck.", 1_000);
    let plan = output(&place, &["resume", "--all"]);
    for status in ["started", "processing"] {
        let line = format!("in_progress = [\"{status}\"]");
        assert!(plan.contains(&line), "{plan}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_counted_once_with_two_records_or_with_one_that_is_not_linked_yet() {
    let mapping = format!("{MAPPING}unknown = ['lost']\n{RECORDS}in_progress = ['running']\n");
    for (state, linked) in [
        ("open", &[10, 10][..]),
        ("lost", &[10, 10]),
        ("lost", &[99]),
    ] {
        let mut shop = Shop::open().await;
        shop.ground.run(REQUESTS).await;
        shop.row(10, "", state, 3 * HOUR - 1).await;
        shop.pay("10", Some(10), 3 * HOUR - 2);
        for (nth, order) in linked.iter().enumerate() {
            shop.record(&format!("k-{nth}"), "running", *order).await;
        }
        let answer = check(&shop.machine_for(&mapping), 2);
        assert_headline(&answer, "CRITICAL: 1 payment stuck.", 500);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_attempts_at_one_order_are_one_purchase_with_its_money_once() {
    let mut shop = Shop::open().await;
    for order in [10, 10, 10, 11] {
        shop.row(order, "", "lost", HOUR).await;
    }
    let answer = check(
        &shop.machine_for(&format!("{MAPPING}unknown = ['lost']")),
        2,
    );
    assert_headline(&answer, "CRITICAL: 2 purchases stuck.", 1_000);
    assert_eq!(answer["at_risk"]["sum"], "at_least");
}

#[tokio::test]
async fn a_paid_row_without_an_id_is_a_finding_until_it_has_a_charge() {
    let mut shop = Shop::open().await;
    for order in 10..17 {
        shop.row(order, "", "paid", 3 * HOUR).await;
    }
    shop.start_checkout("11", Some(11), 3 * HOUR);
    shop.pay("12", Some(12), 3 * HOUR);
    shop.set(13, "cents = 0").await;
    shop.set(14, "method = 'cash'").await;
    shop.set(15, "method = 'other'").await;
    shop.set(16, "method = NULL").await;
    let mut reconciler = shop.reconciler();
    let expected = ["payment/6 unknown_id", "payment/7 unknown_id"];
    assert_eq!(found(&mut reconciler, 0).await, expected);
    assert_eq!(found(&mut reconciler, 600).await, expected);

    shop.set(10, "state = 'failed'").await;
    assert_eq!(found(&mut reconciler, 1_200).await, expected[1..]);
    shop.pay("11b", Some(11), 5);
    assert_eq!(found(&mut reconciler, 1_800).await, NONE);
}

#[tokio::test]
async fn a_paid_row_without_an_id_may_have_a_charge_from_before_the_window() {
    let mut shop = Shop::on(Stripe::start().await, 1).await;
    shop.row(10, "", "paid", 3 * HOUR).await;
    shop.pay("10", Some(10), 100 * HOUR);
    assert_eq!(found(&mut shop.reconciler(), 0).await, NONE);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_row_without_a_charge_counts_only_if_the_row_itself_names_the_provider() {
    let mut shop = Shop::open().await;
    shop.row(10, "", "paid", 3 * HOUR).await;
    let place = shop.machine_for(MAPPING);
    check(&place, 3);
    let findings = output(&place, &["findings"]);
    assert!(
        findings.contains("payment 6 is paid, but the provider has no charge for it"),
        "{findings}"
    );
    check(
        &shop.machine_for(&MAPPING.replace("provider = \"method\"", "")),
        0,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lines_of_a_cart_are_one_payment_if_they_add_up_to_their_charge() {
    for model in ["\"once\"", "\"several\""] {
        let mapping = MAPPING.replace("\"once\"", model);
        let mut shop = Shop::open().await;
        shop.sell(10, 60).await;
        shop.row(10, "pi_10", "paid", 60).await;
        shop.set(10, "cents = 250").await;
        let place = shop.machine_for(&mapping);
        run(&place, &["check", "--audit"], 0);
        let ticket = output(&place, &["triage", "ord-10", "--lookup", "--json"]);
        let ticket: Value = serde_json::from_str(&ticket).unwrap();
        assert_eq!(ticket["verdict"], "charged_once", "{ticket}");
        assert_ne!(ticket["confidence"], "low", "{ticket}");

        shop.set(10, "cents = 500").await;
        let answer = check(&shop.machine_for(&mapping), 2);
        let finding = &answer["live_reconciliation"][0]["findings"][0];
        assert_eq!(finding["kind"], json!("other_amount"), "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_that_names_nothing_of_ours_may_be_another_applications() {
    let mut shop = Shop::open().await;
    shop.row(10, "", "failed", HOUR).await;
    shop.pay("10", Some(10), HOUR);
    let line = |shop: &Shop| check(&shop.machine_for(MAPPING), 2)["line"].to_string();
    assert!(!line(&shop).contains("compare_only"));
    shop.pay("stranger", None, HOUR);
    let hint =
        "One of them may be a renewal or another application's. If so, write compare_only = {";
    assert!(line(&shop).contains(hint));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_two_records_of_a_payment_are_resumed_one_after_the_other() {
    let stripe = Stripe::start().await;
    let config = format!(
        "[environments.demo]\nkind = 'demo'\n{MAPPING}{RECORDS}in_progress = ['running']\n{FINISH}\nidempotency_keys = {{ state = 'done' }}"
    );
    let builder = ShopBuilder::new(&format!("{TABLES}; {REQUESTS}"), &config).await;
    let mut builder = builder.with_stripe(&stripe, "");
    builder.install().await;
    let place = builder.machine_of("kim", "unstuck_operator").await;
    let ground = builder.ground;
    let mut shop = Shop { ground, stripe };
    shop.sell(1, 4 * HOUR).await;
    shop.row(10, "pi_10", "open", 3 * HOUR).await;
    shop.pay("10", Some(10), 3 * HOUR);
    shop.record("a", "running", 10).await;
    shop.record("b", "running", 10).await;

    let report = output(&place, &["report", "--json"]);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["open"].as_array().unwrap().len(), 1, "{report}");
    for (exit_code, states) in [(1, "done running"), (0, "done done")] {
        let id = plan(&place, exit_code)["plan"].as_str().unwrap().to_owned();
        let words = [&["resume", "--apply", &id, "--act"], &ACKNOWLEDGE[..]].concat();
        let printed = output(&place, &words);
        let read = "SELECT string_agg(state, ' ' ORDER BY key) FROM requests";
        assert_eq!(shop.ground.text(read).await, states, "{printed}");
    }
    check(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_counts_a_record_without_a_link_as_its_payment() {
    let mut shop = Shop::open().await;
    shop.ground.run(REQUESTS).await;
    shop.row(10, "", "lost", 3 * HOUR).await;
    shop.record("a", "running", 99).await;
    let unlinked = RECORDS.replace("record = { payment_id = \"id\" }", "unknown = ['lost']");
    let place = shop.machine_for(&format!("{MAPPING}{unlinked}"));
    let report: Value = serde_json::from_str(&output(&place, &["report", "--json"])).unwrap();
    assert_eq!(report["open"].as_array().unwrap().len(), 1, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_without_a_row_and_the_open_payment_that_it_may_have_paid_count_once() {
    let mut shop = Shop::open().await;
    shop.row(10, "", "open", HOUR).await;
    shop.pay("stranger", None, HOUR - 2);
    let place = shop.machine_for(MAPPING);
    tokio::task::block_in_place(|| {
        let mut terminal = place.in_terminal(&["findings"]).start();
        terminal.wait_for("1 purchase needs attention");
    });
    let report = output(&place, &["report"]);
    for sentence in [
        "1 purchase needed attention: 1 charged but not recorded. That leaves out 1 open payment",
        "NOT CLOSED: 1 purchase open or not confirmed (EUR 5.00).",
    ] {
        assert!(report.contains(sentence), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sum_that_lacks_an_amount_is_a_lower_bound() {
    let mut shop = Shop::open().await;
    shop.ground
        .run("ALTER TABLE pays ALTER cents DROP NOT NULL")
        .await;
    for order in [10, 11] {
        shop.row(order, "", "lost", HOUR).await;
    }
    shop.set(11, "cents = NULL").await;
    let place = shop.machine_for(&format!("{MAPPING}unknown = ['lost']"));
    let report = output(&place, &["report"]);
    assert!(report.contains("| 2 | at least EUR 5.00 |"), "{report}");
}
