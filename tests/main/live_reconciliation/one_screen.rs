//! In a real terminal of 80x24, each command answers an ordinary incident on one screen. A pipe gets every detail.

use regex::Regex;

use super::check::run;
use super::resuming::FINISH;
use super::{HOUR, Shop};
use crate::support::command::Place;
use crate::support::pty::{Ended, Pty};

/// Opens a shop in which 40 charges are not recorded, and order `ord-50` was charged twice.
async fn incident() -> (Shop, Place) {
    let mut shop = Shop::open().await;
    for order in 100..140 {
        let ago = HOUR - i64::from(order);
        shop.row(order, &format!("pi_{order}"), "open", ago).await;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    shop.sell(50, HOUR).await;
    shop.row(50, "pi_50b", "paid", HOUR - 5).await;
    shop.pay("50b", Some(50), HOUR - 5);
    let place = shop.operators_machine_with(FINISH).await;
    (shop, place)
}

/// Runs a command to its end, in a terminal with this many rows.
#[track_caller]
pub(super) fn in_terminal(place: &Place, command: &str, rows: u16, code: u32) -> Pty {
    let words: Vec<&str> = command.split(' ').collect();
    let mut pty = place.in_terminal(&words).size(80, rows).start();
    let ended = tokio::task::block_in_place(|| pty.wait_exit());
    assert_eq!(ended, Ended::Code(code), "{}", pty.screen());
    pty
}

/// Requires that the answer begins in the first row, and leaves room for the typed command and the next prompt.
#[track_caller]
fn one_screen(place: &Place, command: &str, code: u32, first_row: &str) -> Pty {
    let pty = in_terminal(place, command, 23, code);
    shows(&pty, &format!(r"\A{first_row}"));
    pty
}

#[track_caller]
pub(super) fn shows(pty: &Pty, pattern: &str) {
    let screen = pty.screen();
    let found = Regex::new(&format!("(?m){pattern}"))
        .unwrap()
        .is_match(&screen);
    assert!(found, "/{pattern}/ in\n{screen}");
}

#[tokio::test(flavor = "multi_thread")]
async fn findings_are_counted_in_a_terminal_and_listed_in_a_pipe() {
    let (_shop, place) = incident().await;
    let pty = one_screen(&place, "findings", 1, "!! 41 purchases need attention");
    shows(&pty, r"^ +40  charged but not recorded +EUR 200\.00 +ord-1");
    shows(&pty, r"^ +1  charged twice +EUR 5\.00 +ord-50$");
    shows(
        &pty,
        r"^Next +unstuck resume --all\n +unstuck findings --refunds",
    );
    assert!(pty.view().look_of("charged twice").contains("red"));
    let transcript = String::from_utf8(pty.transcript()).unwrap();
    assert!(transcript.contains("Comparing"), "it shows progress");
    assert!(!pty.screen().contains("Comparing"), "and clears it");

    let piped = run(&place, &["findings"], 1).output;
    assert_eq!(
        piped.lines().filter(|line| line.starts_with("P1 ")).count(),
        40
    );
    assert!(
        piped.starts_with("!! 41 purchases") && !piped.contains('\u{1b}'),
        "{piped}"
    );
    let verbose = in_terminal(&place, "findings --verbose", 200, 1).screen();
    assert_eq!(verbose.matches("P1 stripe pi_1").count(), 40, "{verbose}");

    let plain = in_terminal(&place.with("NO_COLOR", "1"), "findings", 24, 1);
    let view = plain.view();
    assert_eq!(view.look_of("charged twice"), view.look_of("EUR 5.00"));
    assert_eq!(view.look_of("!! 41"), view.look_of("EUR 5.00"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_comes_first_and_its_command_can_be_copied() {
    let (_shop, place) = incident().await;
    let pty = one_screen(
        &place,
        "resume --all",
        0,
        "Plan [0-9a-f]{16} for +STAGING shop",
    );
    shows(&pty, r"^ +40  mark as paid +EUR 200\.00");
    shows(&pty, "Writes +40 × payment open → paid");
    shows(&pty, "Rehearsal: this set-up has not been tried");
    let screen = pty.screen();
    let apply = screen
        .lines()
        .find(|line| line.contains("--apply"))
        .unwrap();
    let apply = apply
        .replace("  unstuck ", "")
        .replace("TEXT", "the-webhook-was-down")
        .replace("TICKET", "INC-7");
    one_screen(&place, &apply, 0, r"(?s)ok DONE.*40  done");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_few_payments_are_summed_up_with_their_writes() {
    let mut shop = Shop::open().await;
    for order in 100..120 {
        shop.row(order, &format!("pi_{order}"), "open", HOUR).await;
        shop.pay(&order.to_string(), Some(order), HOUR);
    }
    let place = shop.operators_machine_with(FINISH).await;
    let pty = one_screen(&place, "resume --all", 0, "Plan ");
    shows(&pty, "Writes +20 × payment open → paid");
    let pty = one_screen(&place, "resume ord-100", 0, "Plan ");
    shows(&pty, "^Plan .* order ord-100");
    shows(&pty, r"1  mark as paid +EUR 5\.00");
    shows(&pty, "Writes +payment open → paid");
    let piped = run(&place, &["resume", "--all"], 0).output;
    assert!(piped.starts_with("Plan "), "{piped}");
    assert_eq!(piped.matches("Writes  payment open → paid\n").count(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_and_a_purchase_have_the_next_step_and_the_reply_on_one_screen() {
    let (_shop, place) = incident().await;
    let pty = one_screen(
        &place,
        "triage ord-50 --lookup",
        1,
        r" !! CHARGED TWICE .*\n +order ord-50",
    );
    shows(&pty, r"KEEP +pi_50 +EUR 5\.00");
    shows(&pty, r"REFUND +pi_50b +EUR 5\.00");
    shows(
        &pty,
        r"(?s)Next +ask payments on-call for the refund.*^Reply in English\n +Your order ord-50 is paid",
    );
    assert!(!pty.screen().contains("We do not have"));
    let piped = run(&place, &["triage", "ord-50", "--lookup"], 1).output;
    assert!(piped.starts_with("!! CHARGED TWICE") && piped.contains("We do not have"));

    let pty = one_screen(
        &place,
        "show ord-100",
        0,
        r" !! CHARGED BUT NOT RECORDED .*\n +order ord-100",
    );
    shows(&pty, "Next +resume to mark as paid with pi_100");
    let piped = run(&place, &["show", "ord-100"], 0).output;
    assert!(piped.contains("No lookup has been made"), "{piped}");
    shows(&pty, r"^ +unstuck resume payment \d+$");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checks_of_the_set_up_begin_with_their_verdict() {
    let (_shop, place) = incident().await;
    let code = |command| {
        let piped = tokio::task::block_in_place(|| place.run(&[command]));
        piped.code.try_into().unwrap()
    };
    let verdict = r"(!!| !| \?|ok)  (\d+ checks: |No check found a problem)";
    one_screen(&place, "doctor", code("doctor"), verdict);

    // The comparison takes one screen, and the rehearsal's verdict begins the next.
    let pty = in_terminal(&place, "rehearse", 2 * 23, code("rehearse"));
    shows(&pty, r"\A\s*Your mapping beside \d+ charges");
    shows(&pty, r"^\d+ of \d+ of your own payments");
}
