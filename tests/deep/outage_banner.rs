//! The console on a database of one's own that dies and comes back, and one that only freezes:
//! the real binary by its address, in a real terminal.

use std::time::Duration;

use console::texts::DATABASE_LOST_BANNER;
use demo::incident;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use nix::sys::signal::Signal;

use crate::support::cluster::own;
use crate::support::database_watch::LogGuard;
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Pty};

/// Says LOST, keeps the last picture and says of when it is, and says why nothing can be done.
#[track_caller]
fn says_what_it_knows(pty: &mut Pty) {
    pty.wait_for(DATABASE_LOST_BANNER);
    pty.wait_for(r"as of \d\d:\d\d:\d\dZ");
    assert!(
        pty.screen().contains("!! 1 payment"),
        "the last picture stays:\n{}",
        pty.screen()
    );
    pty.press(Key::Char('3'));
    pty.wait_for(r"\[3 Unknown");
    pty.press(Key::Char('a'));
    pty.wait_for("(?i)lost|not respond|old");
    pty.press(Key::Escape);
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_database_that_dies_or_freezes_is_a_banner_and_comes_back() {
    let cluster = own().await;
    let _log = LogGuard::over(&cluster);
    let story = incident::find_incident_by_name("oom-kill").expect("the story");
    let demo = DemoEnvironment::start_on_cluster(
        &cluster,
        DemoEnvironmentOptions::without_traffic(Some(story)),
    )
    .await
    .expect("a demo");
    demo.wait_until_incident_set_up()
        .await
        .expect("the story was told");
    let mut pty = Launch::unstuck(&[])
        .env("UNSTUCK_DATABASE_URL", demo.operator_database_url())
        .start();
    pty.wait_for("!! 1 payment +│");
    pty.wait_for(r"data \d s old");

    cluster.kill_with_sigkill().expect("a server of ours");
    says_what_it_knows(&mut pty);
    cluster.restart().await.expect("the server comes back");
    pty.wait_for(r"data \d s old");
    pty.wait_gone(DATABASE_LOST_BANNER);

    cluster.freeze_server().await.expect("a server of ours");
    says_what_it_knows(&mut pty);
    // The screen is alive all the while.
    let written = pty.bytes_written();
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(pty.bytes_written() > written, "its clock goes on");
    cluster.unfreeze_server().expect("a server of ours");
    pty.wait_for(r"data \d s old");
    pty.wait_gone(DATABASE_LOST_BANNER);

    pty.signal(Signal::SIGTERM);
    assert_eq!(pty.wait_exit(), Ended::Code(0));
    assert!(pty.view().modes.restored(), "{}", pty.screen());
}
