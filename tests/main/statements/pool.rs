//! Statements beside the charges of exports and of other statements.

use chrono::TimeDelta;
use serde_json::json;

use super::{assert_says, assert_step, service_after_a_crash, steps};
use crate::support::acquirer::{AcquirerService, BY_ID, WITH_ZONE, plan_of};
use crate::support::keys::Key;

/// Payments 4 to 6 have one price and are 40 seconds apart. Payment 6 never reached the acquirer.
async fn one_price() -> AcquirerService {
    let service = AcquirerService::start(BY_ID).await;
    for payment in 4..=6 {
        service.strand(payment, 1990).await;
        let began = service.delay(payment, i64::from(payment) * 40).await;
        if payment < 6 {
            service.charge(
                payment,
                1990,
                &json!({ "time": began + TimeDelta::seconds(1) }),
            );
        }
    }
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn one_approval_ends_the_pairs_and_the_none_that_depends_on_them() {
    let service = one_price().await;
    service.load_export(WITH_ZONE, 0);
    assert_step(
        &steps(&service.state("4,tx_4\n6,none"))[&6],
        "refuse",
        "The charge tx_5 fits",
    );
    service.carry_out(&service.state("4,tx_4\n5,tx_5\n6,none"));
    assert_eq!(
        service.rows().await,
        ["4 paid tx_4", "5 paid tx_5", "6 failed"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_swap_is_left_out_with_its_none_and_is_the_approvers_first_line_if_stated_alone() {
    let service = one_price().await;
    let swapped = service.state("4,tx_5\n5,tx_4\n6,none");
    assert_eq!(plan_of(&swapped), None);
    assert_step(&steps(&swapped)[&4], "refuse", "unusual: fits 5 better");
    assert_step(
        &steps(&swapped)[&6],
        "refuse",
        "this plan does not record it",
    );

    let plan = plan_of(&service.state("4,tx_5")).unwrap();
    service.apply(&plan);
    let shown = service.approver.run(&["resume", "--approve", &plan]);
    assert_says(&shown, "tx_5 41s unusual: fits 5 better");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_in_local_time_or_with_dates_stops_none_and_allows_the_true_pair() {
    for (format, hours) in [("%F %T", -5), ("%F", 0)] {
        let service = AcquirerService::without_adapter().await;
        service.strand(4, 4000).await;
        service.strand(5, 5000).await;
        service.charge(4, 4000, &json!({}));
        service.load_export(format, hours);
        assert_step(
            &steps(&service.state("4,none"))[&4],
            "refuse",
            "The charge tx_4 fits",
        );
        service.carry_out(&service.state("4,tx_4\n5,none"));
        assert_eq!(service.rows().await, ["4 paid tx_4", "5 failed"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_names_the_only_charge_that_fits_and_proposes_nothing() {
    let service = service_after_a_crash().await;
    service.load_export(WITH_ZONE, 0);
    let planned = service.place.run(&["resume", "--all", "--json"]);
    assert_eq!(steps(&planned)[&4]["nearest_charge"], "tx_4");
    assert_eq!(steps(&planned)[&4]["proposed_statement"], json!(null));
    assert_eq!(steps(&planned)[&5]["proposed_statement"], json!(null));
    let named = service.place.run(&["resume", "payment", "4", "--json"]);
    assert_eq!(steps(&named)[&4]["nearest_charge"], "tx_4");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_strangers_charge_is_set_aside_only_in_a_plan_of_one_payment() {
    let service = service_after_a_crash().await;
    service.charge(77, 5000, &json!({}));
    service.load_export(WITH_ZONE, 0);
    assert_step(
        &steps(&service.state("5,none"))[&5],
        "refuse",
        "none ignoring tx_77",
    );
    let group = service.state("4,tx_4\n5,none ignoring tx_77");
    assert_step(&steps(&group)[&5], "refuse", "state this payment alone");
    service.carry_out(&service.state("5,none ignoring tx_77"));
    assert_eq!(service.rows().await, ["4 processing", "5 failed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_that_names_its_payment_stays_known_after_a_refused_line() {
    let service = service_after_a_crash().await;
    service.charge(4, 4000, &json!({ "merchant_ref": "4" }));
    assert_eq!(plan_of(&service.state("5,tx_4")), None);
    let planned = service.place.run(&["resume", "--all", "--json"]);
    assert_step(&steps(&planned)[&4], "adopt", "tx_4");
    let ticket = ["triage", "4", "--scope", "payment", "--lookup", "--json"];
    assert_eq!(
        service.place.run(&ticket).json()["charges"],
        json!(["tx_4"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_contradicts_a_wrong_none_which_is_put_right_although_corrections_are_off() {
    let service = service_after_a_crash().await;
    service.carry_out(&service.state("4,none\n5,none"));
    service.load_export(WITH_ZONE, 0);
    let check = service.place.run(&["check"]);
    assert_eq!(check.code, 2, "{check:?}");
    assert_says(&check, "stated, not confirmed");
    assert_says(&check, "payment 4");
    let ticket = ["triage", "4", "--scope", "payment", "--lookup"];
    assert_says(&service.place.run(&ticket), "tx_4");

    service.carry_out(&service.state("4,tx_4"));
    assert_eq!(service.rows().await, ["4 paid tx_4", "5 failed"]);
    // A failure that the service has written is not ours to correct.
    service
        .sql("UPDATE payments SET status = 'failed' WHERE id = 5")
        .await;
    service.charge(5, 5000, &json!({}));
    assert_step(
        &steps(&service.state("5,tx_5"))[&5],
        "refuse",
        "corrections = true",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_table_takes_suggestions_checks_a_pasted_column_and_keeps_it_after_escape() {
    let service = one_price().await;
    service.strand(7, 700).await;
    let time = service.delay(7, 280).await + TimeDelta::seconds(1);
    service.charge(7, 700, &json!({ "time": time }));
    service.load_export(WITH_ZONE, 0);
    let console = service.place.in_terminal(&["--act", "--poll", "1"]);
    let mut console = console.size(80, 24).start();
    let open = |console: &mut crate::support::pty::Pty| {
        console.wait_for("Next +Enter +state what");
        console.press(Key::Enter);
        console.wait_for("Charges that no row records: 3");
    };
    open(&mut console);
    console.wait_for("tx_4 +1s +nearest");
    // Amount and time are no proposal, so a line takes a key of its own.
    console.press(Key::Ctrl('p'));
    for key in [Key::Tab, Key::Tab, Key::Tab, Key::Ctrl('n')] {
        console.press(key);
    }
    console.wait_for("tx_4 +1s +nearest(?s).*tx_7_? +1s +accepted");
    for _ in 0..3 {
        console.press(Key::Up);
    }
    console.paste("tx_5\ntx_4\nnone\n");
    console.wait_for("tx_4 +-39s +unusual");
    console.press(Key::Escape);
    console.wait_for("What you typed is kept");
    open(&mut console);
    console.wait_for("tx_4 +-39s +unusual");
    for key in [Key::Ctrl('n'), Key::Tab, Key::Ctrl('n')] {
        console.press(key);
    }
    console.wait_for("tx_4 +1s +accepted(?s).*tx_5_? +1s +accepted.*none +accepted");
}
