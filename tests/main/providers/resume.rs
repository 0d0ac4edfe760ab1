//! VNPay and PayPal in one table: a payment is stuck, looked up and resumed, and the customer gets a reply.

use super::gateway::{self, CLIENT_SECRET, HASH_SECRET, MADE};
use super::{apply, assert_answer, open_shop, payment_rows, plan, triage};
use crate::support::command::Place;
use crate::support::http::MockServer;
use crate::support::shop_builder::ShopBuilder;

pub const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    amount = "amount"
    amount_unit = "minor"
    currency = "currency"
    status = "status"
    unknown = ["unknown"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider = "provider"
    provider_ref = "charge"
    provider_key = { template = "{payment}" }
    created_at = "created_at"
"#;

/// Each provider has one recorded payment and one whose response was lost. VNPay also has a
/// declined one, and one whose row has the wrong time.
pub async fn shop() -> (ShopBuilder, MockServer, Place) {
    let gateway = MockServer::start(gateway::respond).await;
    let rows = format!(
        "INSERT INTO shop.payments VALUES
           ('vn1', 'DH-101', 'vnpay', 'paid', 150000, 'VND', '14836001', '{MADE}'),
           ('vn2', 'DH-102', 'vnpay', 'unknown', 150000, 'VND', NULL, '{MADE}'),
           ('vn3', 'DH-103', 'vnpay', 'unknown', 150000, 'VND', NULL, '{MADE}'),
           ('vn4', 'DH-104', 'vnpay', 'unknown', 150000, 'VND', NULL, '2025-11-29T00:00:00Z'),
           ('pp1', 'US-201', 'paypal', 'paid', 1990, 'USD', 'CAPTURE1', '{MADE}'),
           ('pp2', 'US-202', 'paypal', 'unknown', 1990, 'USD', NULL, '{MADE}')"
    );
    let address = gateway.url();
    let providers = format!(
        "[providers.vnpay]\nbase_url = '{address}'\nuser_env = 'TERMINAL'\nsecret_env = 'HASH'\n\
         [providers.paypal]\nbase_url = '{address}'"
    );
    let mut shop = Box::pin(open_shop(&rows, MAPPING, &providers)).await;
    let place = shop.machine_of("kim", "unstuck_operator").await;
    let place = place
        .with("TERMINAL", "SHOP0001")
        .with("HASH", HASH_SECRET)
        .with("UNSTUCK_PAYPAL_CLIENT_ID", "client-id")
        .with("UNSTUCK_PAYPAL_SECRET", CLIENT_SECRET);
    (shop, gateway, place)
}

fn is_listed(place: &Place, payment: &str) -> bool {
    let listed = place.run(&["list", "unknown", "--json"]).json();
    let mut rows = listed["rows"].as_array().unwrap().iter();
    rows.any(|row| row["payment"] == payment)
}

/// Asserts the answer about an order, and the start of the customer's reply in both languages.
#[track_caller]
fn assert_replies(place: &Place, order: &str, answer: [&str; 2], replies: [&str; 2]) {
    for (language, reply) in ["en", "vi"].into_iter().zip(replies) {
        let got = triage(place, order, language);
        assert_answer(&got, answer[0], answer[1]);
        let text = got["customer_text"].as_str().unwrap();
        assert!(text.contains(order) && text.contains(reply), "{got}");
    }
}

/// Takes one payment from stuck to paid, and asserts the replies before and afterwards.
fn finish(place: &Place, payment: &str, order: &str, before: [&str; 2], after: [&str; 2]) {
    assert!(is_listed(place, payment));
    assert_replies(place, order, ["paid_not_recorded", "resume"], before);
    let (step, id) = plan(place, payment);
    assert_eq!(step, "adopt");
    apply(place, &id, "done");
    assert!(!is_listed(place, payment));
    assert_replies(place, order, ["charged_once", "tell_customer"], after);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vnpay_payment_is_looked_up_resumed_and_explained() {
    let (mut shop, gateway, place) = Box::pin(shop()).await;
    // VNPay has no search and no list, so no reply denies a second charge.
    let found = [
        "We found your payment of VND 150,000",
        "Chúng tôi đã tìm thấy khoản thanh toán của quý khách, 150.000",
    ];
    finish(&place, "vn2", "DH-102", found, found);
    assert!(
        payment_rows(&mut shop)
            .await
            .contains("vn2 paid 14836002, vn3 unknown")
    );
    let mut requests = gateway.take_requests();
    requests.retain(|request| !request.path.starts_with("/v")); // PayPal is searched too
    for request in requests {
        assert_eq!(request.method, "POST");
        assert_eq!(request.path, "/merchant_webapi/api/transaction");
        let body: serde_json::Value = request.body.parse().unwrap();
        assert_eq!(body["vnp_Command"], "querydr");
        assert!(body["vnp_TxnRef"].as_str().unwrap().starts_with("vn"));
        assert!(!request.body.contains(HASH_SECRET), "{body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paypal_payment_is_looked_up_resumed_and_explained() {
    let (mut shop, gateway, place) = Box::pin(shop()).await;
    // PayPal's list is three hours behind, so no reply denies a second charge.
    let found = [
        "We found your payment of USD 19.90",
        "Chúng tôi đã tìm thấy khoản thanh toán của quý khách, 19,90",
    ];
    finish(&place, "pp2", "US-202", found, found);
    assert!(
        payment_rows(&mut shop)
            .await
            .contains("pp2 paid ORDER2, vn1")
    );
    gateway.take_requests();
    triage(&place, "US-202", "en");
    let mut others = gateway.take_requests();
    others.retain(|request| request.method != "GET");
    let [login] = others.as_slice() else {
        panic!("{others:?}")
    };
    assert_eq!(login.method, "POST");
    assert_eq!(login.path, "/v1/oauth2/token");
    assert_eq!(login.body, "grant_type=client_credentials");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decline_ends_a_payment_and_an_unprovable_absence_is_escalated() {
    let (mut shop, _gateway, place) = Box::pin(shop()).await;
    let (step, id) = plan(&place, "vn3");
    assert_eq!(step, "fail");
    apply(&place, &id, "done");
    assert_answer(
        &triage(&place, "DH-103", "en"),
        "not_charged",
        "tell_customer",
    );

    assert_eq!(plan(&place, "vn4").0, "refuse");
    let answer = triage(&place, "DH-104", "en");
    assert_answer(&answer, "in_doubt", "hand_over");
    assert_eq!(answer["lookup"]["counts_as_proof"], false);
    let reasons = answer["because"].to_string();
    assert!(
        reasons.contains("cannot prove") && reasons.contains("vnp_CreateDate"),
        "{reasons}"
    );
    assert!(
        payment_rows(&mut shop)
            .await
            .ends_with("vn3 failed, vn4 unknown")
    );

    let by_hand = "UPDATE shop.payments SET status = 'failed' WHERE id = 'vn4'";
    shop.ground.run(by_hand).await;
    assert_answer(&triage(&place, "DH-104", "en"), "not_known", "hand_over");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_credentials_give_the_providers_code_and_no_verdict() {
    let (_shop, _gateway, place) = Box::pin(shop()).await;
    let place = place
        .with("HASH", "WRONG0001")
        .with("UNSTUCK_PAYPAL_SECRET", "WRONG0002");
    for (order, message) in [
        ("DH-102", "(code 97)"),
        ("US-202", "the login failed with 401"),
    ] {
        let ran = place.run(&["triage", order, "--lookup", "--json"]);
        assert_eq!(ran.json()["lookup"]["outcome"], "unreachable", "{ran:?}");
        assert_eq!(ran.code, 3, "{ran:?}");
        assert!(
            ran.output.contains(message) && !format!("{ran:?}").contains("WRONG"),
            "{ran:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_ticket_does_not_repeat_vnpays_calibration() {
    let (_shop, gateway, place) = Box::pin(shop()).await;
    let asks_about_the_paid_one = |order: &str| {
        triage(&place, order, "en");
        let requests = gateway.take_requests();
        requests.iter().any(|one| one.body.contains("\"vn1\""))
    };
    assert!(asks_about_the_paid_one("DH-102"));
    assert!(!asks_about_the_paid_one("DH-103"));
}
