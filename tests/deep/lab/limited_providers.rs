//! Providers that can do less: what cannot be known is UNKNOWN, nobody is charged twice, and the truth comes by webhook.

use demo::provider::{
    ChargeResponseDelivery, MockChargeBehaviour, ProviderFeatures, WebhookDeliveryMode,
    WebhookSendOrder,
};
use demo::service::{RecoveryAttemptResult, ServiceOptions};
use payments::ids::RecordId;
use payments::policy::ProviderGuarantees;
use payments::time::Seconds;

use super::shop_with_jobs::{ShopWithJobs, by_hand};

fn open(payment: &str) -> (String, String) {
    (payment.to_owned(), "processing".to_owned())
}

fn done(payment: &str) -> (String, String) {
    (payment.to_owned(), "done".to_owned())
}

/// A service that knows its provider reads no keys.
fn without_keys() -> ServiceOptions {
    ServiceOptions {
        terms: ProviderGuarantees {
            key_retention: None,
            settle: Seconds(2),
            escalate_after: None,
        },
        ..by_hand()
    }
}

/// How often the provider was asked to charge.
fn charges_asked(shop: &ShopWithJobs) -> usize {
    shop.provider_control()
        .access_log()
        .iter()
        .filter(|access| access.method == "POST" && access.path == "/v1/charges")
        .count()
}

#[tokio::test]
async fn without_keys_an_ordinary_day_is_an_ordinary_day() {
    let shop = ShopWithJobs::open_with(
        "no keys",
        ProviderFeatures::without_idempotency_keys(),
        without_keys(),
    )
    .await;
    assert_eq!(shop.pay("K-1", "ord_1", 500).await.code, 201);
    let again = shop.pay("K-1", "ord_1", 500).await;
    assert_eq!((again.code, again.replayed), (201, true));
    let charges = shop.provider_control().list_order_charges("ord_1");
    assert_eq!(
        (charges.len(), charges[0].idempotency_key.clone()),
        (1, None)
    );
}

#[tokio::test]
async fn without_keys_a_lost_answer_is_looked_up_and_never_sent_again() {
    let shop = ShopWithJobs::open_with(
        "no keys, lost",
        ProviderFeatures::without_idempotency_keys(),
        without_keys(),
    )
    .await;
    shop.provider_control().set_mock_charge_behaviour(
        "ord_1",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    );
    shop.provider_control().set_mock_charge_behaviour(
        "ord_2",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::NeverArrived,
            ..MockChargeBehaviour::default()
        },
    );
    for order in ["ord_1", "ord_2"] {
        assert_eq!(shop.pay(order, order, 500).await.code, 503);
    }
    for _ in 0..3 {
        shop.much_later().await;
        shop.pay("ord_1", "ord_1", 500).await;
        assert_eq!(shop.pay("ord_2", "ord_2", 500).await.code, 503);
        shop.much_later().await;
        let recovered = shop
            .service
            .recover_idempotency_record(&RecordId::new("shop-eu", "ord_2"))
            .await
            .unwrap();
        std::assert_matches!(recovered, RecoveryAttemptResult::Left(_));
    }
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(shop.state("ord_2").await, open("unknown"));
    assert_eq!(charges_asked(&shop), 2, "once each, whatever came back");
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}

#[tokio::test]
async fn without_look_up_the_payment_waits_for_the_webhook() {
    let shop = ShopWithJobs::open_with(
        "no lookup",
        ProviderFeatures::with_id_lookup_only(),
        by_hand(),
    )
    .await;
    shop.subscribe();
    shop.provider_control().set_mock_charge_behaviour(
        "ord_1",
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            notice: Some(WebhookDeliveryMode::Kept),
            ..MockChargeBehaviour::default()
        },
    );
    assert_eq!(shop.pay("K-1", "ord_1", 500).await.code, 503);
    for _ in 0..3 {
        shop.much_later().await;
        assert_eq!(shop.pay("K-1", "ord_1", 500).await.code, 503);
        shop.much_later().await;
        let recovered = shop
            .service
            .recover_idempotency_record(&RecordId::new("shop-eu", "K-1"))
            .await
            .unwrap();
        std::assert_matches!(recovered, RecoveryAttemptResult::Left(_));
    }
    assert_eq!(shop.state("ord_1").await, open("unknown"));
    shop.much_later().await;
    shop.provider_control()
        .send_withheld_webhooks("ord_1", WebhookSendOrder::AsHappened);
    shop.until(
        "SELECT count(*) FROM webhook_events WHERE applied_at IS NOT NULL",
        1,
    )
    .await;
    assert_eq!(shop.state("ord_1").await, done("succeeded"));
    assert_eq!(charges_asked(&shop), 1);
    assert_eq!(shop.breaches().await, Vec::<String>::new());
}
