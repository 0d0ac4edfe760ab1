//! Several databases in one terminal, from the models alone.

use console::msg::SnapshotPollResult;
use console::multi_database::MultiDatabaseConsole;
use console::navigation::{ConsolePage, ScreenId};
use console::{Effect, Msg, WriteMode};
use controls::key::{Chord, Key};
use monitor::snapshot::{DataWarning, OperatorAttentionLevel, Snapshot};
use payments::money::{ExactOrCappedCount, Money, MoneyAtRisk};
use payments::time::{Now, Seconds};
use ratatui::Terminal;
use ratatui::backend::TestBackend;

use crate::support::console::Console;
use crate::support::rendered::words;
use crate::support::samples::{healthy, incident, noon};

fn stuck(count: u64, minor: i64) -> Snapshot {
    let at_risk = MoneyAtRisk {
        count: Some(ExactOrCappedCount::Exactly(count)),
        money: [Money::new(minor, "EUR")].into_iter().collect(),
        ..MoneyAtRisk::default()
    };
    Snapshot {
        at_risk: Some(at_risk),
        ..incident()
    }
}

/// Databases eu, us and ap; one without a picture was calm, and is lost now.
fn databases(look: &str, screenshots: [Option<Snapshot>; 3]) -> MultiDatabaseConsole {
    let consoles = ["eu", "us", "ap"]
        .into_iter()
        .zip(screenshots)
        .map(|(name, rendered)| {
            let mut console = Console::with(
                rendered.clone().unwrap_or_else(healthy),
                look,
                WriteMode::On,
            );
            name.clone_into(&mut console.model.data.setup.context.environment.name);
            if rendered.is_none() {
                console.fail();
                console.fail();
            }
            console.model
        });
    MultiDatabaseConsole::new(consoles.collect())
}

fn drawn(databases: &mut MultiDatabaseConsole, width: u16, height: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    words(
        terminal
            .draw(|frame| databases.draw(frame, Now(noon())))
            .unwrap()
            .buffer,
    )
}

#[test]
fn one_sentence_adds_them_up_and_a_lost_one_makes_it_a_lower_limit() {
    let whole = drawn(
        &mut databases(
            "dark",
            [
                Some(stuck(41, 10_000)),
                Some(stuck(31, 550)),
                Some(healthy()),
            ],
        ),
        130,
        36,
    );
    assert!(
        whole.contains(
            "CRITICAL   72 payments stuck or with unknown outcome in eu, us: EUR 105.50."
        ),
        "{whole}"
    );
    let part = |look| databases(look, [Some(stuck(41, 10_000)), Some(stuck(31, 550)), None]);
    insta::assert_snapshot!(
        "lost",
        [
            drawn(&mut part("dark"), 80, 24),
            drawn(&mut part("ascii"), 130, 36)
        ]
        .join("\n")
    );
    for (width, height) in [(1, 1), (20, 5), (60, 20)] {
        assert!(drawn(&mut part("mono"), width, height).lines().count() <= usize::from(height));
    }
}

#[test]
fn an_alarm_does_not_make_an_uncertain_count_exact() {
    let warnings = vec![DataWarning {
        what: "Row security hides rows.".to_owned(),
        next: String::new(),
    }];
    let screenshots = [
        Some(stuck(41, 10_000)),
        Some(Snapshot {
            warnings,
            ..stuck(31, 550)
        }),
        Some(healthy()),
    ];
    let page = drawn(&mut databases("dark", screenshots), 160, 36);
    assert!(
        page.contains("At least 72 payments") && page.contains("Not known: us."),
        "{page}"
    );
}

#[test]
fn calm_is_reported_only_when_all_are_known_to_be() {
    assert!(
        drawn(
            &mut databases("dark", [Some(healthy()), Some(healthy()), Some(healthy())]),
            80,
            24
        )
        .contains("No alarm in any of 3")
    );
    let behind = Snapshot {
        behind: Seconds(60),
        ..healthy()
    };
    let page = drawn(
        &mut databases("dark", [Some(healthy()), None, Some(behind)]),
        80,
        24,
    );
    assert!(
        page.contains("Not known: us, ap.") && !page.contains("No alarm"),
        "{page}"
    );
    let line = |name: &str| page.lines().rfind(|line| line.contains(name)).unwrap();
    assert!(
        line(" eu ").contains(" 0 s old") && line(" ap ").contains("STALE 1m"),
        "each has its own age: {page}"
    );
}

#[test]
fn keys_reach_one_database_and_no_key_leaves_its_dialog_for_another() {
    let (mut databases, mut now) = (
        databases("dark", [Some(incident()), Some(incident()), None]),
        noon(),
    );
    let mut press = |databases: &mut MultiDatabaseConsole, chord: Chord| {
        now += chrono::TimeDelta::milliseconds(300);
        databases.update(databases.at, Msg::Key(chord), Now(now))
    };
    for key in "aLlj2".chars() {
        assert!(
            press(&mut databases, Chord::from_char(key)).is_empty(),
            "{key}"
        );
    }
    assert!(drawn(&mut databases, 80, 24).contains("!! other databases 0"));
    std::assert_matches!(
        press(&mut databases, Chord::from_char('a'))[..],
        [Effect::Open(_)]
    );
    press(&mut databases, Chord::from_char('0'));
    assert!(drawn(&mut databases, 80, 24).contains("(PROD us)"));
    assert!(databases.consoles[0].dialog.is_none());
    press(&mut databases, Key::Esc.into());
    press(&mut databases, Chord::from_char('0'));
    assert!(drawn(&mut databases, 80, 24).contains("3 DATABASES"));
}

#[test]
fn a_payment_more_is_drawn_at_once_and_the_same_ones_with_the_next_frame() {
    let mut one = MultiDatabaseConsole::new(vec![Console::showing(stuck(41, 100)).model]);
    one.update(0, Msg::Resized(80, 24), Now(noon()));
    let polled = |count| {
        Msg::Polled(SnapshotPollResult {
            generation: 9,
            result: Ok(stuck(count, 100).into()),
            next_try: None,
        })
    };
    assert!(one.can_defer_redraw(0, &polled(41)));
    assert!(!one.can_defer_redraw(0, &polled(42)));
}

#[test]
fn a_digit_on_the_summary_page_opens_its_tab_and_starts_no_search() {
    let mut databases = databases("dark", [Some(healthy()), Some(healthy()), Some(healthy())]);
    let mut now = noon();
    let mut after = |keys: &str| {
        for key in keys.chars() {
            now = Seconds(2).after(now);
            databases.update(databases.at, Msg::Key(Chord::from_char(key)), Now(now));
        }
        let console = databases.visible_console().unwrap();
        (console.place.clone(), console.has_no_dialog_or_prompt())
    };
    assert_eq!(
        after("707"),
        (ConsolePage::Screen(ScreenId::SUPPORT_TICKET), true)
    );
    assert_eq!(after("01"), (ConsolePage::Screen(ScreenId::OVERVIEW), true));
}

#[test]
fn many_databases_with_the_same_trouble_are_counted_and_not_listed() {
    let mut five = MultiDatabaseConsole::new(
        (0..5)
            .map(|_| Console::showing(stuck(2, 100)).model)
            .collect(),
    );
    assert!(
        drawn(&mut five, 130, 36)
            .contains("10 payments stuck or with unknown outcome in all 5 databases")
    );
}

#[test]
fn of_many_databases_only_the_one_on_the_screen_is_watched_closely() {
    let some = |many| {
        MultiDatabaseConsole::new(
            (0..many)
                .map(|_| Console::with(healthy(), "dark", WriteMode::On).model)
                .collect(),
        )
    };
    let close = |databases: &MultiDatabaseConsole| -> Vec<usize> {
        (0..databases.consoles.len())
            .filter(|nth| databases.consoles[*nth].data.attention == OperatorAttentionLevel::Close)
            .collect()
    };
    assert_eq!(close(&some(4)), [0, 1, 2, 3]);
    let mut databases = some(5);
    for (second, key, watched) in [(1, 'j', vec![]), (2, '1', vec![1]), (3, '0', vec![])] {
        databases.update(
            databases.at,
            Msg::Key(Chord::from_char(key)),
            Now(Seconds(second).after(noon())),
        );
        assert_eq!(close(&databases), watched, "after {key}");
    }
}

#[test]
fn an_idle_console_is_redrawn_every_five_seconds() {
    let mut one =
        MultiDatabaseConsole::new(vec![Console::with(healthy(), "dark", WriteMode::On).model]);
    one.update(0, Msg::Resized(80, 24), Now(noon()));
    let mut now = noon();
    let gaps = [(); 40].map(|()| {
        one.update(0, Msg::Drawn, Now(now));
        let last = now;
        now = one.next_redraw_time(Now(last));
        (now - last).num_seconds()
    });
    assert_eq!((&gaps[..30], &gaps[33..]), (&[1; 30][..], &[5; 7][..]));
    assert_eq!(
        one.consoles[0].data.attention,
        OperatorAttentionLevel::Unattended
    );
    one.update(0, Msg::Key(Chord::from_char('j')), Now(now));
    assert_eq!(
        one.consoles[0].data.attention,
        OperatorAttentionLevel::Close
    );
}
