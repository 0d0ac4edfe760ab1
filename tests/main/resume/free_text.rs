//! A name in the shop's free text stays on the operator's screen, from the alarm to the end of the resume.

use std::fs;
use std::path::Path;

use nix::sys::signal::Signal;

use super::{Shop, assert_results};
use crate::support::keys::Key;

const NAME: &str = "Beispiel";

/// The text columns that have to be shown, because they hold an id, a status, or the name of a worker, route or event.
/// `what` describes a deploy, which the report names. For a job's run it is free text, and gets the name too.
const SHOWN_COLUMNS: &str = "
    id scope key order_id payment_id customer_id provider_key provider_ref fingerprint event_id saga_id answered_scope answered_payment
    status from_status to_status recovery_point currency provider purpose provider_calls.outcome kind type step report
    locked_by worker pod actor who method route what";

/// Writes the name into every other column of text or JSON.
fn plant_name() -> String {
    format!(
        r#"DO $$ DECLARE c record; BEGIN
          FOR c IN SELECT table_name, column_name, data_type FROM information_schema.columns
            WHERE table_schema = 'public' AND data_type IN ('text', 'jsonb')
              AND NOT ARRAY[column_name::text, table_name || '.' || column_name] && regexp_split_to_array('{SHOWN_COLUMNS}', '\s+')
          LOOP
            EXECUTE format('UPDATE %I SET %I = %L::%s', c.table_name, c.column_name, '"{NAME}: ETIMEDOUT"', c.data_type);
          END LOOP;
        END $$;
        UPDATE service_events SET what = 'pod-a crashed at {NAME}', at = now() - interval '650 s' WHERE kind IN ('sweeper', 'recoverer')"#
    )
}

fn assert_commands_pass_on_no_name(shop: &Shop, bundle: &str) {
    let commands: [&[&str]; 5] = [
        &["check", "--audit"],
        &["findings"],
        &["report"],
        &["triage", "O-102", "--lookup"],
        &["triage", "O-914"],
    ];
    for words in commands {
        for format in [&[][..], &["--json"]] {
            let ran = shop.place.run(&[words, format].concat());
            assert!(!ran.output.is_empty(), "{words:?}: {ran:?}");
            assert!(!format!("{ran:?}").contains(NAME), "{words:?}: {ran:?}");
        }
    }
    let metrics = shop.place.run(&["check", "--format", "prometheus"]).output;
    assert!(metrics.contains("unstuck_level"), "{metrics}");
    assert!(!metrics.contains(NAME), "{metrics}");
    shop.place.run(&["triage", "O-102", "--export", bundle]);
    assert!(shop.place.path().join(bundle).exists());
}

/// Opens a stuck record and its timeline, which both show the name.
fn record_console(shop: &Shop) {
    let launch = shop.place.in_terminal(&["--record", "night.cast"]);
    let mut console = launch.size(200, 60).start();
    console.wait_for("stored an error");
    console.press(Key::Char('2'));
    console.wait_for(NAME);
    console.press(Key::Enter);
    console.wait_for(&format!("Error \"{NAME}"));
    console.press(Key::Char('v'));
    console.wait_for(&format!("by pod-a, \"{NAME}"));
    console.signal(Signal::SIGTERM);
    console.wait_exit();
    let recording = fs::read_to_string(shop.place.path().join("night.cast")).unwrap();
    assert!(recording.contains("ETIMEDOUT"), "{recording}");
}

fn assert_no_file_has_name(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            assert_no_file_has_name(&path);
        } else {
            let text = String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned();
            assert!(!text.contains(NAME), "{}: {text}", path.display());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_in_every_text_column_reaches_only_the_operator() {
    let mut shop = Shop::open().await;
    shop.provider.charge("ch_102", "k-102", 4200);
    let failed_by_timeout = include_str!("../../fixtures/violations/i14.sql");
    shop.ground.run(failed_by_timeout).await;
    shop.ground.run(&plant_name()).await;

    let checked = shop.place.run(&["check", "--json"]).output;
    assert!(checked.contains("an error (ETIMEDOUT)"), "{checked}");
    for words in [&["list", "stuck"][..], &["show", "O-102"]] {
        for format in [&[][..], &["--json"]] {
            let ran = shop.place.run(&[words, format].concat());
            assert!(ran.output.contains(NAME), "{words:?}: {ran:?}");
        }
    }
    assert_commands_pass_on_no_name(&shop, "before.json");
    record_console(&shop);

    let applied = shop.apply(&shop.plan(&["--all"]));
    assert_results(&applied, 0, &["k-102 done", "k-106 done"]);
    assert_commands_pass_on_no_name(&shop, "after.json");

    // The folder has the recording, the bundles, the plan and the saved state.
    assert_no_file_has_name(shop.place.path());
    let stored = "SELECT schema_to_xml('unstuck', false, false, '')::text";
    let stored = shop.ground.text(stored).await;
    assert!(stored.contains("read_back"), "{stored}");
    assert!(!stored.contains(NAME), "{stored}");
}
