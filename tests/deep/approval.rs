//! Two people, two logins, two real consoles in two terminals, on a real PostgreSQL: what one asks, the other answers.

use std::time::Duration;

use console::texts::{
    CONFIRMATION_PHRASE_MATCHES_HINT, NEEDS_APPROVAL_NOTICE, NOTHING_SENT_NOTICE,
    PHRASE_INCOMPLETE_HINT,
};
use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use demo::service::{RecoveryWorkerMode, ServiceOptions};
use regex::Regex;

use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::pty::{Ended, Pty};
use crate::support::shop::{Shop, Stuck, by_hand};
use crate::support::terminal::{Terminal, step};

const OPERATOR: &[&str] = &["unstuck_operator"];
const APPROVER: &[&str] = &["unstuck_approver"];
const BOTH: &[&str] = &["unstuck_operator", "unstuck_approver"];

/// A shop in production with one stuck record, and two terminals at it. `None`: somebody else's server.
struct TwoTerminals {
    shop: Shop,
    stuck: Stuck,
    kim: Terminal,
    lee: Terminal,
}

impl TwoTerminals {
    async fn new(purpose: &str, fate: MockChargeBehaviour, limits: &[(&str, i64)]) -> Option<Self> {
        // Nobody takes up what is handed back: this is about the two people.
        let options = ServiceOptions {
            recoverer: RecoveryWorkerMode::Down { why: "not needed" },
            ..by_hand()
        };
        let mut shop = Shop::open(purpose, options).await;
        shop.run("SELECT unstuck.set_environment('demo', 'production')")
            .await;
        for (limit, value) in limits {
            shop.run(&format!("SELECT unstuck.set_limit('{limit}', {value})"))
                .await;
        }
        let cast = vec![("K001-ABCD".to_owned(), "ord_1".to_owned(), fate)];
        let stuck = shop.stuck_as(cast.into_iter()).await.remove(0);
        let kims = shop
            .database
            .create_login("kim", BOTH)
            .await
            .expect("a login");
        let lees = shop
            .database
            .create_login("lee", APPROVER)
            .await
            .expect("a login");
        let cluster = shared().await;
        let terminal = |login, who| Terminal::for_login(cluster, &shop, login, who, "production");
        let (Some(kim), Some(lee)) = (terminal(&kims, "kim"), terminal(&lees, "lee")) else {
            shop.close().await;
            return None;
        };
        Some(Self {
            shop,
            stuck,
            kim,
            lee,
        })
    }

    fn adopting() -> MockChargeBehaviour {
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        }
    }
}

#[track_caller]
fn look_up(pty: &mut Pty) {
    pty.press(Key::Char('a'));
    step(pty, NOTHING_SENT_NOTICE);
    pty.press(Key::Char('l'));
    step(pty, console::texts::LOOK_UP_DONE_NOTICE_PREFIX);
}

#[track_caller]
fn open_the_record(pty: &mut Pty, order: &str) {
    pty.wait_for("!! 1 record");
    pty.press(Key::Char('2'));
    step(pty, "Filter: ");
    pty.press(Key::Enter);
    pty.wait_for(&format!("order {order}"));
}

#[track_caller]
fn resume(pty: &mut Pty, shows: &str) {
    pty.press(Key::Char('a'));
    step(pty, NOTHING_SENT_NOTICE);
    pty.press(Key::Char('r'));
    step(pty, shows);
}

/// From the plan to the page that waits for the approver; the beginning of the plan's hash.
#[track_caller]
fn ask(pty: &mut Pty) -> String {
    resume(pty, NEEDS_APPROVAL_NOTICE);
    pty.press(Key::Enter);
    step(pty, "Ticket or incident");
    pty.type_text("the pod died after the charge");
    pty.press(Key::Tab);
    pty.type_text("INC-1");
    let hash = pty.wait_for("plan [0-9a-f]{6}").replace("plan ", "");
    pty.press(Key::Enter);
    confirm(pty, ACT);
    step(pty, "WAITING FOR AN APPROVER +The request is open");
    hash
}

/// The same, and then back to the record while the request stays open.
#[track_caller]
fn ask_and_close(pty: &mut Pty) -> String {
    let hash = ask(pty);
    pty.press(Key::Char('q'));
    pty.wait_for("TIMELINE|WHAT HAPPENED");
    hash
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

#[track_caller]
fn open_the_request(pty: &mut Pty, hash: &str) {
    pty.press(Key::Char('1'));
    pty.wait_for("8 Log!");
    pty.press(Key::Char(':'));
    pty.type_text(&format!("approve {hash}"));
    pty.press(Key::Enter);
    step(pty, "STATE +waiting since");
}

#[track_caller]
fn leave(mut pty: Pty) {
    for _ in 0..2 {
        pty.press(Key::Escape);
        pty.wait_quiet(Duration::from_millis(200));
    }
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
}

const ACT: &str = r"demo shop-eu \S+ EUR [\d.]+";
const YES: &str = r"approve demo shop-eu \S+ EUR [\d.]+";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_adopt_above_the_limit_is_approved_by_a_second_person_and_done() {
    let two = TwoTerminals::new("a second person", TwoTerminals::adopting(), &[])
        .await
        .unwrap();
    let TwoTerminals {
        shop,
        stuck,
        kim,
        lee,
    } = two;
    let order = stuck.order.clone();
    tokio::task::spawn_blocking(move || {
        let (mut kim, mut lee) = (kim.sit(), lee.sit());
        open_the_record(&mut kim, &order);
        let hash = ask_and_close(&mut kim);
        // kim is an approver, too; not of this.
        open_the_request(&mut kim, &hash);
        kim.wait_for("You cannot approve or refuse your own plan");
        kim.press(Key::Char('A'));
        kim.wait_for("! You cannot approve or refuse your own plan");
        kim.press(Key::Escape);
        open_the_record(&mut kim, &order);

        open_the_request(&mut lee, &hash);
        step(&mut lee, r"RELIES ON .*\(CAPTURED");
        lee.press(Key::Char('A'));
        confirm(&mut lee, YES);
        step(&mut lee, "(?s)ok APPROVED.*approved by lee at");

        kim.wait_for("approved by lee at");
        kim.wait_for("order ord_1");
        resume(&mut kim, "This plan is approved by lee");
        kim.press(Key::Enter);
        step(&mut kim, "the pod died after the charge");
        kim.press(Key::Enter);
        confirm(&mut kim, ACT);
        step(&mut kim, "(?s)ok DONE.*Verified: .*SUCCEEDED");
        leave(kim);
        leave(lee);
    })
    .await
    .unwrap();
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .len(),
        1
    );
    assert!(
        shop.payments(&stuck.order)
            .await
            .starts_with("succeeded ch_")
    );
    assert_eq!(
        shop.number("SELECT count(*) FROM unstuck.approval_use")
            .await,
        1
    );
    let seen = shop.close().await.transactions;
    for one in [
        "outcome ask done",
        "outcome approve done",
        "outcome adopt done",
    ] {
        assert_eq!(seen.get(one), Some(&1), "{seen:?}");
    }
    // The author's two dialogs ask the provider when they open and when they are confirmed, and the approver's asks once.
    assert_eq!(seen.get("event lookup found"), Some(&5), "{seen:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_request_is_asked_for_approved_and_stored() {
    let fate = MockChargeBehaviour {
        answer: ChargeResponseDelivery::NeverArrived,
        ..MockChargeBehaviour::default()
    };
    let limits = [("absence_gap_s", 1), ("settle_s", 0)];
    let two = TwoTerminals::new("a service retry", fate, &limits)
        .await
        .unwrap();
    let TwoTerminals {
        shop,
        stuck,
        kim,
        lee,
    } = two;
    let order = stuck.order.clone();
    tokio::task::spawn_blocking(move || {
        let (mut kim, mut lee) = (kim.sit(), lee.sit());
        open_the_record(&mut kim, &order);
        // Absent twice, two seconds apart, and settled.
        loop {
            look_up(&mut kim);
            kim.wait_for("Next");
            kim.wait_quiet(Duration::from_millis(300));
            if kim.screen().contains("let the service retry") {
                break;
            }
            std::thread::sleep(Duration::from_secs(1));
        }
        let hash = ask(&mut kim);
        open_the_request(&mut lee, &hash);
        lee.wait_for("may CHARGE with the SAME provider key");
        step(&mut lee, r"RELIES ON .*\(NOT FOUND");
        lee.press(Key::Char('A'));
        confirm(&mut lee, YES);
        step(&mut lee, "ok APPROVED");
        step(&mut kim, "Enter asks the provider once more");
        kim.press(Key::Enter);
        step(&mut kim, r"(?s)ok STORED.*decision \d+ .*by kim");
        leave(kim);
        leave(lee);
    })
    .await
    .unwrap();
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .len(),
        0,
        "the console charges nothing"
    );
    assert_eq!(
        shop.number("SELECT count(*) FROM unstuck.decision WHERE action = 'hand_back'")
            .await,
        1
    );
    let seen = shop.close().await.transactions;
    assert_eq!(seen.get("outcome hand_back done"), Some(&1), "{seen:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_no_is_one_enter_and_binds_and_another_request_runs_out() {
    let two = TwoTerminals::new(
        "a no",
        TwoTerminals::adopting(),
        &[("break_glass_after_s", 1)],
    )
    .await
    .unwrap();
    let TwoTerminals {
        shop,
        stuck,
        kim,
        lee,
    } = two;
    let order = stuck.order.clone();
    let (kim, lee) = tokio::task::spawn_blocking(move || {
        let (mut kim, mut lee) = (kim.sit(), lee.sit());
        open_the_record(&mut kim, &order);
        let hash = ask_and_close(&mut kim);
        open_the_request(&mut lee, &hash);
        lee.press(Key::Char('R'));
        step(&mut lee, "Why do you refuse");
        lee.type_text("the customer says otherwise");
        lee.press(Key::Enter);
        step(&mut lee, "(?s)The request is refused.*refused by lee at");
        kim.wait_for("refused by lee at");
        // The glass does not help against a no.
        resume(
            &mut kim,
            "Previous request ap_1: refused by lee at .*: the customer says otherwise",
        );
        kim.press(Key::Char('b'));
        kim.wait_for("no pending approval request");
        kim.press(Key::Escape);
        (kim, lee)
    })
    .await
    .unwrap();
    shop.run("SELECT unstuck.set_limit('approval_wait_s', 5)")
        .await;
    tokio::task::spawn_blocking(move || {
        let (mut kim, lee) = (kim, lee);
        kim.wait_for("TIMELINE|WHAT HAPPENED");
        ask(&mut kim);
        kim.wait_for(r"expired at \S+ without a|Nobody answered the request in time");
        kim.press(Key::Escape);
        step(&mut kim, "TIMELINE|WHAT HAPPENED");
        resume(&mut kim, "Previous request ap_2: expired at");
        leave(kim);
        leave(lee);
    })
    .await
    .unwrap();
    assert!(
        shop.payments(&stuck.order).await.starts_with("unknown"),
        "{}",
        shop.payments(&stuck.order).await
    );
    let seen = shop.close().await.transactions;
    assert_eq!(
        (
            seen.get("outcome refuse done"),
            seen.get("outcome ask done")
        ),
        (Some(&1), Some(&2)),
        "{seen:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_glass_is_broken_for_an_incident_and_a_request_is_taken_back() {
    let two = TwoTerminals::new(
        "break glass",
        TwoTerminals::adopting(),
        &[("break_glass_after_s", 2)],
    )
    .await
    .unwrap();
    let TwoTerminals {
        shop,
        stuck,
        kim,
        lee: _,
    } = two;
    let order = stuck.order.clone();
    tokio::task::spawn_blocking(move || {
        let mut kim = kim.sit();
        open_the_record(&mut kim, &order);
        ask_and_close(&mut kim);
        // Taken back from the plan that waits.
        resume(&mut kim, "This plan is waiting since");
        kim.press(Key::Char('w'));
        step(&mut kim, "w withdraws it");
        kim.press(Key::Char('w'));
        step(&mut kim, "Enter withdraws the request");
        kim.press(Key::Enter);
        step(
            &mut kim,
            "(?s)The request is withdrawn.*withdrawn by kim at",
        );
        kim.press(Key::Enter);
        kim.wait_for("TIMELINE|WHAT HAPPENED");
        ask_and_close(&mut kim);
        std::thread::sleep(Duration::from_secs(3));
        resume(&mut kim, r"break-glass \(b\) is possible");
        kim.press(Key::Char('b'));
        step(&mut kim, "BREAK GLASS");
        kim.type_text("INC-7");
        kim.press(Key::Tab);
        kim.type_text("nobody answers, the client waits");
        kim.press(Key::Enter);
        confirm(&mut kim, ACT);
        step(&mut kim, "ok DONE");
        kim.wait_for("(?s)Verified: .*SUCCEEDED");
        kim.press(Key::Enter);
        // The log is read less often than the rest.
        loop {
            kim.press(Key::Char('8'));
            kim.press(Key::Char('R'));
            kim.wait_quiet(Duration::from_millis(300));
            let screen = kim.screen();
            let mut rows = screen.lines();
            if rows.any(|row| row.contains("!! ") && row.contains("mark as paid")) {
                break;
            }
            std::thread::sleep(Duration::from_secs(1));
        }
        leave(kim);
    })
    .await
    .unwrap();
    let logged = "SELECT detail FROM unstuck.action_log WHERE action = 'adopt' AND result = 'done'";
    let logged = shop.text(logged).await;
    assert!(
        logged.starts_with("BREAK GLASS, incident INC-7"),
        "{logged}"
    );
    let seen = shop.close().await.transactions;
    assert_eq!(
        (
            seen.get("outcome withdraw done"),
            seen.get("outcome adopt done")
        ),
        (Some(&1), Some(&1)),
        "{seen:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_is_no_approver_is_told_so_and_nothing_is_decided() {
    let two = TwoTerminals::new("no approver", TwoTerminals::adopting(), &[])
        .await
        .unwrap();
    let TwoTerminals {
        mut shop,
        stuck,
        kim,
        lee: _,
    } = two;
    let pats = shop
        .database
        .create_login("pat", OPERATOR)
        .await
        .expect("a login");
    let pat =
        Terminal::for_login(shared().await, &shop, &pats, "pat", "production").expect("a terminal");
    let order = stuck.order.clone();
    tokio::task::spawn_blocking(move || {
        let here = pat;
        let (mut kim, mut pat) = (kim.sit(), here.sit());
        open_the_record(&mut kim, &order);
        let hash = ask_and_close(&mut kim);
        let line = here.check(&[]);
        assert!(
            line.contains("1 plan is waiting for approval (oldest "),
            "{line}"
        );
        let json: serde_json::Value =
            serde_json::from_str(&here.check(&["--json"])).expect("an object");
        assert_eq!(json["waiting_for_approval"], 1, "{json}");
        open_the_request(&mut pat, &hash);
        pat.press(Key::Char('R'));
        step(&mut pat, "Why do you refuse");
        pat.press(Key::Enter);
        step(&mut pat, "REFUSED");
        leave(kim);
        leave(pat);
    })
    .await
    .unwrap();
    assert_eq!(
        shop.number("SELECT count(*) FROM unstuck.approval_decision")
            .await,
        0
    );
    shop.close().await;
}
