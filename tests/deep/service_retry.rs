//! The real binary in real terminals: a hand back nobody answers is withdrawn; and the demo, practised with two.

use std::time::Duration;

use console::texts::{
    CONFIRMATION_PHRASE_MATCHES_HINT, DATABASE_LOST_BANNER, NEEDS_APPROVAL_NOTICE,
    NOTHING_SENT_NOTICE, PHRASE_INCOMPLETE_HINT,
};
use demo::service::{RecoveryWorkerMode, ServiceOptions};
use nix::sys::signal::Signal;
use regex::Regex;

use crate::support::closed_port::with_closed_port;
use crate::support::cluster::shared;
use crate::support::demo::{DemoFolder, Provider, wait_for_console};
use crate::support::keys::Key;
use crate::support::launch::Launch;
use crate::support::pty::{Ended, Pty};
use crate::support::retry_approval::{TwoConsoles, brisk_service, never_arrived};
use crate::support::shop::Shop;
use crate::support::terminal::{Terminal, step};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_answers_and_a_colleague_withdraws_it() {
    let down = RecoveryWorkerMode::Down {
        why: "the node is drained",
    };
    let options = ServiceOptions {
        recoverer: down,
        ..brisk_service()
    };
    let mut shop = Shop::open("nobody answers", options).await;
    let mut two = Box::pin(TwoConsoles::at(&mut shop)).await;
    shop.run("SELECT unstuck.set_limit('resume_answer_s', 1)")
        .await;
    let cast = vec![("K001-ABCD".to_owned(), "ord_1".to_owned(), never_arrived())];
    let stuck = shop.stuck_as(cast.into_iter()).await.remove(0);
    two.retry_request(&stuck).await;
    let pats = shop.login_in("pat", "unstuck_operator").await;
    let terminal = Terminal::for_login(shared().await, &shop, &pats, "pat", "demo").unwrap();
    tokio::task::spawn_blocking(move || {
        let mut pty = terminal.sit();
        pty.wait_for(r"! released for retry 1 NOT CLAIMED · oldest \d+");
        pty.press(Key::Char('2'));
        step(&mut pty, "Filter: ");
        pty.wait_for(r"UNCLAIMED \d+s|next UNCLAIMED");
        pty.press(Key::Enter);
        pty.wait_for(r"! NOT CLAIMED +decision 1 was released for retry \d+m?\d*s ago by kim\. No recoverer has claimed");
        pty.wait_for(r"not running: the node is drained\.\s+Call\s+platform-team");
        pty.press(Key::Char('a'));
        step(&mut pty, NOTHING_SENT_NOTICE);
        pty.wait_for(r"(?s)because: .*retry at \d\d:\d\d:\d\dZ \(decision 1\).*charging");
        pty.press(Key::Char('w'));
        step(&mut pty, "withdraw decision 1: no recoverer can claim it");
        pty.press(Key::Enter);
        step(&mut pty, "at least 15 needed");
        pty.type_text("the recoverer does not run today");
        pty.press(Key::Enter);
        step(&mut pty, "(?s)Withdraw the retry request.*ok DONE");
        pty.wait_for(r"ok yes +decision 1 withdrawn at");
        pty.press(Key::Enter);
        pty.wait_for("withdrawn by operator:pat at .*: the recoverer does not run today");
        pty.press(Key::Char('8'));
        pty.wait_for("decision 1 withdrawn by operator:pat");
        leave(pty);
    })
    .await
    .unwrap();
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .len(),
        0
    );
    assert_eq!(
        shop.number("SELECT count(*) FROM unstuck.decision WHERE state = 'withdrawn'")
            .await,
        1
    );
    let seen = shop.close().await.transactions;
    assert_eq!(seen.get("outcome withdraw done"), Some(&1), "{seen:?}");
}

#[track_caller]
fn leave(mut pty: Pty) {
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
}

#[track_caller]
fn look_up(pty: &mut Pty) {
    pty.press(Key::Char('a'));
    step(pty, NOTHING_SENT_NOTICE);
    pty.press(Key::Char('l'));
    step(pty, console::texts::LOOK_UP_DONE_NOTICE_PREFIX);
}

/// Types what the step asks for, and sends it.
#[track_caller]
fn confirm(pty: &mut Pty, pattern: &str) {
    step(pty, PHRASE_INCOMPLETE_HINT);
    let regex = Regex::new(pattern).expect("a pattern");
    let phrase = regex
        .find(&pty.screen())
        .expect("a phrase on the screen")
        .as_str()
        .to_owned();
    pty.type_text(&phrase);
    step(pty, CONFIRMATION_PHRASE_MATCHES_HINT);
    pty.press(Key::Enter);
}

/// The directory that `:second` names.
#[track_caller]
fn invite_approver(pty: &mut Pty) -> String {
    pty.press(Key::Char(':'));
    pty.type_text("second");
    pty.press(Key::Enter);
    step(pty, "run this in another terminal");
    let screen = pty.screen();
    let regex = Regex::new(r"demo --join (\S+)").expect("a pattern");
    let directory = regex
        .captures(&screen)
        .unwrap_or_else(|| panic!("a command is on the screen:\n{screen}"));
    pty.press(Key::Escape);
    directory[1].to_owned()
}

/// The record whose call never arrived: the one in Kuwait.
#[track_caller]
fn open_the_absent_one(pty: &mut Pty) -> String {
    pty.wait_for("!! 6 record");
    pty.press(Key::Char('2'));
    step(pty, "Filter: ");
    pty.press(Key::Char('G'));
    pty.press(Key::Enter);
    pty.wait_for("shop-kw/");
    pty.wait_for("TIMELINE|WHAT HAPPENED");
    let screen = pty.screen();
    Regex::new(r"order (ord_\w+)")
        .expect("a pattern")
        .captures(&screen)
        .expect("an order")[1]
        .to_owned()
}

/// From "stuck" to the recoverer's end, with one person in each of two terminals.
#[test]
fn the_demo_is_practised_with_two_and_the_recoverer_charges_once() {
    let place = DemoFolder::new();
    let mut first = place
        .demo("oom-kill")
        .size(120, 32)
        .env("UNSTUCK_OPERATOR", "dana")
        .start();
    wait_for_console(&mut first);
    let directory = invite_approver(&mut first);
    let join = || {
        let launch = Launch::unstuck(&["demo", "--join", &directory]).size(120, 32);
        // An address of somebody's production does not lead anybody astray.
        launch
            .env(
                "UNSTUCK_DATABASE_URL",
                with_closed_port("postgres://wrong@127.0.0.1:PORT/wrong"),
            )
            .env("UNSTUCK_OPERATOR", "DANA")
    };
    let mut second = join().start();
    wait_for_console(&mut second);
    second.wait_for("second");

    let order = open_the_absent_one(&mut first);
    let provider = Provider::from_pid(first.pid());
    assert_eq!(
        provider.charges_that_may_move_money(&order),
        0,
        "the call never arrived"
    );
    loop {
        look_up(&mut first);
        first.wait_for("Next");
        first.wait_quiet(Duration::from_millis(300));
        if first.screen().contains("let the service retry") {
            break;
        }
        // Twice, and apart: not a wait for anything of ours.
        std::thread::sleep(Duration::from_secs(1));
    }
    first.press(Key::Char('a'));
    step(&mut first, NOTHING_SENT_NOTICE);
    first.press(Key::Char('r'));
    step(&mut first, NEEDS_APPROVAL_NOTICE);
    first.press(Key::Enter);
    step(&mut first, "at least 15 needed");
    first.type_text("two lookups found nothing");
    first.press(Key::Tab);
    first.type_text("INC-1");
    first.press(Key::Enter);
    let hash = first.wait_for("plan [0-9a-f]{6}").replace("plan ", "");
    confirm(&mut first, r"demo shop-kw \S+ KWD [\d.]+");
    step(&mut first, "(?s)WAITING FOR AN APPROVER.*demo --join");

    second.wait_for("plan is waiting for approval|asks for approval");
    second.press(Key::Char(':'));
    second.type_text(&format!("approve {hash}"));
    second.press(Key::Enter);
    step(&mut second, r"RELIES ON .*\(NOT FOUND");
    second.press(Key::Char('A'));
    confirm(&mut second, r"approve demo shop-kw \S+ KWD [\d.]+");
    step(&mut second, "ok APPROVED");
    assert_eq!(
        provider.charges_that_may_move_money(&order),
        0,
        "a yes charges nothing"
    );

    step(&mut first, "Enter asks the provider once more");
    assert_eq!(
        provider.charges_that_may_move_money(&order),
        0,
        "it does not start by itself"
    );
    first.press(Key::Enter);
    step(&mut first, "ok STORED|ok DONE");
    // The page follows it to the end, and reads the record back.
    first.wait_for(r"ok FINISHED +decision 1 was finished by recoverer at");
    first.wait_for("at most ONE charge, with key");
    first.wait_for(r"payment SUCCEEDED, KWD 33\.000");
    first.wait_for("ok yes +done, stored response 201");
    first.press(Key::Enter);
    look_up(&mut first);
    first.wait_for(r"ok yes +one charge: ch_\w+, KWD( 33\.000|[ │]*\n.* 33\.000)");
    assert_eq!(
        provider.charges_that_may_move_money(&order),
        1,
        "one charge, by the provider's own count"
    );
    second.press(Key::Enter);
    step(&mut second, "q quit");
    second.press(Key::Char('1'));
    second.wait_for("!! 5 record");

    first.press(Key::Char('1'));
    first.wait_for(r"\[1 Overview\]");
    first.press(Key::Char('q'));
    assert_eq!(first.wait_exit(), Ended::Code(0), "{}", first.screen());
    second.wait_for(DATABASE_LOST_BANNER);
    second.signal(Signal::SIGTERM);
    second.wait_exit();
    place.assert_nothing_left();
    let mut late = join().start();
    assert_eq!(late.wait_exit(), Ended::Code(1), "{}", late.screen());
    late.wait_for("Cannot join the demo: no demo is running in");
}
