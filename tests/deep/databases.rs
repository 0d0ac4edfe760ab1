//! Several real databases in one console, beside one that is dead, mute or far.

use std::net::TcpListener;
use std::time::Duration;

use console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use demo::world::DemoEnvironment;

use crate::support::closed_port::with_closed_port;
use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::team::{Team, ask, money, start_demo};
use crate::support::terminal::step;
use crate::support::wire::Wire;

async fn named(name: &str, seed: u64) -> DemoEnvironment {
    let demo = start_demo("oom-kill", seed).await;
    ask(
        &demo,
        &format!("SELECT unstuck.set_environment('{name}', 'demo')"),
    )
    .await;
    demo.wait_until_incident_set_up().await.unwrap();
    demo
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_database_hides_nothing_and_an_action_goes_to_exactly_one() {
    // The same seed: both have the same keys, so that only the name tells them apart.
    let (eu, us) = tokio::join!(named("eu", 7), named("us", 7));
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    let databases = [
        ("us", us.operator_database_url()),
        ("eu", eu.operator_database_url()),
        (
            "dead",
            with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
        ),
        (
            "mute",
            format!("postgres://nobody@{}/none", mute.local_addr().unwrap()),
        ),
    ];
    let team = Team::new(&us.provider_url(), &databases).await;
    let records = us.incident_records_if_ready().unwrap().records;
    let all = money(records.iter().chain(&records));

    let mut console = team.console(&["-e", "eu,us,dead,mute", "--act"]).start();
    console.wait_for("At least 12 payments stuck or with unknown outcome in eu, us");
    console.wait_for(r"pod-b was killed.*: eu \d, us \d");
    console.wait_for(r"Not\s+known:\s+dead,\s+mute");
    console.wait_for("did not respond within");
    assert!(
        console.screen().contains(&format!("at least {all}")),
        "{all}"
    );
    console.press(Key::Down);
    console.press(Key::Enter);
    step(&mut console, "6 payments stuck");
    console.press(Key::Char('2'));
    console.press(Key::Enter);
    step(&mut console, "Next");
    console.press(Key::Char('l'));
    step(&mut console, "Next +resume");
    console.press(Key::Char('a'));
    step(&mut console, "r +Resume");
    console.press(Key::Char('r'));
    step(&mut console, "NO new charge");
    console.press(Key::Enter);
    step(&mut console, "Reason");
    console.type_text("the pod died after the charge\tINC-1\r");
    step(&mut console, PHRASE_INCOMPLETE_HINT);
    let phrase = console.wait_for(r"\bus shop-\w+ \S+ [A-Z]{3} [\d.,]+");
    console.type_text(&phrase);
    step(&mut console, CONFIRMATION_PHRASE_MATCHES_HINT);
    console.press(Key::Enter);
    console.wait_for("ok DONE");
    let open = "SELECT count(*) FROM idempotency_keys WHERE status = 'processing'";
    assert_eq!([ask(&eu, open).await, ask(&us, open).await], [["6"], ["5"]]);
    assert_eq!(
        ask(
            &eu,
            "SELECT count(*) FROM unstuck.action_log WHERE operator = 'kim'"
        )
        .await,
        ["0"]
    );

    let (code, output) = team.run(&["-e", "all", "check"]);
    assert!(
        code == 2 && output.contains("At least 11 payments") && output.contains("dead"),
        "{code}: {output}"
    );
    let first = &records[0];
    for command in [
        &["triage", &first.order][..],
        &["show", &first.scope, &first.key],
    ] {
        let (code, output) = team.run(&[&["-e", "eu,us"], command].concat());
        assert!(
            code == 3 && output.contains("several databases (eu, us)"),
            "{code}: {output}"
        );
        let (code, output) = team.run(&[&["-e", "us,dead"], command].concat());
        assert!(
            code == 3 && output.contains("more matches in dead") && output.contains("EUR 75.95"),
            "{code}: {output}"
        );
    }
    let (_, output) = team.run(&["-e", "us,dead", "triage", &first.order, "--json"]);
    assert!(
        output.contains("\"NOT KNOWN whether there are more matches in dead"),
        "a script reads it too: {output}"
    );

    ask(&eu, "UPDATE idempotency_keys SET scope = 'elsewhere'").await;
    let (code, output) = team.run(&["-e", "eu,us", "show", &first.scope, &first.key]);
    assert!(
        code == 0 && output.contains("Found in us."),
        "{code}: {output}"
    );
    let (_, output) = team.run(&["-e", "us,dead", "check", "--format", "prometheus"]);
    assert!(
        output.contains("level{environment=\"us\"} 2")
            && output.contains("level{environment=\"dead\"} 3"),
        "{output}"
    );
    let output: serde_json::Value =
        serde_json::from_str(&team.run(&["-e", "us,dead", "check", "--json"]).1).unwrap();
    assert_eq!(
        [
            &output["databases"][0]["exit_code"],
            &output["databases"][1]["exit_code"]
        ],
        [2, 3]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_database_hangs_and_the_second_is_shown_and_compared_meanwhile() {
    let us = named("us", 7).await;
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    let hangs = format!(
        "postgres://nobody@{}/none?connect_timeout=3600",
        mute.local_addr().unwrap()
    );
    let team = Team::new(
        &us.provider_url(),
        &[("eu", hangs), ("us", us.operator_database_url())],
    )
    .await;
    let file = team.folder.path().join("unstuck.toml");
    std::fs::write(
        &file,
        std::fs::read_to_string(&file)
            .unwrap()
            .replace("providers = []", ""),
    )
    .unwrap();

    let mut console = team.console(&["-e", "eu,us"]).start();
    console.wait_for("At least 6 payments stuck or with unknown outcome in us");
    assert!(
        !console.screen().contains("did not respond"),
        "it still waits for eu"
    );
    console.press(Key::Down);
    console.press(Key::Enter);
    console.press(Key::Char('5'));
    console.wait_for_within("VIOLATED +P1:", Duration::from_mins(4));
    // Rows keep the order in which they were first seen. Sorting again puts the rules that are off last.
    console.press(Key::Char('R'));
    console.press(Key::Char('G'));
    console.wait_for("charges that may belong to eu");

    // Each of these would take an hour if it waited.
    let first = us.incident_records_if_ready().unwrap().records.remove(0);
    for command in [
        &["triage", &first.order][..],
        &["show", &first.scope, &first.key],
    ] {
        let (code, output) = team.run(&[&["-e", "eu,us"], command].concat());
        assert!(
            code == 3
                && output.contains("more matches in eu: this database was slower")
                && output.contains("EUR 75.95"),
            "{code}: {output}"
        );
    }
    let (code, output) = team.run(&["-e", "eu,us", "check"]);
    assert!(
        code == 2
            && output.contains("eu NOT KNOWN: the database did not respond in time")
            && output.contains("us CRITICAL"),
        "{code}: {output}"
    );
    team.console(&["-e", "eu,us", "check", "--wait", "3600"])
        .start()
        .wait_for("So far: us CRITICAL");
    team.console(&["-e", "eu,us", "triage", "ord_none"])
        .start()
        .wait_for("Not found so far. Still searching eu.");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_gives_a_far_database_the_time_it_is_told_and_never_calls_it_ok_without_a_response() {
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let (eu, ap) = tokio::join!(start_demo("calm", 7), named("ap", 8));
    ask(&eu, "SELECT unstuck.set_environment('eu', 'demo')").await;
    let (wire, mute) = (
        Wire::far(port, Duration::from_millis(60)).await,
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let far = ap
        .operator_database_url()
        .replace(&format!(":{port}/"), &format!(":{}/", wire.port));
    // `--wait` does not extend the time for a login, which a busy machine can exceed.
    let mut far = reqwest::Url::parse(&far).unwrap();
    far.query_pairs_mut().append_pair("connect_timeout", "3600");
    let hangs = format!(
        "postgres://nobody@{}/none?connect_timeout=3600",
        mute.local_addr().unwrap()
    );
    let team = Team::new(
        &eu.provider_url(),
        &[
            ("eu", eu.operator_database_url()),
            ("ap", far.to_string()),
            ("us", hangs),
        ],
    )
    .await;
    let levels = |args: &[&str]| {
        let output = team.run(&[args, &["--json"]].concat()).1;
        let output: serde_json::Value = serde_json::from_str(&output).unwrap();
        [&output, &output["databases"][0], &output["databases"][1]]
            .map(|one| one["exit_code"].as_u64().unwrap())
    };
    // A poll has a time limit of its own, which follows the interval. A busy machine needs the longest.
    assert_eq!(
        levels(&["-e", "eu,ap", "--poll", "15", "check", "--wait", "3600"]),
        [2, 0, 2]
    );
    assert_eq!(levels(&["-e", "eu,us", "check"]), [3, 0, 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_charge_that_may_pay_an_order_of_another_database_is_never_refunded() {
    let demo = start_demo("payload-reuse", 7).await;
    let paid = demo
        .wait_until_incident_set_up()
        .await
        .unwrap()
        .records
        .remove(0);
    let databases = [
        ("demo", demo.operator_database_url()),
        (
            "us",
            with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
        ),
    ];
    let team = Team::new(&demo.provider_url(), &databases).await;
    let file = team.folder.path().join("unstuck.toml");
    let shared = std::fs::read_to_string(&file)
        .unwrap()
        .replace("providers = []", "");
    std::fs::write(&file, &shared).unwrap();
    let verdict = || {
        let (_, output) = team.run(&["triage", &paid.order, "--lookup", "--json"]);
        let answer: serde_json::Value = serde_json::from_str(&output).unwrap();
        (
            answer["verdict"].as_str().unwrap().to_owned(),
            answer["give_back"].as_array().unwrap().len(),
        )
    };
    assert_eq!(verdict(), ("charged_once".to_owned(), 0));
    demo.provider_control()
        .create_orphan_charge(&paid.order, paid.amount, paid.currency);
    assert_eq!(verdict(), ("not_known".to_owned(), 0));
    std::fs::write(
        &file,
        shared.replace("[policy]", "[policy]\nunique_orders = true"),
    )
    .unwrap();
    assert_eq!(verdict().0, "charged_twice");
}
