//! The routes of VNPay and PayPal. Both check their credentials, and know only fixed payments.

use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use sha2::Sha512;

use crate::support::http::{Request, Response};

pub const HASH_SECRET: &str = "HASHSECRET0001";
pub const CLIENT_SECRET: &str = "client-secret";
/// `client-id:client-secret` in base64.
const BASIC: &str = "Basic Y2xpZW50LWlkOmNsaWVudC1zZWNyZXQ=";

/// The time at which every payment was made, and the same in Vietnam.
pub const MADE: &str = "2025-11-30T20:00:00Z";
const MADE_IN_VIETNAM: &str = "20251201030000";

pub fn respond(request: &Request) -> Response {
    let path = request.path.as_str();
    match (
        request.method.as_str(),
        path,
        request.header("authorization"),
    ) {
        ("POST", "/merchant_webapi/api/transaction", None) => {
            (200, vnpay(&request.body.parse().unwrap()))
        }
        ("POST", "/v1/oauth2/token", Some(BASIC)) => (
            200,
            json!({"access_token": "A21token", "expires_in": 32_400}),
        ),
        ("GET", _, Some("Bearer A21token")) => paypal(request),
        _ => (
            401,
            json!({"error_description": "Client Authentication failed"}),
        ),
    }
}

fn sign(fields: &Value, names: &str) -> String {
    let value = |name| fields[format!("vnp_{name}")].as_str().unwrap_or_default();
    let values: Vec<&str> = names.split_whitespace().map(value).collect();
    let mut mac = Hmac::<Sha512>::new_from_slice(HASH_SECRET.as_bytes()).unwrap();
    mac.update(values.join("|").as_bytes());
    hex::encode(mac.finalize().into_bytes())
}

fn vnpay(asked: &Value) -> Value {
    let refuse = |code, message| json!({"vnp_ResponseCode": code, "vnp_Message": message});
    let signed =
        "RequestId Version Command TmnCode TxnRef TransactionDate CreateDate IpAddr OrderInfo";
    if asked["vnp_SecureHash"] != sign(asked, signed) || asked["vnp_Command"] != "querydr" {
        return refuse("97", "Invalid Checksum");
    }
    let is_in_time = asked["vnp_TransactionDate"] == MADE_IN_VIETNAM;
    let (number, status) = match asked["vnp_TxnRef"].as_str().filter(|_| is_in_time) {
        Some("vn1") => ("14836001", "00"),
        Some("vn2") => ("14836002", "00"),
        Some("vn3") => ("0", "02"),
        _ => return refuse("91", "Transaction not found"),
    };
    let mut response = json!({
        "vnp_ResponseId": "r1", "vnp_Command": "querydr", "vnp_ResponseCode": "00", "vnp_Message": "QueryDR Success",
        "vnp_TmnCode": asked["vnp_TmnCode"], "vnp_TxnRef": asked["vnp_TxnRef"], "vnp_Amount": "15000000",
        "vnp_PayDate": MADE_IN_VIETNAM, "vnp_TransactionNo": number, "vnp_TransactionType": "01", "vnp_TransactionStatus": status,
    });
    let signed = "ResponseId Command ResponseCode Message TmnCode TxnRef Amount BankCode PayDate TransactionNo \
        TransactionType TransactionStatus OrderInfo PromotionCode PromotionAmount";
    response["vnp_SecureHash"] = json!(sign(&response, signed));
    response
}

/// Payment `ppN` has the order `ORDERN` and the capture `CAPTUREN`, for N of 1 and 2.
fn paypal(request: &Request) -> Response {
    let path = request.path.as_str();
    let money = json!({"currency_code": "USD", "value": "19.90"});
    let capture = |n: char| {
        json!({"id": format!("CAPTURE{n}"), "status": "COMPLETED", "amount": money, "custom_id": format!("pp{n}"),
            "create_time": MADE, "supplementary_data": {"related_ids": {"order_id": format!("ORDER{n}")}}})
    };
    let listed = |n: char| {
        json!({"transaction_info": {"transaction_id": format!("CAPTURE{n}"), "transaction_event_code": "T0006",
            "transaction_status": "S", "transaction_amount": money, "custom_field": format!("pp{n}"),
            "transaction_initiation_date": "2025-11-30T20:00:00+0000"}})
    };
    let n = path.chars().last().unwrap();
    let body = match path {
        "/v2/checkout/orders/ORDER1" | "/v2/checkout/orders/ORDER2" => {
            let unit = json!({"amount": money, "custom_id": format!("pp{n}"), "payments": {"captures": [capture(n)]}});
            json!({"id": format!("ORDER{n}"), "status": "COMPLETED", "create_time": MADE, "purchase_units": [unit]})
        }
        "/v2/payments/captures/CAPTURE1" | "/v2/payments/captures/CAPTURE2" => capture(n),
        "/v1/reporting/transactions" => {
            let [from, to] =
                ["start_date", "end_date"].map(|name| request.query.get(name).unwrap());
            let shown = ['1', '2']
                .into_iter()
                .filter(|_| (from..=to).contains(&MADE));
            json!({"transaction_details": shown.map(listed).collect::<Vec<_>>(), "total_pages": 1})
        }
        "/v1/customer/disputes" => json!({"items": []}),
        _ => return (404, json!({"details": [{"issue": "INVALID_RESOURCE_ID"}]})),
    };
    (200, body)
}
