//! An application that finishes payments itself: its step is named, its command is run once, and its rows are watched.

use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};

use super::service::{MAPPING, Service};
use crate::support::closed_port::with_closed_port;
use crate::support::command::{Place, Ran};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::terminal::step;

const ORDERS: &str = r#"
    [schemas.till.tables.orders]
    from = "shop.baskets"
    id = "id"
    code = "number"
    paid = { where = "is_paid" }
    [schemas.till.finish]
"#;

const STEP: &str = r#"step = "Confirm {ref} ({amount_major} {currency}) on order {order_code} of {payment.tenant}.""#;
const FILLED: &str = "Confirm ch_1 (25.00 EUR) on order NO-7 of acme.";

const COMMAND_LOG: &str = "SELECT string_agg(result || ': ' || detail, E'\\n' ORDER BY id) \
    FROM unstuck.action_log WHERE action = 'command'";

/// A service whose request `k-1` was charged as `ch_1` and not recorded.
async fn stuck(finish: &str) -> Service {
    let mut service = Service::mapped_as(&format!("{MAPPING}{ORDERS}{finish}\n")).await;
    service.crash("k-1", "b-1").await;
    let order = "INSERT INTO shop.baskets VALUES ('b-1', 'NO-7', false)";
    service.ground.run(order).await;
    service.provider.charge("ch_1", "k-1", 2500);
    service
}

/// The same with a shell script as its command, which gets the order's code and the charge.
async fn stuck_with_script(script: &str, more: &str) -> Service {
    let command = r#"command = ["/bin/sh", "finish.sh", "{order_code}", "{ref}"]"#;
    let service = Box::pin(stuck(&format!("{command}\n{more}"))).await;
    std::fs::write(service.place.path().join("finish.sh"), script).unwrap();
    service
}

async fn pay_order(service: &mut Service) {
    let paid = "UPDATE shop.baskets SET is_paid = true";
    service.ground.run(paid).await;
}

fn plan(service: &Service) -> String {
    let planned = service.json(&["resume", "acme", "k-1"]);
    let id = planned["plan"].as_str();
    id.unwrap_or_else(|| panic!("{planned}")).to_owned()
}

fn apply_arguments(plan: &str) -> Vec<&str> {
    let reason = "The provider has the money";
    vec![
        "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
    ]
}

fn first_step(ran: &Ran) -> Value {
    let printed: Value = ran.json();
    printed["steps"][0].clone()
}

fn runs(service: &Service) -> String {
    std::fs::read_to_string(service.place.path().join("runs")).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_step_is_named_and_the_decision_waits_for_payment_and_order() {
    let mut service = Box::pin(stuck(STEP)).await;
    let planned = service.json(&["resume", "acme", "k-1"]);
    assert_eq!(planned["steps"][0]["application_step"]["text"], FILLED);
    assert_eq!(planned["steps"][0]["order_code"], "NO-7");
    let answer = service.json(&["triage", "NO-7", "--lookup"]);
    assert_eq!(answer["application_steps"], json!([FILLED]), "{answer}");

    let plan = plan(&service);
    let applied = first_step(&service.place.run(&apply_arguments(&plan)));
    assert_eq!(applied["result"], "waiting_for_service", "{applied}");
    let detail = applied["detail"].as_str().unwrap();
    let retry = "The client's retry runs your handler again, which may charge.";
    assert!(detail.ends_with(&format!("{FILLED} {retry}")), "{detail}");

    service.record_as_paid("k-1", "ch_1").await;
    let watch = [apply_arguments(&plan), vec!["--watch", "1s"]].concat();
    let half = service.place.run(&watch);
    assert_eq!(half.code, 1, "{half:?}");
    assert!(half.output.contains("its order is not paid"), "{half:?}");

    pay_order(&mut service).await;
    let whole = service.place.run(&watch);
    assert_eq!(first_step(&whole)["result"], "done", "{whole:?}");
    assert_eq!(whole.code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_that_only_reads_is_told_the_step_and_can_watch() {
    let mut service = Box::pin(stuck(STEP)).await;
    service.ground.run("DROP SCHEMA unstuck CASCADE").await;
    let reported = service
        .place
        .run(&["resume", "acme", "k-1", "--watch", "1s"]);
    assert!(
        reported
            .output
            .contains(&format!("YOUR STEP    order NO-7: {FILLED}")),
        "{reported:?}"
    );
    assert!(reported.output.contains("No plan."), "{reported:?}");
    assert!(
        reported
            .output
            .contains("acme/k-1  waiting for your service"),
        "{reported:?}"
    );
    assert_eq!(reported.code, 1);

    let mut console = Launch::unstuck(&["--poll", "1"])
        .folder(service.place.path())
        .env("UNSTUCK_DATABASE_URL", service.ground.url())
        .env("UNSTUCK_PROVIDER_KEY", "read_only")
        .start();
    console.wait_for("!! 1 record");
    console.press(Key::Char('2'));
    step(&mut console, "Filter: ");
    console.press(Key::Enter);
    console.wait_for("YOUR STEP +Confirm ch_1");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_runs_once_after_the_guard_and_is_logged() {
    let script = r#"echo "$1 $2 $UNSTUCK_FINISH_ENVIRONMENT [$UNSTUCK_PROVIDER_KEY$UNSTUCK_DATABASE_URL]" >> runs"#;
    let mut service = Box::pin(stuck_with_script(script, "")).await;
    let shown = service.place.run(&["resume", "acme", "k-1", "--json"]);
    assert!(
        shown.output.contains("/bin/sh finish.sh NO-7 ch_1"),
        "{shown:?}"
    );
    let plan = plan(&service);
    let mut without_act = apply_arguments(&plan);
    without_act.retain(|word| *word != "--act");
    assert_eq!(service.place.run(&without_act).code, 1);
    assert_eq!(runs(&service), "");

    let mut apply = service
        .place
        .command(&[apply_arguments(&plan), vec!["--watch", "2m"]].concat());
    let apply = apply.stdout(Stdio::piped()).spawn().unwrap();
    let has_ended =
        "SELECT count(*) FROM unstuck.action_log WHERE action = 'command' AND result = 'done'";
    for _ in 0..1200 {
        if service.ground.number(has_ended).await == 1 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    service.record_as_paid("k-1", "ch_1").await;
    pay_order(&mut service).await;
    let applied = Ran::from(apply.wait_with_output().unwrap());
    assert_eq!(first_step(&applied)["result"], "done", "{applied:?}");

    assert_eq!(service.place.run(&apply_arguments(&plan)).code, 0);
    assert_eq!(runs(&service), "NO-7 ch_1 demo []\n");
    assert_eq!(
        service.ground.text(COMMAND_LOG).await,
        "started: /bin/sh finish.sh NO-7 ch_1\ndone: the command ended with exit status 0"
    );
    assert_eq!(service.place.run(&["audit", "verify"]).code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_command_ends_its_decision_and_runs_again_only_with_a_new_plan() {
    let script = "echo run >> runs; echo 'Erika timed out' >&2; exit 3";
    let mut service = Box::pin(stuck_with_script(script, "")).await;
    let first = plan(&service);
    let failed = service.place.run(&apply_arguments(&first));
    assert_eq!(
        first_step(&failed)["result"],
        "command_failed",
        "{failed:?}"
    );
    assert!(
        failed.output.contains("exit status 3 (timeout)"),
        "{failed:?}"
    );
    let audit = service.place.run(&["audit", "export"]).output;
    assert!(audit.contains("exit status 3"), "{audit}");
    assert!(!audit.contains("Erika"), "{audit}");
    assert_eq!(failed.code, 1);
    assert_eq!(service.json(&["check"])["waiting_for_service"], 0);

    service.place.run(&apply_arguments(&first));
    assert_eq!(runs(&service), "run\n");
    service.place.run(&apply_arguments(&plan(&service)));
    assert_eq!(runs(&service), "run\nrun\n");
    let log = service.ground.text(COMMAND_LOG).await;
    assert_eq!(log.matches("failed: ").count(), 2, "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_killed_at_its_limit_and_the_database_refuses_a_second_start() {
    let mut service = Box::pin(stuck_with_script(
        "exec /bin/sleep 600",
        "command_timeout = '1s'",
    ))
    .await;
    let applied = service.resume("k-1");
    assert_eq!(applied["result"], "command_failed", "{applied}");
    assert!(applied.to_string().contains("may have done its work"));
    let again = service.json(&["resume", "acme", "k-1"]);
    assert_eq!(again["steps"][0]["step"], "wait");

    let order = "SELECT (data || '{\"result\": \"started\"}')::text FROM unstuck.action_log \
        WHERE action = 'adopt' AND entry = 'intent'";
    let order = service.ground.text(order).await;
    let mut operator = <sqlx::PgConnection as sqlx::Connection>::connect(&service.ground.url())
        .await
        .unwrap();
    let why: String = sqlx::query_scalar("SELECT why FROM unstuck.do_command($1::text::jsonb)")
        .bind(order)
        .fetch_one(&mut operator)
        .await
        .unwrap();
    assert!(why.contains("already been started"), "{why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_runs_when_the_last_look_or_the_configuration_differs() {
    let service = Box::pin(stuck_with_script("echo run >> runs", "")).await;
    let plan = plan(&service);
    let file = service.place.path().join("unstuck.toml");
    let config = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        &file,
        config.replace("\"{ref}\"]", "\"{ref}\", \"--force\"]"),
    )
    .unwrap();
    let changed = service.place.run(&apply_arguments(&plan));
    assert_eq!(first_step(&changed)["result"], "skipped", "{changed:?}");

    std::fs::write(&file, config).unwrap();
    service.provider.refund_after("k-1", 1);
    let refunded = service.place.run(&apply_arguments(&plan));
    assert_eq!(first_step(&refunded)["result"], "skipped", "{refunded:?}");
    assert_eq!(runs(&service), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_stays_one_argument_and_never_becomes_an_option() {
    let mut service = Box::pin(stuck_with_script(
        r#"printf '%s|' "$@" >> runs; exit 1"#,
        "",
    ))
    .await;
    let option = "UPDATE shop.baskets SET number = '--all'";
    service.ground.run(option).await;
    let planned = service.json(&["resume", "acme", "k-1"]);
    let own = &planned["steps"][0]["application_step"];
    assert_eq!(own["command"], Value::Null);
    assert!(
        own["text"].to_string().contains("begins with a hyphen"),
        "{own}"
    );

    let odd = "UPDATE shop.baskets SET number = 'a b; $(echo c)'";
    service.ground.run(odd).await;
    service.resume("k-1");
    assert_eq!(runs(&service), "a b; $(echo c)|ch_1|");
}

#[test]
fn mistakes_in_the_step_say_what_to_write() {
    let mistakes = [
        ("step = 'Pay {reff}'", "{reff} is not a valid placeholder"),
        ("event = 'charge.*'", "the type of one event"),
        ("command = []", "begins with the program"),
        ("command = ['{order}']", "cannot contain a placeholder"),
        ("command = ['x']\ncommand_timeout = '1h'", "from 1s to 15m"),
        ("step = 'x'\ncommand_timeout = '5s'", "needs `command`"),
        ("step = 'x'\nresend_at_once = 1", "needs `resend`"),
        ("step_without_ref = 'x'", "needs `event` or `step`"),
        (
            "step = 'x'\nlate_worker = 'guarded'\nadopt.payments = { state = 'paid' }",
            "Remove one of them",
        ),
    ];
    for (finish, advice) in mistakes {
        let config = format!("{MAPPING}{ORDERS}{finish}\n");
        let place = Place::new().file("unstuck.toml", &config);
        let place = place.with(
            "UNSTUCK_DATABASE_URL",
            &with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
        );
        let ran = place.run(&["list", "stuck"]);
        assert!(ran.complained.contains(advice), "{finish}: {ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_says_that_the_step_may_refund_and_the_decision_ends_with_its_row() {
    let mut service = Box::pin(stuck(STEP)).await;
    let planned = service.json(&["resume", "acme", "k-1"]);
    assert!(planned.to_string().contains("MAY REFUND"), "{planned}");
    assert_eq!(service.resume("k-1")["result"], "waiting_for_service");

    let open = "SELECT count(*) FROM unstuck.recoverer_open()";
    assert_eq!(service.ground.number(open).await, 1);
    service.ground.run("DELETE FROM shop.charges").await;
    assert_eq!(service.ground.number(open).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_decision_ends_when_a_look_up_shows_the_refund() {
    let mut service = Box::pin(stuck(STEP)).await;
    assert_eq!(service.resume("k-1")["result"], "waiting_for_service");
    service.provider.refund("k-1");
    let planned = service.json(&["resume", "acme", "k-1", "--act"]);
    assert!(planned["plan"].is_null(), "{planned}");
    let open = "SELECT count(*) FROM unstuck.recoverer_open()";
    assert_eq!(service.ground.number(open).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_without_effect_needs_an_approver_the_second_time() {
    let mut service = Box::pin(stuck(STEP)).await;
    assert_eq!(service.resume("k-1")["result"], "waiting_for_service");
    let expire = "SET session_replication_role = replica; UPDATE unstuck.decision SET not_after = now() - interval '1 second'";
    service.ground.run(expire).await;
    let step = &service.json(&["resume", "acme", "k-1"])["steps"][0];
    assert_eq!(
        (&step["step"], &step["needs_approval"]),
        (&json!("adopt"), &json!(true)),
        "{step}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_c_ends_the_command() {
    let mut service = Box::pin(stuck_with_script(
        "echo started > runs; sleep 600",
        "command_timeout = '10m'",
    ))
    .await;
    let plan = plan(&service);
    let applying = service
        .place
        .command(&apply_arguments(&plan))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let deadline = crate::support::now() + crate::support::PATIENCE;
    while runs(&service).is_empty() {
        assert!(
            crate::support::now() < deadline,
            "the command never started"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let process = nix::unistd::Pid::from_raw(i32::try_from(applying.id()).unwrap());
    nix::sys::signal::kill(process, nix::sys::signal::Signal::SIGINT).unwrap();
    assert!(!applying.wait_with_output().unwrap().status.success());
    let log = service.ground.text(COMMAND_LOG).await;
    assert!(log.contains("killed when unstuck was interrupted"), "{log}");
}
