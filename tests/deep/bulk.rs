//! Looks up and resumes marked payments on a real PostgreSQL and a provider over HTTP.

mod headless;

use demo::sql;
use guard::saved_plan::PlanStepStatus;

use headless::HeadlessConsole;

use crate::support::shop::{Shop, Stuck, by_hand};

// The log and the triggers of every shop are looked at when it is closed (`Shop::close`).

/// Stuck for so long that they are on the list.
async fn on_the_list(shop: &Shop, count: usize) -> Vec<Stuck> {
    let records = shop.stuck(count).await;
    aged(shop).await;
    records
}

async fn aged(shop: &Shop) {
    shop.run("UPDATE idempotency_keys SET locked_until = now() - interval '1 hour' WHERE status = 'processing'").await;
}

async fn console(shop: &mut Shop) -> HeadlessConsole {
    let login = shop.login("kim").await;
    let server = shop.options(&login);
    HeadlessConsole::at(shop, "kim", server)
}

/// One charge, one payment with it.
async fn paid_once(shop: &Shop, stuck: &Stuck) {
    let charges = shop.provider_control().list_order_charges(&stuck.order);
    assert_eq!(charges.len(), 1, "{stuck:?}: {charges:?}");
    assert_eq!(
        shop.payments(&stuck.order).await,
        format!("succeeded {}", charges[0].id),
        "{stuck:?}"
    );
}

async fn every_intent_ended(shop: &Shop) {
    let open = "SELECT count(*) FROM unstuck.action_log i WHERE i.entry = 'intent' AND 1 <> \
        (SELECT count(*) FROM unstuck.action_log o WHERE o.intent_id = i.id)";
    assert_eq!(
        shop.number(open).await,
        0,
        "an intent without its one outcome"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_are_adopted_with_the_canary_first_in_two_currencies() {
    let mut shop = Shop::open("bulk", by_hand()).await;
    let mut records = shop.stuck(2).await;
    records.push(shop.stuck_in("JPY", "K900-WXYZ", "ord_yen", 1_200).await);
    aged(&shop).await;
    let mut kim = console(&mut shop).await;
    kim.mark_all(3).await;
    kim.plan().await;
    assert_eq!(kim.apply().await, [(PlanStepStatus::Done, 3)]);
    for stuck in &records {
        paid_once(&shop, stuck).await;
        let story = shop.story(&stuck.id).await;
        let whole = "event lookup found, intent adopt, outcome adopt done";
        assert_eq!(story, whole, "{stuck:?}");
    }
    let order =
        "SELECT string_agg(entry, ' ' ORDER BY id) FROM unstuck.action_log WHERE action = 'adopt'";
    assert_eq!(
        shop.text(order).await,
        "intent outcome intent intent outcome outcome",
        "the canary, then one batch"
    );
    let reasons = "SELECT count(*) FROM unstuck.action_log WHERE action = 'adopt' AND entry = 'intent' \
        AND ticket = 'INC-2291' AND reason ~ '^the workers died after the charge \\[plan [0-9a-f]{16}\\]$'";
    assert_eq!(shop.number(reasons).await, 3);
    assert!(kim.model.data.marks.is_empty());
    kim.leave().await;
    every_intent_ended(&shop).await;
    let seen = shop.close().await;
    assert_eq!(seen.transactions.get("outcome adopt done"), Some(&3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_that_somebody_else_takes_in_between_is_skipped() {
    let mut shop = Shop::open("bulk changed", by_hand()).await;
    let records = on_the_list(&shop, 3).await;
    let mut kim = console(&mut shop).await;
    kim.mark_all(3).await;
    kim.plan().await;
    let second = records[1].id.clone();
    // A pod takes the lease after the plan was made.
    let key = sql::quote_literal(second.key.as_str());
    shop.run(&format!("UPDATE idempotency_keys SET attempt = attempt + 1, locked_by = 'pod-b', locked_until = now() + interval '1 hour' WHERE key = {key}")).await;
    assert_eq!(
        kim.apply().await,
        [(PlanStepStatus::Done, 2), (PlanStepStatus::Skipped, 1)]
    );
    assert_eq!(shop.story(&second).await, "", "not even an intent");
    assert_eq!(kim.model.data.marks.ids(), [second]);
    kim.leave().await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_canary_whose_rows_contradict_the_plan_stops_the_run() {
    let mut shop = Shop::open("bulk contradicted", by_hand()).await;
    on_the_list(&shop, 3).await;
    let mut kim = console(&mut shop).await;
    kim.mark_all(3).await;
    kim.plan().await;
    shop.run(
        "CREATE FUNCTION other_code() RETURNS trigger LANGUAGE plpgsql AS \
             'BEGIN NEW.response_code := 200; RETURN NEW; END'; \
             CREATE TRIGGER other_code BEFORE UPDATE ON idempotency_keys FOR EACH ROW \
             WHEN (NEW.status = 'done') EXECUTE FUNCTION other_code()",
    )
    .await;
    assert_eq!(
        kim.apply().await,
        [
            (PlanStepStatus::Contradicted, 1),
            (PlanStepStatus::NotAttempted, 2)
        ]
    );
    let intents = "SELECT count(*) FROM unstuck.action_log WHERE entry = 'intent'";
    assert_eq!(shop.number(intents).await, 1);
    kim.leave().await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn twenty_five_look_ups_are_stored_and_change_no_payment() {
    let mut shop = Shop::open("bulk lookups", by_hand()).await;
    let records = on_the_list(&shop, 25).await;
    let mut kim = console(&mut shop).await;
    kim.mark_all(25).await;
    kim.look_up().await;
    assert!(
        kim.rendered().contains("Looked up 25 of 25"),
        "{}",
        kim.rendered()
    );
    assert_eq!(
        shop.number("SELECT count(DISTINCT key) FROM unstuck.evidence")
            .await,
        25
    );
    for stuck in &records {
        assert_eq!(shop.payments(&stuck.order).await, "unknown -");
    }
    kim.leave().await;
    every_intent_ended(&shop).await;
    let seen = shop.close().await;
    assert_eq!(seen.transactions.get("event lookup found"), Some(&25));
}
