//! Copying and exporting what is on screen.

use console::Msg;
use controls::key::{Chord, Key};
use guard::saved_plan::BulkTaskProgress;
use monitor::snapshot::Snapshot;
use payments::ids::ProviderName;
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};

use crate::support::console::Console;
use crate::support::samples::{healthy, incident};

#[test]
fn copying_says_what_and_a_list_copies_scope_and_key() {
    let mut console = Console::showing(incident());
    console.keys("y2y");
    assert!(
        console.copied[0].starts_with("prod\n!! 9 payments stuck"),
        "{:?}",
        console.copied
    );
    assert_eq!(console.copied[1], "shop-eu/ord-88213-7Q4K91");
}

#[test]
fn every_list_is_exported_as_it_is_shown() {
    for (keys, name, has) in [
        ("2", "stuck", "7Q4K91"),
        ("3", "unknown", "128.40"),
        ("4", "conflicts", "kiosk"),
        ("5", "breaches", "I3"),
        ("5G", "rules", "VIOLATED"),
        ("6", "breaks", "orphan"),
        ("8", "log", "dana"),
    ] {
        let mut console = Console::unconfigured();
        let files = &console.keys(keys).keys("e").store.exported;
        assert_eq!(
            files
                .iter()
                .map(|file| file.name.rsplit('.').next().unwrap())
                .collect::<Vec<_>>(),
            ["csv", "md"]
        );
        assert!(
            files
                .iter()
                .all(|file| file.name.starts_with(name) && file.text.contains(has)),
            "{files:?}"
        );
    }
    assert_eq!(
        Console::unconfigured()
            .keys("2/7Q4K<Enter>e")
            .store
            .exported[0]
            .text
            .lines()
            .count(),
        2,
        "the head and the one row"
    );
}

#[test]
fn a_report_shows_its_progress_and_stops_at_escape() {
    let mut console = Console::showing(incident());
    console.send(Msg::Key(Chord::without_modifier(Key::Char('e'))));
    let progress = BulkTaskProgress {
        requests: 45,
        ..BulkTaskProgress::with_total(120)
    };
    console.send(Msg::ReportProgress(incident().db_now, progress));
    console.shows("0 of 120, after 45 requests");

    console.send(Msg::Key(Chord::without_modifier(Key::Esc)));
    assert_eq!(console.effects.last().unwrap(), "StopReport");
    console.shows_not("Incident report");
}

#[test]
fn a_report_is_gathered_again_when_its_alarms_end() {
    let mut console = Console::showing(incident());
    let gathered = |console: &Console| {
        let effects = console.effects.iter();
        effects.filter(|name| name.starts_with("Report")).count()
    };
    console.keys("e").poll(incident());
    assert_eq!(gathered(&console), 1);
    console.poll(healthy());
    console.poll(healthy());
    assert_eq!(gathered(&console), 2);
    for _ in 0..3 {
        console.poll(incident());
        console.poll(healthy());
    }
    assert_eq!(gathered(&console), 3);
}

#[test]
fn a_report_is_gathered_again_when_the_first_comparison_ends() {
    let comparing = |status| Snapshot {
        live: vec![LiveReconciliationSummary::without_reconciliation(
            ProviderName::new("stripe"),
            status,
        )],
        ..incident()
    };
    let mut console = Console::showing(comparing(LiveReconciliationStatus::CatchingUp));
    console
        .keys("e")
        .poll(comparing(LiveReconciliationStatus::Compared));
    let effects = console.effects.iter();
    assert_eq!(effects.filter(|name| name.starts_with("Report")).count(), 2);
}
