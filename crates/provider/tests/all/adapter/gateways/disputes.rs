//! A disputed payment is never plainly paid: its disputes are read, or the answer says that they are not.

use serde_json::{Value, json};

use payments::evidence::{ChargeStatusClass, Evidence};
use provider::built_in_adapter;
use reconcile::ListFailureKind;

use super::{MADE, look_up, open, payment, serve, summary};
use crate::adapter::found;

fn paystack_transaction() -> Value {
    json!({"id": 9, "reference": "pay_1", "status": "success", "amount": 2000, "currency": "NGN", "created_at": MADE})
}

#[tokio::test]
async fn a_paid_charge_is_asked_about_its_disputes() {
    let checkout = json!({"id": "9", "status": "Captured", "amount": 2000, "currency": "USD"});
    let airwallex = json!({"id": "9", "status": "SUCCEEDED", "amount": 20, "currency": "USD"});
    let paystack = json!({"status": true, "data": paystack_transaction()});
    // These have the fields of all three providers.
    let list = |items: &[Value]| json!({"status": true, "meta": {}, "total_count": items.len(), "has_more": false, "data": items, "items": items});
    let dispute = |id: &str, status: &str| json!({"payment_id": id, "payment_intent_id": id, "transaction": {"id": id}, "status": status});
    for (name, charge, request, if_lost) in [
        (
            "checkout",
            checkout,
            "/disputes?payment_id=9",
            "ChargedBack",
        ),
        (
            "airwallex",
            airwallex,
            "/payment_disputes?payment_intent_id=9",
            "Disputed",
        ),
        ("paystack", paystack, "/dispute?transaction=9", "Disputed"),
    ] {
        for (status, disputes, class, is_unread) in [
            (200, vec![], "Succeeded", false),
            (200, vec![dispute("9", "pending")], "Disputed", false),
            (200, vec![dispute("9", "resolved")], "Disputed", false),
            (200, vec![dispute("9", "lost")], if_lost, false),
            (200, vec![dispute("8", "lost")], "Succeeded", true),
            (403, vec![], "Succeeded", true),
        ] {
            let routes = [
                (request, status, list(&disputes)),
                ("=pay_1", 200, list(&[])),
                ("/9", 200, charge.clone()),
                ("/verify/", 200, charge.clone()),
            ];
            let evidence = look_up(name, &payment(Some("9")), &routes).await;
            let hit = &found(&evidence)[0];
            assert_eq!(format!("{:?}", hit.class), class, "{name} {disputes:?}");
            let caveats = hit.details.caveats.concat();
            assert_eq!(caveats.contains("could not be read"), is_unread, "{name}");
        }
    }
}

/// A paid charge with the fields of both Square and Razorpay.
fn paid(id: &str, status: &str) -> Value {
    json!({"id": id, "status": status, "amount": 2000, "currency": "USD", "order_id": "order_9",
        "amount_money": {"amount": 2000, "currency": "USD"}, "created_at": MADE})
}

fn square_dispute(payment: &str, state: &str) -> Value {
    json!({"disputed_payment": {"payment_id": payment}, "state": state})
}

/// The class of the first charge, and whether the answer says that its disputes are not known.
fn class_and_warning(evidence: &Evidence) -> (ChargeStatusClass, bool) {
    let hit = &found(evidence)[0];
    let caveats = hit.details.caveats.concat();
    (hit.class, caveats.contains("could not be read"))
}

#[tokio::test]
async fn squares_disputes_are_picked_from_the_list_of_the_account() {
    let endless = |dispute| json!({"disputes": [dispute], "cursor": "next"});
    let last = |dispute| json!({"disputes": [dispute]});
    for (status, second_page, expected) in [
        (200, json!({}), (ChargeStatusClass::Succeeded, false)),
        (
            200,
            last(square_dispute("7", "LOST")),
            (ChargeStatusClass::Succeeded, false),
        ),
        (
            200,
            last(square_dispute("9", "PROCESSING")),
            (ChargeStatusClass::Disputed, false),
        ),
        (
            200,
            last(square_dispute("9", "ACCEPTED")),
            (ChargeStatusClass::ChargedBack, false),
        ),
        (
            200,
            endless(square_dispute("9", "LOST")),
            (ChargeStatusClass::ChargedBack, false),
        ),
        (
            200,
            endless(square_dispute("7", "LOST")),
            (ChargeStatusClass::Succeeded, true),
        ),
        (
            200,
            last(json!({"state": "LOST"})),
            (ChargeStatusClass::Succeeded, true),
        ),
        (403, json!({}), (ChargeStatusClass::Succeeded, true)),
    ] {
        let routes = [
            ("/disputes?cursor=next", status, second_page.clone()),
            ("/disputes", 200, endless(square_dispute("8", "LOST"))),
            (
                "/payments/9",
                200,
                json!({"payment": paid("9", "COMPLETED")}),
            ),
            ("/payments?", 200, json!({})),
        ];
        let evidence = look_up("square", &payment(Some("9")), &routes).await;
        assert_eq!(class_and_warning(&evidence), expected, "{second_page}");
    }
}

#[tokio::test]
async fn razorpays_disputes_are_found_for_a_stored_payment_and_for_a_stored_order() {
    let list = |items: Vec<Value>| json!({"count": items.len(), "items": items});
    let dispute = |payment: &str, status: &str| json!({"payment_id": payment, "status": status});
    for stored in ["pay_9", "order_9"] {
        for (last, class) in [
            (dispute("pay_7", "lost"), ChargeStatusClass::Succeeded),
            (dispute("pay_9", "open"), ChargeStatusClass::Disputed),
            (dispute("pay_9", "won"), ChargeStatusClass::Succeeded),
            (dispute("pay_9", "lost"), ChargeStatusClass::ChargedBack),
        ] {
            let routes = [
                ("/disputes?count=100&skip=100", 200, list(vec![last])),
                ("/disputes", 200, list(vec![dispute("pay_8", "lost"); 100])),
                ("/payments/pay_9", 200, paid("pay_9", "captured")),
                ("/order_9/", 200, list(vec![paid("pay_9", "captured")])),
                ("?", 200, list(vec![])),
            ];
            let evidence = look_up("razorpay", &payment(Some(stored)), &routes).await;
            assert_eq!(class_and_warning(&evidence), (class, false), "{stored}");
        }
    }
}

#[tokio::test]
async fn the_disputes_of_an_account_are_listed_once_for_many_charges() {
    let charges = ["7", "8", "9"].map(|id| paid(id, "COMPLETED"));
    let disputes = json!({"disputes": [square_dispute("8", "EVIDENCE_REQUIRED")]});
    let routes = [
        ("/disputes", 200, disputes),
        ("/payments?", 200, json!({"payments": charges})),
    ];
    let server = serve(&routes).await;
    let window = payment(None).window.unwrap();
    let provider = open("square", "", &server);
    let pages = provider
        .list_next_charge_pages(window.into())
        .await
        .unwrap();
    let classes: Vec<ChargeStatusClass> = pages.charges.iter().map(|one| one.class).collect();
    assert_eq!(
        classes,
        [
            ChargeStatusClass::Succeeded,
            ChargeStatusClass::Disputed,
            ChargeStatusClass::Succeeded
        ]
    );
    assert_eq!((pages.requests, server.seen().len()), (2, 2));
}

#[tokio::test]
async fn paystacks_list_by_time_sends_no_request_for_each_charge() {
    let page = json!({"status": true, "data": [paystack_transaction()], "meta": {"pageCount": 1}});
    let server = serve(&[("/transaction?", 200, page)]).await;
    let window = payment(None).window.unwrap();
    let provider = open("paystack", "", &server);
    let pages = provider
        .list_next_charge_pages(window.into())
        .await
        .unwrap();
    assert_eq!((pages.charges.len(), server.seen().len()), (1, 1));
}

#[tokio::test]
async fn only_the_status_400_says_that_a_period_has_no_list() {
    for (status, expected) in [
        (400, ListFailureKind::Rejected),
        (403, ListFailureKind::Unavailable),
        (503, ListFailureKind::Unavailable),
    ] {
        let body = json!({"status": false, "message": "400 days is the longest period."});
        let server = serve(&[("/transaction?", status, body)]).await;
        let window = payment(None).window.unwrap();
        let provider = open("paystack", "", &server);
        let failure = provider
            .list_next_charge_pages(window.into())
            .await
            .unwrap_err();
        assert_eq!(failure.kind, expected, "{}", failure.why);
    }
}

#[tokio::test]
async fn a_mercado_pago_chargeback_returned_the_money_only_once_it_is_settled() {
    for (detail, expected) in [
        ("in_process", "9 Disputed"),
        ("settled", "9 ChargedBack"),
        ("reimbursed", "9 Succeeded"),
        ("other", "9 Unrecognised"),
    ] {
        let charge = json!({"id": 9, "status": "charged_back", "status_detail": detail, "transaction_amount": 20, "currency_id": "BRL"});
        let routes = [
            (
                "search",
                200,
                json!({"results": [], "paging": {"total": 0}}),
            ),
            ("/9", 200, charge),
        ];
        let evidence = look_up("mercadopago", &payment(Some("9")), &routes).await;
        assert_eq!(summary(&evidence), expected);
    }
}

#[test]
fn an_adapter_that_cannot_see_open_disputes_says_so() {
    for name in ["mollie", "midtrans", "xendit", "vnpay", "momo", "zalopay"] {
        let caveat = built_in_adapter(name).unwrap().caveats.paid.unwrap();
        assert!(caveat.contains("dispute"), "{name}");
    }
}

#[tokio::test]
async fn paypals_disputes_are_read_one_by_one_to_learn_who_won() {
    let usd = json!({"currency_code": "USD", "value": "20.00"});
    let capture = json!({"id": "C1", "status": "COMPLETED", "amount": usd});
    let order = json!({"id": "9", "status": "COMPLETED", "purchase_units": [{"amount": usd, "payments": {"captures": [capture]}}]});
    for (status, outcome, class) in [
        (200, "RESOLVED_SELLER_FAVOUR", ChargeStatusClass::Succeeded),
        (200, "RESOLVED_BUYER_FAVOUR", ChargeStatusClass::ChargedBack),
        (200, "RESOLVED_WITH_PAYOUT", ChargeStatusClass::Succeeded),
        (200, "ACCEPTED", ChargeStatusClass::ChargedBack),
        (200, "NONE", ChargeStatusClass::Disputed),
        (403, "RESOLVED_SELLER_FAVOUR", ChargeStatusClass::Disputed),
    ] {
        let whole = json!({"dispute_id": "D1", "status": "RESOLVED", "dispute_outcome": {"outcome_code": outcome}});
        let routes = [
            ("/disputes/D1", status, whole),
            (
                "/disputes?",
                200,
                json!({"items": [{"dispute_id": "D1", "status": "RESOLVED"}]}),
            ),
            ("/orders/9", 200, order.clone()),
        ];
        let evidence = look_up("paypal", &payment(Some("9")), &routes).await;
        assert_eq!(found(&evidence)[0].class, class, "{outcome}");
    }
}

#[tokio::test]
async fn a_charge_still_mentions_the_order_after_its_disputes_were_read() {
    let listed = json!({"id": "9", "status": "COMPLETED", "note": "A1", "created_at": MADE,
        "amount_money": {"amount": 2000, "currency": "USD"}});
    let routes = [
        ("/v2/payments?", 200, json!({"payments": [listed]})),
        ("/v2/disputes", 200, json!({})),
    ];
    let evidence = look_up("square", &payment(None), &routes).await;
    assert!(found(&evidence)[0].details.mentions_order, "{evidence:?}");
}
