//! A problem stays open until somebody has seen it end, whoever watches and however long the pauses are.

use std::path::{Path, PathBuf};

use engine::account::ReconciliationPersistence;
use engine::item_storage::LocalState;
use engine::live::Reconciler;
use serde_json::{Value, json};

use super::check::{ACKNOWLEDGE, check, run};
use super::{HOUR, Shop, found, once, setup};
use crate::support::command::Place;
use crate::support::stripe::Fault;

const DAY: i64 = 24 * HOUR;
const WEEK: u64 = 7 * 86_400;

impl Shop {
    /// Returns a new process that keeps its state in `directory`.
    fn process(&self, directory: &Path) -> Reconciler {
        let mut setup = setup(&self.stripe, vec![("shop".to_owned(), self.store())]);
        setup.persistence = ReconciliationPersistence::Stored(LocalState {
            directory: Some(directory.to_owned()),
            configuration: None,
        });
        once(setup)
    }
}

fn progress_file(directory: &Path) -> PathBuf {
    let files = std::fs::read_dir(directory).unwrap();
    files
        .map(|entry| entry.unwrap().path())
        .find(|path| path.is_file())
        .unwrap()
}

pub(super) fn charges(answer: &Value) -> Vec<&str> {
    let findings = answer["live_reconciliation"][0]["findings"]
        .as_array()
        .unwrap();
    let mut all: Vec<_> = findings
        .iter()
        .map(|one| one["charge"].as_str().unwrap())
        .collect();
    all.sort_unstable();
    all
}

/// Shortens the window to an hour, so that the older charges are known only as open items.
pub(super) fn with_short_window(place: Place) -> Place {
    let configuration = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    place.file(
        "unstuck.toml",
        &configuration.replace("[policy]", "[policy]\ncompare_back = '1h'"),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finding_outlasts_its_window_and_the_loss_of_the_progress() {
    let mut shop = Shop::open().await;
    shop.pay("77", Some(77), HOUR);
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(
        found(&mut shop.process(directory.path()), 0).await,
        ["pi_77 not_recorded"]
    );
    std::fs::remove_file(progress_file(directory.path())).unwrap();
    assert_eq!(
        found(&mut shop.process(directory.path()), WEEK).await,
        ["pi_77 not_recorded"]
    );

    shop.row(77, "pi_77", "paid", HOUR).await;
    assert!(
        found(&mut shop.process(directory.path()), WEEK + 600)
            .await
            .is_empty()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_longer_than_the_window_is_compared() {
    let shop = Shop::open().await;
    let directory = tempfile::tempdir().unwrap();
    assert!(
        found(&mut shop.process(directory.path()), 0)
            .await
            .is_empty()
    );
    shop.pay("in_the_pause", None, -DAY);
    assert_eq!(
        found(&mut shop.process(directory.path()), WEEK).await,
        ["pi_in_the_pause not_recorded"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_findings_of_an_earlier_release_are_taken_over_from_any_key() {
    let shop = Shop::open().await;
    shop.pay("77", None, HOUR);
    let (earlier, directory) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    found(&mut shop.process(earlier.path()), 0).await;
    let read =
        |file: PathBuf| serde_json::from_slice::<Value>(&std::fs::read(file).unwrap()).unwrap();
    let mut state = read(progress_file(earlier.path()));
    let items = std::fs::read_dir(earlier.path().join("items")).unwrap();
    let mut items = items.map(|entry| entry.unwrap().path());
    let items = read(
        items
            .find(|path| path.extension().unwrap() == "json")
            .unwrap(),
    );
    // Format 2 kept its findings among the tracked charges.
    state["version"] = json!(2);
    state["calibration"]["database"] = json!("shop");
    state["tracked"] = json!({"pi_77": items["items"]["entries"]["pi_77"]["content"]});
    let file = directory.path().join(format!("{}.json", "0".repeat(64)));
    std::fs::write(&file, state.to_string()).unwrap();

    assert_eq!(
        found(&mut shop.process(directory.path()), WEEK).await,
        ["pi_77 not_recorded"]
    );
    std::fs::remove_file(file).unwrap();
    assert_eq!(
        found(&mut shop.process(directory.path()), WEEK + 600).await,
        ["pi_77 not_recorded"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_loses_a_paid_row_has_its_period_listed_again() {
    let mut shop = Shop::open().await;
    shop.sell(40, 40 * HOUR).await;
    let directory = tempfile::tempdir().unwrap();
    assert!(
        found(&mut shop.process(directory.path()), 0)
            .await
            .is_empty()
    );
    shop.ground
        .run("DELETE FROM pays WHERE cart = 'ord-40'")
        .await;
    assert_eq!(
        found(&mut shop.process(directory.path()), 600).await,
        ["pi_40 not_recorded"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_paid_row_that_is_set_back_and_loses_its_id_is_not_abandoned() {
    let mut shop = Shop::open().await;
    // This checkout has the older charges listed, while the sale is still recorded.
    shop.row(39, "", "open", 400 * HOUR).await;
    shop.sell(40, 200 * HOUR).await;
    let directory = tempfile::tempdir().unwrap();
    let before = found(&mut shop.process(directory.path()), 0).await;
    assert!(before.is_empty(), "{before:?}");
    shop.set(40, "state = 'open', intent = NULL").await;
    assert_eq!(
        found(&mut shop.process(directory.path()), 600).await,
        ["pi_40 not_recorded"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_row_that_is_set_back_is_noticed_while_others_of_its_day_are_finished() {
    for finished in [41..42, 41..44] {
        let mut shop = Shop::open().await;
        shop.row(39, "", "open", 2_000 * HOUR).await;
        shop.sell(40, 1_000 * HOUR).await;
        for order in 41..45 {
            shop.row(order, "", "open", 1_000 * HOUR).await;
        }
        let directory = tempfile::tempdir().unwrap();
        let before = found(&mut shop.process(directory.path()), 0).await;
        assert!(before.is_empty(), "{before:?}");
        for order in finished {
            shop.set(order, "state = 'failed'").await;
        }
        shop.set(40, "state = 'open', intent = NULL").await;
        assert_eq!(
            found(&mut shop.process(directory.path()), 600).await,
            ["pi_40 not_recorded"]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_compares_again_however_recent_the_last_comparison_is() {
    let mut shop = Shop::open().await;
    let place = shop.operators_machine().await;
    check(&place, 0);
    shop.pay("new", None, 60);
    let audit = run(&place, &["check", "--audit"], 2).output;
    assert!(audit.contains("1 charge is not recorded"), "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_laptop_with_its_own_key_sees_the_items_of_the_monitor() {
    let mut shop = Shop::open().await;
    shop.pay("old", None, 30 * HOUR);
    let monitor = shop.operators_machine().await;
    assert_eq!(charges(&check(&monitor, 2)), ["pi_old"]);
    let open = "SELECT string_agg(id, ' ' ORDER BY id) FROM unstuck.live_item WHERE is_open";
    assert_eq!(shop.ground.text(open).await, "pi_old");

    shop.pay("new", None, 1_200);
    let laptop = with_short_window(monitor).with("UNSTUCK_STRIPE_KEY", "rk_test_2");
    assert_eq!(charges(&check(&laptop, 2)), ["pi_new", "pi_old"]);
    // The monitor has not listed again, and learns of the laptop's finding.
    let configuration = std::fs::read_to_string(laptop.path().join("unstuck.toml")).unwrap();
    let monitor = laptop.file(
        "unstuck.toml",
        &configuration.replace("\ncompare_back = '1h'", ""),
    );
    assert_eq!(
        charges(&check(&monitor.with("UNSTUCK_STRIPE_KEY", "rk_test_1"), 2)),
        ["pi_new", "pi_old"]
    );
    assert_eq!(shop.ground.text(open).await, "pi_new pi_old");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_counts_a_finding_whose_end_another_machine_has_seen() {
    let mut shop = Shop::open().await;
    shop.row(11, "", "open", HOUR).await;
    shop.pay("11", Some(11), HOUR);
    let monitor = shop.operators_machine().await;
    assert_eq!(charges(&check(&monitor, 2)), ["pi_11"]);
    shop.set(11, "state = 'paid', intent = 'pi_11'").await;
    check(&monitor, 0);

    // Another key has a progress of its own, so the laptop shares only the items.
    let laptop = monitor.with("UNSTUCK_STRIPE_KEY", "rk_test_2");
    let report = run(&laptop, &["report"], 0).output;
    assert!(report.contains("1 purchase needed attention"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_of_the_provider_is_not_known_and_puts_no_declined_payment_at_risk() {
    let mut shop = Shop::open().await;
    shop.row(11, "", "open", HOUR).await;
    shop.pay("11", Some(11), HOUR);
    shop.stripe.decline("11");
    let place = shop.operators_machine().await;
    check(&place, 0);
    shop.stripe.set_fault(Some(Fault::Outage));
    let due = "UPDATE unstuck.live_state SET state = jsonb_set(state, '{round_at}', to_jsonb(now() - interval '1 hour'))";
    shop.ground.run(due).await;
    assert_eq!(check(&place, 3)["at_risk"]["money"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_was_paid_twice_stays_an_alarm_until_it_is_acknowledged() {
    let mut shop = Shop::open().await;
    shop.row(1, "pi_again", "paid", 300).await;
    let place = shop.operators_machine().await;
    let configuration = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    let provider = format!("[providers.stripe]\nbase_url = '{}'\n", shop.stripe.url());
    let place = place.file("unstuck.toml", &configuration.replace(&provider, ""));
    run(&place, &["check", "--audit"], 2);

    let metrics = run(&place, &["check", "--format", "prometheus"], 2).output;
    assert!(
        metrics.contains("unstuck_alarm_items{alarm=\"I1\",level=\"critical\"} 1"),
        "{metrics}"
    );
    let item = shop
        .ground
        .text("SELECT split_part(id, ':', 2) FROM unstuck.live_item WHERE is_open")
        .await;
    run(
        &place,
        &[&["acknowledge", &item, "--act"], &ACKNOWLEDGE[..]].concat(),
        0,
    );
    check(&place, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_look_alike_that_a_person_has_looked_at_is_no_alarm() {
    let mut shop = Shop::open().await;
    let payers = "ALTER TABLE pays ADD COLUMN payer text DEFAULT gen_random_uuid()";
    shop.ground.run(payers).await;
    for (order, ago) in [(11, 3 * HOUR), (12, HOUR)] {
        shop.row(order, &format!("pi_{order}"), "paid", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    let same_payer = "UPDATE pays SET payer = 'anna' WHERE cart IN ('ord-11', 'ord-12')";
    shop.ground.run(same_payer).await;
    let place = shop.operators_machine().await;
    let configuration = std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap();
    let place = place.file("unstuck.toml", &(configuration + "customer_id = 'payer'"));
    let warned = run(&place, &["check", "--audit"], 1).output;
    assert!(warned.contains("1 payment repeats one"), "{warned}");

    let later = "SELECT id::text FROM pays WHERE cart = 'ord-12'";
    let later = shop.ground.text(later).await;
    let words = [&["acknowledge", &later, "--act"], &ACKNOWLEDGE[..]].concat();
    run(&place, &words, 0);
    run(&place, &["check", "--audit"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_debit_that_has_just_been_paid_gets_its_grace_and_no_all_clear() {
    let mut shop = Shop::open().await;
    shop.row(11, "pi_11", "open", 2 * DAY).await;
    shop.pay("11", Some(11), 2 * DAY);
    shop.stripe.set_processing("11");
    let place = shop.operators_machine().await;
    check(&place, 0);

    let intent = json!({"status": "succeeded", "amount_received": 500});
    shop.stripe.change("pi_11", &intent);
    shop.stripe
        .change("ch_11", &json!({"status": "succeeded", "paid": true}));
    let earlier = |field: &str| {
        format!(
            r#"UPDATE unstuck.live_state SET state = regexp_replace(state::text, '"({field})": "[^"]+"',
                 '"\1": ' || to_jsonb(now() - interval '7 hours')::text, 'g')::jsonb"#
        )
    };
    shop.ground.run(&earlier("round_at|read_at")).await;
    let line = check(&place, 3)["line"].to_string();
    assert!(line.contains("still has time to record it"), "{line}");

    shop.ground.run(&earlier("round_at|seen_paid_at")).await;
    assert_eq!(charges(&check(&place, 2)), ["pi_11"]);
}
