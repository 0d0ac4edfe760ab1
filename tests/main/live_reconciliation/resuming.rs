//! Large plans use what live reconciliation has listed, and still write only what is true at that moment.

use std::sync::Arc;
use std::time::Duration;

use engine::act::session::OperatorSession;
use engine::service_store::ServiceStore;
use payments::ids::RecordId;
use serde_json::Value;

use super::check::{ACKNOWLEDGE, check, run};
use super::{HOUR, MAPPING, Shop, order_intent};
use crate::support::acting::described;
use crate::support::command::Place;
use crate::support::stripe::Fault;

pub(super) const FINISH: &str = "[schemas.shop.finish]
late_worker = 'guarded'
[schemas.shop.finish.adopt]
payments = { state = 'paid', intent = '{ref}' }";

/// Each write waits for this lock.
pub(super) const WAITING_TRIGGER: &str = "CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(7); RETURN NEW; END';
    CREATE TRIGGER wait BEFORE UPDATE ON pays FOR EACH ROW EXECUTE FUNCTION public.wait()";

pub(super) fn plan(place: &Place, code: i32) -> Value {
    serde_json::from_str(&run(place, &["resume", "--all", "--json"], code).output).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_that_is_refunded_after_it_was_read_ahead_is_not_marked_as_paid() {
    let mut shop = Shop::open().await;
    for order in 100..140 {
        let ago = HOUR - i64::from(order);
        shop.row(order, &format!("pi_{order}"), "open", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    shop.ground.run(WAITING_TRIGGER).await;
    let place = shop.operators_machine_with(FINISH).await;
    check(&place, 2);
    let id = plan(&place, 0)["plan"].as_str().unwrap().to_owned();

    shop.ground.run("SELECT pg_advisory_lock(7)").await;
    let words = [&["resume", "--apply", &id, "--act"], &ACKNOWLEDGE[..]].concat();
    let mut apply = place.command(&words);
    let applying = tokio::task::spawn_blocking(move || apply.output().unwrap());
    let waiting =
        "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted";
    while shop.ground.number(waiting).await == 0 && !applying.is_finished() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    // The first batch is being written, and the second has been read.
    shop.stripe.refund("130", 500);
    shop.stripe.take_requests();
    shop.ground.run("SELECT pg_advisory_unlock(7)").await;
    let output = applying.await.unwrap();

    let open = "SELECT string_agg(cart, ' ') FROM pays WHERE state = 'open'";
    assert_eq!(shop.ground.text(open).await, "ord-130", "{output:?}");
    assert!(
        shop.stripe.take_requests() < 20,
        "the others are not read again"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn one_record_that_times_out_does_not_drop_its_batch() {
    let mut shop = Shop::open().await;
    for order in 100..112 {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
        shop.pay(&order.to_string(), Some(order), HOUR);
    }
    let slow = "CREATE FUNCTION slow(cart text) RETURNS int STABLE LANGUAGE plpgsql AS
            'BEGIN IF cart = ''ord-103'' THEN PERFORM pg_sleep(60); END IF; RETURN 500; END';
        ALTER TABLE pays RENAME TO all_pays;
        CREATE VIEW pays AS SELECT id, cart, intent, state, made, slow(cart) AS cents, currency, method, account FROM all_pays;
        GRANT SELECT ON pays TO PUBLIC";
    shop.ground.run(slow).await;
    let mut options = shop.ground.options();
    options.mapping = Some(Arc::new(described(MAPPING)));
    options.read_within = Duration::from_secs(2);
    let store = Arc::new(ServiceStore::new(options));
    let session = OperatorSession::connect(store, Vec::new(), crate::support::acting::context())
        .await
        .unwrap();
    let ids: Vec<RecordId> = (6..18)
        .map(|id| RecordId::new("payment", id.to_string()))
        .collect();
    let read = session.read_records(&ids).await;
    let failed: Vec<usize> = (0..ids.len()).filter(|at| read[*at].is_err()).collect();
    assert_eq!(failed, [3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_does_not_ask_about_payments_that_are_known_to_be_abandoned() {
    let mut shop = Shop::open().await;
    for order in 100..200 {
        shop.row(order, "", "open", HOUR).await;
    }
    let place = shop.operators_machine_with(FINISH).await;
    check(&place, 0);
    // One of them is paid after all, since the last check.
    shop.pay("150", Some(150), 40);
    shop.stripe.take_requests();
    let plan = plan(&place, 0);
    assert_eq!(plan["left_out"], 99, "{plan}");
    assert_eq!(plan["steps"][0]["step"], "adopt");
    assert!(shop.stripe.take_requests() < 40);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decline_from_the_time_of_the_incident_is_planned_among_many_abandoned_payments() {
    let mut shop = Shop::open().await;
    for order in 100..200 {
        let stored = if order == 160 { "pi_160" } else { "" };
        shop.row(order, stored, "open", HOUR).await;
    }
    shop.stripe
        .add(order_intent("160", "canceled", Some(160), HOUR));
    let finish = format!(
        "last_send_after = '1m'\n{FINISH}\n[schemas.shop.finish.fail]\npayments = {{ state = 'failed' }}"
    );
    let place = shop.operators_machine_with(&finish).await;
    check(&place, 0);
    shop.pay("150", Some(150), 40);
    let plan = plan(&place, 0);
    assert_eq!(plan["left_out"], 98, "{plan}");
    let steps = plan["steps"].as_array().unwrap().iter();
    let steps: Vec<_> = steps.map(|step| &step["step"]).collect();
    assert_eq!(steps, ["adopt", "fail"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_batches_of_a_run_share_one_connection() {
    const RECORDING_TRIGGER: &str = "CREATE TABLE writers (pid int); GRANT INSERT ON writers TO PUBLIC;
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.writers VALUES (pg_backend_pid()); RETURN NEW; END';
        CREATE TRIGGER note BEFORE UPDATE ON pays FOR EACH ROW EXECUTE FUNCTION public.note()";
    let mut shop = Shop::open().await;
    for order in 100..130 {
        let ago = HOUR - i64::from(order);
        shop.row(order, &format!("pi_{order}"), "open", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    shop.ground.run(RECORDING_TRIGGER).await;
    let place = shop.operators_machine_with(FINISH).await;
    let id = plan(&place, 0)["plan"].as_str().unwrap().to_owned();
    let words = [&["resume", "--apply", &id, "--act"], &ACKNOWLEDGE[..]].concat();
    run(&place, &words, 0);
    // The canary and the two batches would otherwise open one each. A long wait for the provider may renew it once.
    let writers = "SELECT count(DISTINCT pid) FROM writers HAVING count(*) = 30";
    assert!(shop.ground.number(writers).await < 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_stops_asking_a_provider_that_is_down_and_says_why() {
    let mut shop = Shop::open().await;
    for order in 100..160 {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
    }
    shop.stripe.set_fault(Some(Fault::Outage));
    let ran = run(&shop.machine(""), &["resume", "--all", "--json"], 3);
    assert_eq!(
        ran.complained
            .matches("requests in a row failed (5")
            .count(),
        1,
        "{ran:?}"
    );
    assert!(shop.stripe.take_requests() <= 50);
}
