//! Several databases that share one provider account.

use std::time::Duration;

use engine::live::{Reconciler, ReconciliationFeed};
use reconcile::LiveReconciliationStatus;

use super::{HOUR, Shop, findings, reconciler, start_stripe, update};

/// A query about the payments waits while the gate is at 0.
const GATE: &str = "CREATE SEQUENCE gate MINVALUE 0; ALTER TABLE pays RENAME TO kept;
    CREATE FUNCTION is_open() RETURNS boolean LANGUAGE plpgsql STABLE AS $$ BEGIN
        WHILE (SELECT last_value FROM public.gate) = 0 LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN true; END $$;
    CREATE VIEW pays AS SELECT * FROM kept WHERE (SELECT is_open()); GRANT SELECT ON pays, gate TO PUBLIC;
    SELECT setval('gate', 1)";

/// In each database one charged payment has failed, and neither knows the third charge.
async fn two_shops() -> (Shop, Shop, Reconciler) {
    let stripe = start_stripe().await;
    let mut eu = Shop::on(stripe.clone(), 1).await;
    let mut us = Shop::on(stripe.clone(), 101).await;
    for (shop, order) in [(&mut eu, 10), (&mut us, 110)] {
        shop.sell(order, HOUR).await;
        shop.set(order, "state = 'failed'").await;
    }
    eu.pay("lost", None, HOUR);
    let stores = vec![("eu".to_owned(), eu.store()), ("us".to_owned(), us.store())];
    (eu, us, reconciler(&stripe, stores))
}

#[tokio::test]
async fn each_database_shows_its_findings_and_a_failed_one_hides_none_of_the_others() {
    let (mut eu, mut us, mut reconciler) = two_shops().await;
    eu.ground.run("ALTER TABLE pays RENAME TO gone").await;
    let shown = update(&mut reconciler, 0).await;
    assert!(
        matches!(shown[0].status, LiveReconciliationStatus::NotKnown { .. }),
        "{shown:?}"
    );
    std::assert_matches!(
        &shown[1].status, LiveReconciliationStatus::Partial { why } if why.contains("eu")
    );
    assert_eq!(findings(&shown[1]), ["pi_110 not_recorded"]);
    assert_eq!(shown[1].compared, None, "the position waits for all");

    eu.ground.run("ALTER TABLE gone RENAME TO pays").await;
    let shown = update(&mut reconciler, 60).await;
    assert_eq!(
        findings(&shown[0]),
        ["pi_10 not_recorded", "pi_lost not_recorded"]
    );
    assert_eq!(
        findings(&shown[1]),
        ["pi_110 not_recorded", "pi_lost not_recorded"]
    );

    // Rows that the console cannot see are not missing, and end no finding.
    eu.ground
        .run("ALTER TABLE pays ENABLE ROW LEVEL SECURITY")
        .await;
    us.set(110, "state = 'paid'").await;
    let shown = update(&mut reconciler, 600).await;
    std::assert_matches!(
        &shown[0].status, LiveReconciliationStatus::NotKnown { why } if why.contains("row security")
    );
    assert_eq!(
        findings(&shown[0]),
        ["pi_10 not_recorded", "pi_lost not_recorded"]
    );
    assert_eq!(findings(&shown[1]), ["pi_lost not_recorded"]);
}

#[tokio::test]
async fn the_same_order_id_in_two_databases_is_two_orders() {
    let (mut eu, mut us, mut reconciler) = two_shops().await;
    for (shop, name) in [(&mut eu, "eu"), (&mut us, "us")] {
        shop.row(50, &format!("pi_{name}"), "paid", HOUR).await;
        shop.pay(name, Some(50), HOUR);
    }
    eu.pay("either", Some(50), HOUR);
    let shown = update(&mut reconciler, 0).await;
    assert_eq!(
        findings(&shown[0]),
        [
            "pi_10 not_recorded",
            "pi_either not_recorded",
            "pi_lost not_recorded"
        ]
    );
}

#[tokio::test]
async fn a_slow_database_delays_no_finding_of_the_others_and_loses_none_of_its_own() {
    let (mut eu, mut us, mut reconciler) = two_shops().await;
    eu.ground.run(GATE).await;
    update(&mut reconciler, 0).await;
    us.set(101, "state = 'failed'").await;
    eu.set(1, "state = 'failed'").await;
    eu.ground.run("SELECT setval('gate', 0)").await;
    let of_us = ReconciliationFeed {
        subscriptions: reconciler.subscriptions().split_off(1),
        ..ReconciliationFeed::default()
    };
    let meanwhile = async {
        while findings(&of_us.summaries()[0]).len() < 3 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        eu.ground.run("SELECT setval('gate', 1)").await;
    };
    tokio::join!(update(&mut reconciler, 300), meanwhile);
    let shown = update(&mut reconciler, 400).await;
    assert_eq!(shown[0].status, LiveReconciliationStatus::Compared);
    assert!(findings(&shown[0]).contains(&"pi_1 not_recorded".to_owned()));
}
