//! An empty response counts only after the provider has found payments that are known to be paid.

use engine::account::calibration::calibrate_provider;
use payments::evidence::{AbsenceCertainty, LookUpCalibrationResult};
use serde_json::json;

use super::{Shop, absence};
use crate::support::command::Place;
use crate::support::stripe::Fault;

const PRODUCTION: &str = "[environments.prod]\nkind = 'production'";

#[tokio::test]
async fn absence_is_no_proof_until_every_sampled_payment_is_found() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "new", "", 600).await;
    let evidence = shop.look_up(1).await;
    assert_eq!(
        evidence.provider_calibration_result(),
        Some(LookUpCalibrationResult::NoPaidRows)
    );

    shop.add_row(2, "paid", "pi_2", 2_000).await;
    shop.add_row(3, "paid", "pi_3", 3_000).await;
    shop.pay("2", 2_000, &json!({}));
    let evidence = shop.look_up(1).await;
    assert_eq!(absence(&evidence), AbsenceCertainty::MayHaveMissed);
    let why = evidence
        .provider_calibration_result()
        .unwrap()
        .describe()
        .to_owned();
    for part in ["1 of 2", "pi_3", "UNSTUCK_STRIPE_KEY", "provider_account"] {
        assert!(why.contains(part), "{why}");
    }

    shop.pay("3", 3_000, &json!({}));
    let evidence = shop.look_up(1).await;
    assert_eq!(
        evidence.provider_calibration_result(),
        Some(LookUpCalibrationResult::Confirmed)
    );
    assert_eq!(absence(&evidence), AbsenceCertainty::Consistent);
}

#[tokio::test]
async fn rows_in_another_time_zone_prove_nothing() {
    let mut shop = Shop::open().await;
    for number in 1..=8 {
        let minutes = if number < 7 { 2_000 } else { 4_000 };
        shop.add_row(number, "paid", &format!("pi_{number}"), minutes)
            .await;
        shop.pay(&number.to_string(), minutes + 7 * 60, &json!({}));
    }
    let report = calibrate_provider(&shop.store, &shop.provider()).await;
    assert!(
        report.calibration.describe().contains("time_zone"),
        "{report:?}"
    );
}

#[tokio::test]
async fn older_rows_vouch_for_those_that_a_repaired_handler_inserted_late() {
    let mut shop = Shop::open().await;
    for number in 1..=8 {
        let (inserted, charged) = if number < 7 { (10, 190) } else { (600, 600) };
        shop.add_row(number, "paid", &format!("pi_{number}"), inserted)
            .await;
        shop.pay(&number.to_string(), charged, &json!({}));
    }
    let report = calibrate_provider(&shop.store, &shop.provider()).await;
    assert_eq!(report.calibration, LookUpCalibrationResult::Confirmed);
    assert!(report.rows_follow_charges);
}

#[tokio::test]
async fn a_calibration_is_made_once() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "pi_1", 600).await;
    shop.pay("1", 600, &json!({}));
    let provider = shop.provider();
    let report = calibrate_provider(&shop.store, &provider).await;
    assert!(shop.stripe.take_requests() > 0);
    assert_eq!(calibrate_provider(&shop.store, &provider).await, report);
    assert_eq!(shop.stripe.take_requests(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_reports_mode_rights_links_and_what_was_found() {
    let mut shop = Shop::open().await;
    let output = shop
        .machine(PRODUCTION, "rk_test_1", "")
        .run(&["doctor", "--verbose"])
        .output;
    assert!(
        output.contains("Replace the API key in UNSTUCK_STRIPE_KEY with a live key"),
        "{output}"
    );

    shop.add_row(1, "paid", "pi_1", 600).await;
    let paid = json!({"account": "acct_1", "livemode": true, "metadata": {"cart": "CODE-1"}});
    shop.pay("1", 600, &paid);
    shop.stripe.set_fault(Some(Fault::Forbidden("disputes")));
    let header = "headers = { Stripe-Account = 'acct_1' }";
    let output = shop
        .machine(PRODUCTION, "rk_live_1", header)
        .run(&["doctor", "--verbose"])
        .output;
    for line in [
        "ok  provider stripe: live mode; found 1 of 1 recent paid payments",
        "ok  provider stripe: links = { order_code = \"metadata.cart\" }",
        "!!  provider stripe: cannot list disputes by time: 403",
    ] {
        assert!(output.contains(line), "{output}");
    }

    let wrong = format!("{header}\nlinks = {{ order_code = 'metadata.code' }}");
    let output = shop
        .machine(PRODUCTION, "rk_live_1", &wrong)
        .run(&["doctor", "--verbose"])
        .output;
    assert!(
        output.contains("pi_1 has metadata.cart. Correct `links`"),
        "{output}"
    );
}

#[test]
fn a_reference_does_not_replace_another_link_of_its_id() {
    let config = "[providers.paystack]\nbase_url = 'http://127.0.0.1:1'\n\
        links = { order = 'metadata.order_id' }\nreference = 'order'";
    let ran = Place::new().file("unstuck.toml", config).run(&["check"]);
    let output = format!("{}{}", ran.output, ran.complained);
    assert!(
        output.contains("remove one of the two") && output.contains("unstuck.toml:4"),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_links_and_headers_are_refused_with_their_line() {
    let shop = Shop::open().await;
    for (line, message) in [
        (
            "links = { basket = 'metadata.a' }",
            "the valid keys are: order_code, order",
        ),
        (
            "links = { order = '/metadata/a' }",
            "written like \"metadata.order_id\"",
        ),
        (
            "links = { order = 'metadata.a', order_code = 'metadata.b' }",
            "not both",
        ),
        (
            "headers = { X-HTTP-Method-Override = 'POST' }",
            "cannot be set here",
        ),
    ] {
        let ran = shop
            .machine(PRODUCTION, "rk_live_1", line)
            .run(&["doctor", "--verbose"]);
        let output = format!("{}{}", ran.output, ran.complained);
        assert!(
            output.contains(message) && output.contains("unstuck.toml:6"),
            "{ran:?}"
        );
    }
    assert_eq!(shop.stripe.take_requests(), 0);
}
