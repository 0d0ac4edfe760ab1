//! `unstuck resume --stated`, at an acquirer that can be asked only by its own ids.

mod at_stripe;
mod careless;
mod pool;
mod properties;
mod status_only;
mod tenants;

use std::collections::BTreeMap;

use chrono::TimeDelta;
use engine::clock;
use serde_json::{Value, json};

use crate::support::acquirer::{AcquirerService, BY_ID, plan_of};
use crate::support::command::Ran;

/// Returns each payment's step, by the payment's id.
#[track_caller]
fn steps(planned: &Ran) -> BTreeMap<u32, Value> {
    let printed = planned.json();
    let steps = printed["steps"].as_array();
    let steps = steps.unwrap_or_else(|| panic!("{planned:?}")).iter();
    let by_payment = |step: &Value| (step["key"].as_str().unwrap().parse().unwrap(), step.clone());
    steps.map(by_payment).collect()
}

#[track_caller]
fn assert_step(step: &Value, name: &str, words: &str) {
    assert!(
        step["step"] == name && step["detail"].as_str().unwrap().contains(words),
        "wanted {name} ({words}), got {step}"
    );
}

#[track_caller]
fn assert_says(ran: &Ran, words: &str) {
    let said = format!("{} {}", ran.output, ran.complained);
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains(words), "{words} in {ran:?}");
}

/// Payment 4 was charged, and payment 5 never reached the acquirer.
async fn service_after_a_crash() -> AcquirerService {
    let service = AcquirerService::start(BY_ID).await;
    service.strand(4, 4000).await;
    service.strand(5, 5000).await;
    service.charge(4, 4000, &json!({}));
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_cannot_be_asked_about_asks_for_a_statement_instead_of_waiting() {
    let service = service_after_a_crash().await;
    let planned = service.place.run(&["resume", "--all", "--json"]);
    let steps = steps(&planned);
    assert_eq!(steps.len(), 2);
    for step in steps.values() {
        assert_step(step, "refuse", "unstuck resume --stated FILE");
        assert_eq!(step["needs_statement"], true);
    }
    let check = service.place.run(&["check"]);
    assert!(!check.output.contains("failed"), "{check:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_end_the_incident_once_a_second_person_agrees() {
    let service = service_after_a_crash().await;
    let planned = service.state("4,tx_4\n5,NONE");
    assert_eq!(steps(&planned)[&4]["step"], "adopt");
    assert_eq!(steps(&planned)[&5]["step"], "not_charged");
    let plan = plan_of(&planned).unwrap();
    assert_says(&service.apply(&plan), &format!("--approve {plan} Then"));
    assert_eq!(service.rows().await, ["4 processing", "5 processing"]);

    let approved = service.approve(&plan);
    assert_says(&approved, "kim");
    assert_says(&approved, "Read in the acquirer's portal");
    assert_eq!(service.apply(&plan).code, 0);
    assert_eq!(service.rows().await, ["4 paid tx_4", "5 failed"]);

    let log = "SELECT detail FROM unstuck.action_log
        WHERE action IN ('adopt', 'not_charged') AND entry = 'outcome' AND result = 'done'";
    let details = service.sql(log).await;
    assert_eq!(details.len(), 2);
    assert!(
        details.iter().all(|one| one.contains("stated by kim")),
        "{details:?}"
    );
    let report = service.place.run(&["report"]);
    assert_eq!(report.code, 0, "{report:?}");
    assert_says(&report, "that charge tx");
    assert_says(&report, "(stated, not confirmed): kim stated");
    let check = service.place.run(&["check"]);
    assert_eq!(check.code, 0, "{check:?}");
    assert_says(&check, "stated, not confirmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stated_none_is_never_passed_on_as_a_fact() {
    let service = service_after_a_crash().await;
    service.carry_out(&service.state("5,none"));
    let words = ["triage", "5", "--scope", "payment", "--lookup"];
    let ticket = service.place.run(&words);
    assert_says(&ticket, "Stated, not confirmed: kim stated");
    let ticket = service.place.run(&[&words[..], &["--json"]].concat());
    assert_ne!(ticket.json()["confidence"], "high", "{ticket:?}");
    assert_eq!(ticket.json()["next"], "hand_over", "{ticket:?}");
    assert!(!ticket.output.contains("not been charged"), "{ticket:?}");

    let again = service.place.run(&["resume", "payment", "5"]);
    assert_eq!(again.code, 1, "{again:?}");
    assert_says(&again, "NOT KNOWN");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stated_charge_passes_every_other_check() {
    let service = AcquirerService::start(BY_ID).await;
    let last_week = clock::now().0 - TimeDelta::days(7);
    let wrong = [
        (10, json!({ "cents": 999 }), "9.99"),
        (11, json!({ "state": "DECLINED" }), "was declined"),
        (12, json!({ "state": "REFUNDED" }), "tx_12"),
        (13, json!({ "merchant_ref": "2" }), "tx_13"),
        (
            14,
            json!({ "time": last_week }),
            "can only have been charged",
        ),
    ];
    let mut lines = Vec::new();
    for (payment, fields, _) in &wrong {
        service.strand(*payment, 1000).await;
        service.charge(*payment, 1000, fields);
        lines.push(format!("{payment},tx_{payment}"));
    }
    for payment in 20..=24 {
        service.strand(payment, 1000).await;
    }
    service.charge(22, 1000, &json!({}));
    service.charge(24, 1000, &json!({}));
    lines.push("20,tx_unheard\n21,tx_1\n22,tx_22\n23,tx_22\n24,tx_24\n99,tx_24x".to_owned());

    let planned = service.state(&lines.join("\n"));
    let steps = steps(&planned);
    for (payment, _, words) in &wrong {
        assert_step(&steps[payment], "refuse", words);
    }
    assert_step(&steps[&20], "refuse", "has no charge tx_unheard");
    for (payment, words) in [(21, "tx_1"), (22, "tx_22"), (23, "tx_22")] {
        assert_step(&steps[&payment], "refuse", words);
    }
    assert_eq!(planned.json()["unusable_lines"][0]["line"], 12);
    service.carry_out(&planned);
    let paid = "SELECT id::text FROM payments WHERE id > 3 AND status <> 'processing'";
    assert_eq!(service.sql(paid).await, ["24"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_approver_sees_the_other_payments_that_a_charge_would_fit() {
    let service = service_after_a_crash().await;
    service.strand(6, 4000).await;
    let plan = plan_of(&service.state("4,tx_4")).unwrap();
    service.apply(&plan);
    let shown = service.approver.run(&["resume", "--approve", &plan]);
    assert_says(&shown, "also fits 6");
}

#[tokio::test(flavor = "multi_thread")]
async fn none_is_refused_for_a_stored_charge_and_waits_for_the_last_attempt() {
    let service = service_after_a_crash().await;
    service
        .sql("UPDATE payments SET charge = 'tx_4' WHERE id = 4")
        .await;
    service
        .sql("UPDATE payments SET created_at = now() - interval '9 minutes' WHERE id = 5")
        .await;
    let planned = service.state("4,none\n5,none");
    assert_eq!(plan_of(&planned), None);
    assert_step(
        &steps(&planned)[&4],
        "refuse",
        "tx_4 (CAPTURED) names this payment",
    );
    assert_eq!(steps(&planned)[&5]["step"], "wait");
}

#[tokio::test(flavor = "multi_thread")]
async fn none_ends_a_declined_payment_where_no_lookup_can_rule_out_another_charge() {
    let service = service_after_a_crash().await;
    service.charge(5, 5000, &json!({ "state": "DECLINED" }));
    service
        .sql("UPDATE payments SET charge = 'tx_5' WHERE id = 5")
        .await;
    let unstated = service.place.run(&["resume", "--all", "--json"]);
    assert_eq!(steps(&unstated)[&5]["needs_statement"], true);

    let planned = service.state("5,none");
    assert_step(&steps(&planned)[&5], "fail", "STATED, not proven");
    service.carry_out(&planned);
    assert_eq!(service.rows().await, ["4 processing", "5 failed tx_5"]);
    let report = service.place.run(&["report"]);
    assert_says(&report, "payment/5 (stated, not confirmed): kim stated");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_that_is_refunded_after_the_approval_is_not_recorded() {
    let service = service_after_a_crash().await;
    let plan = plan_of(&service.state("4,tx_4")).unwrap();
    service.apply(&plan);
    assert_eq!(service.approve(&plan).code, 0);
    service.charge(4, 4000, &json!({ "state": "REFUNDED" }));
    assert_eq!(service.apply(&plan).code, 1);
    assert_eq!(service.rows().await, ["4 processing", "5 processing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_is_read_as_a_spreadsheet_saves_it_and_a_wrong_one_is_explained() {
    let service = service_after_a_crash().await;
    let state = |text: &str| {
        std::fs::write(service.place.path().join("sheet.csv"), text).unwrap();
        service
            .place
            .run(&["resume", "--stated", "sheet.csv", "--json"])
    };
    let planned = state("\u{feff}Note;Charge;Payment\r\n\"a;b\"; tx_4 ;4\r\n;;5\r\n");
    assert_eq!(steps(&planned).into_keys().collect::<Vec<_>>(), [4]);
    assert_says(&state("id,ref\n4,tx_4\n"), "the columns payment and charge");
    assert_says(&state("payment,charge\n4,\n"), "states nothing");
    assert_says(
        &state("payment,charge\n4,tx_4\n4,none\n"),
        "different statements",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn none_is_refused_beside_a_charge_that_was_read_for_any_statement() {
    let service = service_after_a_crash().await;
    // The column of charges was pasted one row too low.
    let file = service.place.path().join("shifted.csv");
    std::fs::write(file, "payment,charge\n4,none\n5,tx_4\n").unwrap();
    let unstored = service
        .place
        .run(&["resume", "--stated", "shifted.csv", "--json"]);
    assert_step(&steps(&unstored)[&4], "refuse", "The charge tx_4");

    assert_eq!(plan_of(&service.state("5,tx_4")), None);
    assert_step(&steps(&service.state("4,none"))[&4], "refuse", "tx_4");

    service.strand(6, 4000).await;
    service.carry_out(&service.state("4,tx_4\n5,none\n6,none"));
    assert_eq!(
        service.rows().await,
        ["4 paid tx_4", "5 failed", "6 failed"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approved_none_is_not_written_once_its_charge_has_been_read() {
    let service = service_after_a_crash().await;
    let plan = plan_of(&service.state("4,none")).unwrap();
    service.apply(&plan);
    assert_eq!(service.approve(&plan).code, 0);
    service.state("4,tx_4");
    assert_eq!(service.apply(&plan).code, 1);
    assert_eq!(service.rows().await, ["4 processing", "5 processing"]);
}
