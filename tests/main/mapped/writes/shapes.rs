//! The rows that real services leave behind when they die.

use super::{FAILS_PAYMENT, apply, assert_refused, mapping, orders, payments, plan_all, shop};

const EVENTS: &str = "SELECT count(*) FROM shop.events";
const RESPONSE: &str = "SELECT phase || ' ' || code FROM shop.requests WHERE token = 'k-1'";

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_payment_gets_its_response_and_no_second_event() {
    let mut service = Box::pin(shop("", &mapping(), 2)).await;
    let finished = "UPDATE shop.charges SET state = 'paid', psp_id = 'ch_1' WHERE token = 'k-1';
        UPDATE shop.baskets SET state = 'paid' WHERE id = 'b-1';
        INSERT INTO shop.events (charge, topic) SELECT id, 'paid' FROM shop.charges WHERE token = 'k-1';
        UPDATE shop.charges SET state = 'declined' WHERE token = 'k-2'";
    service.ground.run(finished).await;
    let withheld = service.json(&["resume", "acme", "k-2", "--act"]);
    assert_eq!(
        withheld["steps"][0]["correction"], "failed_row",
        "{withheld}"
    );
    assert!(withheld["plan"].is_null(), "{withheld}");

    apply(&service, &plan_all(&service), &["done"]);
    assert_eq!(service.ground.text(RESPONSE).await, "over 201");
    assert_eq!(service.ground.number(EVENTS).await, 1);
    assert_eq!(orders(&mut service).await, "paid 1, open 1");
}

const RETRY: &str = "INSERT INTO shop.charges (tenant, token, basket, cents, currency, state, made) \
    SELECT tenant, token, basket, cents, currency, state, made + interval '1 second' FROM shop.charges WHERE token = 'k-1'";

#[tokio::test(flavor = "multi_thread")]
async fn one_of_the_rows_that_retries_inserted_is_paid() {
    let mut service = Box::pin(shop("", &mapping(), 1)).await;
    service.ground.run(RETRY).await;
    apply(&service, &plan_all(&service), &["done"]);
    assert_eq!(payments(&mut service).await, "new paid");
    assert_refused(&service, "k-1", "is still PENDING");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_whose_provider_key_the_charge_has_is_paid() {
    let own_keys = mapping()
        .replace(r#"provider_key = { template = "pay:{scope}:{key}" }"#, "")
        .replace(
            r#"provider_ref = "psp_id""#,
            "provider_ref = 'psp_id'\nprovider_key = { template = 'pay:acme:{payment}' }",
        );
    let mut service = Box::pin(super::Service::altered(super::CHANGES, &own_keys)).await;
    super::crash(&mut service, 1).await;
    service.ground.run(RETRY).await;
    service.provider.charge_order("ch_1", "1", "b-1", 2500);
    service.provider.backdate(60);

    apply(&service, &plan_all(&service), &["done"]);
    assert_eq!(payments(&mut service).await, "paid new");
    assert_eq!(service.ground.text(RESPONSE).await, "over 201");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decline_needs_no_payment_row() {
    let mut service = Box::pin(shop("", &mapping().replace(FAILS_PAYMENT, ""), 0)).await;
    for n in 1..=2 {
        super::crash(&mut service, n).await;
        service
            .provider
            .decline(&format!("ch_{n}"), &format!("k-{n}"), 2500);
    }
    service
        .ground
        .run("DELETE FROM shop.charges WHERE token = 'k-1'")
        .await;
    assert_refused(&service, "k-2", "unfinished");

    apply(&service, &plan_all(&service), &["done"]);
    assert_eq!(service.ground.text(RESPONSE).await, "over 402");
    assert_eq!(payments(&mut service).await, "new");
}
