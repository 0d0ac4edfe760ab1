//! Units that differ from ISO 4217, and responses that do not say how much was taken.

use serde_json::json;

use payments::evidence::Class;

use super::{look_up, payment};
use crate::adapter::found;

#[tokio::test]
async fn some_currencies_without_decimals_are_counted_in_hundredths() {
    let charge = |status: &str, currency: &str| json!({"id": "9", "reference": "pay_1", "status": status, "amount": 200_000, "currency": currency});
    for (name, body, expected) in [
        ("checkout", charge("Captured", "CLP"), 2000),
        ("checkout", charge("Captured", "JPY"), 200_000),
        (
            "paystack",
            json!({"status": true, "data": charge("success", "XOF")}),
            2000,
        ),
    ] {
        let evidence = look_up(
            name,
            &payment(Some("9")),
            &[
                ("=pay_1", 200, json!({"total_count": 0, "data": []})),
                ("/", 200, body),
            ],
        )
        .await;
        assert_eq!(found(&evidence)[0].money.amount, expected, "{name}");
    }
}

#[tokio::test]
async fn a_response_that_leaves_open_what_was_taken_is_not_judged() {
    let usd = json!({"currency_code": "USD", "value": "20.00"});
    let capture = json!({"id": "C1", "status": "PARTIALLY_REFUNDED", "amount": usd});
    let empty = json!({"has_more": false, "data": [], "items": [], "transaction_details": [], "total_pages": 0});
    for (name, body) in [
        (
            "paypal",
            json!({"id": "9", "status": "VOIDED", "purchase_units": [{"amount": usd, "payments": {"captures": [capture]}}]}),
        ),
        (
            "xendit",
            json!({"id": "9", "status": "SUCCEEDED", "capture_method": "MANUAL", "amount": 20, "currency": "PHP"}),
        ),
        (
            "airwallex",
            json!({"id": "9", "status": "SUCCEEDED", "latest_payment_attempt": {"status": "FAILED"}, "amount": 20, "currency": "USD"}),
        ),
        (
            "midtrans",
            json!({"transaction_id": "9", "order_id": "pay_1", "transaction_status": "capture", "fraud_status": "deny",
                "gross_amount": "20.00", "currency": "IDR"}),
        ),
        (
            "momo",
            json!({"transId": 9, "orderId": "pay_1", "resultCode": 9000, "amount": 2000}),
        ),
    ] {
        let routes = [
            ("?", 200, empty.clone()),
            ("/9", 200, body.clone()),
            ("/v2/", 200, body),
        ];
        let evidence = look_up(name, &payment(Some("9")), &routes).await;
        assert_eq!(found(&evidence)[0].class, Class::Unrecognised, "{name}");
    }
}

#[tokio::test]
async fn a_refund_that_may_be_partial_does_not_count_as_a_full_one() {
    let usd = |amount: i64| json!({"amount": amount, "currency": "USD"});
    let reversed = json!({"id": "9", "reference": "pay_1", "status": "reversed", "amount": 2000, "currency": "NGN"});
    let tipped = json!({"id": "9", "status": "COMPLETED", "amount_money": usd(2000), "tip_money": usd(300), "refunded_money": usd(2000)});
    for (name, body, class) in [
        (
            "paystack",
            json!({"status": true, "data": reversed}),
            Class::Reversed,
        ),
        ("square", json!({"payment": tipped}), Class::Unrecognised),
    ] {
        let evidence = look_up(
            name,
            &payment(Some("9")),
            &[("?", 200, json!({})), ("/", 200, body)],
        )
        .await;
        let charge = &found(&evidence)[0];
        assert_eq!(charge.class, class, "{name}");
        assert!(!payments::recovery::is_fully_refunded(charge), "{name}");
    }
}
