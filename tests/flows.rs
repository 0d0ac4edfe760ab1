//! Flows: a scenario and keys in, a picture and effects out. What an on-call engineer does at 03:00.

use console::dialog::Dialog;
use console::model::QuitState;
use console::msg::{Msg, PlanDialogResponse};
use console::place::{ConsolePage, ScreenId};
use console::texts::{
    DATABASE_LOST_BANNER, PASTE_DISABLED_NOTICE, PHRASE_INCOMPLETE_HINT, TYPED_TOO_FAST_NOTICE,
    WILL_NOT_HAPPEN_HEADING,
};
use console::world::latest_poll::DataFreshness;
use console::{Effect, WriteMode, update};
use guard::log::Outcome;
use guard::plan::PLAN_EXPIRED_MESSAGE;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{Key, LogId, RecordId, Version};
use payments::rule::{RuleState, Severity};
use payments::time::Seconds;

use crate::support::console::Console;
use crate::support::rendered::{draw, has_text, words};
use crate::support::scenario::{calm, incident, stuck_records};

fn rendered(console: &Console) -> String {
    words(&draw(&console.model, 100, 40, console.now))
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
fn shows_not(console: &Console, text: &str) {
    let rendered = rendered(console);
    assert!(
        !has_text(&rendered, text),
        "should not be on screen: {text:?}\n{rendered}"
    );
}

/// Up to the phrase step of a resume of the oldest stuck record.
fn at_the_phrase() -> Console {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>alar<Enter>");
    console
        .write("look-up shows it captured once")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
}

const PHRASE: &str = "prod shop-eu 7Q4K91 EUR 128.40";

#[test]
fn the_main_job_from_the_first_sentence_to_read_back() {
    let mut console = Console::showing(incident());
    shows(
        &console,
        "!! 9 PAYMENTS STUCK    Customers may have been charged. Retries get 409.",
    );
    shows(
        &console,
        "EUR 1,086.70    since 13:41:17Z (22 min)    5 of them in the last 10 min",
    );
    console.keys("2");
    shows(&console, "9 STUCK    EUR 1,086.70");
    console.keys("<Enter>");
    shows(
        &console,
        "We asked acme-psp to charge EUR 128.40. The outcome is unknown.",
    );
    shows(&console, "NEXT  look up at the provider first");
    console.keys("al");
    assert!(console.model.dialog.is_none());
    shows(&console, "Looked up: charged but not recorded.");
    shows(
        &console,
        "NEXT  resume (press a, then r) to mark as paid with ch_77ab. No new charge.",
    );
    console.keys("ar");
    shows(&console, WILL_NOT_HAPPEN_HEADING);
    shows(&console, "WRITE (this plan only)");
    console.keys("<Enter>");
    console
        .write("look-up shows it captured once")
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
    shows(&console, "VERIFIED");
    shows(&console, "ok yes  SUCCEEDED, stored charge is");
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
        console.send(Msg::Key(console::keys::key::Chord::from_char(c)));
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
    let mut console = at_the_phrase();
    console.write(PHRASE);
    let id = stuck_records().remove(0).id;
    console
        .records
        .get_mut(&id)
        .expect("a record")
        .detail
        .record
        .attempt = Some(payments::ids::Attempt(4));
    console
        .records
        .get_mut(&id)
        .expect("a record")
        .detail
        .record
        .version = Version::new("e".repeat(64));
    let mut frozen = incident();
    frozen.db_now = Seconds(60).after(frozen.db_now);
    console.poll(frozen);
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
    shows(&console, "attempt 3 -> 4");
    shows(&console, "Press n for a new plan");
}

#[test]
fn a_plan_ends_with_its_life() {
    let mut console = at_the_phrase();
    console.write(PHRASE);
    console.wait(121);
    shows(&console, PLAN_EXPIRED_MESSAGE);
    console.poll(incident());
    console.keys("<Enter>");
    assert_eq!(console.acts, 0);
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
    shows(&console, "NOT FOUND once. A second look-up 5m00s later");
    console.keys("ar");
    shows(&console, "REFUSED.");
    assert_eq!(console.acts, 0);
}

#[test]
fn an_outcome_that_is_not_known_is_read_back_and_never_repeated() {
    let mut console = at_the_phrase();
    console.verdict = Some(Outcome::Unknown {
        why: "the connection was lost after sending".into(),
        intent: Some(LogId(9920)),
    });
    console.write(PHRASE).keys("<Enter>");
    shows(&console, "? UNKNOWN");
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
    console.keys("<Enter>ah<Enter>");
    console
        .write("lee")
        .keys("<Tab>")
        .write("two charges at the provider")
        .keys("<Enter>");
    shows(&console, "ok DONE");
    assert_eq!(console.acts, 3, "{:?}", console.effects);
}

#[test]
fn without_act_a_look_up_is_kept_for_the_session() {
    let mut console = Console::with(incident(), "dark", WriteMode::Off);
    console.keys("2<Enter>al");
    shows(&console, "not stored");
    shows(&console, "CAPTURED");
    assert_eq!((console.acts, console.lookups), (0, 1));
}

#[test]
fn a_lost_database_keeps_the_snapshot_and_says_how_old_it_is() {
    let mut console = Console::showing(incident());
    console.wait(2);
    console.fail();
    assert!(
        !matches!(
            console.model.world.data_freshness(console.now),
            DataFreshness::Lost(_)
        ),
        "one failed poll is not lost yet"
    );
    console.wait(2);
    console.fail();
    shows(&console, &format!("XX {DATABASE_LOST_BANNER}"));
    shows(&console, "as of 14:03:27Z");
    shows(&console, "9 PAYMENTS STUCK");
    shows_not(&console, "in the last");
    shows(&console, "connection refused");
    shows(&console, "next try in 4s");
    shows(&console, "r reconnect now");
    console.keys("2a");
    shows(
        &console,
        "Actions are off: the database does not respond. Nothing is queued.",
    );
    console.keys("r");
    assert_eq!(console.effects.last().map(String::as_str), Some("PollNow"));
    console.wait(3_600);
    shows(&console, DATABASE_LOST_BANNER);
    console.poll(incident());
    shows(&console, "The database is reachable again");
    shows_not(&console, "XX");
    console.keys("1");
    shows(&console, "5 of them in the last 10 min");
}

#[test]
fn a_stale_snapshot_turns_actions_off() {
    let mut console = Console::showing(incident());
    console.keys("2");
    console.wait(16);
    shows(&console, "data STALE");
    shows(&console, "as of 14:03:27Z");
}

#[test]
fn an_older_poll_never_replaces_a_newer_one() {
    let mut console = Console::showing(incident());
    console.poll(incident());
    let late = console::msg::SnapshotPollResult {
        generation: 1,
        result: Ok(std::sync::Arc::new(crate::support::scenario::calm())),
        next_try: None,
    };
    console.send(Msg::Polled(late));
    shows(&console, "9 PAYMENTS STUCK");
}

#[test]
fn pausing_holds_the_snapshot_and_turns_actions_off() {
    let mut console = Console::showing(incident());
    console.keys("2p");
    console.poll(crate::support::scenario::calm());
    shows(&console, "PAUSED");
    shows(&console, "9 STUCK");
    console.keys("a");
    shows(&console, "Actions are off while the display is paused.");
    console.keys("p");
    shows(&console, "No payments stuck.");
}

#[test]
fn filter_sort_and_history() {
    let mut console = Console::showing(incident());
    console.keys("2/at:charged<Enter>");
    shows(&console, "2 of 9");
    console.keys("/<C-u>nothing-like-it<Esc>");
    shows(&console, "2 of 9");
    console.keys("/<C-u><Enter>o");
    shows(&console, "Sort: MONEY");
    console.keys("gj<Enter>[");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::STUCK_PAYMENTS)
    );
    console.keys("]");
    assert!(matches!(console.model.place, ConsolePage::Record(..)));
    console.keys("J<Esc>5-");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::STUCK_PAYMENTS)
    );
}

#[test]
fn next_and_previous_walk_the_list_that_was_read() {
    let mut console = Console::showing(incident());
    console.keys("2<Enter>JJ");
    shows(&console, "3 of 9");
    console.keys("K");
    shows(&console, "2 of 9");
    console.keys("<Esc>");
    assert_eq!(
        console.model.selected_record_id(),
        Some(RecordId::new("shop-eu", "ord-88219-2MZ017"))
    );
}

#[test]
fn five_then_enter_opens_the_worst_rule_that_broke_though_all_held_before() {
    let mut console = Console::showing(calm());
    console.keys("5jj1");
    let mut broken = incident();
    // A lesser rule that comes first by its number does not take the headline.
    let breaches = broken.rules[2].violations().to_vec();
    let lesser = &mut broken.rules[1];
    lesser.state = RuleState::Violated {
        checked_at: console.now.0,
        breaches,
        since: console.now.0,
    };
    console.poll(broken);
    console.keys("5");
    shows(&console, "rules VIOLATED: every success has a done record");
    console.keys("<Enter>");
    shows_not(&console, "no violations to show");
    console.keys("<Enter>");
    shows(&console, "ord-88252-4QPE63");
    assert!(
        matches!(console.model.place, ConsolePage::Record(..)),
        "{:?}",
        console.model.place
    );
}

#[test]
fn a_cursor_on_a_rule_stays_where_it_was_put_while_the_screen_is_read() {
    let mut console = Console::showing(calm());
    console.keys("5jj");
    let under = console
        .screen::<console::screen::rules::RulesScreenState>(ScreenId::RULES)
        .list
        .cursor()
        .cloned();
    console.poll(incident());
    assert_eq!(
        console
            .screen::<console::screen::rules::RulesScreenState>(ScreenId::RULES)
            .list
            .cursor()
            .cloned(),
        under
    );
    // From another screen, a rule that is broken is left under the cursor, the worst or not.
    console.keys("gG").keys("1");
    let mut broken = incident();
    for report in &mut broken.rules {
        if let RuleState::Violated { .. } = report.state {
            report.rule.severity = Severity::Caution;
        }
    }
    console.poll(broken.clone());
    let first = console
        .screen::<console::screen::rules::RulesScreenState>(ScreenId::RULES)
        .list
        .cursor()
        .cloned();
    let worse = &mut broken.rules[0];
    let breaches = incident().rules[2].violations().to_vec();
    worse.state = RuleState::Violated {
        checked_at: console.now.0,
        breaches,
        since: console.now.0,
    };
    console.poll(broken);
    assert_eq!(
        console
            .screen::<console::screen::rules::RulesScreenState>(ScreenId::RULES)
            .list
            .cursor()
            .cloned(),
        first
    );
}

#[test]
fn the_command_line_opens_screens_and_records_and_nothing_else() {
    let mut console = Console::showing(incident());
    console.keys(":invariants<Enter>");
    assert_eq!(console.model.place, ConsolePage::Screen(ScreenId::RULES));
    console.keys(":open shop-eu ord-88213-7Q4K91<Enter>");
    shows(&console, "We asked acme-psp");
    console.keys(":resume shop-eu ord-88213-7Q4K91<Enter>");
    shows(&console, "There is no command :resume.");
    console.keys(":find ord_88213<Enter>");
    shows(&console, "No record matches ord_88213.");
    console.keys(":open shop-eu none<Enter>");
    shows(&console, "there is no record with this scope and key");
    assert_eq!(console.acts, 0);
}

#[test]
fn copying_says_what_and_a_list_copies_scope_and_key() {
    let mut console = Console::showing(incident());
    console.keys("y2y");
    assert!(
        console.copied[0].starts_with("prod\n!! 9 PAYMENTS STUCK"),
        "{:?}",
        console.copied
    );
    assert_eq!(console.copied[1], "shop-eu/ord-88213-7Q4K91");
}

#[test]
fn leaving_while_something_was_sent_asks_first() {
    let mut console = at_the_phrase();
    console.write(PHRASE);
    console.key(console::keys::key::Key::Enter.into());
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
fn ctrl_c_twice_leaves_and_once_does_not() {
    let mut console = Console::showing(incident());
    console.keys("<C-c>j<C-c>");
    assert_ne!(console.model.leave, QuitState::Now);
    console.keys("<C-c>");
    assert_eq!(console.model.leave, QuitState::Now);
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
        crate::support::scenario::record_facts(&odd, console.now.0),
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
        panic!("the scenario's provider has a charge")
    };
    observed[0].money.amount = 999_999;
    observed[0].money.captured = Some(999_999);
    let mut second = observed[0].clone();
    console.keys("2<Enter>al");
    shows(&console, "acme-psp has ch_77ab CAPTURED for EUR 9,999.99");
    shows_not(&console, "was charged once");
    second.provider_ref = payments::ids::ProviderRef::new("ch_77ac");
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        unreachable!()
    };
    observed.push(second);
    console.keys("al");
    shows(&console, "2 charges that moved money.");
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
