//! Usage errors, help, and readers that leave.

use std::io::Read as _;
use std::process::Stdio;

use crate::support::command::{Place, Ran};
use crate::support::launch::Launch;

#[test]
fn a_usage_error_is_3_everywhere_because_2_pages_somebody() {
    let place = Place::new();
    for words in [
        vec!["--nonsense"],
        vec!["check", "--nonsense"],
        vec!["delete", "shop-eu", "k1"],
        vec!["show"],
        vec!["show", "shop-eu"],
        vec!["--poll", "0"],
        vec!["--poll", "soon"],
        vec!["install"],
        vec!["demo", "no-such-incident"],
        vec!["--theme", "pink", "doctor"],
        vec!["--log", "/nowhere/at/all.log", "check"],
    ] {
        let ran = place.run(&words);
        assert_eq!(ran.code, 3, "{words:?}: {ran:?}");
        assert!(
            !ran.complained.is_empty() && ran.output.is_empty(),
            "{words:?}: {ran:?}"
        );
    }
}

#[test]
fn help_fits_a_narrow_terminal() {
    for words in [&["--help"][..], &["resume", "--help"]] {
        let piped = Place::new().run(words).output;
        let mut pty = Launch::unstuck(words).size(80, 200).start();
        pty.wait_exit();
        let screen = pty.screen();
        assert!(
            screen.split_whitespace().eq(piped.split_whitespace()),
            "{screen}"
        );
    }
}

#[test]
fn help_and_version_are_answers() {
    let place = Place::new();
    let help = place.run(&["--help"]);
    assert_eq!(help.code, 0);
    for word in [
        "demo",
        "check",
        "show",
        "doctor",
        "install",
        "--act",
        "3 not known",
    ] {
        assert!(help.output.contains(word), "{word} in {}", help.output);
    }
    assert_eq!(place.run(&["help", "check"]).code, 0);
    let version = place.run(&["--version"]);
    assert!(
        version.code == 0
            && version
                .output
                .starts_with(concat!("unstuck ", env!("CARGO_PKG_VERSION"), " (")),
        "{version:?}"
    );
}

#[test]
fn a_bundle_is_read_despite_its_line_ends_and_says_which_class_it_does_not_know() {
    let bundle = include_str!("../../fixtures/triage/own/unknown-words.toml");
    let run = |text: &str| {
        Place::new()
            .file("b.toml", text)
            .run(&["triage", "--from", "b.toml", "--json"])
    };
    let unknown = run(bundle);
    assert!(unknown.complained.contains("\"in_review\""), "{unknown:?}");
    let clean = bundle.replace("in_review", "succeeded");
    let untidy = bundle
        .replace("in_review", "Succeeded ")
        .replace('\n', "\r");
    assert_eq!(run(&untidy).output, run(&clean).output);
    assert_ne!(run(&clean).output, unknown.output);
}

#[test]
fn a_configuration_may_have_carriage_returns_and_a_period_of_months() {
    let text = "[policy]\r# A comment.\rcompare_back = \"1M\"\rstuck_after = \"5M\"\r";
    let ran = Place::new().file("unstuck.toml", text).run(&["check"]);
    assert!(ran.complained.contains("stuck_after"), "{ran:?}");
    assert!(!ran.complained.contains("`policy.compare_back`"), "{ran:?}");
}

#[test]
fn a_capital_m_is_not_taken_for_months() {
    let place = Place::new().file("unstuck.toml", "[policy]\nstuck_after = \"5M\"\n");
    let ran = place.run(&["check"]);
    assert_eq!(ran.code, 3);
    assert!(
        ran.complained.contains("stuck_after") && ran.complained.contains("months"),
        "{ran:?}"
    );
}

#[test]
fn hostile_arguments_are_made_visible() {
    let ran = Place::new().run(&["\u{1b}]52;c;x\u{7}\u{202e}"]);
    assert_eq!(ran.code, 3);
    assert!(
        !ran.complained.contains('\u{1b}') && !ran.complained.contains('\u{202e}'),
        "{}",
        ran.complained
    );
}

#[test]
fn a_reader_that_leaves_is_no_crash() {
    let place = Place::new();
    let mut child = place
        .command(&["install", "--print"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = [0; 16];
    let mut pipe = child.stdout.take().unwrap();
    pipe.read_exact(&mut first).unwrap();
    drop(pipe);
    let ran = Ran::from(child.wait_with_output().unwrap());
    assert_eq!((ran.code, ran.complained.as_str()), (0, ""));
}

#[test]
fn the_script_is_printed_without_any_database() {
    let ran = Place::new().run(&[
        "install",
        "--print",
        "--environment",
        "eu-1",
        "--kind",
        "staging",
    ]);
    assert_eq!(ran.code, 0);
    assert!(ran.output.contains("CREATE SCHEMA IF NOT EXISTS unstuck"));
    assert!(
        ran.output
            .ends_with("SELECT unstuck.set_environment('eu-1', 'staging');\n")
    );
}
