//! The overview and `check` never report that all is well while something is not known.

use console::WriteMode;
use monitor::alarm::{self, AlarmThresholds, Level};
use monitor::snapshot::{DataWarning, Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::money::MoneyAtRisk;
use payments::time::Seconds;
use reconcile::rule::RuleState;

use crate::support::alarms::{assess, line};
use crate::support::console::Console;
use crate::support::rendered::{draw, words};
use crate::support::samples::{healthy, incident};

/// The first screen at 80x24.
fn screen(snapshot: Snapshot) -> String {
    shown(&Console::with(snapshot, "dark", WriteMode::On))
}

fn shown(console: &Console) -> String {
    words(&draw(&console.model, 80, 24, console.now))
}

/// A way in which a question is left without an answer, and the words that say so.
type MissingAnswer = (&'static str, fn(&mut Snapshot));

const SILENCES: &[MissingAnswer] = &[
    ("The signal counts", |s| s.signals = slow()),
    ("The list of stuck records", |s| s.stuck = slow().into()),
    ("The list of unknown payments", |s| {
        s.unknown = slow().into();
    }),
    ("The responses per minute", |s| s.rates = slow()),
    ("The calls to providers", |s| s.providers = slow()),
    ("The recoverer's status", |s| s.recoverer = slow()),
    ("The clients that get 409 and 422", |s| s.offenders = slow()),
    ("The recent changes", |s| s.changes = slow()),
    ("The audit log", |s| s.log = slow()),
    ("The escalated records", |s| s.escalated = slow()),
    ("The approval requests", |s| s.approvals = slow()),
    ("The decisions for the service", |s| s.resumes = slow()),
    ("The settlement reports", |s| s.reconciliation = slow()),
    ("Rule I1", |s| {
        s.rules[0].state = RuleState::NotKnown {
            why: "not checked yet".to_owned(),
        }
    }),
];

fn slow<T>() -> DatabaseQueryOutcome<T> {
    DatabaseQueryOutcome::not_known("no answer within the time limit")
}

fn without(signal: Signal) -> Snapshot {
    let mut snapshot = healthy();
    let pulses = snapshot
        .signals
        .value()
        .unwrap()
        .iter()
        .filter(|pulse| pulse.signal != signal)
        .cloned()
        .collect();
    snapshot.signals = DatabaseQueryOutcome::known(pulses, snapshot.db_now);
    snapshot
}

#[test]
fn a_good_day_is_ok_and_says_what_that_rests_on() {
    assert_eq!(
        assess(&healthy()).level,
        Level::Ok,
        "{:?}",
        assess(&healthy()).alarms
    );
    let count = healthy().rules.len();
    assert_eq!(
        line(&healthy()),
        format!(
            "OK: Nothing stuck, nothing unknown; {count} rules were checked, with no violations."
        )
    );
}

#[test]
fn what_is_normal_is_not_called_nothing() {
    let normals: AlarmThresholds = [("stuck".to_owned(), 9), ("unknown".to_owned(), 6)]
        .into_iter()
        .collect();
    let snapshot = Snapshot {
        signals: incident().signals,
        ..healthy()
    };
    let healthy = alarm::compute_alarms_for_snapshot(&snapshot, &normals).all_clear;
    assert!(
        healthy.starts_with("The number of stuck or unknown payments is within the normal limits"),
        "{healthy}"
    );
}

#[test]
fn one_query_without_an_answer_is_enough() {
    for (words, silence) in SILENCES {
        let mut snapshot = healthy();
        silence(&mut snapshot);
        assert_eq!(assess(&snapshot).level, Level::NotKnown, "{words}");
        assert!(
            line(&snapshot).starts_with(&format!("NOT KNOWN: {words}")),
            "{}",
            line(&snapshot)
        );
        let screen = screen(snapshot);
        assert!(
            screen.contains("─ ? NOT KNOWN ") && screen.contains(&format!("{words} NOT KNOWN")),
            "{words}: {screen}"
        );
    }
}

#[test]
fn a_signal_without_a_row_is_not_known_unless_there_is_no_table_for_it() {
    for signal in Signal::ALL
        .into_iter()
        .filter(|signal| *signal != Signal::Xmin)
    {
        let mut snapshot = without(signal);
        assert_eq!(assess(&snapshot).level, Level::NotKnown, "{signal:?}");
        assert!(
            line(&snapshot).contains(signal.title()),
            "{}",
            line(&snapshot)
        );
        snapshot
            .signals_off
            .insert(signal, "there is no such table".to_owned());
        assert_eq!(assess(&snapshot).level, Level::Ok, "{signal:?} is off");
    }
}

#[test]
fn what_this_schema_cannot_answer_does_not_keep_it_from_being_good() {
    let mut snapshot = healthy();
    snapshot.providers =
        DatabaseQueryOutcome::disabled_for_schema("calls to providers are not kept");
    snapshot.reconciliation = DatabaseQueryOutcome::disabled_for_schema("there are no payments");
    snapshot.rules[0].state = RuleState::Off {
        why: "there is no outbox".to_owned(),
    };
    let held = snapshot.rules.len() - 1;
    assert!(line(&snapshot).starts_with("OK: "), "{}", line(&snapshot));
    assert!(
        line(&snapshot).contains(&format!("{held} rules")),
        "{}",
        line(&snapshot)
    );
    assert!(!screen(snapshot).contains("NOT KNOWN"));
}

#[test]
fn approvals_that_are_off_are_not_called_not_known() {
    let audit = |approvals| {
        Console::with(
            Snapshot {
                approvals,
                ..healthy()
            },
            "dark",
            WriteMode::On,
        )
        .keys("8")
        .words()
    };
    assert!(audit(slow()).contains("pending approval requests"));
    assert!(
        !audit(DatabaseQueryOutcome::disabled_for_schema(
            "nothing is decided on Citus"
        ))
        .contains("NOT KNOWN")
    );
}

#[test]
fn what_a_list_shows_is_an_alarm_though_nobody_could_count() {
    let snapshot = Snapshot {
        signals: slow(),
        at_risk: None,
        ..incident()
    };
    let listed = snapshot.stuck.value().unwrap().len();
    let assessment = assess(&snapshot);
    assert_eq!(assessment.level, Level::Critical);
    let stuck = assessment
        .alarms
        .iter()
        .find(|alarm| alarm.signal == Some(Signal::Stuck))
        .unwrap();
    assert!(
        stuck.what.starts_with(&format!("{listed}+ records stuck")),
        "{}",
        stuck.what
    );
    assert!(
        line(&snapshot).contains("At risk at least EUR"),
        "{}",
        line(&snapshot)
    );
}

#[test]
fn the_money_at_risk_is_everybodys_and_names_what_has_no_amount() {
    let mut snapshot = incident();
    let unknown = assess(&snapshot).alarms[0].money.to_string();
    let all = snapshot.at_risk.clone().unwrap();
    assert_ne!(unknown, all.to_string());
    assert!(
        line(&snapshot).contains(&format!("At risk {all}")),
        "{}",
        line(&snapshot)
    );
    snapshot.at_risk = Some(MoneyAtRisk { unpriced: 3, ..all });
    assert!(screen(snapshot).contains(" and 3 of unknown amount"));
}

#[test]
fn old_good_news_is_no_news() {
    let mut console = Console::with(healthy(), "dark", WriteMode::On);
    console.wait(40);
    let old = shown(&console);
    assert!(
        old.contains("─ ? NOT KNOWN ")
            && old.contains("The data is not current. At 14:03:27Z: Nothing stuck"),
        "{old}"
    );
    assert!(!old.contains(" ok "), "{old}");
}

#[test]
fn a_standby_that_is_behind_is_as_old_as_its_data() {
    let warning = DataWarning {
        what: "The last 31s are NOT KNOWN: behind.".to_owned(),
        next: "Ask the primary.".to_owned(),
    };
    let late = Snapshot {
        behind: Seconds(31),
        warnings: vec![warning],
        ..healthy()
    };
    assert_eq!(assess(&late).level, Level::NotKnown);
    for list in ["2", "3"] {
        let mut console = Console::with(late.clone(), "dark", WriteMode::On);
        console.keys(list);
        let list = shown(&console);
        assert!(
            list.contains(" ? No records are visible")
                && !list.split_whitespace().any(|word| word == "ok"),
            "{list}"
        );
    }
    let screen = screen(late);
    assert!(
        screen.contains("The last 31s are NOT KNOWN") && screen.contains("31s"),
        "{screen}"
    );
    assert!(!screen.contains("ok   "), "{screen}");
}
