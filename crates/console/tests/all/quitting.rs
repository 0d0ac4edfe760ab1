//! Leaving the console.

use console::model::QuitState;
use console::msg::{Msg, PlanDialogResponse};
use console::{Effect, update};
use guard::log::Outcome;
use payments::ids::LogId;

use crate::plan_dialog::{PHRASE, at_the_phrase, hold_at_the_phrase};
use crate::support::assertions::shows;
use crate::support::console::Console;
use crate::support::samples::incident;

#[test]
fn leaving_while_something_was_sent_asks_first() {
    let mut console = hold_at_the_phrase();
    console.write(PHRASE);
    console.key(controls::key::Key::Enter.into());
    // The check is answered, the act is not.
    console.settle_reads();
    shows(&console, "SENT");
    console.keys("<C-c>");
    shows(&console, "you will not see the result");
    console.keys("<Esc>");
    shows(&console, "Waiting for the response");
    let effects = update(&mut console.model, Msg::Terminate, console.now);
    assert!(effects.is_empty());
    assert_eq!(console.model.leave, QuitState::WhenSettled);
    let run = console.model.last_run;
    let acted = console::msg::OperatorActionResult {
        outcome: Outcome::Done {
            log: Some(LogId(1)),
            detail: None,
        },
        evidence: None,
        after: Ok(None),
    };
    let effects = update(
        &mut console.model,
        Msg::Guard(run, PlanDialogResponse::Acted(Box::new(acted))),
        console.now,
    );
    assert!(
        effects.iter().any(|e| matches!(e, Effect::Quit)),
        "{effects:?}"
    );
    assert!(
        console.model.last_outcome.is_some(),
        "the shell prints it after the terminal is restored"
    );
}

#[test]
fn leaving_while_one_payment_is_resumed_asks_first_and_waits_for_its_result() {
    let mut console = at_the_phrase();
    console.holds_runs = true;
    console.write(PHRASE).keys("<Enter>").shows("RUNNING");
    console
        .keys("<C-c><C-c>")
        .shows("Quit the console?")
        .keys("<Esc>");
    console.send(Msg::Terminate);
    assert_eq!(console.model.leave, QuitState::WhenSettled);
    let ended = PlanDialogResponse::Group(console::msg::BulkTaskResponse::Ended);
    console.send(Msg::Guard(console.model.last_run, ended));
    assert_eq!(console.model.leave, QuitState::Now);
    assert!(console.model.last_summary.is_some());
}

#[test]
fn ctrl_c_twice_leaves_and_once_does_not() {
    let mut console = Console::showing(incident());
    console.keys("<C-c>j<C-c>");
    assert_ne!(console.model.leave, QuitState::Now);
    console.keys("<C-c>");
    assert_eq!(console.model.leave, QuitState::Now);
}
