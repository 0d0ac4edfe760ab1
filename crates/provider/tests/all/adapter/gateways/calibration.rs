//! What calibration learns from paid payments: locations, and which of our ids is the reference.

use serde_json::json;

use payments::calibration::probe::PaidPaymentSample;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::{OrderId, PaymentId, ProviderRef, RecordId};
use payments::money::Money;
use provider::{ExpectedLiveOrTestMode, HttpProvider};

use super::{MADE, made, open, payment, serve, summary};

fn paid_row(number: u32, stored: &str) -> PaidPaymentSample {
    PaidPaymentSample {
        id: RecordId::new("shop", format!("k{number}")),
        payment: Some(PaymentId::new(format!("pay_{number}"))),
        reference: None,
        order: Some(OrderId::new(format!("A{number}"))),
        order_code: None,
        provider_key: None,
        provider_ref: Some(ProviderRef::new(stored)),
        account: None,
        money: Some(Money::new(2000, "USD")),
        created_at: made(),
        changed_at: made(),
    }
}

async fn calibrate(provider: &HttpProvider, rows: &[PaidPaymentSample]) -> LookUpCalibrationResult {
    let mode = ExpectedLiveOrTestMode {
        declared: None,
        assumed: None,
    };
    provider
        .calibrate_on_paid_payments("shop", rows, mode)
        .await
        .calibration
}

#[tokio::test]
async fn square_is_listed_for_the_location_of_each_paid_payment() {
    let paid = |id: &str, reference: &str, location: &str| {
        json!({"id": id, "reference_id": reference, "status": "COMPLETED", "location_id": location, "created_at": MADE,
            "amount_money": {"amount": 2000, "currency": "USD"}})
    };
    let server = serve(&[
        ("/P7", 200, json!({"payment": paid("P7", "pay_7", "WEB")})),
        ("/P8", 200, json!({"payment": paid("P8", "pay_8", "APP")})),
        (
            "location_id=WEB",
            200,
            json!({"payments": [paid("P1", "pay_1", "WEB")]}),
        ),
        (
            "location_id=APP",
            200,
            json!({"payments": [paid("P2", "pay_1", "APP")]}),
        ),
        ("/", 200, json!({})),
    ])
    .await;
    let provider = open("square", "", &server);
    let rows = [paid_row(7, "P7"), paid_row(8, "P8")];
    assert_eq!(
        calibrate(&provider, &rows).await,
        LookUpCalibrationResult::Confirmed
    );
    let evidence = provider.lookup(&payment(None)).await;
    assert_eq!(summary(&evidence), "P1 Succeeded, P2 Succeeded");
}

#[tokio::test]
async fn a_shop_that_sends_its_order_as_the_receipt_is_asked_by_its_order() {
    let list = json!({"count": 0, "items": []});
    let paid = |n: u32| json!({"id": format!("pay_R{n}"), "order_id": format!("order_R{n}"), "status": "captured", "amount": 2000, "currency": "USD", "created_at": MADE});
    let order =
        |n: u32| json!({"id": format!("order_R{n}"), "amount": 2000, "receipt": format!("A{n}")});
    let server = serve(&[
        ("/pay_R7", 200, paid(7)),
        ("/pay_R8", 200, paid(8)),
        ("/pay_R9", 200, paid(9)),
        ("/order_R9", 200, order(9)),
        ("/order_R7", 200, order(7)),
        ("/order_R8", 200, order(8)),
        ("?", 200, list),
    ])
    .await;
    let provider = open("razorpay", "", &server);
    let rows = [7, 8, 9].map(|n| paid_row(n, &format!("pay_R{n}")));
    assert_eq!(
        calibrate(&provider, &rows).await,
        LookUpCalibrationResult::Confirmed
    );
    let steps = provider.lookup(&payment(None)).await.steps;
    let sent = |part: &str| {
        steps
            .iter()
            .any(|step| step.asked.to_string().contains(part))
    };
    assert!(sent("receipt=A1") && !sent("receipt=pay_1"), "{steps:?}");
}

#[tokio::test]
async fn stored_ids_of_another_kind_are_not_blamed_on_the_key() {
    let page = json!({"_embedded": {"payments": []}, "_links": {}});
    let server = serve(&[("/payments?", 200, page)]).await;
    let provider = open("mollie", "", &server);
    let LookUpCalibrationResult::Failed { why } =
        calibrate(&provider, &[paid_row(7, "sub_7")]).await
    else {
        panic!("calibration has to fail");
    };
    assert!(
        why.contains("a subscription") && !why.contains("key"),
        "{why}"
    );
}
