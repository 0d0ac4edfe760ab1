//! `triage --others` and the refund sheet on a team's own tables.

use super::service::Service;
use crate::support::command::Ran;

/// Orders `b-1` and `b-2` were each paid under two keys, and `b-3` was paid once.
async fn with_new_keys() -> Service {
    let mut service = Service::start().await;
    service.pay("k-1", "b-1", "ch_1").await;
    service.pay("k-2", "b-1", "ch_2").await;
    service.pay("k-3", "b-2", "ch_3").await;
    service.pay("k-4", "b-2", "ch_4").await;
    service.pay("k-5", "b-3", "ch_5").await;
    service
}

/// Writes the sheet, and returns the run and the charges on the sheet.
fn refunds(service: &Service, order: &str) -> (Ran, Vec<String>) {
    let ran = service.place.run(&["triage", order, "--refunds", "r.csv"]);
    let sheet = std::fs::read_to_string(service.place.path().join("r.csv"));
    let sheet = sheet.unwrap_or_else(|_| panic!("{ran:?}"));
    let charge = |row: &str| row.split(',').nth(1).unwrap().trim_matches('"').to_owned();
    (ran, sheet.lines().skip(1).map(charge).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn others_with_the_same_cause_are_listed() {
    let service = Box::pin(with_new_keys()).await;
    let found = service.json(&["triage", "b-1", "--lookup", "--others"]);
    assert_eq!(found["cause"], "new_key_per_attempt");
    let others = found["others"].as_array().unwrap();
    let mut orders: Vec<_> = others.iter().map(|one| one["order"].as_str()).collect();
    orders.sort_unstable();
    assert_eq!(orders, [Some("b-1"), Some("b-2")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sheet_has_the_second_charge_of_every_order_with_the_cause() {
    let service = Box::pin(with_new_keys()).await;
    let (ran, charges) = refunds(&service, "b-1");
    assert_eq!(charges, ["ch_2", "ch_4"], "{ran:?}");
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sheet_has_the_order_that_was_asked_for_when_others_cannot_be_found() {
    // Only the provider knows the second charge, and without schema `unstuck` there are no reports to search for more.
    let mut service = Service::start().await;
    service.pay("k-1", "b-1", "ch_1").await;
    service.provider.charge_order("ch_2", "gone", "b-1", 2500);
    service.ground.run("DROP SCHEMA unstuck CASCADE").await;
    let (ran, charges) = refunds(&service, "b-1");
    assert_eq!(charges, ["ch_2"], "{ran:?}");
    assert!(
        ran.output
            .contains("covers: only the order that you searched for"),
        "{ran:?}"
    );
    assert_eq!(ran.code, 3, "{ran:?}");
}
