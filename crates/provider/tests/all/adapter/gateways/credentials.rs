//! Second credentials, logins, and that nothing of them is ever shown.

use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;

use payments::environment::LiveOrTestMode;
use provider::{BUILT_IN_ADAPTERS, HttpProvider, built_in_adapter, read_adapter};

use super::{SECRET, open, payment, serve};
use crate::adapter::server::{self, Server};
use crate::adapter::{limits, unreachable};

/// `2553:s3cr3t-value` in base64.
const BASIC: &str = "MjU1MzpzM2NyM3QtdmFsdWU=";

#[tokio::test]
async fn each_scheme_sends_its_headers() {
    for (name, header, value) in [
        ("razorpay", "authorization", format!("Basic {BASIC}")),
        (
            "midtrans",
            "authorization",
            "Basic czNjcjN0LXZhbHVlOg==".to_owned(),
        ),
        ("payos", "x-client-id", "2553".to_owned()),
        ("payos", "x-api-key", SECRET.to_owned()),
        ("airwallex", "authorization", "Bearer T0KEN".to_owned()),
    ] {
        let server = serve(&[]).await;
        open(name, "", &server).lookup(&payment(Some("1"))).await;
        assert_eq!(
            server.seen().last().unwrap().headers[header],
            value,
            "{name}"
        );
    }
}

#[tokio::test]
async fn what_a_provider_repeats_of_the_credentials_is_hidden() {
    let signature = "ab12".repeat(16);
    for (name, route, secrets) in [
        ("razorpay", "/", [SECRET, BASIC]),
        ("paypal", "/token", [SECRET, BASIC]),
        ("paypal", "/reporting", [SECRET, "T0KEN"]),
        ("momo", "/", ["ACCESSKEY01", &signature]),
    ] {
        let message = format!("rejected {}", secrets.join(" and "));
        let body = json!({"message": message, "error": {"description": message}});
        let server = serve(&[(route, 401, body)]).await;
        let provider = open(name, "", &server);
        unreachable(&provider.lookup(&payment(None)).await, "401");
        let message = provider.last_error_message().unwrap();
        assert!(
            message.starts_with("rejected <secret> and <secret>"),
            "{message}"
        );
    }
}

#[tokio::test]
async fn a_token_is_kept_until_the_provider_rejects_it() {
    let gets = AtomicUsize::new(0);
    let server = Server::start(move |target| {
        if target.ends_with("/login") {
            return server::json(
                201,
                r#"{"token":"T","expires_at":"2999-01-01T00:00:00+0000"}"#,
            );
        }
        match gets.fetch_add(1, Ordering::SeqCst) {
            2 => server::json(401, "{}"),
            _ => server::json(200, r#"{"has_more":false,"items":[]}"#),
        }
    })
    .await;
    let provider = open("airwallex", "", &server);
    for _ in 0..3 {
        assert_eq!(
            super::summary(&provider.lookup(&payment(None)).await),
            "nothing"
        );
    }
    let methods: Vec<String> = server.seen().into_iter().map(|seen| seen.method).collect();
    assert_eq!(methods, ["POST", "GET", "GET", "GET", "POST", "GET"]);
}

#[test]
fn a_second_credential_of_the_wrong_form_is_named_and_not_repeated() {
    for (name, advice) in [("momo", "PARTNER_CODE:ACCESS_KEY"), ("zalopay", "a number")] {
        let adapter = built_in_adapter(name)
            .unwrap()
            .with_base_address("http://127.0.0.1:1");
        let opened = HttpProvider::open(adapter, &|_| Some(SECRET.to_owned()), limits());
        let error = opened.unwrap_err().to_string();
        assert!(error.contains(advice) && !error.contains(SECRET), "{error}");
    }
}

#[test]
fn the_built_in_adapters_post_five_requests_and_a_file_cannot_add_one() {
    let requests = BUILT_IN_ADAPTERS
        .iter()
        .flat_map(|(name, _)| built_in_adapter(name).unwrap().possible_requests());
    let posts: Vec<String> = requests.filter(|one| !one.starts_with("GET ")).collect();
    assert_eq!(
        posts,
        [
            "POST /v1/oauth2/token (login)",
            "POST /api/v1/authentication/login (login)",
            "POST /merchant_webapi/api/transaction (status of {payment})",
            "POST /v2/gateway/api/query (status of {payment})",
            "POST /v2/query (status of {payment})",
        ]
    );
    let momo = include_str!("../../../../src/adapters/momo.toml");
    for (text, mistake) in [
        (
            format!("{momo}path = '/v2/gateway/api/refund'"),
            "has a fixed path",
        ),
        (format!("{momo}method = 'POST'"), "unknown key `method`"),
        (
            momo.replace("scheme = \"momo\"", "scheme = \"post\""),
            "must be one of",
        ),
    ] {
        let mistakes = read_adapter(&text).unwrap_err();
        assert!(
            mistakes.iter().any(|one| one.what.contains(mistake)),
            "{mistakes:?}"
        );
    }
}

#[test]
fn both_sandboxes_of_airwallex_are_in_test_mode() {
    let addresses = built_in_adapter("airwallex").unwrap().mode_addresses;
    for host in ["api-demo", "api.sandbox"] {
        let sandbox = (
            LiveOrTestMode::Test,
            format!("https://{host}.airwallex.com"),
        );
        assert!(addresses.contains(&sandbox), "{host}");
    }
}
