//! The built-in mapping `records`, and recordings of version 1.

use serde_json::Value;
use sqlx::ConnectOptions as _;

use crate::support::cluster::fresh_database;
use crate::support::command::Place;

const RECORDS: &str = "
    CREATE TABLE idempotency_records (key varchar(255), user_id uuid, request_hash char(64), status varchar(32),
      response_code integer, response_body jsonb, created_at timestamptz, locked_at timestamptz, PRIMARY KEY (user_id, key));
    INSERT INTO idempotency_records
    SELECT key, '00000000-0000-4000-8000-000000000001', 'a', status, NULL, NULL, now() - interval '2 hours', now() - age::interval
    FROM (VALUES ('left', 'STARTED', '1 hour'), ('broke', 'FAILED', '330 s'), ('leased', 'STARTED', '0 s')) AS v (key, status, age)";

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_table_of_records_needs_no_mapping() {
    let database = fresh_database("records").await;
    let mut admin = database.admin_options().connect().await.unwrap();
    demo::sql::execute_script(&mut admin, RECORDS)
        .await
        .unwrap();
    let url = database.admin_options().to_url_lossy().to_string();
    for configuration in [
        "",
        "[environments.staging]\nkind = \"staging\"\nschema = \"records\"\n",
    ] {
        let place = Place::new()
            .with("UNSTUCK_DATABASE_URL", &url)
            .file("unstuck.toml", configuration);
        let ran = place.run(&["list", "stuck", "--json"]);
        let list: Value = ran.json();
        let mut keys: Vec<&str> = list["rows"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(|row| row["key"].as_str())
            .collect();
        keys.sort_unstable();
        assert_eq!(keys, ["broke", "left"], "{ran:?}");
    }
}

const RECORDING: &str = r#"{"format":"unstuck recording","version":1,"tool":"0.1.0","started_at":"2026-12-26T13:52:39Z","environment":{"name":"prod","kind":"production"},"operator":"ada"}
{"against":"nothing","event":{"polled":{"result":{"Ok":{"pulse":{"value":[{"count":8,"signal":"stuck"}]},"stuck":{"value":[{"id":{"key":"k-2","scope":"shop"},"money":{"currency":"EUR","minor":4200},"order":"A2","payment_status":"unknown","status":"processing"}]}}}}},"ms":900}
{"event":"drawn","ms":1000}
{"event":{"key":{"held":"ctrl","key":{"char":"u"}}},"ms":2000}
{"against":"last","event":{"polled":{"result":{"Ok":{"pulse":{"value":{"@":{"0":{"count":7}}}}}}}},"ms":3000}
{"event":{"said":"\u001b[2J"},"ms":4000}
{"event":{"key":
"#;

#[test]
fn a_recording_of_version_1_is_shown_as_a_transcript() {
    let ran = Place::new()
        .file("night.rec", RECORDING)
        .run(&["replay", "night.rec"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let lines: Vec<&str> = ran.output.lines().collect();
    assert_eq!(
        lines[..5],
        [
            "13:52:39Z recording of ada in prod (production), made by unstuck 0.1.0 on 2026-12-26",
            "13:52:39Z signals: stuck 8",
            "13:52:39Z stuck: shop/k-2, order A2, EUR 42.00, processing, payment unknown",
            "13:52:41Z key ctrl+u",
            "13:52:42Z signals: stuck 7",
        ]
    );
    assert!(
        !ran.output.contains('\u{1b}') && lines[6].contains("line 7 cannot be read"),
        "{ran:?}"
    );
}
