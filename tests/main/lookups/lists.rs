//! The lookups of a plan share lists of charges, and those for a change never rest on saved ones.

use std::sync::Arc;

use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::lookup::LookupPurpose;
use engine::lookup::ask_provider::{ProviderRole, ask_provider_about_payments};
use engine::lookup::look_up_idempotency_records;
use payments::evidence::{ChargeStatusClass, Evidence};
use payments::ids::{Operator, RecordId};
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;
use serde_json::{Value, json};

use super::{Shop, charges};

const STUCK: std::ops::Range<i32> = 10..40;

fn fields_for(payment: i32) -> Value {
    json!({
        "metadata": {"payment_id": payment.to_string()},
        "amount_refunded": 0, "refunds": {"data": []},
    })
}

/// Returns a shop with three paid payments, and thirty that were charged and not recorded.
async fn after_a_crash() -> (Shop, Arc<ProviderAccountContext>) {
    let mut shop = Shop::open().await;
    for number in (1..4).chain(STUCK) {
        let (state, stored) = if STUCK.contains(&number) {
            ("new", String::new())
        } else {
            ("paid", format!("pi_{number}"))
        };
        shop.add_row(number, state, &stored, 20).await;
        shop.pay(&number.to_string(), 20, &fields_for(number));
    }
    let provider = Arc::new(shop.provider());
    let account = ProviderAccountContext::new(ProviderAccountSetup::in_memory(
        provider,
        "shop",
        Arc::clone(&shop.store),
    ));
    (shop, account)
}

async fn look_up_all(
    shop: &Shop,
    account: &ProviderAccountContext,
    basis: LookupPurpose,
) -> Vec<Evidence> {
    look_up_some(shop, account, STUCK, basis).await
}

async fn look_up_some(
    shop: &Shop,
    account: &ProviderAccountContext,
    payments: std::ops::Range<i32>,
    basis: LookupPurpose,
) -> Vec<Evidence> {
    let mut queries = Vec::new();
    for number in payments {
        let id = RecordId::new("payment", number.to_string());
        let facts = shop
            .store
            .load_record_with_history(&id)
            .await
            .unwrap()
            .unwrap();
        queries.push(ProviderLookUpQuery::for_idempotency_record(
            &facts.detail,
            Operator::new("kim"),
        ));
    }
    ask_provider_about_payments(&shop.store, account, &queries, basis, ProviderRole::Named).await
}

#[tokio::test]
async fn a_batch_reads_its_charges_again_from_one_list() {
    let (shop, account) = after_a_crash().await;
    look_up_all(&shop, &account, LookupPurpose::Plan).await;
    let planned = look_up_all(&shop, &account, LookupPurpose::Plan).await;
    for evidence in &planned {
        assert!(evidence.is_from_saved_evidence(), "{evidence:?}");
    }
    shop.stripe.take_requests();

    let read = look_up_all(&shop, &account, LookupPurpose::Run).await;
    for (number, evidence) in STUCK.zip(&read) {
        assert_eq!(charges(evidence), [format!("pi_{number} Succeeded")]);
        assert!(!evidence.is_from_saved_evidence());
    }
    let requests = shop.stripe.take_requests();
    assert!((1..10).contains(&requests), "{requests} requests");
}

#[tokio::test]
async fn a_refund_or_a_second_charge_after_the_plan_is_seen_by_the_batch() {
    let (shop, account) = after_a_crash().await;
    look_up_all(&shop, &account, LookupPurpose::Plan).await;
    shop.stripe.refund("10", 4_900);
    shop.pay("again", 0, &fields_for(11));

    let read = look_up_all(&shop, &account, LookupPurpose::Run).await;
    assert_eq!(read[0].charges()[0].class, ChargeStatusClass::Reversed);
    assert_eq!(read[1].charges().len(), 2, "{:?}", read[1]);
    assert_eq!(charges(&read[2]), ["pi_12 Succeeded"]);
}

#[tokio::test]
async fn stored_ids_are_read_from_the_list_of_their_time() {
    let (mut shop, account) = after_a_crash().await;
    let resume =
        "UPDATE shop.payments SET state = 'paid', psp_id = 'pi_' || id WHERE state = 'new'";
    shop.ground.run(resume).await;
    shop.stripe.refund("10", 4_900);
    shop.stripe.take_requests();

    let mode = LookupPurpose::Plan;
    let read = look_up_all(&shop, &account, mode).await;
    assert_eq!(read[0].charges()[0].class, ChargeStatusClass::Reversed);
    for (number, evidence) in STUCK.zip(&read).skip(1) {
        assert_eq!(charges(evidence), [format!("pi_{number} Succeeded")]);
    }
    assert_eq!(shop.stripe.take_requests_to("/v1/payment_intents/pi_25"), 0);
}

async fn sell_since_the_crash(shop: &mut Shop, count: i32) {
    let last = 999 + count;
    let sales = format!(
        "INSERT INTO shop.orders SELECT 100 + n, 'CODE-' || n FROM generate_series(1000, {last}) n;
        INSERT INTO shop.payments
        SELECT n, 100 + n, 'token-' || n, 4900, 'paid', 'pi_' || n, NULL, now() - interval '15 minutes'
        FROM generate_series(1000, {last}) n"
    );
    shop.ground.run(&sales).await;
    for number in 1_000..=last {
        shop.pay(&number.to_string(), 15, &fields_for(number));
    }
}

#[tokio::test]
async fn one_payment_is_read_from_the_list_of_its_order_too() {
    let (shop, account) = after_a_crash().await;
    look_up_some(&shop, &account, 10..11, LookupPurpose::Run).await;
    shop.stripe.take_requests();

    let read = look_up_some(&shop, &account, 11..12, LookupPurpose::Run).await;
    assert_eq!(charges(&read[0]), ["pi_11 Succeeded"]);
    assert!(!read[0].is_from_saved_evidence());
    assert_eq!(shop.stripe.take_requests(), 1);
}

#[tokio::test]
async fn the_open_checkout_of_another_payment_of_the_order_is_seen() {
    let (mut shop, account) = after_a_crash().await;
    let sibling = "INSERT INTO shop.payments VALUES (90, 110, 'token-90', 4900, 'new', NULL, NULL, now() - interval '19 minutes')";
    shop.ground.run(sibling).await;
    let open =
        json!({"status": "requires_action", "metadata": {"payment_id": "90", "order_id": "110"}});
    shop.add_object("pi_90", 19, &open);

    let read = look_up_all(&shop, &account, LookupPurpose::Run).await;
    assert_eq!(charges(&read[0]), ["pi_10 Succeeded", "pi_90 Open"]);
}

#[tokio::test]
async fn a_busy_shop_is_not_listed_for_one_payment() {
    let (mut shop, account) = after_a_crash().await;
    sell_since_the_crash(&mut shop, 2_400).await;

    let planned = look_up_some(&shop, &account, 10..11, LookupPurpose::Plan).await;
    assert_eq!(charges(&planned[0]), ["pi_10 Succeeded"]);
    assert!(shop.stripe.take_requests_to("/v1/payment_intents/search") > 0);
}

#[tokio::test]
async fn a_lookup_after_a_slow_read_is_not_in_the_future_of_its_record() {
    let (shop, account) = after_a_crash().await;
    let id = RecordId::new("payment", "10");
    let mut record = shop
        .store
        .load_record_with_history(&id)
        .await
        .unwrap()
        .unwrap();
    record.at = Seconds(600).before(record.at);

    let operator = Operator::new("kim");
    let mut all = look_up_idempotency_records(
        &shop.store,
        &[account],
        &operator,
        vec![record],
        LookupPurpose::Plan,
    )
    .await;
    let record = all.remove(0).into_record();
    assert!(record.evidence[0].started_at <= record.at, "{record:?}");
}

#[tokio::test]
async fn a_shared_search_speaks_only_for_the_payments_between_those_that_it_found() {
    let (mut shop, account) = after_a_crash().await;
    for number in 50..66 {
        shop.add_row(number, "new", "", 20).await;
    }
    for number in [52, 56, 60, 61] {
        shop.pay(&number.to_string(), 20, &fields_for(number));
    }
    look_up_some(&shop, &account, 58..66, LookupPurpose::Proof).await;
    let mut searches = Vec::new();
    for (payments, paid) in [(50..58, [2, 6]), (58..66, [2, 3])] {
        shop.stripe.take_requests();
        let lookups = look_up_some(&shop, &account, payments, LookupPurpose::Proof).await;
        for (place, lookup) in lookups.iter().enumerate() {
            assert_eq!(lookup.charges().len(), usize::from(paid.contains(&place)));
        }
        searches.push(shop.stripe.take_requests_to("/v1/payment_intents/search"));
    }
    // Of the six payments without a charge, three lie between those that were found only in the first group.
    assert_eq!(searches[0] + 3, searches[1]);
}
