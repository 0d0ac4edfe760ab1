//! A drill in a real terminal, on the real lab, to the debrief.

mod coached;

use std::fs;

use crate::support::demo::{DemoFolder, wait_for_console};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Line};
use crate::support::terminal::step;

#[test]
fn the_debrief_of_an_abandoned_drill_lists_the_checklist() {
    let (place, folder) = (DemoFolder::new(), tempfile::tempdir().expect("a folder"));
    let file = folder.path().join("debrief.md");
    let name = file.to_str().expect("a name in UTF-8");
    let launch = Launch::unstuck(&["demo", "--drill", "oom-kill", "--debrief", name]);
    let mut pty = place.at_home(launch).size(110, 32).start();
    wait_for_console(&mut pty);
    pty.wait_for("!! 6 record");
    step(&mut pty, r"COACH \d\d:\d\d  Press F to resume 5");
    pty.press(Key::Char('5'));
    step(&mut pty, "Press 1 for the Overview");
    pty.press(Key::Char('1'));
    step(&mut pty, "Press F to resume 5");
    pty.press(Key::Delete);
    pty.wait_for("Deleting is not possible here");
    pty.press(Key::Escape);
    pty.wait_gone("Deleting is not possible here");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    assert_eq!(pty.line(), Line::COOKED);
    let printed = pty.screen();
    assert!(
        printed.contains("Not finished.") && !printed.contains("## "),
        "{printed}"
    );
    place.assert_nothing_left();

    let text = fs::read_to_string(&file).expect("a debrief");
    for output in [
        "# Debrief: oom-kill",
        "since the first alarm",
        "delete a record (attempts: 1)",
        "No report was written.",
        "- 4 charged but not recorded, EUR",
        "next: mark as paid",
        "next: open and decide",
        "- I5: No idempotency record is deleted",
        "## What really happened at the provider",
        "- 4 orders charged once: ord_",
        "- 1 order never charged: ord_",
    ] {
        assert!(
            text.contains(output),
            "not in the debrief: {output:?}\n{text}"
        );
    }
}

#[test]
fn a_drill_that_cannot_be_played_says_why_before_there_is_a_world() {
    let place = DemoFolder::new();
    let taken = tempfile::NamedTempFile::new().expect("a file");
    let taken = taken.path().to_str().expect("a name in UTF-8");
    for (words, says) in [
        (vec!["demo", "--drill", "flood"], "oom-kill"),
        (
            vec!["demo", "oom-kill", "--drill", "oom-kill"],
            "cannot be used with",
        ),
        (vec!["demo", "--debrief", "x.md"], "--drill"),
        (
            vec!["demo", "--drill", "oom-kill", "--debrief", taken],
            "already exists",
        ),
    ] {
        let mut pty = place.at_home(Launch::unstuck(&words)).start();
        pty.wait_for(says);
        assert_ne!(pty.wait_exit(), Ended::Code(0), "{words:?}");
    }
    place.assert_nothing_left();
}
