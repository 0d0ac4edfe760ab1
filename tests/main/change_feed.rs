//! A deploy tool's log, from the engine's feed to the console's screen.

use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;

use crate::support::model::console::Console;
use crate::support::model::samples::incident;

#[tokio::test]
async fn a_deploy_tools_log_tells_what_changed_and_its_failure_is_reported() {
    let seen = async |command: &str| {
        let feed = engine::watch::changes::DeployChangeFeed::new(command.to_owned());
        let mut snapshot = Snapshot {
            changes: DatabaseQueryOutcome::disabled_for_schema("no table"),
            ..incident()
        };
        feed.wait_for_first_command_run().await;
        feed.add_changes_to_snapshot(&mut snapshot);
        snapshot
    };
    let before = crate::support::model::samples::stuck_records()[0].created_at
        - chrono::TimeDelta::seconds(21);
    let reported = seen(&format!(
        "printf '\\n{}\\tdeploy  checkout 7.1\\n'",
        before.to_rfc3339()
    ))
    .await;
    Console::showing(reported).shows("13:40:56Z      deploy checkout 7.1");
    for (command, why) in [
        ("exit 4", "exit status: 4"),
        ("echo yesterday a b", "an invalid line (line 1)"),
        ("yes", "more than 1 MiB"),
    ] {
        assert!(
            seen(command).await.remarks[0].to_string().contains(why),
            "{command}"
        );
    }
}
