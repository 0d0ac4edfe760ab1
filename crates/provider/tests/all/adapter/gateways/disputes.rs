//! A disputed payment is never plainly paid: its disputes are read, or the answer says that they are not.

use serde_json::{Value, json};

use provider::built_in;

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

#[tokio::test]
async fn paystacks_list_by_time_sends_no_request_for_each_charge() {
    let page = json!({"status": true, "data": [paystack_transaction()], "meta": {"pageCount": 1}});
    let server = serve(&[("/transaction?", 200, page)]).await;
    let window = payment(None).window.unwrap();
    let provider = open("paystack", "", &server);
    let pages = provider.charges_made(window.into()).await.unwrap();
    assert_eq!((pages.charges.len(), server.seen().len()), (1, 1));
}

#[tokio::test]
async fn a_mercado_pago_chargeback_returned_the_money_only_once_it_is_settled() {
    for (detail, expected) in [
        ("in_process", "9 Disputed"),
        ("settled", "9 ChargedBack"),
        ("reimbursed", "9 Unrecognised"),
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
    for name in [
        "square", "mollie", "razorpay", "midtrans", "xendit", "vnpay", "momo", "zalopay",
    ] {
        let caveat = built_in(name).unwrap().caveats.paid.unwrap();
        assert!(caveat.contains("dispute"), "{name}");
    }
}
