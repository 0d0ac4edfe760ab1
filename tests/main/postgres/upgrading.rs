//! Schema `unstuck` has a version: older ones are upgraded with their rows, and a newer one is left alone.

use sqlx::ConnectOptions as _;

use super::approving::{requested_retry, take};
use crate::support::command::Place;
use crate::support::people::Person;
use crate::support::store::{Ground, Tables};

const VERSION_1: &str = include_str!("../../fixtures/install-0.1.sql");
const VERSION_2: &str = include_str!("../../fixtures/install-2.sql");
const VERSION_4: &str = include_str!("../../fixtures/install-4.sql");

const APPLY: [&str; 6] = [
    "install",
    "--apply",
    "--environment",
    "demo",
    "--kind",
    "demo",
];
const UPGRADE: &str = "run unstuck install --apply";

/// The demo's tables with the schema that an earlier release installed.
async fn installed_by(script: &str) -> Ground {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(script).await;
    ground
        .run("SELECT unstuck.set_environment('demo', 'demo')")
        .await;
    ground
        .run(&format!("GRANT unstuck_operator TO {}", ground.login.name))
        .await;
    ground
}

fn place(ground: &Ground) -> Place {
    let owner = ground.database.admin_options().to_url_lossy();
    Place::new()
        .with("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
        .with("UNSTUCK_DATABASE_URL", &ground.url())
}

#[tokio::test]
async fn a_schema_before_version_5_is_not_read_until_it_is_upgraded() {
    for script in [VERSION_1, VERSION_2, VERSION_4] {
        let ground = installed_by(script).await;
        let place = place(&ground);
        for command in [["list", "stuck"], ["audit", "verify"], ["check", "--audit"]] {
            let ran = place.run(&command);
            assert_eq!(ran.code, 3, "{ran:?}");
            let output = format!("{}{}", ran.output, ran.complained);
            assert!(output.contains(UPGRADE), "{ran:?}");
        }

        let upgraded = place.run(&APPLY);
        assert_eq!(upgraded.code, 0, "{upgraded:?}");
        assert_eq!(ground.store().connect().await.unwrap().read_only, None);
        let verified = place.run(&["audit", "verify"]);
        assert_eq!(verified.code, 0, "{verified:?}");
    }
}

#[tokio::test]
async fn a_retry_that_version_2_stored_is_taken_after_the_upgrade() {
    let mut ground = installed_by(VERSION_2).await;
    ground.limit("settle_s", 0).await;
    let both = ["unstuck_operator", "unstuck_approver"];
    let mut asker = Person::new(&mut ground, "kim", &both).await;
    let mut approver = Person::new(&mut ground, "lee", &["unstuck_approver"]).await;
    let mut recoverer = Person::new(&mut ground, "recoverer-1", &["unstuck_recoverer"]).await;
    let (_, id) = requested_retry(&mut ground, &mut asker, &mut approver).await;
    let chain = "SELECT string_agg(hash::text, ' ' ORDER BY id) FROM unstuck.action_log";
    let chain_before = ground.text(chain).await;

    // The second run must not copy the retry again.
    for _ in 0..2 {
        let upgraded = place(&ground).run(&APPLY);
        assert_eq!(upgraded.code, 0, "{upgraded:?}");
    }

    assert!(ground.text(chain).await.starts_with(&chain_before));
    let stored =
        "SELECT string_agg(concat_ws(' ', id, action, key, state), ', ') FROM unstuck.decision";
    assert_eq!(
        ground.text(stored).await,
        format!("{id} hand_back k-102 open")
    );
    assert_eq!(
        ground
            .number("SELECT count(*) FROM unstuck.resume_request")
            .await,
        1
    );
    let waiting: Vec<i64> = sqlx::query_scalar("SELECT id FROM unstuck.recoverer_waiting()")
        .fetch_all(&mut recoverer.line)
        .await
        .unwrap();
    assert_eq!(waiting, [id]);
    assert_eq!(
        take(&mut recoverer, id).await,
        ("taken".to_owned(), String::new())
    );
}

#[tokio::test]
async fn a_decision_that_version_4_stored_is_no_correction_and_is_taken_after_the_upgrade() {
    let mut ground = installed_by(VERSION_4).await;
    ground.limit("settle_s", 0).await;
    let both = ["unstuck_operator", "unstuck_approver"];
    let mut asker = Person::new(&mut ground, "kim", &both).await;
    let mut approver = Person::new(&mut ground, "lee", &["unstuck_approver"]).await;
    let mut recoverer = Person::new(&mut ground, "recoverer-1", &["unstuck_recoverer"]).await;
    let (_, id) = requested_retry(&mut ground, &mut asker, &mut approver).await;

    for _ in 0..2 {
        let upgraded = place(&ground).run(&APPLY);
        assert_eq!(upgraded.code, 0, "{upgraded:?}");
    }

    let verified = place(&ground).run(&["audit", "verify"]);
    assert_eq!(verified.code, 0, "{verified:?}");
    let ordinary = "SELECT count(*) FROM unstuck.decision WHERE correction IS NULL";
    assert_eq!(ground.number(ordinary).await, 1);
    assert_eq!(
        take(&mut recoverer, id).await,
        ("taken".to_owned(), String::new())
    );
}

#[tokio::test]
async fn a_newer_schema_is_not_installed_over() {
    let mut ground = Ground::new(Tables::Installed).await;
    ground
        .run("INSERT INTO unstuck.schema_version (version) VALUES (99)")
        .await;
    let refused = place(&ground).run(&APPLY);
    assert_ne!(refused.code, 0, "{refused:?}");
    assert!(refused.complained.contains("has version 99"), "{refused:?}");
    let read_only = ground.store().connect().await.unwrap().read_only;
    assert!(read_only.is_some_and(|why| why.contains("Use a newer unstuck")));
}
