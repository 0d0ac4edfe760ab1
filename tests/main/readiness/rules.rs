//! Plain `check` continues its rules from its last run.

use super::Shop;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_violation_from_a_pause_is_found_and_stays_until_it_is_acknowledged() {
    let shop = Shop::installed().await;
    shop.make_monitor_an_operator().await;
    shop.is_quiet();
    shop.run(
        "UPDATE unstuck.live_position SET compared_to = now() - interval '1 day';
         UPDATE payments SET charge = 'ch_101' WHERE id = 102",
    )
    .await;
    for _ in 0..2 {
        let ran = shop.monitor.run(&["check"]);
        assert!(
            ran.output.starts_with("CRITICAL: 1 charge is shared"),
            "{ran:?}"
        );
    }
    let ran = shop.monitor.run(&[
        "acknowledge",
        "ch_101",
        "--act",
        "--reason",
        "One charge paid both orders",
        "--ticket",
        "INC-1",
    ]);
    assert_eq!(ran.code, 0, "{ran:?}");
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_check_finds_a_charge_that_two_earlier_rows_store() {
    let shop = Shop::installed().await;
    shop.run("UPDATE payments SET charge = 'ch_101' WHERE id = 102")
        .await;
    let ran = shop.monitor.run(&["check"]);
    assert!(
        ran.output.starts_with("CRITICAL: 1 charge is shared"),
        "{ran:?}"
    );
}
