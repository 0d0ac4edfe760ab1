//! An acquirer that is asked by our payment's id, and answers with a status and no amount.

use serde_json::json;

use super::{assert_says, assert_step, steps};
use crate::support::acquirer::{AcquirerService, STATUS_ONLY};

async fn service_with_a_lost_charge() -> AcquirerService {
    let service = AcquirerService::start(STATUS_ONLY).await;
    service.strand(4, 4000).await;
    service.charge(4, 4000, &json!({}));
    service
}

#[tokio::test(flavor = "multi_thread")]
async fn a_status_marks_a_payment_as_paid_with_an_approver_but_never_says_charged_once() {
    let service = service_with_a_lost_charge().await;
    let shown = service.place.run(&["resume", "payment", "4"]);
    assert_says(&shown, "amount is not confirmed");
    service.carry_out(&service.place.run(&["resume", "--all", "--act", "--json"]));
    assert_eq!(service.rows().await, ["4 paid tx_4"]);

    let ticket = service
        .place
        .run(&["triage", "4", "--scope", "payment", "--lookup"]);
    assert_says(&ticket, "amount is not confirmed");
    assert!(
        !ticket.output.to_lowercase().contains("charged once"),
        "{ticket:?}"
    );
    assert_eq!(service.place.run(&["check"]).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_status_is_not_enough_until_paid_payments_have_shown_what_it_means() {
    let service = service_with_a_lost_charge().await;
    service.sql("DELETE FROM payments WHERE id <= 3").await;
    let planned = service.place.run(&["resume", "--all", "--json"]);
    assert_step(&steps(&planned)[&4], "refuse", "shows no amount");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stated_none_is_asked_about_in_every_comparison() {
    let service = AcquirerService::start(STATUS_ONLY).await;
    service.strand(4, 4000).await;
    service.carry_out(&service.state("4,none"));
    assert_eq!(service.place.run(&["check", "--audit"]).code, 0);
    service.charge(4, 4000, &json!({}));
    assert_eq!(service.place.run(&["check", "--audit"]).code, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_only_a_search_has_not_found_is_not_called_abandoned() {
    for (consistency, kind) in [("strong", "abandoned"), ("search", "unproven")] {
        let service = AcquirerService::start(&STATUS_ONLY.replace("strong", consistency)).await;
        service.strand(4, 4000).await;
        let check = service.place.run(&["check", "--json"]);
        assert_eq!(
            (check.code, &check.json()["not_at_risk"][kind]),
            (0, &json!(1)),
            "{check:?}"
        );
    }
}
