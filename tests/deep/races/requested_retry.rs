//! A hand back from the asker's key to its end, with four logins: asker, approver, recoverer, and the pods.

use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use demo::service::{InjectedHangPoint, RecoveryWorkerMode, ServiceOptions};

use super::{every_intent_ended, paid_once};
use crate::support::PATIENCE;
use crate::support::decisions::STEPS;
use crate::support::retry_approval::{TwoConsoles, brisk_service, never_arrived};
use crate::support::shop::{Shop, Stuck};

async fn stuck(shop: &Shop, names: &[&str]) -> Vec<Stuck> {
    let cast = names.iter().map(|name| {
        (
            format!("{name}-ABCD"),
            format!("ord_{name}"),
            never_arrived(),
        )
    });
    let records = shop.stuck_as(cast).await;
    // From now on the provider answers.
    for record in &records {
        shop.provider_control()
            .set_mock_charge_behaviour(&record.order, MockChargeBehaviour::default());
    }
    records
}

pub async fn opened(purpose: &str, names: &[&str]) -> (Shop, TwoConsoles, Vec<Stuck>) {
    let mut shop = Shop::open(purpose, brisk_service()).await;
    let two = Box::pin(TwoConsoles::at(&mut shop)).await;
    let records = stuck(&shop, names).await;
    (shop, two, records)
}

/// What became of a hand back: `taken recoverer, finished recoverer: …`.
async fn events(shop: &Shop, id: i64) -> String {
    shop
        .text(&format!(
            "SELECT coalesce(string_agg(event || ' ' || worker || coalesce(': ' || detail, ''), ', ' ORDER BY id), '') \
             FROM {STEPS} s WHERE decision = {id}"
        ))
        .await
}

async fn until_ended(shop: &Shop, id: i64) -> String {
    let ended =
        format!("SELECT count(*) FROM {STEPS} s WHERE decision = {id} AND event <> 'taken'");
    shop.until(&ended, 1).await;
    events(shop, id).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_that_was_released_for_retry_is_charged_once_by_the_recoverer() {
    let (shop, mut two, records) = opened("handed back", &["one"]).await;
    let id = two.retry_request(&records[0]).await;
    let reported = until_ended(&shop, id).await;
    assert!(
        reported
            .starts_with("taken recoverer, finished recoverer: sent one charge with the same key"),
        "{reported}"
    );
    assert!(
        reported.contains(&format!(
            "payment SUCCEEDED, charge {}",
            shop.provider_control().list_order_charges("ord_one")[0].id
        )),
        "{reported}"
    );
    paid_once(&shop, &records[0]).await;
    assert_eq!(
        shop.provider_control().list_order_charges("ord_one")[0]
            .idempotency_key
            .as_deref(),
        Some("pay:shop-eu:one-ABCD")
    );
    // Its login is its own, and it says in the service's events what it did.
    let who = format!("SELECT count(*) FROM {STEPS} s WHERE session_role NOT LIKE 'recoverer%'");
    assert_eq!(shop.number(&who).await, 0);
    let noted = "SELECT string_agg(left(what, 12), ', ' ORDER BY id) FROM service_events WHERE kind = 'recoverer'";
    assert_eq!(
        shop.text(noted).await,
        "switched off, claimed retr, retry reques"
    );
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_charge_that_shows_up_after_all_is_adopted_and_a_no_is_kept() {
    let (mut shop, mut two, records) = opened("handed back late", &["yes", "no"]).await;
    shop.service.kill_recovery_worker();
    let mut ids = Vec::new();
    for record in &records {
        ids.push(two.retry_request(record).await);
    }
    // The first call was only slow: it arrives now, long after everybody looked.
    shop.charge_directly(&records[0]).await;
    shop.provider_control().set_mock_charge_behaviour(
        &records[1].order,
        MockChargeBehaviour::declined("insufficient_funds"),
    );
    shop.charge_directly(&records[1]).await;
    shop.service.restart_recovery_worker();
    let (yes, no) = (
        until_ended(&shop, ids[0]).await,
        until_ended(&shop, ids[1]).await,
    );
    assert!(yes.contains("charged nothing: payment SUCCEEDED"), "{yes}");
    assert!(
        no.contains("had declined the charge (insufficient_funds), so the recoverer charged nothing: payment FAILED"),
        "{no}"
    );
    paid_once(&shop, &records[0]).await;
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&records[1].order)
            .len(),
        1
    );
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn withdrawn_in_time_it_is_never_taken() {
    let (mut shop, mut two, records) = opened("withdrawn", &["back", "next"]).await;
    shop.service.kill_recovery_worker();
    let first = two.retry_request(&records[0]).await;
    two.withdraw(&records[0]).await;
    let second = two.retry_request(&records[1]).await;
    shop.service.restart_recovery_worker();
    // The later one is served: it has looked at everything that waits.
    assert!(
        until_ended(&shop, second)
            .await
            .contains("finished recoverer")
    );
    assert_eq!(events(&shop, first).await, "withdrawn operator:kim");
    assert!(
        shop.provider_control()
            .list_order_charges(&records[0].order)
            .is_empty()
    );
    assert_eq!(shop.payments(&records[0].order).await, "unknown -");
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn past_its_time_nothing_is_charged() {
    let (mut shop, mut two, records) = opened("too late", &["taken", "missed", "later"]).await;
    shop.run("SELECT unstuck.set_limit('resume_life_s', 1)")
        .await;
    // Taken in time, and then the recoverer slept too long.
    shop.service
        .hang_injection_handle()
        .hang_next_request_for_order(&records[0].order, InjectedHangPoint::BeforeCall);
    let taken = two.retry_request(&records[0]).await;
    assert!(
        shop.service
            .hang_injection_handle()
            .wait_until_request_hangs(&records[0].order, PATIENCE)
            .await,
        "the recoverer is about to charge"
    );
    let over = |id: i64| {
        format!(
            "SELECT count(*) FROM unstuck.decision WHERE id = {id} AND not_after < clock_timestamp()"
        )
    };
    shop.until(&over(taken), 1).await;
    shop.service
        .hang_injection_handle()
        .wake_hanging_worker(&records[0].order);
    let reported = until_ended(&shop, taken).await;
    assert!(
        reported.contains("refused recoverer: nothing was sent"),
        "{reported}"
    );
    // Never taken up at all.
    shop.service.kill_recovery_worker();
    let missed = two.retry_request(&records[1]).await;
    shop.until(&over(missed), 1).await;
    shop.run("SELECT unstuck.set_limit('resume_life_s', 900)")
        .await;
    let later = two.retry_request(&records[2]).await;
    shop.service.restart_recovery_worker();
    // Once it has served a later request, the recoverer has looked at the missed one too.
    let reported = until_ended(&shop, later).await;
    assert!(reported.contains("finished recoverer"), "{reported}");
    for record in &records[..2] {
        assert!(
            shop.provider_control()
                .list_order_charges(&record.order)
                .is_empty(),
            "{record:?}"
        );
        assert_eq!(shop.payments(&record.order).await, "unknown -");
    }
    assert_eq!(events(&shop, missed).await, "");
    // The client comes again, and the service goes on as ever.
    assert_eq!(super::insist(&shop, &records[1]).await, 201);
    paid_once(&shop, &records[1]).await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_killed_recoverer_took_is_ended_by_the_next() {
    let points = [
        InjectedHangPoint::BeforeLookUp,
        InjectedHangPoint::BeforeCall,
        InjectedHangPoint::BeforeSaving,
        InjectedHangPoint::BeforeFinish,
    ];
    let (mut shop, mut two, records) = opened(
        "killed",
        &["looking", "calling", "saving", "finishing", "client"],
    )
    .await;
    let mut ids = Vec::new();
    for (record, point) in records
        .iter()
        .zip(points.into_iter().chain([InjectedHangPoint::BeforeCall]))
    {
        shop.service
            .hang_injection_handle()
            .hang_next_request_for_order(&record.order, point);
        ids.push(two.retry_request(record).await);
        assert!(
            shop.service
                .hang_injection_handle()
                .wait_until_request_hangs(&record.order, PATIENCE)
                .await,
            "{point:?}"
        );
        shop.service.kill_recovery_worker();
        shop.service
            .hang_injection_handle()
            .remove_hang_point(&record.order);
        if *record == records[4] {
            // Here a client is quicker than the next recoverer.
            assert_eq!(super::insist(&shop, record).await, 201);
        }
        shop.service.restart_recovery_worker();
    }
    for (record, id) in records.iter().zip(&ids) {
        let reported = until_ended(&shop, *id).await;
        assert!(
            reported.starts_with("taken recoverer, finished recoverer: "),
            "{record:?}: {reported}"
        );
        println!("{}: {reported}", record.order);
        paid_once(&shop, record).await;
    }
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn while_the_provider_says_nothing_certain_the_retry_request_is_refused() {
    let (mut shop, mut two, records) = opened("not certain", &["open"]).await;
    shop.service.kill_recovery_worker();
    let id = two.retry_request(&records[0]).await;
    let pending = demo::provider::ChargeStatus::Pending;
    shop.provider_control().set_mock_charge_behaviour(
        &records[0].order,
        MockChargeBehaviour {
            status: pending,
            ..MockChargeBehaviour::default()
        },
    );
    shop.charge_directly(&records[0]).await;
    shop.service.restart_recovery_worker();
    let reported = until_ended(&shop, id).await;
    assert!(reported.contains("refused recoverer: row 12"), "{reported}");
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&records[0].order)
            .len(),
        1
    );
    // It gave the lease back: a person need not wait for its end.
    shop.until_expired(&records[0].id).await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_without_an_answer_leaves_it_open_until_the_truth_is_known() {
    let (shop, mut two, records) = opened("lost again", &["lost"]).await;
    shop.provider_control().set_mock_charge_behaviour(
        &records[0].order,
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    );
    let id = two.retry_request(&records[0]).await;
    let reported = until_ended(&shop, id).await;
    assert!(
        reported.starts_with("taken recoverer, finished recoverer: found the existing charge"),
        "{reported}"
    );
    paid_once(&shop, &records[0]).await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn when_it_is_down_nobody_answers() {
    let down = ServiceOptions {
        recoverer: RecoveryWorkerMode::Down {
            why: "its deployment was rolled back",
        },
        ..brisk_service()
    };
    let mut shop = Shop::open("down", down).await;
    let mut two = TwoConsoles::at(&mut shop).await;
    let records = stuck(&shop, &["down"]).await;
    shop.run("SELECT unstuck.set_limit('resume_answer_s', 1)")
        .await;
    let id = two.retry_request(&records[0]).await;
    let unanswered = format!(
        "SELECT count(*) FROM unstuck.decision WHERE id = {id} AND at < clock_timestamp() - interval '1 second'"
    );
    shop.until(&unanswered, 1).await;
    let state = two.kim.read(&records[0]).await.resumes[0].state;
    assert_eq!(state, guard::approval::ResumeRequestState::Unanswered);
    assert_eq!(events(&shop, id).await, "");
    two.withdraw(&records[0]).await;
    shop.close().await;
}
