//! What a few stuck payments in a quiet shop cost in requests and round trips.

use std::time::Duration;

use serde_json::Value;

use super::check::{ACKNOWLEDGE, run};
use super::resuming::{FINISH, plan};
use super::{HOUR, Shop};
use crate::support::cluster::shared;
use crate::support::stripe::Stripe;
use crate::support::wire::Wire;

async fn shop_with_stuck(count: u32) -> Shop {
    let mut shop = Shop::empty(Stripe::start().await).await;
    for order in 1..6 {
        shop.charge_row(order, &format!("pi_{order}"), "paid", 400)
            .await;
    }
    for order in 100..100 + count {
        shop.charge_row(order, "", "open", HOUR / 2).await;
    }
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn one_payment_takes_few_round_trips_and_requests() {
    let mut shop = shop_with_stuck(1).await;
    let place = shop.operators_machine_with(FINISH).await;
    let role = "SELECT replace(pg_get_userbyid(proowner)::text, 'definer', 'operator') FROM pg_proc WHERE proname = 'do_acknowledge'";
    let role = shop.ground.text(role).await;
    let database = &mut shop.ground.database;
    let login = database.create_login("far", &[&role]).await.unwrap();
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let wire = Wire::to(port).await;
    let url = format!(
        "postgres://{}:{}@127.0.0.1:{}/{}?sslmode=disable",
        login.name,
        login.password,
        wire.port,
        database.name()
    );
    let place = place.with("UNSTUCK_DATABASE_URL", &url);
    shop.stripe.take_requests();

    let planned = plan(&place, 0);
    let cost = (wire.take_round_trips(), shop.stripe.take_requests());
    assert!(cost.0 <= 16 && cost.1 <= 3, "{cost:?}");

    let id = planned["plan"].as_str().unwrap();
    let apply = [&["resume", "--apply", id, "--act"], &ACKNOWLEDGE[..]].concat();
    run(&place, &apply, 0);
    let cost = (wire.take_round_trips(), shop.stripe.take_requests());
    assert!(cost.0 <= 24 && cost.1 <= 4, "{cost:?}");
    assert_eq!(shop.open_orders().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_catches_up_with_what_has_happened_during_a_long_listing() {
    let mut shop = shop_with_stuck(12).await;
    let place = shop.operators_machine_with(FINISH).await;
    // This saves the calibration, so the list is the next plan's first request.
    plan(&place, 0);
    let file = place.path().join("unstuck.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    let hasty = settings.replace("[policy]", "[policy]\nevidence_freshness = '6s'");
    std::fs::write(file, hasty).unwrap();

    let mut command = place.command(&["resume", "--all", "--json"]);
    let output = tokio::task::block_in_place(|| {
        let held = shop.stripe.hold_requests();
        let planning = std::thread::spawn(move || command.output().unwrap());
        std::thread::sleep(Duration::from_secs(8));
        shop.pay("again", Some(105), 0);
        drop(held);
        planning.join().unwrap()
    });
    let planned: Value = serde_json::from_slice(&output.stdout).unwrap();
    let steps = planned["steps"].as_array().unwrap().iter();
    let count = steps.filter(|step| step["planned"] == true).count();
    assert_eq!(count, 11, "{planned}");
}
