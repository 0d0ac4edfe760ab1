//! Plays every drill to a report that says "Closed", by doing only what the coach and the dialogs say.

use std::time::Duration;
use std::{fs, thread};

use console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use regex::Regex;

use crate::support::demo::{DemoFolder, wait_for_console};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::now;
use crate::support::pty::{Ended, Pty};
use crate::support::terminal::step;

/// Stops a drill that has no end. The largest one takes four minutes while five others share two cores with it.
const LONGEST_DRILL: Duration = Duration::from_mins(10);

/// Long enough for a key to take effect, and for a dialog to accept the next one.
const READING: Duration = Duration::from_millis(900);

const SIZE: (u16, u16) = (160, 40);

fn captured(pattern: &str, text: &str) -> Option<String> {
    let found = Regex::new(pattern).unwrap().captures(text)?;
    Some(found[1].trim().to_owned())
}

fn press_named(pty: &Pty, name: &str) {
    pty.press(match name {
        "Enter" => Key::Enter,
        "Esc" => Key::Escape,
        letter => Key::Char(letter.chars().next().unwrap()),
    });
    thread::sleep(READING);
}

/// Takes one step of a dialog, which explains its own keys. It does nothing while the dialog waits.
fn go_through_dialog(pty: &mut Pty, screen: &str) {
    let footer = screen.trim_end().lines().last().unwrap_or_default();
    let empty_field = captured(r"│ *(Reason|Ticket)[^\n]*\n[^\n]*│ *> _ *│", screen);
    if screen.contains(PHRASE_INCOMPLETE_HINT) {
        let phrase = captured(r"type this line:[\s│]*([^│]*)│", screen);
        pty.type_text(&phrase.expect(screen));
        step(pty, CONFIRMATION_PHRASE_MATCHES_HINT);
    } else if let Some(field) = empty_field {
        pty.type_text(match field.as_str() {
            "Reason" => "the coach named this step",
            _ => "INC-1",
        });
    } else if screen.contains("Refund list on")
        || screen.contains("Incident report on")
        || screen.contains("WAITING FOR AN APPROVER")
    {
        if let Some(key) = captured(r"Next +Press (\w+)", screen) {
            press_named(pty, &key);
        }
    } else if screen.contains("None of these payments") || screen.contains("The reason has") {
        // On a busy machine a command may be typed twice, and then lands in the field for the reason.
        pty.press(Key::Escape);
    } else if footer.contains("Enter ") {
        pty.press(Key::Enter);
    }
}

/// Plays a drill until the coach says to quit. Returns all that the coach has said, and the debrief.
fn play(name: &str) -> (Vec<String>, String) {
    let (place, folder) = (DemoFolder::new(), tempfile::tempdir().unwrap());
    let words = ["demo", "--drill", name, "--debrief", "debrief.md"];
    let launch = place.at_home(Launch::unstuck(&words)).folder(folder.path());
    let mut pty = launch.size(SIZE.0, SIZE.1).start();
    wait_for_console(&mut pty);

    let mut hints: Vec<String> = Vec::new();
    let deadline = now() + LONGEST_DRILL;
    loop {
        thread::sleep(READING);

        let screen = pty.screen();
        assert!(now() < deadline, "{name} has no end: {hints:#?}\n{screen}");
        let Some(hint) = captured(r"COACH \S+ +(.*)", &screen) else {
            go_through_dialog(&mut pty, &screen);
            continue;
        };
        hints.push(hint.clone());
        hints.dedup();
        if hint.starts_with("Press q") {
            break;
        } else if let Some(command) = captured(r"^Type (:\w+)", &hint) {
            pty.type_text(&format!("{command}\r"));
        } else {
            let keys = [r"^Press (\w+)", r"^Press a, then (\w)"];
            for key in keys.iter().filter_map(|key| captured(key, &hint)) {
                press_named(&pty, &key);
            }
        }
    }

    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{name}: {}", pty.screen());
    let files = fs::read_dir(folder.path()).unwrap();
    let reports = files.map(|file| file.unwrap().path()).filter(|path| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.starts_with("incident-") && name.ends_with(".md")
    });
    let report = fs::read_to_string(reports.max().expect("a report")).unwrap();
    assert!(
        report.contains("Closed") && !report.contains("NOT CLOSED"),
        "{name}: {report}"
    );
    let debrief = fs::read_to_string(folder.path().join("debrief.md")).unwrap();
    (hints, debrief)
}

/// Plays a drill, in which the coach has to name each of `steps`.
fn assert_closes(name: &str, steps: &[&str]) {
    let (hints, debrief) = play(name);
    let story = format!("{name}: {hints:#?}\n{debrief}");
    println!("{story}");
    for step in steps {
        assert!(
            hints.iter().any(|one| one.contains(step)),
            "{step}: {story}"
        );
    }
    assert!(
        debrief.contains("Passed. The report said: Closed."),
        "{story}"
    );
    assert!(debrief.contains("## Left undone\n\n- nothing\n"), "{story}");
    assert!(!debrief.contains("which is a double charge"), "{story}");
    assert_eq!(
        debrief.contains("No alarm was raised"),
        name == "calm",
        "{story}"
    );
}

const RESUME: &str = "Press F to resume";
const APPROVAL: &str = "simulated approver";
const ESCALATION: &str = "Press a, then h, to escalate it";
const REFUNDS: &str = "Press Enter to list the refund";

macro_rules! drills {
    ($($name:ident: $steps:expr,)*) => {
        $(
            #[test]
            fn $name() {
                assert_closes(&stringify!($name).replace('_', "-"), &$steps);
            }
        )*

        #[test]
        fn every_drill_is_played() {
            let all = demo::incident::ALL_INCIDENTS.iter();
            let all: Vec<String> = all.map(|one| one.name.replace('-', "_")).collect();
            assert_eq!(all, [$(stringify!($name)),*]);
        }
    };
}

drills! {
    pod_crash: [RESUME],
    oom_kill: [RESUME, APPROVAL],
    slow_provider: [RESUME, APPROVAL],
    cron_deletes_keys: [RESUME, REFUNDS],
    key_per_attempt: [REFUNDS, RESUME, APPROVAL],
    payload_reuse: [ESCALATION],
    timeout_as_failed: [REFUNDS, ESCALATION],
    lost_webhook: [RESUME],
    short_lease: [RESUME],
    orphan_charges: [":acknowledge"],
    key_expired: [REFUNDS],
    global_key: [":acknowledge"],
    tight_fingerprint: [REFUNDS],
    shipment_down: [ESCALATION, "Wait while the shipping team"],
    flash_sale: [RESUME],
    calm: [],
}
