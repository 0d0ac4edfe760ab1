//! `none` at a provider that lists its charges, and whose proof would have to wait for a day.

use serde_json::{Value, json};

use super::{assert_says, assert_step};
use crate::support::keyed_service::{KeyedService, SENT};
use crate::support::obedient::ObedientOperator;
use crate::support::stripe::{intent, seconds_ago, with_fields};

const RESPONSES: &str =
    "SELECT concat_ws(' ', key, state, code) FROM requests WHERE key NOT LIKE 'old%' ORDER BY key";

/// Nobody would carry out a retry. Roles belong to the whole server, where other tests have recoverers.
async fn service_without_recoverer() -> KeyedService {
    let service = KeyedService::start("").await;
    service
        .sql("REVOKE EXECUTE ON FUNCTION unstuck.recoverer_take FROM unstuck_recoverer")
        .await;
    service
}

fn state(service: &KeyedService, lines: &str) -> Value {
    let text = format!("payment,charge\n{lines}\n");
    std::fs::write(service.place.path().join("stated.csv"), text).unwrap();
    service.json(&["resume", "--stated", "stated.csv", "--act"])
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_timeouts_and_unpaid_intents_on_the_same_night() {
    let service = service_without_recoverer().await;
    service
        .strand(&["charged", "timeout", "unpaid"], SENT)
        .await;
    service.charge("charged", "charged");
    service.leave_unpaid("unpaid").await;
    let owner = service.connect_as_owner().await;
    let portal = [("ord_time", "none"), ("ord_unpa", "none")];
    let mut operator = ObedientOperator::sit_down(&service.place, owner).with_portal(&portal);
    operator.obey_until_closed(&service.approver()).await;
    assert_eq!(
        service.texts(RESPONSES).await,
        [
            "charged finished 201",
            "timeout finished 402",
            "unpaid finished 402"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_ends_an_unpaid_row_of_the_incident_that_blocks_no_client() {
    let service = service_without_recoverer().await;
    service.strand(&["charged", "unpaid"], SENT).await;
    service.charge("charged", "charged");
    service.leave_unpaid("unpaid").await;
    service
        .sql("UPDATE requests SET state = 'finished', code = 202 WHERE key = 'unpaid'")
        .await;
    let owner = service.connect_as_owner().await;
    let portal = [("ord_unpa", "none")];
    let mut operator = ObedientOperator::sit_down(&service.place, owner).with_portal(&portal);
    operator.obey_until_closed(&service.approver()).await;
    let states =
        "SELECT status FROM payments WHERE id IN ('pay_charged', 'pay_unpaid') ORDER BY id";
    assert_eq!(service.texts(states).await, ["paid", "failed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listed_charge_stops_none_unless_it_is_another_applications() {
    let service = service_without_recoverer().await;
    service.strand(&["timeout"], SENT).await;
    let fields = json!({ "created": seconds_ago(2_398), "metadata": { "app": "kiosk" } });
    let stripe = service.stripe();
    stripe.add(with_fields(intent("kiosk", 2_500, "succeeded"), &fields));
    let refused = state(&service, "pay_timeout,none");
    assert_step(&refused["steps"][0], "refuse", "The charge pi_kiosk fits");

    let path = service.place.path().join("unstuck.toml");
    let filter = "[policy]\ncompare_except = { 'metadata.app' = 'kiosk' }";
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(path, text.replace("[policy]", filter)).unwrap();
    let plan = state(&service, "pay_timeout,none");
    service.approve(&plan);
    service.apply(&plan);
    assert_eq!(service.texts(RESPONSES).await, ["timeout finished 402"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_approver_sees_what_can_still_happen_and_check_names_the_payment_if_it_does() {
    let service = service_without_recoverer().await;
    service.strand(&["timeout", "unpaid"], SENT).await;
    service.leave_unpaid("unpaid").await;
    let all = service.json(&["resume", "--all"]);
    let mut steps = all["steps"].as_array().unwrap().iter();
    assert!(steps.all(|step| step["needs_statement"] == true), "{all:#}");

    let plan = state(&service, "pay_timeout,none\npay_unpaid,none");
    service.apply(&plan);
    let id = plan["plan"].as_str().unwrap();
    let shown = service
        .approver()
        .run(&["resume", "--approve", id, "--act"]);
    assert_says(&shown, "pi_unpaid can still be paid: cancel it");
    assert_says(&shown, "A late charge is possible until");
    let applied = service.apply(&plan);
    assert_eq!(applied.code, 0, "{applied:?}");
    let check = service.place.run(&["check", "--audit"]);
    assert_eq!(check.code, 0, "{check:?}");
    assert_says(&check, "2 payments are marked as not charged");

    // This charge has none of our ids.
    let late = json!({ "created": seconds_ago(120), "metadata": {} });
    let stripe = service.stripe();
    stripe.add(with_fields(intent("late", 2_500, "succeeded"), &late));
    let fresh = service.place.copy();
    let check = fresh.run(&["check", "--audit", "--json"]);
    let findings = check.json()["live_reconciliation"][0]["findings"].to_string();
    assert!(
        check.code == 2 && findings.contains("payment pay_timeout"),
        "{check:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_none_among_many_charges_of_one_price_is_checked_against_all_of_them() {
    let service = service_without_recoverer().await;
    let mut pairs = Vec::new();
    for number in 0..30 {
        let name = format!("n{number:02}");
        service.strand(&[&name], SENT).await;
        let fields = json!({ "created": seconds_ago(2_398 - number), "metadata": {} });
        (service.stripe()).add(with_fields(intent(&name, 2_500, "succeeded"), &fields));
        pairs.push(format!("pay_{name},pi_{name}"));
    }
    service.strand(&["timeout"], SENT).await;
    let all = service.json(&["resume", "--all"]);
    let mut steps = all["steps"].as_array().unwrap().iter();
    assert!(
        steps.all(|step| step["needs_statement"] == true && step["proposed_statement"].is_null()),
        "{all:#}"
    );

    // No lookup holds the last charge.
    let lines = format!("{}\npay_timeout,none", pairs[..29].join("\n"));
    let partial = state(&service, &lines);
    let mut steps = partial["steps"].as_array().unwrap().iter();
    let none = steps.find(|step| step["payment"] == "pay_timeout");
    assert_step(none.unwrap(), "refuse", "The charge pi_n29 fits");

    let plan = state(&service, &format!("{}\n{lines}", pairs[29]));
    service.approve(&plan);
    service.apply(&plan);
    let rows = "SELECT concat_ws(' ', status, stripe_id = replace(id, 'pay', 'pi'), count(*)) FROM payments
        WHERE id NOT LIKE 'pay_old%' GROUP BY status, stripe_id = replace(id, 'pay', 'pi') ORDER BY 1";
    assert_eq!(service.texts(rows).await, ["failed 1", "paid t 30"]);
}
