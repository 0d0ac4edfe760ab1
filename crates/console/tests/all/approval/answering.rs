//! The approver: finding the request, reading the whole plan, the own lookup, and a yes or a no.

use console::texts::{
    PASTE_DISABLED_NOTICE, PHRASE_INCOMPLETE_HINT, READ_ONLY_NOTICE, TYPED_TOO_FAST_NOTICE,
};
use console::{Msg, WriteMode};
use guard::approval::ApprovalState;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{Operator, Version};

use super::{only_enter_sends, sent, shows, shows_not};
use crate::support::approval::{PHRASE, REASON, asked, asked_to_retry, log_in_as, reads_it};
use crate::support::console::Console;
use crate::support::samples::stuck_records;

fn yes() -> String {
    format!("approve {PHRASE}")
}

#[test]
fn the_whole_plan_is_read_and_approved_on_a_look_up_of_ones_own() {
    let mut console = reads_it("dark");
    for line in [
        "dana (database role ops_dana), ticket INC-2291",
        REASON,
        "take the lease (attempt 3 -> 4)",
        "PLAN HASH",
    ] {
        shows(&console, line);
    }
    console
        .keys("A")
        .write(yes().strip_suffix('0').expect("the last digit"))
        .keys("<Enter>");
    shows(&console, &format!("(1 {PHRASE_INCOMPLETE_HINT})"));
    assert_eq!(sent(&console), Vec::<&str>::new());
    console.write("0").keys("<Enter>");
    assert_eq!(sent(&console), ["approve"]);
    shows(&console, "ok APPROVED.");
    shows(&console, "approved by lee at");
    shows(&console, "The plan's author runs it.");
    console.keys("<Enter>");
    assert!(console.model.dialog.is_none());
}

#[test]
fn a_step_that_may_charge_is_read_in_full_also_under_the_id_of_another_plan() {
    let mut console = asked_to_retry();
    log_in_as(&mut console, "lee");
    console.keys("8<Enter>");
    let whole = [
        "may CHARGE with the SAME provider key",
        "no new key, no refund",
        "RELIES ON",
        "NO UNDO",
        "IF IT FAILS",
        "when requested",
        "PLAN HASH",
    ];
    for line in whole.into_iter().chain(["This may charge the customer"]) {
        shows(&console, line);
    }
    let requests = &mut record_facts(&mut console).approvals;
    let mut cover = requests[0].clone();
    (cover.number.0, cover.action) = (13, "adopt".to_owned());
    cover.plan.as_mut().expect("a plan").group = Some(guard::saved_plan::PlanSummary::default());
    requests.insert(0, cover);
    console.keys("<Esc>");
    console.poll_now();
    let id = stuck_records().remove(0).id;
    let open = console::requests::DialogToOpen::Approval(id, payments::ids::ApprovalId(13));
    let effects = console.model.apply_ui_requests(open.into(), console.now);
    console.answer_all(effects);
    shows(&console, "ap_12 does not belong in a plan with other steps");
    for line in whole {
        shows(&console, line);
    }
}

#[test]
fn a_request_of_an_earlier_release_has_no_plan_id_and_is_approved() {
    let mut console = asked("dark");
    REASON.clone_into(&mut record_facts(&mut console).approvals[0].reason);
    log_in_as(&mut console, "lee");
    console.keys("8<Enter>A").write(&yes()).keys("<Enter>");
    assert_eq!(sent(&console), ["approve"]);
}

#[test]
fn a_no_needs_enter_only_and_its_words_reach_whoever_asked() {
    let mut console = reads_it("dark");
    console.keys("R");
    shows(&console, "Why do you refuse? (optional");
    console.write("ask the customer first").keys("<Enter>");
    assert_eq!(sent(&console), ["refuse"]);
    shows(&console, "refused by lee at");
    log_in_as(&mut console, "dana");
    console.keys("8<Enter>");
    shows(&console, "STATE      refused by lee");
    shows(&console, "ask the customer first");
    shows(&console, "who refused it");
    console.keys("A");
    shows(&console, "No request is waiting for approval.");
}

#[test]
fn no_key_answers_but_enter_on_a_finished_page() {
    only_enter_sends(|| reads_it("dark"), None);
    let page = |keys: &'static str, text: String| {
        move || {
            let mut console = reads_it("dark");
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
    let mut console = reads_it("dark");
    console.keys("A");
    console.send(Msg::Paste(yes()));
    shows(&console, PASTE_DISABLED_NOTICE);
    for c in yes().chars() {
        console.send(Msg::Key(controls::key::Chord::from_char(c)));
    }
    shows(&console, TYPED_TOO_FAST_NOTICE);
    console.keys("<Enter>");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn nobody_decides_about_their_own_plan_and_takes_it_back_instead() {
    let mut console = asked("dark");
    console.keys("8<Enter>");
    shows(&console, "You cannot approve or refuse your own plan.");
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
    shows(&console, "withdrawn by dana at");
    // Another person cannot take it back.
    let mut console = reads_it("dark");
    console.keys("w");
    shows(&console, "Only dana can withdraw");
}

#[test]
fn the_same_name_at_another_login_and_the_same_login_under_another_name_decide_nothing() {
    for (name, role) in [("Dana ", "ops_lee"), ("lee", "ops_dana")] {
        let mut console = asked("dark");
        console.model.data.setup.context.operator = Operator::new(name);
        console.model.data.setup.context.role = role.to_owned();
        console.keys("8<Enter>R");
        shows(&console, "It cannot be approved.");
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
            },
            "REFUSED.",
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
            "The plan does not match its hash",
        ),
    ];
    for (spoil, says) in spoils {
        let mut console = reads_it("dark");
        console.keys("<Esc>8<Enter>");
        spoil(&mut console);
        console.keys("<Esc>");
        console.poll_now();
        console.keys("8<Enter>");
        console.keys("A").write(&yes()).keys("<Enter>");
        shows(&console, says);
        assert_eq!(sent(&console), Vec::<&str>::new(), "{says}");
        // No is always there.
        console.keys("<Esc>8<Enter>R<Enter>");
        assert_eq!(sent(&console), ["refuse"], "{says}");
    }
}

fn record_facts(console: &mut Console) -> &mut guard::record_history::RecordWithHistory {
    console
        .records
        .values_mut()
        .find(|record_facts| !record_facts.approvals.is_empty())
        .expect("a request")
}

#[test]
fn a_record_that_changes_between_reading_and_enter_is_not_approved() {
    let mut console = reads_it("dark");
    console.keys("A").write(&yes());
    record_facts(&mut console).detail.record.version = Version::new("e".repeat(64));
    console.keys("<Enter>");
    shows(&console, "REFUSED.");
    shows(&console, "The record changed since the plan was made.");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn a_request_that_is_answered_or_runs_out_while_it_is_read_is_over() {
    let mut console = reads_it("dark");
    console.keys("A").write(&yes());
    let request = &mut record_facts(&mut console).approvals[0];
    request.state = ApprovalState::Withdrawn;
    request.decided_by = Some(Operator::new("dana"));
    console.poll_now();
    shows(&console, "ap_12: withdrawn by dana");
    console.keys("<Enter>");
    let mut console = reads_it("dark");
    console.wait(1_800);
    shows(&console, "expired at 14:34");
    console.poll_now();
    console.keys("<Enter>");
    assert_eq!(sent(&console), Vec::<&str>::new());
    // On the page itself it is read again, and says so.
    let mut console = reads_it("dark");
    record_facts(&mut console).approvals[0].state = ApprovalState::Withdrawn;
    console.poll_now();
    console.settle();
    shows(&console, "STATE      withdrawn by");
    shows(&console, "It can no longer be");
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
        shows(&console, "Approve ap_12");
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
    shows(&console, "Approve ap_12");
    assert_eq!(sent(&console), Vec::<&str>::new());
}

#[test]
fn a_console_that_only_reads_shows_the_request_and_answers_nothing() {
    let mut console = asked("dark");
    log_in_as(&mut console, "lee");
    console.model.data.setup.acting = WriteMode::Off;
    console.keys("8<Enter>R");
    shows(&console, READ_ONLY_NOTICE);
    console.keys("<Enter>");
    shows_not(&console, "Why do you refuse?");
    assert_eq!(sent(&console), Vec::<&str>::new());
}
