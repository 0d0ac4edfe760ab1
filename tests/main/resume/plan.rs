//! Planning: `unstuck resume SCOPE KEY`, `payment ID` and `--all`.

use std::os::unix::fs::PermissionsExt as _;

use super::{Shop, by_key};
use crate::support::store::Tables;
use crate::support::webhook_shop::{HOUR, Row, WebhookShop};

#[tokio::test(flavor = "multi_thread")]
async fn planning_writes_only_a_private_file() {
    let mut shop = Shop::open().await;
    shop.provider.decline("ch_102", "k-102", 4200);
    let before = (shop.rows().await, shop.log_rows().await);
    let ran = shop.place.run(&["resume", "--all", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(by_key(&ran, "steps", "step"), ["k-102 fail", "k-106 adopt"]);
    assert_eq!((shop.rows().await, shop.log_rows().await), before);

    let directory = shop.place.path().join(".local/state/unstuck/plans");
    let file = directory.join(format!("{}.json", ran.json()["plan"].as_str().unwrap()));
    for path in [directory, file] {
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);
    }
    let text = shop.place.run(&["resume", "--all"]).output;
    assert!(text.contains("1  mark as paid     EUR 88.00"), "{text}");
    assert!(text.contains("unstuck resume --apply "), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_that_change_nothing_make_no_plan() {
    let shop = Shop::open().await;
    shop.provider.decline("ch_101", "k-101", 700);
    for (key, step, code) in [
        ("k-103", "refuse", 1),
        ("k-102", "wait", 1),
        ("k-101", "nothing", 0),
    ] {
        let ran = shop.place.run(&["resume", "acme", key, "--json"]);
        assert_eq!(by_key(&ran, "steps", "step"), [format!("{key} {step}")]);
        assert!(ran.json()["plan"].is_null(), "{ran:?}");
        assert_eq!(ran.code, code, "{ran:?}");
    }
    let missing = shop.place.run(&["resume", "acme", "k-999"]);
    assert_eq!(missing.code, 1);
    assert!(missing.complained.contains("There is no record acme/k-999"));

    shop.provider.go_down();
    let ran = shop.place.run(&["resume", "acme", "k-106", "--json"]);
    assert_eq!(by_key(&ran, "steps", "step"), ["k-106 wait"]);
    assert_eq!(ran.code, 3, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payments_id_leads_to_its_record() {
    let shop = Shop::open().await;
    let ran = shop.place.run(&["resume", "payment", "P-106", "--json"]);
    assert_eq!(by_key(&ran, "steps", "scope"), ["k-106 acme"]);
    assert_eq!(by_key(&ran, "steps", "step"), ["k-106 adopt"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_install_the_steps_are_printed_and_there_is_no_plan() {
    let shop = Shop::with(Tables::Plain, "").await;
    let ran = shop.place.run(&["resume", "acme", "k-106", "--json"]);
    assert_eq!(by_key(&ran, "steps", "step"), ["k-106 adopt"]);
    assert!(ran.json()["plan"].is_null(), "{ran:?}");
    assert!(ran.json()["why_no_plan"].is_string(), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_plan_never_adopts_twice_for_an_order() {
    let mut shop = Shop::open().await;
    shop.provider.charge("ch_102", "k-102", 4200);
    shop.ground
        .run(
            "UPDATE idempotency_keys SET order_id = 'O-106' WHERE key = 'k-102';
             UPDATE payments SET order_id = 'O-106' WHERE key = 'k-102'",
        )
        .await;
    let ran = shop.place.run(&["resume", "--all", "--json"]);
    assert_eq!(
        by_key(&ran, "steps", "step"),
        ["k-102 refuse", "k-106 refuse"]
    );
    assert!(ran.json()["plan"].is_null(), "{ran:?}");
}

#[test]
fn a_wrong_command_line_is_a_usage_error() {
    let place = crate::support::command::Place::new();
    for words in [
        &["resume"][..],
        &["resume", "acme", "--order", "A1"],
        &["resume", "acme", "k-1", "--all"],
        &["resume", "--apply", "0123456789abcdef", "--act"],
        &super::apply_arguments("../../etc/passwd"),
        &["resume", "--approve", "ap_x"],
        &["list", "everything"],
    ] {
        let ran = place.run(words);
        assert_eq!(ran.code, 3, "{words:?}");
        assert!(ran.complained.starts_with("error:"), "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_leaves_out_a_payment_that_waits_for_a_bank_transfer() {
    let mut shop = Shop::open().await;
    let transfer = "UPDATE payments SET provider = 'BankTransfer' WHERE key = 'k-102'";
    shop.ground.run(transfer).await;
    let ran = shop.place.run(&["resume", "--all", "--json"]);
    assert_eq!(by_key(&ran, "steps", "step"), ["k-106 adopt"]);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_without_a_row_is_a_finding_only_while_there_is_no_plan() {
    let shop = WebhookShop::open("event = 'payment_intent.succeeded'").await;
    shop.sell("lost", HOUR, Row::Missing).await;
    assert_eq!(shop.place.run(&["resume", "--all"]).code, 1);

    shop.sell("open", HOUR, Row::Pending).await;
    let ran = shop.place.run(&["resume", "--all", "--json"]);
    assert_eq!(
        ran.json()["charges_without_row"].as_array().unwrap().len(),
        1,
        "{ran:?}"
    );
    assert_eq!(ran.code, 0, "{ran:?}");
}
