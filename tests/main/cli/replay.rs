//! `--record` and `replay` on the command line: what is refused, with which words and which code.

use std::fs;

use crate::support::closed_port::with_closed_port;
use crate::support::command::Place;

#[test]
fn what_is_no_recording_is_refused_with_1_and_what_cannot_be_read_is_3() {
    let place = Place::new()
        .file("notes.txt", "not a recording\n")
        .file("empty", "")
        .file(
            "newer.cast",
            "{\"version\": 3, \"term\": {\"cols\": 80, \"rows\": 24}}\n",
        );
    fs::create_dir(place.path().join("folder")).unwrap();
    nix::unistd::mkfifo(&place.path().join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    for (file, code, words) in [
        ("notes.txt", 1, "is not a recording"),
        ("empty", 1, "is not a recording"),
        ("newer.cast", 1, "is not a recording"),
        ("folder", 3, "is not a regular file"),
        ("pipe", 3, "is not a regular file"),
        ("none.rec", 3, "cannot be read"),
    ] {
        let ran = place.run(&["replay", file]);
        assert_eq!(ran.code, code, "{file}: {ran:?}");
        assert!(
            ran.complained.contains(words) && ran.output.is_empty(),
            "{file}: {ran:?}"
        );
    }
    assert_eq!(place.run(&["replay"]).code, 3);
    assert_eq!(
        place.run(&["replay", "newer.cast", "--theme", "pink"]).code,
        3
    );
}

#[test]
fn record_belongs_to_the_consoles_and_overwrites_nothing() {
    let place = Place::new().file("night.rec", "mine\n").with(
        "UNSTUCK_DATABASE_URL",
        &with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
    );
    for words in [
        vec!["--record", "night.rec"],
        vec!["demo", "--record", "night.rec"],
    ] {
        let ran = place.run(&words);
        assert_eq!(ran.code, 1, "{words:?}: {ran:?}");
        assert!(
            ran.complained.contains("never overwrites"),
            "{words:?}: {ran:?}"
        );
    }
    for words in [
        vec!["--record", "new.rec"],
        vec!["demo", "--record", "new.rec"],
    ] {
        let ran = place.run(&words);
        assert_eq!(ran.code, 3, "{words:?}: {ran:?}");
        assert!(
            ran.complained.contains("needs a terminal"),
            "{words:?}: {ran:?}"
        );
        assert!(
            !place.path().join("new.rec").exists(),
            "a start that fails leaves no file"
        );
    }
    for other in ["check", "doctor"] {
        let ran = place.run(&[other, "--record", "other.rec"]);
        assert_eq!(ran.code, 3, "{ran:?}");
        assert!(
            ran.complained.contains("--record works only with"),
            "{ran:?}"
        );
    }
    assert_eq!(
        fs::read_to_string(place.path().join("night.rec")).unwrap(),
        "mine\n"
    );
    assert!(!place.path().join("other.rec").exists());
}
