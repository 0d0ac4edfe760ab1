//! Recordings show what was shown, without customers and without words that people wrote.

use chrono::TimeDelta;
use console::navigation::{ConsolePage, ScreenId};
use console::{Msg, WriteMode};
use guard::saved_plan::PlanStepStatus;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::RecordId;
use payments::record::ServiceError;
use payments::time::Now;

use crate::support::console::Console;
use crate::support::recorded::RecordedConsole;
use crate::support::rendered::words;
use crate::support::samples::{facts, incident, stuck_records};

/// The incident with people's words as a film has them: a film of it can be compared to the letter.
fn without_free_text() -> Snapshot {
    let mut snapshot = incident();
    if let DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.log {
        for entry in value {
            entry.reason = Some("xxxx-xx xxxxx xxxxxxxx xxxx".into());
        }
    }
    if let DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.escalated {
        for handed in value {
            handed.note = "xxx xxxxxxx xxxx".into();
        }
    }
    snapshot
}

/// A console that is filmed from its first moment on.
fn recorded(snapshot: Snapshot) -> Console {
    let mut console = Console::blank("dark", WriteMode::On);
    console.recorded = Some(RecordedConsole::new(&console.model));
    console.send(Msg::Resized(100, 32));
    console.send(Msg::Connected(Box::new(facts())));
    console.now = Now(console.now.0 + TimeDelta::milliseconds(700));
    console.poll(snapshot);
    console
}

const PHRASE: &str = "prod shop-eu 7Q4K91 EUR 128.40";

/// The film of a console, after a last moment.
fn recording(mut console: Console) -> RecordedConsole {
    console.wait(1);
    console.recorded.take().expect("it was filmed")
}

#[test]
fn a_recording_shows_at_every_moment_what_was_shown() {
    let mut console = recorded(without_free_text());
    console.keys("2jjG/ord_882<Enter>");
    console.keys("/<C-u>at:charged<Enter>/<C-u><Enter>oo");
    console.keys("g<Enter>ar<Esc>al");
    console.wait(3);
    console.keys("<Enter>ar<Enter>");
    console
        .write("xxxx xxxxx xx xxxxxxxx xxxx")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
        .write("pr··")
        .keys("<BS><BS>")
        .write(PHRASE.strip_prefix("pr").expect("its beginning"))
        .keys("<Enter>");
    console.wait(2);
    console.keys("<Enter><Esc>8jj1<Del><Esc>z3J:stuck<Enter>?jj<Esc>[");
    console.send(Msg::Paste("something nobody asked for".into()));
    console.fail();
    console.wait(4);
    console.fail();
    console.wait(30);
    console.keys("2a");
    console.poll(without_free_text());
    console.keys("2ao<Enter>");
    console.write("xxxxxxx xxx xxxxxxx xxx xxx").keys("<Tab>");
    console.wait(121);
    console.keys("<Esc>p");
    console.poll(without_free_text());
    console.keys("p");
    console.send(Msg::Focus);
    console.send(Msg::Resumed);
    let recording = recording(console);
    assert!(
        recording.screenshots.len() > 100,
        "{} moments",
        recording.screenshots.len()
    );
    for (shown, recorded) in &recording.screenshots {
        assert_eq!(words(recorded), words(shown));
        assert_eq!(recorded, shown, "colours too");
    }
}

#[test]
fn a_run_over_several_records_is_recorded_without_what_was_typed() {
    let mut console = recorded(incident());
    console.each = Some(crate::bulk::captured);
    console.holds_runs = true;
    console.keys("2 j j al");
    console
        .keys("<Esc>ar<Enter>")
        .write("Anna Meier called")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
        .write("hunter2")
        .keys("<C-u>")
        .write(crate::bulk::PHRASE)
        .keys("<Enter>");
    crate::bulk::end_run(&mut console, [PlanStepStatus::Done; 3]);
    assert_eq!((console.lookups, console.acts), (1, 1));
    let recording = recording(console);
    let text = recording.text();
    for word in ["Anna", "Meier", "hunter"] {
        assert!(!text.contains(word), "{word}");
    }
    let last = words(&recording.screenshots.last().expect("a picture").1);
    assert!(last.contains("ok DONE"), "{last}");
}

#[test]
fn nothing_that_was_typed_and_nobody_s_words_are_in_a_recording() {
    let mut console = recorded(incident());
    console.keys("2<Enter>alar<Enter>");
    console
        .write("Anna Meier called: charged twice")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console
        .write("hunter2")
        .keys("<C-u>")
        .write(PHRASE)
        .keys("<Enter>");
    assert_eq!(console.acts, 1, "the real console gets this far");
    console
        .keys("yy<Enter><Esc>ah")
        .write("Marguerite")
        .keys("<Tab>")
        .write("she waits for a call back");
    console.send(Msg::Paste("Anna's passport".into()));
    console
        .keys("<Esc>1")
        .write("5ecretWVY")
        .keys(":find Wilhelmine<Enter>:delete Wilhelmine<Enter><Esc>/hunter2<Enter>");
    console.send(Msg::Paste("correct horse".into()));
    console.keys("<Esc><Esc>:log<Enter>9");
    let recording = recording(console);
    let (text, real): (String, String) = (
        recording.text(),
        recording
            .screenshots
            .iter()
            .map(|(shown, _)| words(shown))
            .collect(),
    );
    // What a person typed, and the log's reasons and notes: whatever the database keeps of people's words.
    for typed in [
        "Anna",
        "Meier",
        "hunter2",
        "Marguerite",
        "call back",
        "Wilhelmine",
        "customer called",
    ] {
        assert!(real.contains(typed), "the real console shows it: {typed}");
        assert!(!text.contains(typed), "{typed}");
    }
    assert!(
        text.contains("ok DONE") && text.contains(PHRASE),
        "the film gets through the guard"
    );
}

#[test]
fn a_command_that_opens_a_record_leads_there_without_its_arguments() {
    let id = stuck_records().remove(2).id;
    let mut console = recorded(incident());
    console.keys(&format!("5:open {} {}<Enter>", id.scope, id.key));
    assert_eq!(
        console.model.place,
        ConsolePage::Purchase(id.clone(), ScreenId::RULES)
    );
    let recording = recording(console);
    let (shown, recorded) = recording.screenshots.last().expect("a picture");
    assert_eq!(words(recorded), words(shown));
}

#[test]
fn what_names_a_customer_is_masked_and_stays_the_same_thing() {
    let mut snapshot = incident();
    if let DatabaseQueryOutcome::Known { value, .. } = std::sync::Arc::make_mut(&mut snapshot.stuck)
    {
        value[0].id = RecordId::new("anna@example.org", "k-1");
        value[1].id = RecordId::new("anna@example.org", "k-2");
    }
    snapshot.recoverer = DatabaseQueryOutcome::not_known(
        "postgres://ops:hunter2@db/payments says no; card 4111 1111 1111 1111",
    );
    let mut console = recorded(snapshot);
    console.keys("21");
    let text = recording(console).text();
    for secret in ["anna@", "hunter2", "4111"] {
        assert!(!text.contains(secret), "{secret}");
    }
    assert!(
        text.matches("mail 3>").count() >= 2,
        "two records of one customer: {text}"
    );
}

#[test]
fn the_error_of_the_service_is_shown_but_not_recorded() {
    let mut records = stuck_records();
    for record in &mut records {
        record.service_error = ServiceError::parse("Meier is over the limit");
    }
    let mut snapshot = incident();
    snapshot.stuck = DatabaseQueryOutcome::known(records.clone(), snapshot.db_now).into();
    let mut console = recorded(snapshot);
    for (record, facts) in records.iter().zip(console.records.values_mut()) {
        facts
            .detail
            .record
            .service_error
            .clone_from(&record.service_error);
    }
    console.keys("2<Enter>");
    let recording = recording(console);
    let shown = words(&recording.screenshots.last().expect("a picture").0);
    assert!(shown.contains("Meier"), "{shown}");
    assert!(!recording.text().contains("Meier"));
}
