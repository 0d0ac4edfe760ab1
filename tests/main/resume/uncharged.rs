//! `resume --all --step`: the two ways to end records that have no charge.

use serde_json::Value;

use crate::support::keyed_service::{FENCED, KeyedService, Mishap, RETRIED, SENT, UNSENT};

const FAILED: &str = "SELECT key FROM requests JOIN payments USING (key) WHERE code = 402 AND status = 'failed' ORDER BY key";

fn planned(plan: &Value) -> Vec<&str> {
    let steps = plan["steps"].as_array().unwrap().iter();
    steps
        .filter(|step| step["planned"] == true)
        .map(|step| step["key"].as_str().unwrap())
        .collect()
}

#[track_caller]
fn assert_left_out(plan: &Value, key: &str, reason: &str) {
    let step = plan["steps"]
        .as_array()
        .unwrap()
        .iter()
        .find(|step| step["key"] == key)
        .unwrap();
    assert!(
        step["planned"] == false && step["detail"].to_string().contains(reason),
        "{step:#}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unsent_records_and_dead_keys_of_paid_orders_are_marked_as_not_charged() {
    let service = KeyedService::start(FENCED).await;
    service.strand(&["a", "b", "unknown"], UNSENT).await;
    service
        .strand(&["dead", "sent", "part", "twice"], SENT)
        .await;
    for order in ["dead", "part", "twice"] {
        service.pay(order, &format!("{order}Again")).await;
    }
    service.charge("twice", "twice");
    service
        .sql(
            "UPDATE payments SET status = 'timeout' WHERE key = 'unknown';
        UPDATE orders SET total = 5000, status = 'pending' WHERE id = 'ord_part'",
        )
        .await;
    assert_eq!(
        service.json(&["triage", "ord_dead", "--lookup"])["verdict"],
        "charged_once"
    );

    let plan = service.plan("not_charged");
    assert_eq!(planned(&plan), ["a", "b", "dead"], "{plan:#}");
    assert_left_out(&plan, "sent", "timed out");
    assert_left_out(&plan, "unknown", "timed out");
    assert!(service.json(&["resume", "--all", "--act"])["plan"].is_null());
    service.approve(&plan);
    let ran = service.apply(&plan);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(service.texts(FAILED).await, ["a", "b", "dead"]);
    assert_eq!(
        service
            .texts("SELECT status FROM orders WHERE id = 'ord_dead'")
            .await,
        ["paid"]
    );

    let allowed = "SELECT key FROM requests WHERE state = 'running'
        AND unstuck.not_charged_obstacle('{}', unstuck.target_of('shop', key, NULL)) IS NULL";
    assert_eq!(
        service.texts(allowed).await,
        ["twice"],
        "only its order is covered"
    );
    let empty = "SELECT DISTINCT key FROM unstuck.evidence e WHERE outcome = 'found'
        AND unstuck.shows_no_charge(unstuck.target_of('shop', key, NULL), e, 'not_charged')";
    assert_eq!(service.texts(empty).await, ["dead"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_charge_before_the_send_disproves_the_fence_for_every_record() {
    let service = KeyedService::start(FENCED).await;
    service.strand(&["a", "charged"], UNSENT).await;
    service.charge("charged", "charged");
    assert_eq!(service.apply(&service.json(&["resume", "--all"])).code, 0);

    assert_left_out(
        &service.plan("not_charged"),
        "a",
        "fenced_send does not hold",
    );
    let obstacle =
        "SELECT unstuck.not_charged_obstacle('{}', unstuck.target_of('shop', 'a', NULL))";
    assert!(service.texts(obstacle).await[0].contains("a charge is still possible"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_setting_is_named_before_any_wait() {
    let service = KeyedService::start("").await;
    service.strand(&["a"], UNSENT).await;
    assert_left_out(&service.plan("not_charged"), "a", "fenced_send");
    assert_left_out(&service.plan("hand_back"), "a", "retry_command");
    assert_eq!(
        service.texts("SELECT key FROM unstuck.evidence").await,
        ["a", "a"]
    );

    let ran = service
        .place
        .run(&["resume", "--all", "--step", "hand_back"]);
    assert!(ran.code == 1 && ran.complained.contains("--act"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_retries_only_orders_that_still_wait_as_they_were_planned() {
    let service = KeyedService::start(RETRIED).await;
    service.strand(&["declined", "a"], UNSENT).await;
    service
        .strand(
            &[
                "edited",
                "newKey",
                "late",
                "b",
                "cancelled",
                "dead",
                "bought",
            ],
            SENT,
        )
        .await;
    service.set_mishap("declined", Mishap::Declined);
    service.pay("dead", "deadAgain").await;
    service.pay("other", "other").await;
    service
        .sql(
            "UPDATE orders SET status = 'cancelled' WHERE id = 'ord_cancelled';
        UPDATE orders SET email = 'bought@example.com' WHERE id = 'ord_other'",
        )
        .await;

    let plan = service.plan("hand_back");
    assert_eq!(
        planned(&plan),
        ["declined", "a", "edited", "newKey", "late", "b"],
        "{plan:#}"
    );
    assert_left_out(&plan, "bought", "bought the same again");
    assert!(service.json(&["resume", "--all", "--act"])["plan"].is_null());
    service.approve(&plan);
    service
        .sql("UPDATE orders SET total = 900 WHERE id = 'ord_edited'")
        .await;
    service.strand_in("newKey", "newer", SENT).await;
    service.charge("late", "late");
    let ran = service.apply(&plan);
    service.apply(&plan);
    assert_eq!(service.take_retried(), ["declined", "a", "b"], "{ran:?}");
    assert_eq!(
        service.texts("SELECT state FROM unstuck.decision").await,
        ["finished"; 3]
    );

    let refused = "SELECT key FROM unstuck.approval_request r WHERE id NOT IN (SELECT request FROM unstuck.approval_use)
        AND unstuck.retry_obstacle(plan, unstuck.target_of(scope, key, NULL)) IS NOT NULL ORDER BY key";
    assert_eq!(service.texts(refused).await, ["edited", "newKey"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_stops_after_its_first_retry_or_three_in_a_row_without_a_result() {
    let service = KeyedService::start(RETRIED).await;
    service.strand(&["a", "b", "c", "d", "e", "f"], SENT).await;
    for name in ["a", "c", "d", "e"] {
        service.set_mishap(name, Mishap::Crashes);
    }
    let plan = service.plan("hand_back");
    service.approve(&plan);
    assert_eq!(service.apply(&plan).code, 1);
    assert_eq!(service.take_retried(), ["a"]);
    assert_eq!(service.apply(&plan).code, 1);
    assert_eq!(service.take_retried(), ["b", "c", "d", "e"]);

    let again = service.plan("hand_back");
    assert_eq!(planned(&again), ["f"]);
    assert_left_out(&again, "a", "the last attempt is so recent");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_charges_end_the_plan_and_its_approvals() {
    let service = KeyedService::start(RETRIED).await;
    service.strand(&["a", "b", "c"], SENT).await;
    service.set_mishap("b", Mishap::ChargesTwice);
    let plan = service.plan("hand_back");
    service.approve(&plan);
    let ran = service.apply(&plan);
    assert!(ran.output.contains("TWO CHARGES"), "{ran:?}");
    service.apply(&plan);
    assert_eq!(service.take_retried(), ["a", "b"]);

    let again = service.apply(&service.plan("hand_back"));
    assert!(again.output.contains("awaiting approval"), "{again:?}");
    assert_eq!(service.take_retried(), [""; 0]);
    let usable = "SELECT r.key FROM unstuck.approval_request r JOIN unstuck.approval_decision d ON d.request = r.id
        WHERE unstuck.approval_valid_until(r, d) > now()";
    assert_eq!(service.texts(usable).await, [""; 0]);
}
