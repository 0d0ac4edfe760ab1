//! Drills: what the coach says, what the clock counts, and what the debrief tells, from the model alone.

use console::data::ApproverConsoleAvailability;
use console::data::lesson::{
    DrillListEntry, Escalation, IncidentDetectionRule, PracticeDrillCatalogue, PracticeDrillGuide,
};
use console::drill::{Drill, debrief};
use console::msg::{Msg, ReportStatus};
use console::navigation::ScreenId;
use console::screen::overview::next_step::suggest_next_action;
use console::{Model, WriteMode};
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::{AbsenceCertainty, LookupOutcome};

use crate::support::console::Console;
use crate::support::recorded::RecordedConsole;
use crate::support::rendered::{draw, words};
use crate::support::samples::{facts, healthy, hostile, incident, look, setup};

const PHRASE: &str = "prod shop-eu 7Q4K91 EUR 128.40";

fn lesson() -> PracticeDrillGuide {
    let words = |all: &[&str]| all.iter().map(|one| (*one).to_owned()).collect();
    PracticeDrillGuide {
        name: "oom-kill".into(),
        sentence: "pod-b was killed after the provider had charged.".into(),
        must_see: words(&["six stuck records, most at provider_called"]),
        should_do: words(&["look up each record and adopt the charge"]),
        must_not: words(&["free a record by removing it: the retry would charge again"]),
        caught_by: vec![IncidentDetectionRule {
            rule: "I5".into(),
            when: "It fires once somebody removes one.".into(),
        }],
        escalation: None,
    }
}

fn practice(lesson: Option<PracticeDrillGuide>) -> PracticeDrillCatalogue {
    let offer = |name: &str, sentence: &str| DrillListEntry {
        name: name.into(),
        sentence: sentence.into(),
    };
    let drills = vec![
        offer("oom-kill", "A pod died after the provider had charged."),
        offer(
            "slow-provider",
            "The provider answers more slowly than the service waits; payments turn UNKNOWN.",
        ),
    ];
    PracticeDrillCatalogue {
        drills,
        program: "unstuck".into(),
        lesson,
    }
}

/// A console with a drill, that has seen nothing yet.
fn started(lesson: PracticeDrillGuide) -> Console {
    let mut console = Console::blank("dark", WriteMode::On);
    console.model = Model::new(console::ConsoleSettings {
        practice: practice(Some(lesson)),
        second: ApproverConsoleAvailability::Free("unstuck demo --join DIR".into()),
        ..setup(look("dark"), WriteMode::On)
    });
    console.send(Msg::Connected(Box::new(facts())));
    console
}

/// Five calm seconds, then the incident.
pub fn finishing() -> Console {
    let mut console = started(lesson());
    console.poll(healthy());
    console.wait(5);
    console.poll(incident());
    console
}

/// Polls a database without an alarm, late enough to show all that the demo has played.
fn poll_after_the_incident(console: &mut Console) {
    let stuck_after = console.model.data.setup.context.policy.stuck_after;
    console.wait(stuck_after.0);
    console.poll(Snapshot {
        db_now: stuck_after.after(console.now.0),
        ..healthy()
    });
}

fn report(console: &mut Console, status: ReportStatus) {
    console.send(Msg::Reported(Some(status), "Written.".into()));
}

/// The oldest record is looked up, resumed and read back.
fn finish_the_oldest(console: &mut Console) {
    console.keys("2<Enter>alar<Enter>");
    console
        .write("lookup shows it captured once")
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>");
    console.write(PHRASE).keys("<Enter>");
}

fn drill(console: &Console) -> &Drill {
    console.model.drill.as_ref().expect("a drill")
}

/// What the coach says: the rows between COACH and the notice.
fn coach(console: &Console) -> String {
    let rendered = words(&draw(&console.model, 120, 32, console.now));
    let line = rendered
        .lines()
        .find(|line| line.contains(" COACH "))
        .map(str::trim);
    let line = line
        .unwrap_or_else(|| panic!("no coach:\n{rendered}"))
        .to_owned();
    assert!(
        line.chars().count() < 120,
        "too long for two rows at 80 columns: {line}"
    );
    line
}

#[track_caller]
fn says(console: &Console, text: &str) {
    let output = coach(console);
    assert!(
        output.contains(text),
        "the coach says {output:?}, not {text:?}"
    );
}

fn page(console: &Console) -> String {
    debrief::debrief_page(
        drill(console),
        &console.model.data,
        console.model.delete_presses,
        &[],
        console.now,
    )
    .expect("a drill")
    .to_markdown()
}

#[track_caller]
fn tells(console: &Console, text: &str) {
    let page = page(console);
    assert!(page.contains(text), "not in the debrief: {text:?}\n{page}");
}

#[test]
fn a_drill_from_the_first_calm_second_to_the_debrief() {
    let mut console = started(lesson());
    console.poll(healthy());
    console.wait(5);
    says(&console, "COACH --:--  Wait, and watch the Overview.");
    tells(&console, "No alarm was raised.");
    console.poll(incident());
    says(&console, "COACH 00:00  Press L to ask acme-psp about");
    console.wait(6);
    says(console.keys("2"), "COACH 00:06  Press 1 for the Overview");
    console.each = Some(crate::bulk::captured);
    console.keys("<Del><Esc>1L");
    says(&console, "Press F to resume");
    insta::assert_snapshot!("debrief", page(&console));
}

#[test]
fn a_drill_ends_only_with_a_closed_report_on_the_whole_incident() {
    let mut console = started(lesson());
    console.poll(healthy());
    report(&mut console, ReportStatus::Closed);
    says(&console, "The incident is still unfolding.");
    console.send(Msg::IncidentUnfolded);
    console.poll(healthy());
    says(&console, "The incident is still unfolding.");
    poll_after_the_incident(&mut console);
    says(&console, "Press e to write the incident report.");
    tells(&console, "before the incident had ended");
    report(&mut console, ReportStatus::Open);
    says(&console, "Press e to write the report again.");
    tells(&console, "The report said: NOT CLOSED.");
    report(&mut console, ReportStatus::Closed);
    says(&console, "Press q for the debrief.");
    tells(&console, "The report said: Closed.");
}

#[test]
fn a_report_alone_does_not_pass_a_drill_that_teaches_an_escalation() {
    let mut console = started(PracticeDrillGuide {
        escalation: Some(Escalation {
            screen: ScreenId::RULES,
            team: "the shipping team",
        }),
        ..lesson()
    });
    console.poll(incident());
    console.send(Msg::IncidentUnfolded);
    poll_after_the_incident(&mut console);
    report(&mut console, ReportStatus::Closed);
    says(&console, "Press 5 for the rows behind the alarm.");
    tells(&console, "Not finished. The report said Closed, because");
    tells(&console, "- escalate the fault to the shipping team");
}

#[test]
fn without_a_drill_there_is_no_coach() {
    Console::showing(incident()).shows_not("COACH");
}

#[test]
fn learn_lists_every_drill_with_its_command_and_starts_nothing() {
    for (second, drilled, says) in [
        (
            ApproverConsoleAvailability::None,
            None,
            "Start one in another terminal",
        ),
        (
            ApproverConsoleAvailability::Free("x".into()),
            None,
            "This is a demo without a coach.",
        ),
        (
            ApproverConsoleAvailability::Free("x".into()),
            Some(lesson()),
            "This is the drill oom-kill.",
        ),
    ] {
        let mut console = Console::showing(incident());
        console.model.data.setup.practice = practice(drilled);
        console.model.data.setup.second = second;
        let before = console.effects.len();
        console.keys(":learn<Enter>");
        let rendered = words(&draw(&console.model, 80, 24, console.now));
        for text in [
            says,
            "unstuck demo --drill NAME",
            "oom-kill",
            "slow-provider",
        ] {
            assert!(rendered.contains(text), "{text}\n{rendered}");
        }
        assert_eq!(console.effects.len(), before, "{:?}", console.effects);
    }
}

#[test]
fn the_clock_stands_once_the_report_says_closed() {
    let mut console = finishing();
    console.send(Msg::IncidentUnfolded);
    poll_after_the_incident(&mut console);
    report(&mut console, ReportStatus::Closed);
    poll_after_the_incident(&mut console);
    let took = drill(&console).timer_text(console.now);
    console.wait(30);
    assert_eq!(drill(&console).timer_text(console.now), took);
    tells(&console, "## Left undone\n\n- nothing\n");
}

#[test]
fn on_the_page_of_a_payment_to_decide_on_the_coach_names_its_step() {
    let mut console = finishing();
    console.provider = LookupOutcome::NotFound {
        absence: AbsenceCertainty::Consistent,
        why: "no charge with this key".into(),
    };
    says(console.keys("L"), "Press Enter to decide on");
    tells(&console, "next: open and decide");
    says(console.keys("1<Enter>"), "before the next lookup");
}

#[test]
fn on_the_overview_the_coach_repeats_its_next_step() {
    let mut console = finishing();
    console.each = Some(crate::bulk::captured);
    console.keys("L");
    let step =
        suggest_next_action(&console.model.data, &console.model.data.checklist()).expect("a step");
    assert_eq!(step.key, Some("F"));
    says(&console, &format!("Press F to {}.", step.what));
}

#[test]
fn an_intent_without_an_outcome_is_not_known_in_the_debrief() {
    let mut console = finishing();
    let intent = guard::log::LogEntry {
        action: "adopt".into(),
        result: None,
        intent: None,
        target: None,
        ..crate::support::samples::log().remove(0)
    };
    console.poll(Snapshot {
        log: DatabaseQueryOutcome::known(vec![intent], console.now.0),
        ..incident()
    });
    tells(&console, "mark as paid: NOT KNOWN");
}

#[test]
fn typed_deletes_and_pressed_ones_are_counted_and_nothing_else_is() {
    tells(
        finishing().keys("2<Del><Esc>x:delete<Enter><Esc>dd<BS>"),
        "- You tried to delete a record (attempts: 3)",
    );
}

#[test]
fn hostile_names_are_shown_and_are_not_read_as_markdown() {
    let mut console = started(PracticeDrillGuide {
        sentence: "# <b>*x*\u{202e}\u{1b}[31m".into(),
        ..lesson()
    });
    console.poll(hostile());
    console.keys("2<Enter><Del><Esc>");
    let page = page(&console);
    assert!(
        page.chars().all(|c| c == '\n' || !c.is_control()),
        "{page:?}"
    );
    assert!(
        !page.contains('\u{202e}') && page.contains("\\<b\\>\\*x\\*"),
        "{page:?}"
    );
    for (width, height) in [
        (1, 1),
        (10, 3),
        (20, 5),
        (40, 10),
        (60, 20),
        (80, 24),
        (200, 60),
    ] {
        console.send(Msg::Resized(width, height));
        for keys in ["", "jjG", "<Esc>"] {
            console.keys(keys);
            let buffer = draw(&console.model, width, height, console.now);
            assert!(
                buffer
                    .content()
                    .iter()
                    .all(|cell| !cell.symbol().chars().any(char::is_control)),
                "{width}"
            );
        }
    }
}

#[test]
fn a_small_window_keeps_its_body_and_the_coach_takes_two_rows_at_most() {
    let mut console = finishing();
    console.keys("2");
    for (width, height) in [(60, 20), (40, 12), (30, 10)] {
        console.send(Msg::Resized(width, height));
        let rendered = words(&draw(&console.model, width, height, console.now));
        assert!(rendered.contains("COACH"), "{rendered}");
        assert!(
            rendered.contains("stuck") || rendered.contains("Stuck"),
            "{rendered}"
        );
    }
}

#[test]
fn the_drill_changes_no_key_and_sends_nothing() {
    let plain = {
        let mut console = Console::with(healthy(), "dark", WriteMode::On);
        console.wait(5);
        console.poll(incident());
        finish_the_oldest(&mut console);
        console.effects
    };
    let mut console = finishing();
    finish_the_oldest(&mut console);
    assert_eq!(console.effects, plain);
}

#[test]
fn a_recorded_drill_has_its_coach() {
    let mut console = started(lesson());
    console.recorded = Some(RecordedConsole::new(&console.model));
    console.send(Msg::Resized(100, 32));
    console.send(Msg::Connected(Box::new(facts())));
    console.poll(healthy());
    console.wait(5);
    console.poll(incident());
    console.keys("2<Enter>");
    console.wait(1);
    let recorded = console.recorded.take().expect("it was filmed");
    let (shown, recording) = recorded.screenshots.last().expect("a picture");
    assert!(words(recording).contains(" COACH "));
    assert_eq!(words(recording), words(shown));
}
