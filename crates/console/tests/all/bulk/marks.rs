//! Marks stay on the record and the version that was seen, whatever the list does.

use console::WriteMode;
use console::dialog::Dialog;
use console::dialog::steps::DialogPhase;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::Version;
use payments::record::RecoveryPoint;

use super::{nth, phase, shows, three_marked};
use crate::support::console::Console;
use crate::support::samples::{hostile, incident, noon, record, record_facts};

/// A console on thirty stuck records.
pub fn thirty() -> Console {
    let stuck: Vec<_> = (0..30_u64)
        .map(|nth| {
            let (key, order) = (format!("K{nth:03}-ABCD"), format!("ord_{nth}"));
            record(
                "shop-eu",
                &key,
                &order,
                4_250,
                1_000 + nth,
                RecoveryPoint::ProviderCalled,
            )
        })
        .collect();
    let mut console = Console::blank("dark", WriteMode::On);
    console.records = stuck
        .iter()
        .map(|r| (r.id.clone(), record_facts(r, noon())))
        .collect();
    console.send(console::Msg::Connected(Box::new(
        crate::support::samples::facts(),
    )));
    console.poll(Snapshot {
        stuck: DatabaseQueryOutcome::known(stuck, noon()).into(),
        ..incident()
    });
    console
}

fn change(console: &mut Console, spoil: impl FnOnce(&mut Snapshot)) {
    let mut snapshot = incident();
    spoil(&mut snapshot);
    console.poll(snapshot);
}

#[test]
fn marks_outlive_polls_sorting_filters_and_other_screens() {
    let mut console = three_marked("dark");
    shows(&console, "Marked: 3, EUR 789.40");
    console.poll(incident());
    console.keys("oOR");
    shows(&console, "Marked: 3, EUR 789.40");
    console.keys("/at:charged<Enter>");
    shows(&console, "3 hidden by the filter");
    console.keys("g /<C-u><Enter>3");
    shows(&console, "Marked: 4");
    shows(&console, "1 not on this list");
    console.keys("12");
    shows(&console, "Marked: 4");
    console.keys("U");
    shows(&console, "4 unmarked. Nothing is marked now.");
    assert!(console.model.data.marks.is_empty());
}

#[test]
fn a_mark_whose_record_changed_or_left_is_said_to_be_so_and_not_moved() {
    let mut console = three_marked("dark");
    change(&mut console, |snapshot| {
        let DatabaseQueryOutcome::Known { value, .. } =
            std::sync::Arc::make_mut(&mut snapshot.stuck)
        else {
            panic!("known")
        };
        value[0].version = Version::new("e".repeat(64));
        value.remove(1);
        let DatabaseQueryOutcome::Known { value, .. } =
            std::sync::Arc::make_mut(&mut snapshot.unknown)
        else {
            panic!("known")
        };
        value.remove(1);
    });
    shows(
        &console,
        "Marked: 3, EUR 789.40   1 changed since marked (~)   1 no longer listed",
    );
    shows(&console, "!!~");
    let mark = console.model.data.marks.get(&nth(0)).expect("still marked");
    assert_ne!(
        mark.target.version,
        Version::new("e".repeat(64)),
        "as it was seen"
    );
    console.keys("g ");
    shows(
        &console,
        "Unmarked. The record changed after you marked it.",
    );
    console.keys(" ");
    assert_eq!(
        console
            .model
            .data
            .marks
            .get(&nth(0))
            .map(|m| m.target.version.clone()),
        Some(Version::new("e".repeat(64)))
    );
    change(&mut console, |snapshot| {
        snapshot.stuck = DatabaseQueryOutcome::not_known("the role may not read it").into();
        snapshot.unknown = DatabaseQueryOutcome::known(vec![], noon()).into();
    });
    shows(&console, "NOT KNOWN: a list could not be read");
    assert_eq!(console.model.data.marks.len(), 3, "nothing is dropped");
}

#[test]
fn twenty_five_are_the_most() {
    let mut console = thirty();
    console.keys("2");
    for _ in 0..26 {
        console.keys(" j");
    }
    assert_eq!(console.model.data.marks.len(), 25);
    shows(&console, "at most 25 records");
    console.keys("k ");
    assert_eq!(
        console.model.data.marks.len(),
        25,
        "the 26th row has no mark to take away"
    );
    console.keys("k ");
    assert_eq!(console.model.data.marks.len(), 24);
}

#[test]
fn with_marks_the_menu_is_theirs_and_a_record_page_still_acts_on_one() {
    let mut console = three_marked("dark");
    console.keys("a");
    shows(&console, "Actions for the 3 MARKED (PROD)");
    shows(&console, "For other actions, close this menu");
    console.keys("j<Enter>o");
    assert_eq!(
        (phase(&console), console.lookups),
        (&DialogPhase::Plan, 0),
        "Enter leads to a plan and confirms nothing"
    );
    console.keys("<Esc><Enter>a");
    std::assert_matches!(console.model.dialog, Some(Dialog::Menu(ref menu)) if menu.id.is_some());
    console.keys("<Esc><Esc>aU");
    assert!(console.model.data.marks.is_empty() && console.model.dialog.is_none());
    console.keys("a");
    std::assert_matches!(console.model.dialog, Some(Dialog::Menu(ref menu)) if menu.id.is_some());
    assert_eq!((console.acts, console.lookups), (0, 0));
}

#[test]
fn marks_belong_to_the_two_lists() {
    let mut console = Console::showing(incident());
    for screen in ["1", "4", "5", "8"] {
        console.keys(screen).keys(" U");
        shows(&console, "marked only on tabs 2 and 3");
    }
    console.keys("2U");
    shows(&console, "Nothing is marked. Press Space");
}

#[test]
fn hostile_text_is_marked_and_planned_and_shown_safely() {
    let mut console = Console::showing(hostile());
    console.keys("2 ar");
    shows(&console, "Resume payments");
    for width in [60, 80, 120] {
        let rendered = crate::support::rendered::words(&crate::support::rendered::draw(
            &console.model,
            width,
            24,
            console.now,
        ));
        assert!(
            !rendered.contains(['\u{202e}', '\u{1b}', '\u{7}', '\u{200b}']),
            "{rendered}"
        );
    }
}
