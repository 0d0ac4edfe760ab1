//! Neither damage nor a copy of the database makes an open item disappear.

use std::fs;
use std::path::PathBuf;

use reconcile::shared::Shared;
use serde_json::{Value, json};
use store::comparing::stored_items::StoredItems;

use super::check::{check, run};
use super::open_items::{charges, with_short_window};
use super::{HOUR, Shop};
use crate::support::command::Place;

fn with_state(place: Place, folder: &str) -> Place {
    let state = place.path().join(folder);
    place.with("XDG_STATE_HOME", state.to_str().unwrap())
}

/// Leaves two findings that only the open items know of.
fn with_old_findings(shop: &Shop, place: Place) -> Place {
    shop.pay("a", Some(71), 30 * HOUR);
    shop.pay("b", Some(72), 31 * HOUR);
    let place = with_state(place, "state");
    assert_eq!(charges(&check(&place, 2)), ["pi_a", "pi_b"]);
    with_short_window(place)
}

fn item_file(place: &Place) -> PathBuf {
    let files = fs::read_dir(place.path().join("state/unstuck/live/items")).unwrap();
    files
        .map(|entry| entry.unwrap().path())
        .find(|path| fs::read_to_string(path).unwrap().contains("pi_a"))
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn half_a_file_is_kept_and_is_not_known() {
    let shop = Shop::open().await;
    let place = with_old_findings(&shop, shop.machine(""));
    let file = item_file(&place);
    let whole = fs::read(&file).unwrap();
    let half = &whole[..whole.len() / 2];
    fs::write(&file, half).unwrap();
    for _ in 0..2 {
        let line = run(&place, &["check"], 3).output;
        assert!(
            line.contains(file.to_str().unwrap()) && line.contains("Restore"),
            "{line}"
        );
    }
    run(&place, &["findings"], 3);
    assert_eq!(fs::read(&file).unwrap(), half);
    fs::write(&file, whole).unwrap();
    assert_eq!(charges(&check(&place, 2)), ["pi_a", "pi_b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_kind_in_a_file_hides_no_other_item_and_outlasts_a_save() {
    let mut shop = Shop::open().await;
    let place = with_old_findings(&shop, shop.machine(""));
    let file = item_file(&place);
    let mut before: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    before["items"]["entries"]["pi_a"]["content"]["finding"]["kind"] = json!("new_kind");
    fs::write(&file, before.to_string()).unwrap();
    assert_eq!(charges(&check(&place, 2)), ["pi_b"]);

    shop.row(72, "pi_b", "paid", 31 * HOUR).await;
    assert!(run(&place, &["check"], 3).output.contains("pi_a"));
    let after: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let entries = &after["items"]["entries"];
    assert_eq!(entries["pi_a"], before["items"]["entries"]["pi_a"]);
    assert_eq!(entries["pi_b"]["content"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_item_of_a_later_release_is_not_overwritten() {
    let mut shop = Shop::open().await;
    shop.pay("a", Some(71), HOUR);
    let place = shop.operators_machine().await;
    check(&place, 2);
    let version = "SELECT entry ->> 'version' FROM unstuck.live_item WHERE id = 'pi_a'";
    assert_eq!(shop.ground.text(version).await, "1");
    shop.ground
        .run("UPDATE unstuck.live_item SET entry = jsonb_set(entry, '{version}', '99')")
        .await;
    assert_eq!(charges(&check(&place, 2)), ["pi_a"]);

    shop.row(71, "pi_a", "paid", HOUR).await;
    assert!(run(&place, &["check"], 3).output.contains("Upgrade"));
    assert_eq!(shop.ground.text(version).await, "99");
}

#[tokio::test(flavor = "multi_thread")]
async fn checking_a_repaired_copy_on_the_same_host_ends_nothing() {
    let (mut shop, mut copy) = (Shop::open().await, Shop::open().await);
    shop.row(1, "", "paid", 300).await;
    shop.ground
        .run("UPDATE pays SET method = 'banktransfer', cents = 200 WHERE intent IS NULL")
        .await;
    copy.row(71, "pi_a", "paid", 30 * HOUR).await;
    copy.row(72, "pi_b", "paid", 31 * HOUR).await;
    let place = with_old_findings(&shop, shop.machine(""));
    run(&place, &["check", "--audit"], 2);
    let place = place.with("UNSTUCK_DATABASE_URL", &copy.ground.url());
    check(&place, 0);

    let answer = check(&place.with("UNSTUCK_DATABASE_URL", &shop.ground.url()), 2);
    assert!(charges(&answer).ends_with(&["pi_a", "pi_b"]), "{answer}");
    assert!(answer["alarms"].to_string().contains("shop/I1"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn state_that_cannot_be_saved_has_a_metric_and_no_alarm() {
    let shop = Shop::open().await;
    for (folder, value) in [("state", 0), ("unstuck.toml", 1)] {
        let place = with_state(shop.machine(""), folder);
        let metrics = run(&place, &["check", "--format", "prometheus"], 0).output;
        assert!(
            metrics.contains(&format!("\nunstuck_state_not_saved {value}")),
            "{metrics}"
        );
    }
}

#[test]
fn items_that_are_read_again_share_the_memory_of_those_that_have_not_changed() {
    let stored = |second: &str| -> StoredItems {
        let at = "2026-03-03T12:00:00Z";
        let entry = |content| json!({ "read_at": at, "judged_at": at, "content": content });
        let items = json!({ "entries": { "a": entry("same"), "b": entry(second) } });
        serde_json::from_str(&items.to_string()).unwrap()
    };
    let first = stored("old").read::<Shared<String>>(&[]).items;
    let again = stored("new").read(&[&first]).items;

    let first: Vec<_> = first.open().map(|(_, content)| content).collect();
    let again: Vec<_> = again.open().map(|(_, content)| content).collect();
    assert!(again[0].is_shared_with(first[0]));
    assert_eq!(again[1].to_inner(), "new");
}
