//! Plays every drill by pressing only the keys that the coach names.

use std::time::{Duration, Instant};
use std::{fs, thread};

use console::texts::{CONFIRMATION_PHRASE_MATCHES_HINT, PHRASE_INCOMPLETE_HINT};
use regex::Regex;

use crate::support::demo::{DemoFolder, wait_for_console};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Pty};
use crate::support::terminal::step;

const LONGEST_DRILL: Duration = Duration::from_mins(6);

/// Long enough for a key to take effect, and for a dialog to accept the next one.
const READING: Duration = Duration::from_millis(900);

/// The number of tests among which the drills are divided.
const SHARES: usize = 5;

/// The drills whose payments the console can resume.
const RESUMABLE: [&str; 5] = [
    "oom-kill",
    "slow-provider",
    "lost-webhook",
    "short-lease",
    "flash-sale",
];

/// What the learner has seen and done.
#[derive(Default)]
struct Played {
    advice: Vec<String>,
    verdicts: Vec<String>,
    debrief: String,
}

fn captured(pattern: &str, text: &str) -> Option<String> {
    let found = Regex::new(pattern).unwrap().captures(text)?;
    Some(found[1].to_owned())
}

fn key_named(name: &str) -> Key {
    match name {
        "Enter" => Key::Enter,
        "Esc" => Key::Escape,
        letter => Key::Char(letter.chars().next().unwrap()),
    }
}

/// Takes one step of a dialog, which explains its own keys.
fn go_through_dialog(pty: &mut Pty, screen: &str) {
    if screen.contains(PHRASE_INCOMPLETE_HINT) {
        let phrase = captured(r"│ +(demo [^│]*[^ │]) +│", screen).expect("a phrase");
        pty.type_text(&phrase);
        step(pty, CONFIRMATION_PHRASE_MATCHES_HINT);
    } else if screen.contains("0 letters (at least") && screen.contains(" 0/200") {
        let is_escalation = screen.contains("Escalate to");
        if is_escalation {
            pty.press(Key::Tab);
        }
        pty.type_text("the coach said that this is the next step");
        if !is_escalation && !screen.contains("INC-1") {
            pty.press(Key::Tab);
            pty.type_text("INC-1");
        }
    }
    pty.press(Key::Enter);
}

fn play(name: &str) -> Played {
    let (place, folder) = (DemoFolder::new(), tempfile::tempdir().unwrap());
    let file = folder.path().join("debrief.md");
    let words = ["demo", "--drill", name, "--debrief", file.to_str().unwrap()];
    let mut pty = place.at_home(Launch::unstuck(&words)).size(160, 40).start();
    wait_for_console(&mut pty);
    let mut played = Played::default();
    #[expect(
        clippy::disallowed_methods,
        reason = "a drill that is never solved has to end the test"
    )]
    let started = Instant::now();
    loop {
        thread::sleep(READING);
        let screen = pty.screen();
        assert!(
            started.elapsed() < LONGEST_DRILL,
            "{name} has no end: {:#?}\n{screen}",
            played.advice
        );
        let Some(advice) = captured(r"COACH \S+ +(.*)", &screen) else {
            go_through_dialog(&mut pty, &screen);
            continue;
        };
        if advice.contains("Read the verdict") {
            pty.wait_quiet(Duration::from_millis(500));
            thread::sleep(READING * 3);
            played.verdicts.push(pty.screen());
        }
        played.advice.push(advice.trim().to_owned());
        played.advice.dedup();
        let first = captured(r"Press (\w+)", &advice);
        if first.as_deref() == Some("q") || (name == "calm" && advice.contains("end with q")) {
            break;
        }
        for key in first
            .into_iter()
            .chain(captured(r"Press a, then (\w)", &advice))
        {
            pty.press(key_named(&key));
            thread::sleep(READING);
        }
    }
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{name}: {}", pty.screen());
    played.debrief = fs::read_to_string(&file).unwrap();
    played
}

fn assert_solved(name: &str, played: &Played) {
    let Played {
        advice,
        verdicts,
        debrief,
    } = played;
    let story = format!("{name}: {advice:#?}\n{debrief}");
    assert_eq!(
        debrief.contains("No alarm was raised"),
        name == "calm",
        "{story}"
    );
    if RESUMABLE.contains(&name) {
        assert!(
            advice.iter().any(|one| one.starts_with("Press F")),
            "{story}"
        );
    }
    // With a provider that stays slow, new payments get stuck until the end.
    if RESUMABLE.contains(&name) && name != "slow-provider" {
        for left in [
            "next: mark as paid",
            "next: mark as failed",
            "next: look up first",
        ] {
            assert!(!debrief.contains(left), "{story}");
        }
    }
    if name == "lost-webhook" {
        assert!(debrief.contains("- nothing is stuck"), "{story}");
    }
    if name == "cron-deletes-keys" {
        let is_proven = |verdict: &String| verdict.to_lowercase().contains("refund");
        assert!(verdicts.iter().any(is_proven), "{story}\n{verdicts:#?}");
    }
}

fn play_share(share: usize) {
    for incident in demo::incident::ALL_INCIDENTS
        .iter()
        .skip(share)
        .step_by(SHARES)
    {
        assert_solved(incident.name, &play(incident.name));
    }
}

#[test]
fn the_coach_solves_the_first_fifth_of_the_drills() {
    play_share(0);
}

#[test]
fn the_coach_solves_the_second_fifth_of_the_drills() {
    play_share(1);
}

#[test]
fn the_coach_solves_the_third_fifth_of_the_drills() {
    play_share(2);
}

#[test]
fn the_coach_solves_the_fourth_fifth_of_the_drills() {
    play_share(3);
}

#[test]
fn the_coach_solves_the_last_fifth_of_the_drills() {
    play_share(4);
}
