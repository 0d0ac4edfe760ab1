//! Paging by link, offset and page number, and which of our ids a provider is asked by.

use serde_json::{Value, json};

use super::{MADE, look_up, open, payment, serve, summary};
use crate::adapter::found;

fn mollie_page(payments: &[(&str, &str, &str)], next: Option<&str>) -> Value {
    let payment = |(id, reference, at): &(&str, &str, &str)| {
        json!({"id": id, "status": "paid", "createdAt": at, "metadata": {"payment_id": reference},
            "amount": {"currency": "USD", "value": "20.00"}})
    };
    let payments: Vec<Value> = payments.iter().map(payment).collect();
    json!({"_embedded": {"payments": payments}, "_links": {"next": next.map(|href| json!({"href": href}))}})
}

#[tokio::test]
async fn a_list_without_a_filter_is_read_back_to_the_period_and_its_link_is_not_followed() {
    let newer = ("tr_3", "pay_3", "2025-12-05T00:00:00+00:00");
    let older = ("tr_0", "pay_0", "2025-11-01T00:00:00+00:00");
    let link = "/v2/elsewhere?from=tr_1&limit=5";
    let server = serve(&[
        (
            "from=tr_1",
            200,
            mollie_page(
                &[("tr_1", "pay_1", MADE), older],
                Some("/v2/payments?from=tr_9"),
            ),
        ),
        ("/v2/payments", 200, mollie_page(&[newer], Some(link))),
    ])
    .await;
    let provider = open(
        "mollie",
        "list_parameters = { profileId = 'pfl 1' }",
        &server,
    );
    assert_eq!(
        summary(&provider.lookup(&payment(None)).await),
        "tr_1 Succeeded; complete"
    );
    let first = "/v2/payments?sort=desc&limit=250&profileId=pfl%201";
    let targets: Vec<String> = server.seen().into_iter().map(|seen| seen.target).collect();
    assert_eq!(targets, [first.to_owned(), format!("{first}&from=tr_1")]);

    for (page, expected) in [
        (mollie_page(&[newer, older], None), "nothing; complete"),
        (mollie_page(&[older, newer], None), "unanswered"),
        (
            mollie_page(&[newer], Some("/v2/payments?cursor=x")),
            "unanswered",
        ),
        (json!({"_embedded": {"payments": []}}), "unanswered"),
    ] {
        let evidence = look_up("mollie", &payment(None), &[("/", 200, page.clone())]).await;
        assert_eq!(summary(&evidence), expected, "{page}");
    }
}

#[tokio::test]
async fn an_offset_runs_to_the_total_and_an_abridged_item_is_read_again() {
    let item = |id, status| json!({"id": id, "reference": "pay_1", "status": status, "amount": 2000, "currency": "USD"});
    let mut whole = item("p2", "Partially Refunded");
    whole["balances"] = json!({"total_captured": 2000, "total_refunded": 300});
    for (second_page, expected) in [
        (
            json!([item("p2", "Partially Refunded")]),
            "p1 Failed, p2 Succeeded -300",
        ),
        (json!([]), "unanswered"),
    ] {
        let routes = [
            (
                "skip=1",
                200,
                json!({"total_count": 2, "data": second_page}),
            ),
            (
                "reference=pay_1",
                200,
                json!({"total_count": 2, "data": [item("p1", "Declined")]}),
            ),
            ("/payments/p1", 200, item("p1", "Declined")),
            ("/payments/p2", 200, whole.clone()),
        ];
        assert_eq!(
            summary(&look_up("checkout", &payment(None), &routes).await),
            expected
        );
    }
}

#[tokio::test]
async fn airwallex_counts_pages_from_zero_and_shows_refunds_only_by_id() {
    let intent = |id, status| json!({"id": id, "merchant_order_id": "pay_1", "status": status, "amount": 20, "currency": "USD"});
    let mut whole = intent("int_2", "SUCCEEDED");
    whole["latest_payment_attempt"] = json!({"refunded_amount": 20});
    let routes = [
        (
            "page_num=1",
            200,
            json!({"has_more": false, "items": [intent("int_2", "SUCCEEDED")]}),
        ),
        (
            "merchant_order_id=pay_1",
            200,
            json!({"has_more": true, "items": [intent("int_1", "CANCELLED")]}),
        ),
        ("/int_1", 200, intent("int_1", "CANCELLED")),
        ("/int_2", 200, whole),
    ];
    let evidence = look_up("airwallex", &payment(None), &routes).await;
    assert_eq!(summary(&evidence), "int_1 Failed, int_2 Reversed -2000");
}

#[tokio::test]
async fn paypals_list_counts_only_received_payments_and_follows_the_reference_setting() {
    let money = |value| json!({"currency_code": "USD", "value": value});
    let listed = |id, code, value| {
        json!({"transaction_info": {"transaction_id": id, "transaction_event_code": code, "transaction_status": "S",
            "transaction_amount": money(value), "custom_field": "A1", "transaction_initiation_date": "2025-11-30T14:00:00+0000"}})
    };
    let page = |items: Value| json!({"total_pages": 2, "transaction_details": items});
    let server = serve(&[
        ("page=2", 200, page(json!([listed("C1", "T0006", "20.00")]))),
        (
            "reporting",
            200,
            page(json!([
                listed("R1", "T1107", "20.00"),
                listed("S1", "T0006", "-20.00")
            ])),
        ),
        (
            "orders/C1",
            404,
            json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]}),
        ),
        (
            "captures/C1",
            200,
            json!({"id": "C1", "status": "COMPLETED", "amount": money("20.00"), "custom_id": "A1"}),
        ),
        ("disputes", 403, json!({"message": "Not authorized"})),
    ])
    .await;
    let evidence = open("paypal", "reference = 'order'", &server)
        .lookup(&payment(None))
        .await;
    assert_eq!(summary(&evidence), "C1 Succeeded");
    let charge = &found(&evidence)[0];
    assert_eq!(
        (&charge.order, &charge.reference),
        (&payment(None).order, &None)
    );
    assert!(charge.details.caveats[0].contains("disputes of C1 could not be read"));
}

#[tokio::test]
async fn a_status_query_sends_the_chosen_id_and_never_one_with_odd_characters() {
    let paid = json!({"orderId": "A1", "amount": 2000, "transId": 7, "resultCode": 0});
    let server = serve(&[("/", 200, paid)]).await;
    let provider = open("momo", "reference = 'order'", &server);
    let evidence = provider.lookup(&payment(None)).await;
    assert_eq!(
        evidence.steps[0].asked.to_string(),
        "POST /v2/gateway/api/query (status of A1)"
    );
    assert_eq!(summary(&evidence), "7 Succeeded");
    let mut odd = payment(None);
    odd.order = Some(payments::ids::OrderId::new("A1&amount=1"));
    assert_eq!(summary(&provider.lookup(&odd).await), "unanswered");
    assert_eq!(server.seen().len(), 1);
}
