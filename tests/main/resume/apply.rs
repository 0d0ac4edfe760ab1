//! `unstuck resume --apply`.

use std::time::Duration;

use super::{Shop, apply_arguments, assert_results};
use crate::support::store::Tables;

const PAYMENTS: &str = "SELECT string_agg(concat_ws(' ', p.id, p.status, p.provider_ref, p.failure_reason, k.response_code), \
    ', ' ORDER BY p.id) FROM payments p JOIN idempotency_keys k USING (scope, key) WHERE p.id IN ('P-102', 'P-106')";

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_adopts_and_fails_once() {
    let mut shop = Shop::open().await;
    shop.provider.decline("ch_102", "k-102", 4200);
    let plan = shop.plan(&["--all"]);
    assert_results(&shop.apply(&plan), 0, &["k-102 done", "k-106 done"]);
    assert_eq!(
        shop.ground.text(PAYMENTS).await,
        "P-102 failed ch_102 card_declined 402, P-106 succeeded ch_106 201"
    );
    let before = (shop.rows().await, shop.log_rows().await);
    assert_results(&shop.apply(&plan), 0, &["k-102 done", "k-106 done"]);
    assert_eq!((shop.rows().await, shop.log_rows().await), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_changed_is_skipped_and_the_others_go_on() {
    let mut shop = Shop::open().await;
    shop.provider.charge("ch_102", "k-102", 4200);
    let plan = shop.plan(&["--all"]);
    shop.ground
        .run("UPDATE idempotency_keys SET attempt = 2 WHERE key = 'k-102'")
        .await;
    assert_results(&shop.apply(&plan), 1, &["k-102 skipped", "k-106 done"]);
    assert_eq!(
        shop.ground.text(PAYMENTS).await,
        "P-102 unknown, P-106 succeeded ch_106 201"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_planned_failure_never_turns_into_an_adopt() {
    let mut shop = Shop::open().await;
    shop.provider.decline("ch_102", "k-102", 4200);
    let plan = shop.plan(&["acme", "k-102"]);
    shop.provider.charge("ch_late", "k-102", 4200);
    let before = shop.rows().await;
    let ran = shop.apply(&plan);
    assert_results(&ran, 1, &["k-102 skipped"]);
    assert!(ran.output.contains("no longer leads to"), "{ran:?}");
    assert_eq!(shop.rows().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_look_stops_an_adopt_of_a_charge_that_was_just_refunded() {
    let mut shop = Shop::open().await;
    let plan = shop.plan(&["acme", "k-106"]);
    shop.provider.refund_after("k-106", 1);
    let before = shop.rows().await;
    let ran = shop.apply(&plan);
    assert_results(&ran, 1, &["k-106 skipped"]);
    assert!(ran.output.contains("did not confirm"), "{ran:?}");
    assert_eq!(shop.rows().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_plan_is_not_applied() {
    let mut shop = Shop::with(Tables::Installed, "plan_life = '1s'").await;
    let plan = shop.plan(&["acme", "k-106", "--act"]);
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let before = (shop.rows().await, shop.log_rows().await);
    let ran = shop.apply(&plan);
    assert_results(&ran, 1, &["k-106 skipped"]);
    assert!(ran.output.contains("expired"), "{ran:?}");
    assert_eq!((shop.rows().await, shop.log_rows().await), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn applying_needs_act_a_reason_a_ticket_and_the_operators_own_unaltered_plan() {
    let mut shop = Shop::open().await;
    let plan = shop.plan(&["acme", "k-106"]);
    let before = (shop.rows().await, shop.log_rows().await);
    let refused = |words: &[&str], variables: &[(&str, &str)], message: &str| {
        let mut command = shop.place.command(words);
        let output = command.envs(variables.iter().copied()).output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && errors.contains(message),
            "{errors}"
        );
    };
    let words = apply_arguments(&plan);
    let replacing = |old: &str, new| words.map(|word| if word.contains(old) { new } else { word });
    refused(&replacing("--act", "--ascii"), &[], "needs --act");
    refused(&replacing("is final", "because"), &[], "--reason needs");
    refused(&replacing("INC-1", "none"), &[], "--ticket must match");
    refused(
        &apply_arguments("0123456789abcdef"),
        &[],
        "There is no plan",
    );
    refused(&words, &[("UNSTUCK_OPERATOR", "eve")], "was made by dana");

    let file = format!(".local/state/unstuck/plans/{plan}.json");
    let file = shop.place.path().join(file);
    let text = std::fs::read_to_string(&file).unwrap();
    for (altered, message) in [
        (text.replace("k-106", "k-102"), "does not match its id"),
        (text.replace("\"version\": 1", "\"version\": 2"), "format 2"),
        ("{".to_owned(), "damaged"),
    ] {
        std::fs::write(&file, altered).unwrap();
        refused(&words, &[], message);
    }
    assert_eq!((shop.rows().await, shop.log_rows().await), before);
}
