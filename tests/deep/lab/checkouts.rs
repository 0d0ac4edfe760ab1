//! The checkout saga: before the capture it goes back, from the capture on only forward, each step once.

use axum::http::Method;
use demo::provider::{ChargeResponseDelivery, EndpointAvailability, MockChargeBehaviour};
use demo::service::BackgroundJob;
use demo::service::InjectedHangPoint;
use serde_json::{Value, json};

use super::shop_with_jobs::{ClientResponse, ShopWithJobs};

async fn begin(shop: &ShopWithJobs, order: &str, quantity: i32) -> ClientResponse {
    let body = json!({"order_id": order, "sku": "tea", "quantity": quantity, "amount": 500, "currency": "EUR", "customer_id": null});
    shop.send(Method::PUT, &format!("/checkouts/co_{order}"), None, &body)
        .await
}

async fn status(shop: &ShopWithJobs, order: &str) -> Value {
    shop.send(
        Method::GET,
        &format!("/checkouts/co_{order}"),
        None,
        &json!(null),
    )
    .await
    .body["status"]
        .clone()
}

async fn steps(shop: &ShopWithJobs, order: &str) -> String {
    sqlx::query_scalar(
        "SELECT string_agg(step || ' ' || status, ', ' ORDER BY position) FROM saga_steps WHERE order_id = $1",
    )
    .bind(order)
    .fetch_one(&shop.pool)
    .await
    .unwrap()
}

async fn stock(shop: &ShopWithJobs) -> i64 {
    shop.count("SELECT free::int8 FROM stock WHERE sku = 'tea'")
        .await
}

const SHIPPED: &str = "reserve done, capture done, ship done";

#[tokio::test]
async fn a_checkout_reserves_captures_and_ships_once() {
    let shop = ShopWithJobs::open("checkout").await;
    let first = begin(&shop, "ord_1", 2).await;
    let again = begin(&shop, "ord_1", 2).await;
    assert_eq!(
        (first.code, again.code, &first.body),
        (202, 202, &again.body)
    );
    assert_eq!(
        begin(&shop, "ord_1", 1).await.code,
        409,
        "another checkout under the same id"
    );
    assert_eq!(begin(&shop, "ord_0", 0).await.code, 422);
    assert_eq!(status(&shop, "ord_1").await, "being prepared");
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(steps(&shop, "ord_1").await, SHIPPED);
    assert_eq!(status(&shop, "ord_1").await, "shipped");
    assert_eq!(shop.run(BackgroundJob::Checkout).await.seen, 0);
    assert_eq!(stock(&shop).await, 1);
    assert_eq!(shop.provider_control().list_order_charges("ord_1").len(), 1);
    assert_eq!(
        shop.carrier
            .test_control_handle()
            .parcels_of_order("ord_1")
            .len(),
        1
    );
    let saga = first.body["saga_id"].as_str().unwrap();
    let charge = shop.provider_control().list_order_charges("ord_1")[0].clone();
    assert_eq!(
        charge.idempotency_key.unwrap(),
        format!("pay:shop-eu:{saga}:capture")
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM saga_steps WHERE pivot AND step = 'capture'")
            .await,
        1
    );
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_declined_capture_puts_the_goods_back_once() {
    let shop = ShopWithJobs::open("checkout declined").await;
    shop.provider_control()
        .set_mock_charge_behaviour("ord_1", MockChargeBehaviour::declined("card_declined"));
    begin(&shop, "ord_1", 2).await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(
        steps(&shop, "ord_1").await,
        "reserve compensated, capture failed, ship pending"
    );
    assert_eq!(status(&shop, "ord_1").await, "cancelled");
    shop.much_later().await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(stock(&shop).await, 3);
    assert!(
        shop.carrier
            .test_control_handle()
            .parcels_of_order("ord_1")
            .is_empty()
    );
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn without_goods_nobody_is_charged() {
    let shop = ShopWithJobs::open("checkout empty").await;
    begin(&shop, "ord_1", 4).await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(
        steps(&shop, "ord_1").await,
        "reserve failed, capture pending, ship pending"
    );
    assert_eq!(
        (status(&shop, "ord_1").await, stock(&shop).await),
        (json!("cancelled"), 3)
    );
    assert!(
        shop.provider_control()
            .list_order_charges("ord_1")
            .is_empty()
    );
}

#[tokio::test]
async fn an_unknown_capture_undoes_nothing() {
    let shop = ShopWithJobs::open("checkout unknown").await;
    shop.provider_control().set_mock_charge_behaviour(
        "ord_1",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    );
    begin(&shop, "ord_1", 1).await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(
        steps(&shop, "ord_1").await,
        "reserve done, capture running, ship pending"
    );
    assert_eq!(
        shop.state("ord_1").await,
        ("unknown".to_owned(), "processing".to_owned())
    );
    shop.much_later().await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(steps(&shop, "ord_1").await, SHIPPED);
    assert_eq!(
        shop.provider_control().list_order_charges("ord_1").len(),
        1,
        "the one whose answer was lost"
    );
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_carrier_that_is_down_for_hours_after_the_capture_gives_nothing_back() {
    let shop = ShopWithJobs::open("carrier down").await;
    shop.carrier
        .test_control_handle()
        .set_availability(EndpointAvailability::Unavailable);
    begin(&shop, "ord_1", 1).await;
    for _ in 0..5 {
        shop.run(BackgroundJob::Checkout).await;
        shop.much_later().await;
    }
    assert!(shop.carrier.test_control_handle().shipment_request_count() >= 5);
    assert_eq!(
        steps(&shop, "ord_1").await,
        "reserve done, capture done, ship running"
    );
    assert_eq!(status(&shop, "ord_1").await, "being prepared");
    assert_eq!(
        shop.provider_control().list_order_charges("ord_1")[0].refunded,
        0
    );
    sqlx::query("UPDATE saga_steps SET updated_at = updated_at - interval '6 hours'")
        .execute(&shop.pool)
        .await
        .unwrap();
    // Trying again and again is no movement: the console counts from the last one.
    shop.run(BackgroundJob::Checkout).await;
    let breaches = shop.breaches().await;
    assert!(
        breaches.len() == 1
            && breaches[0].contains("I13")
            && breaches[0].ends_with("waiting at ship"),
        "{breaches:?}"
    );
    shop.carrier
        .test_control_handle()
        .set_availability(EndpointAvailability::Up);
    shop.much_later().await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(steps(&shop, "ord_1").await, SHIPPED);
    assert_eq!(
        (shop.breaches().await, stock(&shop).await),
        (Vec::<String>::new(), 2)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_orchestrator_that_dies_after_any_step_makes_no_step_twice() {
    let shop = ShopWithJobs::open("checkout dies").await;
    let deaths = [
        ("ord_1", InjectedHangPoint::AfterReserve),
        ("ord_2", InjectedHangPoint::AfterCapture),
        ("ord_3", InjectedHangPoint::AfterShip),
    ];
    for (order, point) in deaths {
        begin(&shop, order, 1).await;
        shop.run_and_kill(BackgroundJob::Checkout, order, point)
            .await;
        assert_eq!(
            shop.run(BackgroundJob::Checkout).await.seen,
            0,
            "whoever died holds it for as long as a lease"
        );
        shop.much_later().await;
        shop.run(BackgroundJob::Checkout).await;
        assert_eq!(steps(&shop, order).await, SHIPPED, "{point:?}");
        assert_eq!(
            shop.provider_control().list_order_charges(order).len(),
            1,
            "{point:?}"
        );
        assert_eq!(
            shop.carrier
                .test_control_handle()
                .parcels_of_order(order)
                .len(),
            1,
            "{point:?}"
        );
    }
    assert_eq!(stock(&shop).await, 0);
    assert_eq!(shop.count("SELECT count(*) FROM shipments").await, 3);
    shop.provider_control()
        .set_mock_charge_behaviour("ord_4", MockChargeBehaviour::declined("card_declined"));
    sqlx::query("UPDATE stock SET free = 1")
        .execute(&shop.pool)
        .await
        .unwrap();
    begin(&shop, "ord_4", 1).await;
    shop.run_and_kill(
        BackgroundJob::Checkout,
        "ord_4",
        InjectedHangPoint::BeforeUndone,
    )
    .await;
    assert_eq!(
        steps(&shop, "ord_4").await,
        "reserve compensating, capture failed, ship pending"
    );
    shop.much_later().await;
    shop.run(BackgroundJob::Checkout).await;
    assert_eq!(
        (status(&shop, "ord_4").await, stock(&shop).await),
        (json!("cancelled"), 1)
    );
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn several_orchestrators_take_different_sagas() {
    let shop = ShopWithJobs::open("orchestrators").await;
    sqlx::query("UPDATE stock SET free = 100")
        .execute(&shop.pool)
        .await
        .unwrap();
    for n in 0..8 {
        begin(&shop, &format!("ord_{n}"), 1).await;
    }
    let passes =
        futures_util::future::join_all((0..3).map(|_| shop.run(BackgroundJob::Checkout))).await;
    assert_eq!(
        passes.iter().map(|tally| tally.changed).sum::<usize>(),
        8,
        "{passes:?}"
    );
    assert_eq!(stock(&shop).await, 92);
    assert_eq!(
        shop.count("SELECT count(*) FROM checkouts WHERE state = 'shipped'")
            .await,
        8
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM payments WHERE status = 'succeeded'")
            .await,
        8
    );
}
