//! The approver: finding the request, reading the whole plan, the own look-up, and a yes or a no.

use console::dialog::Dialog;
use console::texts::{
    PASTE_DISABLED_NOTICE, PHRASE_INCOMPLETE_HINT, READ_ONLY_NOTICE, TYPED_TOO_FAST_NOTICE,
    WILL_NOT_HAPPEN_HEADING,
};
use console::{Model, Msg, WriteMode};
use guard::approval::ApprovalState;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{Operator, Version};

use super::{only_enter_sends, sent, shows, shows_not};
use crate::support::approval::{PHRASE, REASON, asked, log_in_as, looked_up_too, reads_it};
use crate::support::console::Console;

fn yes() -> String {
    format!("approve {PHRASE}")
}

#[test]
fn the_whole_plan_is_read_and_approved_on_a_look_up_of_ones_own() {
    let mut console = reads_it("dark");
    shows(
        &console,
        "ASKED BY              dana (database user ops_dana)",
    );
    shows(&console, REASON);
    shows(&console, "INC-2291");
    shows(&console, "none yet (press l)");
    shows(
        &console,
        "A  approve  off: The latest look-up was made by dana.",
    );
    for line in [
        "WHAT WILL HAPPEN, IN ORDER",
        "take the lease (attempt 3 -> 4)",
        WILL_NOT_HAPPEN_HEADING,
        "PLAN HASH",
    ] {
        shows(&console, line);
    }
    console.keys("A");
    shows(
        &console,
        "! The latest look-up was made by dana. Look the payment up yourself.",
    );
    console.keys("al");
    shows(&console, "Looked up: charged but not recorded.");
    shows(&console, "Request ap_12");
    shows(&console, "your look-up at");
    console
        .keys("A")
        .write(yes().strip_suffix('0').expect("the last digit"))
        .keys("<Enter>");
    shows(&console, &format!("(1 {PHRASE_INCOMPLETE_HINT})"));
    assert_eq!(sent(&console), Vec::<&str>::new());
    console.write("0").keys("<Enter>");
    assert_eq!(sent(&console), ["approve"]);
    shows(&console, "ok DONE  Approved: log au_9921.");
    shows(&console, "ok yes  approved by lee at");
    shows(&console, "Your approval changed nothing yet.");
    console.keys("<Enter>");
    assert!(console.model.dialog.is_none());
}

#[test]
fn a_no_needs_enter_only_and_its_words_reach_whoever_asked() {
    let mut console = reads_it("dark");
    console.keys("R");
    shows(&console, "Reason for refusing (optional");
    console.write("ask the customer first").keys("<Enter>");
    assert_eq!(sent(&console), ["refuse"]);
    shows(&console, "ok yes  refused by lee at");
    log_in_as(&mut console, "dana");
    console.keys("8<Enter>");
    shows(&console, "ap_12 REFUSED");
    shows(&console, "ask the customer first");
    shows(&console, "Talk to the approver who refused it");
    console.keys("A");
    shows(&console, "The request is already refused.");
}

#[test]
fn no_key_answers_but_enter_on_a_finished_page() {
    only_enter_sends(|| reads_it("dark"), None);
    only_enter_sends(|| looked_up_too("dark"), None);
    let page = |keys: &'static str, text: String| {
        move || {
            let mut console = looked_up_too("dark");
            console.keys(keys).write(&text);
            console
        }
    };
    only_enter_sends(page("R", String::new()), Some("refuse"));
    only_enter_sends(page("A", String::new()), None);
    only_enter_sends(page("A", yes()), Some("approve"));
    only_enter_sends(
        || {
            let mut console = asked("dark");
            console.keys("8<Enter>w");
            console
        },
        Some("withdraw"),
    );
}

#[test]
fn a_yes_takes_no_paste_and_no_burst() {
    let mut console = looked_up_too("dark");
    console.keys("A");
    console.send(Msg::Paste(yes()));
    shows(&console, PASTE_DISABLED_NOTICE);
    for c in yes().chars() {
        console.send(Msg::Key(console::keys::key::Chord::from_char(c)));
    }
    shows(&console, TYPED_TOO_FAST_NOTICE);
    console.keys("<Enter>");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn nobody_decides_about_their_own_plan_and_takes_it_back_instead() {
    let mut console = asked("dark");
    console.keys("8<Enter>");
    shows(&console, "off: You cannot approve or refuse your own plan.");
    console.keys("AR");
    shows(
        &console,
        "! You cannot approve or refuse your own plan. Ask another approver.",
    );
    console.keys("w");
    shows(
        &console,
        "Enter withdraws the request. There is no further confirmation.",
    );
    console.keys("<Enter>");
    assert_eq!(sent(&console), ["withdraw"]);
    shows(&console, "ok yes  withdrawn by dana at");
    // Another person cannot take it back.
    let mut console = reads_it("dark");
    console.keys("w");
    shows(&console, "Only dana can withdraw");
}

#[test]
fn the_same_name_at_another_login_and_the_same_login_under_another_name_decide_nothing() {
    for (name, role) in [("Dana ", "ops_lee"), ("lee", "ops_dana")] {
        let mut console = asked("dark");
        console.model.world.setup.context.operator = Operator::new(name);
        console.model.world.setup.context.role = role.to_owned();
        console.keys("8<Enter>R");
        shows(&console, "off: ");
        console.keys("<Enter>");
        assert_eq!(sent(&console), Vec::<&str>::new(), "{name} {role}");
    }
}

#[test]
fn a_look_up_that_says_otherwise_a_changed_record_and_a_forged_plan_have_no_yes() {
    type Spoil = fn(&mut Console);
    let spoils: [(Spoil, &str); 4] = [
        (
            |console| {
                console.provider = LookupOutcome::NotFound {
                    absence: AbsenceCertainty::Consistent,
                    why: "none".into(),
                };
                console.keys("al");
            },
            "A  approve  off: ",
        ),
        (
            |console| record_facts(console).detail.record.version = Version::new("e".repeat(64)),
            "The record changed since",
        ),
        (
            |console| {
                if let Some(plan) = &mut record_facts(console).approvals[0].plan {
                    plan.promises.clear();
                }
            },
            "The plan does not match its hash",
        ),
        (
            |console| record_facts(console).approvals[0].plan = None,
            "? NOT KNOWN  The plan cannot be read",
        ),
    ];
    for (spoil, says) in spoils {
        let mut console = looked_up_too("dark");
        console.keys("<Esc>8<Enter>");
        spoil(&mut console);
        console.keys("<Esc>");
        console.poll_now();
        console.keys("8<Enter>");
        shows(&console, says);
        console.keys("A");
        assert!(
            !screen_has_phrase(&console),
            "{says}: there is nothing to type"
        );
        // No is always there.
        console.keys("R<Enter>");
        assert_eq!(sent(&console), ["refuse"], "{says}");
    }
}

fn record_facts(console: &mut Console) -> &mut guard::record_facts::RecordWithHistory {
    console
        .records
        .values_mut()
        .find(|record_facts| !record_facts.approvals.is_empty())
        .expect("a request")
}

fn screen_has_phrase(console: &Console) -> bool {
    super::rendered(console).contains(&yes())
}

#[test]
fn a_record_that_changes_between_reading_and_enter_is_not_approved() {
    let mut console = looked_up_too("dark");
    console.keys("A").write(&yes());
    record_facts(&mut console).detail.record.version = Version::new("e".repeat(64));
    console.keys("<Enter>");
    shows(
        &console,
        "REFUSED. The record changed since the plan was made.",
    );
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn a_request_that_is_answered_or_runs_out_while_it_is_read_is_over() {
    let mut console = looked_up_too("dark");
    console.keys("A").write(&yes());
    let request = &mut record_facts(&mut console).approvals[0];
    request.state = ApprovalState::Withdrawn;
    request.decided_by = Some(Operator::new("dana"));
    console.poll_now();
    shows(&console, "ap_12: withdrawn by dana");
    console.keys("<Enter>");
    let mut console = looked_up_too("dark");
    console.wait(1_800);
    shows(&console, "expired at 14:33");
    console.poll_now();
    console.keys("<Enter>");
    assert_eq!(sent(&console), Vec::<&str>::new());
    // On the page itself it is read again, and says so.
    let mut console = reads_it("dark");
    record_facts(&mut console).approvals[0].state = ApprovalState::Withdrawn;
    console.poll_now();
    console.settle();
    shows(&console, "ap_12 WITHDRAWN");
    shows(&console, "can no longer be approved or refused");
}

#[test]
fn a_hash_opens_its_request_and_only_one_that_is_meant() {
    let mut console = asked("dark");
    let hash = console.approvals()[0].plan_hash.as_str().to_owned();
    log_in_as(&mut console, "lee");
    for typed in [
        hash.get(..4).expect("letters").to_owned(),
        hash.to_uppercase(),
        hash.clone(),
    ] {
        console.keys(&format!(":approve {typed}<Enter>"));
        shows(&console, "Request ap_12");
        console.keys("<Esc>");
    }
    for (typed, says) in [
        ("zz", "has a plan hash that starts with zz."),
        ("\u{202e}\u{7}x", "has a plan hash that starts with"),
    ] {
        console.keys(&format!(":approve {typed}<Enter>"));
        shows(&console, says);
        assert!(console.model.dialog.is_none());
    }
    assert!(
        console
            .keys(":approve<Enter>")
            .model
            .plan_dialog_if_open()
            .is_some(),
        "one waits"
    );
    console.keys("<Esc>");
    let short: String = hash.chars().take(6).collect();
    // Two with the same beginning: one that waits is meant before one that is over.
    let mut twin = record_facts(&mut console).approvals[0].clone();
    twin.number = payments::ids::ApprovalId(11);
    record_facts(&mut console).approvals.push(twin);
    console.poll_now();
    console.keys(&format!(":approve {short}<Enter>"));
    shows(&console, "2 plan hashes start with");
    record_facts(&mut console).approvals[1].state = ApprovalState::Refused;
    console.poll_now();
    console.keys(&format!(":approve {short}<Enter>"));
    shows(&console, "Request ap_12");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn a_console_that_only_reads_shows_the_request_and_answers_nothing() {
    let mut console = asked("dark");
    log_in_as(&mut console, "lee");
    console.model.world.setup.acting = WriteMode::Off;
    console.keys("8<Enter>R");
    shows(&console, READ_ONLY_NOTICE);
    console.keys("<Enter>");
    shows_not(&console, "Reason for refusing");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn leaving_the_menu_goes_back_to_the_request_and_leaving_the_request_does_not_come_back() {
    let mut console = reads_it("dark");
    console.keys("a<Esc>");
    shows(&console, "Request ap_12");
    console.keys("<Esc>");
    assert!(console.model.dialog.is_none());
    console.keys("2al");
    assert!(console.model.dialog.is_none(), "{:?}", open(&console.model));
}

fn open(model: &Model) -> Option<&Dialog> {
    model.dialog.as_ref()
}
