//! Where `init` cannot learn the rows, a person writes SQL in the editor or names a command.

use std::os::unix::fs::PermissionsExt as _;

use super::conversation::set_up_resuming;
use super::recovery::configuration;
use crate::support::cluster::WatchedDatabase;
use crate::support::command::Place;
use crate::support::generic_provider::Provider;
use crate::support::shop_builder::unmapped_shop;

pub(crate) const HOW: &str = "How should it write one?";

/// Twelve payments were paid and booked, each in a transaction of its own, and the thirteenth is stuck.
async fn ledger_service() -> (WatchedDatabase, Provider, Place) {
    let begun = "INSERT INTO accounts (owner) SELECT 'c-' || n FROM generate_series(1, 13) n;
        INSERT INTO payments SELECT n, 'c-' || n, 'request-' || n, 1000 + n, 'EUR', 'pending', NULL, now() - interval '2 hours' + n * interval '1 min'
        FROM generate_series(1, 13) n;";
    let finished = (1..=12).map(|n| {
        format!(
            "BEGIN; UPDATE payments SET status = 'succeeded', charge_id = 'gw-{n}' WHERE id = {n}; INSERT INTO entries VALUES ({n}, {n});
             INSERT INTO lines VALUES ({n}, 1, -1000 - {n}), ({n}, {n} + 1, 1000 + {n}); COMMIT;"
        )
    });
    let schema = include_str!("../../../examples/ledger/schema.sql");
    let script = format!(
        "BEGIN; {schema} {begun} COMMIT; {}",
        finished.collect::<Vec<_>>().join("\n")
    );
    let (database, place) = unmapped_shop(&script).await;
    let provider = Provider::start().await;
    for n in 1..=12 {
        provider.charge(&format!("gw-{n}"), &format!("request-{n}"), 1000 + n);
    }
    let section = format!(
        "[providers.acquirer]\nadapter = 'generic'\nbase_url = '{}'\nrequests_per_second = 1000\nlookup_by_key = 'strong'\n",
        provider.address()
    );
    let place = place
        .with("UNSTUCK_PROVIDER_KEY", "read_only")
        .file("unstuck.toml", &section);
    (database, provider, place)
}

/// The editor keeps a copy of the first draft, and runs `edit` on it.
pub(crate) fn with_editor(place: &Place, edit: &str) -> Place {
    let editor = place.path().join("editor");
    let draft = place.path().join("draft");
    let script = format!(
        "#!/bin/sh\n[ -e {0} ] || cp \"$1\" {0}\n{edit}\n",
        draft.display()
    );
    std::fs::write(&editor, script).unwrap();
    std::fs::set_permissions(&editor, std::fs::Permissions::from_mode(0o755)).unwrap();
    place.copy().with("EDITOR", editor.to_str().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_editor_opens_on_what_was_learned_and_a_mistake_can_be_mended() {
    let (_database, _provider, place) = ledger_service().await;
    let edit = r#"if grep -q TRUNCATE "$1"; then sed -i 's/TRUNCATE lines/SELECT book({payment})/' "$1"; else sed -i "s/^sql = '''/&\nTRUNCATE lines;/" "$1"; fi"#;
    let editing = with_editor(&place, edit);
    let ran = set_up_resuming(&editing, &[(HOW, "sql"), ("Edit it again?", "yes")]);
    assert!(
        ran.output.contains("TRUNCATE.") && !ran.output.contains("nothing was started"),
        "{}",
        ran.output
    );

    let draft = std::fs::read_to_string(place.path().join("draft")).unwrap();
    assert!(
        draft.contains("status = \"succeeded\"")
            && draft.contains("lines (entry_id, account_id, cents)"),
        "{draft}"
    );
    let written = configuration(&editing);
    assert!(
        written.contains("SELECT book({payment});") && written.contains("worker_life"),
        "{written}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sql_that_leaves_a_table_out_is_turned_on_only_if_a_person_accepts_that() {
    let (_database, _provider, place) = ledger_service().await;
    let editing = with_editor(
        &place,
        r#"sed -i "s/^sql = '''/&\nUPDATE accounts SET cents = 1 WHERE id = 1;/" "$1""#,
    );
    set_up_resuming(
        &editing,
        &[(HOW, "sql"), ("Accept these differences?", "yes")],
    );
    let written = configuration(&editing);
    assert!(
        written.contains("accepted_differences") && written.contains("lines.*"),
        "{written}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_is_asked_for_and_enter_alone_leaves_resuming_off() {
    let (_database, _provider, place) = ledger_service().await;
    let untouched = place.copy();
    set_up_resuming(&untouched, &[(HOW, "")]);
    let mapping = configuration(&untouched);
    assert!(
        mapping.contains("tables.payments]") && !mapping.contains("finish"),
        "{mapping}"
    );

    set_up_resuming(
        &place,
        &[
            (HOW, "command"),
            ("Which command marks", "bin/book {payment} {ref}"),
        ],
    );
    let written = configuration(&place);
    assert!(
        written.contains(r#"command = ["bin/book", "{payment}", "{ref}"]"#),
        "{written}"
    );
}
