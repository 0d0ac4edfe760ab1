//! The same with the real binary in a real terminal: ended in the middle of the main job, started again, finished.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;
use std::thread;

use nix::sys::signal::Signal;

use super::plan::Depth;
use crate::support::PATIENCE;
use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::launch::binary;
use crate::support::pty::Ended;
use crate::support::shop::{Shop, by_hand};
use crate::support::terminal::{
    Terminal, ask_about_the_oldest, finish_the_oldest, send_the_resume,
};

/// Where the console is ended, and whether its lookup or its resume is under way then.
const MOMENTS: &[(&str, Job)] = &[
    ("under-way GET head", Job::LookUp),
    ("under-way call do_adopt", Job::Resume),
    ("before call do_adopt", Job::Resume),
    ("before call do_evidence", Job::LookUp),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    LookUp,
    Resume,
}

/// A line that lets a console go on up to a moment. Gives its address, and word when the console waits there.
fn line(until: &'static str) -> (String, mpsc::Receiver<()>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let (tell, reported) = mpsc::channel();
    thread::spawn(move || {
        let (mut answers, _) = listener.accept().expect("the console calls");
        let received = BufReader::new(answers.try_clone().expect("a socket"));
        for output in received.lines().map_while(Result::ok) {
            if output == format!("at {until}") {
                tell.send(()).ok();
                // It waits until it is ended.
                continue;
            }
            if answers.write_all(b"go\n").is_err() {
                return;
            }
        }
    });
    (address, reported)
}

/// The real binary on the command line, on the shop's database.
fn audit(terminal: &Terminal, words: &[&str]) -> String {
    let mut command = std::process::Command::new(binary());
    let ran = command
        .arg("audit")
        .args(words)
        .current_dir(terminal.folder())
        .env("UNSTUCK_DATABASE_URL", terminal.address());
    let ran = ran.output().expect("the binary");
    let output = String::from_utf8_lossy(&ran.stdout).into_owned();
    assert!(
        ran.status.success(),
        "{output}{}",
        String::from_utf8_lossy(&ran.stderr)
    );
    output
}

async fn ended_at(moment: &'static str, job: Job) {
    let mut shop = Shop::open("ended in a terminal", by_hand()).await;
    let stuck = shop.stuck(1).await.remove(0);
    shop.run("UPDATE idempotency_keys SET locked_until = now() - interval '1 hour'")
        .await;
    let login = shop.login("kim").await;
    let Some(terminal) = Terminal::at(shared().await, &shop, &login) else {
        return shop.close().await.broken.clear();
    };
    let (address, waits) = line(moment);
    let mut pty = terminal.sit_with(&[("UNSTUCK_FAULT_LINE", &address)]);
    ask_about_the_oldest(&mut pty, &stuck.order);
    if job == Job::Resume {
        pty.wait_for(console::texts::LOOK_UP_DONE_NOTICE_PREFIX);
        send_the_resume(&mut pty);
    }
    waits
        .recv_timeout(PATIENCE)
        .expect("it comes to that moment");
    if moment == "under-way call do_adopt" {
        // The server gives up a call whose client has gone, so it gets the time to commit this one.
        let succeeded = format!(
            "SELECT count(*) FROM payments WHERE order_id = '{}' AND status = 'succeeded'",
            stuck.order
        );
        shop.until(&succeeded, 1).await;
    }
    pty.signal(Signal::SIGKILL);
    assert_ne!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    drop(pty);

    let mut pty = terminal.sit();
    if moment == "under-way call do_adopt" {
        pty.wait_for("ok 0 records");
    } else {
        finish_the_oldest(&mut pty, &stuck.order);
    }
    // The lookup of a page is one entry, so only a resume can leave an intent open.
    if moment == "before call do_adopt" {
        let open = shop.text("SELECT 'au_' || max(i.id) FROM unstuck.action_log i WHERE i.entry = 'intent' AND NOT EXISTS (SELECT 1 FROM unstuck.action_log o WHERE o.intent_id = i.id)").await;
        assert!(
            audit(&terminal, &["verify"]).contains(&format!("open: {open} ")),
            "{open}"
        );
        let output = audit(&terminal, &["read-back", &open]);
        assert!(
            output.contains(&open) && output.contains(": not done (checked afterwards"),
            "{output}"
        );
    }
    assert!(!audit(&terminal, &["verify"]).contains("open: "));
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    let charges = shop.provider_control().list_order_charges(&stuck.order);
    assert_eq!(charges.len(), 1, "{charges:?}");
    assert_eq!(
        shop.payments(&stuck.order).await,
        format!("succeeded {}", charges[0].id)
    );
    println!("ended {moment}: one charge, one payment, nothing open");
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_console_ended_in_its_terminal_is_started_again_and_finishes() {
    let moments = if Depth::asked() == Depth::Deep {
        MOMENTS
    } else {
        &MOMENTS[..3]
    };
    for (moment, job) in moments {
        ended_at(moment, *job).await;
    }
}
