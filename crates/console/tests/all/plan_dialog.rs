//! The dialog that plans, confirms and reads back an action on one payment.

use console::dialog::Dialog;
use console::msg::{Msg, PlanDialogResponse};
use console::texts::{PASTE_DISABLED_NOTICE, PHRASE_INCOMPLETE_HINT, TYPED_TOO_FAST_NOTICE};
use guard::log::Outcome;
use guard::plan::PLAN_EXPIRED_MESSAGE;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::LiveOrTestMode;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{Key, LogId, Version};
use payments::time::Seconds;

use crate::support::assertions::{shows, shows_not};
use crate::support::console::Console;
use crate::support::samples::{incident, stuck_records};

/// Up to the phrase step of a resume of the oldest stuck record.
pub fn at_the_phrase() -> Console {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>ar<Enter>");
    console
        .write("lookup shows it captured once")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
}

/// Up to the phrase step of a hold of the same record.
pub fn hold_at_the_phrase() -> Console {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>ao<Enter>keeping the sweeper off for now<Enter>INC-2291<Enter>");
    console
}

pub const PHRASE: &str = "prod shop-eu 7Q4K91 EUR 128.40";

#[test]
fn the_main_job_from_the_first_sentence_to_read_back() {
    let mut console = Console::showing(incident());
    shows(&console, "!! 9 payments stuck");
    shows(
        &console,
        "Customers may have been charged. Retries get 409.",
    );
    shows(&console, "EUR 1,086.70");
    shows(&console, "since 13:41Z (22 min), 5 new in the last 10 min");
    console.keys("2");
    shows(&console, "9 records stuck   EUR 1,086.70");
    console.keys("<Enter>");
    shows(
        &console,
        "We asked acme-psp to charge EUR 128.40. The outcome is unknown.",
    );
    shows(&console, "Next  look up at the provider first");
    console.keys("al");
    assert!(console.model.dialog.is_none());
    shows(&console, "Looked up: charged but not recorded.");
    shows(
        &console,
        "Next  resume (press a, then r) to mark as paid with ch_77ab. No new charge.",
    );
    console.keys("ar");
    shows(&console, "WHAT WILL HAPPEN");
    shows(&console, "WRITE (this plan only)");
    console.keys("<Enter>");
    console
        .write("lookup shows it captured once")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
        .write(PHRASE.strip_suffix('0').expect("the last digit"))
        .keys("<Enter>");
    shows(&console, &format!("(1 {PHRASE_INCOMPLETE_HINT})"));
    assert_eq!(console.acts, 0, "Enter did nothing");
    console.write("0").keys("<Enter>");
    assert_eq!((console.acts, console.lookups), (1, 1));
    shows(&console, "ok DONE");
    shows(&console, "Verified:");
    shows(&console, "ch_77ab");
    shows_not(&console, "WRITE");
    console.wait(2);
    console.keys("<Enter><Esc>");
    shows(&console, "8 of 8");
    assert!(
        console
            .effects
            .contains(&"Act(2, adopt shop-eu/ord-88213-7Q4K91)".to_owned()),
        "{:?}",
        console.effects
    );
}

#[test]
fn the_phrase_takes_no_paste_and_no_burst() {
    let mut console = at_the_phrase();
    console.send(Msg::Paste(PHRASE.into()));
    shows(&console, PASTE_DISABLED_NOTICE);
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
    for c in PHRASE.chars() {
        console.send(Msg::Key(controls::key::Chord::from_char(c)));
    }
    shows(&console, TYPED_TOO_FAST_NOTICE);
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_newer_version_refuses_the_plan_aloud() {
    let mut console = at_the_phrase();
    let mut snapshot = incident();
    if let DatabaseQueryOutcome::Known { value, .. } = std::sync::Arc::make_mut(&mut snapshot.stuck)
    {
        value[0].version = Version::new("e".repeat(64));
    }
    console.poll(snapshot);
    shows(
        &console,
        "REFUSED. The record changed while the plan was open",
    );
    shows(&console, "Nothing was sent.");
    console.write(PHRASE).keys("<Enter>");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_record_that_changed_between_poll_and_enter_is_refused_at_the_check() {
    for (mut console, why) in [
        (
            at_the_phrase(),
            "The record changed after the plan was made",
        ),
        (hold_at_the_phrase(), "attempt 3 -> 4"),
    ] {
        console.write(PHRASE);
        let id = stuck_records().remove(0).id;
        let record = &mut console
            .records
            .get_mut(&id)
            .expect("a record")
            .detail
            .record;
        record.attempt = Some(payments::ids::Attempt(4));
        record.version = Version::new("e".repeat(64));
        let mut frozen = incident();
        frozen.db_now = Seconds(60).after(frozen.db_now);
        console.poll(frozen);
        console.keys("<Enter>").shows("REFUSED.").shows(why);
        assert!(console.changes().is_empty());
    }
}

#[test]
fn a_plan_ends_with_its_life() {
    for mut console in [at_the_phrase(), hold_at_the_phrase()] {
        console.write(PHRASE);
        console.wait(121);
        shows(&console, PLAN_EXPIRED_MESSAGE);
        console.poll(incident());
        console.keys("<Enter>");
        assert_eq!(console.acts, 0);
    }
}

/// Lets the plan on screen expire while the database answers.
fn let_expire(console: &mut Console) {
    for _ in 0..11 {
        console.now.0 += chrono::TimeDelta::seconds(11);
        console.poll_now();
        console.send(Msg::Wake);
        console.settle();
    }
}

#[test]
fn an_expired_plan_is_drawn_again_and_keeps_its_reason_but_not_its_phrase() {
    let mut console = at_the_phrase();
    console.write(PHRASE);
    let_expire(&mut console);
    console
        .shows(PLAN_EXPIRED_MESSAGE)
        .shows("WHAT WILL HAPPEN");
    console
        .keys("<Enter>")
        .shows("lookup shows it captured once")
        .shows("INC-2291");
    console.keys("<Enter><Enter>").shows(PHRASE_INCOMPLETE_HINT);
    assert_eq!(console.acts, 0);
    console.write(PHRASE).keys("<Enter>").shows("ok DONE");
}

#[test]
fn a_console_that_nobody_watches_stops_drawing_its_plan_again() {
    let mut console = at_the_phrase();
    for _ in 0..8 {
        let_expire(&mut console);
    }
    let plans = console.effects.iter().filter(|one| one.contains("PlanOne"));
    assert_eq!(plans.count(), 6);
    console
        .shows("REFUSED.")
        .keys("n<Enter>")
        .shows("lookup shows it captured once");
}

#[test]
fn a_resume_asks_the_provider_by_itself() {
    let mut console = Console::showing(incident());
    console
        .keys("2<Enter>a")
        .shows("asks the provider, then shows the plan");
    console.keys("r").shows("ch_77ab").shows("WHAT WILL HAPPEN");
    assert_eq!(console.acts, 0);
}

#[test]
fn enter_goes_on_to_an_empty_ticket_and_only_then_is_it_an_error() {
    let mut console = Console::showing(incident());
    console.keys("2ar<Enter>lookup shows it captured once<Enter>");
    console.shows("> _").shows_not("not a valid");
    console.keys("<Enter>").shows("The ticket is not a valid");
}

#[test]
fn the_next_plan_has_the_last_reason_until_another_is_typed_and_a_note_has_none() {
    let mut console = at_the_phrase();
    console.write(PHRASE).keys("<Enter><Enter>");
    console.keys("an<Enter>").shows_not("captured once");
    console.each = Some(crate::bulk::captured);
    console
        .keys("<Esc><Esc>gar<Enter>")
        .shows("> lookup shows it captured once_")
        .shows("INC-2291");
    console.write("another").shows("> another_");
}

#[test]
fn the_marked_payments_are_escalated_with_one_form() {
    let mut console = crate::bulk::three_marked("dark");
    console
        .keys("ah")
        .shows("3 marked payments")
        .shows("Escalate to (leave empty");
    console
        .keys("<Enter>")
        .shows_not("The reason has")
        .keys("<Enter>")
        .shows("The reason has 0");
    assert_eq!(console.acts, 0);
    console
        .keys("two charges at the provider<Enter>")
        .shows("3 of 3 are escalated");
    let escalated = stuck_records()
        .into_iter()
        .take(3)
        .map(|one| format!("hand_over {}", one.id));
    assert_eq!(console.changes(), escalated.collect::<Vec<_>>());
    assert!(console.model.data.marks.is_empty());
}

#[test]
fn escalating_stops_at_the_first_payment_that_fails_and_keeps_the_marks() {
    let mut console = crate::bulk::three_marked("dark");
    console.verdict = Some(Outcome::Conflict {
        why: "Somebody else was first.".into(),
    });
    console.keys("ahlee<Enter>two charges at the provider<Enter>");
    console
        .shows("0 of 3 are escalated")
        .shows("Somebody else was first.");
    assert_eq!((console.acts, console.model.data.marks.len()), (1, 3));
}

#[test]
fn not_found_is_not_proof() {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>");
    console.provider = LookupOutcome::NotFound {
        absence: AbsenceCertainty::Consistent,
        why: "no charge with this key".into(),
    };
    console.keys("l");
    shows(&console, "NOT FOUND once. A second lookup 5m00s later");
    console.keys("ar");
    shows(&console, "REFUSED.");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_resume_whose_outcome_is_not_known_is_never_repeated() {
    let mut console = at_the_phrase();
    console.verdict = Some(Outcome::Unknown {
        why: "The connection was lost after sending.".into(),
        intent: Some(LogId(9920)),
    });
    console.write(PHRASE).keys("<Enter>");
    console
        .shows("? NOT KNOWN")
        .shows("Do NOT repeat it")
        .keys("r<Enter>");
    assert_eq!(console.changes().len(), 1);
}

#[test]
fn an_outcome_that_is_not_known_is_read_back_and_never_repeated() {
    let mut console = hold_at_the_phrase();
    console.verdict = Some(Outcome::Unknown {
        why: "the connection was lost after sending".into(),
        intent: Some(LogId(9920)),
    });
    console.write(PHRASE).keys("<Enter>");
    shows(&console, "? NOT KNOWN");
    shows(&console, "Do NOT repeat it");
    shows(&console, "log shows: not done.");
    assert!(console.effects.iter().any(|e| e.starts_with("ReadBack")));
    assert_eq!(console.acts, 1);
}

#[test]
fn hold_note_and_escalate_go_through_the_same_flow() {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>ao<Enter>");
    console
        .write("keeping the sweeper off for now")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console.write(PHRASE).keys("<Enter>");
    shows(&console, "ok DONE");
    shows(&console, "operator:dana holds the lease for 15m00s");
    console.keys("<Enter>an<Enter>");
    console
        .write("same pattern as the record before")
        .keys("<Enter>");
    shows(&console, "ok DONE");
    console.keys("<Enter>ah");
    console
        .write("lee")
        .keys("<Tab>")
        .write("two charges at the provider")
        .keys("<Enter>");
    shows(&console, "ok DONE");
    assert_eq!(console.acts, 3, "{:?}", console.effects);
}

#[test]
fn an_answer_for_another_run_is_ignored() {
    let mut console = Console::showing(incident());
    console.keys("2an");
    let old = console.model.last_run;
    console.keys("<Esc>an");
    console.send(Msg::Guard(old, PlanDialogResponse::Prepared(Ok(None))));
    let Some(Dialog::Plan(guard)) = &console.model.dialog else {
        panic!("the guard is open")
    };
    assert!(
        guard.unconfirmed_plan().is_some(),
        "the plan of the newer run is still there"
    );
}

#[test]
fn a_key_without_letters_is_confirmed_by_the_plan_hash() {
    let mut console = Console::showing(incident());
    let mut snapshot = incident();
    let mut odd = stuck_records().remove(0);
    odd.id.key = Key::new("—*—");
    console.records.insert(
        odd.id.clone(),
        crate::support::samples::record_facts(&odd, console.now.0),
    );
    snapshot.stuck = DatabaseQueryOutcome::known(vec![odd], console.now.0).into();
    console.poll(snapshot);
    console.keys("2ao<Enter>");
    console
        .write("keeping the sweeper off for now")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    let Some(Dialog::Plan(guard)) = &console.model.dialog else {
        panic!("the guard is open")
    };
    let plan = guard.unconfirmed_plan().expect("a plan");
    assert!(
        plan.confirmation_phrase()
            .display_text()
            .contains(&plan.hash().short_plan_hash())
    );
}

#[test]
fn a_charge_that_does_not_fit_is_never_called_this_payment() {
    let mut console = Console::showing(incident());
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        panic!("the sample provider has a charge")
    };
    observed[0].money.amount = 999_999;
    observed[0].money.captured = Some(999_999);
    let mut second = observed[0].clone();
    console.keys("2<Enter>al");
    shows(
        &console,
        "ch_77ab is for EUR 9,999.99, but our payment is for EUR 128.40",
    );
    shows_not(&console, "has charged EUR 128.40");
    second.provider_ref = payments::ids::ProviderRef::new("ch_77ac");
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        unreachable!()
    };
    observed.push(second);
    console.keys("al");
    shows(&console, "ch_77ac");
    shows_not(&console, "to mark as paid");
}

#[test]
fn a_note_carries_no_ticket_nobody_typed() {
    let mut console = at_the_phrase();
    console.write(PHRASE).keys("<Enter><Enter>");
    console
        .keys("an<Enter>")
        .write("the customer called about it");
    let Some(Dialog::Plan(guard)) = &console.model.dialog else {
        panic!("no guard")
    };
    assert_eq!(
        (
            guard.steps.form.operator_input().ticket.as_str(),
            guard
                .steps
                .form
                .field_text(console::dialog::form::FieldName::Ticket)
        ),
        ("", "INC-2291")
    );
}

#[test]
fn down_and_enter_work_in_the_menu_and_a_refused_field_has_the_cursor() {
    let mut console = Console::unconfigured();
    console
        .keys("2la<Down><Enter>")
        .shows("WHAT WILL HAPPEN")
        .keys("<Enter>fix<Tab>12<Enter>")
        .shows("> fix_");
    console
        .keys(" it, it was captured once<Enter>")
        .shows("> 12_")
        .shows("such as INC-2291");
    assert_eq!(console.acts, 0);
}

#[test]
fn the_main_job_takes_nine_keys_besides_reason_ticket_and_phrase() {
    let mut console = Console::showing(incident());
    console
        .keys("<Enter><Enter>ar<Enter>")
        .write("the lookup shows one charge")
        .keys("<Tab>")
        .write("INC-1");
    console
        .keys("<Enter>")
        .write("prod shop-eu 7Q4K91 EUR 128.40")
        .keys("<Enter>")
        .shows("ok DONE");
    assert_eq!(console.acts, 1);
}

#[test]
fn a_charge_of_the_other_mode_is_refused_at_the_plan() {
    let mut console = Console::unconfigured();
    console.model.data.setup.context.policy.mode = None;
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        panic!("a charge")
    };
    observed[0].mode = Some(LiveOrTestMode::Test);
    console
        .keys("2lar")
        .shows("REFUSED. The provider responded in the wrong mode");
}

#[test]
fn a_charge_whose_refunds_cannot_be_seen_always_needs_approval() {
    let mut console = Console::unconfigured();
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        panic!("a charge")
    };
    observed[0].details.refund_visibility = payments::evidence::RefundVisibility::Hidden;
    console.keys("2lar").shows("cannot show whether");
}
