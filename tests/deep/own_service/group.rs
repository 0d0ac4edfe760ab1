//! One plan for a whole incident: on the command line, in the console, with an approver, and killed on the way.

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::operator::Operator;
use super::resume::read_step;
use super::schema::Schema;
use super::service::{Fate, Purchase, Stop};
use super::shop::Shop;
use crate::support::command::Ran;
use crate::support::keys::Key;
use crate::support::pty::{Ended, Pty};
use console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};

const FAST_PROVIDER: &str = "[providers.acquirer]\nrequests_per_second = 1000";

fn key(nth: i64) -> String {
    format!("k-sale-{nth}")
}

fn purchase(nth: i64) -> Purchase {
    Purchase {
        order: format!("o-sale-{nth}"),
        amount: 5_000 + nth,
    }
}

fn is_declined(nth: i64) -> bool {
    nth % 10 == 9
}

/// Opens a shop in which `count` workers died after their call to the provider, half an hour ago.
async fn incident(count: i64, policy: &str) -> Shop {
    incident_in("staging", Schema::WithAttempt, count, policy).await
}

async fn incident_in(environment: &str, schema: Schema, count: i64, policy: &str) -> Shop {
    let configuration = schema
        .configuration()
        .replace("staging", environment)
        .replace("[providers.acquirer]", FAST_PROVIDER)
        + policy;
    let mut shop = Shop::with_configuration(schema, &configuration).await;
    for nth in 0..count {
        if is_declined(nth) {
            shop.provider.decline_next();
        }
        let worker = shop
            .service
            .post_until(&key(nth), &purchase(nth), Stop::AfterCharge)
            .await;
        worker.end(Fate::Die).await;
    }
    shop.pass_minutes(30).await;
    // The log's times have not moved, so its errors would still be an alarm.
    shop.forget_failed_requests();
    shop
}

async fn plan_all(operator: &Operator) -> (String, Value) {
    let plan = operator.run(&["resume", "--all", "--json"]).await.json();
    let id = plan["plan"].as_str().unwrap_or_else(|| panic!("{plan}"));
    (id.to_owned(), plan)
}

fn apply(plan: &str) -> [&str; 8] {
    [
        "resume",
        "--apply",
        plan,
        "--act",
        "--reason",
        "The workers died after the call",
        "--ticket",
        "INC-7",
    ]
}

/// Asserts that each payment ended as the provider says, and that none was changed or charged twice.
async fn assert_each_ended_once(shop: &mut Shop, operator: &Operator, count: i64) {
    let rows = shop.text("SELECT string_agg(concat_ws(' ', status, CASE status WHEN 'succeeded' THEN provider_ref END), ',' ORDER BY amount) FROM payments WHERE amount >= 5000").await;
    let expected = (0..count).map(|nth| {
        match shop
            .provider
            .successful_charges(purchase(nth).amount)
            .as_slice()
        {
            [] if is_declined(nth) => "failed".to_owned(),
            [charge] if !is_declined(nth) => format!("succeeded {charge}"),
            charges => panic!("payment {nth} has the charges {charges:?}"),
        }
    });
    assert_eq!(rows, expected.collect::<Vec<_>>().join(","));
    let repeated = "SELECT (count(*) - count(DISTINCT key))::text FROM unstuck.action_log WHERE action IN ('adopt', 'fail') AND entry = 'outcome' AND result = 'done'";
    assert_eq!(shop.text(repeated).await, "0");
    let verified = operator.run(&["audit", "verify"]).await;
    assert_eq!(verified.code, 0, "{verified:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_of_400_that_is_killed_ten_times_ends_each_payment_once() {
    kill_a_run_ten_times(Schema::WithAttempt).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn so_does_a_run_with_the_teams_own_sql() {
    kill_a_run_ten_times(Schema::OwnSql).await;
}

async fn kill_a_run_ten_times(schema: Schema) {
    const LOGGED: &str = "SELECT count(*)::text FROM unstuck.action_log";
    let mut shop = incident_in("staging", schema, 400, "[policy]\nplan_life = '1h'\n").await;
    let operator = shop.operator("dana").await;
    let (plan, planned) = plan_all(&operator).await;
    let counts = planned["totals"].as_array().unwrap().iter();
    let counts: Vec<_> = counts
        .map(|one| json!([one["step"], one["count"]]))
        .collect();
    assert_eq!(counts, [json!(["adopt", 360]), json!(["fail", 40])]);

    let seed = fastrand::u64(..);
    println!("seed {seed}");
    let mut dice = fastrand::Rng::with_seed(seed);
    let mut killed = 0;
    for _ in 0..10 {
        // Each payment adds three rows to the log, so ten runs of this length stay inside the plan.
        let until = shop.text(LOGGED).await.parse::<i64>().unwrap() + dice.i64(1..150);
        let mut command = operator.command(&apply(&plan));
        let mut run = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        // A client retries meanwhile, and the service's own worker takes that record's lease.
        let nth = dice.i64(0..40) * 10 + dice.i64(0..9);
        shop.service.post(&key(nth), &purchase(nth)).await.unwrap();
        while shop.text(LOGGED).await.parse::<i64>().unwrap() < until
            && run.try_wait().unwrap().is_none()
        {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        killed += usize::from(run.try_wait().unwrap().is_none());
        run.kill().unwrap();
        run.wait().unwrap();
    }
    println!("{killed} runs were killed");
    assert!(killed >= 5, "only {killed} runs were interrupted");
    let last = operator.run(&apply(&plan)).await;
    assert!(
        last.code < 3 && !last.output.contains("not attempted"),
        "{last:?}"
    );
    assert!(last.complained.contains("400 of 400"), "{last:?}");
    assert_each_ended_once(&mut shop, &operator, 400).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_is_closed_only_when_every_payment_agrees_with_the_provider() {
    let mut shop = incident(30, "").await;
    let operator = shop.operator("dana").await;
    let outcomes = |report: &Value| -> Value {
        let all = report["outcomes"].as_array().unwrap().iter();
        all.map(|one| json!([one["outcome"], one["count"]]))
            .collect()
    };
    let ran = operator.run(&["report", "--since", "2h", "--json"]).await;
    let before = ran.json();
    assert_eq!((ran.code, &before["closed"]), (1, &json!(false)), "{ran:?}");
    assert_eq!(
        outcomes(&before),
        json!([["open_charged", 27], ["open_declined", 3]])
    );
    let declined = json!([{ "currency": "EUR", "minor": 5_009 + 5_019 + 5_029 }]);
    assert_eq!(before["outcomes"][1]["money"], declined);

    let (plan, _) = plan_all(&operator).await;
    let applied = operator.run(&apply(&plan)).await;
    assert!(
        applied.code == 0 && applied.output.contains("30  done"),
        "{applied:?}"
    );
    let ran = operator
        .run(&["report", "--ticket", "INC-7", "--json"])
        .await;
    assert_eq!(
        outcomes(&ran.json()),
        json!([["paid", 27], ["not_paid", 3]])
    );
    assert_eq!(ran.code, 0, "{ran:?}");
    let markdown = operator.run(&["report"]).await;
    for words in [
        "- What happened: 30 purchases needed attention: 27 charged but not recorded, and since marked as paid; 3 not paid.",
        "- Cause: An operator gave this reason for a resume",
        "Closed",
        "dana",
        "The workers died after the call",
        "changes are not listed",
    ] {
        assert!(markdown.output.contains(words), "{markdown:?}");
    }

    shop.run("UPDATE payments SET status = 'failed' WHERE amount = 5000")
        .await;
    let ran = operator
        .run(&["report", "--ticket", "INC-7", "--json"])
        .await;
    assert_eq!(
        (ran.code, &ran.json()["open"][0]["key"]),
        (1, &json!(key(0))),
        "{ran:?}"
    );
    let unknown = operator.run(&["report", "--ticket", "INC-8"]).await;
    assert!(
        unknown.code == 3 && unknown.complained.contains("INC-8"),
        "{unknown:?}"
    );
}

fn type_phrase(console: &mut Pty) {
    read_step(console, PHRASE_INCOMPLETE_HINT);
    let phrase = console.wait_for(r"(?:approve )?(?:staging|production) [^\n│|]*EUR [0-9,.]+");
    console.type_text(&phrase);
    read_step(console, CONFIRMATION_PHRASE_MATCHES_HINT);
    console.press(Key::Enter);
}

fn finish_all(console: &mut Pty) {
    read_step(console, r"(?s)27 +mark as paid.*3 +mark as failed");
    console.press(Key::Enter);
    read_step(console, "Ticket or incident");
    console.type_text("the workers died after the call");
    if !console.screen().contains("INC-7") {
        console.press(Key::Tab);
        console.type_text("INC-7");
    }
    console.press(Key::Enter);
    type_phrase(console);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_screen_shows_the_split_and_one_plan_finishes_it() {
    let mut shop = incident(30, "").await;
    let operator = shop.operator("dana").await;
    block_in_place(|| {
        let mut console = operator.open_console();
        console.wait_for(r"27 charged but not recorded +EUR 1,353\.78");
        console.wait_for(r"3 declined +EUR 150\.57");
        console.wait_for("F +resume 30: 27 as paid, 3 as failed");
        console.press(Key::Char('F'));
        finish_all(&mut console);
        read_step(&mut console, "(?s)ok DONE.*30 +done");
        console.press(Key::Enter);
        console.wait_for("ok 0 records");
        console.press(Key::Char('e'));
        console.wait_for(r"Status +Closed\.");
        console.press(Key::Char('e'));
        console.wait_for(r"Closed\. Written to");
        console.press(Key::Char('q'));
        assert_eq!(console.wait_exit(), Ended::Code(0));
    });
    let names = std::fs::read_dir(operator.folder()).unwrap().flatten();
    let reports = names.filter(|file| file.file_name().to_string_lossy().starts_with("incident-"));
    assert_eq!(reports.count(), 2);
    assert_each_ended_once(&mut shop, &operator, 30).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_approval_covers_the_plan_and_shows_the_same_totals() {
    let mut shop = incident_in("production", Schema::WithAttempt, 30, "").await;
    let operator = shop.operator("dana").await;
    let approver = shop.member("lee", "unstuck_approver").await;
    block_in_place(|| {
        let mut console = operator.open_console();
        console.wait_for("F +resume 30: 27 as paid, 3 as failed");
        console.press(Key::Char('F'));
        finish_all(&mut console);
        read_step(&mut console, "WAITING FOR AN APPROVER +The request is open");
        console.press(Key::Escape);
        read_step(&mut console, "(?s)The request is withdrawn.*30 +withdrawn");
        console.press(Key::Char('n'));
        finish_all(&mut console);
        read_step(
            &mut console,
            "(?s)WAITING FOR AN APPROVER.*resume 30 payments",
        );

        let mut second = approver.open_console();
        read_step(&mut second, "review the plan of dana: resume 30 payments");
        second.wait_for("8 Log!");
        second.press(Key::Enter);
        read_step(
            &mut second,
            r"(?s)27 +mark as paid +EUR 1,353\.78.*NEEDS APPROVAL.*is production",
        );
        second.press(Key::Char('A'));
        type_phrase(&mut second);
        second.wait_for("(?s)ok APPROVED.*30 +approved");

        // The operator presses no further key.
        console.wait_for("(?s)ok DONE.*30 +done");
    });
    assert_each_ended_once(&mut shop, &operator, 30).await;
}

const RECEIPT_RULE: &str = "-- id: T1
-- sentence: Every paid payment has a receipt.
-- severity: critical
-- cadence: 10s
-- next: Issue the receipt.
SELECT p.id AS payment_id, 'no receipt' AS detail FROM payments p WHERE ";

/// Applies a plan for 12 payments, with a rule of the team that the rows matching `violated` violate.
async fn apply_with_rule(violated: &str) -> (Ran, String) {
    let rules = tempfile::tempdir().unwrap();
    std::fs::write(
        rules.path().join("receipt.sql"),
        format!("{RECEIPT_RULE}{violated}"),
    )
    .unwrap();
    let mut shop = incident(
        12,
        &format!("[rules]\nfolder = '{}'\n", rules.path().display()),
    )
    .await;
    let operator = shop.operator("dana").await;
    let (plan, _) = plan_all(&operator).await;
    let ran = operator.run(&apply(&plan)).await;
    let ended = "SELECT count(*)::text FROM payments WHERE amount >= 5000 AND status IN ('succeeded', 'failed')";
    (ran, shop.text(ended).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_canary_that_violates_a_rule_stops_the_run() {
    // Marking as failed has a canary of its own, after that of marking as paid.
    for (violated, changed) in [
        ("p.status = 'succeeded'", "1"),
        ("p.status = 'failed'", "2"),
    ] {
        let (ran, ended) = apply_with_rule(violated).await;
        assert_eq!((ran.code, ended.as_str()), (1, changed), "{ran:?}");
        assert!(ran.output.contains("violates rule T1"), "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_violation_that_the_canary_did_not_cause_does_not_stop_the_run() {
    let (ran, ended) = apply_with_rule("p.amount > 0").await;
    assert_eq!((ran.code, ended.as_str()), (0, "12"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_charge_finishes_a_payment_in_staging_only_if_that_is_allowed() {
    const FINISH: &str = "[schemas.service.finish]";
    let schema = Schema::WithAttempt;
    for allowed in ["test", "test_or_live"] {
        let configuration = schema
            .configuration()
            .replace(FINISH, &format!("{FINISH}\nstaging_charges = '{allowed}'"));
        let mut shop = Shop::with_configuration(schema, &configuration).await;
        shop.provider.go_live();
        shop.crash_after_charge().await;
        let operator = shop.operator("dana").await;
        if allowed == "test" {
            operator
                .propose()
                .await
                .assert_not_planned("refuse", "wrong mode");
        } else {
            let plan = operator.plan("adopt").await;
            operator.apply(&plan).await.assert_result("done", 0);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_approved_plan_ends_the_double_charges_that_were_refunded() {
    let mut shop = incident(4, "").await;
    for nth in 0..4 {
        shop.service
            .post(&format!("k-retry-{nth}"), &purchase(nth))
            .await
            .unwrap();
    }
    (0..3).for_each(|nth| shop.provider.refund(&key(nth)));
    let operator = shop.operator("dana").await;
    let approver = shop.member("lee", "unstuck_approver").await;
    let (plan, planned) = plan_all(&operator).await;
    let steps = planned["steps"].as_array().unwrap().iter();
    let steps: Vec<_> = steps.map(|one| one["step"].as_str().unwrap()).collect();
    assert_eq!(steps, ["reverse", "reverse", "reverse", "refuse"]);

    let failed = "SELECT count(*)::text FROM payments WHERE status = 'failed'";
    assert_eq!(operator.run(&apply(&plan)).await.code, 1);
    assert_eq!(shop.text(failed).await, "0");
    let approved = approver.run(&["resume", "--approve", &plan, "--act"]).await;
    assert_eq!(approved.code, 0, "{approved:?}");
    let applied = operator.run(&apply(&plan)).await;
    assert_eq!(applied.code, 0, "{applied:?}");
    assert_eq!(shop.text(failed).await, "3");
}
