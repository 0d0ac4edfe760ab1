//! Statuses and amounts that mean something other than they seem to.

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};

use payments::evidence::RefundVisibility;
use payments::ids::PaymentId;
use payments::query::ProviderLookUpQuery;

use super::{MADE, SECRET, look_up, open, payment, serve, summary};
use crate::adapter::server::{self, Server};
use crate::adapter::{found, unreachable};

fn usd(value: &str) -> Value {
    json!({"currency_code": "USD", "value": value})
}

#[tokio::test]
async fn a_paypal_order_is_judged_by_its_captures_refunds_and_disputes() {
    let capture = |status| json!({"id": "C1", "status": status, "amount": usd("20.00")});
    let refund = |status, value| json!({"status": status, "amount": usd(value)});
    let refunds = [
        refund("COMPLETED", "5.00"),
        refund("FAILED", "9.00"),
        refund("COMPLETED", "2.50"),
    ];
    for (payments, disputes, expected) in [
        (
            json!({"captures": [capture("COMPLETED")]}),
            0,
            "O1 Succeeded",
        ),
        (
            json!({"captures": [capture("COMPLETED")]}),
            1,
            "O1 Disputed",
        ),
        (
            json!({"captures": [capture("DECLINED")]}),
            0,
            "O1 Failed; complete",
        ),
        (
            json!({"captures": [capture("DECLINED"), capture("COMPLETED")]}),
            0,
            "O1 Unrecognised",
        ),
        (
            json!({"captures": [capture("PARTIALLY_REFUNDED")], "refunds": refunds}),
            0,
            "O1 Succeeded -750",
        ),
        (
            json!({"captures": [capture("PARTIALLY_REFUNDED")]}),
            0,
            "O1 Unrecognised",
        ),
        (
            json!({"captures": [capture("COMPLETED")], "refunds": [refund("PENDING", "20.00")]}),
            0,
            "O1 Refunding",
        ),
        (
            json!({"authorizations": [{"status": "CREATED"}]}),
            0,
            "O1 Authorised",
        ),
        (json!({}), 0, "O1 Unrecognised"),
    ] {
        let unit = json!({"amount": usd("20.00"), "payments": payments});
        let not_yet = json!({"message": "Data for the given start date is not available."});
        let routes = [
            (
                "orders/O1",
                200,
                json!({"id": "O1", "status": "COMPLETED", "purchase_units": [unit]}),
            ),
            (
                "transaction_id=C1",
                200,
                json!({"items": vec![json!({"dispute_id": "D"}); disputes]}),
            ),
            ("reporting", 404, not_yet),
        ];
        let evidence = look_up("paypal", &payment(Some("O1")), &routes).await;
        assert_eq!(summary(&evidence), expected, "{payments}");
        let charge = &found(&evidence)[0];
        assert_eq!(
            charge.money.captured.is_some(),
            charge.class.has_ever_moved_money()
        );
    }
}

#[tokio::test]
async fn a_xendit_payment_is_not_paid_until_its_refunds_were_read() {
    let request = json!({"id": "pr-1", "reference_id": "pay_1", "status": "SUCCEEDED", "amount": 20, "currency": "USD"});
    let refunds = |of, status: Value, has_more| json!({"has_more": has_more, "data": [{"payment_request_id": of, "amount": 20, "status": status}]});
    for (status, body, expected) in [
        (
            200,
            json!({"has_more": false, "data": []}),
            "pr-1 Succeeded",
        ),
        (
            200,
            refunds("pr-1", json!("SUCCEEDED"), false),
            "pr-1 Reversed -2000",
        ),
        (
            200,
            refunds("pr-1", json!("FAILED"), false),
            "pr-1 Succeeded",
        ),
        (200, refunds("pr-1", Value::Null, false), "pr-1 Refunding"),
        (200, refunds("pr-1", json!("FAILED"), true), "unanswered"),
        (200, refunds("pr-2", json!("FAILED"), false), "unanswered"),
        (403, json!({"message": "no permission"}), "unanswered"),
    ] {
        let list = json!({"has_more": false, "data": [request]});
        let routes = [
            ("/refunds", status, body.clone()),
            ("reference_id=pay_1", 200, list),
        ];
        let evidence = look_up("xendit", &payment(None), &routes).await;
        assert_eq!(summary(&evidence), expected, "{body}");
    }
}

#[tokio::test]
async fn a_recent_razorpay_failure_is_pending_unless_another_attempt_paid() {
    let attempt = |id, status, created: i64| json!({"id": id, "status": status, "amount": 2000, "currency": "USD", "created_at": created, "notes": []});
    let (old, recent) = (super::made().timestamp(), 4_000_000_000);
    for (attempts, expected, caveats) in [
        (vec![attempt("p1", "failed", old)], "p1 Failed; complete", 0),
        (vec![attempt("p1", "failed", recent)], "p1 Pending", 0),
        (
            vec![
                attempt("p1", "captured", recent),
                attempt("p2", "failed", recent),
            ],
            "p1 Succeeded, p2 Failed",
            2,
        ),
    ] {
        let order = json!({"receipt": "pay_1", "payments": {"items": attempts}});
        let routes = [
            ("receipt=pay_1", 200, json!({"items": [order]})),
            ("/v1/payments?", 200, json!({"items": []})),
        ];
        let evidence = look_up("razorpay", &payment(None), &routes).await;
        assert_eq!(summary(&evidence), expected);
        assert_eq!(found(&evidence)[0].details.caveats.len(), caveats);
    }
}

#[tokio::test]
async fn codes_about_the_query_are_distinguished_from_codes_about_the_payment() {
    let momo =
        |code, id| json!({"orderId": "pay_1", "amount": 2000, "transId": id, "resultCode": code});
    let mut refunded = momo(0, 7);
    refunded["refundTrans"] =
        json!([{"amount": 1500, "resultCode": 0}, {"amount": 500, "resultCode": 0}]);
    let zalo = |code, sub, id| json!({"return_code": code, "sub_return_code": sub, "amount": 0, "zp_trans_id": id});
    let midtrans = |status, fraud| {
        json!({"transaction_id": "t", "order_id": "pay_1", "gross_amount": "20.00", "currency": "IDR",
            "transaction_status": status, "fraud_status": fraud})
    };
    for (name, body, expected) in [
        ("momo", momo(0, 7), "7 Succeeded; complete"),
        ("momo", refunded, "7 Reversed -2000; complete"),
        ("momo", momo(1000, 0), "pay_1 Open; complete"),
        ("momo", momo(1006, 7), "7 Failed; complete"),
        ("momo", momo(99, 7), "unanswered"),
        ("momo", json!({"resultCode": 42}), "nothing"),
        ("zalopay", zalo(1, 1, 7), "7 Succeeded; complete"),
        ("zalopay", zalo(2, -54, 0), "pay_1 Failed; complete"),
        ("zalopay", zalo(2, -63, 0), "pay_1 Open; complete"),
        ("zalopay", zalo(2, -402, 0), "unanswered"),
        ("zalopay", zalo(2, -101, 0), "nothing"),
        (
            "midtrans",
            midtrans("capture", "accept"),
            "t Succeeded; complete",
        ),
        (
            "midtrans",
            midtrans("capture", "challenge"),
            "t Pending; complete",
        ),
        (
            "midtrans",
            midtrans("partial_refund", "accept"),
            "t Unrecognised; complete",
        ),
        ("midtrans", json!({"status_code": "404"}), "nothing"),
        ("midtrans", json!({"status_code": "401"}), "unanswered"),
    ] {
        let evidence = look_up(name, &payment(None), &[("/", 200, body.clone())]).await;
        assert_eq!(summary(&evidence), expected, "{name} {body}");
        if expected.contains("Succeeded") {
            let visibility = found(&evidence)[0].details.refund_visibility;
            assert_eq!(visibility == RefundVisibility::Hidden, name == "zalopay");
        }
    }
}

#[tokio::test]
async fn money_that_arrived_at_payos_counts_whatever_the_status() {
    let query = ProviderLookUpQuery {
        payment: Some(PaymentId::new("881")),
        ..payment(None)
    };
    for (status, paid, class) in [
        ("CANCELLED", 0, "Failed"),
        ("CANCELLED", 500, "Unrecognised"),
        ("UNDERPAID", 500, "Succeeded"),
    ] {
        let data = json!({"id": "L", "orderCode": 881, "amount": 2000, "amountPaid": paid, "status": status, "createdAt": MADE});
        let routes = [("/881", 200, json!({"code": "00", "data": data}))];
        let evidence = look_up("payos", &query, &routes).await;
        assert_eq!(summary(&evidence), format!("L {class}; complete"));
        let money = &found(&evidence)[0].money;
        assert_eq!(
            (money.captured, money.currency.as_str()),
            (Some(paid), "VND")
        );
    }
}

#[tokio::test]
async fn paystack_fees_are_left_out_and_a_stored_reference_is_no_id() {
    for (taken, captured) in [(2130, 2000), (700, 700)] {
        let data = json!({"id": 9, "reference": "export", "status": "success", "amount": taken, "requested_amount": 2000, "currency": "NGN"});
        let server = serve(&[
            ("verify/export", 200, json!({"status": true, "data": data})),
            (
                "verify/pay_1",
                400,
                json!({"code": "transaction_not_found"}),
            ),
        ])
        .await;
        let evidence = open("paystack", "", &server)
            .lookup(&payment(Some("export")))
            .await;
        let money = &found(&evidence)[0].money;
        assert_eq!((money.amount, money.captured), (2000, Some(captured)));
        assert!(
            server
                .seen()
                .iter()
                .all(|seen| seen.target.starts_with("/transaction/verify/")
                    || seen.target == "/dispute?transaction=9")
        );
    }
}

fn vnpay(kind: &str, status: &str) -> Value {
    let mut mac = Hmac::<sha2::Sha512>::new_from_slice(SECRET.as_bytes()).unwrap();
    mac.update(format!("||00|||pay_1|200000||20251130210000|7|{kind}|{status}|||").as_bytes());
    json!({
        "vnp_ResponseCode": "00", "vnp_TxnRef": "pay_1", "vnp_Amount": "200000", "vnp_PayDate": "20251130210000",
        "vnp_TransactionNo": "7", "vnp_TransactionType": kind, "vnp_TransactionStatus": status,
        "vnp_SecureHash": hex::encode(mac.finalize().into_bytes()),
    })
}

#[tokio::test]
async fn a_vnpay_status_counts_with_its_type_and_its_signature() {
    for (kind, status, class) in [
        ("01", "00", "Succeeded"),
        ("01", "02", "Failed"),
        ("01", "04", "Unrecognised"),
        ("02", "00", "Reversed"),
        ("02", "02", "Unrecognised"),
        ("02", "05", "Refunding"),
        ("03", "00", "Unrecognised"),
    ] {
        let evidence = look_up("vnpay", &payment(None), &[("/", 200, vnpay(kind, status))]).await;
        assert_eq!(summary(&evidence), format!("7 {class}; complete"));
        let charge = &found(&evidence)[0];
        assert_eq!(
            (charge.money.amount, charge.created_at),
            (2000, Some(super::made()))
        );
    }
    let mut changed = vnpay("01", "02");
    changed["vnp_TransactionStatus"] = json!("00");
    let evidence = look_up("vnpay", &payment(None), &[("/", 200, changed)]).await;
    unreachable(&evidence, "signature");
}

#[tokio::test]
async fn a_query_that_vnpay_refuses_as_a_repeat_uses_only_its_own_recent_response() {
    let responses = std::sync::Mutex::new(vec![vnpay("01", "00")]);
    let server = Server::start(move |_| {
        let response = responses.lock().unwrap().pop();
        server::json(
            200,
            response
                .unwrap_or(json!({"vnp_ResponseCode": "94"}))
                .to_string(),
        )
    })
    .await;
    let provider = open("vnpay", "", &server);
    let first = provider.lookup(&payment(None)).await;
    let second = provider.lookup(&payment(None)).await;
    assert_eq!(found(&first), found(&second));
    assert!(second.steps[0].answered.contains("refused as a repeat"));
    let other = ProviderLookUpQuery {
        payment: Some(PaymentId::new("pay_2")),
        ..payment(None)
    };
    unreachable(&provider.lookup(&other).await, "ask again in 5 minutes");
}
