//! The webhook inbox: believed only when signed, applied once, only over legal edges, whatever the order.

use std::time::Duration;

use demo::provider::{
    ChargeResponseDelivery, ChargeStatus, MockChargeBehaviour, WebhookDeliveryMode,
    WebhookSendOrder,
};
use demo::service::BackgroundJob;
use demo::service::InjectedHangPoint;
use serde_json::json;

use super::shop_with_jobs::{LIMIT, ShopWithJobs};

fn done(payment: &str) -> (String, String) {
    (payment.to_owned(), "done".to_owned())
}

fn open(payment: &str) -> (String, String) {
    (payment.to_owned(), "processing".to_owned())
}

/// Waits until the provider has delivered so many webhooks of an order.
async fn delivered(shop: &ShopWithJobs, order: &str, wanted: usize) {
    let look = async {
        while shop
            .provider_control()
            .webhook_deliveries()
            .iter()
            .filter(|delivery| delivery.order == order)
            .count()
            < wanted
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    assert!(
        tokio::time::timeout(LIMIT, look).await.is_ok(),
        "{:?}",
        shop.provider_control().webhook_deliveries()
    );
}

/// A payment whose answer was lost, so that only the provider's word can end it.
async fn lost(shop: &ShopWithJobs, order: &str, fate: MockChargeBehaviour) {
    shop.provider_control().set_mock_charge_behaviour(
        order,
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            notice: Some(WebhookDeliveryMode::Kept),
            ..fate
        },
    );
    assert_eq!(shop.pay(order, order, 500).await.code, 503);
    assert_eq!(shop.state(order).await, open("unknown"));
}

#[tokio::test]
async fn a_webhook_ends_what_nobody_could_tell() {
    let shop = ShopWithJobs::open("webhook ends").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    lost(
        &shop,
        "ord_2",
        MockChargeBehaviour::declined("card_declined"),
    )
    .await;
    shop.much_later().await;
    assert_eq!(
        shop.provider_control()
            .send_withheld_webhooks("ord_1", WebhookSendOrder::AsHappened),
        1
    );
    assert_eq!(
        shop.provider_control()
            .send_withheld_webhooks("ord_2", WebhookSendOrder::AsHappened),
        1
    );
    shop.until(
        "SELECT count(*) FROM webhook_events WHERE applied_at IS NOT NULL",
        2,
    )
    .await;
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(shop.state("ord_2").await, done("failed"));
    let replayed = shop.pay("ord_1", "ord_1", 500).await;
    assert_eq!((replayed.code, replayed.replayed), (201, true));
    assert_eq!(shop.provider_control().list_order_charges("ord_1").len(), 1);
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_webhook_waits_for_whoever_is_at_work() {
    let shop = ShopWithJobs::open("webhook waits").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    // The lease is put far away: a pod is at work, or a person holds the record.
    sqlx::query(
        "UPDATE idempotency_keys SET locked_until = clock_timestamp() + interval '1 hour', locked_by = 'operator:kim'",
    )
    .execute(&shop.pool)
    .await
    .unwrap();
    shop.provider_control()
        .send_withheld_webhooks("ord_1", WebhookSendOrder::AsHappened);
    delivered(&shop, "ord_1", 1).await;
    assert_eq!(
        shop.provider_control().webhook_deliveries()[0].answer,
        Some(200),
        "kept, not sent back"
    );
    shop.until(
        "SELECT count(*) FROM webhook_events WHERE applied_at IS NULL",
        1,
    )
    .await;
    assert_eq!(shop.run(BackgroundJob::Inbox).await.changed, 0);
    assert_eq!(shop.state("ord_1").await, open("unknown"));
    shop.much_later().await;
    assert_eq!(shop.run(BackgroundJob::Inbox).await.changed, 1);
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(shop.run(BackgroundJob::Inbox).await.seen, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_event_that_comes_often_is_applied_once() {
    let shop = ShopWithJobs::open("webhook twice").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    shop.much_later().await;
    for _ in 0..5 {
        shop.provider_control().resend_webhooks("ord_1");
    }
    delivered(&shop, "ord_1", 5).await;
    shop.run(BackgroundJob::Inbox).await;
    shop.until("SELECT count(*) FROM webhook_events", 5).await;
    assert_eq!(
        shop.count("SELECT count(DISTINCT event_id) FROM webhook_events")
            .await,
        1
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM webhook_events WHERE applied_at IS NOT NULL")
            .await,
        1
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM payment_transitions WHERE to_status = 'succeeded'")
            .await,
        1
    );
    assert_eq!(shop.count("SELECT count(*) FROM outbox").await, 1);
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn out_of_order_only_legal_edges_are_taken() {
    let shop = ShopWithJobs::open("webhook order").await;
    shop.subscribe();
    lost(
        &shop,
        "ord_1",
        MockChargeBehaviour {
            status: ChargeStatus::Pending,
            ..MockChargeBehaviour::default()
        },
    )
    .await;
    shop.provider_control()
        .resolve_open_charges("ord_1", ChargeStatus::Succeeded);
    shop.much_later().await;
    assert_eq!(
        shop.provider_control()
            .send_withheld_webhooks("ord_1", WebhookSendOrder::Backwards),
        2
    );
    delivered(&shop, "ord_1", 2).await;
    shop.until(
        "SELECT count(*) FROM webhook_events WHERE applied_at IS NULL",
        0,
    )
    .await;
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    // A paid order, and the provider says the opposite: nothing changes, and it stays to be seen.
    let payment = shop.count("SELECT count(*) FROM payment_transitions").await;
    let body = json!({"id": "evt_opposite", "type": "charge.failed", "data": {"object": {
        "id": shop.provider_control().list_order_charges("ord_1")[0].id, "reference": null, "status": "failed", "amount": 500, "currency": "EUR",
        "failure_code": "stolen_card"}}});
    assert_eq!(forge(&shop, &body, Forgery::None).await, 200);
    shop.run(BackgroundJob::Inbox).await;
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(
        shop.count("SELECT count(*) FROM payment_transitions").await,
        payment
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM webhook_events WHERE applied_at IS NULL AND signature_ok")
            .await,
        1
    );
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn an_event_of_an_unknown_payment_is_kept_until_there_is_one() {
    let shop = ShopWithJobs::open("webhook early").await;
    let payment = payment_id(&shop).await;
    let event = |id: &str, amount: i64| {
        json!({"id": id, "type": "charge.failed", "data": {"object": {
            "id": "ch_early", "reference": payment, "status": "failed", "amount": amount, "currency": "EUR",
            "failure_code": "card_declined"}}})
    };
    assert_eq!(
        forge(&shop, &event("evt_early", 500), Forgery::None).await,
        200
    );
    assert_eq!(
        forge(&shop, &event("evt_other_amount", 501), Forgery::None).await,
        200
    );
    assert_eq!(
        shop.run(BackgroundJob::Inbox).await,
        demo::service::JobRunSummary {
            seen: 2,
            changed: 0
        }
    );
    shop.provider_control().set_mock_charge_behaviour(
        "ord_1",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::NeverArrived,
            ..MockChargeBehaviour::default()
        },
    );
    assert_eq!(shop.pay("K-1", "ord_1", 500).await.code, 503);
    shop.much_later().await;
    assert_eq!(
        shop.run(BackgroundJob::Inbox).await,
        demo::service::JobRunSummary {
            seen: 2,
            changed: 1
        }
    );
    assert_eq!(shop.state("ord_1").await, done("failed"));
}

/// The id the payment of key K-1 will have: made elsewhere by the same service.
async fn payment_id(shop: &ShopWithJobs) -> String {
    let twin = ShopWithJobs::open("webhook twin").await;
    twin.pay("K-1", "ord_1", 500).await;
    let id = sqlx::query_scalar("SELECT id FROM payments")
        .fetch_one(&twin.pool)
        .await
        .unwrap();
    assert_eq!(shop.count("SELECT count(*) FROM payments").await, 0);
    id
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Forgery {
    None,
    NoSignature,
    OtherBody,
    Old,
}

/// Delivers an event by hand, as the provider would sign it, or as somebody else would.
async fn forge(shop: &ShopWithJobs, event: &serde_json::Value, forgery: Forgery) -> u16 {
    let body = event.to_string();
    let signed = match forgery {
        Forgery::None => Some(demo::provider::webhook_signature(0, body.as_bytes())),
        Forgery::NoSignature => None,
        Forgery::OtherBody => Some(demo::provider::webhook_signature(0, b"{}")),
        Forgery::Old => Some(demo::provider::webhook_signature(86_400, body.as_bytes())),
    };
    let mut request = shop.client.post(&shop.service.webhook_urls()[0]).body(body);
    if let Some(signature) = signed {
        request = request.header("lab-signature", signature);
    }
    request.send().await.unwrap().status().as_u16()
}

#[tokio::test]
async fn nobody_else_can_speak_for_the_provider() {
    let shop = ShopWithJobs::open("webhook forged").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    shop.much_later().await;
    let charge = shop.provider_control().list_order_charges("ord_1")[0].clone();
    let event = json!({"id": "evt_forged", "type": "charge.succeeded", "data": {"object": charge}});
    for forgery in [Forgery::NoSignature, Forgery::OtherBody, Forgery::Old] {
        assert_eq!(forge(&shop, &event, forgery).await, 400, "{forgery:?}");
    }
    let rubbish =
        json!({"id": "\u{202e}\u{0000}x".repeat(100), "type": "x", "data": {"object": charge}});
    assert_eq!(forge(&shop, &rubbish, Forgery::NoSignature).await, 400);
    assert_eq!(forge(&shop, &json!([1]), Forgery::NoSignature).await, 400);
    assert_eq!(forge(&shop, &json!([1]), Forgery::None).await, 400);
    assert_eq!(
        forge(&shop, &json!("x".repeat(100_000)), Forgery::None).await,
        413
    );
    assert_eq!(shop.state("ord_1").await, open("unknown"));
    assert_eq!(
        shop.count(
            "SELECT count(*) FROM webhook_events WHERE NOT signature_ok AND applied_at IS NULL"
        )
        .await,
        5
    );
    assert_eq!(
        shop.run(BackgroundJob::Inbox).await.seen,
        0,
        "noise is not retried"
    );
    // Noise under the name of a real event that waits does not hide it from the console.
    let early = json!({"id": "evt_real", "type": "charge.succeeded", "data": {"object": {
        "id": "ch_nobody", "reference": "pay_nobody", "status": "succeeded", "amount": 500, "currency": "EUR"}}});
    assert_eq!(forge(&shop, &early, Forgery::NoSignature).await, 400);
    assert_eq!(forge(&shop, &early, Forgery::None).await, 200);
    assert_eq!(shop.waiting_webhooks().await, 1);
}

#[tokio::test]
async fn a_lost_webhook_is_lost_and_a_late_one_is_late() {
    let shop = ShopWithJobs::open("webhook lost").await;
    shop.subscribe();
    shop.provider_control().set_mock_charge_behaviour(
        "ord_1",
        MockChargeBehaviour {
            notice: Some(WebhookDeliveryMode::Lost),
            ..MockChargeBehaviour::default()
        },
    );
    shop.provider_control().set_mock_charge_behaviour(
        "ord_2",
        MockChargeBehaviour {
            notice: Some(WebhookDeliveryMode::Late(Duration::from_millis(300))),
            ..MockChargeBehaviour::default()
        },
    );
    shop.provider_control().set_mock_charge_behaviour(
        "ord_3",
        MockChargeBehaviour {
            notice: Some(WebhookDeliveryMode::Twice),
            ..MockChargeBehaviour::default()
        },
    );
    for order in ["ord_1", "ord_2", "ord_3"] {
        assert_eq!(shop.pay(order, order, 500).await.code, 201);
    }
    delivered(&shop, "ord_2", 1).await;
    delivered(&shop, "ord_3", 2).await;
    assert!(
        shop.provider_control()
            .webhook_deliveries()
            .iter()
            .all(|delivery| delivery.order != "ord_1")
    );
    assert_eq!(shop.provider_control().resend_webhooks("ord_1"), 1);
    delivered(&shop, "ord_1", 1).await;
    shop.run(BackgroundJob::Inbox).await;
    assert_eq!(
        shop.count(
            "SELECT count(DISTINCT event_id) FROM webhook_events WHERE applied_at IS NOT NULL"
        )
        .await,
        3
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_that_is_down_gets_it_from_the_next_one() {
    let mut shop = ShopWithJobs::open("webhook pods").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    shop.much_later().await;
    shop.service.kill_pod(0);
    shop.provider_control()
        .send_withheld_webhooks("ord_1", WebhookSendOrder::AsHappened);
    shop.until(
        "SELECT count(*) FROM webhook_events WHERE applied_at IS NOT NULL",
        1,
    )
    .await;
    // The provider notes an answer only after the pod has committed.
    delivered(&shop, "ord_1", 2).await;
    let tries = shop.provider_control().webhook_deliveries();
    assert_eq!(
        (tries[0].answer, tries.last().unwrap().answer),
        (None, Some(200))
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_that_dies_while_it_applies_leaves_it_to_the_next() {
    let mut shop = ShopWithJobs::open("webhook dies").await;
    shop.subscribe();
    lost(&shop, "ord_1", MockChargeBehaviour::default()).await;
    shop.much_later().await;
    shop.stalls
        .hang_next_request_for_order("ord_1", InjectedHangPoint::BeforeFinish);
    shop.provider_control()
        .send_withheld_webhooks("ord_1", WebhookSendOrder::AsHappened);
    assert!(shop.stalls.wait_until_request_hangs("ord_1", LIMIT).await);
    shop.service.kill_pod(0);
    shop.stalls.remove_hang_point("ord_1");
    delivered(&shop, "ord_1", 2).await;
    assert_eq!(
        shop.count("SELECT count(*) FROM webhook_events WHERE applied_at IS NOT NULL")
            .await,
        0
    );
    assert_eq!(shop.state("ord_1").await, open("unknown"));
    shop.much_later().await;
    assert_eq!(shop.run(BackgroundJob::Inbox).await.changed, 1);
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(shop.count("SELECT count(*) FROM outbox").await, 1);
    assert_eq!(shop.provider_control().list_order_charges("ord_1").len(), 1);
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}
