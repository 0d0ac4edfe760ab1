//! Settlement: every report is imported once and whole, and says how it compares with the books.

use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour, ProviderFeatures};
use demo::service::BackgroundJob;

use super::shop_with_jobs::{ShopWithJobs, by_hand};

/// What the last report came to.
async fn output(shop: &ShopWithJobs) -> String {
    let output = "SELECT what FROM service_events WHERE who = 'reconcile' ORDER BY id DESC LIMIT 1";
    sqlx::query_scalar(output)
        .fetch_one(&shop.pool)
        .await
        .unwrap()
}

#[tokio::test]
async fn payment_rows_that_agree_are_accounted_for_and_a_report_is_imported_once() {
    let shop = ShopWithJobs::open("settled").await;
    for n in 0..3 {
        assert_eq!(
            shop.pay(&format!("K-{n}"), &format!("ord_{n}"), 500)
                .await
                .code,
            201
        );
    }
    assert_eq!(
        shop.run(BackgroundJob::Reconcile).await.seen,
        0,
        "no report is closed yet"
    );
    shop.provider_control().close_settlement_report().unwrap();
    assert_eq!(
        shop.provider_control().close_settlement_report(),
        None,
        "nothing moved since"
    );
    assert_eq!(shop.run(BackgroundJob::Reconcile).await.seen, 3);
    assert_eq!(
        shop.run(BackgroundJob::Reconcile).await.seen,
        0,
        "a report is imported once"
    );
    assert_eq!(output(&shop).await, "settlement: all accounted for");
    assert_eq!(shop.breaches().await, Vec::<String>::new());
    shop.pay("K-9", "ord_9", 500).await;
    shop.provider_control().close_settlement_report().unwrap();
    assert_eq!(
        shop.run(BackgroundJob::Reconcile).await.seen,
        1,
        "only what is new"
    );
    assert_eq!(shop.count("SELECT count(*) FROM settlement_lines").await, 4);
}

#[tokio::test]
async fn what_differs_is_counted_by_its_kind_and_left_to_a_person() {
    let shop = ShopWithJobs::open_with(
        "differences",
        ProviderFeatures::without_idempotency_keys(),
        by_hand(),
    )
    .await;
    let twice = shop.pay("K-1", "ord_twice", 500).await;
    // The same request reaches the provider once more, from wherever: it reads no keys and charges.
    let body = serde_json::json!({"order_id": "ord_twice", "reference": twice.body["payment_id"], "amount": 500, "currency": "EUR"});
    let sent = shop
        .client
        .post(format!("{}/v1/charges", shop.provider.url()))
        .json(&body)
        .send()
        .await
        .unwrap();
    assert_eq!(sent.status(), 201);
    shop.pay("K-2", "ord_amount", 500).await;
    sqlx::query("UPDATE payments SET amount = 400 WHERE order_id = 'ord_amount'")
        .execute(&shop.pool)
        .await
        .unwrap();
    shop.provider_control()
        .create_orphan_charge("ord_orphan", 300, "EUR");
    shop.provider_control().set_mock_charge_behaviour(
        "ord_open",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    );
    assert_eq!(
        shop.pay("K-3", "ord_open", 500).await.code,
        503,
        "open: no difference yet"
    );
    shop.provider_control().close_settlement_report().unwrap();
    shop.run(BackgroundJob::Reconcile).await;
    assert_eq!(
        output(&shop).await,
        "settlement: 1 amount, 1 duplicate, 1 orphan"
    );
    assert!(
        shop.provider_control()
            .list_order_charges("ord_orphan")
            .iter()
            .all(|charge| charge.refunded == 0)
    );
}
