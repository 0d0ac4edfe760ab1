//! The commands against a demo with a live incident.

use demo::world::DemoEnvironment;

use crate::support::command::Place;

const CONFIG: &str = r#"
[environments.demo]
kind = "demo"
[policy]
stuck_after = "1s"
[policy.rules]
retention = "24h"
retry_window = "10m"
provider_timeout = "2s"
outbox_limit = "1h"
saga_limit = "1h"
grace = "5s"
[normal]
outbox = 1000
webhooks = 1000
pending = 1000
"#;

pub async fn check_show_and_doctor_tell_of_an_incident(demo: &DemoEnvironment) {
    let record = demo.wait_until_incident_set_up().await.unwrap().records[0].clone();
    let place = Place::new()
        .file("unstuck.toml", CONFIG)
        .with("UNSTUCK_DATABASE_URL", &demo.operator_database_url());
    // The leases have to run out before anything counts as stuck.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;

    let check = place.run(&["check"]);
    assert_eq!(
        (check.code, check.output.lines().count()),
        (2, 1),
        "{check:?}"
    );
    assert!(check.output.starts_with("CRITICAL: "), "{check:?}");
    let json: serde_json::Value =
        serde_json::from_str(&place.run(&["check", "--json", "--audit"]).output).unwrap();
    assert_eq!(
        (&json["level"], &json["environment"]),
        (&"critical".into(), &"demo".into()),
        "{json}"
    );
    assert!(json["as_of"].is_string());
    let stuck = json["alarms"]
        .as_array()
        .unwrap()
        .iter()
        .find(|alarm| alarm["signal"] == "stuck")
        .unwrap();
    assert!(
        stuck["money"][0]["minor"].is_i64() && stuck["age_s"].is_u64(),
        "{stuck}"
    );

    let show = place.run(&["show", &record.scope, &record.key]);
    assert_eq!(show.code, 0, "{show:?}");
    assert!(show.output.contains(&record.order), "{}", show.output);
    assert!(
        show.output.contains("Next  look up at the provider first"),
        "{}",
        show.output
    );
    let json: serde_json::Value = serde_json::from_str(
        &place
            .run(&["show", &record.scope, &record.key, "--json"])
            .output,
    )
    .unwrap();
    assert_eq!(json["record"]["id"]["key"], record.key.as_str());
    assert_eq!(json["next_step"]["word"], "lookup");
    assert!(json["timeline"].is_array(), "{json}");
    let none = place.run(&["show", &record.scope, "no-such-key"]);
    assert_eq!(none.code, 1, "{none:?}");

    let doctor = place.run(&["doctor", "--verbose"]);
    for line in [
        "ok  database:",
        "ok  mapping: reference",
        "ok  environment: the database and the configuration both say demo",
        "ok  rights:",
        "ok  actions:",
        "ok  queries:",
        "ok  clocks:",
        "ok  indexes:",
        "!!  providers: none is configured",
    ] {
        assert!(doctor.output.contains(line), "{line} in\n{}", doctor.output);
    }
    assert_eq!(doctor.code, 1);
}
