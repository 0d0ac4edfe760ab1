//! Pins the five requests. The signatures were computed with Python's `hmac`, from the providers' descriptions.

use super::*;
use crate::adapter::auth::ProviderAuthScheme;

/// Formats a request as text, with its method, its URL, its headers in order, and its body.
fn request_as_text(request: LoginOrStatusPostRequest<'_>, user: &str) -> Option<String> {
    let client = Client::builder().tls_certs_only(std::iter::empty());
    let base = Url::parse("https://provider.example").unwrap();
    let keys = Credentials::new(
        ProviderAuthScheme::Header,
        user.to_owned(),
        "SECRET".to_owned(),
    );
    let built = request.build(&client.build().unwrap(), &base, &keys)?;
    let built = built.build().unwrap();
    let mut lines = vec![format!("{} {}", built.method(), built.url())];
    let headers = built.headers().iter();
    lines.extend(headers.map(|(name, value)| format!("{name}: {}", value.to_str().unwrap())));
    lines.push(String::from_utf8(built.body()?.as_bytes()?.to_vec()).unwrap());
    Some(lines.join("\n"))
}

fn status_query_as_text(query: SignedStatusQuery, user: &str) -> Option<String> {
    let inputs = SignedStatusQueryInputs {
        reference: InjectionSafeId::new("pay_7.a-1").unwrap(),
        created_at: "2025-11-30T20:00:00Z".parse().unwrap(),
        now: "2025-11-30T21:00:00Z".parse().unwrap(),
        nonce: InjectionSafeId::new("n0nce").unwrap(),
    };
    request_as_text(LoginOrStatusPostRequest::Status(query, &inputs), user)
}

#[test]
fn paypal_login_request_is_pinned() {
    assert_eq!(
        request_as_text(
            LoginOrStatusPostRequest::Login(TokenLoginKind::PayPal),
            "CLIENT"
        )
        .unwrap(),
        "POST https://provider.example/v1/oauth2/token\n\
         authorization: Basic Q0xJRU5UOlNFQ1JFVA==\n\
         content-type: application/x-www-form-urlencoded\n\
         grant_type=client_credentials"
    );
}

#[test]
fn airwallex_login_request_is_pinned() {
    assert_eq!(
        request_as_text(
            LoginOrStatusPostRequest::Login(TokenLoginKind::Airwallex),
            "CLIENT"
        )
        .unwrap(),
        "POST https://provider.example/api/v1/authentication/login\n\
         x-client-id: CLIENT\n\
         x-api-key: SECRET\n\
         content-type: application/json\n\
         content-length: 0\n"
    );
}

#[test]
fn vnpay_status_query_is_pinned() {
    let expected = concat!(
        "POST https://provider.example/merchant_webapi/api/transaction\n",
        "content-type: application/json\n",
        r#"{"vnp_RequestId":"n0nce","vnp_Version":"2.1.0","vnp_Command":"querydr","#,
        r#""vnp_TmnCode":"TMN00001","vnp_TxnRef":"pay_7.a-1","#,
        r#""vnp_TransactionDate":"20251201030000","vnp_CreateDate":"20251201040000","#,
        r#""vnp_IpAddr":"127.0.0.1","vnp_OrderInfo":"Status query","vnp_SecureHash":""#,
        "d4f3b6f6dbd38660b3e8529a22f188696bae64a33a331a7f56fd296c14a90f21",
        r#"3d3e289ed30063493bdc3735f81123a434be292dcbbb0fabae6ee78f8370b242"}"#,
    );
    assert_eq!(
        status_query_as_text(SignedStatusQuery::VnPay, "TMN00001").unwrap(),
        expected
    );
}

#[test]
fn momo_status_query_is_pinned() {
    let expected = concat!(
        "POST https://provider.example/v2/gateway/api/query\n",
        "content-type: application/json\n",
        r#"{"partnerCode":"PARTNER","requestId":"n0nce","orderId":"pay_7.a-1","lang":"en","#,
        r#""signature":"444e91ad995bf1a3fa28b49271328281c30cfc98bd6bc4a49931cf33d8b7d7e9"}"#,
    );
    assert_eq!(
        status_query_as_text(SignedStatusQuery::MoMo, "PARTNER:ACCESS").unwrap(),
        expected
    );
}

#[test]
fn zalopay_status_query_is_pinned() {
    let expected = concat!(
        "POST https://provider.example/v2/query\n",
        "content-type: application/json\n",
        r#"{"app_id":2553,"app_trans_id":"pay_7.a-1","#,
        r#""mac":"adc2f05522c6d007e57a3ba46e3cd77a90e42a3f7e78a01e4e6f6fed5e6873c8"}"#,
    );
    assert_eq!(
        status_query_as_text(SignedStatusQuery::ZaloPay, "2553").unwrap(),
        expected
    );
}

#[test]
fn no_input_can_inject_a_field_into_status_query() {
    let long = "x".repeat(101);
    for text in [
        "",
        "a|b",
        "a&amount=1",
        r#"a","vnp_Command":"refund"#,
        "a b",
        "đơn",
        &long,
    ] {
        assert_eq!(InjectionSafeId::new(text), None, "{text}");
        for query in [
            SignedStatusQuery::VnPay,
            SignedStatusQuery::MoMo,
            SignedStatusQuery::ZaloPay,
        ] {
            assert_eq!(status_query_as_text(query, text), None, "{text}");
        }
        assert_eq!(
            status_query_as_text(SignedStatusQuery::MoMo, &format!("PARTNER:{text}")),
            None
        );
    }
}
