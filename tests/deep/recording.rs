//! Recording and playing in a real terminal: the demo is recorded, and played without it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use nix::sys::signal::Signal;

use crate::support::closed_port::with_closed_port;
use crate::support::demo::{DemoFolder, wait_for_console};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Line, Pty};

/// Plays a recording. The address in the environment leads nowhere: whoever used it would hang or complain.
fn replay(file: &Path) -> Pty {
    let file = file.to_str().expect("a name in UTF-8");
    Launch::unstuck(&["replay", file])
        .env(
            "UNSTUCK_DATABASE_URL",
            with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
        )
        .start()
}

#[track_caller]
fn assert_terminal_restored(pty: &Pty) {
    let view = pty.view();
    assert!(view.modes.restored(), "{:?}\n{}", view.modes, view.text());
    assert_eq!(pty.line(), Line::COOKED);
}

#[test]
fn a_demo_is_recorded_and_played_without_it() {
    let (place, folder) = (DemoFolder::new(), tempfile::tempdir().expect("a folder"));
    let file = folder.path().join("night.rec");
    let mut pty = place
        .demo_with(
            "oom-kill",
            &["--record", file.to_str().expect("a name in UTF-8")],
        )
        .start();
    wait_for_console(&mut pty);
    pty.wait_for(r"!! [1-9] record");
    pty.press(Key::Char('2'));
    pty.wait_for(r"\[2 Stuck");
    pty.press(Key::Enter);
    pty.wait_for("TIMELINE");
    pty.press(Key::Char('q'));
    pty.wait_for(r"\[2 Stuck");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    place.assert_nothing_left();

    let text = fs::read_to_string(&file).expect("a film");
    assert_eq!(
        fs::metadata(&file).expect("a film").permissions().mode() & 0o777,
        0o600
    );
    assert!(text.lines().count() > 10, "{text}");

    let mut pty = replay(&file);
    pty.wait_for("REPLAY");
    pty.press(Key::Char('p'));
    pty.wait_for("PAUSED");
    for _ in 0..400 {
        pty.press(Key::Char('c'));
        if pty.screen().contains("TIMELINE") {
            break;
        }
    }
    pty.wait_for("TIMELINE");
    pty.press(Key::Char('0'));
    pty.wait_for(r"x1");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    assert_terminal_restored(&pty);

    // A console that was killed in the middle of a line.
    let cut = folder.path().join("cut.cast");
    let (head, _) = text.split_at(text.rfind("\"o\"").expect("a piece") + 8);
    fs::write(&cut, head).expect("a file");
    let mut pty = replay(&cut);
    pty.wait_for("REPLAY");
    pty.signal(Signal::SIGTERM);
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    assert_terminal_restored(&pty);
    assert!(
        pty.screen().contains("The recording is incomplete"),
        "{}",
        pty.screen()
    );
}
