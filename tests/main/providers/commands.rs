//! What `provider`, `doctor` and the configuration say about the built-in adapters.

use provider::BUILT_IN_ADAPTERS;

use super::resume::shop;
use crate::support::command::Place;

#[test]
fn every_adapter_is_listed_printed_and_in_the_manual() {
    let place = Place::new();
    let listed = place.run(&["provider", "list"]).output;
    let manual = include_str!("../../../docs/providers/providers.md");
    for (name, text) in BUILT_IN_ADAPTERS {
        assert!(listed.contains(&format!("\n{name} ")), "{name}: {listed}");
        assert_eq!(place.run(&["provider", "show", name]).output, *text);
        let is_provider = !["generic", "lab"].contains(name);
        assert!(
            !is_provider || manual.contains(&format!("`{name}`")),
            "{name}"
        );
    }
    let unknown = place.run(&["provider", "show", "adyen"]);
    assert_eq!(unknown.code, 3);
    assert!(unknown.complained.contains("paypal, square"), "{unknown:?}");
}

#[test]
fn mistakes_in_a_providers_section_say_what_to_do() {
    for (section, advice) in [
        ("[providers.adyen]", "events and settlement reports"),
        (
            "[providers.mollie]\nuser_env = 'USER_ID'",
            "takes no second credential",
        ),
        (
            "[providers.momo]\nreference = 'invoice'",
            "one of: order_code, order",
        ),
        ("[providers.momo]\ntimeout = '0s'", "between 1 second"),
        (
            "[providers.square]\nlist_parameters = { _method = 'POST' }",
            "may change the method",
        ),
    ] {
        let ran = Place::new()
            .file("unstuck.toml", section)
            .run(&["doctor", "--verbose"]);
        assert!(
            ran.code == 3 && ran.complained.contains(advice),
            "{section}: {ran:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_lists_every_request_and_warns_of_keys_that_can_refund() {
    let (_shop, gateway, place) = Box::pin(shop()).await;
    let output = place.run(&["doctor", "--verbose"]).output;
    for line in [
        "ok  provider vnpay: can send POST /merchant_webapi/api/transaction (status of {payment})",
        " !  provider vnpay: VNPay has no read-only key",
        "provider vnpay: mode not known; found 1 of 1 recent paid payments",
        "ok  provider paypal: can send POST /v1/oauth2/token (login)",
        "provider paypal: mode not known; found 1 of 1 recent paid payments",
    ] {
        assert!(output.contains(line), "{line} in\n{output}");
    }
    for request in gateway.take_requests() {
        let route = format!("{} {}", request.method, request.path);
        let route = route.replace("CAPTURE1", "{provider_ref}");
        let route = route.replace("ORDER1", "{provider_ref}");
        assert!(
            output.contains(&format!("can send {route}")),
            "{route} in\n{output}"
        );
    }
    let output = place
        .with("TERMINAL", "")
        .run(&["doctor", "--verbose"])
        .output;
    assert!(
        output.contains("TERMINAL must hold the terminal code"),
        "{output}"
    );
}
