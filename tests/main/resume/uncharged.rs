//! `resume --all --step`: the two ways to end records that have no charge.

use payments::ids::RecordId;
use payments::record::OtherPurchases;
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
async fn a_charged_payment_is_sent_to_the_plan_that_has_its_step() {
    let service = KeyedService::start(FENCED).await;
    service.strand(&["charged"], SENT).await;
    service.charge("charged", "charged");
    let words = ["resume", "--all", "--step", "not_charged", "--act"];
    let text = service.place.run(&words).output;
    assert!(
        text.contains("run unstuck resume --all") && !text.contains("again later"),
        "{text}"
    );
    assert_eq!(planned(&service.json(&["resume", "--all"])), ["charged"]);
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
async fn a_run_stops_after_three_retries_in_a_row_that_do_not_reach_the_provider() {
    let service = KeyedService::start(RETRIED).await;
    service.strand(&["a", "b", "c", "d", "e", "f"], SENT).await;
    for name in ["a", "c", "d", "e"] {
        service.set_mishap(name, Mishap::Crashes);
    }
    let plan = service.plan("hand_back");
    service.approve(&plan);
    assert_eq!(service.apply(&plan).code, 1);
    assert_eq!(service.take_retried(), ["a", "b", "c", "d", "e"]);

    let again = service.plan("hand_back");
    assert_eq!(planned(&again), ["f"]);
    assert_left_out(&again, "a", "the last attempt is so recent");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsent_records_go_first_and_stored_errors_or_pending_debits_stop_nothing() {
    let service = KeyedService::start(RETRIED).await;
    let (errors, debits) = (["e1", "e2", "e3"], ["p1", "p2", "p3"]);
    service.strand(&[errors, debits].concat(), SENT).await;
    service.strand(&["z"], SENT).await;
    service.strand(&["unsent"], UNSENT).await;
    for (error, debit) in errors.into_iter().zip(debits) {
        service.set_mishap(error, Mishap::GetsStoredError);
        service.set_mishap(debit, Mishap::StaysPending);
    }
    let plan = service.plan("hand_back");
    service.approve(&plan);
    let ran = service.apply(&plan);
    assert_eq!(
        service.take_retried(),
        ["unsent", "e1", "e2", "e3", "p1", "p2", "p3", "z"]
    );
    assert!(
        ran.output.contains("replays it") && !ran.output.contains("COMMAND FAILED"),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_leaves_out_payers_whose_other_purchase_may_have_been_charged() {
    // A key, then its payer's other payment: its status, its charge, its age, and whether the key is retried.
    #[rustfmt::skip]
    let cases = [
        ("paidLater",      "paid",    "'pi_x1'", "10 min",  false),
        ("paidJustBefore", "paid",    "'pi_x2'", "90 min",  false),
        ("paidLongBefore", "paid",    "'pi_x3'", "2 hours", true),
        ("openLongBefore", "pending", "NULL",    "9 days",  false),
        ("timedOutLater",  "failed",  "NULL",    "10 min",  false),
        ("declinedLater",  "failed",  "'pi_x4'", "10 min",  true),
    ];
    let service = KeyedService::start(RETRIED).await;
    for (key, status, charge, age, _) in cases {
        service.strand(&[key], SENT).await;
        service
            .sql(&format!(
                "INSERT INTO orders VALUES ('other_{key}', 'pending', 900, upper('{key}@example.com'));
                 INSERT INTO payments VALUES ('other_{key}', 'other_{key}', 'shop', 'other_{key}', 900, 'EUR', '{status}', {charge}, now() - interval '{age}')"
            ))
            .await;
    }
    service.strand(&["guest"], SENT).await;
    service
        .sql("UPDATE orders SET email = NULL WHERE id = 'ord_guest'")
        .await;

    let store = engine::service_store::ServiceStore::new(service.store_options(str::to_owned));
    let search = async |key: &str| {
        let read = store
            .load_record_with_history(&RecordId::new("shop", key))
            .await;
        let record = read.unwrap().unwrap().detail.record;
        store.other_purchases(&[&record]).await.unwrap().remove(0)
    };
    for (key, .., is_retried) in cases {
        let found = OtherPurchases::Found(format!("payment other_{key}"));
        let wanted = if is_retried {
            OtherPurchases::None
        } else {
            found
        };
        assert_eq!(search(key).await, wanted, "{key}");
    }
    assert_eq!(search("guest").await, OtherPurchases::PayerNotKnown);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_buys_again_after_the_approval_is_not_charged() {
    let service = KeyedService::start(RETRIED).await;
    service.strand(&["a", "b", "cheaper", "guest"], SENT).await;
    service
        .sql(
            "UPDATE orders SET total = 1200 WHERE id = 'ord_cheaper';
             UPDATE orders SET email = NULL WHERE id = 'ord_guest'",
        )
        .await;
    let plan = service.plan("hand_back");
    assert_left_out(&plan, "cheaper", "The order's total is EUR 12.00");
    let obstacle = "SELECT unstuck.total_obstacle(unstuck.target_of('shop', 'cheaper', NULL))";
    assert!(service.texts(obstacle).await[0].contains("a total of 1200"));
    assert_left_out(&plan, "guest", "No row names the payer");
    let guest = service.json(&["resume", "shop", "guest", "--step", "hand_back", "--act"]);
    assert_eq!(planned(&guest), ["guest"]);
    service.approve(&plan);

    service.pay("again", "again").await;
    service
        .sql("UPDATE orders SET email = 'b@example.com' WHERE id = 'ord_again'")
        .await;
    let ran = service.apply(&plan);
    assert_eq!(service.take_retried(), ["a"], "{ran:?}");
    assert!(
        ran.output
            .contains("bought the same again with payment pay_again"),
        "{ran:?}"
    );

    assert_left_out(
        &service.plan("hand_back"),
        "b",
        "can be marked as not charged after",
    );
    let alone = service.json(&["resume", "shop", "b", "--step", "hand_back", "--act"]);
    assert_eq!(planned(&alone), ["b"]);
    assert!(
        alone["steps"][0]["warning"]
            .to_string()
            .contains("pay_again"),
        "{alone:#}"
    );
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
    assert!(
        again.output.contains("An approver has to decide"),
        "{again:?}"
    );
    assert_eq!(service.take_retried(), [""; 0]);
    let usable = "SELECT r.key FROM unstuck.approval_request r JOIN unstuck.approval_decision d ON d.request = r.id
        WHERE unstuck.approval_valid_until(r, d) > now()";
    assert_eq!(service.texts(usable).await, [""; 0]);
}
