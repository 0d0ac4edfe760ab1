//! The main job in a real terminal: find the stuck payment, ask the provider, and resume it.

use std::thread;
use std::time::Duration;

use ::console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use serde_json::json;
use tokio::task::block_in_place;

use super::operator::Operator;
use super::schema::Schema;
use super::service::{Fate, Stop};
use super::shop::{AMOUNT, Shop};
use crate::support::keys::Key;
use crate::support::pty::{Ended, Pty};

/// The console takes a key for a dialog's step only after the step was on screen for a moment.
const READING: Duration = Duration::from_millis(700);

#[track_caller]
pub fn read_step(console: &mut Pty, pattern: &str) {
    console.wait_for(pattern);
    thread::sleep(READING);
}

fn resume_in_console(operator: &Operator) {
    let mut console = operator.open_console();
    console.wait_for("1 payment stuck");
    console.wait_for(r"EUR 42\.50");
    console.press(Key::Char('2'));
    read_step(&mut console, "recovery point +provider_called");
    console.press(Key::Enter);
    read_step(&mut console, "(?s)order o-lamp.*(TIMELINE|WHAT HAPPENED)");

    console.press(Key::Char('l'));
    read_step(&mut console, "Looked up: charged but not recorded");
    console.wait_for("Next +resume.*ch_4");

    console.press(Key::Char('a'));
    read_step(&mut console, "r +Resume +mark as paid");
    console.press(Key::Char('r'));
    read_step(&mut console, "payment becomes SUCCEEDED with ch_4");
    console.press(Key::Enter);
    read_step(&mut console, "Ticket or incident");
    console.type_text("the worker died after the charge");
    console.press(Key::Tab);
    console.type_text("INC-1");
    console.press(Key::Enter);
    read_step(&mut console, PHRASE_INCOMPLETE_HINT);
    let phrase = console.wait_for(r"staging acme \w+ EUR 42\.50");
    console.type_text(&phrase);
    read_step(&mut console, CONFIRMATION_PHRASE_MATCHES_HINT);
    console.press(Key::Enter);

    read_step(
        &mut console,
        "(?s)ok DONE.*Verified: .*SUCCEEDED.*ch_4.*201",
    );
    console.press(Key::Enter);
    console.wait_for("charged .* SUCCEEDED");
    console.press(Key::Char('1'));
    console.wait_for("ok 0 records");
    console.press(Key::Char('q'));
    assert_eq!(console.wait_exit(), Ended::Code(0), "{}", console.screen());
}

async fn run_main_job(schema: Schema) -> Shop {
    let mut shop = Shop::open(schema).await;
    let operator = shop.operator("dana").await;
    let worker = shop.pay_until(Stop::AfterCharge).await;
    assert_eq!(worker.end(Fate::Die).await.code, 502);
    assert_eq!(shop.pay().await.code, 409);
    assert_eq!(shop.provider.successful_charges(AMOUNT), ["ch_4"]);
    assert_eq!(shop.payments().await, "pending");
    shop.pass_minutes(30).await;

    block_in_place(|| resume_in_console(&operator));

    assert_eq!(shop.logged("adopt").await, "intent, outcome done");
    assert_eq!(
        shop.pay().await.body,
        json!({ "id": "ch_4", "amount": AMOUNT })
    );
    shop.assert_paid_once(1).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_resumes_a_payment_whose_worker_died_after_the_charge() {
    run_main_job(Schema::WithoutAttempt).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_job_raises_the_attempt_where_there_is_one() {
    let mut shop = run_main_job(Schema::WithAttempt).await;
    let attempt = "SELECT attempt::text FROM idempotency_keys WHERE key = 'k-lamp'";
    assert_eq!(shop.text(attempt).await, "2");
}
