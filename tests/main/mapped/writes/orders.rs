//! The order is guarded like every other row that a resume writes.

use super::{
    ANNOUNCES, PAYS_ORDER, apply, assert_refused, crash, mapping, orders, payments, plan_all, shop,
};

#[tokio::test(flavor = "multi_thread")]
async fn only_an_unpaid_order_becomes_paid() {
    let mut service = Box::pin(shop("", &mapping().replace(ANNOUNCES, ""), 5)).await;
    let before = "UPDATE shop.baskets SET state = 'shipped' WHERE id = 'b-2'; UPDATE shop.baskets SET state = 'cancelled' WHERE id = 'b-3';
        UPDATE shop.baskets SET removed = true WHERE id = 'b-4'";
    service.ground.run(before).await;
    assert_refused(&service, "k-3", "order b-3 is cancelled");
    assert_refused(&service, "k-4", "`only` leaves it out");
    let plan = plan_all(&service);
    service
        .ground
        .run("UPDATE shop.baskets SET state = 'cancelled' WHERE id = 'b-5'")
        .await;

    let printed = apply(&service, &plan, &["done", "done", "skipped"]);
    assert!(
        printed.contains("The order changed after the plan"),
        "{printed}"
    );
    assert_eq!(
        orders(&mut service).await,
        "paid 2, shipped 2, cancelled 1, open 1, cancelled 1"
    );
    assert_eq!(payments(&mut service).await, "paid paid new new new");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_event_of_a_shipped_order_needs_an_approver() {
    let mut service = Box::pin(shop("", &mapping(), 2)).await;
    let shipped = "UPDATE shop.baskets SET state = 'shipped' WHERE id = 'b-2'";
    service.ground.run(shipped).await;
    apply(
        &service,
        &plan_all(&service),
        &["done", "awaiting_approval"],
    );
    assert_eq!(payments(&mut service).await, "paid new");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decline_fails_only_an_order_that_nothing_else_pays() {
    let mut service = Box::pin(shop("", &mapping(), 0)).await;
    crash(&mut service, 1).await;
    service.crash("k-2", "b-0").await;
    service.provider.decline("ch_1", "k-1", 2500);
    service.provider.decline("ch_2", "k-2", 2500);
    // The provider must not show the paying charge as one of this order, or the table would refuse.
    service.crash("k-3", "b-3").await;
    service.record_as_paid("k-3", "ch_3").await;
    service.provider.charge("ch_3", "k-3", 2500);
    let second_card = "INSERT INTO shop.baskets (id, number, state) VALUES ('b-3', 'NO-3', 'paid'); UPDATE shop.charges SET basket = 'b-3' WHERE token = 'k-2'";
    service.ground.run(second_card).await;

    apply(&service, &plan_all(&service), &["done", "done"]);
    assert_eq!(orders(&mut service).await, "payment_failed 2, paid 1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finish_that_leaves_the_order_unpaid_installs_and_is_refused() {
    let service = Box::pin(shop("", &mapping().replace(PAYS_ORDER, ""), 1)).await;
    assert_refused(&service, "k-1", "would leave order b-1 unpaid");
    let doctor = service.place.run(&["doctor", "--verbose"]);
    assert!(
        doctor.output.contains("does not mark the order as paid"),
        "{doctor:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payer_whose_order_id_differs_only_in_case_counts() {
    let citext = "CREATE EXTENSION citext SCHEMA public; ALTER TABLE baskets ALTER id TYPE public.citext; ALTER TABLE charges ALTER basket TYPE public.citext";
    let mut service = Box::pin(shop(citext, &mapping(), 1)).await;
    service
        .ground
        .run("UPDATE shop.charges SET basket = 'B-0' WHERE token = 'k-1'")
        .await;
    assert_refused(&service, "k-1", "already paid this order");
}
