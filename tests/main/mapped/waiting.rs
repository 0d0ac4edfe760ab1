//! Without `[finish]` a decision waits for the team's service, and every command and screen says so.

use ::console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use regex::Regex;
use serde_json::Value;

use super::service::{MAPPING, Service};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::Pty;
use crate::support::terminal::step;

const WAITING: &str = "waiting for your service";

/// Roles belong to the whole server, where other tests have recoverers.
const NO_RECOVERER: &str =
    "REVOKE EXECUTE ON FUNCTION unstuck.recoverer_take FROM unstuck_recoverer";

fn has_alarm(check: &Value, key: &str) -> bool {
    let alarms = check["alarms"].as_array().unwrap();
    alarms.iter().any(|one| one["key"] == format!("demo/{key}"))
}

async fn with_a_charged_request(mapping: &str) -> Service {
    let mut service = Service::mapped_as(mapping).await;
    service.crash("k-1", "b-1").await;
    service.provider.charge("ch_1", "k-1", 2500);
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_waits_until_the_rows_agree_with_it() {
    let mut service = Box::pin(with_a_charged_request(MAPPING)).await;
    service.ground.run(NO_RECOVERER).await;
    let applied = service.resume("k-1");
    assert_eq!(applied["result"], "waiting_for_service", "{applied}");
    assert!(applied.to_string().contains("unstuck init --finish"));
    assert_eq!(service.json(&["list", "stuck"])["rows"][0]["next"], WAITING);
    let again = service.json(&["resume", "acme", "k-1"]);
    assert_eq!(again["steps"][0]["step"], "wait");
    let shown = service.place.run(&["show", "acme", "k-1"]).output;
    assert!(shown.contains("Next  wait for your service"), "{shown}");

    let check = service.json(&["check"]);
    assert_eq!(check["waiting_for_service"], 1);
    assert!(has_alarm(&check, "waiting_for_service"), "{check}");
    assert!(!has_alarm(&check, "stuck"), "{check}");
    let metrics = service
        .place
        .run(&["check", "--format", "prometheus"])
        .output;
    assert!(metrics.contains("unstuck_waiting_for_service 1"));
    assert!(metrics.contains("unstuck_signal_rows{signal=\"stuck\"} 1"));

    service.record_as_paid("k-1", "ch_1").await;
    let check = service.json(&["check"]);
    assert_eq!(check["waiting_for_service"], 0);
    assert!(!check["line"].to_string().contains(WAITING), "{check}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_hides_neither_another_stuck_payment_nor_its_own_expiry() {
    let mut service = Box::pin(with_a_charged_request(MAPPING)).await;
    service.resume("k-1");
    service.crash("k-2", "b-2").await;
    let check = service.json(&["check"]);
    assert_eq!(check["level"], "critical");
    assert!(has_alarm(&check, "stuck"), "{check}");
    let line = check["line"].to_string();
    assert!(
        line.contains("1 payment waiting for your service"),
        "{line}"
    );

    service.record_as_paid("k-2", "ch_2").await;
    let expire = "UPDATE unstuck.decision SET not_after = now() - interval '1 second'";
    service.ground.run(expire).await;
    let check = service.json(&["check"]);
    assert_eq!(check["waiting_for_service"], 0);
    assert!(has_alarm(&check, "stuck"), "{check}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_reader_escalates_a_decision_that_the_rows_now_speak_against() {
    let mut service = Box::pin(with_a_charged_request(MAPPING)).await;
    service.resume("k-1");
    change_amount_and_expect_escalation(&mut service, "withdrawn").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_reader_escalates_such_a_decision_after_the_service_has_claimed_it() {
    let mut service = Box::pin(with_a_charged_request(MAPPING)).await;
    service.resume("k-1");
    let claim = "SELECT unstuck.recoverer_take(id, 'worker') FROM unstuck.decision";
    service.ground.run(claim).await;
    change_amount_and_expect_escalation(&mut service, "stopped").await;
}

async fn change_amount_and_expect_escalation(service: &mut Service, remedy: &str) {
    service
        .ground
        .run("UPDATE shop.charges SET cents = 9000")
        .await;
    let advice = format!("and may have to be {remedy}");

    assert_eq!(
        service.json(&["list", "stuck"])["rows"][0]["next"],
        "escalate"
    );
    let planned = service.json(&["resume", "acme", "k-1"]);
    assert_eq!(planned["steps"][0]["step"], "refuse", "{planned}");
    assert!(planned.to_string().contains(&advice), "{planned}");
    let shown = service.json(&["show", "acme", "k-1"]);
    assert_eq!(shown["next"], "hand_over", "{shown}");
    let shown = service.place.run(&["show", "acme", "k-1"]).output;
    assert!(shown.contains(remedy), "{shown}");
    assert!(!shown.contains("Next  wait for your service"), "{shown}");

    let mut console = open_console(service);
    console.wait_for("1 payment waiting for your service");
    console.press(Key::Char('2'));
    console.wait_for("k-1 .*escalate");
    console.press(Key::Enter);
    console.wait_for(&format!("(?s)Next +Escalate.*{remedy}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_writes_are_not_suggested_for_a_select() {
    let mapping = MAPPING.replace("\"shop.charges\"", "\"SELECT * FROM shop.charges\"");
    let service = Box::pin(with_a_charged_request(&mapping)).await;
    let applied = service.resume("k-1");
    assert_eq!(applied["result"], "waiting_for_service", "{applied}");
    assert!(!applied.to_string().contains(".finish]"), "{applied}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_says_unknown_is_listed_at_once_beside_a_young_payment() {
    let mut service = Service::start().await;
    service.crash("k-1", "b-1").await;
    service.crash("k-2", "b-2").await;
    let young = "UPDATE shop.requests SET made = now(), busy_until = now(); UPDATE shop.charges SET made = now();
        UPDATE shop.requests SET phase = 'timed_out' WHERE token = 'k-1'";
    service.ground.run(young).await;
    let rows = &service.json(&["list", "unknown"])["rows"];
    assert_eq!(rows.as_array().unwrap().len(), 1, "{rows}");
    assert_eq!(rows[0]["key"], "k-1");
    let snapshot = service.store.poll().await.unwrap();
    assert_eq!(super::unknown(&snapshot), (1, "EUR 25.00".to_owned()));
}

fn open_console(service: &Service) -> Pty {
    Launch::unstuck(&["--act", "--poll", "1"])
        .folder(service.place.path())
        .env("UNSTUCK_DATABASE_URL", service.ground.url())
        .env("UNSTUCK_PROVIDER_KEY", "read_only")
        .env("UNSTUCK_OPERATOR", "kim")
        .start()
}

/// Looks the only stuck record up and resumes it, up to the result page.
fn resume_in(console: &mut Pty) {
    console.wait_for("!! 1 record");
    console.press(Key::Char('2'));
    step(console, "Filter: ");
    console.press(Key::Enter);
    console.wait_for("Next +set up how a payment is marked as paid");
    console.press(Key::Char('a'));
    step(console, "o +Hold +advisory");
    console.press(Key::Char('l'));
    step(console, console::texts::LOOK_UP_DONE_NOTICE_PREFIX);
    console.wait_for("J/K next|l ask the provider");
    console.press(Key::Char('a'));
    step(console, "r +Resume +mark as paid");
    console.press(Key::Char('r'));
    step(console, "store the decision");
    console.press(Key::Enter);
    step(console, "what you saw");
    console.type_text("the worker died after the charge");
    console.press(Key::Tab);
    console.type_text("INC-1");
    console.press(Key::Enter);
    step(console, PHRASE_INCOMPLETE_HINT);
    let screen = console.screen();
    let phrase = Regex::new(r"demo acme \S+ EUR [\d.]+").unwrap();
    console.type_text(phrase.find(&screen).expect("a phrase").as_str());
    step(console, CONFIRMATION_PHRASE_MATCHES_HINT);
    console.press(Key::Enter);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_follows_a_decision_and_never_says_that_it_may_charge() {
    let mut service = Box::pin(with_a_charged_request(MAPPING)).await;
    service.ground.run(NO_RECOVERER).await;
    let mut console = open_console(&service);
    resume_in(&mut console);
    console.wait_for("(?s)ok STORED.*Waiting for your service");
    console.wait_for("This step changes no row");
    let untrue = Regex::new("(?i)does not confirm it|charging|recoverer|retry").unwrap();
    assert!(!untrue.is_match(&console.screen()), "{}", console.screen());

    console.press(Key::Enter);
    console.wait_for("Next +wait for your service");
    console.press(Key::Char('2'));
    console.wait_for("k-1 .*waiting for your service");
    console.press(Key::Char('1'));
    console.wait_for("1 payment waiting for your service");

    service.record_as_paid("k-1", "ch_1").await;
    console.wait_for("is finished, as your");
    console.wait_gone("payment waiting for your service");
}
