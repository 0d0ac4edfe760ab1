//! An open row without a charge is no abandoned checkout if the service's call has failed.

use serde_json::{Value, json};

use super::check::{check, run};
use super::{HOUR, MAPPING, Shop};
use crate::support::command::Place;
use crate::support::http::FULL_SPEED;

const REQUESTS: &str = "CREATE TABLE requests (key text PRIMARY KEY, state text, error text,
        made timestamptz DEFAULT now() - interval '3 h');
    GRANT SELECT ON requests TO PUBLIC";

const RECORDS: &str = r#"
[schemas.shop.tables.idempotency_keys]
from = "public.requests"
key = "key"
status = "state"
in_progress = ["running"]
failed = ["failed"]
done = ["done"]
lease_until = "made"
last_error = "error"
created_at = "made"
"#;

impl Shop {
    /// A shop whose payments have an error column, and that has finished 25 of them a day ago.
    async fn with_errors() -> Self {
        let mut shop = Self::open().await;
        let columns = "ALTER TABLE pays ADD COLUMN error text, ADD COLUMN key text";
        shop.ground.run(columns).await;
        for order in 100..125 {
            shop.sell(order, 24 * HOUR).await;
        }
        shop
    }

    /// `more` continues the mapping of the payments. Every comparison is made anew.
    fn machine_with_errors(&self, more: &str) -> Place {
        let mapping = MAPPING.replace(r#"open = ["open"]"#, r#"open = ["open", "authorized"]"#);
        let configuration = format!(
            "[environments.shop]\nkind = 'staging'\n[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}\n{mapping}failure_reason = 'error'\n{more}",
            self.stripe.url()
        );
        self.machine("").file("unstuck.toml", &configuration)
    }

    async fn fail_call(&mut self, order: u32, error: &str) {
        self.row(order, "", "open", 3 * HOUR).await;
        self.set(order, &format!("error = E'{error}'")).await;
    }
}

#[track_caller]
fn json_of(place: &Place, words: &[&str], code: i32) -> Value {
    serde_json::from_str(&run(place, &[words, &["--json"]].concat(), code).output).unwrap()
}

fn is_cleared_with_confidence(place: &Place, order: &str) -> bool {
    let ran = tokio::task::block_in_place(|| place.run(&["triage", order, "--lookup", "--json"]));
    let ticket: Value = serde_json::from_str(&ran.output).unwrap();
    ticket["verdict"] == "not_charged" && ticket["confidence"] == "high"
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_makes_check_warn_unless_the_provider_shows_the_attempt() {
    let mut shop = Shop::with_errors().await;
    shop.fail_call(13, "0").await;
    assert!(is_cleared_with_confidence(
        &shop.machine_with_errors(""),
        "ord-13"
    ));
    shop.fail_call(10, "card_declined").await;
    shop.pay("10", Some(10), 3 * HOUR);
    shop.stripe.decline("10");
    shop.fail_call(11, "timeout").await;
    shop.set(11, "intent = 'pi_11'").await;
    shop.start_checkout("11", Some(11), 3 * HOUR);
    shop.fail_call(12, "capture failed").await;
    shop.set(12, "state = 'authorized'").await;
    // The decline names only its order, which was paid afterwards.
    shop.fail_call(14, "card_declined").await;
    shop.pay("14a", Some(14), 3 * HOUR);
    shop.stripe.decline("14a");
    shop.sell(14, 2 * HOUR).await;
    let quiet = shop.machine_with_errors("");
    assert_eq!(check(&quiet, 0)["not_at_risk"]["abandoned"], 5);

    shop.fail_call(20, "502 bad gateway").await;
    let place = shop.machine_with_errors("");
    assert!(!is_cleared_with_confidence(&place, "ord-20"));
    let warned = check(&place, 1);
    assert_eq!(warned["not_at_risk"]["abandoned"], 5);
    assert_eq!(warned["at_risk"]["money"][0]["minor"], 500);
    assert_eq!(
        warned["causes"][0]["why"],
        "the service stored an error (HTTP 502)"
    );
    let report = json_of(&place, &["report"], 1);
    assert_eq!(report["open"].as_array().unwrap().len(), 1, "{report}");

    shop.set(20, "state = 'failed'").await;
    check(&place, 0);

    // Beside a charged payment, the alarm is critical.
    shop.set(20, "state = 'open'").await;
    shop.row(21, "", "open", HOUR).await;
    shop.pay("21", Some(21), HOUR);
    check(&shop.machine_with_errors(""), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_keeps_the_report_open_until_its_last_payment_is_finished() {
    let mut shop = Shop::with_errors().await;
    for order in [10, 11] {
        shop.row(order, "", "open", 3 * HOUR).await;
    }
    check(&shop.machine_with_errors(""), 0);

    shop.row(12, "", "open", 3 * HOUR).await;
    let place = shop.machine_with_errors("");
    assert!(!is_cleared_with_confidence(&place, "ord-12"));
    assert_eq!(check(&place, 1)["not_at_risk"]["abandoned"], 0);
    for order in [10, 11] {
        shop.set(order, "state = 'failed'").await;
    }
    let report = json_of(&place, &["report"], 1);
    assert_eq!(report["open"].as_array().unwrap().len(), 1, "{report}");
    assert!(!is_cleared_with_confidence(&place, "ord-12"));

    shop.set(12, "state = 'failed'").await;
    json_of(&place, &["report"], 0);
    check(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cause_groups_errors_by_their_codes_and_quotes_none() {
    let mut shop = Shop::with_errors().await;
    for order in 10..13 {
        let error = format!("503 for buyer{}@example.com", order % 2);
        shop.fail_call(order, &error).await;
    }
    shop.fail_call(13, r"no mailbox\n\x1b[2J ann@example.com")
        .await;
    let place = shop.machine_with_errors("");
    let causes = &check(&place, 1)["causes"];
    assert_eq!(
        (&causes[0]["why"], &causes[0]["listed"]),
        (
            &json!("the service stored an error (HTTP 503), with the same text for 2 payments"),
            &json!(3)
        )
    );
    assert!(!causes.to_string().contains("example.com"), "{causes}");
    let report = run(&place, &["report"], 1).output;
    assert!(!report.contains("no mailbox"), "{report}");
    assert!(!report.contains("example.com"), "{report}");

    for words in [&["list", "unknown"][..], &["show", "payment", "34"]] {
        let text = tokio::task::block_in_place(|| place.run(words)).output;
        assert!(text.contains("ann@example.com"), "{text}");
        assert!(!text.contains('\x1b'), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_provider_a_hold_is_quiet_until_its_capture_is_interrupted() {
    let mut shop = Shop::with_errors().await;
    shop.row(10, "", "authorized", 3 * HOUR).await;
    shop.set(10, "key = 'k1'").await;
    shop.ground.run(REQUESTS).await;
    shop.ground
        .run("INSERT INTO requests VALUES ('k1', 'done')")
        .await;
    let mapping = MAPPING.replace(r#"open = ["open"]"#, r#"open = ["open", "authorized"]"#);
    let configuration = format!(
        "[environments.shop]\nkind = 'staging'\n{mapping}record = {{ key = 'key' }}\n{RECORDS}"
    );
    let place = shop.machine("").file("unstuck.toml", &configuration);
    check(&place, 0);

    shop.ground
        .run("UPDATE requests SET state = 'running'")
        .await;
    assert_eq!(check(&place, 2)["at_risk"]["money"][0]["minor"], 500);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_error_of_a_record_counts_for_its_payment() {
    let mut shop = Shop::with_errors().await;
    shop.row(10, "", "open", 3 * HOUR).await;
    shop.set(10, "key = 'k1'").await;
    shop.ground.run(REQUESTS).await;
    let failed = "INSERT INTO requests VALUES ('k1', 'failed', 'connection reset')";
    shop.ground.run(failed).await;
    let place = shop.machine_with_errors(&format!("record = {{ key = 'key' }}\n{RECORDS}"));
    let warned = check(&place, 1).to_string();
    assert!(warned.contains("connection reset"), "{warned}");

    let stuck = "INSERT INTO requests VALUES ('k2', 'running', 'pool exhausted')";
    shop.ground.run(stuck).await;
    let list = json_of(&place, &["list", "stuck"], 0);
    assert_eq!(list["rows"][0]["service_error"], "pool exhausted");
}
