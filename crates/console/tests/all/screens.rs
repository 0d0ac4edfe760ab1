//! Snapshots of every screen and dialog, at every size, in every theme; the same words in all.
//!
//! A file for each example: 80x24 with its styles, then wide. The main ones also in the other looks.
//! After a wanted change: `INSTA_UPDATE=always cargo test -p unstuck-console`.

use console::{Msg, WriteMode};
use controls::team::{ConsoleUserRole, TeamSettings};
use guard::approval::ApprovalState;
use guard::log::Outcome;
use guard::saved_plan::PlanStepStatus;
use monitor::snapshot::{DataWarning, Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::{AbsenceCertainty, LookupOutcome};
use payments::ids::{Key, LogId, ProviderName, Scope, Version};
use payments::payment::PaymentStatus;
use payments::record::{RecordStatus, RecoveryPoint};
use payments::time::Seconds;
use proptest::prelude::*;
use ratatui::buffer::Buffer;
use reconcile::rule::{RuleState, RuleViolation};
use reconcile::settlement::Reconciliation;
use safetext::glyphs::ascii_replacement;
use unicode_width::UnicodeWidthChar as _;

use crate::support::approval;
use crate::support::console::Console;
use crate::support::rendered::{draw, rendered, words};
use crate::support::samples::{
    self, healthy, hostile, incident, nothing_known, record, record_facts,
};
use crate::{bulk, drill, ticket};

const REASON: &str = "lookup shows it captured once";

/// Name, how to get there.
type Example = (&'static str, fn(&str) -> Console);

fn at(look: &str, keys: &str) -> Console {
    let mut console = Console::with(incident(), look, WriteMode::On);
    console.keys(keys);
    console
}

fn looked_up(look: &str, more: &str) -> Console {
    let mut console = at(look, "2<Enter>al");
    console.keys(more);
    console
}

fn confirmed(look: &str, verdict: Option<Outcome>) -> Console {
    let mut console = looked_up(look, "ar<Enter>");
    console.verdict = verdict;
    console
        .write(REASON)
        .keys("<Tab>")
        .write("INC-2291")
        .keys("<Enter>")
        .write("prod shop-eu 7Q4K91 EUR 128.40");
    console.keys("<Enter>");
    console
}

fn lost(look: &str, keys: &str) -> Console {
    let mut console = at(look, "");
    console.wait(5);
    console.fail();
    console.wait(4);
    console.fail();
    console.wait(30);
    console.keys(keys);
    console
}

/// A record that is done, and that I3 names.
fn done(look: &str, payment: PaymentStatus) -> Console {
    let mut console = Console::with(incident(), look, WriteMode::On);
    let mut record = record(
        "shop-eu",
        "ord-88252-4QPE63",
        "ord_88252",
        7_500,
        517,
        RecoveryPoint::Done,
    );
    (record.status, record.payment_status) = (RecordStatus::Done, Some(payment));
    let at = console.now.0;
    console
        .records
        .insert(record.id.clone(), record_facts(&record, at));
    console.keys(":open shop-eu ord-88252-4QPE63<Enter>");
    console
}

/// The kiosk's 422 are our own fault: the same request was refused as another one.
fn refused_retries() -> Snapshot {
    let mut snapshot = incident();
    let at = snapshot.db_now;
    let breach = RuleViolation {
        scope: Some(Scope::new("kiosk")),
        key: Some(Key::new("ord-77000")),
        order: None,
        payment: None,
        reference: None,
        money: None,
        at: Some(at),
        detail: "7 refused with 422, last by pod-a".into(),
    };
    let mut report = snapshot.rules[0].clone();
    report.rule.id = "I15".into();
    report.rule.sentence = "no honest retry is refused".into();
    report.state = RuleState::Violated {
        checked_at: at,
        breaches: vec![breach],
        since: at,
    };
    snapshot.rules.push(report);
    snapshot
}

fn late_standby() -> Snapshot {
    let what =
        "The last 45 s are NOT KNOWN: this standby shows its primary as it was at 14:02:46Z."
            .to_owned();
    let next = "Ask the primary, or find out why its changes do not arrive.".to_owned();
    Snapshot {
        behind: Seconds(45),
        warnings: vec![DataWarning { what, next }],
        ..healthy()
    }
}

/// Another database shares the provider, and does not answer.
fn with_an_unreachable_database() -> Snapshot {
    let (mut snapshot, why) = (
        healthy(),
        "charges that may be of us, whose database cannot be read",
    );
    let status = reconcile::LiveReconciliationStatus::Partial {
        why: why.to_owned(),
    };
    let provider = payments::ids::ProviderName::new("acme-psp");
    snapshot.live =
        vec![reconcile::LiveReconciliationSummary::without_reconciliation(provider, status)];
    let unfinished = reconcile::PartialReconciliationPolicy::HoldsSoFar;
    let rules = reconcile::reconciliation_rule_reports(&snapshot.live, unfinished, snapshot.db_now);
    snapshot.rules.extend(rules);
    snapshot
}

/// What most teams have: a table of payments, and nothing beside it.
fn payments_only() -> Snapshot {
    fn off<T>() -> DatabaseQueryOutcome<T> {
        DatabaseQueryOutcome::Off {
            why: "no table is mapped".to_owned(),
        }
    }
    let mut snapshot = Snapshot {
        stuck: off().into(),
        rates: off(),
        offenders: off(),
        providers: off(),
        recoverer: off(),
        changes: off(),
        reconciliation: off(),
        rules: Vec::new(),
        ..incident()
    };
    for signal in [
        Signal::Stuck,
        Signal::Outbox,
        Signal::Webhooks,
        Signal::Escalated,
    ] {
        snapshot
            .signals_off
            .insert(signal, "no table is mapped".to_owned());
        if let DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.signals {
            value.retain(|pulse| pulse.signal != signal);
        }
    }
    Snapshot {
        at_risk: None,
        ..snapshot
    }
}

const EXAMPLES: &[Example] = &[
    ("waiting for the first poll", |look| {
        Console::blank(look, WriteMode::On)
    }),
    ("overview", |look| at(look, "")),
    ("overview on a good day", |look| {
        Console::with(healthy(), look, WriteMode::On)
    }),
    ("overview, nothing known", |look| {
        Console::with(nothing_known(), look, WriteMode::Off)
    }),
    ("stuck", |look| at(look, "2jj")),
    ("stuck, hostile text", |look| {
        let mut console = Console::with(hostile(), look, WriteMode::On);
        console.keys("2");
        console
    }),
    ("stuck, new arrived, times as UTC", |look| {
        let mut console = at(look, "2jjz");
        console.poll(hostile());
        console
    }),
    ("unknown, by money", |look| at(look, "3o")),
    ("conflicts", |look| at(look, "4")),
    ("conflicts, an honest retry was refused", |look| {
        let mut console = Console::with(refused_retries(), look, WriteMode::On);
        console.keys("4");
        console
    }),
    ("invariants, rows", |look| at(look, "5<Enter>j")),
    ("reconciliation", |look| at(look, "6jj")),
    ("reconciliation, hostile text", |look| {
        let mut console = Console::with(hostile(), look, WriteMode::On);
        console.keys("6G");
        console
    }),
    ("reconciliation, no report", |look| {
        let mut snapshot = incident();
        snapshot.reconciliation =
            DatabaseQueryOutcome::known(Reconciliation::default(), snapshot.db_now);
        let mut console = Console::with(snapshot, look, WriteMode::On);
        console.keys("6");
        console
    }),
    ("reconciliation, no breaks", |look| {
        let mut console = Console::with(healthy(), look, WriteMode::On);
        console.keys("6");
        console
    }),
    ("reconciliation, not known", |look| {
        let mut console = Console::with(nothing_known(), look, WriteMode::Off);
        console.keys("6");
        console
    }),
    ("audit", |look| at(look, "8jj")),
    ("record", |look| at(look, "2<Enter>")),
    ("record, after a lookup", |look| looked_up(look, "")),
    ("record, hostile text", |look| {
        let mut console = Console::with(hostile(), look, WriteMode::On);
        console.keys("2j<Enter>");
        console
    }),
    ("record, done and named by a broken rule", |look| {
        done(look, PaymentStatus::Failed)
    }),
    ("record, done and a payment left over", |look| {
        done(look, PaymentStatus::Pending)
    }),
    ("record, not there", |look| {
        at(look, ":open shop-eu none<Enter>")
    }),
    ("record, raw", |look| at(look, "2<Enter>t")),
    ("ticket, nothing asked", |look| at(look, "7")),
    ("ticket, a sentence in the box", |look| {
        let mut console = at(look, "7");
        console.send(Msg::Paste(
            "Hello, I was charged twice for ord_88213,\nEUR 128.40 each. Please help! Dana".into(),
        ));
        console
    }),
    ("ticket, nothing found", |look| at(look, "7/ord_1<Enter>")),
    ("ticket, nothing found on a late standby", |look| {
        let mut console = Console::with(late_standby(), look, WriteMode::On);
        console.keys("7/ord_1<Enter>");
        console
    }),
    ("ticket, several found", |look| ticket::several(look)),
    ("ticket, charged twice", |look| {
        ticket::answered(look, "twice")
    }),
    ("ticket, one charge and a hold", |look| {
        ticket::answered(look, "hold")
    }),
    ("ticket, not known", |look| {
        ticket::answered(look, "contradiction")
    }),
    ("ticket, the provider was not asked", |look| {
        ticket::not_asked(look)
    }),
    ("ticket, scrolled", |look| {
        let mut console = ticket::answered(look, "hold");
        console.keys("jjjjjjjj");
        console
    }),
    ("ticket, who else", |look| {
        let mut console = ticket::answered(look, "twice");
        console.keys("wwj");
        console
    }),
    ("ticket, hostile text", |look| ticket::hostile(look)),
    ("report summary", |look| at(look, "e")),
    ("menu", |look| at(look, "2<Enter>a")),
    ("menu without --act", |look| {
        let mut console = Console::with(incident(), look, WriteMode::Off);
        console.keys("2a");
        console
    }),
    ("lookup: plan", |look| at(look, "2al")),
    ("lookup: result", |look| at(look, "2<Enter>al")),
    ("lookup: not found", |look| {
        let mut console = at(look, "2<Enter>al");
        console.provider = LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why: "no charge with this key".into(),
        };
        console.keys("<Enter>");
        console
    }),
    ("resume: plan", |look| looked_up(look, "ar")),
    ("resume: refused after one empty lookup", |look| {
        let mut console = at(look, "2");
        console.provider = LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why: "no charge with this key".into(),
        };
        console.keys("ar");
        console
    }),
    ("resume: reason not enough", |look| {
        let mut console = looked_up(look, "ar<Enter>");
        console
            .write("fix")
            .keys("<Tab>")
            .write("INC-2291")
            .keys("<Enter>");
        console
    }),
    ("resume: phrase", |look| {
        let mut console = looked_up(look, "ar<Enter>");
        console
            .write(REASON)
            .keys("<Tab>")
            .write("INC-2291")
            .keys("<Enter>")
            .write("prod shop-eu 7Q4K");
        console
    }),
    ("resume: done", |look| confirmed(look, None)),
    ("resume: outcome unknown", |look| {
        confirmed(
            look,
            Some(Outcome::Unknown {
                why: "the connection was lost after sending".into(),
                intent: Some(LogId(9916)),
            }),
        )
    }),
    ("resume: conflict", |look| {
        confirmed(
            look,
            Some(Outcome::Conflict {
                why: "attempt is 4, the plan saw 3.".into(),
            }),
        )
    }),
    ("resume: a newer version while reading", |look| {
        let mut console = looked_up(look, "ar<Enter>");
        let mut snapshot = incident();
        if let DatabaseQueryOutcome::Known { value, .. } =
            std::sync::Arc::make_mut(&mut snapshot.stuck)
        {
            value[0].version = Version::new("e".repeat(64));
        }
        console.poll(snapshot);
        console
    }),
    ("resume: a second person is needed", |look| {
        let mut console = approval::looked_up(look);
        console.keys("2<Enter>ar");
        console
    }),
    ("second person: what goes to them", approval::about_to_ask),
    ("second person: asked", approval::result_of_asking),
    ("record, asked for", |look| {
        let mut console = approval::asked(look);
        console.keys("2<Enter>");
        console
    }),
    ("overview, a plan waits", |look| {
        let mut console = approval::asked(look);
        approval::log_in_as(&mut console, "lee");
        console
    }),
    ("audit, a plan waits", |look| {
        let mut console = approval::asked(look);
        approval::log_in_as(&mut console, "lee");
        console.keys("8");
        console
    }),
    ("resume: it waits", |look| {
        let mut console = approval::asked(look);
        console.keys("2<Enter>ar");
        console
    }),
    ("resume: it was refused", |look| {
        approval::came_to(look, ApprovalState::Refused)
    }),
    ("request: after a lookup", approval::reads_it),
    ("request: approve", |look| {
        let mut console = approval::reads_it(look);
        console.keys("A").write("approve prod shop");
        console
    }),
    ("request: approved", |look| {
        let mut console = approval::reads_it(look);
        console
            .keys("A")
            .write(&format!("approve {}", approval::PHRASE))
            .keys("<Enter>");
        console
    }),
    ("request: refuse", |look| {
        let mut console = approval::reads_it(look);
        console.keys("R").write("ask the customer");
        console
    }),
    ("request: one's own, taken back", |look| {
        let mut console = approval::asked(look);
        console.keys("8<Enter>w<Enter>");
        console
    }),
    ("request: hostile text", approval::hostile_request),
    ("request: a retry", |look| {
        let mut console = approval::asked_to_retry();
        console.model.data.setup.look = samples::look(look);
        approval::log_in_as(&mut console, "lee");
        console.keys("8<Enter>");
        console
    }),
    ("resume: a retry is approved", |look| {
        let mut console = approval::asked_to_retry();
        approval::meanwhile_lee(&mut console, approval::APPROVE);
        console.model.data.setup.look = samples::look(look);
        console
    }),
    ("resume: approved", |look| {
        let mut console = approval::approved(look);
        console.keys("2<Enter>ar");
        console
    }),
    ("break glass", |look| {
        let mut console = approval::unanswered(look);
        console
            .keys("b")
            .write("INC-7")
            .keys("<Tab>")
            .write("fix")
            .keys("<Enter>");
        console
    }),
    ("escalate: words", |look| {
        let mut console = at(look, "2ah");
        console
            .write("lee")
            .keys("<Tab>")
            .write("two charges at the provider");
        console
    }),
    ("stuck, marked, one changed since", |look| {
        let mut console = at(look, "2 jj j ");
        let mut snapshot = incident();
        if let DatabaseQueryOutcome::Known { value, .. } =
            std::sync::Arc::make_mut(&mut snapshot.stuck)
        {
            value[2].version = Version::new("e".repeat(64));
        }
        console.poll(snapshot);
        console
    }),
    ("unknown, marked, some hidden", |look| {
        at(look, "2 G 3/shop-uk<Enter>")
    }),
    ("marked: menu", |look| at(look, "2 j a")),
    ("marked: menu without --act", |look| {
        let mut console = Console::with(incident(), look, WriteMode::Off);
        console.keys("2 j a");
        console
    }),
    ("marked: lookups, plan", |look| at(look, "2 j al")),
    ("marked: lookups, result", bulk::looked_up),
    ("marked: resume, plan", bulk::planned),
    ("marked: resume, none can be", bulk::nothing_to_plan),
    ("marked: resume, reason", |look| {
        let mut console = bulk::planned(look);
        console
            .keys("<Enter>")
            .write("fix")
            .keys("<Tab>")
            .write("INC-2291")
            .keys("<Enter>");
        console
    }),
    ("marked: resume, to be typed", |look| {
        let mut console = bulk::at_the_phrase(look);
        console.write("prod 3 EUR");
        console
    }),
    ("marked: running", bulk::running),
    ("marked: sent, asked to leave", |look| {
        let mut console = bulk::running(look);
        console.keys("<Esc><Esc>");
        console
    }),
    ("marked: stopped", |look| {
        let mut console = bulk::running(look);
        bulk::end_run(
            &mut console,
            [
                PlanStepStatus::Done,
                PlanStepStatus::NotKnown,
                PlanStepStatus::NotAttempted,
            ],
        );
        console
    }),
    ("marked: done", |look| {
        let mut console = bulk::running(look);
        bulk::end_run(&mut console, [PlanStepStatus::Done; 3]);
        console
    }),
    ("no delete", |look| at(look, "2<Del>")),
    ("no delete, the second time", |look| {
        at(look, "2<Del><Esc>D")
    }),
    ("help", |look| at(look, "2?")),
    ("help, searched", |look| at(look, "2?/export<Enter>")),
    ("overview, payments only", |look| {
        Console::with(payments_only(), look, WriteMode::Off)
    }),
    ("overview on a late standby", |look| {
        Console::with(late_standby(), look, WriteMode::On)
    }),
    ("overview beside a silent database", |look| {
        Console::with(with_an_unreachable_database(), look, WriteMode::On)
    }),
    ("ticket, for support", |look| {
        Console::for_team(
            TeamSettings {
                seat: ConsoleUserRole::Support,
                ..TeamSettings::default()
            },
            look,
        )
    }),
    ("drill", |look| {
        let mut console = drill::finishing();
        console.model.data.setup.look = samples::look(look);
        console
    }),
    ("sql", |look| at(look, "2s")),
    ("filter", |look| at(look, "2/at:charged !9TT")),
    ("command line", |look| at(look, ":open shop-eu ord")),
    ("stale", |look| {
        let mut console = at(look, "2");
        console.wait(22);
        console
    }),
    ("paused", |look| at(look, "2p")),
    ("lost", |look| lost(look, "")),
    ("lost, stuck, an action asked for", |look| lost(look, "2a")),
];

fn examples(look: &str, width: u16, height: u16) -> impl Iterator<Item = (&'static str, Console)> {
    let look = look.to_owned();
    EXAMPLES.iter().map(move |(name, build)| {
        let mut console = build(&look);
        console.send(Msg::Resized(width, height));
        (*name, console)
    })
}

/// The examples whose picture is kept in every look.
const MAIN: [&str; 9] = [
    "overview",
    "overview on a good day",
    "overview, payments only",
    "stuck",
    "record",
    "ticket, charged twice",
    "resume: plan",
    "drill",
    "lost",
];

fn check(name: &str, mut console: Console) {
    console.send(Msg::Resized(80, 24));
    let small = rendered(&console.model, 80, 24, console.now);
    console.send(Msg::Resized(130, 36));
    let text = format!(
        "{small}\n{}",
        words(&draw(&console.model, 130, 36, console.now))
    );
    let name: Vec<&str> = name
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true, snapshot_path => "snapshots/screens" }, {
        insta::assert_snapshot!(name.join("_"), text);
    });
}

#[test]
fn every_scene_looks_as_it_did() {
    for (name, build) in EXAMPLES {
        check(name, build("dark"));
    }
}

#[test]
fn the_main_scenes_look_as_they_did_in_the_other_looks() {
    for name in MAIN {
        let (_, build) = EXAMPLES
            .iter()
            .find(|(example, _)| *example == name)
            .unwrap();
        for look in ["light", "mono", "ascii"] {
            check(&format!("{name} in {look}"), build(look));
        }
    }
}

/// Replaces the chart's amber and red keys with the signs that stand for them where there is no colour.
fn without_colour_key(screen: &str) -> String {
    screen.replace("■ failed  ■", "x failed  !")
}

#[test]
fn every_theme_says_the_same_words() {
    let output = |(name, console): (_, Console)| {
        (
            name,
            without_colour_key(&words(&draw(&console.model, 130, 36, console.now))),
        )
    };
    for theme in ["light", "mono"] {
        for (other, dark) in examples(theme, 130, 36).zip(examples("dark", 130, 36)) {
            assert_eq!(output(other), output(dark), "{theme}");
        }
    }
}

#[test]
fn ascii_says_the_same_words() {
    for ((name, ascii), (_, dark)) in examples("ascii", 80, 24).zip(examples("dark", 80, 24)) {
        if name.contains("hostile") || name.contains("new arrived") || name.contains("raw") {
            continue;
        }
        let dark = without_colour_key(&words(&draw(&dark.model, 80, 24, dark.now)));
        let wanted: String = dark
            .chars()
            .map(|c| {
                if c.is_ascii() {
                    c
                } else {
                    ascii_replacement(c).unwrap_or('?')
                }
            })
            .collect();
        assert_eq!(
            words(&draw(&ascii.model, 80, 24, ascii.now)),
            wanted,
            "{name}"
        );
    }
}

/// No control, no direction override, no zero-width or tag character in any cell.
#[track_caller]
fn assert_visible(buffer: &Buffer, name: &str) {
    for cell in buffer.content() {
        for c in cell.symbol().chars() {
            assert!(!c.is_control() && c.width().is_some(), "{name}: {c:?}");
            let hides = [
                '\u{200b}'..='\u{200f}',
                '\u{2028}'..='\u{202e}',
                '\u{e0000}'..='\u{e007f}',
            ];
            assert!(
                !hides.iter().any(|range| range.contains(&c)),
                "{name}: {c:?}"
            );
        }
    }
}

#[test]
fn every_size_draws_and_no_cell_is_active_or_invisible() {
    for (width, height) in [
        (0, 0),
        (1, 1),
        (10, 3),
        (20, 5),
        (40, 10),
        (60, 20),
        (79, 24),
        (80, 23),
        (119, 30),
        (120, 24),
        (200, 60),
    ] {
        for look in ["dark", "ascii"] {
            for (name, console) in examples(look, width, height) {
                let buffer = draw(&console.model, width, height, console.now);
                assert_visible(&buffer, name);
                assert!(
                    look == "dark" || buffer.content().iter().all(|cell| cell.symbol().is_ascii()),
                    "{name}"
                );
            }
        }
    }
}

#[test]
fn the_screen_is_the_same_twice() {
    for ((name, first), (_, second)) in examples("dark", 80, 24).zip(examples("dark", 80, 24)) {
        assert_eq!(
            draw(&first.model, 80, 24, first.now),
            draw(&second.model, 80, 24, second.now),
            "{name}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    /// Whatever a database says: no frame breaks, nothing active or invisible reaches a cell.
    #[test]
    fn any_text_can_be_drawn(scope in "\\PC{0,30}|.{0,30}", key in ".{0,60}|[\u{1b}\u{7}\u{200b}-\u{202e}a-f]{0,60}", order in ".{0,200}", width in 1u16..150, height in 1u16..50) {
        let mut snapshot = incident();
        let mut odd = record(&scope, &key, &order, 12_840, 1_330, RecoveryPoint::Unrecognised(order.clone()));
        odd.provider = Some(ProviderName::new(&key));
        let mut console = Console::showing(incident());
        console.records.insert(odd.id.clone(), record_facts(&odd, console.now.0));
        snapshot.stuck = DatabaseQueryOutcome::known(vec![odd], console.now.0).into();
        console.poll(snapshot);
        console.send(Msg::Resized(width, height));
        for keys in ["2", "<Enter>", "t", "ta", "l", "<Esc>", "<Del>"] {
            console.keys(keys);
            assert_visible(&draw(&console.model, width, height, console.now), keys);
        }
    }
}
