//! One charge pays for one payment: another payment's charge is never adopted, whatever is asked or claimed.

use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use guard::action::RequestedAction;
use serde_json::{Value, json};

use super::is_done;
use crate::support::shop::{Shop, Stuck, by_hand, call, intended};

/// One order, two keys: the first was charged and its answer lost, the second never reached the provider.
async fn double_order(shop: &Shop) -> (Stuck, Stuck) {
    let lost = MockChargeBehaviour {
        answer: ChargeResponseDelivery::Lost,
        ..MockChargeBehaviour::default()
    };
    let never = MockChargeBehaviour {
        answer: ChargeResponseDelivery::NeverArrived,
        ..MockChargeBehaviour::default()
    };
    let charged = shop
        .stuck_as([("FIRST-AAAA".to_owned(), "ord_1".to_owned(), lost)].into_iter())
        .await
        .remove(0);
    let other = shop
        .stuck_as([("OTHER-BBBB".to_owned(), "ord_1".to_owned(), never)].into_iter())
        .await
        .remove(0);
    (charged, other)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_charge_of_the_orders_other_payment_is_never_adopted() {
    let mut shop = Shop::open("siblings", by_hand()).await;
    let (charged, other) = double_order(&shop).await;
    let login = shop.login("kim").await;
    let mut kim = shop.console("kim", &login).await;
    // The provider lists the charge by order: it is shown, and decides nothing.
    kim.look_up(&other).await;
    let record_facts = kim.read(&other).await;
    let seen = serde_json::to_value(&record_facts.evidence[0])
        .unwrap()
        .to_string();
    let charge = shop.provider_control().list_order_charges("ord_1")[0]
        .id
        .clone();
    assert!(seen.contains(&charge), "{seen}");
    let refused = kim
        .plan(RequestedAction::Resume, &other)
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("is for the same order"), "{refused}");
    // Its own record adopts it.
    assert!(is_done(&kim.resume(&charged).await));
    assert_eq!(
        shop.payments("ord_1").await,
        format!("succeeded {charge}, unknown -")
    );
    // And still not the other one, which now has a paid sibling.
    kim.look_up(&other).await;
    let refused = kim
        .plan(RequestedAction::Resume, &other)
        .await
        .unwrap_err()
        .to_string();
    // Once the settle time has passed, the refusal says how to end the record instead.
    let reasons = [
        "is for the same order",
        "Another payment has paid the order",
    ];
    assert!(reasons.iter().any(|why| refused.contains(why)), "{refused}");
    assert!(refused.contains(&charge), "{refused}");
    assert_eq!(shop.provider_control().list_order_charges("ord_1").len(), 1);
    assert!(shop.asked_by_consoles() >= 3);
    shop.close().await;
}

/// Everything an order for the other record has to say, with the charge of the first.
async fn forged_order(
    shop: &Shop,
    kim: &crate::support::shop::Console,
    other: &Stuck,
    evidence: &Value,
) -> Value {
    let record_facts = kim.read(other).await;
    let record = &record_facts.detail.record;
    json!({
        "action": "adopt", "environment": "demo", "operator": "kim", "scope": other.id.scope, "key": other.id.key,
        "version": record.version, "attempt": record.attempt, "plan_hash": "forged", "reason": "forged", "ticket": "INC-1",
        "evidence_id": evidence, "max_evidence_age_s": 300,
        "expect": {
            "payment_id": record.payment, "provider_ref": shop.provider_control().list_order_charges("ord_1")[0].id,
            "amount": other.amount, "currency": "EUR",
        },
    })
}

/// Evidence for the other record, sent straight to the function, that lists the charge under these names.
fn forged_evidence(shop: &Shop, other: &Stuck, reference: &Value, key: &Value) -> Value {
    let charge = shop
        .provider_control()
        .list_order_charges("ord_1")
        .remove(0);
    json!({
        "environment": "demo", "operator": "kim", "scope": other.id.scope, "key": other.id.key,
        "evidence": {
            "provider": "labpay", "started_at": "now",
            "outcome": "found", "definitive": false, "steps": [],
            "observed": [{
                "ref": charge.id, "reference": reference, "provider_key": key, "order": "ord_1", "class": "succeeded", "raw": "succeeded",
                "amount": charge.amount, "captured": charge.captured, "refunded": 0, "currency": "EUR", "live": false,
            }],
        },
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_order_sent_straight_to_the_function_does_not_adopt_it_either() {
    let mut shop = Shop::open("forged", by_hand()).await;
    let (charged, other) = double_order(&shop).await;
    let login = shop.login("kim").await;
    let mut kim = shop.console("kim", &login).await;
    let mut raw = shop.raw(&login).await;
    let payment = kim.read(&other).await.detail.record.payment;
    // What the provider really said: the charge carries the first payment's names.
    kim.look_up(&other).await;
    let honest = json!(kim.read(&other).await.evidence[0].id);
    let order = forged_order(&shop, &kim, &other, &honest).await;
    let order = intended(&mut raw, order).await;
    let answered = call(&mut raw, "do_adopt", &order).await;
    assert_eq!(answered.outcome, "refused", "{answered:?}");
    assert!(
        answered.why.contains("has this record's provider key"),
        "{answered:?}"
    );
    // The first payment gets what is its own.
    assert!(is_done(&kim.resume(&charged).await));
    // Now even evidence that lies about whose charge it is does not help: the charge is somebody's.
    let lies = [
        (json!(payment), Value::Null),
        (Value::Null, json!("pay:shop-eu:OTHER-BBBB")),
    ];
    for (reference, key) in lies {
        let evidence = call(
            &mut raw,
            "do_evidence",
            &forged_evidence(&shop, &other, &reference, &key),
        )
        .await;
        assert_eq!(evidence.outcome, "done", "{evidence:?}");
        let order = forged_order(&shop, &kim, &other, &evidence.read_back["evidence_id"]).await;
        let order = intended(&mut raw, order).await;
        let answered = call(&mut raw, "do_adopt", &order).await;
        assert_eq!(answered.outcome, "refused", "{answered:?}");
        assert!(
            answered.why.contains("already belongs to payment"),
            "{answered:?}"
        );
    }
    let charge = shop.provider_control().list_order_charges("ord_1")[0]
        .id
        .clone();
    assert_eq!(
        shop.payments("ord_1").await,
        format!("succeeded {charge}, unknown -")
    );
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_charge_that_only_a_record_remembers_is_somebodys_too() {
    let mut shop = Shop::open("remembered", by_hand()).await;
    let (charged, other) = double_order(&shop).await;
    let login = shop.login("kim").await;
    let kim = shop.console("kim", &login).await;
    let mut raw = shop.raw(&login).await;
    // The worker of the first got as far as `charged`: the record knows the charge, the payment does not yet.
    let charge = shop.provider_control().list_order_charges("ord_1")[0]
        .id
        .clone();
    shop
        .run(&format!(
            "UPDATE idempotency_keys SET recovery_point = 'charged', provider_ref = '{charge}' WHERE key = '{}'",
            charged.id.key
        ))
        .await;
    let payment = json!(kim.read(&other).await.detail.record.payment);
    let evidence = call(
        &mut raw,
        "do_evidence",
        &forged_evidence(&shop, &other, &payment, &Value::Null),
    )
    .await;
    let order = forged_order(&shop, &kim, &other, &evidence.read_back["evidence_id"]).await;
    let order = intended(&mut raw, order).await;
    let answered = call(&mut raw, "do_adopt", &order).await;
    assert_eq!(answered.outcome, "refused", "{answered:?}");
    assert!(
        answered
            .why
            .contains("is stored with record shop-eu FIRST-AAAA"),
        "{answered:?}"
    );
    assert_eq!(shop.payments("ord_1").await, "unknown -, unknown -");
    shop.close().await;
}
