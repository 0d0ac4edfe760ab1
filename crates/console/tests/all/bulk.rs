//! The dialogs that look up or resume the marked payments. `tests/deep/bulk.rs` runs them on the engine.

mod marks;

use console::dialog::Dialog;
use console::dialog::steps::{DialogPhase, StopRequest};
use console::effect::{BulkPaymentTask, DialogRunNumber};
use console::model::QuitState;
use console::msg::{BulkTaskResponse, PlanDialogResponse};
use console::navigation::{ConsolePage, ScreenId};
use console::texts::{PASTE_DISABLED_NOTICE, READ_ONLY_NOTICE, TYPED_TOO_FAST_NOTICE};
use console::{Effect, Msg, WriteMode, update};
use controls::key::{Chord, Key};
use guard::plan::PLAN_EXPIRED_MESSAGE;
use guard::saved_plan::{BulkTaskProgress, PlanStepReport, PlanStepResult, PlanStepStatus};
use payments::evidence::{AbsenceCertainty, ChargeStatusClass, LookupOutcome, ObservedCharge};
use payments::ids::{ProviderRef, RecordId};
use payments::money::Money;
use payments::record::Record;
use payments::recovery::RecoveryStep;

use crate::support::console::Console;
use crate::support::rendered::{draw, has_text, words};
use crate::support::samples::{charge, incident, stuck_records};

/// A charge of its own for each record, captured.
pub fn captured(record: &Record) -> LookupOutcome {
    let mut found: ObservedCharge = charge(record, ChargeStatusClass::Succeeded);
    found.provider_ref = ProviderRef::new(format!(
        "ch_{}",
        record.id.key.confirmation_suffix().unwrap_or_default()
    ));
    // Where our books keep a ref, the provider knows the charge by that name too.
    found.aliases.extend(record.provider_ref.clone());
    if let Some(money) = &record.money {
        money.currency.code().clone_into(&mut found.money.currency);
    }
    LookupOutcome::Found {
        observed: vec![found],
        unanswered: None,
        others: AbsenceCertainty::Consistent,
    }
}

fn rendered(console: &Console) -> String {
    words(&draw(&console.model, 120, 60, console.now))
}

#[track_caller]
fn shows(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        has_text(&rendered, text),
        "not on screen: {text:?}\n{rendered}"
    );
}

#[track_caller]
fn phase(console: &Console) -> &DialogPhase {
    &console
        .model
        .plan_dialog_if_open()
        .expect("a plan dialog")
        .steps
        .phase
}

/// The first three records marked.
pub fn three_marked(look: &str) -> Console {
    let mut console = Console::with(incident(), look, WriteMode::On);
    console.each = Some(captured);
    console.holds_runs = true;
    console.keys("2 j j ");
    console
}

pub fn looked_up(look: &str) -> Console {
    let mut console = three_marked(look);
    console.keys("al");
    console
}

/// Shows the plan that marks all three as paid.
pub fn planned(look: &str) -> Console {
    let mut console = three_marked(look);
    console.keys("ar");
    console
}

fn timed_out(_: &Record) -> LookupOutcome {
    LookupOutcome::Unreachable {
        why: "timed out".into(),
        retry_after_s: None,
    }
}

/// Shows a plan without steps, because the provider did not answer.
pub fn nothing_to_plan(look: &str) -> Console {
    let mut console = three_marked(look);
    console.each = Some(timed_out);
    console.keys("ar");
    console
}

/// At the text to type.
pub fn at_the_phrase(look: &str) -> Console {
    let mut console = planned(look);
    console
        .keys("<Enter>")
        .write("lookups show them captured")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
}

pub const PHRASE: &str = "prod 3 EUR 789.40";

/// The plan is confirmed, and the engine has not reported yet.
pub fn running(look: &str) -> Console {
    let mut console = at_the_phrase(look);
    console.write(PHRASE).keys("<Enter>");
    console
}

/// Reports these results for the three payments, as the engine does, and ends the run.
pub fn end_run(console: &mut Console, statuses: [PlanStepStatus; 3]) {
    let report = |(place, status)| PlanStepReport {
        id: nth(place),
        step: "adopt".to_owned(),
        result: PlanStepResult::new(status, "The engine explains the result here."),
    };
    let reports = statuses.into_iter().enumerate().map(report).collect();
    let progress = BulkTaskProgress {
        requests: 0,
        done: 3,
        ..BulkTaskProgress::with_total(3)
    };
    for msg in [
        BulkTaskResponse::Batch(progress, reports),
        BulkTaskResponse::Ended,
    ] {
        console.send(Msg::Guard(
            console.model.last_run,
            PlanDialogResponse::Group(msg),
        ));
    }
}

/// Presses a key a second later, and returns its effects without answering them.
fn press(console: &mut Console, key: impl Into<Chord>) -> Vec<Effect> {
    console.wait(1);
    update(&mut console.model, Msg::Key(key.into()), console.now)
}

fn nth(place: usize) -> RecordId {
    stuck_records().remove(place).id
}

#[test]
fn marks_choose_the_payments_of_a_group_plan() {
    let mut console = at_the_phrase("dark");
    console
        .write(PHRASE.strip_suffix('0').expect("the last digit"))
        .keys("<Enter>");
    assert_eq!(console.acts, 0, "the phrase is incomplete");
    console.write("0");
    let effects = press(&mut console, Key::Enter);
    let [Effect::Group(_, BulkPaymentTask::Apply(plan))] = effects.as_slice() else {
        panic!("{effects:?}")
    };
    let planned: Vec<_> = plan.steps().iter().map(|step| step.id.clone()).collect();
    assert_eq!(planned, [0, 1, 2].map(nth));
}

#[test]
fn only_payments_that_were_resumed_lose_their_marks() {
    for unfinished in [
        PlanStepStatus::Skipped,
        PlanStepStatus::NotKnown,
        PlanStepStatus::AwaitingApproval,
    ] {
        let mut console = running("dark");
        end_run(
            &mut console,
            [
                PlanStepStatus::Done,
                unfinished,
                PlanStepStatus::WaitingForService,
            ],
        );
        assert_eq!(console.model.data.marks.ids(), [nth(1)]);
        console.keys("n");
        assert_eq!(console.acts, 1, "n sends nothing");
    }
}

#[test]
fn a_plan_does_not_start_while_the_database_is_lost() {
    let mut console = at_the_phrase("dark");
    console.write(PHRASE);
    console.fail();
    console.wait(4);
    console.fail();
    console.keys("<Enter>");
    std::assert_matches!(phase(&console), DialogPhase::Refused(_));
    assert_eq!(console.acts, 0);
}

#[test]
fn escape_stops_after_the_batch_and_twice_asks_whether_to_leave() {
    let mut console = running("dark");
    let effects = press(&mut console, Key::Esc);
    std::assert_matches!(
        effects.as_slice(),
        [Effect::Group(_, BulkPaymentTask::Stop)]
    );
    for (key, wish) in [
        ("<Esc>", StopRequest::Leave),
        ("<Enter>", StopRequest::Stop),
    ] {
        console.keys(key);
        assert_eq!(
            console
                .model
                .plan_dialog_if_open()
                .map(|plan| plan.steps.wish),
            Some(wish)
        );
    }
}

#[test]
fn a_look_up_opens_no_dialog_and_escape_stops_it() {
    let mut console = three_marked("dark");
    press(&mut console, Chord::from_char('L'));
    console.start_look_up();
    assert!(console.model.dialog.is_none());
    assert_eq!(console.lookups, 1);
    let effects = press(&mut console, Key::Esc);
    std::assert_matches!(
        effects.as_slice(),
        [Effect::Group(_, BulkPaymentTask::Stop)]
    );
}

#[test]
fn a_shutdown_waits_for_the_running_batch_and_starts_no_other() {
    let mut console = running("dark");
    let effects = update(&mut console.model, Msg::Terminate, console.now);
    std::assert_matches!(
        effects.as_slice(),
        [Effect::Group(_, BulkPaymentTask::Stop)]
    );
    assert_eq!(console.model.leave, QuitState::WhenSettled);
    end_run(&mut console, [PlanStepStatus::Done; 3]);
    assert_eq!((console.model.leave, console.acts), (QuitState::Now, 1));
}

#[test]
fn an_answer_to_another_run_is_not_taken_for_this_one() {
    let mut console = running("dark");
    let old = DialogRunNumber(console.model.last_run.0 - 1);
    console.send(Msg::Guard(
        old,
        PlanDialogResponse::Group(BulkTaskResponse::Ended),
    ));
    console.send(Msg::Found("ord_1".into(), Ok(vec![])));
    assert_eq!(phase(&console), &DialogPhase::Acting);
}

#[test]
fn the_phrase_takes_no_paste_and_no_burst_and_the_plan_ends_with_its_life() {
    let mut console = at_the_phrase("dark");
    console.send(Msg::Paste(PHRASE.into()));
    shows(&console, PASTE_DISABLED_NOTICE);
    for c in PHRASE.chars() {
        console.send(Msg::Key(Chord::from_char(c)));
    }
    shows(&console, TYPED_TOO_FAST_NOTICE);
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
    let mut console = at_the_phrase("dark");
    console.write(PHRASE);
    console.wait(121);
    shows(&console, PLAN_EXPIRED_MESSAGE);
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_reason_of_dots_and_a_missing_ticket_are_not_accepted() {
    let mut console = planned("dark");
    console
        .keys("<Enter>")
        .write("....................")
        .keys("<Enter>");
    shows(&console, "The reason has 0 letters");
    console
        .keys("<C-u>")
        .write("lookups show them captured")
        .keys("<Tab><C-u>")
        .write("later")
        .keys("<Enter>");
    shows(&console, "The ticket is not a valid");
    assert_eq!(console.acts, 0);
}

#[test]
fn a_look_up_gives_each_marked_payment_its_next_step_and_changes_nothing() {
    let console = looked_up("dark");
    for id in [0, 1, 2].map(nth) {
        let step = console.model.data.next_recovery_step(&id, console.now);
        std::assert_matches!(step, Some(RecoveryStep::Adopt { .. }));
    }
    assert_eq!((console.acts, console.model.data.marks.len()), (0, 3));
}

#[test]
fn a_look_up_without_a_response_does_not_count_as_done() {
    let mut console = three_marked("dark");
    console.each = Some(timed_out);
    console
        .keys("al")
        .shows("Looked up 0 of 3")
        .shows("timed out");
}

#[test]
fn without_act_look_ups_are_kept_for_the_session_and_nothing_else_is_planned() {
    let mut console = Console::with(incident(), "dark", WriteMode::Off);
    console.each = Some(captured);
    console.keys("2 j a");
    shows(&console, READ_ONLY_NOTICE);
    console.keys("r");
    std::assert_matches!(&console.model.dialog, Some(Dialog::Menu(menu)) if menu.id.is_none());
    console.keys("l");
    shows(&console, "Looked up 2 of 2");
    assert_eq!((console.lookups, console.acts), (1, 0));
    assert_eq!(console.model.data.session_evidence.len(), 2);
}

#[test]
fn two_currencies_are_typed_side_by_side() {
    let mut console = three_marked("dark");
    let yen = Money::new(1_200, "JPY");
    let record_facts = console.records.get_mut(&nth(1)).expect("a record");
    record_facts.detail.record.money = Some(yen.clone());
    console
        .model
        .data
        .setup
        .context
        .policy
        .approval_limits
        .set_limit_for_currency(Money::new(50_000, "JPY"));
    console.keys("ar");
    let plan = console.model.plan_dialog_if_open().expect("a plan");
    assert_eq!(
        plan.confirmation_phrase().expect("a phrase").display_text(),
        "prod 3 EUR 740.40 JPY 1200"
    );
}

#[test]
fn enter_closes_a_plan_without_steps() {
    let mut console = nothing_to_plan("dark");
    console.keys("<Enter>");
    assert!(console.model.dialog.is_none());
    assert_eq!((console.acts, console.model.data.marks.len()), (0, 3));
}

#[test]
fn a_plan_that_cannot_charge_has_one_fixed_sentence_and_its_result_leads_to_the_overview() {
    let mut console = planned("dark");
    console.shows("charges and refunds nothing");
    for gone in [
        "EACH PAYMENT",
        "THE FIRST",
        "THE RUN STOPS ON",
        "LIMITS",
        "NO UNDO",
    ] {
        console.shows_not(gone);
    }
    let mut console = running("dark");
    end_run(&mut console, [PlanStepStatus::Done; 3]);
    console.shows_not("report").keys("<Enter>");
    assert!(console.model.dialog.is_none());
    assert_eq!(console.model.place, ConsolePage::Screen(ScreenId::OVERVIEW));
}
