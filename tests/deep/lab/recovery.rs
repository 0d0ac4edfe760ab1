//! What nobody of the service does: send a call too late, rely on a key too long, finish what is not certain.

use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use demo::service::{InjectedHangPoint, RecoveryAttemptResult, RecoveryWorkerMode, ServiceOptions};
use payments::policy::ProviderGuarantees;

use crate::support::PATIENCE;
use crate::support::retry_approval::{brisk, brisk_service, never_arrived};
use crate::support::shop::{Shop, Stuck};

async fn one(shop: &Shop, fate: MockChargeBehaviour) -> Stuck {
    shop.stuck_as([("ONE-ABCD".to_owned(), "ord_one".to_owned(), fate)].into_iter())
        .await
        .remove(0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_that_slept_past_its_lease_sends_nothing() {
    let shop = Shop::open("asleep", brisk_service()).await;
    let stuck = one(&shop, never_arrived()).await;
    shop.provider_control()
        .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
    shop.service
        .hang_injection_handle()
        .hang_next_request_for_order(&stuck.order, InjectedHangPoint::BeforeCall);
    let waking = async {
        assert!(
            shop.service
                .hang_injection_handle()
                .wait_until_request_hangs(&stuck.order, PATIENCE)
                .await,
            "the pod is about to charge"
        );
        shop.until_expired(&stuck.id).await;
        // Somebody else may take the record now, and does not know that the pod will wake.
        assert!(
            shop.provider_control()
                .list_order_charges(&stuck.order)
                .is_empty()
        );
        shop.service
            .hang_injection_handle()
            .wake_hanging_worker(&stuck.order);
    };
    let (code, ()) = tokio::join!(shop.pay(0, &stuck), waking);
    assert_eq!(code, Some(409));
    assert!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .is_empty(),
        "it woke and sent nothing"
    );
    let calls =
        "SELECT count(*) FROM provider_calls WHERE purpose = 'charge' AND finished_at IS NULL";
    assert_eq!(shop.number(calls).await, 0, "and says so");
    assert_eq!(crate::deep::races::insist(&shop, &stuck).await, 201);
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .len(),
        1
    );
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_the_provider_may_have_forgotten_is_not_charged_with() {
    let shop = Shop::open("an old key", brisk_service()).await;
    let stuck = one(&shop, never_arrived()).await;
    shop.provider_control()
        .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
    // The record was made again a moment ago; an old request still knows the key.
    shop.run("UPDATE api_requests SET at = at - interval '23 hours' - interval '1 minute'")
        .await;
    assert_eq!(shop.pay(0, &stuck).await, Some(503));
    assert!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .is_empty()
    );
    let why = "SELECT outcome FROM payment_attempts ORDER BY id DESC LIMIT 1";
    assert_eq!(
        shop.text(why).await,
        "nothing was sent: the idempotency key may have expired at the provider"
    );
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_recovery_pass_charges_only_what_is_proven_absent() {
    let shop = Shop::open(
        "the sweep",
        ServiceOptions {
            recoverer: RecoveryWorkerMode::On,
            ..brisk_service()
        },
    )
    .await;
    let stuck = one(&shop, never_arrived()).await;
    shop.provider_control()
        .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
    let done = "SELECT count(*) FROM payments WHERE status = 'succeeded'";
    shop.until(done, 1).await;
    crate::deep::races::paid_once(&shop, &stuck).await;
    // It looked twice before it took the record, which it took once.
    let looked = "SELECT count(*) FROM provider_calls c, payment_attempts a \
        WHERE c.purpose = 'lookup' AND a.worker = 'recoverer' AND c.at < a.started_at";
    assert!(shop.number(looked).await >= 2);
    let left = "SELECT what FROM service_events WHERE what LIKE 'skipped %' ORDER BY id LIMIT 1";
    let left = shop.text(left).await;
    assert!(
        left.starts_with("skipped shop-eu ONE-ABCD: row 15: NOT FOUND once."),
        "{left}"
    );
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_person_has_to_judge_is_left_as_it_was() {
    let shop = Shop::open("left", brisk_service()).await;
    let stuck = one(
        &shop,
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    )
    .await;
    shop.provider_control()
        .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
    shop.charge_with("a-client-with-a-key-of-its-own", &stuck)
        .await;
    let version = "SELECT unstuck.service_version('shop-eu', 'ONE-ABCD')";
    let before = shop.text(version).await;
    let left = shop
        .service
        .recover_idempotency_record(&stuck.id)
        .await
        .unwrap();
    let RecoveryAttemptResult::Left(why) = &left else {
        panic!("{left:?}")
    };
    assert!(why.starts_with("row 8: This is a double charge"), "{why}");
    assert_eq!(shop.text(version).await, before, "not even taken");
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_provider_that_promises_nothing_is_charged_once_by_a_key() {
    let (policy, terms) = brisk();
    let terms = ProviderGuarantees {
        key_retention: None,
        ..terms
    };
    let shop = Shop::open(
        "no promise",
        ServiceOptions {
            policy,
            terms,
            ..brisk_service()
        },
    )
    .await;
    let stuck = one(&shop, never_arrived()).await;
    shop.provider_control()
        .set_mock_charge_behaviour(&stuck.order, MockChargeBehaviour::default());
    assert_eq!(shop.pay(0, &stuck).await, Some(503));
    assert!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .is_empty(),
        "the first call may still be under way"
    );
    shop.close().await;
}
