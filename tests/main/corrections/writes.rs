//! What each correction writes.

use super::{PRICE, Shop, assert_refused, id_of, of_steps};

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_payment_is_marked_as_paid_and_its_record_replays_the_success() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    let named = "UPDATE shop.payments SET reason = 'Erika''s call timed out' WHERE id = 'pay_a'";
    shop.ground.run(named).await;
    let planned = shop.plan_one("a");
    assert_eq!(of_steps(&planned, "step"), ["adopt"], "{planned}");
    assert_eq!(of_steps(&planned, "correction"), ["failed_row"]);

    let plan = id_of(&planned);
    assert_eq!(
        of_steps(&shop.apply(&plan), "result"),
        ["awaiting_approval"]
    );
    assert_eq!(shop.rows("a").await, "failed | unpaid | done 402 |");
    let shown = shop.approver.run(&["resume", "--approve", &plan, "--json"]);
    let shown = of_steps(&shown.json(), "detail").concat();
    assert!(
        shown.contains("It failed with an error (timeout)"),
        "{shown}"
    );
    assert!(shown.contains("Stock and other means of payment were NOT checked"));
    let row = shop.approver.run(&["show", "ord_a"]);
    assert!(row.output.contains("Erika's call timed out"), "{row:?}");

    shop.correct(&planned);
    let kept = "SELECT (SELECT string_agg(l::text, '') FROM unstuck.action_log l) \
        || (SELECT string_agg(r::text, '') FROM unstuck.approval_request r)";
    let kept = shop.ground.text(kept).await;
    assert!(!format!("{planned} {kept}").contains("Erika"), "{kept}");
    let corrected = "paid pi_a | paid | done 201 | payment.succeeded";
    assert_eq!(shop.rows("a").await, corrected);
    let body = "SELECT body::text FROM shop.requests WHERE key = 'a'";
    assert_eq!(shop.ground.text(body).await, r#"{"id": "pi_a"}"#);
    assert_eq!(of_steps(&shop.apply(&plan), "result"), ["done"]);
    assert_eq!(shop.rows("a").await, corrected);
    assert_eq!(of_steps(&shop.plan_one("a"), "step"), ["nothing"]);
    assert_eq!(shop.operator.run(&["audit", "verify"]).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_correction_may_take_a_payment_out_of_the_state_failed() {
    let mut shop = Shop::open().await;
    shop.wrongly_failed("a").await;
    shop.correct(&shop.plan_one("a"));
    let history = "SELECT string_agg(old || ' ' || new, ', ') FROM shop.history";
    assert_eq!(shop.ground.text(history).await, "failed paid");
    let checked = shop.operator.run(&["check", "--audit"]);
    assert_eq!(checked.code, 0, "{checked:?}");

    let by_hand = "INSERT INTO shop.history (payment, old, new, at) VALUES ('pay_sale1', 'failed', 'paid', now())";
    shop.ground.run(by_hand).await;
    let checked = shop.operator.run(&["check", "--audit", "--json"]);
    assert_eq!(checked.code, 2, "{checked:?}");
    assert!(checked.output.contains("I6"), "{checked:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_order_is_paid_and_only_a_missing_event_is_inserted() {
    let mut shop = Shop::open().await;
    shop.charged("a", "paid", "unpaid").await;
    shop.charged("b", "paid", "unpaid").await;
    let announced =
        "INSERT INTO shop.events (payment, topic) VALUES ('pay_b', 'payment.succeeded')";
    shop.ground.run(announced).await;
    let untouched = "SELECT string_agg(p.xmin || ' ' || r.xmin, ' ' ORDER BY p.id) \
        FROM shop.payments p JOIN shop.requests r ON r.key = p.request";
    let before = shop.ground.text(untouched).await;

    let planned = shop.plan_all();
    assert_eq!(of_steps(&planned, "correction"), ["waiting_order"; 2]);
    shop.correct(&planned);
    for name in ["a", "b"] {
        let served = format!("paid pi_{name} | paid | done 201 | payment.succeeded");
        assert_eq!(shop.rows(name).await, served);
    }
    assert_eq!(shop.ground.text(untouched).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_failed_again_after_its_resume_is_corrected_with_the_same_charge() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "unpaid").await;
    let resumed = shop.apply(&id_of(&shop.plan_one("a")));
    assert_eq!(of_steps(&resumed, "result"), ["done"], "{resumed}");
    let late_worker = "UPDATE shop.payments SET status = 'failed', changed = now() - interval '20 minutes' WHERE id = 'pay_a';
        UPDATE shop.orders SET status = 'unpaid' WHERE id = 'ord_a'";
    shop.ground.run(late_worker).await;

    // The event of the first resume may have shipped the order already.
    let applied = shop.apply(&shop.approved(&shop.plan_one("a")));
    assert_eq!(of_steps(&applied, "result"), ["skipped"], "{applied}");
    assert!(
        applied.to_string().contains("already has a row"),
        "{applied}"
    );
    assert!(shop.rows("a").await.starts_with("failed pi_a | unpaid"));

    shop.ground
        .run("TRUNCATE shop.events; UPDATE shop.payments SET reason = 'late' WHERE id = 'pay_a'")
        .await;
    shop.correct(&shop.plan_one("a"));
    assert_eq!(
        shop.rows("a").await,
        "paid pi_a | paid | done 201 | payment.succeeded"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refunded_payment_is_marked_as_reversed_and_the_plan_names_its_event() {
    let mut shop = Shop::open().await;
    shop.refunded("a").await;
    let planned = shop.plan_all();
    assert_eq!(of_steps(&planned, "step"), ["reverse"], "{planned}");
    let detail = of_steps(&planned, "detail").concat();
    assert!(
        detail.contains("shop.events (payment.failed), which may start dunning"),
        "{detail}"
    );
    shop.correct(&planned);
    assert_eq!(
        shop.rows("a").await,
        "failed pi_a | unpaid | done 402 | payment.failed"
    );
    assert_eq!(of_steps(&shop.plan_one("a"), "step"), ["nothing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_with_two_charges_is_marked_as_paid_once_the_other_is_refunded() {
    let mut shop = Shop::open().await;
    shop.charged("a", "pending", "unpaid").await;
    shop.charge_again("again", "a");
    assert_refused(&shop.plan_all(), "Refund pi_again");

    shop.stripe.refund("again", 500);
    assert_eq!(of_steps(&shop.plan_all(), "step"), ["refuse"]);

    shop.stripe.refund("again", PRICE - 500);
    let planned = shop.plan_all();
    assert_eq!(
        of_steps(&planned, "correction"),
        ["refunded_double"],
        "{planned}"
    );
    shop.correct(&planned);
    assert_eq!(
        shop.rows("a").await,
        "paid pi_a | paid | done 201 | payment.succeeded"
    );
}
