//! Records and payments that nothing links, and times that are only dates.

use super::{Service, mapping, of_steps, payments, shop};

const OPEN_RECORDS: &str = "SELECT count(*)::text FROM shop.requests WHERE phase = 'running'";

/// The payment of `k-1` is open, and stores the id of its charge.
async fn unlinked(mapping: &str) -> Service {
    let mapping = mapping.replace(r#"record = { scope = "tenant", key = "token" }"#, "");
    let mut service = shop("", &mapping, 1).await;
    service
        .ground
        .run("UPDATE shop.charges SET psp_id = 'ch_1' WHERE token = 'k-1'")
        .await;
    service
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_key_of_a_charge_ties_a_record_to_its_payment_and_both_are_finished_together() {
    let mut service = unlinked(&mapping()).await;
    let alone = service.json(&["resume", "payment", "2"]);
    assert_eq!(of_steps(&alone, "step"), ["refuse"], "{alone}");

    let step = service.resume("k-1");
    assert_eq!(step["result"], "done", "{step}");
    assert_eq!(payments(&mut service).await, "paid");
    assert_eq!(service.ground.text(OPEN_RECORDS).await, "0");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn none_is_refused_for_a_record_while_a_paid_payment_may_be_its_own() {
    let without_keys =
        mapping().replace(r#"provider_key = { template = "pay:{scope}:{key}" }"#, "");
    let mut service = unlinked(&without_keys).await;
    service
        .ground
        .run("UPDATE shop.charges SET state = 'paid'")
        .await;
    std::fs::write(
        service.place.path().join("stated.csv"),
        "scope,key,charge\nacme,k-1,none\n",
    )
    .unwrap();
    let planned = service.json(&["resume", "--stated", "stated.csv"]);
    assert_eq!(of_steps(&planned, "step"), ["refuse"], "{planned}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_payment_whose_time_is_a_date_is_not_written_before_that_day_has_ended() {
    let dates =
        "ALTER TABLE charges ALTER made TYPE date; ALTER TABLE requests ALTER made TYPE date;";
    let careful = mapping().replace(r#"late_worker = "guarded""#, "worker_life = '1s'");
    let mut service = shop(dates, &careful, 1).await;
    service.ground.run("UPDATE shop.charges SET made = current_date; UPDATE shop.requests SET made = current_date").await;
    let today = service.json(&["resume", "acme", "k-1"]);
    assert_eq!(of_steps(&today, "step"), ["wait"], "{today}");
}
