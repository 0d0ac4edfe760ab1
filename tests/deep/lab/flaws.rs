//! What payment services do wrong does the harm it is said to do: each flaw alone, or with the one it needs.

use std::time::Duration;

use demo::service::BackgroundJob;
use demo::service::{ServiceFlaw, ServiceFlawSet, ServiceOptions};
use serde_json::json;

use super::shop::{Shop, by_hand};

/// A service with these flaws; it waits for its provider as long as the tests let it.
async fn shop(flaws: &'static [ServiceFlaw]) -> Shop {
    open("a flawed service", patient(ServiceFlawSet(flaws))).await
}

async fn open(name: &str, options: ServiceOptions) -> Shop {
    Shop::open(name, options).await
}

fn patient(conduct: ServiceFlawSet) -> ServiceOptions {
    ServiceOptions {
        conduct,
        lease: Duration::from_mins(10),
        provider_timeout: Duration::from_mins(1),
        ..by_hand()
    }
}

const SUCCEEDED: &str = "SELECT count(*) FROM payments WHERE status = 'succeeded'";

#[tokio::test]
async fn without_a_fingerprint_another_amount_gets_the_old_answer() {
    let shop = shop(&[ServiceFlaw::NoFingerprint]).await;
    shop.pay(0, "K", "ord", 100).await.unwrap();
    let other = shop.pay(1, "K", "ord", 250).await.unwrap();
    assert_eq!(
        (other.code, other.replayed, &other.body["amount"]),
        (201, true, &json!(100))
    );
}

#[tokio::test]
async fn a_fingerprint_over_the_time_refuses_an_honest_retry() {
    let shop = shop(&[ServiceFlaw::TightFingerprint]).await;
    assert_eq!(shop.pay(0, "K", "ord", 100).await.unwrap().code, 201);
    assert_eq!(shop.pay(0, "K", "ord", 100).await.unwrap().code, 422);
    // So the client makes a new key, and nothing remembers the first.
    shop.provider_control().expire_idempotency_keys();
    assert_eq!(shop.pay(0, "K2", "ord", 100).await.unwrap().code, 201);
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        2
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_lease_nobody_ever_goes_on() {
    let mut shop = shop(&[ServiceFlaw::NoLease]).await;
    shop.dies_after_the_charge("K", "ord", 100).await;
    shop.an_hour_passes().await;
    for _ in 0..3 {
        assert_eq!(shop.pay(0, "K", "ord", 100).await.unwrap().code, 409);
    }
    assert_eq!(shop.record("K").await.0, "processing");
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        1
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_short_lease_puts_two_workers_on_one_charge() {
    let shop = shop(&[ServiceFlaw::ShortLease]).await;
    shop.provider_control().block_charge_requests("ord");
    let both = async {
        assert!(
            shop.provider_control()
                .wait_for_blocked_requests("ord", 1, Duration::from_mins(1))
                .await
        );
        shop.an_hour_passes().await;
        let second = shop.pay(1, "K", "ord", 100).await.unwrap();
        shop.provider_control().unblock_charge_requests("ord");
        second.code
    };
    let (first, second) = tokio::join!(shop.pay(0, "K", "ord", 100), both);
    // The provider key keeps it to one charge, and the attempt keeps the former owner from writing.
    assert_eq!((first.unwrap().code, second), (409, 503));
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        1
    );
    let short = "SELECT count(*) FROM payment_attempts WHERE lease_until - started_at < interval '1 minute'";
    assert_eq!(shop.count(short).await, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_provider_key_a_dead_pod_is_a_second_charge() {
    let mut shop = shop(&[ServiceFlaw::NoProviderKey]).await;
    shop.dies_after_the_charge("K", "ord", 100).await;
    shop.an_hour_passes().await;
    assert_eq!(shop.pay(0, "K", "ord", 100).await.unwrap().code, 201);
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        2
    );
    assert_eq!(
        shop.count("SELECT count(*) FROM provider_calls WHERE provider_key IS NOT NULL")
            .await,
        0
    );
}

#[tokio::test]
async fn a_time_out_taken_for_a_failure_is_a_second_charge_under_a_new_key() {
    let conduct = ServiceFlawSet(&[ServiceFlaw::TimeoutAsFailed]);
    let shop = open(
        "timeout",
        ServiceOptions {
            conduct,
            ..by_hand()
        },
    )
    .await;
    shop.provider_control().block_charge_requests("ord");
    let first = shop.pay(0, "K", "ord", 100).await.unwrap();
    assert_eq!(
        (first.code, &first.body["error"]["code"]),
        (402, &json!("provider_timeout"))
    );
    assert!(
        shop.provider_control()
            .wait_for_blocked_requests("ord", 1, Duration::from_mins(1))
            .await
    );
    shop.provider_control().unblock_charge_requests("ord");
    assert_eq!(shop.pay_when_free(0, "K2", "ord", 100).await.code, 201);
    assert!(
        shop.provider_control()
            .wait_for_charge("ord", Duration::from_mins(1))
            .await
    );
    assert_eq!(
        shop.provider_control().list_order_charges("ord").len(),
        2,
        "the first was only slow"
    );
    assert_eq!(shop.record("K").await.3, "failed");
}

#[tokio::test]
async fn a_global_key_answers_one_tenant_with_anothers_payment() {
    let shop = shop(&[ServiceFlaw::GlobalKey]).await;
    let theirs = shop
        .pay_as("shop-jp", 0, "1001", "1001", 100)
        .await
        .unwrap();
    let leaked = shop
        .pay_as("partner-fit", 1, "1001", "1001", 100)
        .await
        .unwrap();
    assert_eq!(
        (leaked.code, leaked.replayed, &leaked.body),
        (201, true, &theirs.body)
    );
    let noted =
        "SELECT count(*) FROM api_requests WHERE answered_scope <> scope AND scope = 'partner-fit'";
    assert_eq!(shop.count(noted).await, 1);
}

#[tokio::test]
async fn a_record_that_expires_too_early_is_a_second_charge() {
    let shop = shop(&[ServiceFlaw::ShortTtl]).await;
    shop.pay(0, "K", "ord", 100).await.unwrap();
    shop.an_hour_passes().await;
    shop.service
        .background_jobs()
        .run_once(BackgroundJob::Cron)
        .await
        .unwrap();
    // The provider's memory is no longer than ours.
    shop.provider_control().expire_idempotency_keys();
    let late = shop.pay(0, "K", "ord", 100).await.unwrap();
    assert_eq!((late.code, late.replayed), (201, false));
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        2
    );
    assert_eq!(
        shop.count(SUCCEEDED).await,
        2,
        "nothing refuses a second succeeded payment of the order"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cron_that_deletes_charges_again_unless_the_provider_knows_the_key() {
    for (flaws, code, charges) in [
        (
            &[ServiceFlaw::CronDeletesKeys, ServiceFlaw::NoProviderKey][..],
            201,
            2,
        ),
        // The same key with another payment's reference: the provider refuses, and the payment stays UNKNOWN.
        (&[ServiceFlaw::CronDeletesKeys], 503, 1),
    ] {
        let mut shop = shop(flaws).await;
        shop.dies_after_the_charge("K", "ord", 100).await;
        shop.an_hour_passes().await;
        shop.service
            .background_jobs()
            .run_once(BackgroundJob::Cron)
            .await
            .unwrap();
        let cron = "SELECT count(*) FROM service_events WHERE kind = 'sweeper' AND what = 'removed 1 stuck keys'";
        assert_eq!(shop.count("SELECT count(*) FROM idempotency_keys").await, 0);
        assert_eq!(
            shop.count(cron).await,
            1,
            "once, by whichever run came first"
        );
        assert_eq!(
            shop.pay(0, "K", "ord", 100).await.unwrap().code,
            code,
            "{flaws:?}"
        );
        assert_eq!(
            shop.provider_control()
                .count_succeeded_or_open_charges("ord"),
            charges,
            "{flaws:?}"
        );
    }
}

#[tokio::test]
async fn a_key_per_attempt_is_a_second_charge_at_the_best_service() {
    let conduct = ServiceFlawSet(&[ServiceFlaw::KeyPerAttempt]);
    let shop = open(
        "client",
        ServiceOptions {
            conduct,
            ..by_hand()
        },
    )
    .await;
    shop.provider_control().block_charge_requests("ord");
    let first = conduct.client_key_for_attempt("7Q4K-91DM-X2PZ", 0);
    let retry = conduct.client_key_for_attempt("7Q4K-91DM-X2PZ", 1);
    assert_eq!(shop.pay(0, &first, "ord", 100).await.unwrap().code, 503);
    assert!(
        shop.provider_control()
            .wait_for_blocked_requests("ord", 1, Duration::from_mins(1))
            .await
    );
    shop.provider_control().unblock_charge_requests("ord");
    assert_eq!(shop.pay_when_free(1, &retry, "ord", 100).await.code, 201);
    assert!(
        shop.provider_control()
            .wait_for_charge("ord", Duration::from_mins(1))
            .await
    );
    assert_eq!(shop.provider_control().list_order_charges("ord").len(), 2);
    // The service is the correct one: it holds the books to one payment, and the first stays for a person.
    assert_eq!(shop.count(SUCCEEDED).await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_stored_after_the_charge_lets_everybody_charge() {
    let options = patient(ServiceFlawSet(&[
        ServiceFlaw::NoProviderKey,
        ServiceFlaw::StoredAfter,
    ]));
    options.meetings.pause_requests_until_all_arrive("ord", 2);
    let shop = open("stored after", options).await;
    let (one, two) = tokio::join!(shop.pay(0, "K", "ord", 100), shop.pay(1, "K", "ord", 100));
    assert_eq!((one.unwrap().code, two.unwrap().code), (201, 201));
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord"),
        2
    );
    assert_eq!(shop.count(SUCCEEDED).await, 2);
    assert_eq!(
        shop.count("SELECT count(*) FROM idempotency_keys").await,
        1,
        "only one of them is remembered"
    );
}
