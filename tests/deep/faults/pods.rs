//! The service's side: a pod is ended in the middle of a payment, the pod that recovers it is ended too, and the
//! client, who only comes again, gets the one answer for one charge.

use std::time::Duration;

use demo::service::{InjectedHangPoint, ServiceOptions};
use serde_json::json;

use crate::support::PATIENCE;
use crate::support::shop::{Shop, Stuck, by_hand};

/// Where the first pod is ended, and where the one that recovers.
const ENDS: &[(InjectedHangPoint, InjectedHangPoint)] = &[
    // Nothing was sent: the recovery looks, and charges with the same key.
    (
        InjectedHangPoint::BeforeCall,
        InjectedHangPoint::BeforeLookUp,
    ),
    (InjectedHangPoint::BeforeCall, InjectedHangPoint::BeforeCall),
    (
        InjectedHangPoint::BeforeCall,
        InjectedHangPoint::BeforeSaving,
    ),
    (
        InjectedHangPoint::BeforeCall,
        InjectedHangPoint::BeforeFinish,
    ),
    // Charged, and nothing of it written: the recovery finds the charge.
    (
        InjectedHangPoint::BeforeSaving,
        InjectedHangPoint::BeforeLookUp,
    ),
    (
        InjectedHangPoint::BeforeSaving,
        InjectedHangPoint::BeforeFinish,
    ),
    // Charged, and the ref written: the recovery verifies it.
    (
        InjectedHangPoint::BeforeFinish,
        InjectedHangPoint::BeforeLookUp,
    ),
    (
        InjectedHangPoint::BeforeFinish,
        InjectedHangPoint::BeforeFinish,
    ),
];

/// Every record is paid for at this pod, and hangs at its point; then the pod is ended.
async fn ended(shop: &mut Shop, pod: usize, records: &[(Stuck, InjectedHangPoint)]) {
    let stalls = shop.service.hang_injection_handle();
    let client = reqwest::Client::builder()
        .no_proxy()
        .build()
        .expect("a client");
    let url = format!("{}/payments", shop.service.pod(pod).expect("a pod").url());
    for (record, point) in records {
        stalls.hang_next_request_for_order(&record.order, *point);
        let body = json!({"order_id": record.order, "amount": record.amount, "currency": "EUR", "customer_id": format!("cus_{}", record.order)});
        let request = client
            .post(&url)
            .header("idempotency-key", record.id.key.as_str())
            .header("x-scope", record.id.scope.as_str())
            .json(&body);
        // Nobody answers it: the pod is ended first.
        tokio::spawn(request.send());
    }
    for (record, point) in records {
        assert!(
            stalls
                .wait_until_request_hangs(&record.order, PATIENCE)
                .await,
            "{} comes to {point:?}",
            record.order
        );
    }
    shop.service.kill_pod(pod);
    for (record, _) in records {
        stalls.remove_hang_point(&record.order);
        shop.until_expired(&record.id).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_and_the_pod_that_recovers_are_ended_and_one_charge_is_made() {
    let mut shop = Shop::open(
        "pods ended",
        ServiceOptions {
            lease: Duration::from_secs(4),
            ..by_hand()
        },
    )
    .await;
    let records = |which: fn(&(InjectedHangPoint, InjectedHangPoint)) -> InjectedHangPoint| -> Vec<(Stuck, InjectedHangPoint)> {
        let record = |nth: usize| Stuck {
            id: payments::ids::RecordId::new("shop-eu", format!("POD{nth}-ABCD")),
            order: format!("ord_pod_{nth}"),
            amount: 4_250,
        };
        ENDS.iter()
            .enumerate()
            .map(|(nth, ends)| (record(nth), which(ends)))
            .collect()
    };
    ended(&mut shop, 0, &records(|ends| ends.0)).await;
    ended(&mut shop, 1, &records(|ends| ends.1)).await;
    shop.service
        .restart_pod(1)
        .await
        .expect("the pod comes back");
    for ((record, _), ends) in records(|ends| ends.0).iter().zip(ENDS) {
        let insisting = async {
            while shop.pay(1, record).await != Some(201) {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(PATIENCE, insisting)
            .await
            .unwrap_or_else(|_| panic!("{ends:?}: no final answer"));
        let charges = shop.provider_control().list_order_charges(&record.order);
        assert_eq!(charges.len(), 1, "{ends:?}: {charges:?}");
        assert_eq!(
            shop.payments(&record.order).await,
            format!("succeeded {}", charges[0].id),
            "{ends:?}"
        );
        let taken = format!(
            "SELECT attempt::bigint FROM idempotency_keys WHERE key = '{}' AND status = 'done'",
            record.id.key
        );
        assert_eq!(
            shop.number(&taken).await,
            3,
            "{ends:?}: taken by each of the two, and by the one that finished"
        );
    }
    println!(
        "{} records, two pods ended on each: one charge each",
        ENDS.len()
    );
    shop.close().await;
}
