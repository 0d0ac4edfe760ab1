//! Units that differ from ISO 4217, and responses that do not say how much was taken.

use serde_json::json;

use payments::evidence::ChargeStatusClass;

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
            (
                "/invoices/",
                404,
                json!({"error_code": "INVOICE_NOT_FOUND_ERROR"}),
            ),
            ("/9", 200, body.clone()),
            ("/v2/", 200, body),
        ];
        let evidence = look_up(name, &payment(Some("9")), &routes).await;
        assert_eq!(
            found(&evidence)[0].class,
            ChargeStatusClass::Unrecognised,
            "{name}"
        );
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
            ChargeStatusClass::Reversed,
        ),
        (
            "square",
            json!({"payment": tipped}),
            ChargeStatusClass::Unrecognised,
        ),
    ] {
        let evidence = look_up(
            name,
            &payment(Some("9")),
            &[("?", 200, json!({})), ("/", 200, body)],
        )
        .await;
        let charge = &found(&evidence)[0];
        assert_eq!(charge.class, class, "{name}");
        assert!(!charge.is_fully_refunded(), "{name}");
    }
}

#[tokio::test]
async fn stripes_release_of_a_hold_is_told_from_a_refund_in_old_and_new_versions() {
    const CAPTURED_AT: i64 = 1_764_511_200;
    // Each refund has its amount and its seconds after the capture of 70 out of 100.
    for (refunds, expected) in [
        (&[(3000, 0)][..], 0),
        (&[(3000, 0), (3000, 900)], 3000),
        (&[(3000, 0), (7000, 900)], 7000),
        (&[(3000, 900)], 3000),
        (&[(1000, 900), (3000, 950)], 4000),
        (&[(7000, 900)], 7000),
    ] {
        let refund = |(amount, after): &(i64, i64)| json!({"id": "re_1", "amount": amount, "status": "succeeded", "created": CAPTURED_AT + after});
        let charge = json!({"id": "ch_9", "status": "succeeded", "captured": true, "currency": "usd", "created": CAPTURED_AT - 86_400,
            "amount": 10_000, "amount_captured": 7000, "balance_transaction": "txn_9", "refunded": expected == 7000,
            "amount_refunded": refunds.iter().map(|(amount, _)| amount).sum::<i64>(),
            "refunds": {"data": refunds.iter().map(refund).collect::<Vec<_>>()}});
        let routes = [
            ("/charges/ch_9", 200, charge),
            (
                "/txn_9",
                200,
                json!({"id": "txn_9", "created": CAPTURED_AT}),
            ),
            ("?", 200, json!({"data": [], "has_more": false})),
        ];
        let evidence = look_up("stripe", &payment(Some("ch_9")), &routes).await;
        assert_eq!(
            found(&evidence)[0].money.refunded,
            Some(expected),
            "{refunds:?}"
        );
    }
}

#[tokio::test]
async fn only_the_stated_fee_is_taken_off_what_the_customer_paid() {
    for (taken, expected) in [(2030, 2000), (4000, 4000)] {
        let charge = json!({"id": "9", "reference": "pay_1", "status": "success", "requested_amount": 2000, "amount": taken,
            "fees": 30, "currency": "NGN"});
        let routes = [("/", 200, json!({"status": true, "data": charge}))];
        let evidence = look_up("paystack", &payment(Some("9")), &routes).await;
        assert_eq!(found(&evidence)[0].money.captured, Some(expected));
    }
}

#[tokio::test]
async fn a_hold_has_its_deadline() {
    let made = super::MADE;
    for (name, body, deadline) in [
        (
            "razorpay",
            json!({"id": "9", "status": "authorized", "amount": 2000, "currency": "USD", "created_at": made}),
            "2025-12-03T14:00:00Z",
        ),
        (
            "midtrans",
            json!({"transaction_id": "9", "order_id": "pay_1", "transaction_status": "authorize", "gross_amount": "20.00",
                "currency": "USD", "transaction_time": "2025-11-30 21:00:00"}),
            "2025-12-07T14:00:00Z",
        ),
        (
            "mollie",
            json!({"id": "9", "status": "authorized", "amount": {"value": "20.00", "currency": "USD"}, "captureBefore": "2025-12-20"}),
            "2025-12-20T00:00:00Z",
        ),
    ] {
        let routes = [("?", 500, json!({})), ("/", 200, body)];
        let evidence = look_up(name, &payment(Some("9")), &routes).await;
        let expires_at = found(&evidence)[0].details.hold_expires_at;
        assert_eq!(expires_at, deadline.parse().ok(), "{name}");
    }
}

#[tokio::test]
async fn the_rest_of_a_hold_is_not_taken_off_refunds_that_stripe_has_not_listed() {
    // Of 100, 70 were captured. Each case has the refunded amount, the listed refunds, and what counts as refunded.
    for (refunded, listed, expected, is_warned) in [
        (3000, &[][..], 3000, true),
        (4000, &[500], 4000, true),
        (4000, &[3000], 4000, false),
        (7000, &[500], 4000, false),
        (8000, &[500], 5000, false),
    ] {
        let refund = |amount| json!({"id": "re_1", "amount": amount, "status": "succeeded"});
        let charge = json!({"id": "ch_9", "status": "succeeded", "captured": true, "currency": "usd", "amount": 10_000,
            "amount_captured": 7000, "refunded": false, "amount_refunded": refunded,
            "refunds": {"has_more": true, "data": listed.iter().map(refund).collect::<Vec<_>>()}});
        let routes = [
            ("/charges/ch_9", 200, charge),
            ("?", 200, json!({"data": [], "has_more": false})),
        ];
        let evidence = look_up("stripe", &payment(Some("ch_9")), &routes).await;
        let charge = &found(&evidence)[0];
        assert_eq!(
            charge.money.refunded,
            Some(expected),
            "{refunded} {listed:?}"
        );
        assert_eq!(
            charge.details.refunds.len(),
            listed.len(),
            "{refunded} {listed:?}"
        );
        assert_eq!(
            !charge.details.caveats.is_empty(),
            is_warned,
            "{refunded} {listed:?}"
        );
    }
}
