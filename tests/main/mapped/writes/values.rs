//! Expressions, the expiry and time zones.

use super::{RENEWS, apply, assert_refused, crash, mapping, plan_all, shop};

#[tokio::test(flavor = "multi_thread")]
async fn expressions_compute_what_the_service_stores() {
    let columns =
        r#"ALTER TABLE charges ADD info jsonb DEFAULT '{"invoice": "R-17"}', ADD paid_ms bigint"#;
    let text = mapping()
        .replace("code = 402", r#"code = 402, body = { sql = "encode(convert_to({reason}, 'UTF8'), 'base64')" }"#)
        .replace(r#"state = "paid", psp"#, r#"state = "paid", info = { id = "{ref}" }, paid_ms = { sql = "extract(epoch FROM {now}) * 1000" }, psp"#);
    let mut service = Box::pin(shop(columns, &text, 1)).await;
    crash(&mut service, 2).await;
    service.provider.decline("ch_2", "k-2", 2500);
    let printed = apply(&service, &plan_all(&service), &["done", "done"]);
    assert!(printed.contains("replayed until"), "{printed}");

    let written = "SELECT concat_ws(' ', c.info, to_timestamp(c.paid_ms / 1000) > now() - interval '1 hour', r.expires > now() + interval '23 hours', \
        (SELECT convert_from(decode(body, 'base64'), 'UTF8') FROM shop.requests WHERE token = 'k-2')) \
        FROM shop.charges c JOIN shop.requests r USING (token) WHERE token = 'k-1'";
    assert_eq!(
        service.ground.text(written).await,
        r#"{"id": "ch_1", "invoice": "R-17"} t t card_declined"#
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_can_be_a_hash_of_the_key() {
    let text = mapping().replace(r#"key = "token" }"#, r#"key = { sql = "md5(token)" } }"#);
    let mut service = Box::pin(shop("", &text, 0)).await;
    crash(&mut service, 1).await;
    service
        .ground
        .run("UPDATE shop.requests SET token = md5(token) WHERE token = 'k-1'")
        .await;
    let hashed = service.ground.text("SELECT md5('k-1')").await;
    service.provider.charge("ch_1", &hashed, 2500);
    assert_eq!(service.resume(&hashed)["result"], "done");
    assert_eq!(super::payments(&mut service).await, "paid");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_would_leave_the_record_expired_is_refused() {
    let service = Box::pin(shop("", &mapping().replace(RENEWS, ""), 1)).await;
    assert_refused(&service, "k-1", "would leave the record expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn install_names_the_column_of_a_value_that_does_not_fit() {
    let service = Box::pin(shop("", &mapping(), 0)).await;
    let file = service.place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        &file,
        text.replace("code = 201", r#"code = { sql = "{now}" }"#),
    )
    .unwrap();
    let owner = sqlx::ConnectOptions::to_url_lossy(&service.ground.database.admin_options());
    let mut install = service.place.command(&["install", "--print"]);
    let output = install
        .env("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
        .output()
        .unwrap();
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(
        complaint.contains("the value of code has type timestamptz"),
        "{complaint}"
    );
    assert!(!output.status.success());
}

const LOCAL_TIME: &str = "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = %L', current_database(), 'America/Los_Angeles'); END $$;
    SET timezone = 'America/Los_Angeles';
    ALTER TABLE charges ALTER made TYPE timestamp; ALTER TABLE events ALTER made TYPE timestamp;
    ALTER TABLE requests ALTER made TYPE timestamp, ALTER busy_until TYPE timestamp, ALTER expires TYPE timestamp";

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_resumed_west_of_utc_until_the_zone_is_named() {
    let service = Box::pin(shop(LOCAL_TIME, &mapping(), 1)).await;
    let planned = service.json(&["resume", "--all"]);
    assert!(planned["plan"].is_null(), "{planned}");
    assert!(
        planned["why_no_plan"]
            .as_str()
            .unwrap()
            .contains("America/Los_Angeles"),
        "{planned}"
    );
    let doctor = service.place.run(&["doctor", "--verbose"]);
    assert!(doctor.output.contains("!!  time zone"), "{doctor:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn defaults_and_expressions_are_in_the_zone_of_the_team() {
    let text = mapping().replace(
        r#"created_at = "made""#,
        "created_at = 'made'\ntime_zone = 'America/Los_Angeles'",
    );
    let mut service = Box::pin(shop(LOCAL_TIME, &text, 1)).await;
    apply(&service, &plan_all(&service), &["done"]);
    let hours = "SELECT concat_ws(' ', round(extract(epoch FROM e.made - localtimestamp) / 3600), round(extract(epoch FROM r.expires - e.made) / 3600) BETWEEN 23 AND 25) \
        FROM shop.events e, shop.requests r WHERE r.token = 'k-1'";
    assert_eq!(service.ground.text(hours).await, "0 t");
}
