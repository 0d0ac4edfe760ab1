//! The cursor of the rules screen.

use console::navigation::{ConsolePage, ScreenId};
use reconcile::rule::{RuleState, Severity};

use crate::support::assertions::{shows, shows_not};
use crate::support::console::Console;
use crate::support::rendered::{draw, words};
use crate::support::samples::{healthy, incident};

#[test]
fn five_then_enter_opens_the_worst_rule_that_broke_though_all_held_before() {
    let mut console = Console::showing(healthy());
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
    shows(&console, "invariants VIOLATED   I3:");
    console.keys("<Enter>");
    shows_not(&console, "no violations to show");
    console.keys("<Enter>");
    shows(&console, "ord-88252-4QPE63");
    assert!(
        matches!(console.model.place, ConsolePage::Purchase(..)),
        "{:?}",
        console.model.place
    );
}

#[test]
fn a_small_window_shows_many_rules_and_counts_the_others() {
    let mut snapshot = incident();
    let mut broken = snapshot.rules[2].clone();
    if let RuleState::Violated { breaches, .. } = &mut broken.state {
        *breaches = vec![breaches[0].clone(); 30];
    }
    let holding = snapshot.rules[0].clone();
    snapshot.rules = vec![broken];
    for number in 1..24 {
        let mut report = holding.clone();
        report.rule.id = format!("X{number}");
        snapshot.rules.push(report);
    }
    let mut console = Console::showing(snapshot);
    let small = |console: &Console| words(&draw(&console.model, 80, 24, console.now));
    let text = small(console.keys("5"));
    assert_eq!(text.matches("ok X").count(), 7, "{text}");
    assert!(text.contains(" 16 more below "), "{text}");
    assert!(text.contains(" 29 more below "), "{text}");
    let text = small(console.keys("<Enter>G"));
    assert_eq!(text.matches("4QPE63").count(), 7, "{text}");
    assert!(text.contains(" 23 more above "), "{text}");
}

#[test]
fn a_cursor_on_a_rule_stays_where_it_was_put_while_the_screen_is_read() {
    let mut console = Console::showing(healthy());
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
