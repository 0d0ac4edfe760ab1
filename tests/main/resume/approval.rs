//! Steps that need an approver, who works on another machine.

use std::time::Duration;

use super::{Shop, assert_results, by_key};
use crate::support::store::Tables;

const POLICY: &str = "not_found_gap = '1s'\nplan_life = '1h'";

/// Returns a shop in which one stored lookup, a gap ago, found no charge for `k-102`.
async fn after_first_look_up() -> Shop {
    let mut shop = Shop::with(Tables::Installed, POLICY).await;
    shop.ground
        .run("UPDATE unstuck.limits SET absence_gap_s = 1")
        .await;
    let first = shop
        .place
        .run(&["resume", "acme", "k-102", "--act", "--json"]);
    assert_eq!(by_key(&first, "steps", "step"), ["k-102 wait"]);
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_request_is_asked_for_approved_and_applied_once() {
    let mut shop = after_first_look_up().await;
    let approver = shop.colleague("sam", "unstuck_approver", POLICY).await;
    let plan = shop.plan(&["acme", "k-102", "--act"]);
    let approve = ["resume", "--approve", &plan, "--json", "--act"];
    assert_eq!(approver.run(&approve).code, 1, "nothing was asked yet");

    for _ in 0..2 {
        assert_results(&shop.apply(&plan), 1, &["k-102 awaiting_approval"]);
    }
    let requests = "SELECT count(*) FROM unstuck.approval_request";
    assert_eq!(shop.ground.number(requests).await, 1);
    assert_results(&shop.place.run(&approve), 1, &["k-102 skipped"]);
    let shown = approver.run(&approve[..4]);
    assert_results(&shown, 1, &["k-102 awaiting_approval"]);
    assert!(shown.output.contains("may CHARGE"), "{shown:?}");

    assert_results(&approver.run(&approve), 0, &["k-102 approved"]);
    assert_results(&shop.apply(&plan), 0, &["k-102 waiting_for_service"]);
    let listed = shop.place.run(&["list", "stuck", "--json"]);
    assert_ne!(by_key(&listed, "rows", "next")[0], "k-102 retry");
    let before = shop.log_rows().await;
    assert_results(&shop.apply(&plan), 0, &["k-102 waiting_for_service"]);
    assert_eq!(shop.log_rows().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_approvers_own_look_up_must_lead_to_the_same_step() {
    let mut shop = after_first_look_up().await;
    let approver = shop.colleague("sam", "unstuck_approver", POLICY).await;
    let asked = shop.apply(&shop.plan(&["acme", "k-102"])).json();
    let request = asked["steps"][0]["request"].as_str().unwrap();
    shop.provider.charge("ch_late", "k-102", 4200);
    let ran = approver.run(&["resume", "--approve", request, "--act", "--json"]);
    assert_results(&ran, 1, &["k-102 skipped"]);
    assert!(ran.output.contains("leads to a different step"), "{ran:?}");
    let decisions = "SELECT count(*) FROM unstuck.approval_decision";
    assert_eq!(shop.ground.number(decisions).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn all_leaves_a_step_that_may_charge_out_of_its_plan() {
    let shop = after_first_look_up().await;
    let ran = shop.place.run(&["resume", "--all", "--json"]);
    assert_eq!(
        by_key(&ran, "steps", "step"),
        ["k-102 hand_back", "k-106 adopt"]
    );
    let plan = ran.json()["plan"].as_str().unwrap().to_owned();
    assert_results(&shop.apply(&plan), 0, &["k-106 done"]);
}
