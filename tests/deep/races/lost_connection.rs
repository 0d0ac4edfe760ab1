//! The connection dies around the one message that counts: UNKNOWN first, then the truth, never a repeat.

use std::time::Duration;

use guard::action::RequestedAction;
use guard::log::Outcome;

use super::{every_intent_ended, is_done, paid_once};
use crate::support::PATIENCE;
use crate::support::cluster::shared;
use crate::support::shop::{Console, Shop, Stuck, by_hand, pause};
use crate::support::wire::{Cut, Wire};

/// A shop, a stuck record, and a console behind a wire.
async fn behind_a_wire(purpose: &str) -> Option<(Shop, Stuck, Console, Wire)> {
    waiting_for(PATIENCE, purpose).await
}

async fn waiting_for(act_within: Duration, purpose: &str) -> Option<(Shop, Stuck, Console, Wire)> {
    // Somebody's server has no loopback port of ours.
    let (port, _) = shared().await.tcp_port_and_password()?;
    let mut shop = Shop::open(purpose, by_hand()).await;
    let stuck = shop.stuck(1).await.remove(0);
    let login = shop.login("kim").await;
    let wire = Wire::to(port).await;
    let server = sqlx::postgres::PgConnectOptions::new_without_pgpass()
        .host("127.0.0.1")
        .port(wire.port)
        .username(&login.name)
        .password(&login.password)
        .database(shop.database.name())
        .ssl_mode(sqlx::postgres::PgSslMode::Disable);
    let mut options = Shop::store_options(server);
    options.act_within = act_within;
    let kim = Console::open("kim", options, shop.adapter()).await;
    Some((shop, stuck, kim, wire))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_that_was_lost_is_unknown_and_reads_back_as_done() {
    let (shop, stuck, mut kim, wire) = Box::pin(behind_a_wire("an answer lost")).await.unwrap();
    let armed = kim.ready(&stuck).await;
    wire.cut(Cut::AfterSending);
    let outcome = kim.act(armed).await.outcome;
    assert!(wire.is_whole(), "the wire was cut");
    let Outcome::Unknown {
        why,
        intent: Some(intent),
    } = &outcome
    else {
        panic!("{outcome:?}")
    };
    assert!(why.contains("may or may not"), "{why}");
    let entry = kim
        .store
        .resolve_unknown_outcome(*intent)
        .await
        .unwrap()
        .expect("an outcome");
    assert_eq!(
        (entry.result.as_deref(), entry.intent),
        (Some("done"), Some(*intent))
    );
    paid_once(&shop, &stuck).await;
    // It was sent once; what was read back is the first one's doing, and there is nothing left to plan.
    assert!(
        shop.log
            .calls(shop.database.name(), "do_adopt")
            .is_none_or(|calls| calls == 1)
    );
    let refused = kim
        .plan(RequestedAction::Resume, &stuck)
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("The record is done"), "{refused}");
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_that_was_lost_is_unknown_and_reads_back_as_not_done() {
    let (shop, stuck, mut kim, wire) = Box::pin(behind_a_wire("a call lost")).await.unwrap();
    let armed = kim.ready(&stuck).await;
    wire.cut(Cut::BeforeArriving);
    let outcome = kim.act(armed).await.outcome;
    assert!(wire.is_whole(), "the wire was cut");
    let Outcome::Unknown {
        intent: Some(intent),
        ..
    } = &outcome
    else {
        panic!("{outcome:?}")
    };
    assert_eq!(shop.payments(&stuck.order).await, "unknown -");
    let entry = kim
        .store
        .resolve_unknown_outcome(*intent)
        .await
        .unwrap()
        .expect("an outcome");
    assert_eq!(entry.result.as_deref(), Some("not done"));
    assert_eq!(shop.payments(&stuck.order).await, "unknown -");
    assert!(
        shop.log
            .calls(shop.database.name(), "do_adopt")
            .is_none_or(|calls| calls == 0)
    );
    // A new plan, and only that, does it.
    assert!(is_done(&kim.resume(&stuck).await));
    paid_once(&shop, &stuck).await;
    every_intent_ended(&shop).await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_look_up_whose_storing_was_lost_concludes_nothing() {
    let (shop, stuck, mut kim, wire) = Box::pin(behind_a_wire("evidence lost")).await.unwrap();
    let armed = kim.armed(RequestedAction::LookUp, &stuck).await.unwrap();
    wire.cut(Cut::BeforeArriving);
    let acted = kim.act(armed).await;
    let Outcome::Unknown {
        intent: Some(intent),
        ..
    } = &acted.outcome
    else {
        panic!("{:?}", acted.outcome)
    };
    assert_eq!(
        kim.store
            .resolve_unknown_outcome(*intent)
            .await
            .unwrap()
            .unwrap()
            .result
            .as_deref(),
        Some("not done")
    );
    let refused = kim
        .plan(RequestedAction::Resume, &stuck)
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("No lookup has been made"), "{refused}");
    assert!(is_done(&kim.resume(&stuck).await));
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_call_that_nobody_asks_about_is_closed_and_not_repeated() {
    let (shop, stuck, mut kim, wire) = Box::pin(waiting_for(Duration::from_secs(8), "nobody asks"))
        .await
        .unwrap();
    let armed = kim.ready(&stuck).await;
    wire.cut(Cut::BeforeArriving);
    std::assert_matches!(kim.act(armed).await.outcome, Outcome::Unknown { .. });
    pause(4 * 8).await;
    kim.store.run_next_background_task().await.unwrap();
    every_intent_ended(&shop).await;
    assert_eq!(shop.payments(&stuck.order).await, "unknown -");
    shop.close().await;
}
