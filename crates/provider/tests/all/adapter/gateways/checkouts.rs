//! The ids that a hosted checkout gives a shop lead to its payments.

use serde_json::{Value, json};

use payments::evidence::{ChargeStatusClass, Evidence, UnknownIdReason};
use payments::ids::ProviderRef;

use super::{MADE, look_up, open, payment, serve, summary};
use crate::adapter::found;

fn usd() -> Value {
    json!({"currency": "USD", "currency_code": "USD", "value": "20.00"})
}

fn mollie_payment(id: &str, status: &str, order: &str) -> Value {
    json!({"id": id, "status": status, "amount": usd(), "createdAt": MADE, "orderId": order})
}

fn mollie_list(payments: &[Value]) -> Value {
    json!({"_embedded": {"payments": payments}, "_links": {}})
}

#[track_caller]
fn assert_paid_by(evidence: &Evidence, charge: &str, stored: &str) {
    let [hit] = found(evidence) else {
        panic!("{evidence:?}");
    };
    assert_eq!(hit.provider_ref.as_str(), charge);
    assert_eq!(
        (hit.class, hit.money.amount),
        (ChargeStatusClass::Succeeded, 2000)
    );
    assert!(hit.is_known_by_id(&ProviderRef::new(stored)), "{hit:?}");
}

#[tokio::test]
async fn a_mollie_order_stands_for_its_attempts_until_one_is_paid() {
    for (status, attempts, expected) in [
        ("created", &[][..], "ord_1 Open"),
        ("created", &["failed"], "ord_1 Open"),
        ("expired", &["expired"], "tr_0 Failed"),
        ("paid", &["failed", "paid"], "tr_0 Failed, tr_1 Succeeded"),
        ("paid", &["paid", "paid"], "tr_0 Succeeded, tr_1 Succeeded"),
        ("paid", &[], "ord_1 Unrecognised"),
    ] {
        let attempt =
            |(nth, status): (usize, &&str)| mollie_payment(&format!("tr_{nth}"), status, "ord_1");
        let payments: Vec<Value> = attempts.iter().enumerate().map(attempt).collect();
        let order = json!({"id": "ord_1", "status": status, "amount": usd(), "createdAt": MADE, "_embedded": {"payments": payments}});
        let routes = [
            ("/orders/ord_1?embed=payments", 200, order),
            ("/payments?", 200, mollie_list(&payments)),
        ];
        let evidence = look_up("mollie", &payment(Some("ord_1")), &routes).await;
        assert_eq!(summary(&evidence), format!("{expected}; complete"));
        if let [one, other] = found(&evidence) {
            assert!(!one.is_same_charge(other));
        }
    }
}

#[tokio::test]
async fn a_mollie_payment_link_is_followed_unless_many_customers_can_pay_it() {
    let paid = json!({"id": "tr_1", "status": "paid", "amount": usd(), "createdAt": MADE});
    for (link, payments, expected) in [
        (
            json!({"paidAt": MADE}),
            vec![paid.clone()],
            "tr_1 Succeeded",
        ),
        (json!({}), vec![], "pl_1 Open"),
        (json!({"expiresAt": MADE}), vec![], "pl_1 Failed"),
        (json!({"reusable": true}), vec![paid], "pl_1 Unrecognised"),
    ] {
        let mut link = link;
        link["id"] = json!("pl_1");
        let routes = [
            ("/pl_1/payments", 200, mollie_list(&payments)),
            ("/pl_1", 200, link),
            ("/v2/payments?", 200, mollie_list(&[])),
        ];
        let evidence = look_up("mollie", &payment(Some("pl_1")), &routes).await;
        assert_eq!(summary(&evidence), format!("{expected}; complete"));
    }
}

#[tokio::test]
async fn a_listed_payment_gets_the_links_of_its_order() {
    let order = |id: &str, ours: &str| {
        json!({"id": id, "status": "paid", "amount": usd(), "metadata": {"order_id": ours},
            "_embedded": {"payments": [mollie_payment(&id.replace("ord", "tr"), "paid", id)]}})
    };
    let listed =
        ["3", "2", "1"].map(|n| mollie_payment(&format!("tr_{n}"), "paid", &format!("ord_{n}")));
    let server = serve(&[
        ("/ord_1", 200, order("ord_1", "A1")),
        ("/ord_2", 200, order("ord_2", "A1")),
        ("/ord_3", 200, order("ord_3", "B7")),
        ("/payments?", 200, mollie_list(&listed)),
    ])
    .await;
    let provider = open("mollie", "links = { order = 'metadata.order_id' }", &server);
    let evidence = provider.lookup(&payment(Some("ord_1"))).await;
    assert_eq!(
        summary(&evidence),
        "tr_1 Succeeded, tr_2 Succeeded; complete"
    );
    assert!(
        found(&evidence)
            .iter()
            .all(|hit| !hit.is_matched_only_by_amount_and_time())
    );
}

#[tokio::test]
async fn a_square_order_or_payment_link_leads_to_its_tenders_and_their_location() {
    let money = json!({"amount": 2000, "currency": "USD"});
    let paid = json!({"id": "P1", "order_id": "O1", "status": "COMPLETED", "amount_money": money, "location_id": "WEB", "created_at": MADE});
    let order =
        json!({"id": "O1", "state": "OPEN", "total_money": money, "tenders": [{"id": "P1"}]});
    let routes = [
        ("/payments/P1", 200, json!({"payment": paid})),
        ("/orders/O1", 200, json!({"order": order})),
        (
            "/payment-links/L1",
            200,
            json!({"payment_link": {"id": "L1", "order_id": "O1"}}),
        ),
        ("/payments?", 200, json!({})),
        ("/disputes", 200, json!({})),
        ("/v2/", 404, json!({"errors": [{"code": "NOT_FOUND"}]})),
    ];
    for stored in ["O1", "L1"] {
        let evidence = look_up("square", &payment(Some(stored)), &routes).await;
        assert_paid_by(&evidence, "P1", stored);
        let mut requests = evidence.steps.iter().map(|step| step.asked.to_string());
        assert!(requests.any(|asked| asked.ends_with("location_id=WEB")));
    }
}

#[tokio::test]
async fn mercado_pagos_preferences_and_orders_lead_to_one_payment() {
    const PREFERENCE: &str = "1200-0a0b";
    let paid = json!({"id": 77, "status": "approved", "transaction_amount": 15, "shipping_amount": 5, "currency_id": "USD",
        "external_reference": "pay_1", "date_created": MADE});
    let order = json!({"id": "ORD1", "status": "processed", "total_amount": "20.00", "currency": "USD", "external_reference": "pay_1"});
    let merchant_order = json!({"id": 33, "status": "closed", "payments": [{"id": 77}]});
    for (stored, status, searched, charge) in [
        (PREFERENCE, 200, vec![], "77"),
        (PREFERENCE, 403, vec![paid.clone()], "77"),
        ("33", 200, vec![], "77"),
        ("ORD1", 200, vec![paid.clone()], "77"),
        ("ORD1", 200, vec![], "ORD1"),
    ] {
        let routes = [
            (
                "/preferences/",
                200,
                json!({"id": PREFERENCE, "external_reference": "pay_1"}),
            ),
            (
                "/merchant_orders/search",
                status,
                json!({"total": 1, "elements": [merchant_order]}),
            ),
            ("/merchant_orders/33", 200, merchant_order.clone()),
            ("/v1/orders/ORD1", 200, order.clone()),
            (
                "/payments/search",
                200,
                json!({"paging": {"total": searched.len()}, "results": searched}),
            ),
            ("/payments/77", 200, paid.clone()),
            ("/payments/", 404, json!({"error": "not_found"})),
        ];
        let evidence = look_up("mercadopago", &payment(Some(stored)), &routes).await;
        assert_paid_by(&evidence, charge, stored);
    }
}

#[tokio::test]
async fn a_razorpay_order_without_payments_is_an_unpaid_checkout() {
    for (status, class) in [
        ("created", ChargeStatusClass::Open),
        ("paid", ChargeStatusClass::Unrecognised),
    ] {
        let empty = json!({"count": 0, "items": []});
        let order = json!({"id": "order_9", "status": status, "amount": 2000, "currency": "USD"});
        let routes = [
            ("/orders/order_9/payments", 200, empty.clone()),
            ("/orders/order_9", 200, order),
            ("?", 200, empty),
        ];
        let evidence = look_up("razorpay", &payment(Some("order_9")), &routes).await;
        let shown = found(&evidence)
            .iter()
            .map(|one| (one.provider_ref.as_str(), one.class));
        assert_eq!(shown.collect::<Vec<_>>(), [("order_9", class)]);
    }
}

#[tokio::test]
async fn a_razorpay_link_leads_to_its_payment_without_the_customers_fee() {
    let paid = json!({"id": "pay_9", "order_id": "order_9", "status": "captured", "amount": 2047, "fee": 47, "currency": "USD"});
    let link = json!({"id": "plink_9", "status": "paid", "amount": 2000, "currency": "USD", "payments": [{"payment_id": "pay_9"}]});
    let mut opened = link.clone();
    opened["order_id"] = json!("order_9");
    for link in [link, opened] {
        let routes = [
            ("/payment_links/plink_9", 200, link),
            (
                "/orders/order_9/payments",
                200,
                json!({"count": 1, "items": [paid]}),
            ),
            (
                "/orders/order_9",
                200,
                json!({"id": "order_9", "amount": 2000}),
            ),
            ("/payments/pay_9", 200, paid.clone()),
            ("?", 200, json!({"count": 0, "items": []})),
        ];
        let evidence = look_up("razorpay", &payment(Some("plink_9")), &routes).await;
        assert_paid_by(&evidence, "pay_9", "plink_9");
        assert_eq!(found(&evidence)[0].money.captured, Some(2000));
    }
}

#[tokio::test]
async fn a_paypal_authorisation_leads_to_the_capture_that_a_refund_takes() {
    let hold = json!({"id": "A1", "status": "CAPTURED", "amount": usd(), "supplementary_data": {"related_ids": {"order_id": "O1"}}});
    let payments = json!({"authorizations": [hold], "captures": [{"id": "C1", "status": "COMPLETED", "amount": usd()}]});
    let order = json!({"id": "O1", "status": "COMPLETED", "purchase_units": [{"amount": usd(), "payments": payments}]});
    let routes = [
        ("/authorizations/A1", 200, hold),
        ("/orders/O1", 200, order),
        (
            "?",
            200,
            json!({"items": [], "transaction_details": [], "total_pages": 0}),
        ),
        (
            "/v2/",
            404,
            json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]}),
        ),
    ];
    let evidence = look_up("paypal", &payment(Some("A1")), &routes).await;
    assert_paid_by(&evidence, "O1", "A1");
    let details = &found(&evidence)[0].details;
    assert_eq!(details.refund_by, Some(ProviderRef::new("C1")));
    let link = "https://www.paypal.com/activity/payment/C1";
    assert_eq!(details.dashboard.as_deref(), Some(link));

    let forgotten = look_up("paypal", &payment(Some("O2")), &routes).await;
    std::assert_matches!(
        forgotten.reason_stored_id_not_found(),
        Some(UnknownIdReason::HiddenIfUnpaid(_))
    );
}

#[tokio::test]
async fn xendit_is_asked_about_invoices_and_with_its_v3_api() {
    let invoice = json!({"id": "67b3", "external_id": "pay_1", "status": "SETTLED", "amount": 20, "currency": "USD"});
    let request = json!({"payment_request_id": "pr-1", "status": "SUCCEEDED", "request_amount": 20, "currency": "USD"});
    for (stored, listed, charge) in [
        (Some("67b3"), json!([]), "67b3"),
        (None, json!([invoice]), "67b3"),
        (Some("pr-1"), json!([]), "pr-1"),
    ] {
        let server = serve(&[
            ("/v2/invoices/67b3", 200, invoice.clone()),
            ("/v2/invoices?external_id=pay_1", 200, listed),
            ("/v3/payment_requests/pr-1", 200, request.clone()),
            ("?", 200, json!({"data": [], "has_more": false})),
            ("/", 404, json!({"error_code": "DATA_NOT_FOUND"})),
        ])
        .await;
        let evidence = open("xendit", "", &server).lookup(&payment(stored)).await;
        assert_paid_by(&evidence, charge, charge);
        for seen in server.seen() {
            let has_version = seen.headers.contains_key("api-version");
            assert_eq!(has_version, seen.target.starts_with("/v3/"));
        }
    }
}

#[tokio::test]
async fn an_id_of_another_kind_is_named_and_not_sent() {
    let server = serve(&[("/payments?", 200, mollie_list(&[]))]).await;
    let evidence = open("mollie", "", &server)
        .lookup(&payment(Some("sub_1")))
        .await;
    let Some(UnknownIdReason::OtherKind(why)) = evidence.reason_stored_id_not_found() else {
        panic!("{evidence:?}");
    };
    assert!(why.contains("a subscription"), "{why}");
    assert!(
        server
            .seen()
            .iter()
            .all(|seen| !seen.target.contains("sub_1"))
    );
}

#[tokio::test]
async fn a_checkout_that_never_expires_ends_with_its_declined_payment() {
    let money = json!({"amount": 2000, "currency": "USD"});
    let declined = json!({"id": "P1", "order_id": "O1", "status": "FAILED", "amount_money": money, "created_at": MADE});
    let routes = [
        (
            "/orders/O1",
            200,
            json!({"order": {"id": "O1", "state": "OPEN", "total_money": money}}),
        ),
        ("/payments?", 200, json!({"payments": [declined]})),
        ("/v2/", 404, json!({"errors": [{"code": "NOT_FOUND"}]})),
    ];
    let mut query = payment(Some("O1"));
    assert_eq!(
        summary(&look_up("square", &query, &routes).await),
        "P1 Failed; complete"
    );
    query.window.as_mut().unwrap().to = "2100-01-01T00:00:00Z".parse().unwrap();
    assert_eq!(
        summary(&look_up("square", &query, &routes).await),
        "O1 Open"
    );
}

#[tokio::test]
async fn a_listed_paypal_capture_gets_the_order_id_that_another_row_may_store() {
    let capture = |n: u32| json!({"id": format!("C{n}"), "status": "COMPLETED", "amount": usd(), "supplementary_data": {"related_ids": {"order_id": format!("O{n}")}}});
    let order = |n: u32| json!({"id": format!("O{n}"), "purchase_units": [{"amount": usd(), "payments": {"captures": [capture(n)]}}]});
    let listed = json!({"transaction_info": {"transaction_id": "C2", "transaction_event_code": "T0006", "transaction_status": "S",
        "transaction_amount": usd(), "transaction_initiation_date": MADE}});
    let routes = [
        ("/orders/O1", 200, order(1)),
        ("/orders/O2", 200, order(2)),
        ("/captures/C2", 200, capture(2)),
        (
            "?",
            200,
            json!({"items": [], "transaction_details": [listed], "total_pages": 1}),
        ),
        (
            "/v2/",
            404,
            json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]}),
        ),
    ];
    let evidence = look_up("paypal", &payment(Some("O1")), &routes).await;
    assert_eq!(summary(&evidence), "O1 Succeeded, O2 Succeeded");
}
