//! The asker: from the plan to the request, what the plan says meanwhile, the answer, and going on without one.

use console::Msg;
use console::effect::DialogRunNumber;
use console::msg::{BulkTaskResponse, PlanDialogResponse};
use console::texts::{NEEDS_APPROVAL_NOTICE, PASTE_DISABLED_NOTICE};
use guard::approval::ApprovalState;
use guard::log::Outcome;
use guard::plan::PLAN_EXPIRED_MESSAGE;
use payments::ids::{LogId, Version};

use super::{only_enter_sends, sent, shows, shows_not};
use crate::bulk;
use crate::support::approval::{
    APPROVE, PHRASE, REASON, about_to_ask, approved, asked, asked_to_retry, came_to, log_in_as,
    looked_up, meanwhile_lee, result_of_asking, strict, unanswered,
};
use crate::support::console::Console;
use crate::support::samples::{incident, stuck_records};

const ADOPTED: [&str; 1] = ["adopt shop-eu/ord-88213-7Q4K91"];

#[test]
fn a_plan_is_asked_for_and_runs_when_it_is_approved() {
    let mut console = looked_up("dark");
    console.keys("2<Enter>ar");
    shows(&console, NEEDS_APPROVAL_NOTICE);
    shows(
        &console,
        "prod is production, where every EUR amount needs it.",
    );
    shows_not(&console, "WRITE");
    console
        .keys("<Enter>")
        .write(REASON)
        .keys("<Enter>INC-2291<Enter>")
        .write(PHRASE);
    shows(&console, "Enter asks an approver for the plan");
    assert_eq!(console.acts, 0);
    console.keys("<Enter>");
    assert_eq!(sent(&console), ["ask"]);
    shows(&console, "WAITING FOR AN APPROVER");
    assert!(console.changes().is_empty());
    meanwhile_lee(&mut console, APPROVE);
    shows(&console, "ok DONE");
    assert_eq!(console.changes(), ADOPTED);
}

#[test]
fn a_plan_that_already_waits_is_followed_without_sending_anything() {
    let mut console = asked("dark");
    console
        .keys("2<Enter>ar")
        .shows("This plan is waiting since");
    console.keys("<Enter>").shows(REASON).keys("<Enter>");
    console
        .write(PHRASE)
        .keys("<Enter>")
        .shows("WAITING FOR AN APPROVER");
    assert_eq!(console.acts, 0);
    meanwhile_lee(&mut console, APPROVE);
    assert_eq!(console.changes(), ADOPTED);
}

#[test]
fn a_plan_that_is_approved_while_it_is_confirmed_is_shown_again_first() {
    let mut console = asked("dark");
    console.keys("2<Enter>ar<Enter><Enter>").write(PHRASE);
    meanwhile_lee(&mut console, APPROVE);
    console
        .shows("This plan is approved by lee")
        .keys("<Enter>");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_refusal_or_escape_ends_the_wait_and_nothing_runs() {
    let mut console = result_of_asking("dark");
    meanwhile_lee(&mut console, "8<Enter>Rask the customer<Enter>");
    console
        .shows("The request was refused by lee")
        .shows("ask the customer");
    assert!(console.changes().is_empty());
    let mut console = result_of_asking("dark");
    console.keys("<Esc>").shows("The request is withdrawn.");
    assert_eq!(sent(&console), ["ask", "withdraw"]);
}

/// dana has asked for approval of the three marked payments, and waits.
fn asked_for_three() -> Console {
    let mut console = bulk::three_marked("dark");
    console.holds_runs = false;
    strict(&mut console);
    console
        .keys("ar<Enter>")
        .write(REASON)
        .keys("<Enter>INC-2291<Enter>");
    console.write(bulk::PHRASE).keys("<Enter>");
    assert_eq!(sent(&console), ["ask"; 3]);
    console
}

#[test]
fn a_console_that_is_reopened_after_the_approval_says_so_and_says_running() {
    let mut console = asked_for_three();
    log_in_as(&mut console, "dana");
    meanwhile_lee(
        &mut console,
        &format!("8<Enter>Aapprove {}<Enter>", bulk::PHRASE),
    );
    console
        .keys("2 j j ar")
        .shows("This plan is approved by lee")
        .shows("WRITE (this plan only)");
    console
        .shows_not(NEEDS_APPROVAL_NOTICE)
        .shows_not("Approval");
    console
        .keys("<Enter>")
        .shows(&format!("> {REASON}_"))
        .shows("INC-2291");
    console
        .keys("<Enter>")
        .write(bulk::PHRASE)
        .shows("Enter starts the plan");
    console.key(controls::key::Key::Enter.into());
    console.shows("RUNNING").shows_not("SENDING THE REQUEST");
    console.settle();
    assert_eq!(console.changes().len(), 3);
}

#[test]
fn one_payment_of_a_waiting_plan_withdraws_only_its_own_request() {
    let mut console = asked_for_three();
    console
        .keys("qUgar<Enter><Enter>")
        .write(PHRASE)
        .keys("<Enter><Esc>");
    assert_eq!(sent(&console), ["ask", "ask", "ask", "withdraw"]);
}

#[test]
fn a_plan_for_many_has_no_break_glass() {
    let mut console = asked_for_three();
    console.wait(660);
    console.poll_now();
    console.keys("b").shows("Break-glass is for one payment.");
}

#[test]
fn no_key_sends_a_request_but_enter_after_the_phrase() {
    only_enter_sends(
        || {
            let mut console = looked_up("dark");
            console.keys("2<Enter>ar");
            console
        },
        None,
    );
    only_enter_sends(|| about_to_ask("dark"), Some("ask"));
    only_enter_sends(
        || {
            let mut console = asked("dark");
            console.keys("2<Enter>ar");
            console
        },
        None,
    );
    only_enter_sends(|| unanswered("dark"), None);
}

#[test]
fn a_record_that_changes_while_it_is_read_is_not_asked_about() {
    let mut console = about_to_ask("dark");
    let id = stuck_records().remove(0).id;
    console
        .records
        .get_mut(&id)
        .expect("a record")
        .detail
        .record
        .version = Version::new("e".repeat(64));
    let mut frozen = incident();
    frozen.db_now = console.now.0;
    console.poll(frozen);
    console.keys("<Enter>");
    shows(&console, "The record changed after the plan was made");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn an_expired_plan_is_not_asked_for() {
    let mut console = about_to_ask("dark");
    console.wait(121);
    shows(&console, PLAN_EXPIRED_MESSAGE);
    console.poll_now();
    console.keys("<Enter>");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn an_answer_of_another_run_changes_nothing() {
    let mut console = about_to_ask("dark");
    let old = DialogRunNumber(console.model.last_run.0 - 1);
    console.holds_runs = true;
    console.keys("<Enter>");
    console.send(Msg::Guard(
        old,
        PlanDialogResponse::Group(BulkTaskResponse::Ended),
    ));
    console.send(Msg::Guard(old, PlanDialogResponse::Checked(Ok(None))));
    shows(&console, "SENDING THE REQUEST");
}

#[test]
fn a_request_whose_outcome_is_not_known_is_never_repeated() {
    let mut console = about_to_ask("dark");
    console.verdict = Some(Outcome::Unknown {
        why: "the connection was lost after sending".into(),
        intent: Some(LogId(9920)),
    });
    console.keys("<Enter>");
    shows(&console, "? NOT KNOWN");
    shows_not(&console, "WAITING FOR AN APPROVER");
    assert_eq!(sent(&console), ["ask"]);
}

#[test]
fn what_is_approved_is_acted_on_after_a_look_up_of_ones_own() {
    let mut console = approved("dark");
    console.keys("2<Enter>ar");
    shows(&console, "This plan is approved by lee at");
    shows(&console, "WRITE (this plan only)");
    let newest = &console.records[&stuck_records().remove(0).id].evidence[0];
    assert_eq!(newest.operator.as_str(), "dana");
    console.keys("<Enter>");
    shows(&console, REASON);
    console.keys("<Enter>").write(PHRASE).keys("<Enter>");
    shows(&console, "ok DONE");
    assert_eq!(console.changes(), ADOPTED);
}

#[test]
fn an_approval_that_runs_out_on_screen_is_over() {
    let mut console = approved("dark");
    console.wait(30);
    console.keys("2<Enter>ar<Enter><Enter>").write(PHRASE);
    // The plan is younger than its two minutes; the approval is not.
    console.wait(80);
    shows(&console, "The approval has expired.");
    console.poll_now();
    console.keys("<Enter>ar");
    assert!(console.changes().is_empty());
    shows(&console, "Previous request ap_12: approved by lee at");
    shows(&console, "but not carried out before");
}

#[test]
fn what_came_to_nothing_is_shown_with_who_and_why() {
    for (state, says) in [
        (ApprovalState::Refused, "refused by lee at 14:0"),
        (ApprovalState::Withdrawn, "withdrawn by lee at 14:0"),
        (ApprovalState::Expired, "expired at 14:3"),
        (ApprovalState::Lapsed, "approved by lee at 14:0"),
    ] {
        let console = came_to("dark", state);
        shows(&console, &format!("Previous request ap_12: {says}"));
        shows(&console, NEEDS_APPROVAL_NOTICE);
    }
}

#[test]
fn a_notice_says_when_ones_own_request_is_answered_and_when_somebody_elses_waits() {
    let mut console = asked("dark");
    console.keys("2");
    for (state, says) in [
        (
            ApprovalState::Approved,
            "ap_12 for shop-eu/ord-88213-7Q4K91: approved by lee",
        ),
        (ApprovalState::Refused, "refused by lee"),
    ] {
        let mut console = asked("dark");
        let at = console.now.0;
        let request = &mut console
            .records
            .values_mut()
            .find(|d| !d.approvals.is_empty())
            .expect("asked")
            .approvals[0];
        request.state = state;
        request.decided_by = Some(payments::ids::Operator::new("lee"));
        request.decided_at = Some(at);
        console.poll_now();
        shows(&console, says);
        // Once is enough.
        console.wait(9);
        console.poll_now();
        shows_not(&console, says);
    }
    let asking = asked("dark");
    let mut lee = looked_up("dark");
    log_in_as(&mut lee, "lee");
    lee.records = asking.records;
    lee.now = asking.now;
    lee.poll_now();
    shows(
        &lee,
        "dana asks for approval to mark as paid (shop-eu/ord-88213-7Q4K91).",
    );
    shows(&lee, "review the plan of dana: mark as paid");
}

#[test]
fn the_glass_is_broken_only_after_the_wait_with_an_incident_and_the_phrase() {
    let mut console = asked("dark");
    console.keys("2<Enter>arb");
    shows(&console, "From 14:1");
    shows(&console, "without approval by giving an incident id");
    shows_not(&console, "Nobody approved this");
    let mut console = unanswered("dark");
    console.keys("b");
    shows(&console, "!! BREAK GLASS  Nobody approved this.");
    shows(&console, "The audit log permanently shows, in red");
    console
        .write("soon")
        .keys("<Tab>")
        .write(REASON)
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    shows(&console, "That is not a valid incident or ticket id.");
    console.keys("<C-u>").write("INC-7").keys("<Enter>");
    shows(&console, "!! BREAK GLASS");
    console.send(Msg::Paste(PHRASE.into()));
    shows(&console, PASTE_DISABLED_NOTICE);
    let acts = console.acts;
    console.keys("<Enter>");
    assert_eq!(console.acts, acts);
    console.write(PHRASE).keys("<Enter>");
    assert_eq!(console.acts, acts + 1);
    shows(&console, "without approval (break-glass)");
    assert_eq!(console.changes(), ADOPTED);
}

#[test]
fn break_glass_from_the_waiting_page_begins_with_a_new_plan() {
    let mut console = result_of_asking("dark");
    console.wait(660);
    console.poll_now();
    console.keys("b").shows("WHAT WILL HAPPEN");
    console.keys("bINC-7<Enter>").write(PHRASE).keys("<Enter>");
    assert_eq!(console.changes(), ADOPTED);
}

#[test]
fn break_glass_does_not_pass_a_refusal_that_the_console_has_not_seen() {
    let mut console = unanswered("dark");
    console.keys("bINC-7<Enter>").write(PHRASE);
    console.poll_now();
    let record = console.records.get_mut(&stuck_records().remove(0).id);
    record.expect("a record").approvals[0].state = ApprovalState::Refused;
    console.keys("<Enter>").shows("Break-glass needs a request");
    assert!(console.changes().is_empty() && sent(&console).is_empty());
}

#[test]
fn a_retry_request_is_asked_for_and_nobody_goes_on_alone() {
    let mut console = asked_to_retry();
    assert_eq!(sent(&console), ["ask"]);
    console
        .keys("b")
        .shows("Break-glass can only mark a payment as paid");
    console
        .keys("qar")
        .shows("may CHARGE with the SAME provider key");
    console.shows("This may charge the customer, so it always needs approval.");
    console
        .keys("b")
        .shows("Break-glass can only mark a payment as paid");
    assert_eq!(console.acts, 1);
}

fn approved_to_retry() -> Console {
    let mut console = asked_to_retry();
    meanwhile_lee(&mut console, APPROVE);
    console.shows("ok APPROVED.");
    console
}

#[test]
fn an_approved_retry_starts_only_with_an_enter_that_follows_its_page() {
    for key in super::keys() {
        let mut console = approved_to_retry();
        console.send(Msg::Key(controls::key::Key::Enter.into()));
        console.wait(5);
        console.poll_now();
        console.settle();
        assert!(console.changes().is_empty());
        console.key(key);
        console.settle();
        let starts = key == controls::key::Key::Enter.into();
        assert_eq!(console.changes().len(), usize::from(starts), "{key}");
    }
}

#[test]
fn an_approved_retry_does_not_start_after_two_minutes() {
    let mut console = approved_to_retry();
    console.wait(121);
    console.poll_now();
    console.shows("The approval has expired.").keys("<Enter>");
    assert!(console.changes().is_empty());
}

#[test]
fn the_waiting_page_offers_what_to_tell_whom() {
    let mut console = result_of_asking("dark");
    console.keys("y");
    let copied = console.copied.last().expect("a copy");
    assert!(
        copied.contains("`unstuck resume --approve ap_12`"),
        "{copied}"
    );
}
