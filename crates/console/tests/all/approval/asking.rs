//! The asker: from the plan to the request, what the plan says meanwhile, the answer, and going on without one.

use console::Msg;
use console::effect::DialogRunNumber;
use console::msg::{OperatorActionResult, PlanDialogResponse};
use console::texts::{NEEDS_APPROVAL_NOTICE, PASTE_DISABLED_NOTICE};
use guard::approval::ApprovalState;
use guard::log::Outcome;
use guard::plan::PLAN_EXPIRED_MESSAGE;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{LogId, Version};

use super::{only_enter_sends, sent, shows, shows_not};
use crate::support::approval::{
    PHRASE, REASON, about_to_ask, approved, asked, came_to, log_in_as, looked_up, result_of_asking,
    unanswered,
};
use crate::support::console::Console;
use crate::support::samples::{incident, stuck_records};

const ASK_AGAIN: &str = "Resume again to make a new request.";

#[test]
fn a_plan_is_asked_for_and_what_came_of_it_is_read_back() {
    let mut console = looked_up("dark");
    console.keys("2<Enter>ar");
    shows(&console, &format!("! {NEEDS_APPROVAL_NOTICE}"));
    shows(
        &console,
        "prod is production, where every EUR amount needs it.",
    );
    shows(&console, "Asking changes nothing.");
    shows_not(&console, "WRITE");
    console
        .keys("<Enter>")
        .write(REASON)
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    shows(&console, "NOTHING IS CHANGED.");
    shows(&console, "never dana or database user");
    assert_eq!(console.acts, 0);
    console.keys("<Enter>");
    assert_eq!((console.acts, sent(&console)), (1, vec!["ask"]));
    shows(&console, "ok DONE  Approval requested: log au_9921.");
    shows(&console, "ok yes  ap_12: waiting since");
    shows(&console, "ok yes  version");
    shows(&console, "Ask an approver to type :approve ");
    console.keys("<Enter>");
    shows(&console, "ap_12: waiting since");
    console.keys("ar");
    shows(&console, "i ap_12 waiting since");
    shows(&console, "where you can withdraw it");
    console.keys("<Enter>");
    shows(
        &console,
        "waiting for approval (see tab 8). Nothing was sent.",
    );
    assert_eq!(console.acts, 1);
}

#[test]
fn no_key_sends_a_request_but_enter_on_the_page_that_says_what_is_sent() {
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
    shows(
        &console,
        "REFUSED. The record changed after the plan was made",
    );
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn the_page_that_says_what_is_sent_ends_with_the_plan() {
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
    let acted = OperatorActionResult {
        outcome: Outcome::Done {
            log: Some(LogId(1)),
            detail: None,
        },
        evidence: None,
        after: Ok(None),
    };
    console.send(Msg::Guard(old, PlanDialogResponse::Acted(Box::new(acted))));
    shows(&console, "NOTHING IS CHANGED.");
    console.send(Msg::Guard(old, PlanDialogResponse::Checked(Ok(None))));
    shows(&console, "NOTHING IS CHANGED.");
}

#[test]
fn a_request_whose_outcome_is_not_known_is_read_back_and_never_repeated() {
    let mut console = about_to_ask("dark");
    console.verdict = Some(Outcome::Unknown {
        why: "the connection was lost after sending".into(),
        intent: Some(LogId(9920)),
    });
    console.keys("<Enter>");
    shows(&console, "? UNKNOWN");
    shows(&console, "log shows: not done.");
    shows_not(&console, "Ask an approver");
    assert_eq!(sent(&console), ["ask"]);
}

#[test]
fn what_is_approved_is_acted_on_after_a_look_up_of_ones_own() {
    let mut console = approved("dark");
    console.keys("2<Enter>ar");
    shows(&console, "REFUSED. The latest look-up was made by lee.");
    shows(&console, "i ap_12: approved by lee at");
    console.keys("<Esc>al");
    shows(&console, "i       ap_12: approved by lee at");
    console.keys("ar");
    shows(&console, "ok ap_12 approved by lee at");
    shows(&console, "WRITE (this plan only)");
    console.keys("<Enter>");
    shows(&console, REASON);
    console.keys("<Enter>").write(PHRASE).keys("<Enter>");
    shows(&console, "ok yes  SUCCEEDED, stored charge is");
    let acts: Vec<&String> = console
        .effects
        .iter()
        .filter(|effect| effect.contains(", adopt "))
        .collect();
    assert_eq!(acts.len(), 1, "{:?}", console.effects);
}

#[test]
fn an_approval_that_runs_out_on_screen_is_over() {
    let mut console = approved("dark");
    console.keys("2<Enter>alar<Enter><Enter>").write(PHRASE);
    let acts = console.acts;
    // The plan is younger than its two minutes; the approval is not.
    console.wait(101);
    shows(&console, "The approval of ap_12 expired at");
    console.poll_now();
    console.keys("<Enter>");
    assert_eq!(console.acts, acts);
    console.keys("alar");
    shows(&console, "Previous request ap_12: approved by lee at");
    shows(&console, "but not carried out before");
}

#[test]
fn what_came_to_nothing_is_shown_with_who_and_why_and_the_way_out() {
    for (state, says, way) in [
        (
            ApprovalState::Refused,
            "refused by lee at 14:0",
            "who refused it, or escalate the record.",
        ),
        (
            ApprovalState::Withdrawn,
            "withdrawn by lee at 14:0",
            ASK_AGAIN,
        ),
        (ApprovalState::Expired, "expired at 14:33", ASK_AGAIN),
        (
            ApprovalState::Lapsed,
            "but not carried out before",
            ASK_AGAIN,
        ),
    ] {
        let console = came_to("dark", state);
        shows(
            &console,
            &format!(
                "Previous request ap_12: {}",
                if state == ApprovalState::Lapsed {
                    "approved"
                } else {
                    says
                }
            ),
        );
        shows(&console, says);
        shows(&console, way);
        shows(&console, "asks for your reason, then for approval");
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
    shows(&console, "ok DONE  Resume without approval (break-glass)");
}

#[test]
fn a_retry_request_is_asked_for_and_nobody_goes_on_alone() {
    let mut console = Console::showing(incident());
    console.provider = LookupOutcome::NotFound {
        absence: AbsenceCertainty::Consistent,
        why: "no charge with this key".into(),
    };
    console.keys("2<Enter>al");
    console.wait(360);
    console.poll(incident());
    console.keys("al");
    // Two look-ups six minutes apart agree; both are stored.
    shows(&console, "with the same key. This needs approval.");
    console.keys("ar");
    shows(&console, "may CHARGE with the SAME provider key");
    shows(
        &console,
        "This may charge the customer, so it always needs approval.",
    );
    console
        .keys("<Enter>")
        .write("two look-ups found nothing")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter><Enter>");
    assert_eq!(sent(&console), ["ask"]);
    console.keys("<Enter>ar");
    shows(&console, "Break-glass is not available");
    console.keys("b");
    shows(&console, "Break-glass can only mark a payment as paid");
    assert_eq!(console.acts, 1);
}

#[test]
fn the_result_of_asking_offers_what_to_tell_whom() {
    let mut console = result_of_asking("dark");
    console.keys("y");
    let copied = console.copied.last().expect("a copy");
    assert!(copied.contains("ap_12: waiting since"), "{copied}");
}
