//! What monitoring systems read.

use crate::support::closed_port::with_closed_port;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

const CONFIG: &str = "[environments.demo]\nkind = \"demo\"\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_known_has_a_sample_and_what_is_not_has_none() {
    let mut ground = Ground::new(Tables::Installed).await;
    let place = Place::new()
        .file("unstuck.toml", CONFIG)
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    let metrics = [
        "check",
        "--format",
        "prometheus",
        "--output",
        "unstuck.prom",
    ];
    let line = place.run(&["check"]).output;
    assert!(line.contains(" | unknown=1 stuck=2 "), "{line}");

    let ran = place.run(&metrics);
    assert_eq!((ran.code, ran.output.as_str()), (2, ""), "{ran:?}");
    let written = std::fs::read_to_string(place.path().join("unstuck.prom")).unwrap();
    for sample in [
        "unstuck_level 2\n",
        "unstuck_signal_rows{signal=\"stuck\"} 2\n",
        "unstuck_signal_not_known{signal=\"stuck\"} 0\n",
        "unstuck_signal_money_minor_units{signal=\"unknown\",currency=\"EUR\"} 4200\n",
    ] {
        assert!(written.contains(sample), "{sample} is not in\n{written}");
    }

    ground
        .run("REVOKE SELECT ON outbox FROM PUBLIC; ALTER TABLE webhook_events RENAME TO gone")
        .await;
    place.run(&metrics);
    let written = std::fs::read_to_string(place.path().join("unstuck.prom")).unwrap();
    assert!(
        !written.contains("unstuck_signal_rows{signal=\"webhooks\"}"),
        "{written}"
    );

    let away = Place::new().with(
        "UNSTUCK_DATABASE_URL",
        &with_closed_port("postgres://me@127.0.0.1:PORT/payments"),
    );
    let ran = away.run(&["check", "--format", "prometheus"]);
    assert!(
        ran.code == 3
            && ran.output.contains("unstuck_level 3\n")
            && !ran.output.contains("{signal"),
        "{ran:?}"
    );
}
